// Keeps the commands of command version 1 out of the log until all members support them. An older
// member would skip such a command, and its state would diverge.

#include "session.hpp"

namespace kvd {

// A new cluster agrees on the command version just after its first election, and a new leader may
// not know yet that an agreement is committed. Requests wait for that instead of failing.
bool session::waits_for_agreement() {
    if (group_->has_agreed() || !group_->leading) return false;
    const raftkit::configuration* members = group_->membership();
    const bool imminent = members != nullptr &&
                          (!members->index || members->commands >= keyspace::commands) &&
                          group_->since_leader_changed() < raftkit::seconds(2);
    held_back_ |= imminent;  // The session is then processed again in each event-loop iteration.
    return imminent;
}

std::string session::agreement_error(const command_row& row, words args) const {
    if (!needs_agreement(row) || group_->has_agreed()) return {};
    // Only the leader knows for certain that the cluster has not agreed.
    if (!group_->leading) return moved(*group_, group_->status().leader, slot_of(row, args));
    return "ERR '" + std::string(row.name) + "'" +
           (row.code == extended_set_code ? " with an expiry option or IFEQ" : "") +
           " is not enabled in this cluster yet: when every member runs this version and is "
           "connected, send " +
           group_->raft_command() + " LEVEL " + std::to_string(raftkit::core::level_newest) +
           ". Nodes of version 0.2 or older cannot be members afterwards";
}

}  // namespace kvd
