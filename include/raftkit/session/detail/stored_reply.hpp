#pragma once
// The bytes of a reply in the deduplication table. Unlike std::string, a short reply holds no
// pointer to itself, so moving it is a plain copy.

#include <cstring>
#include <string_view>

#include <raftkit/base/detail/exchange.hpp>

RAFTKIT_NAMESPACE_BEGIN
namespace detail {

class stored_reply {
public:
    /// A reply of up to this size needs no allocation.
    static constexpr std::size_t inline_bytes = 16;

    stored_reply() noexcept = default;
    [[gnu::always_inline]] explicit stored_reply(std::string_view text) : size_(text.size()) {
        char* const to = is_inline() ? bytes_.here : bytes_.heap = new char[size_];
        if (text.size() == 8) {  // A number is the most common reply, and needs no call.
            std::memcpy(to, text.data(), 8);
        } else if (!text.empty()) {
            std::memcpy(to, text.data(), text.size());
        }
    }
    stored_reply(const stored_reply& other) : stored_reply(other.text()) {}
    stored_reply(stored_reply&& other) noexcept
        : bytes_(other.bytes_), size_(lean_exchange(other.size_, 0)) {}
    stored_reply& operator=(const stored_reply&) = delete;
    stored_reply& operator=(stored_reply&& other) noexcept {
        lean_swap(bytes_, other.bytes_);
        lean_swap(size_, other.size_);
        return *this;
    }
    [[gnu::always_inline]] ~stored_reply() {
        if (!is_inline()) delete[] bytes_.heap;
    }

    void clear() noexcept {
        if (!is_inline()) delete[] bytes_.heap;
        size_ = 0;
    }
    std::size_t size() const noexcept { return size_; }
    std::string_view text() const noexcept {
        return {is_inline() ? bytes_.here : bytes_.heap, size_};
    }

private:
    bool is_inline() const noexcept { return size_ <= inline_bytes; }

    union storage {
        char here[inline_bytes];
        char* heap;
    };
    storage bytes_{};
    std::size_t size_ = 0;
};

}  // namespace detail
RAFTKIT_NAMESPACE_END
