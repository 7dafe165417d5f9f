#pragma once
// What every Transport must do, checkable for any transport and any test framework. The caller
// brings places:
//
//   struct places {
//       transport& make(node_id self);  // not open; attached, if it wants a poller. It lives until
//                                       // clear(), or until its id is made again
//       std::string address(node_id);   // once it is open: where the others find it
//       void wait();                    // a turn of the poller, a moment for a thread, or nothing
//       void clear();                   // all transports end
//       u64 lane_bytes_max();           // optional: the most that a lane holds for a peer that
//                                       // does not listen, with what the system holds
//       u64 wakes(node_id);             // optional: how often this node's loop was woken by other
//                                       // means than its port: the sum of poller::wait()'s results
//       u32 command_bytes_max();        // optional: as in the options of your nodes
//   };
//   places mine;
//   conform::check_transport(mine, [](const char* name, bool ok, const char* why) {});
//
// One check, one sentence, one reason to fail; `why` says what was seen. A transport may lose,
// repeat and reorder, so what must arrive is sent again until it does, and given up after 2,000
// turns. What an absent optional member leaves unchecked is reported too: report.hpp.

#include <memory>

#include <raftkit/concepts/detail/diagnose/transport.hpp>
#include <raftkit/io/clock.hpp>
#include <raftkit/io/detail/context_switches.hpp>
#include <raftkit/testing/conform/detail/optional.hpp>
#include <raftkit/testing/conform/detail/transport/cluster.hpp>
#include <raftkit/testing/conform/detail/transport/notes.hpp>
#include <raftkit/testing/conform/detail/transport/pace.hpp>
#include <raftkit/testing/conform/detail/transport/random_mail.hpp>
#include <raftkit/testing/conform/report.hpp>
#include <raftkit/testing/conform/transport/user.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace conform {

template <class Places, class Report>
class transport_checks : detail::transport_cluster<Places> {
public:
    transport_checks(Places& places, Report& report) : base(places), report_(report) {}

    void run_all() {
        detail::report_absent<transport>(report_, raftkit::detail::optional_in_transport::all{});
        const bool open = start_cluster();
        say("open() succeeds", open, "open() failed, so no other check was run");
        if (!open || !a_first_message_arrives()) {
            RAFTKIT_NOT_CHECKED(report_, "everything else", "no message arrives");
            return clear();
        }
        messages_find_their_peer();
        every_kind_arrives();
        large_messages_arrive();
        if constexpr (need::transport_expect_frames<transport> ||
                      requires { places_.command_bytes_max(); }) {
            the_largest_entry_arrives();
        } else {
            RAFTKIT_NOT_CHECKED(report_, "frames above 1 MB",
                                "no expect_frames(), no command_bytes_max()");
        }
        nothing_lent_is_read_later();
        what_came_may_be_kept();
        if constexpr (requires { places_.lane_bytes_max(); }) {
            a_deaf_peer_costs_little();
            say("a full bulk lane does not block control messages", other_lane_stays_open(true),
                "a control message sent while the bulk lane was full never arrived");
            say("a full control lane does not block chunks", other_lane_stays_open(false),
                "a chunk sent while the control lane was full never arrived");
        } else {
            RAFTKIT_NOT_CHECKED(report_, "full lanes and peers that do not listen",
                                "no lane_bytes_max()");
        }
        close_is_the_end();
        a_peer_comes_back();
        check_wrong_address();
        strangers_are_not_heard();
        large_ids_are_kept();
        every_member_is_reached();
        a_newcomer_answers();
        if constexpr (need::transport_know<transport>) a_known_peer_is_heard();
        if constexpr (need::transport_begin_again<transport>) a_node_begins_again();
        if constexpr (need::transport_distrust<transport>)
            RAFTKIT_NOT_CHECKED(report_, "distrust()", "the suite can't see connections");
        clear();
        detail::transport_pace<Places, Report>(places_, report_).run();
        if constexpr (need::transport_notes<transport>)
            detail::transport_notes<Places, Report>(places_, report_).run();
    }

private:
    using base = detail::transport_cluster<Places>;
    using base::a, base::b, base::c, base::iterations_max, base::places_, base::endpoints_;
    using base::arrives, base::at, base::both_lanes_work, base::keep_alive, base::poll_all;
    using base::clear, base::start_cluster, base::distribute_addresses, base::start_endpoint;
    using typename base::transport;
    static_assert(raftkit::detail::check_near_misses<transport>(
        raftkit::detail::optional_in_transport::all{}));
    static constexpr u32 flood_bytes = 60'000;

