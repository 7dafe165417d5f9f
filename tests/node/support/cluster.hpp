#pragma once
// Nodes of one cluster on one thread and in virtual time: manual drives, an in-process hub, disks
// and shelves that survive a restart. Operations remember how they ended, and that they ended once.

#include <doctest/doctest.h>

#include <array>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include <raftkit/node/drive/manual.hpp>
#include <raftkit/node/node.hpp>
#include <raftkit/policy/observe/trace.hpp>
#include <raftkit/snapshot/store/memory.hpp>
#include <raftkit/testing/machine/register_map.hpp>
#include <raftkit/testing/switched_repair.hpp>
#include <raftkit/testing/trace/tracer_checker.hpp>
#include <raftkit/transport/inproc.hpp>
#include <raftkit/transport/tcp_options.hpp>

#include <node/support/plain_storage.hpp>

namespace node_tests {

using namespace raftkit;

// Hears everything that a test asks about.
struct witness {
    std::vector<role_changed> roles;
    std::vector<node_phase> phases;
    std::vector<index_t> commits;
    u64 applied_batches = 0, published = 0, restored = 0, shipped = 0, failed = 0, damaged = 0;
    u64 begun = 0, large = 0, prepare_failures = 0;
    snapshot_failed last_failed;
    u64 busy = 0;  // answers to offers: later
    u64 sent = 0;  // messages
    u64 sent_before_apply = 0;
    u64 pieces = 0;                       // of snapshots, that left
    index_t compacted_to, offered_first;  // the latter: of the last offer that left
    std::vector<snapshot_progress> progress;
    std::vector<recovery_progress> recovery;
    std::vector<install_status> answers;  // of peers, to what was offered
    std::vector<divergence_found> diverged;
    error stop_cause;
    bool was_stopped = false;
    bool keeps_orders = false;  // to campaign: they never leave
    bool speaks_1 = false;      // as the first release
    bool keeps_notes = false;   // they are listed, and never leave
    core::about program;
    std::vector<core::level_changed> levels;
    std::vector<error> rejections;  // of named peers
    std::vector<core::note_envelope> notes;
    std::vector<std::pair<node_id, u64>> ended;  // processes, for its next turn
    std::vector<core::member_cared> cared;
    identity self;
    // If set, who has another directory than is known is told so. It gives null where nobody is.
    std::function<witness*(node_id)> at_address_of;
    std::vector<peer_refused> refusals;  // for its next turn
    // As in 0.2, a directory stays expected until the configuration names another one.
    bool never_admits_others = false;
};
struct listener {
    witness* to = nullptr;
    void on(const role_changed& what) noexcept { to->roles.push_back(what); }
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
    void on(const damage_found&) noexcept { ++to->damaged; }
    void on(const divergence_found& what) noexcept { to->diverged.push_back(what); }
    void on(const core::level_changed& what) noexcept { to->levels.push_back(what); }
    void on(const core::member_cared& what) noexcept { to->cared.push_back(what); }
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
        tell(lines, what);
    }
};
// Lets a peer in from the directory alone that the door was told.
template <class Door, class Sink>
struct doorman {
    template <class Mail>
    void operator()(const Mail& mail) noexcept {
        const auto bound = door->known.find(mail.peer.value);
        const bool stranger =
            bound != door->known.end() && bound->second >> 16 != mail.incarnation >> 16;
        stranger ? void(++door->refused) : (*inside)(mail);
    }
    void operator()(peer_state seen) noexcept { (*inside)(seen); }
    void take_note(const core::note_envelope& mail) noexcept { inside->take_note(mail); }
    void process_ended(node_id peer, u64 process) noexcept { inside->process_ended(peer, process); }
    Door* door;
    Sink* inside;
};
// Hears what leaves, and lets a peer in from the directory alone that it was told, as TCP does.
struct heard_transport : inproc_transport {
    heard_transport(inproc_hub& hub, witness& by) : inproc_transport(hub), to(&by) {}
    result<void> open(const identity& who, completion_port port) {
        to->self = who;
        return inproc_transport::open(who, port);
    }
    void begin_again(u64 incarnation) noexcept { to->self.incarnation = incarnation; }
    bool greets(node_id peer) {
        witness* other = to->at_address_of ? to->at_address_of(peer) : nullptr;
        const auto bound = known.find(peer.value);
        if (other == nullptr || bound == known.end()) return true;
        const u64 answered_as = other->self.incarnation;
        if (same_directory(bound->second, answered_as)) return true;
        to->refusals.push_back(
            {peer, refusal_reason::other_incarnation, false, {}, 0, answered_as});
        other->refusals.push_back({to->self.self, refusal_reason::other_incarnation, true});
        return false;
    }
    void send(const envelope& mail) noexcept {
        ++to->sent;
        if (!greets(mail.peer)) return;
        if (to->keeps_orders && std::holds_alternative<timeout_now>(mail.body)) return;
        if (const auto* offer = std::get_if<snapshot_offer>(&mail.body))
            to->offered_first = offer->first;
        if (const auto* done = std::get_if<snapshot_done>(&mail.body))
            to->busy += done->status == install_status::busy;
        inproc_transport::send(mail);
    }
    void send(const bulk_envelope& mail) noexcept {
        to->pieces += std::holds_alternative<snapshot_piece>(mail.body);
        inproc_transport::send(mail);
    }
    void announce_program(const core::about& self) noexcept {
        to->program = self;
        inproc_transport::announce_program(to->speaks_1 ? core::about{} : self);
    }
    void send_note(const core::note_envelope& mail) noexcept {
        to->notes.push_back(mail);
        if (!to->keeps_notes) inproc_transport::send_note(mail);
    }
    void know(node_id peer, u64 incarnation) noexcept {
        if (incarnation == 0) {
            if (!to->never_admits_others) known.erase(peer.value);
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
        doorman<heard_transport, Sink> judge{this, &sink};
        inproc_transport::drain(judge);
        for (const auto& [peer, process] : std::exchange(to->ended, {}))
            sink.process_ended(peer, process);
        for (const peer_refused& each : std::exchange(to->refusals, {})) sink(each);
    }
    void distrust(node_id peer) noexcept { distrusted.push_back(peer); }
    witness* to;
    std::vector<node_id> distrusted;
    std::map<u64, u64> known;
    u64 refused = 0;
};
struct test_policies : manual_policies {
    testing::switched_repair corruption{};
    trigger::manual trigger{};
    compaction::trailing compaction{.entries = 10, .bytes = 1u << 30};
    throttle::none throttle{};
    traced_listener observer{};
};

using test_node =
    node<plain_storage, heard_transport, testing::register_map, memory_snapshots, test_policies>;

// A request with a memory.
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

// Node 4 belongs to the cluster of the others, and waits to be added.
inline void three_and_a_newcomer(node_options& each) {
    each.bootstrap = voters({1, 2, 3});
    if (each.who.self.value != 4) return;
    each.who.cluster = cluster_id_of("", *each.bootstrap);
    each.bootstrap.reset();
}

// Where a machine works when a test says so, as a thread of its own would: late.
struct apply_gate {
    bool closed = false;
    operation* waiting = nullptr;
    void open() {
        closed = false;
        if (operation* job = std::exchange(waiting, nullptr)) job->finish(*job, {}, {});
    }
};
struct gated_executor {
    apply_gate* gate = nullptr;
    void run(operation& job) noexcept {
        if (gate->closed) return void(gate->waiting = &job);
        job.finish(job, {}, {});
    }
};
struct gated_policies : test_policies {
    gated_executor apply_on{};
};

template <class Policies, class Machine = testing::register_map>
class basic_cluster {
public:
    using node_type =
        raftkit::node<plain_storage, heard_transport, Machine, memory_snapshots, Policies>;
    struct seat {
        apply_gate gate;
        plain_disk disk;
        memory_snapshots shelf;
        witness heard;
        node_options options;
        std::unique_ptr<node_type> up;
        std::unique_ptr<drive::manual<node_type>> drive;
    };

