#pragma once
// A state that is one block of bytes, so that what is measured is the way of a snapshot and not the
// machine's own work: capture is a reference, the image copies, and the store reads into the state.

#include <memory>

#include <raftkit/concepts/state_machine.hpp>

#include "measure.hpp"

namespace bench {

class blob_machine {
public:
    using blob = std::vector<std::byte>;

    struct image {
        std::shared_ptr<const blob> of;
        std::size_t at = 0;
        raftkit::result<raftkit::image_step> next(std::span<std::byte> chunk) noexcept {
            const std::size_t size = std::min(chunk.size(), of->size() - at);
            std::memcpy(chunk.data(), of->data() + at, size);
            at += size;
            const bool end = at == of->size();
            return raftkit::image_step{static_cast<raftkit::u32>(size), end, end};
        }
    };
    struct restore_writer {
        blob_machine* into;
        std::shared_ptr<blob> made;
        std::span<std::byte> chunk_destination(raftkit::u32, raftkit::u64 offset,
                                               raftkit::u32) const noexcept {
            return offset < made->size() ? std::span(*made).subspan(offset)
                                         : std::span<std::byte>();
        }
        raftkit::result<void> write(const raftkit::chunk& piece) noexcept {
            const raftkit::byte_span bytes = piece.bytes.bytes();
            if (piece.offset + bytes.size() > made->size())
                return raftkit::error{raftkit::errc::corrupt, 0, "bench: more than announced"};
            if (!bytes.empty() && bytes.data() != made->data() + piece.offset)
                std::memcpy(made->data() + piece.offset, bytes.data(), bytes.size());
            return {};
        }
        void commit() noexcept { into->state_ = std::move(made); }
    };

    blob_machine() = default;
    explicit blob_machine(std::uint64_t bytes) : state_(filled(bytes)) {}
    explicit blob_machine(blob state) : state_(std::make_shared<blob>(std::move(state))) {}
    const blob& state() const noexcept { return *state_; }

    // A command that is not zero changes a hundredth of the state, in one place.
    void apply(raftkit::command_range batch, raftkit::reply_sink&) {
        for (const raftkit::command& each : batch) {
            if (each.body.empty() || each.body.front() == std::byte{}) continue;
            auto changed = std::make_shared<blob>(*state_);
            const std::size_t size = changed->size() / 100, from = changed->size() / 2;
            for (std::size_t at = from; at < from + size; ++at) (*changed)[at] ^= each.body.front();
            state_ = std::move(changed);
        }
    }
    raftkit::result<image> capture() noexcept { return image{state_}; }
    raftkit::result<restore_writer> restore(const raftkit::snapshot_meta& of) noexcept {
        return restore_writer{this, std::make_shared<blob>(of.bytes)};
    }

private:
    // Nothing that repeats within a chunk, and nothing that is zero.
    static std::shared_ptr<const blob> filled(std::uint64_t bytes) {
        auto made = std::make_shared<blob>(bytes);
        std::uint64_t word = 1;
        for (std::size_t at = 0; at + sizeof word <= made->size(); at += sizeof word) {
            word = word * 6364136223846793005u + 1442695040888963407u;
            std::memcpy(made->data() + at, &word, sizeof word);
        }
        return made;
    }
    std::shared_ptr<const blob> state_ = std::make_shared<blob>();
};

}  // namespace bench
