#pragma once
// One sqlited: a node of the kit whose state is a SQLite database, and the threads around it.
//
//   loop: sockets, consensus      applier: entries, one after the other      readers: queries,
//   backups
//
// What a request needs of another thread is asked for here; `then` always comes back on the loop.

#include <array>
#include <deque>
#include <exception>
#include <functional>
#include <future>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include <raftkit/node/status.hpp>
#include <raftkit/remote/monitoring/overview.hpp>
#include <raftkit/remote/monitoring/readiness.hpp>
#include <raftkit/server_tools.hpp>
#include <raftkit/snapshot/opened_snapshot.hpp>
#include <raftkit/snapshot/store/file.hpp>
#include <serving/clients/write_window.hpp>
#include <serving/security/channel.hpp>
#include <serving/security/client_auth.hpp>

#include "database.hpp"
#include "host_checksums.hpp"
#include "options.hpp"

namespace sqlited {

namespace monitoring = raftkit::remote::monitoring;

class forwarder;
class session;

class server {
public:
    explicit server(const options& values);
    server(server&&) = delete;
    ~server();

    // For main: exit codes.
    int open();
    int run();
    void ask_to_stop() noexcept;

    // Through the log. The reply is the machine's, if there is no error.
    using answered = std::function<void(raftkit::error, std::string reply)>;
    // What is not answered in time is answered as unknown, and still under way.
    void propose(const std::string& entry, raftkit::duration patience, answered then);
    /// Repeats discard_upload() after a pause, once this node leads. Event loop only.
    void discard_later(raftkit::u64 upload);
    /// Returns whether this node knows that the cluster has agreed on `command_version`.
    bool has_agreed_on(u32 command_version);
    void confirm_leader(answered then);  // a round with the majority
    void change_members(raftkit::configuration next, bool force, answered then);
    void replace_member(raftkit::node_id gone, raftkit::node_id fresh, std::string address,
                        answered then);
    /// Returns why this node cannot found its cluster, or nothing if it now will.
    std::string found_cluster();
    void raise_level(answered then);
    void transfer(raftkit::node_id to, answered then);  // {}: to the follower that has most
    using opened = raftkit::opened_snapshot<raftkit::file_snapshots>;
    void snapshot(raftkit::u64 trailing, std::function<void(raftkit::error, opened&)> then);

    /// Has every member compute its digest at one log index, and publishes this node's digest to
    /// them. `then` receives this node's result. Fails with `busy` while another call is pending.
    using compared = std::function<void(raftkit::error, const comparison&)>;
    void compare(compared then);
    /// Returns the newest comparison in which this process took part.
    const comparison& last_comparison() const { return comparison_; }

    /// Runs `work` on a reader thread. `then` receives the exception that `work` threw, or null.
    using after_work = std::function<void(const std::exception_ptr&)>;
    void read_apart(std::function<void()> work, after_work then);
    // The same for what is quick, and must not wait behind somebody's long query.
    void look_apart(std::function<void()> work, after_work then);
    /// Works as read_apart(), but calls `then` without running `work` if the readers are too busy
    /// to finish it by `deadline`.
    void run_query(raftkit::instant deadline, std::function<void()> work, after_work then);
    /// Returns the number of queries that run_query() has rejected.
    raftkit::u64 rejected_queries() const { return rejected_queries_; }

    const options& values() const { return options_; }
    const std::vector<std::string>& names();  // by which browsers may ask
    const host_checksums& results() const { return results_; }
    const database& data() const;
    raftkit::node_status status() const;
    /// Returns the answer for /readyz, as the library computes it.
    monitoring::readiness_report readiness() const;
    std::string metrics() const;
    monitoring::overview overview(const serving::channel& asks) const;  // for one of its clients
    const raftkit::configuration* members() const;
    // For one of its clients; empty: not known.
    std::string client_address(raftkit::node_id of, const serving::channel& asks) const;
    std::string peer_address(raftkit::node_id of) const;
    // --client-peers and --tls-client-peers from now on, both or neither; why not, or empty.
    struct client_lists {
        std::string plain, tls;  // one may be empty: it stays
    };
    std::string change_client_peers(const client_lists& next);
    std::vector<std::pair<std::string, std::string>> protection() const;  // names and values
    void reload(std::function<void(const std::string& why_not)> then);    // certificates and users
    forwarder& to_leader();
    /// Writes a warning to the log and to the status page.
    void warn(const std::string& text);
    // Advice for the log: a member has lost its data directory; this node is no member any more.
    std::string way_back_of(raftkit::node_id lost) const;
    std::string removal_text() const;
    bool removed() const;
    /// Returns whether this node started without data and has not caught up with a leader yet.
    bool awaits_first_copy() const;
    bool leading() const;
    bool is_silent(raftkit::node_id member) const;  // as far as this node can tell

    /// The host calls this after each event-loop iteration.
    void after_iteration(const raftkit::node_status& now);

    // For sessions; above `busy` they read no more.
    serving::auth_state& door();
    void change(session& who, raftkit::u32 events);
    void flush_later(session& who);
    void forget(session& who);
    bool busy() const;
    bool has_time();          // in this turn of the loop
    void park(session& who);  // until it is not busy
    void count_bytes(session& who);

private:
    static constexpr std::size_t reader_count = 4;

    struct host;
    struct back_on_loop;
    struct proposed;
    template <class Operation>
    struct ordered;
    struct asked_snapshot;
    struct alarm;
    void on_loop(std::function<void()> what);
    void run_on(std::size_t reader, std::function<void()> work, after_work then);
    void start_reads();
    void record_comparison(const comparison& now);
    void wait_for(proposed& asked, raftkit::duration patience);
    void set_alarm();
    void ring();
    bool stopping() const;

    options options_;
    host_checksums results_;
    std::future<std::string> own_name_;  // invalid: it is among the names
    serving::write_window writes_;
    std::array<bool, reader_count> is_reading_{};
    std::deque<std::pair<std::function<void()>, after_work>> reads_;  // These wait for a reader.
    raftkit::server_tools::queue_admission queries_{reader_count};
    raftkit::u64 rejected_queries_ = 0;
    std::multimap<raftkit::instant, proposed*> waiting_;  // by when they are late
    bool alarm_set_ = false;
    bool was_corrupt_ = false;
    u32 agreed_commands_ = 0;
    raftkit::u64 cleaned_term_ = 0;  // The last term in which abandoned uploads were looked for.
    raftkit::instant retry_cleanup_at_{};
    std::vector<raftkit::u64> undiscarded_;  // The uploads whose discarding has failed.
    comparison comparison_;
    raftkit::u64 divergences_ = 0;  // Comparisons that found a difference on this node.
    raftkit::u64 pending_comparison_id_ = 0;
    compared pending_comparison_;  // Null unless compare() waits for this node's digest.
    comparer comparer_;            // Declared before host_, whose state machine refers to it.
    std::unique_ptr<host> host_;
};

}  // namespace sqlited
