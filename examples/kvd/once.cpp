// Implements ONCE, which executes a write at most once, however often and to whichever node it is
// sent.

#include <memory>

#include <raftkit/base/error_text.hpp>

#include "data_commands.hpp"
#include "local_commands.hpp"
#include "session.hpp"

namespace kvd {

namespace {

using raftkit::errc;

struct once_request : raftkit::any_member::write {
    request* client_request = nullptr;
    once_key id;
    std::string entry;
    // The error for a request that this node rejected. The client receives it only if no earlier
    // attempt of the request was executed.
    std::string rejection;
};

// Returns the error reply for a failure that is specific to ONCE. Returns "" for any other failure,
// which the caller reports like that of an ordinary write.
std::string once_error_text(const once_request& op, raftkit::error why) {
    const auto cause = static_cast<errc>(why.detail);
    if (why.code == errc::stale_session && !op.rejection.empty()) return op.rejection;
    if (why.code == errc::stale_session) {
        return "NEVER the request was not executed and never will be, because SETTLE cancelled it "
               "or its session expired. To execute the command, send it in a new session";
    }
    if (why.code == errc::reply_lost) return "EXECUTED " + to_string(why);
    if (why.code == errc::outcome_unknown && cause == errc::stale_session)
        return "FORGOTTEN " + to_string(why);
    if (why.code == errc::busy && !op.client_request->group->status().keyed) {
        return "ERR ONCE needs feature level 2: when every member runs this version, send " +
               op.client_request->group->raft_command() +
               " LEVEL 2. Nodes of version 0.1 cannot be members afterwards";
    }
    if (why.code == errc::busy) return "TRYAGAIN " + to_string(why);
    return {};
}

void complete_once(raftkit::operation& self, raftkit::error why,
                   raftkit::byte_span reply) noexcept {
    const std::unique_ptr<once_request> done(static_cast<once_request*>(&self));
    request& req = *done->client_request;
    const std::string text = why ? once_error_text(*done, why) : std::string();
    if (text.empty()) return req.finish(req, why, reply);
    std::string answer;
    reply_writer(answer, req.protocol).error(text);
    req.finish(req, {}, raftkit::as_bytes(answer));
}

struct begin_request : raftkit::any_member::read {
    request* client_request = nullptr;
};

void complete_once_begin(raftkit::operation& self, raftkit::error why,
                         raftkit::byte_span) noexcept {
    const std::unique_ptr<begin_request> done(static_cast<begin_request*>(&self));
    request& req = *done->client_request;
    if (why && why.code != errc::busy) return req.finish(req, why, {});
    std::string answer;
    reply_writer reply(answer, req.protocol);
    if (why) {
        reply.error("TRYAGAIN " + to_string(why));
    } else {
        reply.bulk(once_session_name(req.group->cluster_id, req.group->latest_until(),
                                     raftkit::os_random(), raftkit::os_random(),
                                     req.group->number));
    }
    req.finish(req, {}, raftkit::as_bytes(answer));
}

std::string check_once_command(words command) {
    const command_row* row = find_command(command[0]);
    if (row == nullptr) return unknown_command(command);
    if (!arity_fits(*row, command.size())) return wrong_arity(row->name);
    if ((row->flags & write_flag) != 0) return syntax_error(variant_for(*row, command), command);
    return "ERR ONCE accepts only a write command, EXEC or SETTLE: send '" + lower(command[0]) +
           "' without ONCE";
}

}  // namespace

void do_once(session& self, words args) {
    const bool sharded = self.host().is_sharded();
    if (same_text(args[1], "help")) {
        const char* const lines[] = {
            sharded ? "ONCE BEGIN <key>" : "ONCE BEGIN",
            sharded
                ? "    Return a new session for all keys in the Raft group of <key>. It expires "
                  "after ten minutes, not counting time without writes."
                : "    Return a new session. It expires after ten minutes, not counting time "
                  "without writes.",
            "ONCE <session> <number> [DONE <number>] <command> [<arg> ...]",
            "    Execute a write command, or EXEC, at most once. A retry returns the same reply.",
            "    DONE confirms that you have received all replies up to that number.",
            "ONCE <session> <number> SETTLE",
            ("    Return the request's reply if it was executed. Otherwise cancel it and return "
             "NEVER.")};
        reply_writer reply = self.answer();
        reply.array(std::size(lines));
        for (const char* each : lines) reply.status(each);
        return;
    }
    if (!same_text(args[1], "begin"))
        return self.answer().error(
            "ERR ONCE expects BEGIN, or a session and a request number. Try ONCE HELP.");
    if (sharded && args.size() != 3) {
        return self.answer().error(
            "ERR with --groups, a session belongs to one Raft group: send ONCE BEGIN <key>");
    }
    if (sharded) self.select_group(self.host().slots().group_of_slot(key_slot(args[2])));
    if (!self.group().serving) return self.answer().error(loading);
    self.begin_once_session();
}

// Implements ONCE BEGIN. A session's expiry is derived from the timestamp of the last applied
// entry, so a session from a lagging member could expire immediately. A linearizable read therefore
// brings this node up to date first.
void session::begin_once_session() {
    auto op = std::make_unique<begin_request>();
    op->client_request = &add_request(request::what_for::once_begin);
    op->deadline = server_->deadline();
    op->waits_for_leader = true;
    op->finish = &complete_once_begin;
    group_->read_anywhere(*op.release());
}

// Encodes the commands into `entry_`. Returns an error if they exceed a size limit, or else "".
std::string session::write_once_entry(const std::vector<queued_command>& commands, bool transaction,
                                      growth& appends) {
    entry_.begin(protocol, transaction);
    if (transaction) entry_.add_watches(watches_);
    for (const queued_command& each : commands) {
        const std::vector<std::string_view> args = views(each.args);
        if (std::string why = growth_refusal(*each.row, args, true); !why.empty()) return why;
        entry_.add(*each.row, args);
        will_append(appends, *each.row, args);
    }
    if (transaction) watches_ = {};  // The entry releases them.
    return {};
}

session::flow session::dispatch_once(words args) {
    const bool sharded = server_->is_sharded();
    if (sharded && !transaction_ && same_text(args[1], "begin")) {
        do_once(*this, args);
        return flow::on;
    }
    once_args line;
    std::string why =
        sharded ? route_once(args, line) : parse_once_args(args, group_->cluster_id, line);
    const bool has_no_arguments = line.command.size() == 1;
    const bool exec = has_no_arguments && same_text(line.command[0], "exec");
    // ONCE ... EXEC outside a transaction is a retry, and an earlier attempt may have been
    // executed. Like SETTLE, it executes nothing: it returns the earlier reply, or cancels the
    // request.
    const bool settles =
        exec ? !transaction_ : has_no_arguments && same_text(line.command[0], "settle");
    if (transaction_ && !exec) {
        transaction_failed_ = true;
        fail(why.empty() ? "ERR inside a transaction, ONCE accepts only EXEC" : why);
        return flow::on;
    }
    if (why.empty() && !exec && !settles) why = check_once_command(line.command);
    if (why.empty() && sharded && !settles)
        why = check_once_group(exec ? nullptr : find_command(line.command[0]), line.command);
    const bool in_order = why.empty() && once_run_.record(line.key);
    if (why.empty() && !group_->serving) why = loading;
    const command_row* row = nullptr;  // of a single command
    if (why.empty() && !exec && !settles)
        row = &variant_for(*find_command(line.command[0]), line.command);
    if (why.empty() && (row != nullptr ? needs_agreement(*row) : transaction_needs_agreement())) {
        if (waits_for_agreement()) return flow::wait;
        if (row != nullptr) why = agreement_error(*row, line.command);
        for (const queued_command& each : transaction_commands_) {
            if (why.empty()) why = agreement_error(*each.row, views(each.args));
        }
    }
    if (!why.empty()) {
        if (transaction_) drop_transaction();
        fail(why);
        return flow::on;
    }
    // A request is pipelined only if it directly follows the previous request of the same ONCE
    // session. The deduplication table keeps such requests in order even when they are retried. Any
    // other request waits until its predecessors have completed.
    const request* newest = newest_under_way();
    const bool follows = newest != nullptr && newest->use == request::what_for::once &&
                         line.key.session == last_once_.session &&
                         line.key.number == last_once_.number + 1;
    if (newest != nullptr && (!follows || settles)) return flow::wait;
    if (waits_for_reply_memory(row != nullptr ? expected_reply_bytes(*row, line.command)
                                              : expected_reply_bytes(transaction_commands_)))
        return flow::wait;
    last_once_ = line.key;

    start_once(line, row, {.exec = exec, .settles = settles, .in_order = in_order});
    return flow::on;
}

// `row` is null unless the request is a single command.
void session::start_once(const once_args& line, const command_row* row, once_form how) {
    auto op = std::make_unique<once_request>();
    std::vector<queued_command> commands = std::move(transaction_commands_);
    if (how.exec && !how.settles && transaction_failed_)
        op->rejection = "EXECABORT Transaction discarded because of previous errors.";
    if (row != nullptr) commands.push_back(queue_of(*row, line.command));
    request& req = add_request(request::what_for::once);
    if (!how.settles && op->rejection.empty())
        op->rejection = write_once_entry(commands, how.exec, req.appends);
    if (transaction_) drop_transaction();
    op->id = line.key;
    op->key = op->id.to_request_key();
    op->key.in_order = how.in_order;
    // A request that this node rejects is still proposed, but without its command. If an earlier
    // attempt was executed, the client then receives that attempt's reply instead of the rejection.
    op->key.settles = how.settles || !op->rejection.empty();
    if (!op->key.settles) op->entry = raftkit::as_text(entry_.bytes());
    if (entry_.memory() > serving::idle_buffer_bytes_max) entry_.release();
    if (!commands.empty()) req.slot = slot_of(*commands[0].row, views(commands[0].args));
    req.bytes = op->entry.size();
    server_->writes.add(req.bytes);
    req.expected_reply_bytes = expected_reply_bytes(commands);
    server_->replies.add({req.bytes, req.expected_reply_bytes});
    op->client_request = &req;
    op->command = raftkit::as_bytes(op->entry);
    op->deadline = write_deadline();
    op->waits_for_leader = true;
    op->finish = &complete_once;
    group_->propose_once(*op.release());
}

}  // namespace kvd
