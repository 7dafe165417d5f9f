#pragma once
// Checks for conform/snapshot_store.hpp that detect a correct but slow store. They count syncs and
// bytes rather than time. Their limits are generous, so a store fails only if its cost has the
// wrong order of magnitude.

#include <raftkit/testing/conform/report.hpp>
#include <raftkit/testing/conform/snapshot_store.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace conform::detail {

template <class Places, class Report>
class snapshot_store_costs {
public:
    snapshot_store_costs(Places& places, Report& report) : places_(places), report_(report) {}

    void run() {
        if constexpr (requires { places_.syncs(); }) {
            count_syncs();
        } else {
            RAFTKIT_NOT_CHECKED(report_, "syncs per snapshot", "no syncs()");
        }
        if constexpr (requires { places_.bytes_moved(); }) {
            count_bytes();
        } else {
            RAFTKIT_NOT_CHECKED(report_, "costs that grow with a snapshot", "no bytes_moved()");
        }
    }

private:
    using store = decltype(std::declval<Places&>().fresh());
    static constexpr snapshot_id id{{{5}, {2}}, 9};
    static constexpr u32 chunks = 64, chunk_bytes = 4096, size = chunks * chunk_bytes;

    void check(const char* name, bool ok, const char* why) { report_(name, ok, ok ? "" : why); }

    static contents state() { return some_contents(std::array<u64, 1>{size}, 9); }

    void count_syncs() {
        store made = places_.fresh();
        const bool ready = bool(made.recover(store_owner));
        const u64 before = places_.syncs();
        const bool saved =
            ready && save(made, captured_manifest(5, 2, 9, chunk_bytes), state(), chunk_bytes);
        const u64 syncs = places_.syncs() - before;
        check("a snapshot is synced before it is published", saved && syncs != 0,
              "the save failed or made no sync");
        check("the chunks of a snapshot share their syncs", syncs <= chunks / 2,
              "64 chunks of 4 KiB took more than 32 syncs");
    }
    void count_bytes() {
        const contents all = state();
        store made = places_.fresh();
        const bool ready = bool(made.recover(store_owner));
        const auto within = [&](u64 limit, auto work) {
            const u64 before = places_.bytes_moved();
            return ready && work() && places_.bytes_moved() - before <= limit;
        };
        const auto write = [&] {
            return save(made, captured_manifest(4, 2, 9, chunk_bytes), all, chunk_bytes) &&
                   save(made, described_manifest(5, 2, 9, chunk_bytes, all), all, chunk_bytes);
        };
        check("write() does not read or rewrite the whole snapshot", within(u64{16} * size, write),
              "a save and an install failed, or moved over 8 times their size");
        check("read() does not read the whole snapshot",
              within(u64{8} * size, [&] { return read_snapshot(made, id, chunk_bytes); }),
              "reading the snapshot once failed, or moved over 8 times its size");
        check("list() and settle() do not read or rewrite the sections",
              within(size / 2, [&] { return made.list() && made.settle(id); }),
              "the calls failed, or moved over half of a snapshot");
    }

    Places& places_;
    Report& report_;
};

}  // namespace conform::detail

RAFTKIT_NAMESPACE_END
