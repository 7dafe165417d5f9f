#pragma once
// One direction of a simulated link with limited bandwidth and a fixed latency. It behaves like the
// two TCP connections between a pair of nodes: each lane is a bounded first-in, first-out queue,
// and lanes that are both busy share the bandwidth equally.
//
//   send() ─▶ control queue ─┬─▶ one slice at a time ─▶ latency ─▶ the frame, or a progress report
//   send() ─▶ bulk queue ────┘

#include <algorithm>
#include <array>
#include <deque>
#include <memory>
#include <utility>

#include <raftkit/testing/sim/scheduler.hpp>
#include <raftkit/transport/wire.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing {

/// The physical limits of one direction of a link.
struct link_limits {
    u64 bytes_per_second = 0;  ///< The bandwidth, or 0 if it is unlimited.
    duration latency{};        ///< The one-way delay, which is half of the round-trip time.
    /// The size of each lane's send queue. As in the TCP transport, a frame that does not fit is
    /// dropped, unless the queue is empty.
    u64 queue_bytes_max = 8U << 20;

    /// Returns true if the link has limited bandwidth or a latency.
    bool is_limited() const noexcept { return bytes_per_second != 0 || latency.ns != 0; }
};

/// Transmits frames within `link_limits`. Not thread-safe.
class limited_link {
public:
    /// Owns a function object of any type, which only needs to be movable.
    template <class... Args>
    class callback {
    public:
        template <class Function>
        explicit callback(std::unique_ptr<Function> function)
            : function_(function.release(),
                        [](void* owned) { delete static_cast<Function*>(owned); }),
              call_([](void* owned, Args... args) { (*static_cast<Function*>(owned))(args...); }) {}
        void operator()(Args... args) const { call_(function_.get(), args...); }

    private:
        std::unique_ptr<void, void (*)(void*)> function_;
        void (*call_)(void*, Args...);
    };

    /// An encoded message that waits for transmission.
    struct frame {
        u64 unsent_bytes = 0;
        duration delay;        ///< A delay that is added to the link's latency.
        bool lingers = false;  ///< Later frames may overtake this one.
        callback<> deliver;
    };

    /// `on_progress` is called with the size of each slice of the control lane that arrives and
    /// does not complete its frame.
    template <class OnProgress>
    limited_link(scheduler& time, OnProgress on_progress)
        : time_(&time), on_progress_(std::make_unique<OnProgress>(std::move(on_progress))) {}
    limited_link(limited_link&&) = delete;

    link_limits limits;

    /// Queues `next`, or returns false if the lane's queue is full.
    bool send(wire_lane lane, frame next) {
        queue& into = lanes_[lane == wire_lane::bulk ? 1 : 0];
        if (into.bytes != 0 && into.bytes + next.unsent_bytes > limits.queue_bytes_max)
            return false;
        into.bytes += next.unsent_bytes;
        into.frames.push_back(std::move(next));
        if (!std::exchange(busy_, true)) transmit();
        return true;
    }
    /// Discards the frames that have not been transmitted completely, as a closed connection does.
    void reset() noexcept {
        for (queue& each : lanes_) {
            each.frames.clear();
            each.bytes = 0;
        }
    }
    /// Returns the number of bytes that wait for transmission in both lanes.
    u64 queued_bytes() const noexcept { return lanes_[0].bytes + lanes_[1].bytes; }
    /// Returns the number of bytes that wait for transmission in one lane.
    u64 queued_bytes(wire_lane lane) const noexcept {
        return lanes_[lane == wire_lane::bulk ? 1 : 0].bytes;
    }
    /// Returns the number of bytes that have been transmitted so far.
    u64 transmitted_bytes() const noexcept { return lanes_[0].sent + lanes_[1].sent; }

private:
    static constexpr u64 packet_bytes = 1460, slices_per_second = 100;

    struct queue {
        std::deque<frame> frames;
        u64 bytes = 0, sent = 0;
        instant last_arrival;
    };

    // Transmits one slice from the lane that has had the smaller share of the link.
    void transmit() {
        busy_ = queued_bytes() != 0;
        if (!busy_) return;
        const bool contended = lanes_[0].bytes != 0 && lanes_[1].bytes != 0;
        const bool bulk = contended ? control_lead_ > 0 : lanes_[1].bytes != 0;
        queue& from = lanes_[bulk ? 1 : 0];
        frame& first = from.frames.front();
        const u64 rate = limits.bytes_per_second;
        const u64 slice = rate == 0 ? ~u64{0} : std::max(packet_bytes, rate / slices_per_second);
        const u64 bytes = std::min(first.unsent_bytes, slice);
        const duration takes{rate == 0 ? 0 : static_cast<i64>(bytes * 1'000'000'000 / rate)};
        control_lead_ = contended ? control_lead_ + (bulk ? -1 : 1) * static_cast<i64>(bytes) : 0;
        first.unsent_bytes -= bytes;
        from.bytes -= bytes;
        from.sent += bytes;

        const instant arrival = std::max(time_->now() + takes + limits.latency + first.delay,
                                         from.last_arrival + nanoseconds(1));
        if (!first.lingers) from.last_arrival = arrival;
        if (first.unsent_bytes == 0) {
            time_->at(arrival, 0, std::move(first.deliver));
            from.frames.pop_front();
        } else if (!bulk) {
            time_->at(arrival, 0, [this, bytes] { on_progress_(bytes); });
        }
        time_->after(takes, 0, [this] { transmit(); });
    }

    scheduler* time_;
    callback<u64> on_progress_;
    std::array<queue, 2> lanes_;
    i64 control_lead_ = 0;  // The control lane's bytes minus the bulk lane's, while both are busy.
    bool busy_ = false;
};

}  // namespace testing

RAFTKIT_NAMESPACE_END
