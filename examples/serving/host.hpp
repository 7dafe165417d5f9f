#pragma once
// A node, its loop, and the port for its clients: what every server has that is made of them. Its
// clients' sockets live on the node's own loop, so nothing here has a lock.
//
//   open() -> exit code, and why on stderr     run() -> exit code     ask_to_stop(): any thread
//
// `Session` is a watcher made of (Server&, channel, number), with
//   flush()    once a turn, after it was named to flush_later()
//   unpark()   when there is room again, after park()
//   gone(), flush_queued
//   held()     bytes in its buffers; `counted` is the host's
//   has_output()  whether replies wait for the client to read them
//   release_buffers()  if it does not need them; end()
//   active     set when something came or left; waits() for an answer, or for news
//   when_full: what a client is told in its protocol when there are too many
//   when_plain: and when it speaks without TLS where that is wanted
//   who: its client_auth; link(): its channel

#include <algorithm>
#include <cstring>
#include <filesystem>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include <raftkit/base/error_text.hpp>
#include <raftkit/io/clock.hpp>
#include <raftkit/io/thread.hpp>
#include <raftkit/node/drive/loop.hpp>
#include <raftkit/policy/observe/prometheus.hpp>
#include <raftkit/policy/observe/tee.hpp>
#include <raftkit/server_tools.hpp>
#include <raftkit/snapshot/delta.hpp>
#include <raftkit/snapshot/store/file.hpp>
#include <raftkit/storage/wal/wal.hpp>

#include "client_address.hpp"
#include "client_advice.hpp"
#include "client_limit.hpp"
#include "client_memory.hpp"
#include "client_sockets.hpp"
#include "cluster_view.hpp"
#include "commit_history.hpp"
#include "library_options.hpp"
#include "lingering_sockets.hpp"
#include "member_changes.hpp"
#include "metrics_port.hpp"
#include "options.hpp"
#include "overview.hpp"
#include "protection.hpp"
#include "readiness.hpp"
#include "recent_warnings.hpp"
#include "server_log.hpp"
#include "service_manager.hpp"
#include "signals.hpp"
#include "snapshot_port.hpp"
#include "snapshot_sends.hpp"
#include "snapshot_trigger.hpp"

namespace serving {

struct policies : raftkit::default_policies {
    snapshot_trigger trigger{};
    raftkit::compaction::trailing compaction{};
    raftkit::tee<server_log, raftkit::prometheus, cluster_view, snapshot_sends> observer{};
};

// The loop serves clients while a thread waits for the disk: reading and answering them takes as
// long as a sync does.
using log = raftkit::basic_wal<raftkit::posix_files, raftkit::thread_runner>;
template <class Machine, class Policies = policies, class Store = raftkit::file_snapshots>
using node_of = raftkit::node<log, peer_transport, Machine, Store, Policies>;

// Why a server does not start or go on, as printf(), after the time. --log does not hide it.
[[gnu::format(printf, 1, 2)]] void say(const char* format, ...) noexcept;
// Scripts wait for a line that begins with "ready", so it has no time, and is always written.
void say_ready(raftkit::node_id self, const std::string& client, const std::string& peer);
void set_level(raftkit::presets::log_lines& lines, log_level wanted);
// The last line of a program that does not start, or that stopped; the exit code.
int say_damaged(const char* program, const std::string& file, raftkit::u64 offset,
                const char* what);
int say_not_opened(const char* program, const options& of, const raftkit::error& why);
int say_not_begun(const char* program, const std::string& begin_with, const raftkit::error& why);
/// Returns whether an error message reports that the host is short of a resource, such as file
/// descriptors. A restart may then succeed, so the exit code must be 1.
bool mentions_shortage(const std::string& message);

template <class Node, class Server, class Session>
class host {
public:
    // `machine` and `rules` as the node wants them; the rest is made of the options.
    host(Server& server, const char* program, const options& of, raftkit::u64 command_bytes_max,
         typename Node::machine_type machine, typename Node::policies_type rules)
        : server_(&server),
          program_(program),
          options_(&of),
          numbers_(make_node_options(of, command_bytes_max)),
          memory_(of.client_memory),
          guard(of),
          node(numbers_, log(make_wal_options(of)),
               guard.tls.transport(make_tcp_options(of, numbers_)), std::move(machine),
               typename Node::store_type(raftkit::file_snapshots(of.data + "/snap")),
               with_options(std::move(rules))),
          loop(node) {}

