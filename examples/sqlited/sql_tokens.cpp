#include "sql_tokens.hpp"

#include <sqlite3.h>

#include <algorithm>

namespace sqlited {

namespace {

constexpr std::string_view whitespace = " \t\n\v\f\r";
constexpr std::string_view byte_order_mark = "\xef\xbb\xbf";

bool is_name_byte(char byte) {
    return (byte >= 'a' && byte <= 'z') || (byte >= 'A' && byte <= 'Z') ||
           (byte >= '0' && byte <= '9') || byte == '_' || byte == '$' ||
           static_cast<unsigned char>(byte) >= 0x80;
}

bool is_opening_quote(char byte) {
    return byte == '\'' || byte == '"' || byte == '`' || byte == '[';
}

// An unterminated comment or quote extends to the end of the SQL.
std::size_t length_through(std::string_view sql, std::string_view terminator, std::size_t from) {
    const std::size_t found = sql.find(terminator, from);
    return found == sql.npos ? sql.size() : found + terminator.size();
}

// Returns the length of the whitespace, SQL comment or byte order mark at the start of `sql`, or 0
// if `sql` starts with a token.
std::size_t blank_length(std::string_view sql) {
    if (sql.starts_with("--")) return length_through(sql, "\n", 2);
    if (sql.starts_with("/*")) return length_through(sql, "*/", 2);
    if (sql.starts_with(byte_order_mark)) return byte_order_mark.size();
    return std::min(sql.find_first_not_of(whitespace), sql.size());
}

// Returns the length of the quoted token at the start of `sql`. A doubled quote character is an
// escape and does not end the token. A name in [brackets] has no such escape.
std::size_t quoted_length(std::string_view sql) {
    if (sql[0] == '[') return length_through(sql, "]", 1);
    std::size_t end = 0;
    while (end < sql.size() && sql[end] == sql[0])
        end = length_through(sql, sql.substr(0, 1), end + 1);
    return end;
}

// A parameter's name may contain "::" and end in a suffix such as "(it's)", in which quotes and
// semicolons have no meaning.
std::size_t parameter_length(std::string_view sql) {
    std::size_t end = 1;
    while (end < sql.size() && (is_name_byte(sql[end]) || sql.substr(end).starts_with("::")))
        end += sql[end] == ':' ? 2u : 1u;
    if (!sql.substr(end).starts_with('(')) return end;
    return std::min(sql.find_first_of(") \t\n\v\f\r", end), sql.size());
}

std::size_t token_length(std::string_view sql) {
    const char first = sql[0];
    if (is_opening_quote(first)) return quoted_length(sql);
    if (first == '$' || first == '@' || first == ':' || first == '#') return parameter_length(sql);
    if (!is_name_byte(first)) return 1;
    return static_cast<std::size_t>(std::ranges::find_if_not(sql, is_name_byte) - sql.begin());
}

}  // namespace

std::string_view sql_tokens::next() noexcept {
    while (const std::size_t blank = blank_length(rest_)) rest_.remove_prefix(blank);
    if (rest_.empty()) return {};
    const std::string_view token = rest_.substr(0, token_length(rest_));
    rest_.remove_prefix(token.size());
    return token;
}

bool token_equals(std::string_view token, std::string_view name) noexcept {
    if (token.size() >= 2 && is_opening_quote(token[0])) token = token.substr(1, token.size() - 2);
    return token.size() == name.size() &&
           sqlite3_strnicmp(token.data(), name.data(), static_cast<int>(name.size())) == 0;
}

}  // namespace sqlited
