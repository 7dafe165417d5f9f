#pragma once
// The last exchange of a client, which asks each group to release its session. It does no I/O and
// reads no clock. There is no retry, because a session that is not released still expires.
//
// The client waits for the server's receipt, and not for the commit. A server discards the unread
// requests of a connection that has closed.

#include <map>
#include <string_view>

#include <raftkit/port/request_key.hpp>
#include <raftkit/remote/detail/command_protocol.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail::command_protocol {

class session_release {
public:
    /// The longest time for which a client waits for the receipts.
    static constexpr duration wait_max = milliseconds(200);

    /// Sends the requests. Requires: `router` has no calls, and is not used again.
    explicit session_release(auto& router) {
        router.for_each_session([this](u64 group, auto& link) {
            if (link.is_closed()) return;
            append(link.output(), request{group, tag, release_number, 0, {}, timeout_ms});
            ++awaited_[link.id()];
        });
    }

    /// Handles a connection that wait() has reported.
    void on_change(auto& link) {
        const auto found = awaited_.find(link.id());
        for (;;) {
            const result<frame> next = first_frame(link.input(), reply_bytes_max);
            if (!next) link.close(next.why());
            if (!next || next->start == nullptr) break;
            if (reply answer; found != awaited_.end() && next->read(answer) && answer.tag == tag)
                found->second -= 1;
            link.consume(next->head.frame_bytes());
        }
        if (found != awaited_.end() && (found->second <= 0 || link.is_closed()))
            awaited_.erase(found);
    }
    bool is_finished() const noexcept { return awaited_.empty(); }

private:
    static constexpr u64 tag = ~u64{0};
    // The server's node retries for this long, which covers an election.
    static constexpr u32 timeout_ms = 10'000;

    std::map<u64, i64> awaited_;  // The number of missing receipts, by connection.
};

}  // namespace detail::command_protocol
RAFTKIT_NAMESPACE_END
