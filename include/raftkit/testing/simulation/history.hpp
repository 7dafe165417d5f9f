#pragma once
// The single history that all state machines in a simulation must agree on. The first node to apply
// an entry records the command, the reply and the resulting state. Every other node, and every
// replay after a restart, is compared with that record. If two state machines differ, the origin of
// their states indicates the likely bug.

#include <algorithm>
#include <map>
#include <optional>
#include <string>

#include <raftkit/port/detail/clock_entry.hpp>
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

    /// For a typed state machine, returns a command or a reply to it as text; see typed_text.hpp.
    std::string (*typed_text)(byte_span command, const byte_span* reply) = nullptr;

    index_t last() const noexcept { return last_; }
    /// Returns the index of the last command or clock entry that any node has applied, or 0.
    index_t last_recorded() const noexcept {
        return records_.empty() ? index_t{} : records_.rbegin()->first;
    }
    // Returns true if any command produced a different reply or state than the first command did.
    // If none did, the workload had no visible effect.
    bool varied() const noexcept { return varied_; }
    std::string entry_name(index_t at) const {
        const auto found = records_.find(at);
        if (found == records_.end()) return "entry " + words(at);
        const record& entry = found->second;
        const std::string what = entry.is_command ? "command " + command_text(entry.command())
                                 : entry.fired.value_or(false) ? "on_due()"
                                                               : "a clock entry";
        return what + " (entry " + words(at) + ")";
    }
    /// Returns `command` as text for a report.
    std::string command_text(std::string_view command) const {
        const std::string text =
            typed_text != nullptr ? typed_text(as_bytes(command), nullptr) : "";
        return text.empty() ? excerpt(command) : shortened(text);
    }
    /// Returns the reply to `command` as text for a report, around the offset `at` if it is long.
    std::string reply_text(std::string_view command, std::string_view reply,
                           std::size_t at = 0) const {
        const byte_span bytes = as_bytes(reply);
        const std::string text = typed_text != nullptr ? typed_text(as_bytes(command), &bytes) : "";
        return text.empty() ? excerpt(reply, at) : shortened(text);
    }
    /// Returns true if two replies are equal, ignoring bytes that have no meaning, such as padding.
    bool replies_match(std::string_view a, std::string_view b) const {
        return a == b || same_reply_(a, b);
    }

    // Records `next`, or compares it with the recorded entry. Call it before the entry is applied.
    // `framed` means that a command starts with the header of exactly_once.
    void entry(const lineage& who, const entry_view& next, bool framed = false);
    // Records the first reply to the command at index `at`, and compares later replies with it.
    // entry() must have accepted that command first.
    void reply(const lineage& who, index_t at, std::string_view bytes);
    // Records the first state seen after the command at index `at`, and compares the states of
    // other nodes and of replays with it.
    void state(const lineage& who, index_t at, state_sample now);
    // Records the first clock and deadline seen after the entry at index `at`, and whether that
    // entry called on_due(). Compares those of other nodes and of replays with them.
    void timers(const lineage& who, index_t at, const raftkit::detail::timer_state& now);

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
        bool is_command, framed;
        std::optional<first_seen<std::string>> reply{};
        std::optional<first_seen<state_sample>> state{};
        std::optional<first_seen<raftkit::detail::timer_state>> timers{};
        std::optional<bool> fired{};

        std::string_view command() const noexcept {
            any_member::request_key key;
            if (!framed || !raftkit::detail::read_command_frame(as_bytes(body), key)) return body;
            return as_text(raftkit::detail::command_after_header(as_bytes(body)));
        }
    };

    static std::string divergence_hint(const lineage& one, const lineage& other);
    static std::string shortened(const std::string& text) {
        return text.size() > 200 ? text.substr(0, 200) + "..." : text;
    }
    static std::size_t first_difference(std::string_view a, std::string_view b) noexcept {
        const auto differs = std::mismatch(a.begin(), a.end(), b.begin(), b.end()).first;
        return static_cast<std::size_t>(differs - a.begin());
    }
    static std::string format_difference(const lineage& one, const std::string& a,
                                         const lineage& other, const std::string& b) {
        return "\n    " + one.in_words() + ": " + a + "\n    " + other.in_words() + ": " + b;
    }

    journal* log_;
    same_reply_fn same_reply_;
    std::map<index_t, record> records_;  // only commands and clock entries are recorded
    index_t last_, first_command_;
    bool varied_ = false;
};