    void say(const char* name, bool ok, const char* why) { report_(name, ok, ok ? "" : why); }

    // ---- who hears what -------------------------------------------------------------------------
    // Without it every other check would fail, and give a reason that is not the cause.
    bool a_first_message_arrives() {
        const bool came = arrives(mail_of(timeout_now{{99}}), a, b);
        say("a first message arrives", came,
            need::transport_drain<transport>
                ? "drain() never passed the message to its sink; check send(), flush() and the "
                  "fixture's wait()"
                : "the message was never posted to the completion port, and there is no public "
                  "`template <class Sink> void drain(Sink&) noexcept`");
        return came;
    }
    void messages_find_their_peer() {
        bool arrived = start_cluster(), alone = true, named = true, directory = true, sane = true;
        at(a).send(mail_of(timeout_now{{999}}), {77});  // nobody
        u64 term = 100;
        for (const auto& [from, to] :
             {std::pair(a, b), {b, a}, {a, c}, {c, a}, {b, c}, {c, b}, {a, b}}) {
            const own_message what = mail_of(timeout_now{{++term}});
            arrived = arrives(what, from, to) && arrived;
            poll_all(20);
            for (const auto& each : endpoints_) {
                const node_id id = each->who().self;
                alone = alone && (id == to || each->heard(what.words()) == 0);
                for (const heard_mail& mail : each->mail) {
                    if (mail.words != what.words()) continue;
                    named = named && mail.from == from;
                    directory = directory && mail.incarnation == at(from).who().incarnation;
                }
            }
        }
        for (const auto& each : endpoints_) {
            alone = alone && each->heard(mail_of(timeout_now{{999}}).words()) == 0;
            for (const node_id who : each->told_of)
                sane = sane && who != each->who().self && (who == a || who == b || who == c);
        }
        say("a message that is sent repeatedly arrives, between any two nodes", arrived,
            "the message never arrived");
        say("a message arrives only at its destination", alone,
            "another node received the message");
        say("a received message carries its sender's id", named, "the id was wrong");
        say("a received message carries its sender's incarnation", directory,
            "the incarnation was wrong");
        say("peer_state events name only the node's peers", sane,
            "an event named the node itself or an unknown id");
    }

    // ---- what arrives ---------------------------------------------------------------------------
    void every_kind_arrives() {
        bool control = start_cluster(), bulk = control, addressed = true;
        for (u64 seed = 0; seed < 16; ++seed) {
            for (own_message& made : every_kind_of_mail(seed)) {
                const own_message& each = keep_alive(std::move(made));
                bool& kind = each.bulk() ? bulk : control;
                kind = kind && arrives(each, a, b);
                addressed = addressed && at(b).heard_only_from(each.words(), at(a).who());
            }
        }
        say("every kind of message arrives unchanged", control,
            "a message was altered or never arrived");
        say("every kind of bulk message arrives unchanged", bulk,
            "a message was altered or never arrived");
        say("every kind of message arrives only at its destination, with its sender's identity",
            addressed && at(a).mail.empty() && at(c).mail.empty(),
            "another node received a message, or the id or the incarnation was wrong");
    }

    void large_messages_arrive() {
        bool entries = start_cluster(), pieces = entries;
        u64 number = 1000;
        for (const u32 bytes : {0u, 1u, 4096u, 70'000u, 300'000u}) {
            entries = entries && arrives(mail_with_entries(++number, 3, bytes), a, b);
            if (bytes != 0) pieces = pieces && arrives(mail_with_piece(++number, bytes), a, b);
        }
        entries = entries && arrives(mail_with_entries(++number, 500, 16), a, b);
        say("small and large batches of entries arrive unchanged", entries,
            "a batch was altered or never arrived");
        say("small and large snapshot chunks arrive unchanged", pieces,
            "a chunk was altered or never arrived");
        say("nothing arrives that was not sent", only_sent(number, 1000),
            "a node received a message that no node had sent");
    }
    // Of the entries and chunks of large_messages_arrive().
    bool only_sent(u64 last, u64 first) {
        std::size_t known = 0;
        for (u64 number = first + 1; number <= last; ++number) {
            for (const u32 bytes : {0u, 1u, 4096u, 70'000u, 300'000u}) {
                known += at(b).heard(mail_with_entries(number, 3, bytes).words());
                if (bytes != 0) known += at(b).heard(mail_with_piece(number, bytes).words());
            }
            known += at(b).heard(mail_with_entries(number, 500, 16).words());
        }
        return known == at(b).mail.size();
    }

