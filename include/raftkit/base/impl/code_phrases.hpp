#pragma once
// What an error says by its code and its errno alone. `@` stands for the file or address, `#` for
// the number in `detail`, and [with @|without] for one of both, whether there is a name or not.

#include <errno.h>

#include <raftkit/base/error.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

struct phrase {
    const char* what = nullptr;
    const char* remedy = "";
};

// What an error says of itself, if nothing more is known of its place.
inline phrase phrase_of(errc code, bool numbered) noexcept {
    switch (code) {
        case errc::ok: return {"no error"};
        case errc::reply_lost:
            return {"the command was executed, but its reply is lost",
                    "Don't send it again: read what it did"};
        case errc::not_leader:
            if (numbered)
                return {"this node does not lead the cluster, node # does", "Send it there"};
            return {"no node leads the cluster now, and nothing was executed",
                    "Try again in a moment; if that lasts, see that more than half of the members "
                    "run and reach each other"};
        case errc::leader_changed:
            return {"another node leads the cluster since, and nothing was executed",
                    "Send it again"};
        case errc::busy:
            return {"the node is busy, and nothing was executed", "Try again in a moment"};
        case errc::too_large: return {"something is larger than its limit"};
        case errc::invalid_change:
            return {"the members can't be changed like this",
                    "Ask for the members as they are now, and change those"};
        case errc::change_in_progress:
            return {"the members are being changed already", "Try again when that has ended"};
        case errc::not_started: return {"the node is still starting", "Try again in a moment"};
        case errc::stopped: return {"the node has stopped", "Start it again, or ask another one"};
        case errc::fenced:
            return {"the node is being repaired and must not serve yet", "Ask another one"};
        case errc::not_member:
            return {"the node is no member of the cluster", "Ask another one, or add it again"};
        case errc::not_applied:
            return {"the node's state is not as new as that yet", "Try again in a moment"};
        case errc::not_found: return {"something is missing"};
        case errc::invalid_option: return {"an option or argument can't be used"};
        case errc::outcome_unknown:
            return {"the command may have been executed or not",
                    "Read what it would have changed before you send it again"};
        case errc::timed_out:
            return {"it took longer than it was given, and ended without effect",
                    "Try again, or give it more time"};
        case errc::cancelled: return {"it was cancelled"};
        case errc::stale_session:
            return {"the session has ended, and the request was not executed", "Begin a new one"};
        case errc::no_snapshot: return {"the node keeps no snapshots"};
        case errc::compacted:
            return {"the log no longer has these entries: a snapshot stands for them"};
        case errc::restore_failed:
            return {"a snapshot could not be restored, and the node has no state to serve"};
        case errc::io: return {"reading or writing failed"};
        case errc::no_space:
            return {"there is no space left",
                    "Nothing that was acknowledged is lost: make room on the disk"};
        case errc::corrupt:
            return {"data is damaged[ in @]",
                    "Keep the files, and check this host's disk and memory; other members, if "
                    "there are any, may have an intact copy"};
        case errc::incompatible:
            return {"this can't be read", "Use the program that wrote it, in its version"};
        case errc::foreign: return {"this belongs to another node or cluster"};
        case errc::unauthentic: return {"this was made with another key, or forged"};
    }
    return {"an unknown error"};
}

inline const char* remedy_of(int os, bool of_socket) noexcept {
    switch (os) {
        case EACCES:
        case EPERM:
            return of_socket ? "Ports below 1024 need a privilege: choose another one"
                             : "Give it to the user that this program runs as";
        case EROFS: return "Mount that file system for writing, or use another one";
        case ENOENT: return "Check the path";
        case ENOTDIR: return "A part of that path is no directory: check it";
        case ENOSPC:
        case EDQUOT: return "Nothing that was acknowledged is lost: make room there";
        case EIO:
            return "The disk fails: see the system's log, and copy its data before replacing it";
        case EMFILE:
        case ENFILE: return "Raise the limit of open files (ulimit -n, LimitNOFILE=)";
        case EADDRINUSE:
            return "Another program or node listens there: stop it, or choose another port";
        case EADDRNOTAVAIL: return "This machine has no such address: listen on one that it has";
        case ECONNREFUSED: return "Nobody listens there: start that node, or check the address";
        case EHOSTUNREACH:
        case ENETUNREACH:
        case ETIMEDOUT: return "Check that machine, the network and the firewalls between";
        default: return "";
    }
}

// Whether a part of the kit says more about such an error than its code does.
constexpr bool needs_words(errc code) noexcept {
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
