#pragma once
// The answers to `introduce`, the message with which a node asks how a peer regards its data
// directory (node/README.md, "Rules of member identity").
//
// The verdict is encoded in `introduce::asker`, as the asker's incarnation with some high bits
// flipped. Every release ignores an answer that carries another incarnation than its own, so 0.1
// and 0.2 never mistake a rejection for a registration. The one exception is `repaired_learner`.

#include <optional>

#include <raftkit/core/message.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace core {

/// The result of an introduction: how the answering node regards the asker's data directory.
enum class verdict : u64 {
    /// The sender has durably bound the id to this directory.
    registered = 0,
    /// The cluster exists, so this directory must not found it.
    already_founded = u64{1} << 61,
    /// The sender is a voter, and knows the id by another directory.
    other_directory = u64{2} << 61,
    /// The sender is not a voter, and knows the id by another directory.
    unexpected_directory = u64{3} << 61,
    /// The reply to `other_directory` or `unexpected_directory`: a leader has added the sender's
    /// directory to the cluster.
    sender_was_added = u64{4} << 61,
    /// The asker is a repaired learner, and may not found a cluster. Versions 0.1 and 0.2 read this
    /// as `registered`, which they need to complete a repair: the verdict is encoded in
    /// `introduce::lacks`, a field that they ignore in an answer.
    repaired_learner = 1
};

/// Returns the answer that gives `outcome` to the directory `asker`.
inline introduce answer_introduction(u64 asker, verdict outcome, term_t term) noexcept {
    introduce answer;
    answer.term = term;
    answer.answer = true;
    answer.asker = asker;
    if (outcome == verdict::repaired_learner) {
        answer.lacks = index_t{1};
    } else {
        answer.asker ^= static_cast<u64>(outcome);
    }
    return answer;
}

/// Returns the verdict of an answer, or nothing if it was meant for another incarnation than `own`.
inline std::optional<verdict> verdict_of(const introduce& answer, u64 own) noexcept {
    if (!answer.answer) return std::nullopt;
    if (answer.asker == 0) return verdict::registered;  // The host has no incarnations.
    const u64 flipped = answer.asker ^ own;
    if (flipped == 0 && answer.lacks) return verdict::repaired_learner;
    const bool known = flipped << 3 == 0 && flipped <= static_cast<u64>(verdict::sender_was_added);
    return known ? std::optional(static_cast<verdict>(flipped)) : std::nullopt;
}

}  // namespace core

RAFTKIT_NAMESPACE_END
