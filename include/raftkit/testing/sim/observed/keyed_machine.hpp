#pragma once
// The state machine of a simulated node: the register state machine wrapped in exactly_once. The
// limits of its session table are so small that sessions expire and the table fills up within one
// run. Until the cluster enables idempotent requests, commands go straight to the registers.

#include <raftkit/node/exactly_once.hpp>
#include <raftkit/testing/sim/observed.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing {

inline constexpr any_member::once::bounds sim_bounds{
    .table_bytes = 8192, .replies_a_session = 12, .window = milliseconds(1500)};

/// Callbacks for each entry once idempotent requests are enabled. `before` runs before the entry is
/// applied, and `after` receives a hash of the resulting session table.
struct entry_watch {
    void* who;
    void (*before)(void* who, const command& entry);
    void (*after)(void* who, index_t at, u64 table);
};

template <class Registers>
class observed_exactly_once : public any_member::exactly_once<Registers, sim_bounds> {
    using base = any_member::exactly_once<Registers, sim_bounds>;

public:
    using frame_watch = entry_watch;

    explicit observed_exactly_once(Registers registers, entry_watch watch = {})
        : base(std::move(registers)), watch_(watch) {}

    result<void> apply(const command& entry, reply_sink& replies) {
        if (!this->takes_keys_now()) return base::apply(entry, replies);
        watch_.before(watch_.who, entry);
        const result<void> done = base::apply(entry, replies);
        const any_member::once::table& table = this->requests();
        // Hash the full table only at every eighth entry, because encoding it costs more than
        // applying the entry.
        const u64 whole = entry.at.index.value % 8 == 0 ? hash_of(table.encode()) : 0;
        const u64 sums = chained(static_cast<u64>(table.log_time().ns), table.bytes());
        watch_.after(watch_.who, entry.at.index, chained(sums, whole));
        return done;
    }

private:
    entry_watch watch_;
};
using sim_keyed_machine = observed_exactly_once<sim_machine>;

}  // namespace testing

RAFTKIT_NAMESPACE_END
