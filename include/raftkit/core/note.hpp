#pragma once
// The extension messages of protocol version 2, each with its field list. The code calls them
// notes. They never enter the core.
//
// They are not alternatives of `message`, because applications visit that variant and would stop
// compiling. A transport does not have to support them.

#include <variant>

#include <raftkit/base/buffer.hpp>
#include <raftkit/base/error.hpp>
#include <raftkit/core/detail/message_schema.hpp>
#include <raftkit/core/types.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace core {

/// The newest protocol version that this software version supports.
inline constexpr u8 wire_newest = 2;

/// The capabilities of a node's software. The defaults describe a node that supports only protocol
/// version 1, and therefore never sends this message.
struct about {
    u8 speaks_max = 1, speaks_min = 1;  ///< The range of supported protocol versions.
    /// `level_max` is the highest supported feature level, and `level_min` is the level that the
    /// cluster has agreed on. `traits` has a `trait_*` bit for each optional feature that the state
    /// machine uses, such as request ids.
    u16 level_max = 1, level_min = 1, traits = 0;
    /// `commands_max` is the newest command version that the state machine supports, and
    /// `commands_min` is the version that the cluster has agreed on.
    u32 commands_max = 0, commands_min = 0;
    u64 process = 0;              ///< A random number that changes at each start.
    bool takes_no_lease = false;  ///< This process will never serve a read from a lease.
    u8 priority = 100;            ///< The node's priority for leadership.
    bool wants_vote = false;      ///< The node is a standby learner that may replace a voter.
    /// The node has a request that needs a feature in `traits`, such as request ids, and asks the
    /// cluster to enable that feature.
    bool wants_traits = false;
    /// The node is closing, or cannot store or apply its entries, so it would be no better leader.
    bool stalled = false;
    /// The node can receive forwarded commands and replies that exceed `passed_bytes_max`.
    bool accepts_large_notes = false;
    /// The capture of a snapshot is blocking the node's event loop.
    bool capturing = false;
    /// The node announces priority 0 only because of its options or a backlog.
    bool dependable = false;
    /// Committed entries wait long for the node's state machine.
    bool has_backlog = false;
    /// The cluster has not enabled request ids, but all of its members have always supported them.
    bool always_had_traits = false;
    /// The node's state differs from that of a majority of the voters.
    bool has_diverged = false;
    /// The node can receive several forwarded requests in one `pass_ask`.
    bool accepts_request_ranges = false;
    /// The bit `id % 64` of each typed command that the node knows, or 0 if that is unknown.
    u64 command_bits = 0;
    /// The node's latest digest, as in node_status. `digest_at` is 0 if there is none.
    u64 digest_at = 0, digest = 0, digest_kind = 0;
    /// The node announces priority 0 because it has recently given up leadership, and has no
    /// problem now, except perhaps a backlog.
    bool on_probation = false;
    /// The node has disk space only for commands that free space, or a leader admits no others.
    static constexpr u8 is_full = 1;
    /// A leader has just rejected a command for lack of space, or a follower lacks the space for
    /// entries or a snapshot.
    static constexpr u8 awaits_space = 2;
    u8 disk = 0;  ///< The bits `is_full` and `awaits_space`.
    /// The node takes digests, and stops serving if its state diverges.
    bool compares_digests = false;
    /// The node has agreed with a leader's digest since its latest configuration, and still does.
    bool digest_agrees = false;
    /// A single node can receive the lineage of its cluster. The built-in transport sets this.
    bool accepts_lineage = false;
    /// The commit latency that a leader's queue limit allows for, or 0 if that is short.
    u8 commit_latency_ms = 0;
    friend bool operator==(const about&, const about&) = default;
};

/// Whether software with these capabilities can store and apply every entry that may follow the
/// configuration `members`.
inline bool can_follow(const about& program, const configuration& members) noexcept {
    return members.level <= program.level_max && members.commands <= program.commands_max &&
           (members.traits & ~u32{program.traits}) == 0;
}

/// A follower's ReadIndex request. It asks up to which index the follower must apply before it
/// serves a linearizable read.
struct read_ask {
    u64 number = 0;  ///< Identifies this request. A retry has a new number.
    bool lease_allowed = false;
    friend bool operator==(const read_ask&, const read_ask&) = default;
};
/// The reply to a ReadIndex request.
struct read_tell {
    u64 number = 0;
    index_t index;
    node_id leader;  ///< With `not_leader`: the current leader, or 0 if it is unknown.
    errc status = errc::ok;
    friend bool operator==(const read_tell&, const read_tell&) = default;
};

/// The maximum size of a forwarded command or of its reply, unless both nodes have announced
/// `about::accepts_large_notes`.
inline constexpr u32 passed_bytes_max = 64u << 10;
/// Borrowed bytes that are compared by content.
struct passed_bytes : bytes_view {
    friend bool operator==(const passed_bytes& a, const passed_bytes& b) noexcept {
        return as_text(a.bytes()) == as_text(b.bytes());
    }
};
/// An idempotent request that a follower forwards to the leader.
struct pass_ask {
    u64 number = 0;       ///< Identifies the request. A retry has the same number.
    u32 patience_ms = 0;  ///< The timeout, or 0 if there is none.
    /// The command, preceded by the header that encodes its request id (port/request_key.hpp).
    passed_bytes entry;
    friend bool operator==(const pass_ask&, const pass_ask&) = default;
};
/// The reply to a forwarded request.
struct pass_tell {
    u64 number = 0;
    /// The log entry that decided the request's outcome, or 0 if there is none.
    index_t index;
    node_id leader;  ///< With `not_leader`: the current leader, or 0 if it is unknown.
    errc status = errc::ok;
    /// The command's reply. A rejection for lack of disk space carries the text "no_space" instead.
    passed_bytes reply;
    friend bool operator==(const pass_tell&, const pass_tell&) = default;
};

