#pragma once
// The work per entry that every node must do and that the bare probe (quorum_probe.hpp) omits. The
// system `minimal-node` is the probe with this work added. It shows how much of the distance
// between raftkit and the probe remains if Raft's rules and raftkit's interfaces cost nothing.

#include <deque>
#include <utility>

#include <raftkit/core/record.hpp>

#include "probe_log.hpp"

namespace bench::probe {

struct frame_header {
    std::uint64_t last = 0, committed = 0;
    std::uint32_t count = 0, bytes = 0;
    char padding[40]{};  // as long as a frame's header in the log
};
static_assert(sizeof(frame_header) == 64);

/// The bare probe writes from its network buffer, and forgets a batch once it is durable.
struct no_duties {
    static void wait_until_readable(int) {}
    static void store(log_files& log, page_buffer& batch, std::size_t bytes) {
        log.append(batch, bytes);
    }
    static void release(page_buffer& batch, std::size_t bytes, std::size_t rest, std::uint64_t) {
        std::memmove(batch.data(), batch.data() + bytes, rest);
    }
    static void apply_up_to(std::uint64_t) {}
};

class node_duties {
public:
    /// A node also waits for timers and other peers, so it cannot block in recv().
    static void wait_until_readable(int socket) {
        pollfd watched{socket, POLLIN, 0};
        if (poll(&watched, 1, 1000) < 0) _exit(1);
    }

    /// A log frame has its own header and checksum, so O_DIRECT needs an aligned copy of the batch.
    void store(log_files& log, page_buffer& batch, std::size_t bytes) {
        frame_.grow_to(bytes);
        const std::uint32_t checksum = raftkit::crc32c({batch.data(), bytes});
        std::memcpy(frame_.data(), batch.data(), bytes);
        std::memcpy(frame_.data(), &checksum, sizeof checksum);
        log.append(frame_, bytes);
    }

    /// Keeps the first `bytes` of `batch` until entry `last` is committed, without copying them.
    /// Replaces `batch` with another buffer that starts with the following `rest` bytes.
    void release(page_buffer& batch, std::size_t bytes, std::size_t rest, std::uint64_t last) {
        page_buffer next;
        if (!unused_.empty()) {
            next = std::move(unused_.back());
            unused_.pop_back();
        }
        next.grow_to(batch.size());
        std::memcpy(next.data(), batch.data() + bytes, rest);
        retained_.push_back({std::exchange(batch, std::move(next)), bytes, last});
    }

    /// Visits each committed command once, as the benchmark's counting state machine does.
    void apply_up_to(std::uint64_t committed) {
        for (; !retained_.empty() && retained_.front().last <= committed; retained_.pop_front()) {
            retained_batch& batch = retained_.front();
            for (std::size_t at = 0; at < batch.bytes;) at += apply_frame(batch.buffer.data() + at);
            unused_.push_back(std::move(batch.buffer));
        }
    }

private:
    struct retained_batch {
        page_buffer buffer;
        std::size_t bytes;
        std::uint64_t last;
    };

    std::size_t apply_frame(const std::byte* frame) {
        frame_header head;
        std::memcpy(&head, frame, sizeof head);
        const std::byte* record = frame + sizeof head;
        for (std::uint32_t k = 0; k < head.count; ++k) {
            const std::uint32_t payload_bytes = raftkit::load_record_header(record).payload_bytes;
            applied_bytes_ += payload_bytes;
            record += raftkit::record_bytes(payload_bytes);
        }
        // Using the sum keeps the compiler from removing the loop.
        if (applied_bytes_ == 0) _exit(1);
        return sizeof head + head.bytes;
    }

    page_buffer frame_;
    std::deque<retained_batch> retained_;
    std::vector<page_buffer> unused_;
    std::uint64_t applied_bytes_ = 0;
};

}  // namespace bench::probe
