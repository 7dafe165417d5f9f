#pragma once
// One kvd process: its Raft groups, its clients, and the functions that sessions and commands call.
// Everything except ask_to_stop() runs on the event loop.

#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include <raftkit/io/clock.hpp>
#include <serving/clients/write_window.hpp>
#include <serving/security/client_auth.hpp>
#include <serving/status/commit_history.hpp>

#include "backend.hpp"
#include "growth.hpp"
#include "reply_window.hpp"

namespace kvd {

class server {
public:
    explicit server(options values);
    server(server&&) = delete;
    ~server();

    /// Opens the data directory and the ports. Returns 0, or else prints the reason and returns the
    /// exit code.
    int open();
    /// Serves clients until the server stops, and returns the exit code.
    int run();
    /// Starts a shutdown. It may be called from a signal handler.
    void ask_to_stop() noexcept;
    /// Starts a shutdown, and names `command` as its cause in the log.
    void stop_by(const char* command);

    const options& values() const { return options_; }
    /// Returns true if the server runs with --groups.
    bool is_sharded() const { return options_.groups != 0; }
    const slot_map& slots() const { return slots_; }
    /// Returns the group `number`, with up-to-date fields. Without --groups, the only group is 1.
    raft_group& group(raftkit::u64 number);
    /// Returns all groups, with up-to-date fields.
    std::span<raft_group* const> groups();
    /// Returns the size of the keys and values in all groups, for --max-memory. With --groups, the
    /// size is measured once per event-loop iteration.
    raftkit::u64 stored_bytes();

    // The backend calls these functions. serving::host does so only without --groups.
    void leader_changed(raftkit::node_id from, raftkit::node_id to);
    void after_iteration(const raftkit::node_status& now);
    void set_removed(bool removed) { groups_.front()->removed = removed; }
    std::string way_back_of(raftkit::node_id lost) const { return way_back_of(lost, *groups_[0]); }
    std::string removal_text() const { return removal_text(*groups_[0]); }
    /// Marks the fields of all groups as out of date. Call it after polling the groups.
    void groups_polled() {
        ++polls_;
        stored_bytes_.reset();
    }

    /// Returns the advice for a member of `group` that has lost its data directory.
    std::string way_back_of(raftkit::node_id lost, const raft_group& group) const;
    /// Returns the advice for a member of an earlier version that has a lower limit for values.
    std::string way_on_of(raftkit::node_id small) const;
    /// Returns the advice for this node after it was removed from `group`.
    std::string removal_text(const raft_group& group) const;

    std::string metrics() const { return backend_->metrics(); }
    monitoring::overview overview(const serving::channel& asks) const {
        return backend_->overview(asks);
    }
    monitoring::readiness_report readiness() const { return backend_->readiness(); }
    std::vector<std::pair<std::string, std::string>> protection() const {
        return backend_->protection();
    }
    serving::auth_state& door();
    void reload(std::function<void(const std::string& why)> then);
    /// Returns why this node cannot bootstrap its cluster, or "" if it now will.
    std::string found_cluster() { return backend_->found_cluster(); }
    /// Returns the deadline of a request that starts now.
    raftkit::instant deadline() const { return raftkit::monotonic_now() + options_.request; }
    /// Returns how long ago the first entry after `match` was committed, or 0 if there is none.
    /// Only a server without --groups records this.
    raftkit::duration lag_of(raftkit::index_t match) const {
        return commits_.lag_of(match, raftkit::monotonic_now());
    }

    /// Returns the ids of this node and of the members of all groups, in ascending order.
    std::vector<raftkit::node_id> node_ids() const;
    /// Returns true if the node `id` is disconnected or does not respond.
    bool is_silent(raftkit::node_id id) const { return backend_->is_silent(id); }
    /// Returns the address at which other nodes reach `member`, or "" if it is unknown.
    std::string peer_address(raftkit::node_id member) const;
    /// Returns the address at which the client `asks` can reach `member`, or "" if it is unknown.
    std::string client_address(raftkit::node_id member, const serving::channel& asks) const {
        return backend_->client_address(member, asks);
    }
    /// Replaces --client-peers or --tls-client-peers. Returns an error message or "".
    std::string change_client_peers(const std::string& list, bool tls);

    raftkit::u64 connections() const;
    raftkit::u64 connections_seen() const;
    raftkit::u64 connections_refused() const;
    raftkit::u64 connections_evicted() const;
    int clients_max() const;
    raftkit::u64 client_bytes() const;
    /// Returns the average since the previous measurement, which is at least a second old.
    raftkit::u64 commands_per_second();

    // These functions call their counterparts in serving::frontend.
    void change(session& who, raftkit::u32 events);
    void flush_later(session& who);
    void forget(session& who);
    bool has_time();
    void next_turn(session& who, bool served);
    void park(session& who);
    void count_bytes(session& who);
    /// Returns true while too many writes are in progress to accept more.
    bool busy() const { return writes.is_full(); }
    /// Returns true while the clients' buffers exceed --max-client-memory.
    bool crowded() const;

    const raftkit::instant begun = raftkit::monotonic_now();
    raftkit::u64 commands_seen = 0;
    serving::write_window writes;
    reply_window replies;
    growing_values growing;

private:
    options options_;
    slot_map slots_;
    std::unique_ptr<backend> backend_;
    serving::frontend<server, session>* clients_ = nullptr;
    std::vector<raft_group*> groups_;
    // A group's fields are updated on first use after each poll, so that an event-loop iteration
    // does no work for idle groups. `updated_at_` holds the value of `polls_` at that update.
    std::vector<raftkit::u64> updated_at_;
    raftkit::u64 polls_ = 0;
    std::optional<raftkit::u64> stored_bytes_;
    serving::commit_history commits_;
    raftkit::instant rate_from_ = begun;
    raftkit::u64 rate_ = 0, rate_counted_ = 0;
};

}  // namespace kvd
