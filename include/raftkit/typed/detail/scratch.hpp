#pragma once
// Storage for a value that is being decoded. An application can encode a value that it keeps on the
// heap, so the value may not fit on the stack of the thread that decodes it.

#include <cstddef>

#include <raftkit/config.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

/// The size of the largest value on the stack, for each level of the decoder's recursion.
inline constexpr std::size_t scratch_bytes_max = 4096;

/// Holds a value-initialized T, which is on the heap if it is larger than `StackBytesMax`.
template <class T, std::size_t StackBytesMax = scratch_bytes_max>
struct scratch {
    T& operator*() noexcept { return value; }
    T value{};
};
template <class T, std::size_t StackBytesMax>
    requires(sizeof(T) > StackBytesMax)
struct scratch<T, StackBytesMax> {
    scratch() = default;
    scratch(scratch&&) = delete;
    ~scratch() { delete held_; }
    T& operator*() noexcept { return held_->value; }

private:
    scratch<T, sizeof(T)>* held_ = new scratch<T, sizeof(T)>;
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
