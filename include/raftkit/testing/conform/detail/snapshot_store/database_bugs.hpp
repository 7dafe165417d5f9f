#pragma once
// Checks for conform/snapshot_store.hpp that detect the usual bugs of a store in a database: keys
// that are too narrow, read errors that look like missing data, and rows that are never deleted.

#include <raftkit/testing/conform/detail/space.hpp>
#include <raftkit/testing/conform/report.hpp>
#include <raftkit/testing/conform/snapshot_store.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace conform::detail {

template <class Places, class Report>
class snapshot_store_database_bugs {
public:
    snapshot_store_database_bugs(Places& places, Report& report)
        : places_(places), report_(report) {}

    void run() {
        check_wide_ids();
        if constexpr (requires { places_.fail_reads(); }) {
            fail_reads();
        } else {
            RAFTKIT_NOT_CHECKED(report_, "failed reads", "no fail_reads()");
        }
        if constexpr (requires { places_.bytes_used(); }) {
            check_space();
        } else {
            RAFTKIT_NOT_CHECKED(report_, "leaks of space", "no bytes_used()");
        }
    }

private:
    using store = decltype(std::declval<Places&>().fresh());

    void check(const char* name, bool ok, const char* why) { report_(name, ok, ok ? "" : why); }
    static contents state(u64 bytes, u64 seed) { return some_contents({&bytes, 1}, seed); }
    static snapshot_manifest manifest(snapshot_id id) {
        return captured_manifest(id.at.index.value, id.at.term.value, id.nonce, 64U << 10);
    }
    static snapshot_id id_at(u64 index) { return {{{index}, {2}}, 9}; }
    bool start_empty(std::optional<store>& made) {
        made.reset();
        return bool(made.emplace(places_.fresh()).recover(store_owner));
    }
    // Replaces the store as a restart does, if the fixture can. `before_recovery` runs in between.
    error restart([[maybe_unused]] std::optional<store>& made, auto before_recovery) {
        if constexpr (requires { places_.again(); }) {
            made.reset();
            made.emplace(places_.again());
            before_recovery();
            return made->recover(store_owner).why();
        } else {
            before_recovery();
            return {};
        }
    }

    void check_wide_ids() {
        constexpr u64 high = u64{1} << 32;
        constexpr std::array<snapshot_id, 4> newest_first{{{{{high + 5}, {2}}, 9},
                                                           {{{5}, {high + 2}}, 9},
                                                           {{{5}, {2}}, high + 9},
                                                           {{{5}, {2}}, 9}}};
        std::optional<store> made;
        bool ok = start_empty(made);
        for (u64 left = newest_first.size(); ok && left > 0; --left)
            ok = bool(save(*made, manifest(newest_first[left - 1]), state(100, left - 1), 100));
        ok = ok && !restart(made, [] {});
        for (u64 rank = 0; ok && rank < newest_first.size(); ++rank) {
            const auto all = made->list();
            const result<contents> read = read_snapshot(*made, newest_first[rank], 100);
            ok = all && all->size() == newest_first.size() &&
                 (*all)[rank].meta.id == newest_first[rank] && read && *read == state(100, rank);
        }
        check("snapshot ids keep all their bits", ok,
              "ids that differ only above bit 31 were confused; store keys as 64-bit integers");
    }

    // A call may still succeed from a cache.
    void fail_reads() {
        const contents all = state(1000, 1);
        std::optional<store> made;
        const bool saved = start_empty(made) && save(*made, manifest(id_at(5)), all, 1000);
        const auto is_present_or_fails = [&] {
            const auto listed = made->list();
            const result<contents> read = read_snapshot(*made, id_at(5), 1000);
            return (listed ? listed->size() == 1 : listed.why().code != errc::not_found) &&
                   (read ? *read == all : read.why().code != errc::not_found);
        };
        places_.fail_reads();
        check("list(), open() and read() report a failed read", saved && is_present_or_fails(),
              "a call returned not_found, an empty list or wrong bytes; return errc::io");
        places_.mend();
        const bool reported = restart(made, [&] { places_.fail_reads(); }) || is_present_or_fails();
        places_.mend();
        check("recover() keeps a snapshot that it cannot read",
              reported && !restart(made, [] {}) && read_snapshot(*made, id_at(5), 1000),
              "recover() succeeded without the snapshot, or deleted it; return errc::io");
    }

    // The contents vary, because a store may keep equal chunks only once.
    void check_space() {
        std::optional<store> made;
        const auto save_and_remove = [&](u64 index) {
            return save(*made, manifest(id_at(index)), state(round_bytes, index), 64U << 10) &&
                   made->remove(id_at(index)) && made->list();
        };
        check("remove() frees the space of the snapshot",
              start_empty(made) && reuses_space(places_, save_and_remove),
              "a call failed, or bytes_used() kept growing");
        const auto write_unpublished = [&](u64 index) {
            result<typename store::writer> writer = made->create(manifest(id_at(index)));
            return writer && pump_all(*writer, state(round_bytes, index), 64U << 10);
        };
        const auto abandon = [&](u64 index) {
            return write_unpublished(index) && !restart(made, [] {}) && made->list();
        };
        check("the space of an abandoned save is freed, at the latest by recover()",
              start_empty(made) && reuses_space(places_, abandon),
              "a call failed, or bytes_used() kept growing");
    }

    Places& places_;
    Report& report_;
};

}  // namespace conform::detail

RAFTKIT_NAMESPACE_END