    // A leader sends it again for ever, and commits nothing behind it.
    void the_largest_entry_arrives() {
        u32 bytes = this->command_bytes_max();
        // With its headers this is more than usual, as an entry from a time of other options is.
        if constexpr (need::transport_expect_frames<transport>)
            bytes = std::min(this->frames().usual_bytes_max, record_payload_max);
        const bool met = start_cluster() && arrives(mail_of(timeout_now{{1}}), a, b);
        say("the largest entry arrives",
            met && arrives(keep_alive(mail_with_entries(1, 1, bytes)), a, b, 200) &&
                arrives(keep_alive(mail_with_piece(1, std::min(bytes, 1U << 20))), a, b, 200),
            "the entry or a large chunk never arrived; an empty lane must accept any frame up to "
            "frame_sizes::bytes_max");
    }

    // The core builds messages in place, and lends its log's own bytes for the call.
    void nothing_lent_is_read_later() {
        bool sound = start_cluster() && arrives(mail_of(timeout_now{{1}}), a, b) &&
                     arrives(mail_with_piece(1, 10), a, b);
        at(b).forget();
        std::vector<std::string> sent;
        const auto send_and_spoil = [&](own_message&& made) {
            own_message& each = keep_alive(std::move(made));
            sent.push_back(each.words());
            at(a).queue(each, b);
            each.spoil();
        };
        for (u64 n = 1; n <= 20; ++n) {
            send_and_spoil(mail_with_entries(n * 10, 4, 900));
            send_and_spoil(mail_with_piece(n * 10, 5000));
            send_and_spoil(mail_with_offer(n * 10));
            at(a).flush();
        }
        for (int i = 0; i < 200; ++i) poll_all();
        for (const heard_mail& each : at(b).mail) {
            sound = sound && std::find(sent.begin(), sent.end(), each.words) != sent.end();
        }
        say("a message's memory is not read after send() returns", sound && !at(b).mail.empty(),
            "the received messages differ from those sent, or none arrived");
    }

