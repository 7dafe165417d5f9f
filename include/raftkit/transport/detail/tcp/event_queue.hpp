#pragma once
// Owns the events about peers that a TCP transport has not reported yet. They arise in the poller's
// callbacks and in send(), but the transport may call its sink only in drain().
//
// Invariant: events of one kind are delivered once each and in order, even if the sink causes more
// of them. The sink needs a handler only for reachability.

#include <cstddef>
#include <string>
#include <utility>

#include <raftkit/base/detail/lean_vector.hpp>
#include <raftkit/core/note.hpp>
#include <raftkit/port/events.hpp>
#include <raftkit/transport/tcp_options.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

class event_queue {
public:
    void add_reachability(const peer_state& event) noexcept { reachability_.push_back(event); }
    void add_failed_dial(const peer_unreached& event) noexcept { failed_dials_.push_back(event); }
    void add_exit(node_id peer, u64 process) noexcept { exits_.push_back({peer, process}); }
    /// Adds the process that a host's connections to `peer` now lead to, or 0.
    void add_host_connection(node_id peer, u64 process) noexcept {
        host_connections_.push_back({peer, process});
    }

    void add_capabilities(const core::note_envelope& event) noexcept {
        capabilities_.push_back(event);
    }
    /// Withdraws the capabilities of a disconnected peer, which may return as another version.
    void drop_capabilities(node_id peer) noexcept {
        capabilities_.erase_if(
            [peer](const core::note_envelope& each) { return each.peer == peer; });
    }

    void add_rejection(const peer_refused& event) noexcept { rejections_.push_back(event); }
    /// Returns the event of the last add_rejection(), so that the caller can add details.
    peer_refused& last_rejection() noexcept {
        RAFTKIT_ASSERT(!rejections_.empty());
        return rejections_.back();
    }
    /// Adds a rejection by a secure stream. `text` is delivered as `peer_refused::text`.
    void add_stream_failure(const peer_refused& event, std::string text) noexcept {
        stream_failures_.push_back({event, std::move(text)});
    }

    /// A host must learn of a new connection before it gets the first frame from it.
    template <class Sink>
    void deliver_host_connections(Sink& sink) noexcept {
        for_each_copy(host_connections_,
                      [&](peer_process each) { sink.on_host_connection(each.peer, each.process); });
        host_connections_.clear();
    }
    /// Delivers all events. Stream failures exist only if `Secure` is true.
    template <bool Secure, class Sink>
    void deliver(Sink& sink) noexcept {
        if constexpr (requires { &Sink::on_tagged_frame; }) deliver_host_connections(sink);
        for_each_copy(reachability_, sink);
        reachability_.clear();
        if constexpr (core::note_sink<Sink>) {
            for_each_copy(capabilities_,
                          [&](const core::note_envelope& each) { sink.take_note(each); });
            for_each_copy(exits_,
                          [&](peer_process each) { sink.process_ended(each.peer, each.process); });
        }
        capabilities_.clear();
        exits_.clear();
        if constexpr (requires(const peer_refused& event) { sink(event); }) {
            for_each_copy(rejections_, [&](const peer_refused& each) { sink(each); });
            if constexpr (Secure) {
                for_each_copy(stream_failures_, [&](stream_failure each) {
                    each.event.text = each.text.c_str();
                    sink(std::as_const(each.event));
                });
            }
        }
        rejections_.clear();
        stream_failures_.clear();
        if constexpr (requires(const peer_unreached& event) { sink(event); })
            for_each_copy(failed_dials_, [&](const peer_unreached& each) { sink(each); });
        failed_dials_.clear();
    }

private:
    struct peer_process {
        node_id peer;
        u64 process;
    };
    struct stream_failure {
        peer_refused event;
        std::string text;
    };

    // The sink may send, and a failed write adds an event, which can reallocate the list.
    template <class Event, class Handler>
    static void for_each_copy(const lean_vector<Event>& events, Handler&& handle) noexcept {
        for (std::size_t at = 0; at < events.size(); ++at) handle(Event(events[at]));
    }

    lean_vector<peer_state> reachability_;
    lean_vector<core::note_envelope> capabilities_;
    lean_vector<peer_process> exits_, host_connections_;
    lean_vector<peer_refused> rejections_;
    lean_vector<stream_failure> stream_failures_;
    lean_vector<peer_unreached> failed_dials_;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
