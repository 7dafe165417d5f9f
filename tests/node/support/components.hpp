#pragma once
// The observer, transport, executors and requests that the node tests share. Their behaviour is set
// at run time, because every additional node<...> type takes about two seconds to compile.

#include <deque>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include <raftkit/node/node.hpp>
#include <raftkit/policy/observe/trace.hpp>
#include <raftkit/testing/machine/register_map.hpp>
#include <raftkit/testing/switched_repair.hpp>
#include <raftkit/transport/inproc.hpp>
#include <raftkit/transport/tcp_options.hpp>

namespace node_tests {

using namespace raftkit;

// The events and messages recorded for one node, and the switches of its transport.
struct recorder {
    detail::directory_evidence* evidence = nullptr;  // Borrowed from the running node.
    // The address at which the node reaches its peers, unless it only accepts their connections.
    std::optional<std::string> dialled_address = "";
    std::vector<role_changed> roles;
    bool leads = false;  // The last reported role was leader.
    std::vector<node_phase> phases;
    std::vector<index_t> commits;
    u64 applied_batches = 0, published = 0, restored = 0, shipped = 0, failed = 0, damaged = 0;
    u64 begun = 0, large = 0, prepare_failures = 0;
    u64 archived = 0, archive_failures = 0;
    snapshot_failed last_failed;
    u64 busy = 0;  // Snapshot offers that this node answered with `busy`.
    u64 sent = 0;  // Raft messages sent.
    u64 sent_before_apply = 0;
    u64 pieces = 0;  // Snapshot chunks sent.
    index_t compacted_to;
    index_t offered_first;  // The first log index named in the last snapshot offer sent.
    std::vector<snapshot_progress> progress;
    std::vector<recovery_progress> recovery;
    std::vector<install_status> answers;  // The peers' replies to this node's snapshot offers.
    std::vector<divergence_found> diverged;
    error stop_cause;
    bool was_stopped = false;
    bool drops_timeout_now = false;    // Drop outgoing TimeoutNow messages.
    bool announces_version_1 = false;  // Announce protocol version 1, as 0.1 does.
    bool drops_extension_messages =
        false;  // Record outgoing extension messages in `notes`, but drop them.
    core::about program;
    std::vector<core::level_changed> levels;
    std::vector<error> rejections;  // The errors of the `rejected` events that name a peer.
    std::vector<core::note_envelope> notes;
    std::vector<std::pair<node_id, u64>> ended;  // Peer process exits to report in the next poll.
    std::vector<core::member_cared> autopilot_steps;
    std::vector<core::transfer_begun> transfers;
    identity self;
    // Returns the recorder of the node at a peer's address, or null. If this function is set, a
    // connection fails when that node's incarnation (the id of its data directory) is not the
    // expected one, and both nodes are notified.
    std::function<recorder*(node_id)> recorder_of_peer;
    std::vector<peer_refused> refusals;  // Rejected connections to report in the next poll.
    // If true, the transport behaves as in release 0.2: it accepts only the data directory that it
    // knows for a peer, until the configuration records another one.
    bool enforces_known_directory = false;
    // If set, these functions take the outgoing messages, and pass them to the hub later.
    std::function<void(const envelope&)> carry_message;
    std::function<void(const bulk_envelope&)> carry_bulk;
    std::function<void(const core::note_envelope&)> carry_note;
};
struct listener {
    recorder* to = nullptr;
    void on(const role_changed& what) noexcept {
        to->roles.push_back(what);
        to->leads = what.role == role_kind::leader;
    }
    void on(const phase_changed& what) noexcept { to->phases.push_back(what.to); }
    void on(const committed& what) noexcept { to->commits.push_back(what.upto); }
    void on(const apply_batch&) noexcept {
        ++to->applied_batches;
        to->sent_before_apply = to->sent;
    }
    void on(const snapshot_published& what) noexcept {
        ++to->published;
        to->large += what.large ? 1 : 0;
    }
    void on(const prepare_failed& what) noexcept { to->prepare_failures += what.count; }
    void on(const snapshot_restored&) noexcept { ++to->restored; }
    void on(const snapshot_shipped& what) noexcept {
        to->shipped += what.status == install_status::installed ? 1 : 0;
        to->answers.push_back(what.status);
    }
    void on(const snapshot_progress& what) noexcept { to->progress.push_back(what); }
    void on(const recovery_progress& what) noexcept { to->recovery.push_back(what); }
    void on(const snapshot_failed& what) noexcept {
        ++to->failed;
        to->last_failed = what;
    }
    void on(const snapshot_begun&) noexcept { ++to->begun; }
    void on(const compacted& what) noexcept { to->compacted_to = what.first; }
    void on(const log_archived& what) noexcept {
        ++(what.status ? to->archive_failures : to->archived);
    }
    void on(const damage_found&) noexcept { ++to->damaged; }
    void on(const divergence_found& what) noexcept { to->diverged.push_back(what); }
    void on(const core::level_changed& what) noexcept { to->levels.push_back(what); }
    void on(const core::member_cared& what) noexcept { to->autopilot_steps.push_back(what); }
    void on(const core::transfer_begun& what) noexcept { to->transfers.push_back(what); }
    void on(const rejected& what) noexcept {
        if (what.peer) to->rejections.push_back(what.why);
    }
    void on(const stopped& what) noexcept {
        to->stop_cause = what.why;
        to->was_stopped = true;
    }
};
struct traced_listener : listener {
    tracer lines{};
    template <class Event>
        requires(hears<listener, Event> || hears<tracer, Event>)
    void on(const Event& what) noexcept {
        tell(static_cast<listener&>(*this), what);
        if (lines.take != nullptr) tell(lines, what);
    }
};

// An in-process network that also tracks which nodes may have unread messages, so that idle nodes
// need not be polled.
class test_hub : public inproc_hub {
public:
    void wake(node_id id) noexcept { woken_ |= bit_of(id); }
    void wake_all() noexcept { woken_ = ~u64{0}; }
    // Returns whether the node was woken since the previous call.
    bool take_wake(node_id id) noexcept {
        const bool woken = (woken_ & bit_of(id)) != 0;
        woken_ &= ~bit_of(id);
        return woken;
    }

private:
    static u64 bit_of(node_id id) noexcept { return u64{1} << (id.value % 64); }
    u64 woken_ = 0;
};

// A message sink that drops a message if the sender's incarnation (the id of its data directory)
// differs from the one that the transport knows for that peer.
template <class Transport, class Sink>
struct directory_filter {
    template <class Mail>
    void operator()(const Mail& mail) noexcept {
        const auto bound = transport->known.find(mail.peer.value);
        const bool unexpected =
            bound != transport->known.end() && bound->second >> 16 != mail.incarnation >> 16;
        const recorder& own = *transport->to;
        if (!unexpected && own.evidence != nullptr && own.dialled_address)
            own.evidence->on_reached(mail.incarnation, *own.dialled_address);
        unexpected ? void(++transport->refused) : (*sink)(mail);
    }
    void operator()(peer_state seen) noexcept { (*sink)(seen); }
    void take_note(const core::note_envelope& mail) noexcept { sink->take_note(mail); }
    void process_ended(node_id peer, u64 process) noexcept { sink->process_ended(peer, process); }
    Transport* transport;
    Sink* sink;
};
// An in-process transport that records outgoing messages. Like the TCP transport, it rejects a peer
// whose incarnation (the id of its data directory) is not the expected one, as happens after the
// peer's disk was wiped.
struct recording_transport : inproc_transport {
    recording_transport(test_hub& network, recorder& by)
        : inproc_transport(network), hub(&network), to(&by) {}
    result<void> open(const identity& who, completion_port port) {
        to->self = who;
        to->evidence = nullptr;
        hub->wake_all();
        return inproc_transport::open(who, port);
    }
    void close() noexcept {
        hub->wake_all();
        inproc_transport::close();
    }
    void begin_again(u64 incarnation) noexcept { to->self.incarnation = incarnation; }
    void use_evidence(detail::directory_evidence& shared) noexcept { to->evidence = &shared; }
    bool try_connect(node_id peer) {
        recorder* other = to->recorder_of_peer ? to->recorder_of_peer(peer) : nullptr;
        const auto bound = known.find(peer.value);
        if (other == nullptr || bound == known.end()) return true;
        const u64 answered_as = other->self.incarnation;
        if (same_directory(bound->second, answered_as)) return true;
        to->refusals.push_back(
            {peer, refusal_reason::other_incarnation, false, {}, 0, answered_as});
        other->refusals.push_back({to->self.self, refusal_reason::other_incarnation, true});
        if (to->evidence != nullptr)
            other->refusals.back().peer_details =
                to->evidence->details_for(bound->second, to->dialled_address);
        if (to->evidence != nullptr && other->evidence != nullptr && to->dialled_address) {
            other->evidence->on_claim(to->self.self, other->refusals.back().peer_details,
                                      to->evidence->claim_against(peer, bound->second));
        }
        hub->wake(to->self.self);
        return false;
    }
    void send(const envelope& mail) noexcept {
        ++to->sent;
        hub->wake(mail.peer);
        if (!try_connect(mail.peer)) return;
        if (to->drops_timeout_now && std::holds_alternative<timeout_now>(mail.body)) return;
        if (const auto* offer = std::get_if<snapshot_offer>(&mail.body))
            to->offered_first = offer->first;
        if (const auto* done = std::get_if<snapshot_done>(&mail.body))
            to->busy += done->status == install_status::busy;
        to->carry_message ? to->carry_message(mail) : inproc_transport::send(mail);
    }
    void send(const bulk_envelope& mail) noexcept {
        to->pieces += std::holds_alternative<snapshot_piece>(mail.body);
        hub->wake(mail.peer);
        to->carry_bulk ? to->carry_bulk(mail) : inproc_transport::send(mail);
    }
    void announce_program(const core::about& self) noexcept {
        to->program = self;
        hub->wake_all();
        inproc_transport::announce_program(to->announces_version_1 ? core::about{} : self);
    }
    void send_note(const core::note_envelope& mail) noexcept {
        to->notes.push_back(mail);
        hub->wake(mail.peer);
        if (to->drops_extension_messages) return;
        to->carry_note ? to->carry_note(mail) : inproc_transport::send_note(mail);
    }
    void know(node_id peer, u64 incarnation) noexcept {
        if (incarnation == 0) {
            if (!to->enforces_known_directory) known.erase(peer.value);
        } else {
            known[peer.value] = incarnation;
        }
    }
    void members(const configuration& now) noexcept {
        for (const member& each : now.members) {
            if (each.incarnation != 0) know(each.id, each.incarnation);
        }
    }
    template <class Sink>
    void drain(Sink& sink) noexcept {
        directory_filter<recording_transport, Sink> filter{this, &sink};
        inproc_transport::drain(filter);
        for (const auto& [peer, process] : std::exchange(to->ended, {}))
            sink.process_ended(peer, process);
        for (const peer_refused& each : std::exchange(to->refusals, {})) sink(each);
    }
    void distrust(node_id peer) noexcept { distrusted.push_back(peer); }
    test_hub* hub;
    recorder* to;
    std::vector<node_id> distrusted;
    std::map<u64, u64> known;
    u64 refused = 0;
};

// Queues an executor's jobs while `closed` is true, to simulate a slow thread.
struct work_gate {
    bool closed = false;
    std::deque<operation*> waiting;
    void open() {
        closed = false;
        while (!waiting.empty()) step();
    }
    // Runs the oldest waiting job, if there is one.
    void step() {
        if (waiting.empty()) return;
        operation& job = *waiting.front();
        waiting.pop_front();
        job.finish(job, {}, {});
    }
};
// Runs each job at once unless its gate is closed.
struct gated_executor {
    work_gate* gate = nullptr;
    void run(operation& job) noexcept {
        if (gate != nullptr && gate->closed) return gate->waiting.push_back(&job);
        job.finish(job, {}, {});
    }
};
// A throttle policy that delays every snapshot chunk by `*wait`.
struct delay_throttle {
    const duration* wait = nullptr;
    instant admit(const bulk_request&, instant now) noexcept {
        return wait != nullptr ? now + *wait : now;
    }
};

struct test_policies : manual_policies {
    testing::switched_repair corruption{};
    trigger::manual trigger{};
    compaction::trailing compaction{.entries = 10, .bytes = 1u << 30};
    delay_throttle throttle{};
    gated_executor work_on{};
    traced_listener observer{};
};
// Policies that let a test hold back the state machine's jobs. They are a separate type because the
// node takes another code path when `apply_on` is not the inline executor.
struct gated_policies : test_policies {
    gated_executor apply_on{};
};

// A request that records its result and how many times it has completed.
template <class Request>
struct asked : Request {
    asked() : Request(&asked::end) {}
    static void end(operation& self, error why, byte_span bytes) noexcept {
        asked& mine = static_cast<asked&>(self);
        ++mine.ends;
        mine.how = why;
        mine.reply = as_text(bytes);
    }
    bool done() const { return ends != 0; }
    bool ok() const { return ends == 1 && !how; }
    int ends = 0;
    error how;
    std::string reply;
};

struct set_command : asked<proposal> {
    set_command(u32 key, u64 value, u32 padding = 0)
        : bytes(testing::register_command(testing::register_op::set, key, value, padding)) {
        command = byte_span(bytes);
    }
    std::vector<std::byte> bytes;
};

inline configuration voters(std::initializer_list<u64> ids) {
    configuration made;
    for (const u64 id : ids)
        made.members.push_back({{id}, member_role::voter, member_role::none, 0, ""});
    return made;
}

// Makes nodes 1 to 3 the initial voters. Node 4 gets the same cluster id, and waits to be added.
inline void three_voters_and_joiner(node_options& each) {
    each.bootstrap = voters({1, 2, 3});
    if (each.who.self.value != 4) return;
    each.who.cluster = cluster_id_of("", *each.bootstrap);
    each.bootstrap.reset();
}

}  // namespace node_tests
