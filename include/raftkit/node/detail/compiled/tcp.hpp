#pragma once
// The Transport of a precompiled node: a type-erased proxy for the TCP transport over any stream.
// A translation unit that uses TLS compiles that transport, but not the node, and impl.cpp needs no
// TLS library. Each message, which may hold many entries, costs one indirect call.

#include <string>
#include <string_view>
#include <utility>

#include <raftkit/node/detail/compiled/erased_ptr.hpp>
#include <raftkit/transport/tcp_transport.hpp>

RAFTKIT_NAMESPACE_BEGIN

struct peer_state;

namespace detail {

// A derived transport is not included, because it may add or hide members.
template <class Transport>
inline constexpr bool is_tcp_transport = std::is_same_v<Transport, tcp_transport>;
template <class Stream, class Setup>
inline constexpr bool is_tcp_transport<tcp_streams::basic_tcp_transport<Stream, Setup>> = true;

template <class Stream, class Setup>
void diagnose_stream(const tcp_streams::basic_tcp_transport<Stream, Setup>&) noexcept {
    constexpr bool is_defined = requires { sizeof(tcp_state<Stream>); };
    static_assert(is_defined,
                  "raftkit: in precompiled mode (RAFTKIT_COMPILED), a custom stream needs "
                  "#include <raftkit/open_custom.hpp>");
}

// Borrows the sink that the node passes to drain().
class sink_proxy {
public:
    template <class Sink>
    explicit sink_proxy(Sink* sink) noexcept : sink_(sink), calls_(&table_of<Sink>::value) {}

    void operator()(const envelope& message) noexcept { calls_->message(sink_, message); }
    void operator()(const bulk_envelope& message) noexcept { calls_->bulk(sink_, message); }
    void operator()(const peer_state& peer) noexcept { calls_->peer(sink_, peer); }
    void operator()(const peer_refused& report) noexcept { calls_->rejected(sink_, report); }
    void operator()(const peer_unreached& report) noexcept { calls_->unreachable(sink_, report); }
    void take_note(const core::note_envelope& message) noexcept { calls_->note(sink_, message); }
    void message_arriving(node_id peer, u64 bytes) noexcept {
        calls_->arriving(sink_, peer, bytes);
    }
    void process_ended(node_id peer, u64 process) noexcept { calls_->exited(sink_, peer, process); }

private:
    struct calls {
        void (*message)(void*, const envelope&);
        void (*bulk)(void*, const bulk_envelope&);
        void (*peer)(void*, const peer_state&);
        void (*rejected)(void*, const peer_refused&);
        void (*unreachable)(void*, const peer_unreached&);
        void (*note)(void*, const core::note_envelope&);
        void (*arriving)(void*, node_id, u64 bytes);
        void (*exited)(void*, node_id, u64 process);
    };
    template <class Sink>
    struct table_of {
        static Sink& of(void* self) noexcept { return *static_cast<Sink*>(self); }
        template <class Event>
        static void deliver(void* self, const Event& event) {
            of(self)(event);
        }
        static constexpr calls value{
            &deliver<envelope>,
            &deliver<bulk_envelope>,
            &deliver<peer_state>,
            &deliver<peer_refused>,
            &deliver<peer_unreached>,
            [](void* self, const core::note_envelope& message) { of(self).take_note(message); },
            [](void* self, node_id peer, u64 bytes) { of(self).message_arriving(peer, bytes); },
            [](void* self, node_id peer, u64 process) { of(self).process_ended(peer, process); }};
    };

    void* sink_;
    const calls* calls_;
};

// Owns a TCP transport, and has those of its members that a node, a drive or a host calls.
class tcp_proxy {
public:
    template <class Transport>
    explicit tcp_proxy(Transport transport);

    void* object() const noexcept { return transport_.get(); }

    result<void> attach(poller& loop) noexcept { return calls_->attach(object(), loop); }
    result<void> open(const identity& who, completion_port port) noexcept {
        return calls_->open(object(), who, port);
    }
    void close() noexcept { calls_->close(object()); }

