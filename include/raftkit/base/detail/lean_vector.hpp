#pragma once
// A substitute for std::vector that compiles faster. Public types never expose it. Each
// std::vector<T> emits about a hundred functions; this class emits only the ones that are called,
// and grow(). Iterators are pointers. Sanitizers do not detect an access between size() and
// capacity(), but the library's assertions at level 2 do. The code uses casts instead of std::move,
// which would add one function for each type to an unoptimized build.

#include <cstddef>
#include <cstring>
#include <new>
#include <type_traits>
#include <utility>

#include <raftkit/base/assert.hpp>
#include <raftkit/base/detail/exchange.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

[[gnu::cold, gnu::noinline]] inline std::size_t grown_capacity(std::size_t capacity,
                                                               std::size_t needed,
                                                               std::size_t element_bytes) {
    const std::size_t wanted = needed > capacity * 2 ? needed : capacity * 2;
    RAFTKIT_ASSERT(wanted <= ~std::size_t{0} / 2 / element_bytes);
    return wanted;
}

// Moves `used` bytes to a new allocation of `wanted` bytes. All trivially copyable element types
// share this function.
[[gnu::cold, gnu::noinline]] inline void* reallocate_bytes(void* old, std::size_t used,
                                                           std::size_t wanted,
                                                           std::align_val_t align) {
    void* larger = ::operator new(wanted, align);
    if (used != 0) std::memcpy(larger, old, used);
    ::operator delete(old, align);
    return larger;
}

template <class T>
class lean_vector {
public:
    using value_type = T;
    using iterator = T*;
    using const_iterator = const T*;

    lean_vector() noexcept = default;
    lean_vector(lean_vector&& other) noexcept
        : first_(other.first_), size_(other.size_), capacity_(other.capacity_) {
        other.first_ = nullptr;
        other.size_ = other.capacity_ = 0;
    }
    lean_vector(const lean_vector& other) : lean_vector() { append(other.begin(), other.end()); }
    lean_vector& operator=(lean_vector other) noexcept {
        swap(other);
        return *this;
    }
    ~lean_vector() {
        if constexpr (!std::is_trivially_destructible_v<T>) truncate(0);
        ::operator delete(first_, std::align_val_t{alignof(T)});
    }
    void swap(lean_vector& other) noexcept {
        lean_swap(first_, other.first_);
        lean_swap(size_, other.size_);
        lean_swap(capacity_, other.capacity_);
    }

    bool empty() const noexcept { return size_ == 0; }
    std::size_t size() const noexcept { return size_; }
    std::size_t capacity() const noexcept { return capacity_; }
    T* data() noexcept { return first_; }
    const T* data() const noexcept { return first_; }
    T* begin() noexcept { return first_; }
    const T* begin() const noexcept { return first_; }
    T* end() noexcept { return first_ + size_; }
    const T* end() const noexcept { return first_ + size_; }
    T& operator[](std::size_t at) noexcept {
        RAFTKIT_ASSERT_SLOW(at < size_);
        return first_[at];
    }
    const T& operator[](std::size_t at) const noexcept {
        RAFTKIT_ASSERT_SLOW(at < size_);
        return first_[at];
    }
    T& front() noexcept {
        RAFTKIT_ASSERT_SLOW(size_ > 0);
        return *first_;
    }
    const T& front() const noexcept {
        RAFTKIT_ASSERT_SLOW(size_ > 0);
        return *first_;
    }
    T& back() noexcept {
        RAFTKIT_ASSERT_SLOW(size_ > 0);
        return first_[size_ - 1];
    }
    const T& back() const noexcept {
        RAFTKIT_ASSERT_SLOW(size_ > 0);
        return first_[size_ - 1];
    }

