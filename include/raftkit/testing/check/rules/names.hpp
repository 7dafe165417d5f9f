#pragma once
// The rules that check/rules.hpp enforces. Each text starts with the number of its invariant, and
// `raft_rules::broken_rule()` returns one of these pointers.

#include <raftkit/config.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing::raft_rule {

inline constexpr const char* one_leader = "I-1 a term has one leader";
inline constexpr const char* one_vote = "I-1 a node votes once a term";
inline constexpr const char* roles = "I-1 roles change in legal steps";
inline constexpr const char* elected = "I-1 a leader has the durable votes of a majority";
inline constexpr const char* matching = "I-2 logs with an equal entry are equal up to it";
inline constexpr const char* gapless = "I-2 a log has no gap and its terms never fall";
inline constexpr const char* append_only = "I-2 a leader never overwrites its log";
inline constexpr const char* complete = "I-3 a leader has every committed entry";
inline constexpr const char* own_term = "I-3 a leader commits by an entry of its own term";
inline constexpr const char* machine = "I-4 machines apply what is committed, in order";
inline constexpr const char* quorum = "I-5 a commit is durable on a majority";
inline constexpr const char* superseded = "I-5 only uncommitted entries that differ are superseded";
inline constexpr const char* durable = "I-5 what was durable is recovered";
inline constexpr const char* tickets = "I-5 tickets rise";
inline constexpr const char* promises = "I-5 a promise names what is durable";
inline constexpr const char* snapshots =
    "I-6 a snapshot is a prefix of what is committed and applied";
inline constexpr const char* changes = "I-7 one membership change at a time, through a joint one";
inline constexpr const char* in_force = "I-7 the newest configuration in the log is in force";
inline constexpr const char* executed = "I-8 no command is executed twice";
inline constexpr const char* term_rises = "I-9 the term never falls";
inline constexpr const char* rises = "I-9 first, commit and applied never fall";
inline constexpr const char* bounds = "I-9 applied <= commit <= last";
inline constexpr const char* compaction = "I-10 a log begins at a durable snapshot";
inline constexpr const char* limits = "I-12 a core keeps to its limits of bytes";
inline constexpr const char* silence = "I-14 nothing leaves after a failed write";
inline constexpr const char* once = "I-18 a request with a key is executed at most once";

}  // namespace testing::raft_rule

RAFTKIT_NAMESPACE_END
