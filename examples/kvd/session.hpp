#pragma once
// One client connection. Requests of a connection take effect in their order and are answered in
// it: writes may be under way together, reads too, but a read waits for the writes before it and a
// write for the reads before it. Requests may complete in any order, for example when an overloaded
// leader rejects one at once, so each reply waits in its request until the earlier ones have left.

#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <raftkit/io/poller.hpp>
#include <raftkit/io/socket.hpp>
#include <raftkit/port/operation.hpp>
#include <raftkit/remote/http/reader.hpp>
#include <raftkit/remote/http/response.hpp>
#include <serving/clients/client_sockets.hpp>
#include <serving/security/channel.hpp>
#include <serving/security/client_auth.hpp>

#include "addresses.hpp"
#include "commands.hpp"
#include "once_args.hpp"
#include "server.hpp"
#include "subscriptions.hpp"

namespace kvd {

namespace http = raftkit::remote::http;

inline constexpr const char* loading = "LOADING Redis is loading the dataset in memory";
std::string unknown_address(const server& here, raftkit::node_id leader);  // what to do about it

struct queued_command {
    const command_row* row = nullptr;
    std::vector<std::string> args;
};

inline std::vector<std::string_view> views(const std::vector<std::string>& args) {
    return {args.begin(), args.end()};
}

inline queued_command queue_of(const command_row& row, words args) {
    return {&row, {args.begin(), args.end()}};
}

// One request of a session; outlives it if the session goes first.
struct request : raftkit::any_member::read {
    enum class what_for : unsigned char {
        answered,
        write,
        read,
        snapshot,
        transfer,
        change,
        logged_read,
        once,
        once_begin,
        watch,
        every_group
    };

    bool in_log() const {
        return use == what_for::write || use == what_for::logged_read || use == what_for::watch;
    }

    session* owner = nullptr;  // null: its connection is gone
    server* host = nullptr;
    raft_group* group = nullptr;
    what_for use = what_for::answered;
    bool done = false;
    bool confirmed = false;  // a read that may be carried out now, or later
    bool transaction = false;
    int protocol = 2;
    unsigned slot = 0;
    raftkit::u64 bytes = 0;
    raftkit::u64 expected_reply_bytes = 0;  ///< The share of a write in the server's reply_window.
    std::string reply;
    std::vector<queued_command> commands;  // of a read
    growth appends;                        // of a write
    /// Set for a SCAN with --groups: the group that follows this one, or 0 if there is none.
    std::optional<raftkit::u64> scan_continues_in;
};

class session : public raftkit::watcher {
public:
    session(server& of, serving::channel link, raftkit::u64 id);
    session(session&&) = delete;
    ~session();
    static constexpr const char* when_full = "-ERR max number of clients reached\r\n";
    static constexpr const char* when_plain =
        "-ERR this port requires TLS (redis-cli --tls, rediss://)\r\n";

    // For the server: the socket is ready; a request finished; the turn ends.
    void on_ready(raftkit::u32 events);
    void finished();
    void flush();
    void process();  // as far as the input goes and nothing has to wait
    void unpark();   // there is room again
    void end() { leave(); }
    // For an answer, or for news. Who does not read its replies waits for nothing.
    bool waits() const {
        return !subscribed.empty() || asked_apart() ||
               (!requests_.empty() && !requests_.front()->confirmed);
    }
    void release_buffers();
    std::size_t held() const;
    bool has_output() const { return out_at_ < out_.size() || link_.has_unsent_output(); }
    bool active = true;
    raftkit::u64 counted = 0;  // both the server's
    raftkit::instant idle_since = raftkit::monotonic_now();
    void leader_changed(raftkit::node_id from, raftkit::node_id to);
    bool gone() const { return gone_; }
    bool flush_queued = false;  // the server's
    raftkit::u64 id() const { return id_; }
    serving::channel& link() { return link_; }
    serving::client_auth who;

    // For local commands.
    server& host() { return *server_; }
    // Where this client reaches a member; if that is not known, "?" and port 0.
    address address_of(raftkit::node_id member) const;
    std::string own_port() const;  // on which this node listens
    /// Returns the error that redirects the client to `leader`, or says why it cannot.
    std::string moved(const raft_group& group, raftkit::node_id leader, unsigned slot) const;
    /// Returns the group of the current command. With --groups, the command must select it first.
    raft_group& group() const { return *group_; }
    void select_group(raftkit::u64 number) { group_ = &server_->group(number); }
    /// The number in "RAFT <group> <subcommand>", or empty. Valid during that command.
    std::string_view group_argument;
    reply_writer answer();  // the reply of the current command; call once
    int protocol = 2;
    bool readonly = false;
    std::string name;
    subscriptions subscribed;
    void close_after_replies() { closing_ = true; }
    void reset();
    bool in_transaction() const { return transaction_; }
    void begin_transaction();
    void drop_transaction();
    void run_transaction();
    // Answers WRONGPASS, or calls `on_success`. Commands behind it wait.
    void log_in(std::string_view user, std::string_view password, std::function<void()> on_success);
    void begin_reload();
    void begin_snapshot();
    void begin_snapshots();  ///< Takes a snapshot of every group.
    void begin_transfer(raftkit::node_id to);
    void begin_raise();
    void begin_once_session();
    void begin_replacement(raftkit::node_id gone, raftkit::node_id fresh, std::string at);
    void begin_change(raftkit::configuration next, bool force);

private:
    enum class flow : unsigned char { on, wait };