/// An extension message.
using note = std::variant<about, read_ask, read_tell, pass_ask, pass_tell>;

/// An extension message together with its peer and the sender's incarnation. `envelope` documents
/// both fields.
struct note_envelope {
    node_id peer;
    u64 incarnation = 0;
    note body;
};
static_assert(std::is_trivially_copyable_v<note_envelope>);

/// A receiver of incoming messages, as passed to a transport's drain(), that also accepts extension
/// messages. It uses named functions instead of operator(), so that a sink with a generic call
/// operator does not satisfy this concept by accident.
template <class Sink>
concept note_sink = requires(Sink& sink, const note_envelope& mail) {
    sink.take_note(mail);
    sink.process_ended(mail.peer, u64{});
};

}  // namespace core

namespace detail {

/// The `about::traits` that a witness of any version announces, and that no other node does.
inline constexpr u16 witness_traits = 0xffff;

/// Returns true if `learner` compares digests of the leader's `kind`, but has yet to agree with one
/// that was taken after the leader's latest configuration, which has the index `since`.
inline bool needs_comparison(const core::about& learner, u64 kind, index_t since) noexcept {
    const bool has_agreed = learner.digest_agrees && learner.digest_at > since.value;
    return learner.compares_digests && learner.digest_kind == kind && !has_agreed;
}

/// The numbers that identify extension messages on the wire. They follow those of `frame_kind`.
enum class note_kind : u8 { about = 13, read_ask, read_tell, pass_ask, pass_tell };

template <>
struct message_schema<core::about> : with_kind<note_kind::about> {
    static void fields(auto& m, auto list) {
        list(m.speaks_max, m.speaks_min, m.level_max, m.level_min, m.traits, m.commands_max,
             m.commands_min, m.process, encoded{m.priority, as_record{1, core::about{}.priority}},
             encoded{m.wants_vote, as_record{2}}, encoded{m.takes_no_lease, as_record{4}},
             encoded{m.wants_traits, as_record{5}}, encoded{m.stalled, as_record{7}},
             encoded{m.accepts_large_notes, as_record{8}}, encoded{m.capturing, as_record{9}},
             encoded{m.dependable, as_record{10}}, encoded{m.has_backlog, as_record{11}},
             encoded{m.always_had_traits, as_record{12}}, encoded{m.has_diverged, as_record{13}},
             encoded{m.command_bits, as_record{14}}, encoded{m.digest_at, as_record{15}},
             encoded{m.digest, as_record{16}}, encoded{m.digest_kind, as_record{17}},
             encoded{m.accepts_request_ranges, as_record{18}},
             encoded{m.on_probation, as_record{19}}, encoded{m.disk, as_record{20}},
             encoded{m.compares_digests, as_record{21}}, encoded{m.digest_agrees, as_record{22}},
             encoded{m.accepts_lineage, as_record{23}},
             encoded{m.commit_latency_ms, as_record{24}});
    }
};

template <>
struct message_schema<core::read_ask> : with_kind<note_kind::read_ask> {
    static void fields(auto& m, auto list) { list(m.number, m.lease_allowed); }
};

template <>
struct message_schema<core::read_tell> : with_kind<note_kind::read_tell> {
    static void fields(auto& m, auto list) { list(m.number, m.index, m.leader, m.status); }
};

template <>
struct message_schema<core::pass_ask> : with_kind<note_kind::pass_ask> {
    static void fields(auto& m, auto list) { list(m.number, m.patience_ms, m.entry); }
};

template <>
struct message_schema<core::pass_tell> : with_kind<note_kind::pass_tell> {
    static void fields(auto& m, auto list) { list(m.number, m.index, m.leader, m.status, m.reply); }
};

/// Returns the field of `body` that borrows bytes, or null. An extension message has at most one.
inline bytes_view* borrowed_bytes(core::note& body) noexcept {
    bytes_view* found = nullptr;
    for_each_field(body, [&]<class Field>(Field& field, auto...) {
        if constexpr (std::is_base_of_v<bytes_view, Field>) found = &field;
    });
    return found;
}

/// Returns true if a forwarded command or reply of `bytes` needs `about::accepts_large_notes`.
constexpr bool is_large_payload(u64 bytes) noexcept { return bytes > core::passed_bytes_max; }
inline bool is_large_note(const core::note& body) noexcept {
    if (const auto* request = std::get_if<core::pass_ask>(&body))
        return is_large_payload(request->entry.size);
    const auto* reply = std::get_if<core::pass_tell>(&body);
    return reply != nullptr && is_large_payload(reply->reply.size);
}

}  // namespace detail

namespace core {

/// Retains the bytes that an extension message borrows, so that the message can outlive the call
/// that passed it. Afterwards `body` points into the returned buffer. If memory is exhausted, the
/// bytes are dropped. The reply to a forwarded request then gets the status `reply_lost`, so that
/// it is not mistaken for an empty reply. May be called from any thread.
inline buffer keep_bytes(note& body) noexcept {
    bytes_view* borrowed = detail::borrowed_bytes(body);
    if (borrowed == nullptr || borrowed->size == 0) return {};
    buffer kept = borrowed->keep();
    if (auto* reply = std::get_if<pass_tell>(&body); reply != nullptr && !kept.valid())
        reply->status = errc::reply_lost;
    *borrowed = bytes_view::of(kept);
    return kept;
}

}  // namespace core

RAFTKIT_NAMESPACE_END
