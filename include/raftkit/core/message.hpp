#pragma once
// The messages of protocol version 1, each with its field list. core/README.md explains how to add
// one.
//
// Every message is trivially copyable. The bytes that it points to are valid only during send() or
// receive(). Bulk messages transfer the chunks of a snapshot and never enter the core.

#include <variant>

#include <raftkit/base/error.hpp>
#include <raftkit/core/detail/message_schema.hpp>
#include <raftkit/core/run.hpp>

RAFTKIT_NAMESPACE_BEGIN

/// RequestVote, or PreVote if `pre` is set.
struct vote_request {
    term_t term;
    log_id last;    ///< The candidate's last entry.
    u64 round = 0;  ///< Identifies the campaign, so that replies to an earlier one are ignored.
    bool pre = false;
    bool forced = false;  ///< Set after TimeoutNow: vote even if the leader seems to be alive.
};
/// The reply to RequestVote or PreVote. It repeats `round` and `pre`.
struct vote_reply {
    term_t term;
    u64 round = 0;
    bool pre = false, granted = false;
};
/// AppendEntries. Without entries, it is a heartbeat.
struct append_request {
    term_t term;
    log_id previous;       ///< The entry that precedes `entries`.
    index_t commit, last;  ///< The leader's commit index and last index.
    u64 read_round = 0;    ///< The leader's latest ReadIndex round, which the reply confirms.
    run_view entries;
};
/// The reply to AppendEntries.
struct append_reply {
    term_t term;
    index_t match;     ///< The follower's log is durable and matches the leader's up to here.
    index_t rejected;  ///< The `previous` index of a rejected request, or 0.
    /// After a rejection, the follower's last entry that may still match the leader's log. Its
    /// index is 0 if there is no such hint.
    log_id conflict;
    u64 read_round = 0;
};
/// TimeoutNow: the leader transfers leadership by telling a follower to campaign immediately.
struct timeout_now {
    term_t term;
};
/// A request that the receiver record which data directory belongs to the sender's node id, or the
/// answer to that request (core/introduction.hpp). The answer is sent once that record and the term
/// in the answer are durable.
struct introduce {
    term_t term;
    bool answer = false;
    /// In an answer: the incarnation (data directory id) of the node that asked. A node with
    /// another incarnation ignores the answer.
    u64 asker = 0;
    index_t last = {};   ///< In the answer of a leader: its last index.
    index_t lacks = {};  ///< In a request: the sender needs a snapshot at or above this index.
};

/// InstallSnapshot. It describes the snapshot, whose chunks follow as bulk messages.
struct snapshot_offer {
    term_t term;
    snapshot_id id;
    bytes_view meta;  ///< The encoded `snapshot_meta`.
    bytes_view
        manifest;        ///< The manifest and the nodes that hold the snapshot; opaque to the core.
    index_t first = {};  ///< The first index of the leader's log at sending time; 0 if unknown.
    u32 credit = 0;      ///< The number of chunks that follow without being requested.
};
/// The reply to InstallSnapshot.
struct snapshot_done {
    term_t term;
    snapshot_id id;
    install_status status = install_status::installed;
    index_t match;
    /// Counts the installation steps that the follower has completed. Two `installing` replies with
    /// the same count show that the installation has stalled.
    u32 steps = 0;
};

/// A message for the consensus core.
using message = std::variant<vote_request, vote_reply, append_request, append_reply, timeout_now,
                             introduce, snapshot_offer, snapshot_done>;

/// A message together with the peer that it is sent to or was received from.
struct envelope {
    node_id peer;  ///< The receiver of an outgoing message, or the sender of an incoming one.
    /// Identifies the sender's data directory, so that a wiped or repaired node can be recognized.
    u64 incarnation = 0;
    message body;
};

/// A request for a range of one section of a snapshot.
struct snapshot_want {
    term_t term;
    snapshot_id id;
    u32 section = 0;
    u64 offset = 0, bytes = 0;
    bool digests = false;  ///< Requests the 16-byte digest of each chunk instead of its data.
};
/// A chunk of a snapshot, or the error that prevents the sender from reading it.
struct snapshot_piece {
    term_t term;
    snapshot_id id;
    u32 section = 0;
    u64 offset = 0;
    bytes_view bytes;
    errc status = errc::ok;
    bool digests = false;  ///< `bytes` holds digests. It is empty if the sender has none.
};
/// A message of a snapshot transfer.
using bulk_message = std::variant<snapshot_want, snapshot_piece>;

