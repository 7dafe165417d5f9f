#pragma once
// Parses a key file for codec::sealed, which encrypts snapshots. Each line is ID:HEX, where HEX is
// a key of 64 hex digits, and ID is the number by which a snapshot refers to its key. New snapshots
// use the key on the last line.
//
//   # since January
//   1:6f1c...9a
//   2:d03b...47
//
// The parser accepts any line ending, and ignores byte order marks, surrounding blanks, empty lines
// and comments that start with `#`. It never copies the text or quotes it in an error, because any
// byte could be part of a key.

#include <charconv>
#include <string>
#include <string_view>
#include <vector>

#include <raftkit/base/detail/error_subject.hpp>
#include <raftkit/base/detail/errors/adapters.hpp>
#include <raftkit/base/detail/typed_lines.hpp>
#include <raftkit/base/result.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace codec {

/// One key of a key file.
struct key_line {
    u64 id = 0;
    std::string_view digits;  ///< The key in hex. It points into the parsed text.
    u32 line = 0;             ///< The line number, starting at 1.
};

class key_file {
public:
    static constexpr std::size_t bytes_max = 64u << 10, key_digits = 64, id_digits_max = 18;

    /// Returns the keys in file order. Fails with `invalid_option` if the text is malformed, has no
    /// key, or repeats an id. The error names `path` and the offending line. Thread-safe.
    static result<std::vector<key_line>> parse(std::string_view text, const std::string& path);

private:
    static result<key_line> parse_line(std::string_view line, u32 number) noexcept;
    static error invalid(const char* why) noexcept { return {errc::invalid_option, 0, why}; }
};

inline result<std::vector<key_line>> key_file::parse(std::string_view text,
                                                     const std::string& path) {
    using raftkit::detail::about;
    if (text.size() > bytes_max) return about(invalid(detail::key_file_errors.too_large), path);
    if (text.find('\0') != text.npos)  // probably UTF-16, where every other byte is NUL
        return about(invalid(detail::key_file_errors.not_text), path);
    std::vector<key_line> keys;
    for (u32 number = 1; !text.empty(); ++number) {
        const std::string_view line = raftkit::detail::take_entry(text);
        if (line.empty()) continue;
        const result<key_line> next = parse_line(line, number);
        if (!next) return about(next.why(), path + ", line " + std::to_string(number));
        for (const key_line& each : keys) {
            if (each.id != next->id) continue;
            const std::string both = std::to_string(each.line) + " and " + std::to_string(number);
            return about(invalid(detail::key_file_errors.duplicate_id), path + ", lines " + both);
        }
        keys.push_back(*next);
    }
    if (keys.empty()) return about(invalid(detail::key_file_errors.empty), path);
    return keys;
}

inline result<key_line> key_file::parse_line(std::string_view line, u32 number) noexcept {
    using raftkit::detail::trimmed;
    const std::size_t colon = line.find(':');
    if (colon == line.npos) return invalid(detail::key_file_errors.no_colon);
    const std::string_view id = trimmed(line.substr(0, colon));
    key_line made{0, trimmed(line.substr(colon + 1)), number};
    if (id.empty() || id.size() > id_digits_max || id.find_first_not_of("0123456789") != id.npos)
        return invalid(detail::key_file_errors.bad_id);
    std::from_chars(id.data(), id.data() + id.size(), made.id);
    // A second colon results from appending with `>>` to a file that lacks a final newline.
    if (made.digits.find(':') != line.npos) return invalid(detail::key_file_errors.two_colons);
    if (made.digits.find_first_not_of("0123456789abcdefABCDEF") != line.npos)
        return invalid(detail::key_file_errors.not_hex);
    if (made.digits.size() < key_digits) return invalid(detail::key_file_errors.short_key);
    if (made.digits.size() > key_digits) return invalid(detail::key_file_errors.long_key);
    return made;
}

}  // namespace codec

RAFTKIT_NAMESPACE_END
