#pragma once
// Holds a password or key in memory. It does not convert to a string, so code that prints or
// concatenates it by accident does not compile. Its bytes are never reallocated, and the destructor
// overwrites them.

#include <string.h>

#include <algorithm>
#include <string_view>
#include <utility>
#include <vector>

#include <raftkit/base/bytes.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

inline void wipe(void* bytes, std::size_t size) noexcept {
    if (size == 0) return;
    ::memset(bytes, 0, size);
    // macOS has no explicit_bzero. This barrier keeps the compiler from removing the memset.
    asm volatile("" : : "r"(bytes) : "memory");
}

// Compares in constant time, so that the duration does not reveal where the strings differ.
inline bool same_in_even_time(std::string_view a, std::string_view b) noexcept {
    volatile unsigned char differs = a.size() != b.size() ? 1 : 0;
    for (std::size_t at = 0; at < std::min(a.size(), b.size()); ++at)
        differs = static_cast<unsigned char>(differs | (a[at] ^ b[at]));
    return differs == 0;
}

class secret {
public:
    secret() = default;
    explicit secret(std::string_view text) : secret(with_room(text.size())) { add(text); }
    secret(const secret& other) : secret(other.reveal()) {}
    secret(secret&& other) noexcept
        : bytes_(std::move(other.bytes_)), size_(std::exchange(other.size_, 0)) {}
    secret& operator=(secret other) noexcept {
        bytes_.swap(other.bytes_);
        std::swap(size_, other.size_);
        return *this;
    }
    ~secret() { wipe(bytes_.data(), bytes_.size()); }

    static secret with_room(std::size_t bytes) {
        secret made;
        made.bytes_.resize(bytes + 1);
        return made;
    }
    // Appends `text`, truncated to the remaining capacity.
    void add(std::string_view text) noexcept { size_ += text.copy(end(), room().size()); }
    mutable_byte_span room() noexcept {
        return {reinterpret_cast<std::byte*>(end()),
                bytes_.empty() ? 0 : bytes_.size() - 1 - size_};
    }
    // Adds `bytes` to the size, after the caller has written that many into room().
    void grew(std::size_t bytes) noexcept { size_ += bytes; }

    bool empty() const noexcept { return size_ == 0; }
    // Returns the contents, which are followed by a NUL.
    std::string_view reveal() const noexcept {
        return {bytes_.empty() ? "" : bytes_.data(), size_};
    }
    bool operator==(const secret& other) const noexcept {
        return same_in_even_time(reveal(), other.reveal());
    }

private:
    char* end() noexcept { return bytes_.data() + size_; }

    std::vector<char> bytes_;
    std::size_t size_ = 0;
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
