#pragma once
// The answers to `introduce`, the message with which a node asks how a peer regards its data
// directory (node/members.md, "Rules of member identity").
//
// The verdict is encoded in `introduce::asker`, as the asker's incarnation with one high bit
// flipped. Every release ignores an answer that carries another incarnation than its own, so 0.1
// and 0.2 never mistake a rejection for a registration.

#include <optional>

#include <raftkit/core/message.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace core {

/// How the sender of an answer regards the directory that asked.
enum class verdict : u64 {
    registered = 0,                  ///< The sender has durably bound the id to this directory.
    already_founded = u64{1} << 62,  ///< The cluster exists, so the asker must not found it.
    other_directory = u64{1} << 63   ///< The id belongs to another directory.
};

/// Returns the answer that gives `outcome` to the directory `asker`.
inline introduce answer_introduction(u64 asker, verdict outcome, term_t term) noexcept {
    introduce answer;
    answer.term = term;
    answer.answer = true;
    answer.asker = asker ^ static_cast<u64>(outcome);
    return answer;
}

/// Returns the verdict of an answer, or nothing if it was meant for another incarnation than `own`.
inline std::optional<verdict> verdict_of(const introduce& answer, u64 own) noexcept {
    if (!answer.answer) return std::nullopt;
    if (answer.asker == 0) return verdict::registered;  // The host has no incarnations.
    for (const verdict each :
         {verdict::registered, verdict::already_founded, verdict::other_directory}) {
        if ((answer.asker ^ own) == static_cast<u64>(each)) return each;
    }
    return std::nullopt;
}

}  // namespace core

RAFTKIT_NAMESPACE_END