    void send(const envelope& message) noexcept { calls_->send(object(), message); }
    void send(const bulk_envelope& message) noexcept { calls_->send_bulk(object(), message); }
    void send_note(const core::note_envelope& message) noexcept {
        calls_->send_note(object(), message);
    }
    static constexpr bool carries_large_notes = tcp_transport::carries_large_notes;
    void flush() noexcept { calls_->flush(object()); }
    template <class Sink>
    void drain(Sink& sink) noexcept {
        calls_->drain(object(), sink_proxy(&sink));
    }

    void announce_program(const core::about& self) noexcept {
        calls_->announce_program(object(), self);
    }
    result<void> announce_metadata(std::string_view metadata) {
        return calls_->announce_metadata(object(), metadata);
    }
    std::string metadata_of(node_id peer) const { return calls_->metadata_of(object(), peer); }
    void members(const configuration& now) noexcept { calls_->members(object(), now); }
    void know(node_id peer, u64 incarnation) noexcept { calls_->know(object(), peer, incarnation); }
    void begin_again(u64 incarnation) noexcept { calls_->begin_again(object(), incarnation); }
    void use_evidence(directory_evidence& shared) noexcept {
        calls_->use_evidence(object(), shared);
    }
    void distrust(node_id peer) noexcept { calls_->distrust(object(), peer); }

private:
    struct calls {
        result<void> (*attach)(void*, poller&);
        result<void> (*open)(void*, const identity&, completion_port);
        void (*close)(void*);
        void (*send)(void*, const envelope&);
        void (*send_bulk)(void*, const bulk_envelope&);
        void (*send_note)(void*, const core::note_envelope&);
        void (*flush)(void*);
        void (*drain)(void*, sink_proxy);
        void (*announce_program)(void*, const core::about&);
        result<void> (*announce_metadata)(void*, std::string_view);
        std::string (*metadata_of)(void*, node_id);
        void (*members)(void*, const configuration&);
        void (*know)(void*, node_id, u64 incarnation);
        void (*begin_again)(void*, u64 incarnation);
        void (*use_evidence)(void*, directory_evidence&);
        void (*distrust)(void*, node_id);
    };
    template <class Transport>
    struct table_of {
        static Transport& of(void* self) noexcept { return *static_cast<Transport*>(self); }
        static constexpr calls value{
            [](void* self, poller& loop) { return of(self).attach(loop); },
            [](void* self, const identity& who, completion_port port) {
                return of(self).open(who, port);
            },
            [](void* self) { of(self).close(); },
            [](void* self, const envelope& message) { of(self).send(message); },
            [](void* self, const bulk_envelope& message) { of(self).send(message); },
            [](void* self, const core::note_envelope& message) { of(self).send_note(message); },
            [](void* self) { of(self).flush(); },
            [](void* self, sink_proxy sink) { of(self).drain(sink); },
            [](void* self, const core::about& own) { of(self).announce_program(own); },
            [](void* self, std::string_view text) { return of(self).announce_metadata(text); },
            [](void* self, node_id peer) { return of(self).metadata_of(peer); },
            [](void* self, const configuration& now) { of(self).members(now); },
            [](void* self, node_id peer, u64 incarnation) { of(self).know(peer, incarnation); },
            [](void* self, u64 incarnation) { of(self).begin_again(incarnation); },
            [](void* self, directory_evidence& shared) { of(self).use_evidence(shared); },
            [](void* self, node_id peer) { of(self).distrust(peer); }};
    };

    erased_ptr transport_;
    const calls* calls_;
};

template <class Transport>
tcp_proxy::tcp_proxy(Transport transport)
    : transport_(new Transport(std::move(transport))), calls_(&table_of<Transport>::value) {
    detail::diagnose_stream(table_of<Transport>::of(object()));
}
#if defined(RAFTKIT_COMPILED)
extern template tcp_proxy::tcp_proxy(tcp_transport);
#endif

}  // namespace detail

RAFTKIT_NAMESPACE_END
