#pragma once
// Checks for conform/transport.hpp that detect a transport that delivers messages late. Raft
// retransmits, so a cluster with such a transport works, but only at the pace of its heartbeats.
// The checks count event-loop iterations rather than time.

#include <raftkit/testing/conform/detail/transport/cluster.hpp>
#include <raftkit/testing/conform/report.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace conform::detail {

template <class Places, class Report>
class transport_pace : transport_cluster<Places> {
public:
    transport_pace(Places& places, Report& report) : base(places), report_(report) {}

    void run() {
        check_burst_arrives();
        for (const bool bulk : {false, true}) {
            bulk_ = bulk;
            check_no_message_is_delayed();
            // A transport without drain() delivers messages by posting them to the node's
            // completion port, which always wakes the node.
            if constexpr (need::transport_drain<transport>) check_messages_wake_node();
        }
        check_idle_node_sleeps();
        if constexpr (requires { places_.lane_bytes_max(); }) check_backlog_is_sent();
        this->clear();
    }

private:
    using base = transport_cluster<Places>;
    using base::a, base::b, base::iterations_max, base::places_;
    using base::arrives, base::at, base::poll_all;
    using typename base::transport;
    static constexpr u64 burst = 64;
    static constexpr int rounds = 3, iterations_to_settle = 50;
    static constexpr bool counts_wakes = requires(Places& places) { places.wakes(node_id{}); };

    void check(const char* name, bool ok, const char* why) { report_(name, ok, ok ? "" : why); }
    own_message& numbered(u64 number) {
        return this->keep_alive(bulk_ ? mail_with_piece(number, 10)
                                      : mail_of(timeout_now{{number}}));
    }
    bool connect() {
        if (!this->start_cluster() || !arrives(numbered(++sent_), a, b)) return false;
        poll_all(iterations_to_settle);
        return true;
    }
    void send_burst() {
        at(b).forget();
        for (u64 i = 0; i < burst; ++i) at(a).queue(numbered(++sent_), b);
        at(a).flush();
    }
    // A node calls flush() in every event-loop iteration, even if it has sent nothing.
    void poll_and_flush() {
        poll_all();
        at(a).flush();
    }

    // A transport is allowed to lose a message, but not to hold it back. The check fails if a
    // message arrives only after later messages have been sent.
    void check_no_message_is_delayed() {
        bool prompt = connect();
        for (int round = 0; prompt && round < rounds; ++round) {
            const std::string words = numbered(++sent_).words();
            at(a).send(numbered(sent_), b);
            for (int i = 0; i < iterations_max && at(b).heard(words) == 0; ++i) poll_and_flush();
            if (at(b).heard(words) != 0) continue;
            prompt = arrives(numbered(++sent_), a, b) && at(b).heard(words) == 0;
        }
        check(
            "a message is sent without waiting for further messages", prompt,
            "the message arrived only after later ones were sent; flush() must write all buffered "
            "messages");
    }

    // Each check passes if it succeeds in any of several rounds, because thread scheduling and
    // sockets can disturb a single round.
    void check_burst_arrives() {
        const bool connected = connect();
        bool most = false, together = false;
        for (int round = 0; connected && round < rounds && !(most && together); ++round) {
            send_burst();
            at(b).deaf = true;
            poll_all(iterations_to_settle);
            at(b).deaf = false;
            u64 iterations_with_messages = 0;
            for (int i = 0; i < iterations_max && at(b).mail.size() < burst; ++i) {
                const std::size_t before = at(b).mail.size();
                poll_and_flush();
                iterations_with_messages += at(b).mail.size() != before;
            }
            most = most || at(b).mail.size() >= burst / 4;
            together = together || iterations_with_messages <= burst * 3 / 4;
        }
        check("a burst of small messages is not dropped", most,
              "fewer than 16 of 64 messages arrived");
        check("queued messages are delivered in batches", together,
              "64 messages took over 48 event-loop iterations");
    }

