#pragma once
// The calls of a client to one group, by their tags.

#include <map>
#include <string>
#include <utility>

#include <raftkit/base/bytes.hpp>
#include <raftkit/base/error.hpp>
#include <raftkit/base/instant.hpp>
#include <raftkit/base/ring.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail::command_protocol {

struct client_call {
    /// Called exactly once. It must not call the router.
    void (*finish)(client_call&, error, byte_span reply) noexcept = nullptr;
    u64 group = 0;
    instant deadline{};
    std::string body;
    error invalid;  // If set, the call fails with this error instead of being sent.
    bool is_query = false;
    bool may_wait = false;  // The query has a wait_key().

    // The remaining members belong to the router.
    bool may_have_executed = false;
    bool is_running = false;   // The query itself is blocking its server.
    u64 server = 0;            // The receiver of the attempt in flight, or 0.
    bool is_admitted = false;  // The command has passed the admission_rule.
    u64 number = 0;            // The number in the request id, while the session_stream holds it.
    instant until{};
};

class pending_calls {
public:
    u64 first() const noexcept { return queue_.first(); }
    u64 end() const noexcept { return queue_.end(); }
    std::size_t waiting() const noexcept { return waiting_.size(); }

    void push_back(client_call& call) { queue_.push_back(&call); }
    client_call* find(u64 tag) noexcept {
        if (queue_.contains(tag) && queue_[tag] != nullptr) return queue_[tag];
        const auto found = waiting_.find(tag);
        return found != waiting_.end() ? found->second : nullptr;
    }
    client_call& remove(u64 tag) noexcept {
        client_call& call = *find(tag);
        if (call.may_wait && waiting_.erase(tag) != 0) return call;
        queue_[tag] = nullptr;
        while (!queue_.empty() && queue_.front() == nullptr) queue_.pop_front();
        return call;
    }
    /// Puts `other` in the place of the command with `tag`.
    void replace(u64 tag, client_call& other) noexcept { queue_[tag] = &other; }
    /// Takes a waiting query out of the queue, which would otherwise grow until it completes.
    void set_aside(u64 tag) { waiting_.emplace(tag, &remove(tag)); }

    /// `visit(tag, call)` may remove that call, or add it again.
    void for_each(const auto& visit) {
        for (auto next = waiting_.begin(); next != waiting_.end();) {
            const auto [tag, call] = *next++;
            visit(tag, *call);
        }
        for (u64 tag = first(); tag != end(); ++tag) {
            if (queue_.contains(tag) && queue_[tag] != nullptr) visit(tag, *queue_[tag]);
        }
    }

private:
    ring<client_call*> queue_{1};  // A call that has left leaves a null.
    std::map<u64, client_call*> waiting_;
};

}  // namespace detail::command_protocol
RAFTKIT_NAMESPACE_END
