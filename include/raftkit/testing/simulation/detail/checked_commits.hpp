#pragma once
// Checks what a transactional state machine keeps through restarts and restores: its records must
// be those of its log position, and a position that it has reported as synced must not be lost.

#include <optional>
#include <string>
#include <utility>

#include <raftkit/base/error_text.hpp>
#include <raftkit/concepts/refinements.hpp>
#include <raftkit/testing/conform/detail/state_machine/records.hpp>
#include <raftkit/testing/simulation/watched_parts.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing::simulated {

class checked_commits {
public:
    explicit checked_commits(member_state& member) noexcept : member_(&member) {}

    /// Checks the position from which a new process starts.
    void check_start(const lineage& origin) const {
        if (origin.at >= member_->synced_state) return;
        fail("After a restart of " + node_name(origin.node) + ", durable_index() went back from " +
                 words(member_->synced_state) + " to " + words(origin.at) + ".",
             "With cuts_log_at_durable_index, report only a position that has been synced, because "
             "the node discards the log up to it.");
    }

    /// Commits the entries up to `at`, unless they are already committed.
    template <class Machine>
    void commit(Machine& machine, log_id at) {
        if (std::exchange(committed_, at) == at) return;
        transactional::batch batch(at);
        const error why = conform::detail::commit_and_retry(machine, batch);
        if (why || member_->disk.crashed()) {
            return fail(
                "At entry " + words(at.index) + " on " + node_name(member_->id) +
                    ", commit_batch() failed: " + to_string(why),
                "An error from commit_batch() stops the node. Return one only if the disk fails.");
        }
        conform::detail::apply_records(batch, records_);
        member_->in->record_digests.try_emplace(at.index, digest());
        if (raftkit::detail::capabilities_of(machine).cuts_log)
            member_->synced_state = machine.durable_index().index;
    }

    /// Checks the records of a state machine that has just been started or restored.
    template <class Machine>
    void check_records([[maybe_unused]] const Machine& machine,
                       [[maybe_unused]] const lineage& origin) {
        committed_ = {};
        if constexpr (raftkit::detail::stores_records<Machine>) {
            const std::optional<conform::detail::record_map> loaded =
                conform::detail::records_of(machine);
            if (loaded) records_ = *loaded;
            const auto& digests = member_->in->record_digests;
            const auto expected = digests.find(origin.at);
            if (loaded && (expected == digests.end() || expected->second == digest())) return;
            fail("On " + origin.in_words() +
                     ", load_records() returned other records than commit_batch() had received up "
                     "to that entry.",
                 "Store batch.at() and the records in one transaction, delete the erased records, "
                 "and include the records in snapshots.");
        }
    }

private:
    // Every disk call fails after a power cut, which is no fault of the state machine.
    void fail(const std::string& what, const char* hint) const {
        if (!member_->disk.crashed()) member_->in->log.fail(what, hint);
    }
    digest128 digest() const {
        digest128_builder sum;
        for (const auto& [key, value] : records_) {
            sum.update(as_bytes(key));
            sum.update(as_bytes(value));
        }
        return sum.finish();
    }

    member_state* member_;
    conform::detail::record_map records_;
    log_id committed_;
};

}  // namespace testing::simulated

RAFTKIT_NAMESPACE_END