    bool woken() {
        bool by_loop = false;
        if constexpr (counts_wakes) {
            const u64 now = places_.wakes(b);
            by_loop = std::exchange(wakes_, now) != now;
        }
        return at(b).woken() || by_loop;
    }
    // Drains the receiver only when it is woken, as a node does. Returns true if messages were left
    // waiting without a wake-up.
    bool misses_wake_up() {
        (void)woken();
        send_burst();
        at(b).deaf = true;
        for (int i = 0; i < iterations_max; ++i) {
            poll_and_flush();
            if (woken()) at(b).listen();
            if (at(b).mail.size() >= burst) return false;
        }
        const std::size_t before = at(b).mail.size();
        at(b).listen();
        return at(b).mail.size() != before;
    }
    void check_messages_wake_node() {
        constexpr bool hidden = need::transport_attach<transport> && !counts_wakes;
        bool wakes = connect() && (!hidden || woken());
        for (int round = 0; wakes && round < rounds; ++round) wakes = !misses_wake_up();
        if (hidden && !wakes) {
            RAFTKIT_NOT_CHECKED(report_, "waking the node",
                                "no completion_port::wake(), and no wakes() to watch the poller");
            return;
        }
        check("a message that is waiting for drain() wakes the node", wakes,
              "the node was not woken; call completion_port::wake() after queueing a message, and "
              "when drain() leaves messages queued");
    }
    // Fills a lane, and then runs the sender only when it is woken. Returns true if messages stop
    // for `quiet_iterations`, but resume once the sender is made to run.
    bool backlog_stalls(int quiet_iterations, bool& sees_poller) {
        if (!connect()) return false;
        const own_message& large =
            this->keep_alive(bulk_ ? mail_with_piece(1, 60'000) : mail_with_entries(1, 1, 60'000));
        const u64 bytes = std::min<u64>(places_.lane_bytes_max(), 16U << 20);
        for (u64 sent = 0; sent < bytes; sent += 60'000) at(a).send(large, b);
        // A count that equals that of the idle third node comes from a shared poller.
        if constexpr (counts_wakes)
            sees_poller = poller_wakes(a) == 0 || poller_wakes(a) != poller_wakes(base::c);
        at(a).deaf = true;
        u64 wakes = poller_wakes(a);
        for (int quiet = 0; quiet < quiet_iterations; ++quiet) {
            const std::size_t before = at(b).mail.size();
            poll_all();
            at(b).flush();
            if (at(b).mail.size() != before) quiet = 0;
            const bool by_poller = std::exchange(wakes, poller_wakes(a)) != poller_wakes(a);
            if (!at(a).woken() && !(sees_poller && by_poller)) continue;
            at(a).listen();
            at(a).flush();
        }
        const std::string words = large.words();
        const std::size_t before = at(b).heard(words);
        at(a).deaf = false;
        at(a).send(numbered(++sent_), b);
        for (int i = 0; i < iterations_to_settle; ++i) poll_and_flush();
        return at(b).heard(words) != before;
    }
    u64 poller_wakes([[maybe_unused]] node_id id) {
        if constexpr (counts_wakes) return places_.wakes(id);
        return 0;
    }
    void check_backlog_is_sent() {
        bool stalls = false, sees_poller = !need::transport_attach<transport>;
        for (const bool bulk : {false, true}) {
            bulk_ = bulk;
            // The long wait rules out a thread of the transport that was merely slow.
            stalls = stalls || (backlog_stalls(iterations_to_settle, sees_poller) &&
                                backlog_stalls(iterations_max, sees_poller));
        }
        if (stalls && !sees_poller) {
            RAFTKIT_NOT_CHECKED(report_, "waiting for a writable socket",
                                "no wakes() that counts a separate poller for each node");
            return;
        }
        check("a full socket is written again as soon as it is writable", !stalls,
              "queued messages waited for the next send() or flush(); watch for poll_out while "
              "bytes are queued");
    }
    void check_idle_node_sleeps() {
        bool sleeps = false;
        const bool connected = connect();
        for (int i = 0; connected && !sleeps && i < iterations_max; ++i) {
            poll_all();
            sleeps = !woken();
        }
        check("an idle transport lets the node sleep", sleeps,
              "the node was woken in every event-loop iteration");
    }

    Report& report_;
    u64 sent_ = 0, wakes_ = 0;
    bool bulk_ = false;  // if true, the checks send chunks
};

}  // namespace conform::detail

RAFTKIT_NAMESPACE_END