    int open();
    int run();
    void ask_to_stop() noexcept { stop_asked_.wake(); }
    raftkit::node_status status() {
        node.publish_status();
        return node.status();
    }
    std::string metrics() {
        std::string text;
        auto& about = std::get<1>(node.policies().observer.observers);
        about.write(text, status());
        const std::string labels = "group=\"" + std::to_string(about.self.group) + "\",node=\"" +
                                   std::to_string(options_->id.value) + '"';
        return text + guard.metrics(labels, node.transport());
    }
    /// Lets a node that was started with --found on-request found its cluster. Call it on the
    /// node's event loop. Returns why it cannot, or nothing.
    std::string found_cluster() {
        if (status().phase == raftkit::node_phase::recovering)
            return "this node is still opening its data directory; try again in a moment";
        if (!status().awaits_founding) {
            return "this node is not waiting to bootstrap a cluster: it runs without --found "
                   "on-request, or its cluster already exists";
        }
        raftkit::node_options told = numbers_;
        told.founds_cluster = true;
        const raftkit::result<void> done = node.reconfigure(told);
        return done ? std::string() : to_string(done.why());
    }
    /// Returns the answer for /readyz. Call it on the node's event loop.
    readiness_report readiness() {
        const raftkit::node_status now = status();
        return {now.ready(), name_of(now.readiness),
                why_not_ready(now) + first_start_suffix(*options_, now)};
    }
    const loop_handle& calls() const { return calls_; }

    overview overview_for(const channel& asks);  // for one of the clients

    cluster_view& view() { return std::get<2>(node.policies().observer.observers); }
    raftkit::node_id last_leader() const { return leader_; }
    int clients_max() const { return limit_.clients_max(); }

    std::string peer_address(raftkit::node_id of) const;
    /// Returns the address at which the client `asks` can reach the member `of`, or "" if it is
    /// unknown. An entry in this node's options overrides the member's own announcement.
    std::string client_address(raftkit::node_id of, const channel& asks);
    /// Tells the other members where clients reach this node. Call it again when the options
    /// change.
    void announce_client_addresses() {
        // Two valid addresses always fit.
        (void)node.transport().announce_metadata(
            client_address_announcement(*options_, bound_client_address()));
    }

    // For sessions. One that wants to write says so once a turn.
    void flush_later(Session& who) {
        if (!who.gone() && !std::exchange(who.flush_queued, true)) to_flush_.push_back(&who);
    }
    void forget(Session& who);
    // A turn works for clients for so long: the node's heartbeats leave between turns.
    bool has_time() {
        const raftkit::instant now = raftkit::monotonic_now();
        if (work_until_ == raftkit::instant{}) work_until_ = now + raftkit::milliseconds(20);
        return now < work_until_;
    }
    // `what` may end them.
    template <class What>
    void each_session(What what) {
        for (std::size_t at = sessions_.size(); at-- > 0;) what(*sessions_[at]);
    }
    // For one that there is no room for now.
    void park(Session& who) { parked_.push_back(&who); }
    void count_bytes(Session& who) {
        if (!who.gone()) memory_.update(who.counted, who.held());
    }
    const client_memory& memory() const { return memory_; }
    void next_turn(Session& who, bool served) { left_[served ? 1 : 0].push_back(&who); }
    raftkit::u64 connections() const { return sessions_.size(); }
    raftkit::u64 connections_seen = 0, connections_refused = 0, connections_evicted = 0;
    std::string stopped_by;                                  // empty: a signal
    bool serving = false, leading = false, removed = false;  // removed: it is no member any more
    bool caught_up_after_start = false;  ///< A copy of the field in `raftkit::node_status`.
    bool started_empty = false;          ///< Whether the log was empty when the node was opened.
    commit_history commits;

private:
    struct hearing : raftkit::watcher {
        host* of = nullptr;
    };
    typename Node::policies_type with_options(typename Node::policies_type rules);
    raftkit::presets::log_lines& lines() { return std::get<0>(node.policies().observer.observers); }
    struct client_port : callback_watcher {
        raftkit::tcp_socket listener;
        bool secured = false, listening = false;
    };
    std::string bound_client_address() const {
        const auto bound = raftkit::local_address(ports_[is_tls_only(*options_) ? 1 : 0].listener);
        return bound ? raftkit::text_of(*bound) : options_->client;
    }
    void report_to_service_manager(const raftkit::node_status& now);
    void bind_calls();
    int listen_for_clients();
    void accept(client_port& at);
    void welcome(channel client);
    void listen(client_port& at, bool wanted);
    void tell_refused(int os);
    void stop_now();
    void turn_end();
    void tell_ignored();
    void log_first_start();
    void note_leader(raftkit::node_id now);
    void look_after_clients(raftkit::instant now);
    void evict(raftkit::instant now);

