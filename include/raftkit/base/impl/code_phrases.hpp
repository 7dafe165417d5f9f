#pragma once
// The general messages of error codes and the remedies for errno values. They are used if the
// error's `where` has no message of its own. detail/errors/definition.hpp lists the placeholders.

#include <errno.h>

#include <raftkit/base/error.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

struct phrase {
    const char* text = nullptr;
    const char* remedy = "";
};

// Returns the general message of `code`. `numbered` says whether the error's `detail` has a number.
inline phrase phrase_of(errc code, bool numbered) noexcept {
    switch (code) {
        case errc::ok: return {"no error"};
        case errc::reply_lost:
            return {"the command was executed, but its reply is lost",
                    "Do not send the command again. Read the state to see its effect"};
        case errc::not_leader:
            if (numbered)
                return {"this node is not the leader", "Send the request to the leader, node #"};
            return {"this node knows of no leader, and nothing was executed",
                    "Try again in a moment. If this persists, check that a majority of the voters "
                    "are running and can reach each other"};
        case errc::leader_changed:
            return {"the leader changed, and nothing was executed", "Send the request again"};
        case errc::busy:
            return {"the node is busy, and nothing was executed", "Try again in a moment"};
        case errc::too_large: return {"a size limit was exceeded"};
        case errc::invalid_change:
            return {"the membership change is invalid",
                    "Read the current configuration, and apply your change to it"};
        case errc::change_in_progress:
            return {"another membership change is in progress", "Try again when it has finished"};
        case errc::not_started: return {"the node is still starting", "Try again in a moment"};
        case errc::stopped:
            return {"the node has stopped",
                    "Restart the node, or send the request to another member"};
        case errc::fenced:
            return {"the node is being repaired and cannot serve requests yet",
                    "Send the request to another member"};
        case errc::not_member:
            return {"the node is not a member of the cluster",
                    "Send the request to a member, or add the node to the cluster"};
        case errc::not_applied:
            return {"the node has not applied the requested log index yet",
                    "Try again in a moment"};
        case errc::not_found: return {"not found"};
        case errc::invalid_option: return {"invalid option or argument"};
        case errc::outcome_unknown:
            return {"the command may or may not have been executed",
                    "Read the state to find out before you send the command again"};
        case errc::timed_out:
            return {"the operation timed out and had no effect",
                    "Try again, or use a longer timeout"};
        case errc::cancelled: return {"the operation was cancelled"};
        case errc::stale_session:
            return {"the request has expired and was not executed",
                    "Send the command with a new request id"};
        case errc::no_snapshot: return {"no snapshot is available"};
        case errc::compacted:
            return {
                "the requested entries have been compacted and are only available in a snapshot"};
        case errc::restore_failed:
            return {"a snapshot could not be restored, so the node has no state to serve"};
        case errc::io: return {"an I/O operation failed"};
        case errc::no_space:
            return {"there is no space left",
                    "Free some disk space. No acknowledged write is lost"};
        case errc::corrupt:
            return {"corruption detected[ in @]",
                    "Keep the files, and check this host's disk and memory. Other members may have "
                    "an intact copy"};
        case errc::incompatible:
            return {"unsupported data format", "Use the application version that wrote the data"};
        case errc::foreign: return {"the data belongs to another node or cluster"};
        case errc::unauthentic: return {"authentication failed"};
    }
    return {"an unknown error"};
}

inline const char* remedy_of(int os, bool is_socket) noexcept {
    switch (os) {
        case EACCES:
        case EPERM:
            return is_socket ? "Ports below 1024 require privileges, so choose a higher port"
                             : "Grant access to the user that runs this process";
        case EROFS: return "Mount the file system read-write, or use a different one";
        case ENOENT:
        case ENOTDIR: return "Check the path";
        case ENOSPC:
        case EDQUOT: return "Free some disk space. No acknowledged write is lost";
        case EIO:
            return "The disk may be failing. Check the system log, and copy the data before you "
                   "replace the disk";
        case EMFILE:
        case ENFILE: return "Raise the limit on open files (ulimit -n, LimitNOFILE=)";
        case EADDRINUSE: return "Stop the process that is using this port, or choose another port";
        case EADDRNOTAVAIL: return "Listen on an address that belongs to this host";
        case ECONNREFUSED: return "Start that node, or check the address";
        case EHOSTUNREACH:
        case ENETUNREACH:
        case ETIMEDOUT: return "Check the remote host, the network and any firewalls";
        default: return "";
    }
}

// Returns whether the message of an error with `code` should include the text of its `where`
// string. This applies only to a `where` of the library that has no definition in detail/errors/.
// The result is false if the general message of `code` already says enough.
constexpr bool shows_cause(errc code) noexcept {
    switch (code) {
        case errc::reply_lost:
        case errc::not_leader:
        case errc::leader_changed:
        case errc::not_started:
        case errc::stopped:
        case errc::not_member:
        case errc::compacted:
        case errc::no_snapshot:
        case errc::restore_failed:
        case errc::cancelled:
        case errc::foreign: return false;
        default: return true;
    }
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
