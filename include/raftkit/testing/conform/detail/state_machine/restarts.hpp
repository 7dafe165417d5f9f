#pragma once
// Checks that reopen a durable state machine. At every start, a node trusts durable_index() and
// applies only the entries after that index.

#include <raftkit/concepts/refinements.hpp>
#include <raftkit/testing/conform/report.hpp>
#include <raftkit/testing/conform/state_machine/user.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace conform::detail {

template <class Machine, class Places, class Report>
class restart_checks {
public:
    restart_checks(Places& places, Report& report) : places_(places), report_(report) {}

    void run_all() {
        if constexpr (raftkit::detail::stores_records<Machine>) check_records();
        check_storage_members();
        if constexpr (requires(Machine& machine) { places_.reopen(machine); }) {
            check_restarts();
            check_restart_after_restore();
            check_restart_during_restore();
            if constexpr (requires { places_.index_bits(); }) check_restart_at_large_index();
        } else {
            RAFTKIT_NOT_CHECKED(report_, "restarts of a durable machine", "no reopen(machine&)");
        }
        if constexpr (requires(Machine& machine) { places_.crash(machine); }) {
            check_power_cuts();
        } else {
            RAFTKIT_NOT_CHECKED(report_, "power cuts of a durable machine", "no crash(machine&)");
        }
    }

private:
    using user = machine_user<Machine, Places>;
    // Indexes in the log that the suite applies; `barrier` is the index of a no-op entry.
    static constexpr u64 early = 41, barrier = 122, all = 260;

    void check(const char* name, bool ok, const char* why) { report_(name, ok, ok ? "" : why); }

    bool equals_state_at(user& opened, u64 index) {
        if constexpr (raftkit::detail::stores_records<Machine>) {
            if (records_of(opened.machine()) != sample_records(index)) return false;
        }
        user twin(places_);
        twin.apply_upto(index, range_cut::whole);
        return opened.fingerprint() == twin.fingerprint();
    }
    // Returns true if the reopened state machine has the state that results from applying the log
    // up to its durable_index(). If durable_index() names an entry that was applied, the test
    // continues with the entry after it.
    bool resume_from_durable_index(user& opened) {
        const log_id at = opened.machine().durable_index();
        if (at.index.value > opened.applied()) return false;
        if (at.index && at != user::place_of(at.index.value)) return false;
        opened.now_at(at.index.value);
        return equals_state_at(opened, at.index.value);
    }
    static constexpr const char* atomicity_hint =
        raftkit::detail::transactional_machine<Machine>
            ? "the state, the records or the term do not match durable_index(); store batch.at() "
              "and the records in the same transaction as the commands' effects"
            : "the state or the term does not match durable_index(); store command.at in the same "
              "transaction as the command's effect";

    void check_restarts() {
        user subject(places_);
        bool holds = true;
        for (const u64 upto : {early, barrier, all}) {
            subject.apply_upto(upto, range_cut::anywhere);
            places_.reopen(subject.machine());
            holds = resume_from_durable_index(subject) && holds;
        }
        check("after a restart the state matches durable_index()", holds, atomicity_hint);
        check("a durable state machine keeps its state across a restart",
              bool(subject.machine().durable_index().index),
              "durable_index() is 0, so every start restores the whole state");
    }

    void check_storage_members() {
        user subject(places_);
        const auto hooks = raftkit::detail::storage_hooks_of(subject.machine());
        if (hooks.machine == nullptr) return;
        bool is_healthy = true;
        for (u64 upto = 1; upto <= all; upto += 37) {
            if constexpr (requires { places_.fail_next_commit(subject.machine()); }) {
                places_.fail_next_commit(subject.machine());
            } else if (upto == 1 && hooks.retry_commit != nullptr) {
                RAFTKIT_NOT_CHECKED(report_, "retry_commit()", "no fail_next_commit(machine&)");
            }
            subject.apply_upto(upto, range_cut::anywhere);
            if (hooks.request_flush != nullptr) hooks.request_flush(hooks.machine);
            if (hooks.unflushed_bytes != nullptr) (void)hooks.unflushed_bytes(hooks.machine);
            if (hooks.check_storage != nullptr) is_healthy &= !hooks.check_storage(hooks.machine);
        }
        check("check_storage() succeeds on intact storage", is_healthy, "it returned an error");
        check("retried commits and requested flushes lose nothing",
              subject.succeeds && equals_state_at(subject, all),
              "a commit failed, or the state or the records differ");
        if constexpr (requires { places_.reopen(subject.machine()); })
            places_.reopen(subject.machine());
        const auto reopened = raftkit::detail::storage_hooks_of(subject.machine());
        const u32 schema = raftkit::detail::capabilities_of(subject.machine()).schema;
        check("stored_schema() is the schema that wrote the state",
              reopened.stored_schema == nullptr ||
                  reopened.stored_schema(reopened.machine).value_or(schema) == schema,
              "it returned another schema");
        if (reopened.close_storage != nullptr) reopened.close_storage(reopened.machine);
    }

