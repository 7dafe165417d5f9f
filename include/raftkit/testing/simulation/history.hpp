#pragma once
// The single history that all state machines in a simulation must agree on. The first node to apply
// an entry records the command, the reply and the resulting state. Every other node, and every
// replay after a restart, is compared with that record. If two state machines differ, the origin of
// their states indicates the likely bug.

#include <algorithm>
#include <map>
#include <optional>
#include <string>

#include <raftkit/port/request_key.hpp>
#include <raftkit/testing/simulation/journal.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing::simulated {

inline constexpr const char* sync_advice =
    "The Storage must sync the entries, term and vote of a batch before it acknowledges the batch, "
    "and open() must recover them. The SnapshotStore must sync its files and their directory "
    "before publish() returns.";

// The origin of a state machine's state. If two state machines differ, the one whose `kind` comes
// later in the enumeration is the more likely to be wrong.
struct lineage {
    enum class kind : u8 { log, restored, own_files, restored_over };
    node_id node;
    kind from = kind::log;
    index_t at{};

    std::string in_words() const {
        const std::string name = node_name(node);
        if (from == kind::log) return name + " (applied the whole log)";
        if (from == kind::own_files)
            return name + " (started from its own files at entry " + words(at) + ")";
        return name + " (restored the snapshot of entry " + words(at) +
               (from == kind::restored ? " into a new state machine)" : " over an older state)");
    }
};

struct state_sample {
    enum class kind : u8 { view, digest, snapshot };
    // The number of bytes that a sample keeps for failure messages. It is limited because the
    // history stores one sample for each command.
    static constexpr std::size_t shown_bytes_max = 16u << 10;

    state_sample(kind how, std::string_view bytes)
        : by(how), size(bytes.size()), shown(bytes.substr(0, shown_bytes_max)) {
        digest128_builder all;
        all.update(as_bytes(bytes));
        hash = exact_hash = all.finish()[0];
        if (by != kind::snapshot) return;
        // Equal hash tables may serialize their items in different orders, so hash only how often
        // each byte value occurs.
        u64 counts[256] = {};
        for (const char each : bytes) ++counts[static_cast<unsigned char>(each)];
        digest128_builder counted;
        counted.update(std::as_bytes(std::span(counts)));
        hash = counted.finish()[0];
    }

    kind by;
    std::size_t size;
    std::string shown;
    u64 hash = 0, exact_hash = 0;
};

class history {
public:
    using same_reply_fn = bool (*)(std::string_view, std::string_view);

    history(journal& log, same_reply_fn same_reply) noexcept
        : log_(&log), same_reply_(same_reply) {}

    index_t last() const noexcept { return last_; }
    /// Returns the index of the last command that any node has applied, or 0.
    index_t last_recorded() const noexcept {
        return records_.empty() ? index_t{} : records_.rbegin()->first;
    }
    // Returns true if any command produced a different reply or state than the first command did.
    // If none did, the workload had no visible effect.
    bool varied() const noexcept { return varied_; }
    std::string entry_name(index_t at) const {
        const auto found = records_.find(at);
        if (found == records_.end()) return "entry " + words(at);
        byte_span body = as_bytes(found->second.body);
        if (any_member::request_key key; raftkit::detail::read_command_frame(body, key))
            body = raftkit::detail::command_after_header(body);
        return "command " + excerpt(as_text(body)) + " (entry " + words(at) + ")";
    }
    /// Returns true if two replies are equal, ignoring bytes that have no meaning, such as padding.
    bool replies_match(std::string_view a, std::string_view b) const {
        return a == b || same_reply_(a, b);
    }

    // Records `next`, or compares it with the recorded entry. Call it before the entry is applied.
    void entry(const lineage& who, const entry_view& next);
    // Records the first reply to the command at index `at`, and compares later replies with it.
    // entry() must have accepted that command first.
    void reply(const lineage& who, index_t at, std::string_view bytes);
    // Records the first state seen after the command at index `at`, and compares the states of
    // other nodes and of replays with it.
    void state(const lineage& who, index_t at, state_sample now);

private:
    template <class Value>
    struct first_seen {
        lineage by;
        Value value;
    };
    struct record {
        node_id by;
        term_t term;
        std::string body;
        std::optional<first_seen<std::string>> reply{};
        std::optional<first_seen<state_sample>> state{};
    };

