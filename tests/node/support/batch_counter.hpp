#pragma once
// A batch state machine that counts its commands, and replies to each with the new count.

#include <raftkit/concepts/state_machine.hpp>

#include <string>

namespace node_tests {

class batch_counter {
public:
    struct image {
        raftkit::result<raftkit::image_step> next(std::span<std::byte> into) const {
            raftkit::store_le(into.data(), count);
            return raftkit::image_step{sizeof count, true, true};
        }
        raftkit::u64 count;
    };
    struct writer {
        raftkit::result<void> write(const raftkit::chunk& part) {
            bytes += raftkit::as_text(part.bytes.bytes());
            return {};
        }
        void commit() const noexcept {
            *count = raftkit::load_le<raftkit::u64>(raftkit::as_bytes(bytes).data());
        }
        raftkit::u64* count;
        std::string bytes{};
    };

    void apply(raftkit::command_range batch, raftkit::reply_sink& replies) {
        for (const raftkit::command each : batch)
            replies.reply_if_awaited(each.at.index, raftkit::as_bytes(std::to_string(++count_)));
    }
    raftkit::result<image> capture() const { return image{count_}; }
    raftkit::result<writer> restore(const raftkit::snapshot_meta&) { return writer{&count_}; }
    raftkit::u64 count() const noexcept { return count_; }

private:
    raftkit::u64 count_ = 0;
};

}  // namespace node_tests
