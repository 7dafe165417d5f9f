#pragma once
// One kvd: a node of the kit, its clients' sockets on the node's own loop, and what both need of
// each other. Everything here runs on the loop thread.

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <raftkit/io/clock.hpp>
#include <raftkit/io/poller.hpp>
#include <raftkit/io/socket.hpp>
#include <raftkit/node/status.hpp>
#include <raftkit/port/operation.hpp>
#include <serving/channel.hpp>
#include <serving/client_auth.hpp>
#include <serving/overview.hpp>
#include <serving/readiness.hpp>
#include <serving/write_window.hpp>

#include "growth.hpp"
#include "keyspace.hpp"
#include "options.hpp"

namespace kvd {

class session;

class server {
public:
    explicit server(const options& values);
    server(server&&) = delete;
    ~server();

    // Opens the data directory and both ports. The error's message was printed; the value is the
    // exit code.
    int open();
    // Serves until somebody asks to stop; returns the exit code.
    int run();
    // From a signal handler: hand over, save, leave. From a command: the log says which one.
    void ask_to_stop() noexcept;
    void stop_by(const char* command);

    void leader_changed(raftkit::node_id from, raftkit::node_id to);

    // For sessions and commands.
    const options& values() const { return options_; }
    raftkit::node_status status() const;
    raftkit::u64 cluster_id() const { return cluster_id_; }
    // For the log, when a member has lost its data directory.
    std::string way_back_of(raftkit::node_id lost) const;
    // And when one of an earlier version has a lower limit for values.
    std::string way_on_of(raftkit::node_id small) const;
    // And when this node is no member any more, also for its clients.
    std::string removal_text() const;
    bool removed() const;
    std::string metrics() const;                                     // as Prometheus reads them
    serving::overview overview(const serving::channel& asks) const;  // for one of its clients
    bool serving() const;
    /// Returns false while a stale read could return older data than before the last restart.
    bool caught_up_after_start() const;
    bool leading() const;
    /// Returns the most recent leader that this process has known, or 0.
    raftkit::node_id last_leader() const;
    serving::readiness_report readiness() const;
    serving::auth_state& door();
    void reload(std::function<void(const std::string& why)> then);
    std::vector<std::pair<std::string, std::string>> protection() const;
    const keyspace& data() const;
    /// Executes a command that changes nothing on this node's state, at the replicated time.
    void run_read(const command_row& row, words args, reply_writer& reply) const;
    /// Returns true if the cluster has agreed on the command version of this software.
    bool has_agreed() const;
    raftkit::instant deadline() const;
    void propose(raftkit::byte_span entry, raftkit::operation& done);
    void propose_once(raftkit::any_member::write& done);
    raftkit::instant latest_until() const;
    raftkit::u64 once_sessions() const;
    raftkit::u64 once_bytes() const;
    void replace_member(raftkit::member_care::replacement& done);
    void read(raftkit::operation& done);
    void read_anywhere(raftkit::any_member::read& done);
    void snapshot(raftkit::snapshot_ticket& done);
    void transfer(raftkit::leadership_transfer& done);
    /// Returns why this node cannot found its cluster, or nothing if it now will.
    std::string found_cluster();
    void raise_level(raftkit::operation& done);
    void change_members(raftkit::membership_change& done);
    const raftkit::configuration* membership() const;  // null: none is known yet
    std::vector<std::pair<raftkit::node_id, std::string>> members() const;  // id, role
    std::string member_ids() const;                                         // 1,2,3
    std::size_t voters() const;
    bool is_silent(raftkit::node_id member) const;
    /// Returns how long ago the first entry after `match` was committed, or 0 if there is none.
    raftkit::duration lag_of(raftkit::index_t match) const;
    raftkit::u64 match_of(
        raftkit::node_id member) const;              // what it has of the log, as far as known
    raftkit::duration since_leader_changed() const;  // or since there is none
    std::string peer_address(raftkit::node_id of) const;
    // For one of its clients; empty: not known.
    std::string client_address(raftkit::node_id of, const serving::channel& asks) const;
    // --client-peers or --tls-client-peers from now on; why not, or empty.
    std::string change_client_peers(const std::string& list, bool tls);
    raftkit::u64 connections() const;
    raftkit::u64 connections_seen() const;
    raftkit::u64 connections_refused() const;
    raftkit::u64 connections_evicted() const;
    int clients_max() const;
    raftkit::u64 commands_seen = 0;
    raftkit::u64 commands_per_second();  // since somebody asked last, a second ago at least
    const raftkit::instant begun = raftkit::monotonic_now();

    // Sockets. A session that wants to write says so once a turn.
    void change(session& who, raftkit::u32 events);
    void flush_later(session& who);
    void forget(session& who);

    serving::write_window writes;
    // For work that may take long, before each piece of it. Whoever has some left says so, and
    // whether anything was done for him: the others come first then.
    bool has_time();
    void next_turn(session& who, bool served);
    bool busy() const { return writes.is_full(); }
    // All clients together hold too much: what is large waits until some have read.
    bool crowded() const;
    void park(session& who);  // until there is room
    void count_bytes(session& who);
    raftkit::u64 client_bytes() const;
    growing_values growing;

private:
    struct host;

    options options_;
    std::unique_ptr<host> host_;
    raftkit::instant rate_from_ = begun;
    raftkit::u64 rate_ = 0, rate_counted_ = 0, cluster_id_ = 0;
    mutable bool has_agreed_ = false;  // An agreement is permanent, so has_agreed() caches it.
};

}  // namespace kvd