    // Invalidates references if the vector grows. The argument may be an element of this vector.
    T& push_back(T value) {
        if (size_ == capacity_) grow(size_ + 1);
        return *new (first_ + size_++) T(static_cast<T&&>(value));
    }
    template <class... Arguments>
    [[gnu::always_inline]] T& emplace_back(Arguments&&... arguments) {
        if (size_ == capacity_) return push_back(T(static_cast<Arguments&&>(arguments)...));
        T& made = *new (first_ + size_) T(static_cast<Arguments&&>(arguments)...);
        ++size_;
        return made;
    }
    void pop_back() noexcept {
        back().~T();
        --size_;
    }
    // Inserts `value` before `at`, and returns a pointer to the new element.
    T* insert(const T* at, T value) {
        const std::size_t index = index_of(at);
        if (index == size_) return &push_back(static_cast<T&&>(value));
        push_back(static_cast<T&&>(back()));
        for (std::size_t k = size_ - 2; k > index; --k) first_[k] = static_cast<T&&>(first_[k - 1]);
        first_[index] = static_cast<T&&>(value);
        return first_ + index;
    }
    // Appends copies of [from, end), which must not be elements of this vector.
    [[gnu::always_inline]] void append(const T* from, const T* end) {
        const std::size_t count = static_cast<std::size_t>(end - from);
        reserve(size_ + count);
        if constexpr (__is_trivially_copyable(T)) {
            if (count != 0) std::memcpy(first_ + size_, from, count * sizeof(T));
            size_ += count;
        } else {
            for (; from != end; ++from) {
                new (first_ + size_) T(*from);
                ++size_;
            }
        }
    }
    // Returns a pointer to the element that follows the erased ones.
    T* erase(const T* at) noexcept { return erase(at, at + 1); }
    T* erase(const T* from, const T* end) noexcept {
        T* const kept = first_ + index_of(from);
        if (from == end) return kept;  // Avoids self-move-assignment.
        T* to = kept;
        for (T* each = first_ + index_of(end); each != this->end(); ++each, ++to)
            *to = static_cast<T&&>(*each);
        truncate(static_cast<std::size_t>(to - first_));
        return kept;
    }
    // Returns the number of erased elements.
    template <class Predicate>
    std::size_t erase_if(Predicate&& matches) noexcept {
        const std::size_t before = size_;
        std::size_t kept = 0;
        for (std::size_t k = 0; k < before; ++k) {
            if (matches(first_[k])) continue;
            if (kept != k) first_[kept] = static_cast<T&&>(first_[k]);
            ++kept;
        }
        truncate(kept);
        return before - kept;
    }
    // Keeps the capacity.
    void clear() noexcept { truncate(0); }
    void reserve(std::size_t count) {
        if (count > capacity_) grow(count);
    }
    void resize(std::size_t count) {
        reserve(count);
        if (count < size_) truncate(count);
        for (; size_ < count; ++size_) new (first_ + size_) T();
    }

private:
    std::size_t index_of(const T* at) const noexcept {
        const std::size_t index = static_cast<std::size_t>(at - first_);
        RAFTKIT_ASSERT(index <= size_);
        return index;
    }
    // Requires: count <= size().
    void truncate(std::size_t count) noexcept {
        if constexpr (std::is_trivially_destructible_v<T>) {
            size_ = count;
        } else {
            while (size_ > count) first_[--size_].~T();
        }
    }
    [[gnu::cold, gnu::noinline]] void grow(std::size_t needed) {
        static_assert(__is_nothrow_constructible(T, T&&), "T must be nothrow move-constructible");
        const std::size_t wanted = grown_capacity(capacity_, needed, sizeof(T));
        constexpr std::align_val_t align{alignof(T)};
        if constexpr (__is_trivially_copyable(T)) {
            first_ = static_cast<T*>(
                reallocate_bytes(first_, size_ * sizeof(T), wanted * sizeof(T), align));
        } else {
            T* larger = static_cast<T*>(::operator new(wanted * sizeof(T), align));
            for (std::size_t k = 0; k < size_; ++k) {
                new (larger + k) T(static_cast<T&&>(first_[k]));
                first_[k].~T();
            }
            ::operator delete(first_, align);
            first_ = larger;
        }
        capacity_ = wanted;
    }

    T* first_ = nullptr;
    std::size_t size_ = 0, capacity_ = 0;
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
