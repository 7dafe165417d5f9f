#pragma once
// Checks for conform/snapshot_store.hpp that read a snapshot the way a leader or a restarted node
// does: out of order, and holding several chunks at once.

#include <raftkit/testing/conform/snapshot_store.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace conform::detail {

template <class Places, class Report>
class snapshot_store_reading {
public:
    snapshot_store_reading(Places& places, Report& report) : places_(places), report_(report) {}

    void run() { check_chunks_are_independent(); }

private:
    using store = decltype(std::declval<Places&>().fresh());
    static constexpr snapshot_id id{{{5}, {2}}, 9};

    void check(const char* name, bool ok, const char* why) { report_(name, ok, ok ? "" : why); }

    void check_chunks_are_independent() {
        const contents all = some_contents(std::array<u64, 1>{640}, 7);
        store made = places_.fresh();
        if (made.recover(store_owner)) (void)save(made, captured_manifest(5, 2, 9, 64), all, 64);
        result<typename store::reader> reader = made.open(id);
        const auto is_right = [&](const chunk& got) {
            return std::ranges::equal(got.bytes.bytes(),
                                      piece_of(all, 0, got.offset, 64).bytes.bytes());
        };
        bool right = bool(reader);
        std::vector<chunk> held;
        for (const u64 offset : {512u, 0u, 256u, 256u, 64u}) {
            if (!right) break;
            result<chunk> got = reader->read(0, offset, 64);
            right = got && got->offset == offset && is_right(*got);
            if (right) held.push_back(std::move(*got));
        }
        check("chunks can be read in any order and repeatedly", right,
              "read() failed or returned different bytes");
        check("a chunk keeps its bytes while others are read", std::ranges::all_of(held, is_right),
              "a later read() overwrote an earlier chunk");
    }

    Places& places_;
    Report& report_;
};

}  // namespace conform::detail

RAFTKIT_NAMESPACE_END
