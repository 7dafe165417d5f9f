#include "typed_text.hpp"

#include <algorithm>
#include <iterator>

namespace serving {

using raftkit::u32;
using raftkit::u8;

namespace {

struct range {
    u32 first, last;
    letter_kind kind;
};
// The ranges of Unicode code points that need special handling. The joiners U+200C and U+200D are
// not listed as invisible, because some languages need them to spell words.
constexpr range ranges[] = {
    {0x09, 0x09, letter_kind::blank},
    {0x0b, 0x0c, letter_kind::blank},
    {0x20, 0x20, letter_kind::blank},
    {0x22, 0x22, letter_kind::double_quote},
    {0x27, 0x27, letter_kind::single_quote},
    {0x2d, 0x2d, letter_kind::dash},
    {0x60, 0x60, letter_kind::single_quote},
    {0xa0, 0xa0, letter_kind::blank},
    {0xab, 0xab, letter_kind::double_quote},
    {0xad, 0xad, letter_kind::invisible},
    {0xb4, 0xb4, letter_kind::single_quote},
    {0xbb, 0xbb, letter_kind::double_quote},
    {0x2000, 0x200a, letter_kind::blank},
    {0x200b, 0x200b, letter_kind::invisible},
    {0x200e, 0x200f, letter_kind::invisible},
    {0x2010, 0x2015, letter_kind::dash},
    {0x2018, 0x201b, letter_kind::single_quote},
    {0x201c, 0x201f, letter_kind::double_quote},
    {0x202a, 0x202e, letter_kind::invisible},
    {0x202f, 0x202f, letter_kind::blank},
    {0x2032, 0x2032, letter_kind::single_quote},
    {0x2033, 0x2033, letter_kind::double_quote},
    {0x2039, 0x203a, letter_kind::single_quote},
    {0x2060, 0x2060, letter_kind::invisible},
    {0x2066, 0x2069, letter_kind::invisible},
    {0x2212, 0x2212, letter_kind::dash},
    {0x3000, 0x3000, letter_kind::blank},
    {0xfeff, 0xfeff, letter_kind::invisible},
};

letter_kind kind_of(u32 code) {
    for (const range& each : ranges) {
        if (code >= each.first && code <= each.last) return each.kind;
    }
    return letter_kind::other;
}

// Decodes the first character of `text`, which must not be empty.
letter first_of(std::string_view text) {
    const auto byte = [&](std::size_t at) { return static_cast<u8>(text[at]); };
    const u8 lead = byte(0);
    if (lead < 0x80) return {text.substr(0, 1), kind_of(lead)};
    const std::size_t size = lead < 0xe0 ? 2 : lead < 0xf0 ? 3 : 4;
    const letter wrong{text.substr(0, 1), letter_kind::not_utf8};
    if (lead < 0xc2 || lead > 0xf4 || size > text.size()) return wrong;
    u32 code = lead & (0xffu >> (size + 1));
    for (std::size_t k = 1; k < size; ++k) {
        if ((byte(k) & 0xc0) != 0x80) return wrong;
        code = code << 6 | (byte(k) & 0x3fu);
    }
    constexpr u32 least[] = {0x80, 0x800, 0x10000};
    const bool surrogate = code >= 0xd800 && code < 0xe000;
    if (code < least[size - 2] || surrogate || code > 0x10ffff) return wrong;
    return {text.substr(0, size), kind_of(code)};
}

bool is_no_break_space(std::string_view bytes) {
    return bytes == "\u00a0" || bytes == "\u2007" || bytes == "\u202f";
}

}  // namespace

std::vector<letter> letters_of(std::string_view text) {
    std::vector<letter> made;
    while (!text.empty()) {
        made.push_back(first_of(text));
        text.remove_prefix(made.back().bytes.size());
    }
    return made;
}

std::string plain(std::string_view text) {
    std::string made;
    for (const letter& each : letters_of(text)) {
        if (each.kind == letter_kind::invisible) continue;
        if (each.kind == letter_kind::dash) {
            made += '-';
        } else if (is_no_break_space(each.bytes)) {
            made += ' ';
        } else {
            made += each.bytes;
        }
    }
    return made;
}

std::string shown(std::string_view text) {
    constexpr std::size_t letters_max = 200;
    std::string made;
    std::size_t count = 0;
    for (const letter& each : letters_of(text.substr(0, letters_max * 4))) {
        if (++count > letters_max) break;
        const u8 byte = static_cast<u8>(each.bytes[0]);
        if (byte == '\r') {
            made += "\\r";
        } else if (byte == '\n') {
            made += "\\n";
        } else if (byte < 0x20 || byte == 0x7f || each.kind == letter_kind::not_utf8) {
            constexpr char digits[] = "0123456789abcdef";
            made += std::string("\\x") + digits[byte >> 4] + digits[byte & 15];
        } else {
            made += each.bytes;
        }
    }
    if (count > letters_max || text.size() > letters_max * 4) made += "...";
    return made;
}

std::string misleading(std::string_view text) {
    for (const letter& each : letters_of(text)) {
        if (each.bytes == "\r")
            return "a carriage return: save the script with Unix line ends (LF), not Windows ones";
        if (each.kind == letter_kind::invisible) return "an invisible character: retype the text";
        if (each.bytes.size() == 1) continue;
        if (each.kind == letter_kind::blank) return "a no-break space: type a plain one";
        if (each.kind == letter_kind::dash) return "a typographic dash: type -";
        if (each.is_quote()) return "a typographic quote: type \"";
    }
    return {};
}

}  // namespace serving
