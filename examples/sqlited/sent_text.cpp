#include "sent_text.hpp"

#include <algorithm>

#include <nlohmann/json.hpp>
#include <serving/typed_text.hpp>

#include "json_text.hpp"
#include "statements.hpp"

namespace sqlited {

using nlohmann::json;
using serving::letter;
using serving::letter_kind;

namespace {

constexpr const char* form = ". Send a list: [\"SELECT 1\", [\"SELECT ?\", 2]]";

// JSON allows only four whitespace characters. Outside strings, this replaces other blanks by a
// space and removes invisible characters.
std::string with_plain_spaces(std::string_view body) {
    std::string made;
    bool in_text = false, escaped = false;
    for (const letter& each : serving::letters_of(body)) {
        if (!in_text && each.is_space()) {
            made += each.kind == letter_kind::blank ? " " : "";
            continue;
        }
        made += each.bytes;
        if (each.bytes == "\"" && !escaped) in_text = !in_text;
        escaped = in_text && each.bytes == "\\" && !escaped;
    }
    return made;
}

std::string cause_of(const letter& of) {
    if (of.kind == letter_kind::not_utf8)
        return "a byte that is not valid UTF-8: save the text as UTF-8";
    if (of.bytes == "`") return "a backtick: leave out the ``` lines around pasted code";
    if (of.is_quote() && of.bytes != "\"")
        return serving::shown(of.bytes) + ": JSON strings are quoted with \"";
    if (of.bytes == "\n" || of.bytes == "\r")
        return "a line break inside a string: write \\n, or a space";
    if (of.bytes == "/" || of.bytes == "#")
        return "the start of a comment: JSON does not allow comments";
    if (static_cast<unsigned char>(of.bytes[0]) < ' ')
        return "a tab or another control character: leave it out, or write it as an escape (\\t)";
    return of.bytes.size() > 1 ? serving::misleading(of.bytes) : "";
}

// Describes the first JSON syntax error in `body`.
std::string why_no_json(std::string_view body) {
    if (body.empty()) return "the body is empty";
    const bool wide = body.starts_with("\xff\xfe") || body.starts_with("\xfe\xff") ||
                      body.substr(0, 4).find('\0') != body.npos;
    if (wide) return "the body is UTF-16: save it as UTF-8";
    std::size_t end = body.size();
    try {
        [[maybe_unused]] const json whole = json::parse(body);
    } catch (const json::parse_error& at) {
        end = std::min(end, at.byte);
    } catch (const json::out_of_range&) {
        return "the body contains a number beyond the range of a double (about 1.8e308): for "
               "infinity, write 9e999 in the SQL itself";
    }
    if (const std::size_t nul = body.find('\0'); nul < end) end = nul + 1;
    std::size_t line = 1, column = 0, read = 0;
    std::string cause;
    bool after_comma = false;
    for (const letter& each : serving::letters_of(body)) {
        if (read >= end) break;
        read += each.bytes.size();
        ++column;
        cause = cause_of(each);
        // The JSON parser reports this one byte later.
        if (each.kind == letter_kind::not_utf8) break;
        if (after_comma && (each.bytes == "]" || each.bytes == "}"))
            cause = "the end of a list: remove the comma before it";
        if (!each.is_space() && each.bytes != "\n" && each.bytes != "\r")
            after_comma = each.bytes == ",";
        if (read < end && each.bytes == "\n") ++line, column = 0;
    }
    return "the body is not JSON at line " + std::to_string(line) + ", character " +
           std::to_string(column) + (cause.empty() ? "" : ", which is " + cause);
}

// Returns whether `text` appears to contain accented letters, which can explain a "no such table"
// error. SQLite compares names by their bytes, so a precomposed accent differs from a combining
// one, and only the letters A to Z are case-insensitive.
bool has_accents(std::string_view text) {
    return std::any_of(text.begin(), text.end(),
                       [](char each) { return each >= '\xc3' && each <= '\xcd'; });
}

}  // namespace

std::string take_statements(std::string& body) {
    std::string why = check_statements(body);
    if (why.empty()) return why;
    std::string plain = with_plain_spaces(body);
    if (check_statements(plain).empty()) {
        body = std::move(plain);
        return {};
    }
    const bool is_json = body.find('\0') == body.npos && json::accept(body);
    return (is_json ? why : why_no_json(body)) + form;
}

std::string with_cause(std::string answer) {
    if (!answer.starts_with("{\"error\"")) return answer;
    json said = json::parse(answer, nullptr, false);
    if (said.is_discarded() || !said["error"].is_string()) return answer;
    auto& text = said["error"].get_ref<std::string&>();
    const bool unknown = text.starts_with("no such ");
    // Look for typographic or invisible characters only in syntax errors and "no such ..." errors.
    // Other errors can quote the user's data, in which such characters are intended.
    if (!unknown && !text.starts_with("near \"") && !text.starts_with("unrecognized token"))
        return answer;
    std::string cause;
    for (const letter& each : serving::letters_of(text)) {
        if (each.bytes.size() == 1) continue;
        cause = each.is_quote()
                    ? "a typographic quote: SQL uses ' around strings and \" around names"
                    : serving::misleading(each.bytes);
        if (!cause.empty()) break;
    }
    if (!cause.empty()) {
        text += " (the SQL contains " + cause + ")";
    } else if (unknown && has_accents(text)) {
        text +=
            " (accented letters must have the same case and the same Unicode form as in the "
            "schema)";
    } else {
        return answer;
    }
    return json_text(said);
}

std::string why_no_database(std::string_view body) {
    constexpr std::string_view begin("SQLite format 3");
    if (body.starts_with(begin)) return {};
    if (body.starts_with("\x1f\x8b"))
        return "the body is compressed with gzip: run gunzip on the file before you send it";
    if (body.starts_with("--") && body.substr(0, 4096).find("form-data") != body.npos)
        return "the body is a multipart form: send the file itself, with curl --data-binary @FILE";
    if (body.starts_with("PK\x03\x04"))
        return "the body is a ZIP archive or a spreadsheet, not a SQLite database: unpack it, or "
               "save the table as CSV and build a database with sqlite3's .import";
    if (body.starts_with("\xff\xfe") || body.starts_with("\xfe\xff"))
        return "the body is UTF-16 text, not a SQLite database: save it as UTF-8, and build a "
               "database with sqlite3's .read or .import";
    const std::string_view first = body.substr(0, 4096);
    const bool text = std::none_of(first.begin(), first.end(), [](char each) {
        return static_cast<unsigned char>(each) < ' ' && each != '\n' && each != '\r' &&
               each != '\t';
    });
    if (text)
        return "the body is text, not a SQLite database: build a database with sqlite3 NEW.sqlite "
               "(.read for SQL, .import for CSV), and send that file";
    return {};  // SQLite will report any other problem.
}

}  // namespace sqlited