/// A snapshot transfer message together with its peer and the sender's incarnation. `envelope`
/// documents both fields.
struct bulk_envelope {
    node_id peer;
    u64 incarnation = 0;
    bulk_message body;
};

static_assert(std::is_trivially_copyable_v<envelope> &&
              std::is_trivially_copyable_v<bulk_envelope>);

namespace detail {

/// The message type in the header of a frame, which is one encoded message on a connection
/// (transport/wire.hpp). The extension messages of core/note.hpp use the numbers 13 to 17, and
/// hosts use 18 and 19.
enum class frame_kind : u8 {
    hello = 1,
    refusal,
    vote_request,
    vote_reply,
    append_request,
    append_reply,
    timeout_now,
    introduce,
    snapshot_offer,
    snapshot_done,
    snapshot_want,
    snapshot_piece
};

template <>
struct message_schema<vote_request> : with_kind<frame_kind::vote_request> {
    static constexpr const char* names = "vote term last round pre forced";
    static void fields(auto& m, auto list) { list(m.term, m.last, m.round, m.pre, m.forced); }
};

template <>
struct message_schema<vote_reply> : with_kind<frame_kind::vote_reply> {
    static constexpr const char* names = "vote_reply term round pre granted";
    static void fields(auto& m, auto list) { list(m.term, m.round, m.pre, m.granted); }
};

template <>
struct message_schema<append_request> : with_kind<frame_kind::append_request> {
    static constexpr const char* names = "append term prev commit last round entries";
    [[gnu::always_inline]] static void fields(auto& m, auto list) {
        list(m.term, m.previous, m.commit, m.last, m.read_round, m.entries);
    }
};

template <>
struct message_schema<append_reply> : with_kind<frame_kind::append_reply> {
    static constexpr const char* names = "append_reply term match rejected conflict round";
    [[gnu::always_inline]] static void fields(auto& m, auto list) {
        list(m.term, m.match, m.rejected, m.conflict, m.read_round);
    }
};

template <>
struct message_schema<timeout_now> : with_kind<frame_kind::timeout_now> {
    static constexpr const char* names = "timeout_now term";
    static void fields(auto& m, auto list) { list(m.term); }
};

template <>
struct message_schema<introduce> : with_kind<frame_kind::introduce> {
    static constexpr const char* names = "introduce term asker last lacks answer";
    static void fields(auto& m, auto list) { list(m.term, m.asker, m.last, m.lacks, m.answer); }
};

template <>
struct message_schema<snapshot_offer> : with_kind<frame_kind::snapshot_offer> {
    static constexpr const char* names = "snapshot_offer term at first meta credit manifest";
    static void fields(auto& m, auto list) {
        list(m.term, m.id, m.first, encoded{m.meta, with_size{}}, encoded{m.credit, as_byte{}},
             m.manifest);
    }
};

template <>
struct message_schema<snapshot_done> : with_kind<frame_kind::snapshot_done> {
    static constexpr const char* names = "snapshot_done term at match status steps";
    static void fields(auto& m, auto list) { list(m.term, m.id, m.match, m.status, m.steps); }
};

template <>
struct message_schema<snapshot_want> : with_kind<frame_kind::snapshot_want> {
    static void fields(auto& m, auto list) {
        list(m.term, m.id, m.offset, m.bytes, m.section, m.digests);
    }
};

template <>
struct message_schema<snapshot_piece> : with_kind<frame_kind::snapshot_piece> {
    static void fields(auto& m, auto list) {
        list(m.term, m.id, m.offset, m.section, m.status, m.digests, m.bytes);
    }
};

/// Returns the term that a message carries.
inline term_t term_of(const message& body) noexcept {
    return dispatch(body, [](const auto& m) { return m.term; });
}

}  // namespace detail

RAFTKIT_NAMESPACE_END
