// Requests that are under way: begun with the node, and answered when it has finished them.

#include <raftkit/base/error_text.hpp>

#include "session.hpp"

namespace kvd {

namespace {

constexpr unsigned logged_reads_max = 32;  // of one connection: their replies may be large

// What a request that was not done is answered with. MOVED and CLUSTERDOWN: certainly not executed,
// now or later. UNKNOWN: nobody knows; no client library repeats it by itself.
std::string error_text(const request& of, raftkit::error why) {
    using raftkit::errc;
    const bool write = of.in_log();
    const bool is_read =
        of.use == request::what_for::read || of.use == request::what_for::logged_read;
    const bool lost = raftkit::outcome_of(why.code) != raftkit::outcome::not_done;
    if (write && of.use != request::what_for::write && lost) {  // to repeat it does no harm
        const bool late = static_cast<errc>(why.detail) == errc::timed_out;
        return late ? "CLUSTERDOWN timed out" : "CLUSTERDOWN the reply was lost, try again";
    }
    switch (raftkit::outcome_of(why.code)) {
        case raftkit::outcome::unknown: {
            const auto cause = static_cast<errc>(why.detail);
            if (cause == errc::timed_out) return "UNKNOWN outcome: timed out";
            return "UNKNOWN outcome: " + std::string(raftkit::name_of(cause));
        }
        case raftkit::outcome::done: return "UNKNOWN outcome: executed, but its reply is lost";
        case raftkit::outcome::not_done: break;
    }
    switch (why.code) {
        case errc::not_leader: return of.owner->moved(*of.group, {why.detail}, of.slot);
        case errc::leader_changed:
            return of.owner->moved(*of.group, of.group->status().leader, of.slot);
        case errc::no_space: return write ? no_log_space(why) : "ERR no space on the device";
        case errc::too_large: return "ERR the request exceeds the maximum size of a log entry";
        case errc::not_started: return loading;
        case errc::timed_out: return "CLUSTERDOWN timed out";
        case errc::stopped: return "CLUSTERDOWN the node is stopping";
        case errc::busy:
            if (is_read && static_cast<errc>(why.detail) != errc::no_space)
                return "CLUSTERDOWN the node is too busy to serve the read in time, try again";
            if (write && static_cast<errc>(why.detail) == errc::no_space) return no_log_space(why);
            if (write && static_cast<errc>(why.detail) == errc::timed_out)
                return "CLUSTERDOWN the leader is too busy to commit the write in time, try again";
            return write ? "CLUSTERDOWN the leader is busy or transferring leadership, try again"
                         : "ERR " + to_string(why);
        default: return "ERR " + to_string(why);
    }
}

}  // namespace

const request* session::newest_under_way() const {
    for (auto each = requests_.rbegin(); each != requests_.rend(); ++each) {
        if (!(*each)->done) return *each;
    }
    return nullptr;
}

// A read behind a write that is under way would wait for its sync, and the next write for the read.
// In the log between them it has its place, and all of them have one sync.
bool session::follows_write() const {
    const request* newest = newest_under_way();
    return newest != nullptr && newest->in_log();
}

// `written` bounds the size of a value that the same transaction has stored.
raftkit::u64 session::returned_bytes(const command_row& row, words args,
                                     raftkit::u64 written) const {
    const auto is_get = [](std::string_view option) { return same_text(option, "get"); };
    const bool sets_and_gets = (row.code == set_code || row.code == extended_set_code) &&
                               std::ranges::any_of(args.subspan(3), is_get);
    if (!sets_and_gets && row.code != get_code && row.code != mget_code) return 0;
    raftkit::u64 bytes = 0;
    for (const std::string_view key : args.subspan(1, sets_and_gets ? 1 : args.size() - 1)) {
        const auto value = group_->data().values().find(key);
        const auto appended = server_->growing.find(key);
        bytes += std::max<raftkit::u64>(value ? value->size() : 0,
                                        server_->replies.largest_entry_bytes());
        bytes += written + (appended != server_->growing.end() ? appended->second : 0);
    }
    return bytes;
}

raftkit::u64 session::expected_reply_bytes(const std::vector<queued_command>& commands) const {
    raftkit::u64 bytes = 0, written = 0;
    for (const queued_command& each : commands) {
        const std::vector<std::string_view> args = views(each.args);
        bytes += returned_bytes(*each.row, args, written);
        const raftkit::u64 size = entry_writer::bytes_of(args);
        written = each.row->code == append_code ? written + size : std::max(written, size);
    }
    return bytes;
}

// A client that has read all of its replies never waits for a short one.
bool session::waits_for_reply_memory(raftkit::u64 bytes) {
    if (bytes == 0 || (!server_->replies.is_full() && !server_->crowded())) return false;
    held_back_ = bytes > serving::idle_buffer_bytes_max || !requests_.empty() || has_output();
    return held_back_;
}

session::flow session::start_write(request::what_for use, std::vector<queued_command>* commands,
                                   const command_row* row, words args) {
    const request* newest = newest_under_way();
    if (newest != nullptr && !newest->in_log()) return flow::wait;
    const bool reads = use == request::what_for::logged_read;
    if (reads && logged_reads_ >= logged_reads_max) return flow::wait;
    const raftkit::u64 expected =
        commands != nullptr ? expected_reply_bytes(*commands) : expected_reply_bytes(*row, args);
    // A transaction has already waited in exec_waits().
    if (commands == nullptr && waits_for_reply_memory(expected)) return flow::wait;
    logged_reads_ += reads ? 1 : 0;
    request& made = add_request(use);
    entry_.begin(protocol, commands != nullptr);
    if (commands != nullptr) {
        entry_.add_watches(std::exchange(watches_, {}));
        for (const queued_command& each : *commands) {
            entry_.add(*each.row, views(each.args));
            will_append(made.appends, *each.row, views(each.args));
        }
    } else {
        entry_.add(*row, args);
        will_append(made.appends, *row, args);
        made.slot = slot_of(*row, args);
    }
    made.bytes = entry_.bytes().size();
    made.deadline = write_deadline();
    server_->writes.add(made.bytes);
    made.expected_reply_bytes = expected;
    server_->replies.add({made.bytes, expected});
    group_->propose(entry_.bytes(), made);
    if (entry_.memory() > serving::idle_buffer_bytes_max) entry_.release();
    return flow::on;
}

session::flow session::start_read(std::vector<queued_command> commands, bool transaction) {
    const request* newest = newest_under_way();
    if (newest != nullptr && newest->use != request::what_for::read) return flow::wait;
    request& made = add_request(request::what_for::read);
    made.slot = slot_of(*commands[0].row, views(commands[0].args));
    made.commands = std::move(commands);
    made.transaction = transaction;
    made.deadline = server_->deadline();
    const options& told = server_->values();
    const bool bounded = readonly && told.staleness_ms != 0;
    // What a removed node has grows older for ever.
    const bool member = !group_->removed;
    if (member && (bounded || told.follower == follower_reads::linearizable)) {
        if (bounded)
            made.staleness_max =
                raftkit::milliseconds(static_cast<raftkit::i64>(told.staleness_ms));
        made.waits_for_leader = true;
        group_->read_anywhere(made);
    } else if (member && !group_->leading && (readonly || told.follower == follower_reads::stale)) {
        made.confirmed = group_->caught_up_after_start;
        made.done = !made.confirmed;
        if (made.done) {
            reply_writer(made.reply, protocol).error(loading);
            reply_bytes_ += made.reply.size();
        }
        finished();
    } else {
        group_->read(made);
    }
    return flow::on;
}

request& session::add_request(request::what_for use) {
    auto* made = new request;
    made->owner = this;
    made->host = server_;
    made->group = group_;
    made->use = use;
    made->protocol = protocol;
    made->finish = [](raftkit::operation& self, raftkit::error why,
                      raftkit::byte_span reply) noexcept {
        auto& one = static_cast<request&>(self);
        server& host = *one.host;
        host.writes.remove(one.bytes);
        host.replies.remove({one.bytes, one.expected_reply_bytes});
        one.appends.end();
        if (one.owner == nullptr) {
            delete &one;
            return;
        }
        if (one.use == request::what_for::logged_read) --one.owner->logged_reads_;
        if (why) {
            const std::string text = error_text(one, why);
            reply_writer(one.reply, one.protocol).error(text);
            if (text.starts_with("MOVED") && one.owner->ignores_redirects())
                one.owner->close_after_replies();
        } else if (one.use != request::what_for::read) {
            one.reply.assign(raftkit::as_text(reply));
        }
        if (one.use == request::what_for::watch) one.owner->complete_watch(one.reply);
        one.confirmed = !why && one.use == request::what_for::read;
        one.done = !one.confirmed;
        one.owner->reply_bytes_ += one.reply.size();
        if (one.expected_reply_bytes != 0) host.count_bytes(*one.owner);
        one.owner->finished();
    };
    requests_.push_back(made);
    return *made;
}

bool session::carry_out(request& read) {
    reply_writer reply(read.reply, read.protocol);
    if (read.transaction) reply.array(read.commands.size());
    for (const queued_command& each : read.commands) {
        read.group->run_read(*each.row, views(each.args), reply);
    }
    if (read.scan_continues_in) rewrite_scan_cursor(read);
    // How long a reply is shows when it is there. Short ones always leave.
    read.done = !server_->crowded() || read.reply.size() <= serving::idle_buffer_bytes_max;
    if (!read.done) serving::release(read.reply);
    return read.done;
}

}  // namespace kvd
