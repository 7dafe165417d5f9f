#include "config_file.hpp"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <fstream>
#include <span>

#include "typed_text.hpp"

namespace serving {

namespace {

constexpr std::size_t file_bytes_max = 256u << 10;

using letter_span = std::span<const letter>;

letter_span trimmed(letter_span of) {
    while (!of.empty() && of.front().is_space()) of = of.subspan(1);
    while (!of.empty() && of.back().is_space()) of = of.first(of.size() - 1);
    return of;
}

std::string_view text_of(letter_span of) {
    if (of.empty()) return {};
    const char* const begin = of.front().bytes.data();
    const std::string_view last = of.back().bytes;
    return {begin, static_cast<std::size_t>(last.data() + last.size() - begin)};
}

bool begins_comment(letter_span rest) {
    return !rest.empty() &&
           (rest[0].bytes == "#" || rest[0].bytes == ";" || text_of(rest).substr(0, 2) == "//");
}

// Removes a trailing comment, which starts at a # that follows a blank.
letter_span without_comment(letter_span of) {
    for (std::size_t at = 1; at < of.size(); ++at) {
        if (of[at].bytes == "#" && of[at - 1].is_space()) return of.first(at);
    }
    return of;
}

// When a spreadsheet exports a line that contains a comma or a quote, it encloses the line in
// quotes and doubles the inner quotes. Returns the original line, or "" if the line does not have
// that form.
std::string without_cell_quotes(std::string_view line) {
    std::string made;
    if (line.substr(0, 1) != "\"") return made;
    for (std::size_t at = 1; at < line.size(); ++at) {
        if (line[at] != '"') {
            made += line[at];
        } else if (line.substr(at, 2) == "\"\"") {
            made += line[at++];
        } else {
            const bool ends = line.find_first_not_of(",;\t ", at + 1) == std::string_view::npos;
            return ends ? made : "";
        }
    }
    return {};
}

// Reads a quoted value verbatim. The closing quote is the one at the end of the line or before a
// comment.
void take_quoted(letter_span value, config_line& into) {
    for (std::size_t at = 1; at < value.size(); ++at) {
        if (value[at].kind != value[0].kind) continue;
        const letter_span rest = trimmed(value.subspan(at + 1));
        if (!rest.empty() && rest[0].bytes != "#") continue;
        into.value = text_of(value.subspan(1, at - 1));
        return;
    }
    into.why =
        "the closing quote is missing, or is followed by something other than a # comment: " +
        shown(text_of(value));
}

// Returns the text before any comment, including its quotes and no-break spaces.
std::string_view as_written(std::string_view text) {
    constexpr const char* blanks = " \t";
    for (std::size_t at = text.find('#', 1); at < text.size(); at = text.find('#', at + 1)) {
        if (text[at - 1] == ' ' || text[at - 1] == '\t') text = text.substr(0, at);
    }
    const std::size_t first = std::min(text.find_first_not_of(blanks), text.size());
    return text.substr(first, text.find_last_not_of(blanks) + 1 - first);
}

// Parses an option's value into `into`. `written` is everything after the equals sign, including
// blanks.
void take_value(letter_span written, config_line& into) {
    into.as_written = as_written(text_of(written));
    letter_span value = trimmed(written);
    if (!value.empty() && value[0].is_quote()) {
        take_quoted(value, into);
    } else {
        value = trimmed(without_comment(written));
        for (std::size_t at = 1; at < value.size(); ++at) {
            if (value[at - 1].is_space() && begins_comment(value.subspan(at)))
                into.why = "a comment after a value must begin with #; if '" +
                           shown(text_of(value.subspan(at))) +
                           "' is part of the value, put the value in quotes";
        }
        const std::string_view last = value.empty() ? "" : value.back().bytes;
        if (last == "," || last == ";")
            into.why = "remove the '" + std::string(last) +
                       "' at the end of the line, or put the value in quotes if that character "
                       "belongs to it";
        // Drop invisible characters and replace no-break spaces. Keep typographic dashes, because
        // one could be part of a file name or another name.
        for (const letter& each : value) {
            if (each.kind == letter_kind::invisible) continue;
            into.value += each.kind == letter_kind::blank ? plain(each.bytes) : each.bytes;
        }
    }
    for (const letter& each : letters_of(into.value)) {
        if (each.kind == letter_kind::not_utf8)
            into.why = "'" + shown(into.value) +
                       "' is not UTF-8: save the file as UTF-8, or give this option on the command "
                       "line";
    }
}

// Normalizes an option name, so that spellings such as --client-peers and Client_Peers work too.
std::string option_name_of(letter_span written) {
    written = trimmed(written);
    if (written.size() > 1 && written.front().is_quote() && written.back().is_quote())
        written = trimmed(written.subspan(1, written.size() - 2));
    std::string name = plain(text_of(written));
    for (char& each : name) {
        if (each >= 'A' && each <= 'Z') each = static_cast<char>(each - 'A' + 'a');
        if (each == '_') each = '-';
    }
    return name.erase(0, std::min(name.find_first_not_of('-'), name.size()));
}

// Parses one line and appends its option, if it has one. Returns an error message or "".
std::string take_line(std::string_view text, int number, std::vector<config_line>& into) {
    const std::vector<letter> all = letters_of(text);
    const letter_span line = trimmed(all);
    if (line.empty() || begins_comment(line)) return {};
    if (const std::string cell = without_cell_quotes(text_of(line)); !cell.empty())
        return take_line(cell, number, into);
    if (line[0].bytes == "[") return "sections are not supported: remove this line";
    const auto equals = std::find_if(line.begin(), line.end(),
                                     [](const letter& each) { return each.bytes == "="; });
    const auto at = static_cast<std::size_t>(equals - line.begin());
    config_line made;
    made.number = number;
    made.name = option_name_of(line.first(at));
    constexpr const char* letters_of_names = "abcdefghijklmnopqrstuvwxyz0123456789-";
    if (at == line.size() || made.name.empty() ||
        made.name.find_first_not_of(letters_of_names) != std::string::npos) {
        return "expected name = value, not '" + shown(text_of(line)) + "'";
    }
    const auto after_equals = static_cast<std::size_t>(&*equals - all.data()) + 1;
    take_value(letter_span(all).subspan(after_equals), made);
    into.push_back(std::move(made));
    return {};
}

// Detects UTF-16 by its byte order mark, or by the zero byte in a leading ASCII character.
bool is_utf16(std::string_view text) {
    if (text.size() < 2) return false;
    const std::string_view mark = text.substr(0, 2);
    return mark == "\xff\xfe" || mark == "\xfe\xff" || (text[0] == '\0') != (text[1] == '\0');
}

}  // namespace

config_file read_config(const std::string& path) {
    config_file made;
    errno = 0;
    std::ifstream file(path, std::ios::binary);
    std::string text(file_bytes_max + 1, '\0');
    if (file) file.read(text.data(), static_cast<std::streamsize>(text.size()));
    if (!file.is_open() || file.bad()) {
        made.why = "can't read the configuration file '" + shown(path) +
                   "': " + std::strerror(errno != 0 ? errno : EIO);
        return made;
    }
    text.resize(static_cast<std::size_t>(file.gcount()));
    if (text.size() > file_bytes_max) {
        made.why = path + ": the file is larger than " + std::to_string(file_bytes_max >> 10) +
                   " KiB: is it a configuration file?";
        return made;
    }
    if (is_utf16(text)) {
        made.why = path +
                   ":1: the file is encoded as UTF-16: save the file as UTF-8 (Notepad: Save as, "
                   "Encoding; PowerShell: Out-File -Encoding utf8)";
        return made;
    }
    const std::string_view all = text;
    int number = 0;
    for (std::size_t at = 0; at < all.size() && made.why.empty();) {
        const std::size_t end = std::min(all.find_first_of("\r\n", at), all.size());
        const std::string_view line = all.substr(at, end - at);
        const std::string where = path + ":" + std::to_string(++number) + ": ";
        // Reject zero bytes. A system call would truncate a path at the zero byte, while error
        // messages would show the full path.
        const std::string why = line.find('\0') != std::string_view::npos
                                    ? "the line contains a zero byte: is this a text file?"
                                    : take_line(line, number, made.lines);
        if (!why.empty()) made.why = where + why;
        at = end + (all.substr(end, 2) == "\r\n" ? 2 : 1);
    }
    return made;
}

}  // namespace serving