    Server* server_;
    const char* program_;
    const options* options_;
    raftkit::node_options numbers_;
    client_memory memory_;
    raftkit::damage first_damage_;
    recent_warnings problems_;
    const raftkit::instant begun_ = raftkit::monotonic_now();
    snapshot_port<Node> snapshots_;  // before the node, which may still finish what was asked there
    loop_handle calls_;

public:
    protection guard;
    Node node;
    raftkit::drive::loop<Node> loop;

private:
    client_port ports_[2];  // plain, and with TLS
    metrics_port metrics_;
    lingering_sockets lingering_{32};
    hearing stops_;
    raftkit::waker stop_asked_;
    bool stopping_ = false, waits_ = false;
    raftkit::instant accept_again_{}, work_until_{}, refusals_told_{};
    client_limit limit_;
    raftkit::u64 refused_ = 0;  // since that was told
    std::vector<std::unique_ptr<Session>> sessions_, gone_;
    std::vector<Session*> to_flush_, flushing_, parked_, unparking_;
    raftkit::instant looked_after_{};
    std::size_t next_looked_after_ = 0;
    std::vector<Session*> left_[2];  // for the next turn; those first for whom this one did nothing
    raftkit::server_tools::first_start_log first_start_;
    bool reported_started_ = false;  // to the service manager
    std::optional<raftkit::node_readiness::state> reported_readiness_;
    raftkit::node_id leader_;  // the last one that was known
    std::pair<raftkit::member_care::wait, raftkit::node_id> care_{};
};

template <class Node, class Server, class Session>
typename Node::policies_type host<Node, Server, Session>::with_options(
    typename Node::policies_type rules) {
    if (options_->snapshot_entries_given) rules.trigger.set_entry_count(options_->snapshot_entries);
    rules.compaction.entries = options_->trailing;
    if (options_->trailing_given) rules.compaction.bytes = raftkit::compaction::trailing::unlimited;
    auto& [lines, metrics, view, sends] = rules.observer.observers;
    lines.program = program_;
    lines.id = options_->id;
    set_level(lines, options_->log);
    lines.first_damage = &first_damage_;
    lines.keep = &recent_warnings::append;
    lines.keep_with = &problems_;
    metrics.self = {.self = options_->id};
    view.election_timeout = options_->election_max;
    return rules;
}

template <class Node, class Server, class Session>
int host<Node, Server, Session>::open() {
    if (raftkit::result<void> done = stop_asked_.open(); !done) {
        say("%s: can't start: %s\n", program_, to_string(done.why()).c_str());
        return 1;
    }
    if (const std::string why = guard.load(); !why.empty()) {
        say("%s: %s\n", program_, why.c_str());
        return mentions_shortage(why) ? 1 : 2;
    }
    limit_.open();
    // The node makes its directory, but not the ones above.
    std::error_code ignored;
    std::filesystem::create_directories(std::filesystem::path(options_->data).parent_path(),
                                        ignored);
    bool begins = false;
    if (!options_->begin_with.empty()) {
        bool read = false, incremental = false;
        const auto begun = node.bootstrap_if_new([&] {
            read = true;
            auto opened = raftkit::open_published(raftkit::posix_files{}, options_->begin_with);
            incremental = opened && raftkit::is_delta(opened->manifest());
            if (incremental)
                opened = raftkit::error{raftkit::errc::incompatible, 0, "--begin-with"};
            return opened;
        });
        if (incremental) {
            say("%s: --begin-with %s: this snapshot is incremental. Combine it with its base by "
                "running inspect export and inspect import, and name the imported snapshot\n",
                program_, options_->begin_with.c_str());
            return 3;
        }
        if (!begun && read) {
            return say_not_begun(program_, options_->begin_with, begun.why());
        }
        begins = begun && *begun;  // what the directory was refused for is said by open() again
    }
    if (raftkit::result<void> done = loop.open(); !done) {
        if (node.found() == nullptr) return say_not_opened(program_, *options_, done.why());
        // What it was refused for may only be the consequence of a file that was found before.
        const std::string& file = first_damage_.file;
        return say_damaged(program_, file.empty() ? options_->data : file, first_damage_.offset,
                           node.found()->where);
    }
    if (!begins) tell_ignored();
    if (!options_->advice.empty()) lines().line("%s", options_->advice.c_str());
    bind_calls();
    if (const int refused = listen_for_clients(); refused != 0) return refused;
    stops_.of = this;
    stops_.fd = stop_asked_.fd();
    stops_.ready = [](raftkit::watcher& self, raftkit::u32) noexcept {
        static_cast<hearing&>(self).of->stop_now();
    };
    if (const auto done = loop.watch(stops_, raftkit::poll_in); !done) {
        say("%s: can't start: %s\n", program_, to_string(done.why()).c_str());
        return 1;
    }
    if (const auto done = snapshots_.open(node, loop, options_->data, options_->request); !done) {
        lines().line(
            "%s/%s: can't listen (%s: %s): inspect export will get only the newest snapshot, "
            "without later writes",
            options_->data.c_str(), data_socket_name, done.why().where,
            std::strerror(done.why().os));
    }
    loop.on_turn_end([](void* with) noexcept { static_cast<host*>(with)->turn_end(); }, this);
    announce_client_addresses();
    started_empty = !status().last;
    const std::string& peer =
        options_->listen.empty() ? options_->cluster.at(options_->id) : options_->listen;
    say_ready(options_->id, bound_client_address(), peer);
    log_first_start();
    guard.log_startup_warnings();
    return 0;
}

template <class Node, class Server, class Session>
void host<Node, Server, Session>::bind_calls() {
    using raftkit::watcher, raftkit::u32;
    calls_.watch = [this](watcher& who, u32 events) { return bool(loop.watch(who, events)); };
    calls_.change = [this](watcher& who, u32 events) { (void)loop.change(who, events); };
    calls_.unwatch = [this](watcher& who) { loop.unwatch(who); };
    calls_.warn = [this](const std::string& text) { lines().line("%s", text.c_str()); };
    calls_.info = [this](const std::string& text) {
        const auto keep = std::exchange(lines().keep, nullptr);
        if (options_->log == log_level::all) lines().line("%s", text.c_str());
        lines().keep = keep;
    };
}

template <class Node, class Server, class Session>
int host<Node, Server, Session>::listen_for_clients() {
    const auto failed = [this](const char* option, const std::string& value,
                               const raftkit::error& why) {
        say("%s: %s %s: %s\n", program_, option, value.c_str(), to_string(why).c_str());
        return 1;
    };
    const protection_options& told = options_->protection;
    for (client_port& each : ports_) {
        each.secured = &each != ports_;
        if (each.secured ? told.tls_port == 0 : is_tls_only(*options_)) continue;
        auto made = raftkit::server_tools::listen_at(each.secured ? tls_listen_address(*options_)
                                                                  : options_->client);
        if (!made && each.secured)
            return failed("--tls-port", std::to_string(told.tls_port), made.why());
        if (!made) return failed("--client", options_->client, made.why());
        each.listener = std::move(*made);
        each.fd = each.listener.fd();
        each.callback = [this, &each](raftkit::u32) { accept(each); };
        listen(each, true);
    }
    if (!told.metrics.empty()) {
        const auto done = metrics_.open(
            calls_, told.metrics, [this] { return metrics(); }, [this] { return readiness(); });
        if (!done) return failed("--metrics", told.metrics, done.why());
    }
    const auto users_changed = [this] {
        each_session([](Session& each) {
            if (!each.who.is_user_still_valid()) each.end();
        });
    };
    if (guard.open(calls_, users_changed) &&
        guard.tls.open(calls_, guard.auth.slots, Session::when_plain,
                       [this](channel client) { welcome(std::move(client)); }))
        return 0;
    say("%s: can't start: %s\n", program_, std::strerror(errno));
    return 1;
}

template <class Node, class Server, class Session>
int host<Node, Server, Session>::run() {
    loop.run_here();
    const raftkit::node_status last = node.status();
    snapshots_.close();
    sessions_.clear();
    gone_.clear();
    if (!last.stop_cause || last.stop_cause.code == raftkit::errc::stopped || stopping_) return 0;
    if (last.stop_cause.code == raftkit::errc::corrupt && !serving) {  // what it has to begin with
        const raftkit::damage* found = node.found();
        if (found != nullptr && !found->file.empty())
            return say_damaged(program_, found->file, found->offset, found->where);
        if (!last.newest_snapshot.at.index)
            return say_damaged(program_, options_->data, last.stop_cause.detail,
                               last.stop_cause.where);
        const auto snapshot = raftkit::snapshot_disk::name_of(last.newest_snapshot);
        return say_damaged(program_, options_->data + "/snap/snap-" + snapshot,
                           last.stop_cause.detail, last.stop_cause.where);
    }
    say("%s: stopped: %s\n", program_, to_string(last.stop_cause).c_str());
    return last.stop_cause.code == raftkit::errc::foreign ? 3 : 1;  // A restart would not help.
}

template <class Node, class Server, class Session>
std::string host<Node, Server, Session>::peer_address(raftkit::node_id of) const {
    if (const auto found = options_->cluster.find(of); found != options_->cluster.end())
        return found->second;
    const raftkit::configuration* now = node.members();
    const raftkit::member* known = now != nullptr ? now->find(of) : nullptr;
    return known != nullptr ? known->address : "";
}

template <class Node, class Server, class Session>
std::string host<Node, Server, Session>::client_address(raftkit::node_id of, const channel& asks) {
    std::string address;
    if (asks.secured()) {
        address = tls_address_of(*options_, of);
    } else if (const auto listed = options_->client_peers.find(of);
               listed != options_->client_peers.end()) {
        address = listed->second;
    } else if (of == options_->id) {
        address = options_->client;
    }
    if (address.empty()) {
        address = announced_client_address(node.transport().metadata_of(of), asks.secured(),
                                           peer_address(of));
    }
    return address.empty() ? "" : redirect_address(asks.socket(), address);
}

// The service counts as started once its event loop runs. Waiting for readiness would block
// `systemctl start` on the first node until a quorum has started.
template <class Node, class Server, class Session>
void host<Node, Server, Session>::report_to_service_manager(const raftkit::node_status& now) {
    if (std::exchange(reported_readiness_, now.readiness) == now.readiness) return;
    const std::string state =
        std::string(reported_started_ ? "" : "READY=1\n") +
        (now.ready() ? "STATUS=ready" : std::string("STATUS=not ready: ") + why_not_ready(now));
    if (notify_service_manager(state)) reported_started_ = true;
}

template <class Node, class Server, class Session>
overview host<Node, Server, Session>::overview_for(const channel& asks) {
    const auto& [lines, metrics, view, sends] = node.policies().observer.observers;
    overview made;
    made.program = program_;
    made.cluster_name = options_->cluster_name;
    made.directory = options_->data;
    made.status = status();
    made.free_bytes = metrics.counted.free_bytes.value();
    made.uptime = raftkit::monotonic_now() - begun_;
    made.since_leader_changed = view.since_leader_changed();
    made.unix_ms = raftkit::unix_ms();
    made.removed = removed;
    made.join = first_start_.how;
    made.secured = asks.secured();
    made.warnings.assign(problems_.all().rbegin(), problems_.all().rend());
    const raftkit::configuration* const members = node.members();
    for (std::size_t at = 0; members != nullptr && at < members->members.size(); ++at) {
        const raftkit::member& each = members->members[at];
        overview::member& who = made.members.emplace_back();
        who.id = each.id;
        who.address = peer_address(each.id);
        who.client_address = client_address(each.id, asks);
        who.voter = each.role == raftkit::member_role::voter;
        who.unresponsive = view.is_unresponsive(each.id, made.status);
    }
    made.add_progress(sends);
    guard.describe(node.transport(), made);
    return made;
}

template <class Node, class Server, class Session>
void host<Node, Server, Session>::stop_now() {
    stop_asked_.drain();
    if (std::exchange(stopping_, true)) return;
    lines().line("stopping by=%s",
                 stopped_by.empty() ? terminating_signal_name() : stopped_by.c_str());
    (void)notify_service_manager("STOPPING=1");
    loop.stop(raftkit::milliseconds(3900));
}

// The session goes at the end of the turn: its own functions may be on the stack.
template <class Node, class Server, class Session>
void host<Node, Server, Session>::forget(Session& who) {
    loop.unwatch(who);
    who.who.on_disconnect();
    const auto found = std::find_if(sessions_.begin(), sessions_.end(),
                                    [&](const auto& each) { return each.get() == &who; });
    if (found == sessions_.end()) return;
    memory_.update(who.counted, 0);
    std::erase(to_flush_, &who);
    std::erase(parked_, &who);
    gone_.push_back(std::move(*found));
    sessions_.erase(found);
}

template <class Node, class Server, class Session>
void host<Node, Server, Session>::listen(client_port& at, bool wanted) {
    if (wanted == at.listening || !at.listener.is_open()) return;
    if (!wanted) loop.unwatch(at);
    at.listening = wanted && loop.watch(at, raftkit::poll_in);
}

template <class Node, class Server, class Session>
void host<Node, Server, Session>::welcome(channel client) {
    auto made = std::make_unique<Session>(*server_, std::move(client), ++connections_seen);
    if (loop.watch(*made, raftkit::poll_in)) sessions_.push_back(std::move(made));
}

template <class Node, class Server, class Session>
void host<Node, Server, Session>::accept(client_port& at) {
    const bool strange = at.secured || guard.auth.passwords.current_users() != nullptr;
    // Each stranger brings work with it, and those who are served go on in between.
    for (int burst = 0; burst < (strange ? 4 : 64); ++burst) {
        if (strange && !guard.auth.slots.can_admit(raftkit::monotonic_now()))
            return listen(at, false);
        auto next = raftkit::accept_tcp(at.listener);
        if (!next) {
            // Descriptors ran out. The connection still waits: look away for a moment instead of
            // turning in circles.
            tell_refused(next.why().os);
            listen(at, false);
            accept_again_ = raftkit::monotonic_now() + raftkit::milliseconds(100);
            return;
        }
        if (!next->is_open()) return;
        if (limit_.is_exceeded_by(*next)) {
            limit_.reject(std::move(*next), at.secured ? "" : Session::when_full);
            tell_refused(0);
            continue;
        }
        (void)raftkit::set_nodelay(*next);
        enable_keepalive(*next, options_->keepalive_seconds);
        if (at.secured) {
            guard.tls.start_handshake(std::move(*next));
        } else {
            welcome(channel(std::move(*next)));
        }
    }
}

// Once a minute, however many there are. `os`: why none can be accepted; 0: the node keeps the
// rest.
template <class Node, class Server, class Session>
void host<Node, Server, Session>::tell_refused(int os) {
    ++refused_;
    ++connections_refused;
    const raftkit::instant now = raftkit::monotonic_now();
    if (refusals_told_ != raftkit::instant{} && now < refusals_told_ + raftkit::minutes(1)) return;
    refusals_told_ = now;
    lines().line(
        "clients refused=%llu connected=%zu: %s; the open-file limit is %d. If this many clients "
        "are expected, raise the limit (ulimit -n, LimitNOFILE=)",
        static_cast<unsigned long long>(std::exchange(refused_, 0)), sessions_.size(),
        os != 0 ? std::strerror(os)
                : "the remaining file descriptors are reserved for the node's own use",
        limit_.limit());
}

// That a directory is new is no warning, so the status page does not get that line.
template <class Node, class Server, class Session>
void host<Node, Server, Session>::log_first_start() {
    first_start_.to = &lines();
    first_start_.how = join_steps_of(*options_);
    const auto keep = std::exchange(lines().keep, nullptr);
    (void)first_start_.begin(status(), options_->data);
    lines().keep = keep;
}

// Service files keep the options of the first start, and a state that is there wins over them.
template <class Node, class Server, class Session>
void host<Node, Server, Session>::tell_ignored() {
    const auto last = static_cast<unsigned long long>(status().last.value);
    if (!options_->begin_with.empty() && last != 0) {
        lines().line("--begin-with ignored: %s already holds data up to index %llu",
                     options_->data.c_str(), last);
    }
    std::string named, members;
    for (const auto& [id, address] : options_->cluster)
        named += (named.empty() ? "" : ",") + std::to_string(id.value);
    const raftkit::configuration* const now = node.members();
    if (now == nullptr || now->members.empty()) return;
    for (const raftkit::member& each : now->members)
        members += (members.empty() ? "" : ",") + std::to_string(each.id.value);
    if (named == members) return;
    lines().line(
        "--cluster lists nodes=%s, but the members are nodes=%s. --cluster defines the membership "
        "only at the first start; later it only supplies addresses. To add a member, start it with "
        "--join %s and ask the leader to add it",
        named.c_str(), members.c_str(), cluster_id_text(status().cluster).c_str());
}

// Each client about once a second, a few at a time: there may be thousands, and the others don't
// wait.
template <class Node, class Server, class Session>
void host<Node, Server, Session>::look_after_clients(raftkit::instant now) {
    const raftkit::duration passed = std::min(now - looked_after_, raftkit::seconds(1));
    auto due = static_cast<std::size_t>(static_cast<raftkit::u64>(passed.ns / 1000) *
                                        sessions_.size() / 1'000'000);
    if (due == 0 && passed < raftkit::seconds(1)) return;
    looked_after_ = now;
    for (; due > 0 && !sessions_.empty(); --due) {
        if (next_looked_after_ == 0) next_looked_after_ = sessions_.size();
        next_looked_after_ = std::min(next_looked_after_, sessions_.size()) - 1;
        Session& each = *sessions_[next_looked_after_];
        if (!each.link().still_trusted()) {
            each.end();
            continue;
        }
        if (std::exchange(each.active, false) || each.waits()) {
            each.idle_since = now;
            continue;
        }
        each.release_buffers();
        count_bytes(each);
        const auto limit = static_cast<raftkit::i64>(options_->idle_seconds);
        if (limit != 0 && now - each.idle_since >= raftkit::seconds(limit)) each.end();
    }
    if (memory_.should_release_buffers(now)) {
        each_session([&](Session& each) {
            each.release_buffers();
            count_bytes(each);
        });
    }
    if (memory_.over_limit_for(now, raftkit::seconds(5))) evict(now);
    memory_.trim_heap(now);
}

// Disconnects stalled clients, largest first, until half of the memory limit is free.
//
// The server itself stalls a client whose request or reply has to wait for memory. Such a client
// has no output to read, and is spared unless sending all output would not end the shortage, or the
// shortage has lasted for 15 seconds. Some output never drains, such as that of a stalled
// subscriber.
template <class Node, class Server, class Session>
void host<Node, Server, Session>::evict(raftkit::instant now) {
    raftkit::u64 held_without_output = 0;
    each_session([&](Session& each) {
        if (!each.has_output()) held_without_output += each.counted;
    });
    const bool deadlocked = held_without_output > options_->client_memory ||
                            memory_.over_limit_for(now, raftkit::seconds(15));
    std::vector<Session*> stalled;
    each_session([&](Session& each) {
        // `idle_since` is updated only once a second. `active` covers the time since then.
        if (each.active || now - each.idle_since < raftkit::seconds(3)) return;
        if (each.counted > idle_buffer_bytes_max && (each.has_output() || deadlocked))
            stalled.push_back(&each);
    });
    std::sort(stalled.begin(), stalled.end(), [](const Session* one, const Session* other) {
        return one->counted > other->counted;
    });
    raftkit::u64 count = 0;
    const raftkit::u64 largest = stalled.empty() ? 0 : stalled[0]->counted;
    for (Session* each : stalled) {
        if (memory_.bytes() <= options_->client_memory / 2) break;
        each->end();
        ++count;
    }
    if (count == 0) return;
    connections_evicted += count;
    lines().line(
        "clients disconnected=%llu, the largest held %llu bytes: these clients did not read their "
        "replies or complete their requests, and the client buffers exceeded --max-client-memory "
        "%llu. Make the clients "
        "request less at a time, or raise the limit",
        static_cast<unsigned long long>(count), static_cast<unsigned long long>(largest),
        static_cast<unsigned long long>(options_->client_memory));
}

// Servers whose clients must hear of it have leader_changed(from, to).
template <class Node, class Server, class Session>
void host<Node, Server, Session>::note_leader(raftkit::node_id now) {
    if (!now || now == leader_) return;
    const raftkit::node_id before = std::exchange(leader_, now);
    if constexpr (requires { server_->leader_changed(before, now); }) {
        if (before) server_->leader_changed(before, now);
    }
}

template <class Node, class Server, class Session>
void host<Node, Server, Session>::turn_end() {
    const raftkit::node_status now = status();
    // Members that start together wait for a moment, and one that joins passes through old lists of
    // members: neither is worth a warning.
    const bool waits = now.readiness == raftkit::node_readiness::state::not_added ||
                       now.awaits_founding || (now.waits_for_count != 0 && options_->join == 0);
    const bool held_up = waits && raftkit::monotonic_now() - begun_ > raftkit::seconds(1);
    if (held_up || waits_) waits_ = first_start_.look(now);
    if constexpr (requires(raftkit::node_id who) { server_->way_back_of(who); }) {
        const raftkit::node_id lost = view().take_wiped_member(options_->id);
        if (lost == now.self && now.role == raftkit::role_kind::leader && now.peer_count == 0) {
            lines().line(
                "this node leads a single-node cluster, but another node remembers it with a "
                "different data directory. This node may have lost its data and bootstrapped a "
                "second cluster. Stop this node, keep every data directory, and check which nodes "
                "have the data");
        } else if (lost == now.self && now.role == raftkit::role_kind::leader) {
            lines().line(
                "this node is the leader, so its data is valid: do not wipe it. The member that "
                "rejects this node has not yet learned that this node's data directory was "
                "replaced. Transfer leadership to a third member until the rejecting member has "
                "caught up");
        } else if (lost && !options_->heal) {
            lines().line("%s", server_->way_back_of(lost).c_str());
        }
        const bool member = !view().is_removed(node.members(), now, raftkit::monotonic_now());
        if (std::exchange(removed, !member) == member && !member)
            lines().line("%s", server_->removal_text().c_str());
    }
    if constexpr (requires(raftkit::node_id who) { server_->way_on_of(who); }) {
        const raftkit::node_id small = view().take_member_with_small_limit();
        if (small) lines().line("%s", server_->way_on_of(small).c_str());
    }
    const auto care = std::pair(now.care.waits_for, now.care.id);
    if (std::exchange(care_, care) != care && needs_operator(now.care))
        lines().line("%s", autopilot_text(now).c_str());
    serving = now.phase == raftkit::node_phase::serving;
    leading = now.role == raftkit::role_kind::leader;
    caught_up_after_start = now.caught_up_after_start;
    report_to_service_manager(now);
    note_leader(now.leader);
    if constexpr (requires { server_->after_iteration(now); }) server_->after_iteration(now);
    flushing_.swap(to_flush_);
    for (Session* each : flushing_) {
        if (!each->gone()) each->flush();
        each->flush_queued = false;  // what it could not send waits for its socket
    }
    flushing_.clear();
    for (std::vector<Session*>& some : left_) {
        for (Session* each : some) flush_later(*each);
        some.clear();
    }
    work_until_ = {};
    for (const std::unique_ptr<Session>& each : gone_) {
        channel& link = each->link();
        if (link.linger_bytes != 0)
            lingering_.add(calls_, link.release_socket(), link.linger_bytes);
    }
    gone_.clear();
    if (!parked_.empty() && !server_->busy() && !memory_.over_limit()) {
        unparking_.swap(parked_);
        for (Session* each : unparking_) {
            if (!each->gone()) each->unpark();
        }
        unparking_.clear();
    }
    const raftkit::instant clock = raftkit::monotonic_now();
    guard.auth.slots.evict_expired(clock);
    guard.tls.after_iteration();
    metrics_.after_iteration(clock);
    lingering_.after_iteration(clock);
    for (client_port& each : ports_) {
        if (!each.listening && clock >= accept_again_ && guard.auth.slots.can_admit(clock))
            listen(each, true);
    }
    look_after_clients(clock);
    commits.record(now.commit, clock);
    snapshots_.after_iteration();
}

}  // namespace serving
