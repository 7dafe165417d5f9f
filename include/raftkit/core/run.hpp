#pragma once
// Runs: consecutive records of one term, contiguous in one block. They are the unit everywhere: log
// tail, messages, persist and apply batches. A run_view borrows (a locked count costs 10 ns), a run
// owns one reference.

#include <utility>

#include <raftkit/base/buffer.hpp>
#include <raftkit/core/configuration.hpp>
#include <raftkit/core/record.hpp>
#include <raftkit/core/shared_blocks.hpp>

RAFTKIT_NAMESPACE_BEGIN

struct run_view {
    block* owner = nullptr;
    u32 offset = 0, bytes = 0;
    index_t first;
    term_t term;
    u32 count = 0;
    // The core knows it from the append, so that nobody walks the run for other kinds. Nobody else
    // sets it: whoever joins views by hand would have to keep it right.
    bool commands_only = false;
    // For a command_range: each command stands behind a frame (port/request_key.hpp).
    bool framed = false;

    bool empty() const noexcept { return count == 0; }
    // Requires: not empty.
    index_t last() const noexcept { return {first.value + count - 1}; }
    index_t end_index() const noexcept { return {first.value + count}; }
    const std::byte* data() const noexcept { return owner->bytes() + offset; }
    byte_span span() const noexcept {
        return count == 0 ? byte_span{} : byte_span{data(), std::size_t{bytes}};
    }

    class iterator {
    public:
        explicit iterator(const std::byte* at) noexcept : at_(at) {}
        entry_view operator*() const noexcept { return view_record(at_); }
        const std::byte* record() const noexcept { return at_; }
        iterator& operator++() noexcept {
            at_ = next_record(at_);
            return *this;
        }
        friend bool operator==(iterator, iterator) noexcept = default;

    private:
        const std::byte* at_;
    };
    iterator begin() const noexcept { return iterator(count == 0 ? nullptr : data()); }
    iterator end() const noexcept { return iterator(count == 0 ? nullptr : data() + bytes); }

    // Entries from..to, inclusive; shares the block. O(count): walks headers.
    // Requires: first <= from, to <= last(); from > to gives an empty view.
    run_view slice(index_t from, index_t to) const noexcept {
        run_view cut = *this;
        if (count == 0 || from > to) return run_view{owner, offset, 0, from, term, 0};
        RAFTKIT_ASSERT(first <= from);
        RAFTKIT_ASSERT(to <= last());
        if (from == first && to == last()) return cut;
        const std::byte* at = data();
        for (u64 index = first.value; index < from.value; ++index) at += record_stride(at);
        cut.offset = static_cast<u32>(at - owner->bytes());
        cut.first = from;
        cut.count = static_cast<u32>(to.value - from.value + 1);
        if (to == last()) {
            cut.bytes = offset + bytes - cut.offset;
            return cut;
        }
        const std::byte* stop = at;
        for (u32 left = cut.count; left > 0; --left) stop += record_stride(stop);
        cut.bytes = static_cast<u32>(stop - at);
        return cut;
    }

    static u32 record_stride(const std::byte* at) noexcept {
        return record_bytes(load_le<u32>(at + 4));
    }
    /// Returns the record after `at`. Only a header says where the next record is, so a walk would
    /// take its cache misses one by one. The prefetch assumes that later records are equally large.
    static const std::byte* next_record(const std::byte* at) noexcept {
        const std::size_t stride = record_stride(at);
        __builtin_prefetch(at + 8 * stride);
        return at + stride;
    }
};
static_assert(sizeof(run_view) == 40 && std::is_trivially_copyable_v<run_view>);

class run {
public:
    run() noexcept = default;
    explicit run(const run_view& of) noexcept : view_(of) {
        if (view_.owner != nullptr) keep_block(view_.owner);
    }
    struct adopt_t {};
    // Takes over the caller's reference.
    run(const run_view& of, adopt_t) noexcept : view_(of) {}
    run(run&& other) noexcept : view_(std::exchange(other.view_, run_view{})) {}
    run& operator=(run&& other) noexcept {
        if (this != &other) {
            reset();
            view_ = std::exchange(other.view_, run_view{});
        }
        return *this;
    }
    ~run() { reset(); }

    const run_view& view() const noexcept { return view_; }
    void reset() noexcept {
        if (view_.owner != nullptr) release_block(view_.owner);
        view_ = {};
    }
    // An adjacent slice of the same block, in the same term.
    bool continues(const run_view& by) const noexcept {
        return by.owner == view_.owner && by.term == view_.term &&
               by.offset == view_.offset + view_.bytes;
    }
    // The tail extends its last run by such a slice without a second reference.
    void extend(const run_view& more) noexcept {
        RAFTKIT_ASSERT(continues(more));
        RAFTKIT_ASSERT(more.first == view_.end_index());
        view_.bytes += more.bytes;
        view_.count += more.count;
        view_.commands_only &= more.commands_only;
    }
    // Forgets entries from the back; the bytes stay in the block.
    void narrow(const run_view& kept) noexcept {
        RAFTKIT_ASSERT(kept.owner == view_.owner);
        view_ = kept;
    }

private:
    run_view view_;
};

struct run_check {
    bool sound = false;
    bool has_members = false;  // some entry is a configuration
    bool commands_only = true;
};

namespace detail {
[[gnu::noinline]] inline bool names_members(byte_span body) noexcept {
    const auto members = decode_configuration(body);
    return members && !members->members.empty();
}
}  // namespace detail