    void what_came_may_be_kept() {
        bool came = start_cluster();
        at(b).keeps = true;
        u64 number = 1;
        for (const u32 bytes : {20u, 3000u, 100'000u}) {
            came = came && arrives(mail_with_entries(number += 10, 5, bytes), a, b) &&
                   arrives(mail_with_piece(number += 10, bytes), a, b);
        }
        at(b).keeps = false;
        const std::size_t kept = at(b).mail.size();
        for (int i = 0; i < 30; ++i) {
            at(a).send(keep_alive(mail_with_entries(number += 10, 5, 40'000)), b);
            at(a).send(keep_alive(mail_with_piece(number += 10, 100'000)), b);
            poll_all();
        }
        at(a).close();
        poll_all(5);
        bool same = came;
        for (std::size_t i = 0; i < kept; ++i) {
            const heard_mail& each = at(b).mail[i];
            same = same && (!each.held.valid() || each.words == each.words_now());
        }
        say("a receiver can keep a reference to a message's bytes", same,
            "the bytes changed while the receiver held a reference");
    }

    // ---- bounds ---------------------------------------------------------------------------------
    // Returns whether `call` took more than 100 ms because it blocked or spun. A call that was only
    // preempted does not count, where the system can tell the difference.
    template <class Call>
    static bool waits(Call call) {
        const long blocked_before = raftkit::detail::voluntary_context_switches();
        const duration cpu_before = raftkit::detail::thread_time();
        const instant began = monotonic_now();
        call();
        if (monotonic_now() - began <= milliseconds(100)) return false;
        return blocked_before < 0 ||
               raftkit::detail::voluntary_context_switches() != blocked_before ||
               raftkit::detail::thread_time() - cpu_before > milliseconds(50);
    }
    // Sends until `bytes` are on their way to a peer that does not listen. False: send() waited,
    // more often than a scheduler explains.
    bool flood(node_id from, node_id to, u64 bytes, const own_message& what) {
        int slow = 0;
        for (u64 sent = 0; sent < bytes && slow < 4; sent += flood_bytes) {
            slow += waits([&] { at(from).send(what, to); });
            if (sent / flood_bytes % 16 == 0) places_.wait();
        }
        return slow < 4;
    }

    void a_deaf_peer_costs_little() {
        const u64 most = places_.lane_bytes_max();
        bool met = start_cluster();
        const own_message& chunk = keep_alive(mail_with_piece(1, flood_bytes));
        const own_message& batch = keep_alive(mail_with_entries(1, 1, flood_bytes));
        for (const node_id to : {b, c}) {
            met = met && arrives(mail_of(timeout_now{{5}}), a, to) &&
                  arrives(mail_with_piece(7, 9), a, to);
        }
        at(c).forget();
        at(c).deaf = true;
        const bool at_once = flood(a, c, 2 * most, chunk) && flood(a, c, 2 * most, batch);
        say("send() never waits for a peer", met && at_once,
            "send() repeatedly took more than 100 ms");
        say("a stalled peer does not delay other peers",
            met && arrives(batch, a, b) && arrives(chunk, a, b),
            "another peer stopped receiving messages");
        at(c).deaf = false;
        u64 before = ~u64{0};
        for (int still = 0; still < 20; ++still) {
            poll_all();
            if (before != at(c).mail.size()) still = 0;
            before = at(c).mail.size();
        }
        u64 entries = 0;
        for (const heard_mail& each : at(c).mail) entries += each.bulk ? 0 : each.words.size();
        say("the queue for a stalled peer is bounded",
            met && at(c).piece_bytes <= most && entries <= most,
            "more than lane_bytes_max() bytes were queued and delivered later");
        say("a peer that has stalled receives messages again",
            met && arrives(chunk, a, c) && arrives(batch, a, c),
            "a lane that had been full still dropped messages after the peer had emptied it");
    }

    // A chunk must not stand before a heartbeat.
    bool other_lane_stays_open(bool fills_bulk) {
        const auto mail_for = [this](bool bulk, u64 number, u32 bytes) -> const own_message& {
            return keep_alive(bulk ? mail_with_piece(number, bytes)
                                   : mail_with_entries(number, 1, bytes));
        };
        if (!start_cluster() || !both_lanes_work(a, c)) return false;
        at(c).forget();
        at(c).deaf = true;
        (void)flood(a, c, 2 * places_.lane_bytes_max(), mail_for(fills_bulk, 1, flood_bytes));
        const own_message& crumb = mail_for(fills_bulk, 2, 1);  // fills the rest of the lane
        for (int i = 0; i < 1000; ++i) at(a).send(crumb, c);
        const own_message& probe = mail_for(!fills_bulk, 3, 200);
        for (int i = 0; i < 5; ++i) at(a).send(probe, c);
        at(c).deaf = false;
        const std::string words = probe.words();
        for (int i = 0; i < iterations_max && at(c).heard(words) == 0; ++i) poll_all();
        return at(c).heard(words) != 0;
    }

    // ---- ends -----------------------------------------------------------------------------------
    void close_is_the_end() {
        const bool met = start_cluster() && both_lanes_work(a, b) && both_lanes_work(b, a) &&
                         both_lanes_work(b, c);
        const own_message& late = keep_alive(mail_of(timeout_now{{9}}));
        const own_message& chunk = keep_alive(mail_with_piece(9, 10));
        const auto send_both = [&](node_id from, node_id to) {
            at(from).send(late, to);
            at(from).send(chunk, to);
        };
        const auto is_silent = [&](node_id id) {
            return met && at(id).heard(late.words()) + at(id).heard(chunk.words()) == 0;
        };
        at(b).deaf = true;
        for (int i = 0; i < 5; ++i) send_both(a, b);
        for (int i = 0; i < 20; ++i) poll_all();
        at(b).close();
        at(b).close();
        at(b).deaf = false;
        for (int i = 0; i < 10; ++i) {
            send_both(a, b);
            send_both(b, c);
            poll_all(2);
        }
        say("nothing is received after close()", is_silent(b),
            "a closed transport delivered a message");
        say("nothing is sent after close()", is_silent(c), "a closed transport sent a message");
        say("closing one transport does not affect the others", met && arrives(late, a, c),
            "messages between the other nodes stopped arriving");
    }

    void a_peer_comes_back() {
        const own_message before = mail_of(timeout_now{{8}});
        bool met = start_cluster() && both_lanes_work(a, b) && both_lanes_work(b, a);
        endpoints_[1] = nullptr;
        for (int i = 0; i < 10; ++i) {
            places_.wait();
            at(a).send(before, b);
            at(a).listen();
        }
        met = start_endpoint(b, 1, 1, 1) && met;  // Its log was repaired meanwhile.
        distribute_addresses();
        say("a restarted peer can send and receive again",
            met && both_lanes_work(a, b) && both_lanes_work(b, a),
            "a message to or from the restarted peer never arrived, or had its old incarnation");
    }

    // `a` and `b` first get the address of `c` for each other, and then the right addresses.
    void check_wrong_address() {
        bool is_dropped = true, is_followed = true;
        for (const bool is_vacant : {true, false}) {
            clear();
            if (!start_endpoint(a) || !start_endpoint(b) || !start_endpoint(c)) return;
            const configuration right = this->all_members();
            at(c).members(right);
            if (is_vacant) at(c).close();
            for (const node_id id : {a, b}) {
                configuration wrong = right;
                wrong.members[id == a ? 1 : 0].address = right.members[2].address;
                wrong.members.pop_back();
                at(id).members(wrong);
            }
            for (u64 number = 1; number <= 10; ++number) {
                at(a).send(keep_alive(mail_of(timeout_now{{number}})), b);
                at(a).send(keep_alive(mail_with_piece(number, 10)), b);
                poll_all(10);
            }
            is_dropped = is_dropped && at(c).mail.empty();
            configuration next = right;
            next.index = {++this->configurations_};
            next.members.pop_back();
            this->distribute(next, c);
            is_followed = is_followed && both_lanes_work(a, b) && both_lanes_work(b, a);
        }
        say("a node drops a message for another node", is_dropped,
            "a node with the former address of the destination received the message; send the "
            "destination's id, and compare it");
        say("a later members() changes a peer's address", is_followed,
            "no message arrived at the new address; close the connections to the former one");
    }

    // Returns whether any message passes between `c` and the other nodes.
    bool third_is_heard() {
        if (!both_lanes_work(a, b)) return true;
        for (u64 number = 1; number <= 30; ++number) {
            const own_message& what = keep_alive(number % 2 == 0 ? mail_of(timeout_now{{number}})
                                                                 : mail_with_piece(number, 10));
            at(a).send(what, c);
            at(c).send(what, a);
            at(c).send(what, b);
            poll_all(2);
        }
        return !at(c).mail.empty() || !at(a).mail.empty() ||
               std::ranges::any_of(at(b).mail, [](const auto& each) { return each.from != a; });
    }
    // Clusters and groups may share hosts and addresses.
    void strangers_are_not_heard() {
        for (const u64 other : {u64{2}, (u64{1} << 40) + 1}) {
            say("messages from another cluster are dropped",
                start_cluster(other, 1) && !third_is_heard(),
                "a message crossed between clusters, or the node's own cluster could not "
                "communicate");
            say("messages from another group are dropped",
                start_cluster(1, other) && !third_is_heard(),
                "a message crossed between groups, or the node's own group could not communicate");
        }
    }
    // The fixture's make() still receives small ids, because it may use them as array indexes.
    void large_ids_are_kept() {
        detail::random_values random(2);
        const u64 cluster = random.next(), group = random.next();
        clear();
        bool open = start_endpoint(a, cluster, group) && start_endpoint(b, cluster, group);
        if (open) distribute_addresses();
        say("cluster and group ids may use all 64 bits", open && both_lanes_work(a, b),
            "a message never arrived");
        clear();
        open = start_endpoint(a) && start_endpoint(b, identity{1, 1, {random.next()}, 1U << 16});
        if (open) distribute_addresses();
        const bool works = open && both_lanes_work(b, a) && both_lanes_work(a, b);
        if (!works && (!open || at(a).mail.empty() || at(a).mail[0].from == b))
            return void(
                RAFTKIT_NOT_CHECKED(report_, "large node ids", "open() does not set the id"));
        say("node ids may use all 64 bits", works, "a message had the wrong id or never arrived");
        if (works) check_late_second_close();
    }
    // A stopped node can be destroyed after its successor has opened. The fixture keeps only one
    // transport per id, so it makes the successor of `b` as `c`. This requires that open() sets the
    // id.
    void check_late_second_close() {
        clear();
        bool open = start_endpoint(a) && start_endpoint(b);
        if (open) {
            at(b).close();
            at(b).deaf = true;  // The suite does not drain the closed transport.
        }
        open = open && start_endpoint(c, at(b).who());
        if (open) {
            configuration members = this->all_members();
            members.members.erase(members.members.begin() + 1);
            for (const node_id id : {a, c}) at(id).members(members);
        }
        if (!open || !both_lanes_work(a, c))
            return void(RAFTKIT_NOT_CHECKED(report_, "a late second close()",
                                            "a closed transport still occupies its id"));
        at(b).close();
        say("a second close() does not affect a new transport with the same id",
            both_lanes_work(a, c), "messages to the new transport stopped arriving");
    }
    // The leader replicates to a learner, and to a voter that a joint configuration is removing.
    void every_member_is_reached() {
        bool reached = true;
        for (const bool joint : {false, true}) {
            clear();
            reached = reached && start_endpoint(a) && start_endpoint(b);
            if (reached) distribute_addresses();
            reached = reached && both_lanes_work(a, b) && start_endpoint(c);
            if (!reached) break;
            configuration next = this->all_members();
            next.joint = joint;
            for (member& each : next.members) each.old_role = joint ? each.role : each.old_role;
            next.members.back().role = joint ? member_role::none : member_role::learner;
            this->distribute(next);
            reached = both_lanes_work(a, c) && both_lanes_work(c, a) && both_lanes_work(a, b);
        }
        say("a later members() adds a peer, whatever its role", reached,
            "a message to or from a learner, an outgoing voter or an earlier peer never arrived");
    }

    // A node that is added gets its first configuration by answering the leader. This is no
    // failure, because a program may have fixed members, or tell the addresses in another way.
    void a_newcomer_answers() {
        clear();
        const own_message what = mail_of(timeout_now{{13}});
        if (start_endpoint(a) && start_endpoint(b)) {
            distribute_addresses(b);
            if (arrives(what, a, b) && arrives(what, b, a)) return;
        }
        RAFTKIT_NOT_CHECKED(report_, "adding members",
                            "a node does not hear or answer a peer before members() names it");
    }
    // The low 16 bits of an incarnation rise when its log is repaired.
    void a_known_peer_is_heard() {
        bool heard = true;
        for (const bool forgotten : {false, true}) {
            heard = heard && start_cluster();
            if (!heard) break;
            const identity before = at(a).who();
            (void)at(b).wire().know(a, forgotten ? u64{0} : before.incarnation);
            heard = start_endpoint(a, before.cluster, before.group, 1);
            if (heard) distribute_addresses();
            heard = heard && arrives(mail_of(timeout_now{{14}}), a, b);
        }
        say("know() does not block a legitimate peer", heard,
            "the peer was blocked; compare only the upper 48 bits of an incarnation, and let 0 "
            "match any incarnation");
        clear();
        const bool open = start_endpoint(a) && start_endpoint(b) && start_endpoint(c);
        const auto expect_third = [&](u64 incarnation) {
            for (const node_id id : {a, b}) (void)at(id).wire().know(c, incarnation);
        };
        if (open) expect_third(at(c).who().incarnation ^ u64{1} << 60);
        if (open) distribute_addresses();
        if (open) (void)third_is_heard();
        const bool blocked = open && at(a).mail.empty();
        if (open) expect_third(0);
        say("know() blocks a peer with another data directory, until it is called with 0",
            blocked && both_lanes_work(c, a),
            "a message arrived although the upper 48 bits differ, or the peer stayed blocked");
    }
    // While it is open and connected. What was under way may still come under the old one.
    void a_node_begins_again() {
        const own_message before = mail_of(timeout_now{{15}}), after = mail_of(timeout_now{{16}});
        const bool met = start_cluster() && arrives(before, a, b) && arrives(before, b, a) &&
                         arrives(mail_with_piece(1, 10), a, b);
        const u64 marked = met ? at(a).who().incarnation | core::return_mark : 0;
        if (met) (void)at(a).wire().begin_again(marked);
        const auto comes_marked = [&](const own_message& what) {
            return arrives(what, a, b) &&
                   std::all_of(at(b).mail.begin(), at(b).mail.end(), [&](const heard_mail& each) {
                       return each.words != what.words() || each.incarnation == marked;
                   });
        };
        say("after begin_again(), messages carry the new incarnation",
            met && comes_marked(after) && comes_marked(keep_alive(mail_with_piece(2, 10))),
            "no message arrived, or one carried the old incarnation; open connections must repeat "
            "their handshake");
        say("after begin_again(), a node still receives messages", met && arrives(after, b, a),
            "a message from a peer never arrived");
    }

    Report& report_;
};

template <class Places, class Report>
void check_transport(Places&& places, Report&& report) {
    transport_checks<std::remove_reference_t<Places>, std::remove_reference_t<Report>>(places,
                                                                                       report)
        .run_all();
}

}  // namespace conform

RAFTKIT_NAMESPACE_END