    void take_input();
    bool waits_for_window() const { return window_wait_began_ != raftkit::never; }
    void begin_window_wait();
    void end_window_wait();
    flow dispatch(words args);
    bool permits(const command_row& row, words args);
    bool asked_apart() const { return who.is_checking_password() || reloading_ != nullptr; }
    bool switch_to_http();
    bool take_http_event();
    void send_http_response(const http::response& content);
    flow dispatch_data(const command_row& row, words args);
    flow dispatch_once(words args);
    struct once_form {
        bool exec = false, settles = false, in_order = false;
    };
    void start_once(const once_args& line, const command_row* row, once_form how);
    flow dispatch_local(const command_row& row, words args);
    bool exec_waits();

    // These functions are used only with --groups (routing.cpp and every_group.cpp).
    flow dispatch_sharded(words args);
    std::string route(const command_row& row, words args);
    std::string pin_group();
    std::string route_in_transaction(const command_row& row, words args);
    std::string route_once(words args, once_args& into);
    std::string check_once_group(const command_row* row, words command);
    bool waits_for_leader(const raft_group& group);
    flow dispatch_keyless(const command_row& row, words args);
    flow start_scan(const command_row& row, words args, std::span<raft_group* const> led);
    static void rewrite_scan_cursor(request& scan);

    /// Returns true if a command of version 1 should wait, because an agreement may be imminent.
    bool waits_for_agreement();
    /// Returns the error for a command that the cluster has not enabled yet, or else "".
    std::string agreement_error(const command_row& row, words args) const;
    bool transaction_needs_agreement() const;
    flow start_watch(const command_row& row, words args);
    void complete_watch(std::string& reply);
    void release_watches();
    bool needs_current_time(const command_row& row, words args) const;
    std::string transaction_error(const std::vector<queued_command>& commands);
    std::string write_once_entry(const std::vector<queued_command>& commands, bool transaction,
                                 growth& appends);
    void queue_in_transaction(const command_row* row, words args);
    flow start_write(request::what_for use, std::vector<queued_command>* commands,
                     const command_row* row, words args);
    flow start_read(std::vector<queued_command> commands, bool transaction);
    std::string refusal(const command_row& row, words args) const;
    // `anywhere`: also on a follower, for what that passes on.
    std::string growth_refusal(const command_row& row, words args, bool anywhere = false) const;
    void will_append(growth& by, const command_row& row, words args);
    raftkit::u64 returned_bytes(const command_row& row, words args, raftkit::u64 written) const;
    /// Returns an upper bound on the stored values in the reply to a command proposed now.
    raftkit::u64 expected_reply_bytes(const command_row& row, words args) const {
        return returned_bytes(row, args, 0);
    }
    raftkit::u64 expected_reply_bytes(const std::vector<queued_command>& commands) const;
    /// Returns true, and parks the session, if a write with such a reply cannot be proposed yet.
    bool waits_for_reply_memory(raftkit::u64 bytes);
    /// Returns the deadline of the current command, whose wait for the write window counts.
    raftkit::instant write_deadline() const { return server_->deadline() - window_wait_; }
    const request* newest_under_way() const;
    bool follows_write() const;
    request& add_request(request::what_for use);
    void fail(std::string_view text);
    bool carry_out(request& read);  // false: there is no room for its reply now
    bool full() const;              // its client reads too slowly: nothing more is answered for now
    void finish_head();
    bool send_out();
    void update_interest(bool flush_follows);
    void leave();
    bool idle() const;  // all that it asked is answered, and the answers have left
    bool ignores_redirects();
    bool no_room() const {
        return server_->busy() || (server_->crowded() && held() > serving::idle_buffer_bytes_max);
    }

    server* server_;
    raft_group* group_;
    raft_group* pinned_group_;  // the group of the watches and of the transaction
    serving::channel link_;
    raftkit::u64 id_;
    request_parser parser_;
    std::deque<request*> requests_;  // oldest first
    std::string out_;
    std::size_t out_at_ = 0;
    raftkit::u32 interest_ = raftkit::poll_in;
    bool closing_ = false, gone_ = false, parsed_ = false, processing_ = false,
         end_of_input_ = false, parked_ = false, sent_away_ = false, held_back_ = false;
    // When input began to wait because the write window was full, or else `never`.
    raftkit::instant window_wait_began_ = raftkit::never;
    raftkit::duration window_wait_{};   // How long the current command has waited for the window.
    raftkit::instant redirected_at_{};  // for the first time in the last minute
    bool transaction_ = false, transaction_failed_ = false;
    bool transaction_has_keys_ = false;  // It is maintained only with --groups.
    std::vector<queued_command> transaction_commands_;
    std::size_t transaction_bytes_ = 0;  // as a log entry
    unsigned logged_reads_ = 0;          // under way
    std::size_t reply_bytes_ = 0;        // of those that wait for their turn
    watch_list watches_;
    bool watch_in_progress_ = false;
    entry_writer entry_;
    once_key last_once_;
    once_sequence once_run_;
    std::unique_ptr<http::reader<>> http_;  // Null while the client speaks RESP.
    bool http_deferred_ = false;  // Pipelined requests wait for the next event-loop iteration.
    std::shared_ptr<bool> reloading_;
};

}  // namespace kvd
