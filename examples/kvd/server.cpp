#include "server.hpp"

#include <algorithm>

#include <raftkit/exactly_once.hpp>
#include <raftkit/snapshot/store/chained.hpp>
#include <raftkit/timers.hpp>
#include <serving/host.hpp>
#include <serving/member_changes.hpp>

#include "session.hpp"

namespace kvd {

namespace {

using serving_host =
    serving::host<serving::node_of<raftkit::exactly_once<keyspace>, serving::policies,
                                   raftkit::chained<raftkit::file_snapshots>>,
                  server, session>;

// All members share it, so that a SCAN may go on after a change of leader.
raftkit::u64 map_seed(const options& of) {
    raftkit::digest128_builder digest;
    digest.update(raftkit::as_bytes("kvd " + of.cluster_name));
    return digest.finish()[0];
}

// Larger than a value, a transaction or an MSET may be together with its lengths.
raftkit::u64 command_bytes(const options& of) { return of.value_bytes_max + (1u << 20); }

}  // namespace

struct server::host : serving_host {
    host(server& of, const options& values)
        : serving_host(of, program.name, values, command_bytes(values), keyspace(map_seed(values)),
                       {}) {}
};

server::server(const options& values) : options_(values) {}
server::~server() = default;

int server::open() {
    // Also of the threads that are begun below. Without it: smaller groups, and more of them.
    (void)raftkit::use_batch_scheduling();
    host_ = std::make_unique<host>(*this, options_);
    const int exit_code = host_->open();
    cluster_id_ = status().cluster;
    return exit_code;
}

int server::run() { return host_->run(); }
void server::ask_to_stop() noexcept { host_->ask_to_stop(); }
void server::stop_by(const char* whom) {
    host_->stopped_by = whom;
    host_->ask_to_stop();
}
void server::leader_changed(raftkit::node_id from, raftkit::node_id to) {
    host_->each_session([&](session& each) { each.leader_changed(from, to); });
}
std::string server::way_back_of(raftkit::node_id lost) const {
    const std::string id = std::to_string(lost.value);
    const std::string cluster = serving::cluster_id_text(status().cluster);
    return "to bring node " + id + " back without its data, send the leader RAFT REMOVE " + id +
           ". Only after the removal has succeeded, start node " + id +
           " with a new --data and --join " + cluster + ", then send " +
           options_.add_and_promote(id, host_->peer_address(lost)) +
           ". If there is no leader, keep every data directory and start the missing members";
}
std::string server::way_on_of(raftkit::node_id small) const {
    return "node " + std::to_string(small.value) +
           " cannot receive the largest values that this node accepts: upgrade it to this version, "
           "or restart it with --value-bytes-max " +
           std::to_string(options_.value_bytes_max);
}
std::string server::removal_text() const {
    const std::string id = std::to_string(options_.id.value);
    return "node " + id + " was removed from the cluster, whose members are " + member_ids() +
           ": stop this node, or add it again by sending RAFT ADD " + id + " " +
           host_->peer_address(options_.id) + " to the leader, and RAFT PROMOTE " + id +
           " when it has caught up";
}
bool server::removed() const { return host_->removed; }
bool server::serving() const { return host_->serving; }
bool server::caught_up_after_start() const { return host_->caught_up_after_start; }
raftkit::node_id server::last_leader() const { return host_->last_leader(); }
bool server::leading() const { return host_->leading; }
serving::readiness_report server::readiness() const { return host_->readiness(); }
serving::auth_state& server::door() { return host_->guard.auth; }
void server::reload(std::function<void(const std::string& why)> then) {
    host_->guard.reload(std::move(then));
}
std::vector<std::pair<std::string, std::string>> server::protection() const {
    return host_->guard.status_fields(host_->node.transport());
}
raftkit::u64 server::connections() const { return host_->connections(); }
raftkit::u64 server::connections_seen() const { return host_->connections_seen; }
raftkit::u64 server::connections_refused() const { return host_->connections_refused; }
raftkit::u64 server::connections_evicted() const { return host_->connections_evicted; }
int server::clients_max() const { return host_->clients_max(); }
std::string server::metrics() const { return host_->metrics(); }
serving::overview server::overview(const serving::channel& asks) const {
    return host_->overview_for(asks);
}
raftkit::node_status server::status() const { return host_->status(); }

raftkit::u64 server::commands_per_second() {
    const raftkit::instant now = raftkit::monotonic_now();
    const raftkit::duration passed = now - rate_from_;
    if (passed < raftkit::seconds(1)) return rate_;
    const auto milliseconds = static_cast<raftkit::u64>(passed.ns / 1'000'000);
    rate_ = (commands_seen - std::exchange(rate_counted_, commands_seen)) * 1000 / milliseconds;
    rate_from_ = now;
    return rate_;
}

const keyspace& server::data() const { return host_->node.machine(); }
void server::run_read(const command_row& row, words args, reply_writer& reply) const {
    data().run(row, args, reply, host_->node.machine().timer_state().now);
}
bool server::has_agreed() const {
    has_agreed_ = has_agreed_ || status().commands >= keyspace::commands;
    return has_agreed_;
}
raftkit::instant server::deadline() const { return raftkit::monotonic_now() + options_.request; }
void server::propose(raftkit::byte_span entry, raftkit::operation& done) {
    host_->node.propose(entry, done);
}
void server::propose_once(raftkit::any_member::write& done) { host_->node.propose_once(done); }
raftkit::instant server::latest_until() const { return host_->node.machine().latest_until(); }
raftkit::u64 server::once_sessions() const { return host_->node.machine().requests().sessions(); }
raftkit::u64 server::once_bytes() const { return host_->node.machine().requests().bytes(); }
void server::replace_member(raftkit::member_care::replacement& done) {
    host_->node.replace_member(done);
}
void server::read(raftkit::operation& done) { host_->node.read(done); }
void server::read_anywhere(raftkit::any_member::read& done) { host_->node.read_anywhere(done); }
void server::snapshot(raftkit::snapshot_ticket& done) { host_->node.snapshot_now(done); }
void server::transfer(raftkit::leadership_transfer& done) { host_->node.transfer(done); }
std::string server::found_cluster() { return host_->found_cluster(); }
void server::raise_level(raftkit::operation& done) { host_->node.raise_level(done); }
void server::change_members(raftkit::membership_change& done) { host_->node.change_members(done); }
const raftkit::configuration* server::membership() const { return host_->node.members(); }

std::vector<std::pair<raftkit::node_id, std::string>> server::members() const {
    std::vector<std::pair<raftkit::node_id, std::string>> made;
    const raftkit::configuration* now = membership();
    if (now == nullptr) return made;
    for (const raftkit::member& each : now->members) {
        made.emplace_back(each.id, each.role == raftkit::member_role::voter ? "voter" : "learner");
    }
    return made;
}

std::string server::member_ids() const {
    return membership() != nullptr ? serving::member_ids(*membership()) : "";
}

std::size_t server::voters() const {
    const auto all = members();
    return static_cast<std::size_t>(std::count_if(
        all.begin(), all.end(), [](const auto& each) { return each.second == "voter"; }));
}

bool server::is_silent(raftkit::node_id member) const {
    return host_->view().is_unresponsive(member, status());
}

raftkit::duration server::lag_of(raftkit::index_t match) const {
    return host_->commits.lag_of(match, raftkit::monotonic_now());
}

raftkit::u64 server::match_of(raftkit::node_id member) const {
    const raftkit::node_status now = status();
    for (raftkit::u32 at = 0; at < now.peer_count; ++at) {
        if (now.peers[at].id == member) return now.peers[at].match.value;
    }
    return member == now.self ? now.applied.value : 0;
}

raftkit::duration server::since_leader_changed() const {
    return host_->view().since_leader_changed();
}

std::string server::peer_address(raftkit::node_id of) const { return host_->peer_address(of); }
std::string server::client_address(raftkit::node_id of, const serving::channel& asks) const {
    return host_->client_address(of, asks);
}
std::string server::change_client_peers(const std::string& list, bool tls) {
    std::string why = tls ? serving::change_tls_client_peers(options_, list)
                          : serving::change_client_peers(options_, list);
    if (why.empty()) host_->announce_client_addresses();
    return why;
}

bool server::crowded() const { return host_->memory().over_limit(); }
void server::park(session& who) { host_->park(who); }
void server::count_bytes(session& who) { host_->count_bytes(who); }
raftkit::u64 server::client_bytes() const { return host_->memory().bytes(); }

bool server::has_time() { return host_->has_time(); }
void server::next_turn(session& who, bool served) { host_->next_turn(who, served); }
void server::change(session& who, raftkit::u32 events) { (void)host_->loop.change(who, events); }
void server::flush_later(session& who) { host_->flush_later(who); }
void server::forget(session& who) { host_->forget(who); }

}  // namespace kvd