inline void history::entry(const lineage& who, const entry_view& next, bool framed) {
    const index_t at = next.at.index;
    const bool is_command = next.kind == entry_kind::command;
    const bool is_recorded = is_command || raftkit::detail::clock_entry::matches(next);
    const std::string_view body = as_text(next.body);
    if (at > last_) {
        last_ = at;
        if (!is_recorded) return;
        if (is_command && !first_command_) first_command_ = at;
        records_.emplace(at, record{who.node, next.at.term, std::string(body), is_command, framed});
        return log_->mix(at.value << 32 | crc32c(next.body));
    }
    const auto found = records_.find(at);
    const bool was_recorded = found != records_.end();
    if (!was_recorded && !is_recorded) return;
    if (was_recorded && found->second.term == next.at.term && found->second.body == body) return;
    log_->fail(
        "A committed entry was lost or changed: " +
            (was_recorded ? node_name(found->second.by) : "a node") + " applied " + entry_name(at) +
            ", but " + node_name(who.node) + " has " + (is_command ? excerpt(body) : "no command") +
            " at that index, in term " + words(next.at.term) + ".",
        std::string(sync_advice) + " The Storage and the Transport must not modify entries.");
}

inline void history::reply(const lineage& who, index_t at, std::string_view bytes) {
    auto& first = records_.at(at).reply;
    if (!first) {
        first = {who, std::string(bytes)};
        const auto& oldest = records_.at(first_command_).reply;
        varied_ = varied_ || (oldest && oldest->value != bytes);
    }
    if (replies_match(first->value, bytes)) return;
    const auto text = [&](std::string_view of) {
        return reply_text(records_.at(at).command(), of, first_difference(first->value, bytes));
    };
    log_->fail("The replies to " + entry_name(at) +
                   " differ:" + format_difference(first->by, text(first->value), who, text(bytes)),
               divergence_hint(first->by, who));
}

inline void history::state(const lineage& who, index_t at, state_sample now) {
    const auto found = records_.find(at);
    if (found == records_.end()) return;  // a snapshot whose last entry is not recorded
    auto& first = found->second.state;
    if (!first) {
        if (first_command_) {
            const auto& oldest = records_.at(first_command_).state;
            varied_ = varied_ || (oldest && oldest->value.exact_hash != now.exact_hash);
        }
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
            "padding, compression or the order of a hash table), add digest() or use::view.";
    }
    const std::size_t offset = first_difference(first->value.shown, now.shown);
    log_->fail("The states after " + entry_name(at) + " differ (compared using " + by + "):" +
                   format_difference(first->by, excerpt(first->value.shown, offset), who,
                                     excerpt(now.shown, offset)),
               hint);
}

inline void history::timers(const lineage& who, index_t at,
                            const raftkit::detail::timer_state& now) {
    const auto found = records_.find(at);
    if (found == records_.end()) return;
    record& entry = found->second;
    // A node that has restored the snapshot of this entry does not know whether on_due() ran.
    const bool applied = now.clock_at.index == at;
    if (!entry.timers) entry.timers = {who, now};
    if (applied && !entry.fired) entry.fired = now.fired;
    const auto& [by, first] = *entry.timers;
    if (first.now == now.now && first.due == now.due && (!applied || entry.fired == now.fired))
        return;
    const auto text = [at](const raftkit::detail::timer_state& of) {
        return "clock " + seconds_text(of.now, 6) + ", next_due() " +
               (of.due == never ? "never" : seconds_text(of.due, 6)) +
               (of.clock_at.index == at && of.fired ? ", on_due() was called" : "");
    };
    log_->fail(
        "The timers after " + entry_name(at) +
            " differ:" + format_difference(by, text(first), who, text(now)),
        "next_due() must depend only on the state, and deadlines only on entry.now.\n  Hint: " +
            divergence_hint(by, who));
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
