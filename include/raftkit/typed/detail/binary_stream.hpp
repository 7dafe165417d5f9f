#pragma once
// Writes and reads the format of typed::binary as a stream of blocks.

#include <algorithm>
#include <array>
#include <cstring>
#include <vector>

#include <raftkit/typed/binary.hpp>
#include <raftkit/typed/detail/streams.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail::binary_format {

/// Collects an encoder's bytes into blocks. It discards them once the output has stopped.
class block_sink {
public:
    class sorter;

    explicit block_sink(byte_output to) : to_(to) {}

    void write(const void* from, std::size_t count) {
        if (count > stream_block_bytes - size_) return write_across_blocks(from, count);
        if (count != 0) std::memcpy(block_->data() + size_, from, count);
        size_ += count;
    }
    /// Passes on the current block, even if it is empty.
    void flush() {
        is_stopped_ = is_stopped_ || !to_.write({block_->data(), size_});
        size_ = 0;
    }
    bool is_stopped() const noexcept { return is_stopped_; }

private:
    using block = std::array<std::byte, stream_block_bytes>;

    [[gnu::noinline]] void write_across_blocks(const void* from, std::size_t count) {
        byte_span rest(static_cast<const std::byte*>(from), count);
        while (!rest.empty() && !is_stopped_) {
            if (size_ == stream_block_bytes) flush();
            const std::size_t part = std::min(rest.size(), stream_block_bytes - size_);
            std::memcpy(block_->data() + size_, rest.data(), part);
            size_ += part;
            rest = rest.subspan(part);
        }
    }

    byte_output to_;
    owned<block> block_{new block};
    std::size_t size_ = 0;
    bool is_stopped_ = false;
};

/// Writes the elements of a container in the order of their bytes. It sorts short runs and merges
/// them, so that it holds each element only once and can stop at any time. The sort is stable.
class block_sink::sorter {
public:
    explicit sorter(block_sink& to) noexcept : to_(to) {}

    /// Returns the memory for the next element, whose first `key_size` bytes determine its order.
    mutable_byte_span add(std::size_t size, std::size_t key_size) {
        if (runs_.empty() || runs_.back().bytes.size() - used_ < size) begin_run(size);
        const mutable_byte_span element(runs_.back().bytes.data() + used_, size);
        used_ += size;
        runs_.back().elements.push_back({element.first(key_size), size});
        return element;
    }
    void finish() {
        if (runs_.empty()) return;
        order_elements(runs_.back().elements);
        const auto comes_later = [](const run* a, const run* b) {
            const int order = compare_encodings(a->first().sort_key, b->first().sort_key);
            return order != 0 ? order > 0 : a > b;
        };
        std::vector<run*> heap;
        heap.reserve(runs_.size());
        for (run& each : runs_) heap.push_back(&each);
        std::make_heap(heap.begin(), heap.end(), comes_later);
        while (!heap.empty() && !to_.is_stopped()) {
            std::pop_heap(heap.begin(), heap.end(), comes_later);
            run& least = *heap.back();
            to_.write(least.first().sort_key.data(), least.first().size);
            if (++least.written == least.elements.size()) {
                heap.pop_back();
            } else {
                std::push_heap(heap.begin(), heap.end(), comes_later);
            }
        }
    }

private:
    struct run {
        const encoded_element& first() const noexcept { return elements[written]; }
        std::vector<std::byte> bytes;
        std::vector<encoded_element> elements;
        std::size_t written = 0;
    };

    // The runs start small, because a state may contain many small containers.
    void begin_run(std::size_t element_size) {
        if (!runs_.empty()) order_elements(runs_.back().elements);
        if (used_ >= stream_block_bytes) to_.flush();
        const std::size_t size = std::clamp<std::size_t>(4 * used_, 512, stream_window_bytes);
        runs_.emplace_back().bytes.resize(std::max(size, element_size));
        used_ = 0;
    }

    block_sink& to_;
    std::vector<run> runs_;
    std::size_t used_ = 0;  // The bytes of the last run that hold elements.
};

/// What an encoder has found out about a value while writing it.
struct stream_summary {
    error failure;
    bool needs_trial = false;
    u64 capacities = 0;
};

template <class T>
stream_summary write_unchecked(const T& value, byte_output to) {
    block_sink sink(to);
    encoder<true, block_sink> writer(sink);
    writer.put(value);
    sink.flush();
    if (sink.is_stopped()) return {error{errc::cancelled, 0, "save_job"}};
    if (writer.too_deep()) return {error{errc::too_large, 0, serialization_errors.too_deep}};
    return {{}, writer.needs_trial(), writer.capacities()};
}

/// Returns a reader that decodes into `value`, which must outlive it.
template <class T>
streamed_reader read_stream(T& value, u64 size_hint, bool allows_threads = true) {
    const auto consume = [&value](byte_input& from) {
        return decoder<byte_input>(&from).decode(value).why();
    };
    return {consume, size_hint, allows_threads};
}

/// Writes the bytes of binary::encode(). Fails as binary::check() does, but only after writing, so
/// the receiver must then discard the bytes. Fails with `cancelled` if the output has stopped.
template <class T>
error write_stream(const T& value, byte_output to) {
    const stream_summary written = binary_format::write_unchecked(value, to);
    if (!written.needs_trial) return written.failure;

    scratch<T> decoded;
    streamed_reader trial = binary_format::read_stream(*decoded, 0, to.allows_threads());
    const auto feed = [&](byte_span block) {
        trial.write(block);
        return to.write({});
    };
    const error stopped = binary_format::write_unchecked(value, byte_output(&feed)).failure;
    if (stopped) return stopped;
    const error why = trial.finish();
    if (why || written.capacities == 0) return trial_result(why, true);

    const auto discard = [&](byte_span) { return to.write({}); };
    const stream_summary rebuilt = binary_format::write_unchecked(*decoded, byte_output(&discard));
    if (rebuilt.failure) return rebuilt.failure;
    return trial_result({}, rebuilt.capacities == written.capacities);
}

}  // namespace detail::binary_format
RAFTKIT_NAMESPACE_END