    explicit basic_cluster(u64 count, void (*adjust)(node_options&) = nullptr) : seats_(count) {
        configuration all;
        for (u64 id = 1; id <= count; ++id) all.members.push_back(voters({id}).members[0]);
        for (u64 id = 1; id <= count; ++id) {
            node_options& options = at(id).options;
            options.who.self = {id};
            options.bootstrap = all;
            options.seed = id;
            if (adjust != nullptr) adjust(options);
        }
    }

    // What all nodes told, in all their lives.
    testing::tracer_checker judged() const {
        testing::tracer_checker made;
        made.take_all(traced);
        return made;
    }

    // What one of them told, in its order: steps of snapshots, code paths, phases, commits.
    std::string steps_of(u64 id) const {
        const std::string mine = "\"node\":" + std::to_string(id) + ",";
        std::string told;
        for (std::size_t from = 0, end; from < traced.size(); from = end + 1) {
            end = traced.find('\n', from);
            const std::string_view line(traced.data() + from, end - from);
            const auto word_of = [line](std::string_view name) {
                const std::string key = "\"" + std::string(name) + "\":\"";
                const std::size_t at = line.find(key);
                if (at == std::string_view::npos) return std::string_view();
                const std::string_view rest = line.substr(at + key.size());
                return rest.substr(0, rest.find('"'));
            };
            std::string_view word = word_of("event");
            if (line.find(mine) == std::string_view::npos || word == "persisted" || word == "role")
                continue;
            for (const char* more : {"step", "name", "to"}) {
                if (!word_of(more).empty()) word = word_of(more);
            }
            told += std::string(word) + " ";
        }
        return told;
    }

