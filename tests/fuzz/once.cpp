// Fuzzes idempotent requests: decodes a session table from snapshot bytes, and applies commands
// that are prefixed with a request id. Also reads the input as a range of forwarded requests.
#include "fuzz.hpp"

#include <raftkit/node/detail/requests/forwarded_range.hpp>
#include <raftkit/session/table.hpp>

using namespace raftkit;
namespace once = any_member::once;

namespace {

constexpr once::bounds small_bounds{
    .table_bytes = 8192, .replies_a_session = 4, .window = seconds(3)};

// Applies `entries` to `table`. Each entry is a u8 length followed by a command that is prefixed
// with its request id. Each entry advances the log time by one second.
void apply_entries(once::table& table, byte_reader entries) {
    for (i64 stamp = 0; entries.ok() && !entries.at_end();) {
        const fuzz::exact_copy held(entries.take_bytes(entries.take_u8()));
        once::request_key key;
        if (!detail::read_command_frame(held.bytes(), key)) continue;
        const byte_span command = detail::command_after_header(held.bytes());
        FUZZ_PROPERTY(detail::command_frame(key).bytes().size() + command.size() ==
                      held.bytes().size());
        stamp += seconds(1).ns;
        const bool forecast = once::table::forecast(table).executes(key, stamp);
        table.pass_time(stamp);
        if (key.session.empty()) continue;
        const bool is_next = table.is_next(key);
        const bool executes = table.judge(key).what == once::verdict::execute;
        FUZZ_PROPERTY(executes || !(forecast || is_next));
        if (executes) table.executed(key, command);
        FUZZ_PROPERTY(!executes || table.judge(key).what != once::verdict::execute);
        FUZZ_PROPERTY(table.bytes() <= small_bounds.table_bytes);
    }
}

void read_as_range(byte_span items) {
    fuzz::bytes payload;
    fuzz::append(payload, as_bytes("many"));
    fuzz::append(payload, items);
    const fuzz::exact_copy held(payload);
    for (detail::range_reader rest(1, held.bytes()); rest.has_item(); rest.next())
        FUZZ_PROPERTY(rest.bytes().end() <= held.bytes().end());
}

// The input is a u16 length, an encoded table of that length (possibly empty), and the entries.
void run_once(byte_span input) {
    read_as_range(input);
    byte_reader from(input);
    const fuzz::exact_copy held(from.take_bytes(from.take_u16()));
    result<once::table> table = held.bytes().empty()
                                    ? once::table(small_bounds)
                                    : once::table::decode(held.bytes(), small_bounds);
    if (!table) return;
    FUZZ_PROPERTY(held.bytes().empty() || table->encode().size() == held.bytes().size());
    apply_entries(*table, from);
    const fuzz::bytes encoded = table->encode();
    const result<once::table> again = once::table::decode(encoded, small_bounds);
    FUZZ_PROPERTY(again && again->encode() == encoded && again->bytes() == table->bytes());
}

std::vector<fuzz::seed> once_seeds() {
    fuzz::bytes entries;
    for (u64 step = 0; step < 12; ++step) {
        const detail::command_frame frame({std::string_view("ab").substr(step % 3), 1 + step / 4,
                                           step / 8, instant{seconds(i64(step) + 2).ns},
                                           step % 5 == 0, step == 7});
        entries.push_back(std::byte(frame.bytes().size() + step));
        fuzz::append(entries, frame.bytes());
        entries.resize(entries.size() + step, std::byte{'x'});
    }
    once::table table(small_bounds);
    apply_entries(table, byte_reader(byte_span(entries).first(entries.size() / 2)));
    std::vector<fuzz::seed> made;
    for (const fuzz::bytes& stored : {fuzz::bytes(), table.encode()}) {
        fuzz::bytes input{std::byte(stored.size()), std::byte(stored.size() >> 8)};
        fuzz::append(input, stored);
        fuzz::append(input, entries);
        made.push_back({stored.empty() ? "entries" : "table", input});
    }
    return made;
}

}  // namespace

extern "C" const fuzz::target once_target;
const fuzz::target once_target{"once", run_once, nullptr, once_seeds};