    struct snapshot {
        described_image bytes;
        log_id at = user::place_of(barrier);
    };
    snapshot snapshot_at_barrier() {
        user subject(places_);
        subject.apply_upto(barrier, range_cut::whole);
        snapshot made;
        auto image = subject.capture();
        if (!image) return made;
        made.at = raftkit::detail::position_of(*image).value_or(made.at);
        made.bytes.template append<Machine>(*image, 4096);
        return made;
    }

    void check_records() {
        user subject(places_);
        subject.apply_upto(early, range_cut::one_by_one);
        check("load_records() returns the records of all batches",
              records_of(subject.machine()) == sample_records(early),
              "load_records() failed or returned other records; keys and values are binary, and an "
              "erased record must be deleted");
        const snapshot from = snapshot_at_barrier();
        if (auto writer = subject.restore(from.at); writer && fill_writer(*writer, from.bytes, 64))
            writer->commit();
        check("a restore replaces the records with those of the snapshot",
              records_of(subject.machine()) == sample_records(from.at.index.value),
              "the records differ; include them in the snapshot");
    }

    void check_restart_after_restore() {
        const snapshot from = snapshot_at_barrier();
        user subject(places_);
        subject.apply_upto(early, range_cut::whole);
        if (auto writer = subject.restore(from.at); writer && fill_writer(*writer, from.bytes, 64))
            writer->commit();
        places_.reopen(subject.machine());
        check(
            "after a restore and a restart, durable_index() is the snapshot's position",
            subject.machine().durable_index() == from.at,
            "durable_index() differs, so every start restores again; store snapshot_meta::id.at in "
            "commit()");
        subject.now_at(std::min(from.at.index.value, all));
        subject.apply_upto(all, range_cut::whole);
        check("a restored state survives a restart", equals_state_at(subject, all),
              "later commands produced a different state");
    }

    void check_restart_during_restore() {
        const snapshot from = snapshot_at_barrier();
        user subject(places_);
        subject.apply_upto(early, range_cut::whole);
        if (auto writer = subject.restore(from.at)) (void)fill_writer(*writer, from.bytes, 64);
        places_.reopen(subject.machine());
        check("a restore without commit() leaves the old state, or an empty one",
              resume_from_durable_index(subject),
              "after a restart the state does not match durable_index()");
    }

    void check_restart_at_large_index() {
        user subject(places_);
        const snapshot from = snapshot_at_barrier();
        const u64 restored = std::min(from.at.index.value, all);
        bool is_known = false;
        if (subject.restore_at_large_index(from.bytes, restored)) {
            subject.apply_upto(all, range_cut::anywhere);
            places_.reopen(subject.machine());
            for (u64 number = restored; number <= all; ++number)
                is_known |= subject.machine().durable_index() == subject.position_of(number);
        }
        check("a large durable_index() survives a restart", is_known,
              "the restore failed, or no entry had that position; store all 64 bits of the index");
    }

    void check_power_cuts() {
        user subject(places_);
        bool holds = true, synced = true;
        for (u64 upto = 1; upto <= all; upto += 37) {
            subject.apply_upto(upto, range_cut::anywhere);
            const index_t promised = subject.machine().durable_index().index;
            places_.crash(subject.machine());
            synced = synced && subject.machine().durable_index().index >= promised;
            holds = resume_from_durable_index(subject) && holds;
        }
        check("after a power cut the state matches durable_index()", holds, atomicity_hint);
        if constexpr (raftkit::detail::log_cutting_machine<Machine>) {
            check("durable_index() does not decrease in a power cut", synced,
                  "durable_index() decreased, but the log may already be compacted up to the old "
                  "value; report only synced state");
        }
    }

    Places& places_;
    Report& report_;
};

}  // namespace conform::detail

RAFTKIT_NAMESPACE_END