    seat& at(u64 id) { return seats_[id - 1]; }
    node_type& node(u64 id) { return *at(id).up; }
    node_status status(u64 id) { return node(id).status(); }
    const std::map<u32, u64>& values(u64 id) {
        return static_cast<const testing::register_map&>(node(id).machine()).state().values;
    }

    result<void> start(u64 id) {
        seat& one = at(id);
        Policies rules;
        rules.observer.to = &one.heard;
        rules.observer.lines = {.self = {.group = 1, .self = {id}}, .take = &note, .who = this};
        if constexpr (requires { rules.apply_on.gate; }) rules.apply_on.gate = &one.gate;
        one.up = std::make_unique<node_type>(one.options, plain_storage(one.disk),
                                             heard_transport(hub, one.heard), Machine{}, one.shelf,
                                             std::move(rules));
        one.drive = std::make_unique<drive::manual<node_type>>(*one.up);
        if (prepare) prepare(*one.up);
        const result<void> opened = one.drive->open();
        if (opened) check_order(one.up->status());
        return opened;
    }
    void start_all() {
        for (u64 id = 1; id <= seats_.size(); ++id) REQUIRE(start(id).why().code == errc::ok);
    }
    // As a power cut: nothing is closed.
    void crash(u64 id) {
        at(id).drive.reset();
        at(id).up.reset();
    }

    void poll() {
        for (seat& each : seats_) {
            if (each.up == nullptr) continue;
            each.drive->poll(now);
            check_order(each.up->status());
        }
    }
    // What anybody may rely on, whenever he asks.
    static void check_order(const node_status& seen) {
        const bool begins = seen.first <= seen.newest_snapshot.at.index.next() ||
                            seen.phase == node_phase::needs_install;  // it has none
        const bool ordered = seen.snapshot <= seen.applied && seen.applied <= seen.commit &&
                             seen.newest_snapshot.at.index <= seen.applied && begins;
        if (!ordered) {
            FAIL_CHECK("snapshot " << seen.newest_snapshot.at.index.value << " applied "
                                   << seen.applied.value << " commit " << seen.commit.value
                                   << " first " << seen.first.value << " phase "
                                   << int(seen.phase));
        }
    }
    // A millisecond at a time, until `enough` or for `most`.
    template <class Enough>
    bool run_until(Enough&& enough, duration most = seconds(20)) {
        for (const instant end = now + most; now < end; now = now + milliseconds(1)) {
            poll();
            if (enough()) return true;
        }
        return false;
    }
    void run(duration time) {
        run_until([] { return false; }, time);
    }
    // 0: none serves.
    u64 leader() {
        for (u64 id = 1; id <= seats_.size(); ++id) {
            if (at(id).up != nullptr && status(id).serving_reads) return id;
        }
        return 0;
    }
    u64 elect() {
        REQUIRE(run_until([&] { return leader() != 0; }));
        return leader();
    }
    u64 follower() {
        for (u64 id = 1; id <= seats_.size(); ++id) {
            if (at(id).up != nullptr && id != leader()) return id;
        }
        return 0;
    }
    error set(u32 key, u64 value) {
        set_command wish(key, value);
        node(leader()).propose(wish);
        REQUIRE(run_until([&] { return wish.done(); }));
        return wish.how;
    }
    void cut_off(u64 id, bool lost = true) {
        for (u64 other = 1; other <= seats_.size(); ++other) {
            if (other == id) continue;
            hub.cut({id}, {other}, lost);
            hub.cut({other}, {id}, lost);
        }
    }

    instant now{seconds(1).ns};
    inproc_hub hub;
    std::string traced;
    std::function<void(node_type&)> prepare;  // before open()

private:
    static void note(void* who, std::string_view line) noexcept {
        static_cast<basic_cluster*>(who)->traced += line;
    }

    std::vector<seat> seats_;
};
using cluster = basic_cluster<test_policies>;

}  // namespace node_tests
