#pragma once
// The manual drive of a node whose parts the compiler sees; drive/manual.hpp says what it is.

#include <raftkit/concepts/transport.hpp>
#include <raftkit/io/clock.hpp>
#include <raftkit/io/poller.hpp>
#include <raftkit/node/node.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace drive {

template <class Node>
class manual {
public:
    // Requires: the node outlives the drive.
    explicit manual(Node& driven) noexcept : node_(driven) {}
    manual(manual&&) = delete;
    ~manual() {
        // The transport is attached to this poller, and hears nothing without it.
        if constexpr (pollable_transport<typename Node::transport_type>) {
            if (attached_ && !node_.closed()) node_.transport().close();
        }
    }

    // Without a descriptor, for transports that need no poller: the host's instants are the only
    // time. With lease_reads they are read after the last request was made, and the machine's sleep
    // is looked at as well: docs/guides/reads.md.
    result<void> open() {
        node_.watch_sleep();
        return node_.open();
    }
    // With a descriptor: sockets, other threads and requests make fd() readable. Uses the real
    // clock for slices and stamps.
    result<void> open_with_descriptor() {
        if (result<void> done = poller_.open(); !done) return done.why();
        if (poller_.fd() < 0)
            return error{errc::invalid_option, 0, detail::io_errors.poller_without_descriptor};
        if (result<void> done = node_.inbox().open(); !done) return done.why();
        wakes_.fd = node_.inbox().wake_fd();
        wakes_.ready = [](watcher&, u32) noexcept {};
        if (result<void> done = poller_.add(wakes_, poll_in); !done) return done.why();
        if constexpr (pollable_transport<typename Node::transport_type>) {
            attached_ = true;
            if (result<void> done = node_.transport().attach(poller_); !done) return done.why();
        }
        node_.use_clocks({&monotonic_now, &unix_ns});
        polls_ = true;
        return node_.open();
    }

    // Returns when to call it again, whether or not the descriptor became readable.
    instant poll(instant now) noexcept {
        if (polls_) {
            (void)poller_.wait(now, now);
            node_.inbox().woke(true);
        }
        const instant next = node_.poll(now);
        if (!polls_ || next <= now) return next;
        if (node_.closed()) forget_unread();
        node_.publish_status();
        // From here on every request makes the descriptor readable.
        node_.wake_on_calls();
        return node_.inbox().may_sleep() ? next : now;
    }
    int fd() const noexcept { return poller_.fd(); }

private:
    // A closed node takes only submissions. Anything else would keep the host polling for ever.
    void forget_unread() noexcept {
        detail::lean_vector<event> unread;
        (void)node_.inbox().drain(unread);
        (void)node_.inbox().take_nudge();
    }

    Node& node_;
    poller poller_;
    watcher wakes_;
    bool polls_ = false, attached_ = false;
};

}  // namespace drive

RAFTKIT_NAMESPACE_END