    static std::string divergence_hint(const lineage& one, const lineage& other);
    static std::string format_difference(const lineage& one, std::string_view a,
                                         const lineage& other, std::string_view b) {
        const auto differs = std::mismatch(a.begin(), a.end(), b.begin(), b.end()).first;
        const auto at = static_cast<std::size_t>(differs - a.begin());
        return "\n    " + one.in_words() + ": " + excerpt(a, at) + "\n    " + other.in_words() +
               ": " + excerpt(b, at);
    }

    journal* log_;
    same_reply_fn same_reply_;
    std::map<index_t, record> records_;  // only commands are recorded
    index_t last_;
    bool varied_ = false;
};

inline void history::entry(const lineage& who, const entry_view& next) {
    const index_t at = next.at.index;
    const bool is_command = next.kind == entry_kind::command;
    const std::string_view body = as_text(next.body);
    if (at > last_) {
        last_ = at;
        if (!is_command) return;
        records_.emplace(at, record{who.node, next.at.term, std::string(body)});
        return log_->mix(at.value << 32 | crc32c(next.body));
    }
    const auto found = records_.find(at);
    const bool was_command = found != records_.end();
    if (!was_command && !is_command) return;
    if (was_command && found->second.term == next.at.term && found->second.body == body) return;
    log_->fail(
        "A committed entry was lost or changed: " +
            (was_command ? node_name(found->second.by) : "a node") + " applied " + entry_name(at) +
            ", but " + node_name(who.node) + " has " + (is_command ? excerpt(body) : "no command") +
            " at that index, in term " + words(next.at.term) + ".",
        std::string(sync_advice) + " The Storage and the Transport must not modify entries.");
}

inline void history::reply(const lineage& who, index_t at, std::string_view bytes) {
    auto& first = records_.at(at).reply;
    if (!first) {
        first = {who, std::string(bytes)};
        const auto& oldest = records_.begin()->second.reply;
        varied_ = varied_ || (oldest && oldest->value != bytes);
    }
    if (replies_match(first->value, bytes)) return;
    log_->fail("The replies to " + entry_name(at) +
                   " differ:" + format_difference(first->by, first->value, who, bytes),
               divergence_hint(first->by, who));
}

inline void history::state(const lineage& who, index_t at, state_sample now) {
    const auto found = records_.find(at);
    if (found == records_.end()) return;  // a snapshot whose last entry is not a command
    auto& first = found->second.state;
    if (!first) {
        const auto& oldest = records_.begin()->second.state;
        varied_ = varied_ || (oldest && oldest->value.exact_hash != now.exact_hash);
        first = {who, std::move(now)};
        return;
    }
    if (first->value.exact_hash == now.exact_hash) return;
    if (first->value.hash == now.hash) {
        return log_->not_checked(
            "the order of the bytes in snapshots, which differs between nodes. Add digest() or "
            "use::view to compare states exactly");
    }
    std::string by = now.by == state_sample::kind::view ? "use::view" : "digest()";
    std::string hint = divergence_hint(first->by, who);
    if (now.by == state_sample::kind::snapshot) {
        by = "snapshots of " + std::to_string(first->value.size) + " and " +
             std::to_string(now.size) + " bytes";
        hint +=
            "\n  Note: If equal states can produce different snapshots (for example, because of "
            "padding or compression), add digest() or use::view.";
    }
    log_->fail("The states after " + entry_name(at) + " differ (compared using " + by +
                   "):" + format_difference(first->by, first->value.shown, who, now.shown),
               hint);
}

inline std::string history::divergence_hint(const lineage& one, const lineage& other) {
    std::string determinism_hint =
        "apply() must depend only on the state and the command. Look for a clock, a random number, "
        "an address, a global or uninitialized variable, or iteration over a hash table.";
    const std::string snapshot_hint =
        "The snapshot must contain every field that apply() uses, with the value that it had when "
        "the snapshot was taken. restore() must set all of those fields.\n  Hint: ";
    switch (std::max(one.from, other.from)) {
        case lineage::kind::log: break;
        case lineage::kind::restored: return snapshot_hint + determinism_hint;
        case lineage::kind::own_files:
            return "durable_index() must match the state that survives a power cut. Store the "
                   "index and the state in one atomic write.\n  Hint: " +
                   determinism_hint;
        case lineage::kind::restored_over:
            return "restore() must replace the old state, not merge into it.\n  Hint: " +
                   snapshot_hint + determinism_hint;
    }
    return determinism_hint;
}

}  // namespace testing::simulated

RAFTKIT_NAMESPACE_END
