// The connection's side of WATCH. A WATCH is a log entry, so that every replica can decide a later
// EXEC from its own state.

#include <memory>

#include "session.hpp"

namespace kvd {

session::flow session::start_watch(const command_row& row, words args) {
    if (const request* newest = newest_under_way(); newest != nullptr && !newest->in_log())
        return flow::wait;
    std::size_t bytes = watches_.bytes;
    for (const std::string_view key : args.subspan(1))
        bytes += watches_.keys.contains(key) ? 0 : watch_list::bytes_of(key);
    if (bytes > watch_list::bytes_max) {
        watches_.was_rejected = true;
        fail(
            "ERR the watched keys of this connection would exceed 512 KiB, so its next EXEC will "
            "return nil: send UNWATCH, and watch fewer keys");
        return flow::on;
    }
    // As in Redis, watching a key again does not hide a change since its first WATCH.
    std::vector<std::string_view> command{args[0]};
    for (const std::string_view key : args.subspan(1)) {
        const auto [watch, is_new] = watches_.keys.emplace(key, watch_list::failed);
        if (watch->second != watch_list::failed) continue;
        watch->second = watch_list::in_progress;
        if (is_new) watches_.bytes += watch_list::bytes_of(key);
        command.push_back(key);
    }
    if (command.size() == 1) {
        answer().status("OK");
        return flow::on;
    }
    watch_in_progress_ = true;
    return start_write(request::what_for::watch, nullptr, &row, command);
}

// `reply` holds the log index as a RESP integer, which is replaced by +OK, or else an error. The
// keys of a failed WATCH stay in the list, because the client may have sent its EXEC already.
void session::complete_watch(std::string& reply) {
    watch_in_progress_ = false;
    std::int64_t index = watch_list::failed;
    if (reply.starts_with(':') && parse_integer(reply.substr(1, reply.size() - 3), index))
        reply = "+OK\r\n";
    for (auto& [key, watched_at] : watches_.keys) {
        if (watched_at == watch_list::in_progress) watched_at = static_cast<raftkit::u64>(index);
    }
}

// Proposes an empty transaction, which releases the watches. The client does not wait for it. If
// the proposal fails, the registrations are deleted at the end of their lifetime.
void session::release_watches() {
    // A WATCH that is in progress here belongs to a closed connection, and its index is unknown.
    std::erase_if(watches_.keys,
                  [](const auto& watch) { return watch.second == watch_list::in_progress; });
    watches_.was_rejected = false;
    if (watches_.empty()) return;
    entry_writer entry;
    entry.begin(protocol, true);
    entry.add_watches(std::exchange(watches_, {}));
    auto op = std::make_unique<raftkit::operation>(
        [](raftkit::operation& self, raftkit::error, raftkit::byte_span) noexcept {
            const std::unique_ptr<raftkit::operation> completed(&self);
        });
    op->deadline = server_->deadline();
    pinned_group_->propose(entry.bytes(), *op.release());
}

}  // namespace kvd
