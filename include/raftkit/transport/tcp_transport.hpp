#pragma once
// Peers over TCP on the loop's own poller: no thread, no lock, nothing that waits. Best effort as
// Raft allows: what has no connection or no room is dropped and counted. A peer that lies, stalls
// or sends garbage loses its connection; nobody else notices. attach(loop), open(who, port), then
// each turn drain(sink) after the poller's wait; flush() at its end.
//
//   send ─▶ encode ─▶ lane ─▶ connection ─▶ writev
//                       │       └ none: drop
//                       └ full: drop
//   poller ─▶ ready ─▶ marked readable
//   drain ─▶ read ─▶ hello? ─▶ sink(envelope)
//                       └ refused: close, tell

#include <string>
#include <string_view>

#include <raftkit/base/detail/owned.hpp>
#include <raftkit/core/detail/directory_evidence.hpp>
#include <raftkit/core/types.hpp>
#include <raftkit/port/completion_port.hpp>
#include <raftkit/transport/tcp_options.hpp>

RAFTKIT_NAMESPACE_BEGIN

class poller;
struct bulk_envelope;  // core/message.hpp, as envelope
struct envelope;
namespace core {
struct about;  // core/note.hpp, as note_envelope
struct note_envelope;
}  // namespace core

namespace detail {
template <class Stream>
class tcp_state;
}

namespace hosting {
template <class Stream>
class tcp_host_link;
}

namespace tcp_streams {

struct plain_stream;

// `Stream` stands between each connection and its socket (transport/stream.hpp).
template <class Stream, class Setup = typename Stream::setup>
class basic_tcp_transport {
public:
    explicit basic_tcp_transport(tcp_options options, Setup setup = {});
    basic_tcp_transport(basic_tcp_transport&&) noexcept;
    basic_tcp_transport& operator=(basic_tcp_transport&&) noexcept;
    ~basic_tcp_transport();

    // The loop must outlive close().
    result<void> attach(poller& loop) noexcept;
    // Listens, and begins to dial. Everything arrives through drain; the port is not needed.
    result<void> open(const identity& who, completion_port) noexcept;

    void send(const envelope& mail) noexcept;
    void send(const bulk_envelope& mail) noexcept;
    // Wire 2. What this program says of itself, to every peer and again on each connection; before
    // open(), and whenever it changes. Without it the transport speaks wire 1.
    void announce_program(const core::about& self) noexcept;
    void send_note(const core::note_envelope& mail) noexcept;  // dropped for a peer that speaks 1
    /// Forwarded commands and replies may be as large as a log entry.
    static constexpr bool carries_large_notes = true;
    /// Announces `metadata`, such as the address of this node's client port, to every connected
    /// peer and on each later connection. The metadata is neither replicated nor stored, and peers
    /// of release 0.2 or earlier ignore it.
    ///
    /// Call it on the event loop. Fails with `too_large` above 1024 bytes.
    result<void> announce_metadata(std::string_view metadata);
    /// Returns the metadata that `peer` last announced, even if it has disconnected since. The
    /// result is empty if the peer has announced none. `peer` may be this node. Call it on the
    /// event loop.
    std::string metadata_of(node_id peer) const;
    // End of a turn: small frames of one connection leave together. A host that calls it once must
    // go on to.
    void flush() noexcept;

    // Whom to dial, and where, unless options.addresses says otherwise.
    void members(const configuration& now) noexcept;
    // From then on this peer is dialled there, whatever a configuration says.
    void pin_address(node_id peer, const std::string& address);
    // The directory that a peer must come from (the random 48 bits of its incarnation); 0: any.
    void know(node_id peer, u64 incarnation) noexcept;
    // Our own from now on. Every connection ends, so that the next hello says it.
    void begin_again(u64 incarnation) noexcept;
    /// Borrows the node's record of data directories until close(). Only the node calls this.
    void use_evidence(detail::directory_evidence& shared) noexcept;

    // Inside drain: what this peer's message says under a right frame is damaged. Its connection
    // ends.
    void distrust(node_id peer) noexcept;

    // Calls sink(const envelope&), sink(const bulk_envelope&), sink(peer_state), and sink(const
    // peer_refused&) if it takes that; and what a core::note_sink has. What a message points to is
    // valid during the call.
    template <class Sink>
    void drain(Sink& sink) noexcept;

    void close() noexcept;

    const tcp_counters& counters() const noexcept;
    // Where it listens, with the port that the system chose for ":0"; empty before open().
    const std::string& listening_at() const noexcept;
    Setup& setup() noexcept;
    // Calls look(node_id, const Stream&) for each connection that is open.
    template <class Look>
    void each_stream(Look look) const;

private:
    friend class hosting::tcp_host_link<Stream>;

    detail::owned<detail::tcp_state<Stream>> state_;
};

#if !RAFTKIT_BODIES
extern template class basic_tcp_transport<plain_stream, no_setup>;
#endif

}  // namespace tcp_streams

// Whoever reaches its port can read and change the state: adapters/tls_stream.hpp has the same
// with TLS.
class tcp_transport
    : public tcp_streams::basic_tcp_transport<tcp_streams::plain_stream, tcp_streams::no_setup> {
public:
    explicit tcp_transport(tcp_options options) : basic_tcp_transport(std::move(options)) {}
};

RAFTKIT_NAMESPACE_END

#if RAFTKIT_BODIES
#include <raftkit/transport/impl/tcp_transport.hpp>
#endif
