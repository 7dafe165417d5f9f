#pragma once
// Compares messages by content, regardless of where their borrowed bytes are stored.

#include <array>
#include <string_view>
#include <variant>

#include <raftkit/core/message.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace testing {

namespace detail {

/// The type and the fields of a message, flattened into numbers and borrowed byte strings.
struct message_content {
    std::array<u64, 16> numbers{};
    std::array<std::string_view, 2> strings{};
    std::size_t number_count = 0, string_count = 0;

    template <class Variant>
    explicit message_content(const Variant& body) noexcept {
        add(body.index());
        raftkit::detail::for_each_field(body,
                                        [this](const auto& field, auto...) { this->add(field); });
    }
    friend bool operator==(const message_content&, const message_content&) = default;

private:
    template <class Number>
    void add(Number value) noexcept {
        numbers.at(number_count++) = static_cast<u64>(value);
    }
    template <class Tag>
    void add(ordinal<Tag> value) noexcept {
        add(value.value);
    }
    void add(log_id at) noexcept {
        add(at.index);
        add(at.term);
    }
    void add(snapshot_id id) noexcept {
        add(id.at);
        add(id.nonce);
    }
    void add(bytes_view bytes) noexcept { strings.at(string_count++) = as_text(bytes.bytes()); }
    void add(run_view entries) noexcept {
        add(log_id{entries.first, entries.term});
        add(entries.count);
        add(bytes_view::of(entries.span()));
    }
};

}  // namespace detail

/// Returns true if two messages have the same type, equal fields and equal borrowed bytes.
template <class... Kinds>
bool same_message(const std::variant<Kinds...>& one, const std::variant<Kinds...>& other) noexcept {
    return detail::message_content(one) == detail::message_content(other);
}

}  // namespace testing

RAFTKIT_NAMESPACE_END
