#pragma once
// Drives any Storage without a node, and waits for the result of each call.

#include <chrono>
#include <optional>
#include <thread>
#include <utility>
#include <variant>

#include <raftkit/base/detail/errors/node.hpp>
#include <raftkit/concepts/storage.hpp>
#include <raftkit/io/clock.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail::recovery {

inline error target_not_empty() noexcept {
    return {errc::invalid_option, 0, node_errors.recover_target_not_empty};
}

template <class Storage>
class blocking_log {
public:
    explicit blocking_log(Storage& log) noexcept : log_(&log) {}
    blocking_log(blocking_log&&) = delete;
    blocking_log& operator=(blocking_log&&) = delete;
    ~blocking_log() { log_->close(); }

    result<recovered_log> open(const identity& who) { return log_->open(who, {&inbox_}); }
    /// Opens the target of a copy, and fails if it already holds data.
    result<recovered_log> open_empty(const identity& who) {
        result<recovered_log> opened = open(who);
        const bool has_data = opened && (opened->last.index || opened->hard.term);
        if (has_data || opened.why().code == errc::foreign) return target_not_empty();
        return opened;
    }
    /// Gives `batch` the next ticket, and returns when it is durable.
    error persist(persist_batch batch) {
        batch.id = last_ticket_ = last_ticket_.next();
        record(log_->persist(batch));
        wait_until([this] { return failure_ || durable_ >= last_ticket_; });
        return failure_;
    }
    loaded load(const load_request& request) {
        log_->load(request);
        wait_until([this] { return failure_ || answer_; });
        return answer_ ? *std::exchange(answer_, std::nullopt) : loaded{request.id, failure_, {}};
    }

private:
    void record(const persisted& done) noexcept {
        if (done.upto > durable_) durable_ = done.upto;
        if (!failure_) failure_ = done.status;
    }
    void wait_until(auto is_done) {
        for (bool is_first = true; !is_done(); is_first = false) {
            if (!is_first) std::this_thread::sleep_for(std::chrono::microseconds(200));
            if constexpr (need::storage_flush<Storage>) record(log_->flush());
            if constexpr (need::storage_tick<Storage>) (void)log_->tick(monotonic_now());
            lean_vector<event> arrived;
            inbox_.drain(arrived);
            for (event& each : arrived) {
                if (const auto* done = std::get_if<persisted>(&each)) record(*done);
                if (auto* entries = std::get_if<loaded>(&each)) answer_ = std::move(*entries);
            }
        }
    }

    Storage* log_;
    mailbox inbox_;
    ticket last_ticket_, durable_;
    error failure_;
    std::optional<loaded> answer_;
};

}  // namespace detail::recovery

RAFTKIT_NAMESPACE_END
