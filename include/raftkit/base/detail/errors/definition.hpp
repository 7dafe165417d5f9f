#pragma once
// The types that define an error's `where` string together with its message.
//
// The other headers in this folder hold the definitions, as members of constants such as
// `storage_errors`. A definition converts to its `where`, so code raises an error like this:
//
//   return error{errc::corrupt, 0, detail::storage_errors.two_votes};
//   return detail::option_errors.priority.with(priority);
//
// A text or a remedy can contain these placeholders:
//
//   #       the number in the error's `detail`
//   @       the error's subject, such as a file or an address (see error_subject.hpp)
//   [A|B]   A if the subject is known, and B otherwise; "|B" can be omitted
//   %       the next value that was passed to with(), in parentheses, if it is still known

#include <cstdio>
#include <string>

#include <raftkit/base/detail/error_subject.hpp>
#include <raftkit/base/instant.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {

// The value of an option, formatted for an error message. Long strings are truncated.
struct option_value {
    enum radix : u8 { decimal, octal };

    option_value() = default;
    [[gnu::cold]] option_value(unsigned long long number, radix base = decimal) noexcept {
        (void)std::snprintf(text, sizeof text, base == octal ? "%#llo" : "%llu", number);
    }
    [[gnu::cold]] option_value(duration time) noexcept {
        const long long ns = time.ns;
        const long long unit = ns % 1'000'000'000 == 0 ? 1'000'000'000
                               : ns % 1'000'000 == 0   ? 1'000'000
                                                       : 1;
        const char* const symbol = unit == 1 ? "ns" : unit == 1'000'000 ? "ms" : "s";
        (void)std::snprintf(text, sizeof text, "%lld %s", ns / unit, symbol);
    }
    [[gnu::cold]] option_value(const std::string& value) noexcept {
        (void)std::snprintf(text, sizeof text, "\"%.64s%s\"", value.c_str(),
                            value.size() > 64 ? "..." : "");
    }

    char text[72] = {};
};

// Separates the values of options in an error's subject.
inline constexpr char value_separator = '\x1f';

// Associates an error's `where` string with the text that people see. If `Complete` is true, `text`
// and `remedy` are the entire message. Otherwise `text` states only a cause, which is appended to
// the general message of the error code.
template <bool Complete>
struct error_definition {
    const char* where = "";
    const char* text = "";
    const char* remedy = "";
    // If this is set, the message applies only to the errors for which it returns true.
    bool (*only_if)(const error&) noexcept = nullptr;
    bool complete = Complete;

    constexpr operator const char*() const noexcept { return where; }

    // Returns an `invalid_option` error whose message shows the given values.
    [[gnu::cold]] error with(const option_value& first, const option_value& second = {},
                             const option_value& third = {}) const noexcept {
        char values[3 * sizeof first.text];
        (void)std::snprintf(values, sizeof values, "%s%c%s%c%s", first.text, value_separator,
                            second.text, value_separator, third.text);
        return about({errc::invalid_option, 0, where}, *second.text != '\0' ? values : first.text);
    }
};

// The base class of a group of error definitions. to_string() reads a group as an array, so a group
// must have no other data members. Several definitions can share one `where` string, to give it
// both a cause and a message, or several messages. If several messages apply to an error, the last
// one is used.
struct error_group {
    using cause = error_definition<false>;
    using message = error_definition<true>;

    template <errc Code>
    static constexpr bool has_code(const error& why) noexcept {
        return why.code == Code;
    }
    static constexpr bool names_no_node(const error& why) noexcept { return why.detail == 0; }
};

}  // namespace detail

RAFTKIT_NAMESPACE_END
