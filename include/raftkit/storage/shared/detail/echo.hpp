#pragma once
// The records that still need an echo. An echo repeats durable records without their entries, so it
// is always in a later frame of the wal. One corrupt frame can therefore not hide a term or a vote.

#include <raftkit/base/ring.hpp>
#include <raftkit/storage/shared/detail/record.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail::shared_disk {

class echo_queue {
public:
    // Notes the record that follows all earlier ones. If it is an echo, its items leave the queue.
    void add(u64 sequence, group_record record) {
        if (sizes_.empty()) sizes_.restart(sequence);
        if (record.kind == record_kind::echo) {
            drop_before(record.first.value + record.count);
        } else {
            require_through(sequence);
        }
        record.stripped = true;
        const std::size_t at = items_.size(), size = header_bytes + record.state.size();
        items_.resize(at + size);
        byte_writer out(mutable_byte_span(items_).subspan(at));
        encode_head(record, out);
        sizes_.push_back(static_cast<u32>(size));
    }
    // Requires an echo of the record `sequence`, even if that record is an echo itself.
    void require_through(u64 sequence) noexcept { required_through_ = sequence; }

    // Returns whether an echo is required, and can list at least one record.
    bool is_due(u64 durable) const noexcept {
        return !sizes_.empty() && sizes_.first() <= std::min(durable, required_through_);
    }
    // Returns the next echo, whose body is valid until add() is called. `obsolete_through` is a
    // sequence number up to which no restart needs the log.
    group_record next(u64 durable, u64 obsolete_through) const noexcept {
        group_record echo;
        echo.kind = record_kind::echo;
        echo.first = {sizes_.first()};
        echo.last.index = {obsolete_through};
        std::size_t size = 0;
        for (u64 at = sizes_.first(); at != sizes_.end() && at <= durable && size < bytes_max;
             ++at) {
            size += sizes_[at];
            ++echo.count;
        }
        echo.body = byte_span(items_).subspan(head_, size);
        return echo;
    }

private:
    static constexpr std::size_t bytes_max = std::size_t{1} << 20;

    void drop_before(u64 sequence) {
        for (; !sizes_.empty() && sizes_.first() < sequence; sizes_.pop_front())
            head_ += sizes_.front();
        if (head_ < items_.size() / 2) return;
        items_.erase(items_.begin(), items_.begin() + static_cast<std::ptrdiff_t>(head_));
        head_ = 0;
    }

    ring<u32> sizes_;               // The position of a size is its record's sequence number.
    std::vector<std::byte> items_;  // The stripped records start at `head_`.
    std::size_t head_ = 0;
    u64 required_through_ = 0;
};

}  // namespace detail::shared_disk
RAFTKIT_NAMESPACE_END
