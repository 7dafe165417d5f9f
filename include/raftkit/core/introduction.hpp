#pragma once
// The answers to `introduce`, the message with which a node asks whether a peer accepts its data
// directory for its node id (node/README.md, "Rules of member identity").
//
// The verdict is encoded in `introduce::asker`, as the asker's incarnation (the id of its data
// directory) with some high bits flipped. Every release ignores an answer that carries an
// incarnation other than its own, so versions 0.1 and 0.2 never mistake a rejection for a
// registration. The one exception is `repaired_learner`, which flips no bits.

#include <optional>

#include <raftkit/core/message.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace core {

/// The result of an introduction: how the answering node regards the asker's data directory.
enum class verdict : u64 {
    /// The answering node has durably bound the asker's id to the asker's data directory.
    registered = 0,
    /// The cluster already exists, so the asker must not bootstrap it.
    already_founded = u64{1} << 61,
    /// The answering node is a voter, and has the asker's id bound to another data directory.
    other_directory = u64{2} << 61,
    /// The answering node is not a voter, and has the asker's id bound to another data directory.
    unexpected_directory = u64{3} << 61,
    /// A node's reply after it received `other_directory` or `unexpected_directory`. It claims that
    /// a leader has added the node's new data directory to the cluster.
    sender_was_added = u64{4} << 61,
    /// The asker is a learner whose data directory was repaired, and must not bootstrap a cluster.
    /// This verdict is encoded in `introduce::lacks`, a field that versions 0.1 and 0.2 ignore in
    /// an answer. They therefore read it as `registered`, which they need to complete a repair.
    repaired_learner = 1
};

/// Builds the `introduce` answer that reports `outcome` to the node whose incarnation is `asker`.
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

/// Decodes the verdict of an `introduce` answer. Returns nullopt if the message is not an answer,
/// or was meant for an incarnation other than `own`, such as an earlier data directory of this
/// node.
inline std::optional<verdict> verdict_of(const introduce& answer, u64 own) noexcept {
    if (!answer.answer) return std::nullopt;
    // Incarnation 0 means that data directories are not identified, so none is ever rejected.
    if (answer.asker == 0) return verdict::registered;
    const u64 flipped = answer.asker ^ own;
    if (flipped == 0 && answer.lacks) return verdict::repaired_learner;
    const bool known = flipped << 3 == 0 && flipped <= static_cast<u64>(verdict::sender_was_added);
    return known ? std::optional(static_cast<verdict>(flipped)) : std::nullopt;
}

}  // namespace core

RAFTKIT_NAMESPACE_END