// Judges bytes that claim to be a run of `count` entries of one term from `first` on: every
// checksum, consecutive indexes, one term, known kinds, sound configurations, no bytes left over.
// This is the one verification that a follower makes; hostile input is safe. O(bytes).
[[gnu::flatten, gnu::noinline]] inline run_check check_run(byte_span bytes, index_t first,
                                                           term_t term, u32 count) noexcept {
    run_check seen;
    u64 index = first.value;
    for (u32 left = count; left > 0; --left, ++index) {
        if (check_record(bytes) != record_check::good) return seen;
        const record_header header = load_record_header(bytes.data());
        if (header.at.index.value != index || header.at.term != term) return seen;
        if (const auto kind = static_cast<entry_kind>(header.kind); kind != entry_kind::command) {
            if (!is_entry(header.kind)) return seen;
            const bool members = kind == entry_kind::membership;
            if (members && !detail::names_members(view_record(bytes.data()).body)) return seen;
            seen.has_members |= members;
            seen.commands_only = false;
        }
        bytes = bytes.subspan(record_bytes(header.payload_bytes));
    }
    seen.sound = bytes.empty();
    return seen;
}

// The leader's open block: commands are copied and checksummed into it while they are hot, and its
// frozen prefix is already on its way to peers and disk. Owned by the raft context.
class run_builder {
public:
    /// If `shared` is not null, the builder borrows a slice from it for each batch, and does not
    /// use `pool`.
    explicit run_builder(block_pool& pool, core::shared_blocks* shared = nullptr) noexcept
        : pool_(&pool), shared_(shared) {}
    run_builder(run_builder&&) = delete;
    ~run_builder() {
        if (open_ != nullptr) release_block(open_);
    }

    // Appends one record at `at`. Returns a view of just that record, lent while the builder or a
    // taker of a reference keeps its block; an empty view when out of memory. Large bodies get a
    // block of their own. `frame` stands before the body.
    run_view append(const log_id& at, entry_kind kind, byte_span body, i64 unix_ns,
                    byte_span frame = {}) noexcept {
        const u32 stamp = unix_ns != 0 ? record_stamp_bytes : 0;
        const u32 bytes = record_bytes(static_cast<u32>(frame.size() + body.size()) + stamp);
        if ((open_ == nullptr || end_ - used_ < bytes) && !begin_block(bytes)) return {};
        write(open_->bytes() + used_, at, kind, body, unix_ns, frame);
        const run_view made{open_, used_, bytes, at.index, at.term, 1};
        commit(bytes);
        return made;
    }
    /// Returns the unused bytes of the open block, as a run without entries that begins at `at`.
    run_view free_space(const log_id& at) const noexcept {
        return {open_, used_, end_ - used_, at.index, at.term, 0};
    }
    /// Encodes one record at `start`, which must have space for it.
    static void write(std::byte* start, const log_id& at, entry_kind kind, byte_span body,
                      i64 unix_ns, byte_span frame) noexcept {
        const u32 stamp = unix_ns != 0 ? record_stamp_bytes : 0;
        if (stamp != 0) store_le(start + record_header_bytes, unix_ns);
        std::byte* const after_stamp = start + record_header_bytes + stamp;
        if (!frame.empty()) std::memcpy(after_stamp, frame.data(), frame.size());
        if (!body.empty()) std::memcpy(after_stamp + frame.size(), body.data(), body.size());
        seal_record(start, at, static_cast<u8>(kind), stamp != 0 ? record_flag_timed : u8{0},
                    static_cast<u32>(frame.size() + body.size()) + stamp);
    }
    /// Marks the first `bytes` of free_space() as used.
    void commit(u32 bytes) noexcept {
        used_ += bytes;
        batch_bytes_ += bytes;
    }
    // What was appended so far leaves as one batch. If another of its size would not fit, the next
    // one begins a block: torn in two it would be two messages, and followers might sync the first
    // alone. That leaves at most half of a block unused.
    void end_batch() noexcept {
        const u64 bytes = std::exchange(batch_bytes_, 0);
        if (open_ == nullptr) return;
        if (shared_ != nullptr) previous_batch_bytes_ = bytes;
        if (shared_ != nullptr || (bytes > end_ - used_ && bytes <= used_)) end_block();
    }

private:
    [[gnu::noinline]] bool begin_block(u32 bytes) noexcept {
        if (shared_ != nullptr) return borrow_slice(bytes);
        block* fresh = pool_->acquire(bytes > block_bytes ? bytes : block_bytes);
        if (fresh == nullptr) return false;
        if (open_ != nullptr) release_block(open_);
        open_ = fresh;
        used_ = 0;
        end_ = fresh->capacity;
        return true;
    }
    // Other groups may append between two proposals of this batch, and each slice becomes a message
    // of its own. The slice is therefore as large as the previous batch, and doubles if needed.
    bool borrow_slice(u32 bytes) noexcept {
        if (open_ != nullptr) end_block();
        const auto lent = shared_->borrow(bytes, std::max(batch_bytes_, previous_batch_bytes_));
        if (lent.owner == nullptr) return false;
        open_ = lent.owner;
        used_ = lent.begin;
        end_ = lent.end;
        return true;
    }
    [[gnu::noinline]] void end_block() noexcept {
        shared_ != nullptr ? shared_->give_back({open_, used_, end_}) : release_block(open_);
        open_ = nullptr;
        used_ = end_ = 0;
    }

    block_pool* pool_;
    core::shared_blocks* shared_;
    block* open_ = nullptr;
    u32 used_ = 0, end_ = 0;  // The free space of `open_` that this builder may fill.
    u64 batch_bytes_ = 0, previous_batch_bytes_ = 0;
};

RAFTKIT_NAMESPACE_END
