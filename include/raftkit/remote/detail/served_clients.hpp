#pragma once
// The clients of a command server, and the memory that each one uses. Server's thread only.
//
// Invariant: every call that is answered passes through release_bytes() exactly once.

#include <algorithm>
#include <map>
#include <memory>
#include <utility>

#include <raftkit/remote/detail/client_counters.hpp>
#include <raftkit/remote/detail/served_call.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

class served_clients {
public:
    served_clients(served_port& port, u64 bytes_max) : port_(port) {
        port_.replies.limit = bytes_max / 2;
        requests_.limit = waits_.limit = bytes_max / 4;
        ++clients_of_process.servers;
    }
    served_clients(served_clients&&) = delete;
    ~served_clients() {
        --clients_of_process.servers;
        clients_of_process.connections -= clients_.size();
        clients_of_process.waiting_queries -= waiting_count_;
    }

    /// Returns the clients by the ids of their connections.
    const auto& all() const noexcept { return clients_; }
    bool has_waiting_queries() const noexcept { return waiting_count_ != 0; }

    void add(u64 id, const command_protocol::hello& greeting) {
        served_client& added = *(clients_[id] = std::make_shared<served_client>());
        added.connection_id = id;
        added.reply_estimate = latest_estimate_;
        store_le(added.session, greeting.session_low);
        store_le(added.session + 8, greeting.session_high);
        ++port_.clients;
        ++clients_of_process.connections;
    }
    void remove(u64 id) {
        const auto gone = clients_.extract(id);
        if (!gone) return;
        gone.mapped()->is_gone = true;
        count_unsent(*gone.mapped(), 0);
        --port_.clients;
        --clients_of_process.connections;
    }
    // Whole pages are exact enough, and spare most replies the atomic operations.
    void count_unsent(served_client& sender, u64 bytes) const {
        bytes = bytes / 4096 * 4096;
        const u64 change = bytes - std::exchange(sender.unsent_bytes, bytes);
        if (change == 0) return;
        sender.reply_bytes += change;
        port_.replies.used += change;
    }

    /// Returns whether the server should stop reading until one of the client's calls completes.
    bool is_full(const served_client& sender) const noexcept {
        return sender.call_bytes != 0 && !requests_.admits(sender.call_bytes, clients_.size());
    }
    /// Returns whether the client's next command must wait until the client has received a reply.
    bool must_delay_commands(const served_client& sender) const noexcept {
        const u64 own = sender.reply_bytes + sender.expected_bytes;
        return own != 0 && (own > served_call::backlog_max / 2 ||
                            !port_.replies.admits(own, clients_.size(), expected_bytes_));
    }
    error reserve_bytes(served_call& call) {
        const bool waits =
            call.task == served_call::purpose::query && call.group->calls.may_wait(call.command);
        byte_budget& budget = waits ? waits_ : requests_;
        u64& own = waits ? call.sender->waiting_bytes : call.sender->call_bytes;
        // Earlier clients may hold more than their present shares, but must not lock out a new one.
        const bool is_modest = own + call.bytes.size() < 16 * call_overhead_bytes;
        if (!is_modest && !budget.admits(own, clients_.size())) {
            return waits ? error{errc::too_large, 0, remote_errors.too_many_waits}
                         : error{errc::busy, 0, remote_errors.overloaded};
        }
        call.may_wait = waits;
        call.counted_bytes = call_overhead_bytes + call.bytes.size();
        own += call.counted_bytes;
        budget.used += call.counted_bytes;
        if (call.task == served_call::purpose::command &&
            call.sender->reply_estimate > served_call::small_bytes_max) {
            call.expected_bytes = call.sender->reply_estimate;
            call.sender->expected_bytes += call.expected_bytes;
            expected_bytes_ += call.expected_bytes;
        }
        waiting_count_ += u64{waits};
        if (waits) ++clients_of_process.waiting_queries;
        return {};
    }
    void release_bytes(const served_call& call) {
        served_client& sender = *call.sender;
        (call.may_wait ? sender.waiting_bytes : sender.call_bytes) -= call.counted_bytes;
        (call.may_wait ? waits_ : requests_).used -= call.counted_bytes;
        sender.expected_bytes -= call.expected_bytes;
        expected_bytes_ -= call.expected_bytes;
        if (call.task == served_call::purpose::command && !call.failure) {
            // The estimate follows a larger reply at once, and halves with every 22 smaller ones.
            latest_estimate_ = sender.reply_estimate =
                std::max<u64>(call.bytes.size(), sender.reply_estimate / 32 * 31);
        }
        waiting_count_ -= u64{call.may_wait};
        if (call.may_wait) --clients_of_process.waiting_queries;
        if (is_caused_by(call.failure, remote_errors.overloaded) ||
            is_caused_by(call.failure, remote_errors.too_many_waits) ||
            is_caused_by(call.failure, remote_errors.reply_dropped))
            ++clients_of_process.rejected_calls;
        if (call.failure || call.bytes.size() <= served_call::small_bytes_max) return;
        sender.reply_bytes -= call.bytes.size();
        port_.replies.used -= call.bytes.size();
    }

private:
    static constexpr u64 call_overhead_bytes = 1024;

    served_port& port_;
    std::map<u64, std::shared_ptr<served_client>> clients_;
    byte_budget requests_, waits_;
    u64 waiting_count_ = 0, expected_bytes_ = 0;
    u64 latest_estimate_ = 0;  // A new client starts with this estimate of its replies.
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
