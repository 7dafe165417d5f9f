#include "rqlite_results.hpp"

#include <algorithm>
#include <array>
#include <charconv>
#include <cstdint>
#include <ctime>

#include <nlohmann/json.hpp>

#include "json_text.hpp"
#include "request_body.hpp"
#include "sql_values.hpp"
#include "statements.hpp"

namespace sqlited::rqlite {

using nlohmann::json;

namespace {

// Associative rows repeat the column names, so a response can be far larger than sqlited's reply.
constexpr std::size_t response_bytes_max = 32u << 20;

// Iterates over the elements of a list, or the keys and values of an object, in JSON that sqlited
// has written. A parsed document would need many times the memory of a large result.
class json_elements {
public:
    explicit json_elements(std::string_view container)
        : rest_(container.size() < 2 ? "" : container.substr(1, container.size() - 2)) {}

    // Returns the text of the next element, or an empty view at the end.
    std::string_view next() {
        std::size_t end = 0;
        int depth = 0;
        for (bool in_string = false; end < rest_.size(); ++end) {
            const char byte = rest_[end];
            if (byte == '\\') ++end;
            if (byte == '"') in_string = !in_string;
            if (in_string) continue;
            if (byte == '[' || byte == '{') ++depth;
            if (byte == ']' || byte == '}') --depth;
            if (depth == 0 && (byte == ',' || byte == ':')) break;
        }
        const std::string_view element = rest_.substr(0, end);
        rest_.remove_prefix(std::min(rest_.size(), end + 1));
        return element;
    }

private:
    std::string_view rest_;
};

std::string_view unquoted(std::string_view text) { return text.substr(1, text.size() - 2); }

// Returns the JSON text of a field, or an empty view if `object` has no such field.
std::string_view field_of(std::string_view object, std::string_view name) {
    json_elements fields(object);
    for (std::string_view key = fields.next(); !key.empty(); key = fields.next()) {
        const std::string_view value = fields.next();
        if (unquoted(key) == name) return value;
    }
    return {};
}

// Appends a comma unless `out` ends with the opening bracket of a list or an object.
std::string& separate(std::string& out) {
    if (out.back() != '[' && out.back() != '{') out += ',';
    return out;
}

void append_base64(std::string& out, std::string_view bytes) {
    constexpr std::string_view alphabet =
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    for (std::size_t at = 0; at < bytes.size(); at += 3) {
        const std::string_view group = bytes.substr(at, 3);
        std::uint32_t bits = 0;
        for (std::size_t index = 0; index < 3; ++index)
            bits =
                bits << 8 | (index < group.size() ? static_cast<std::uint8_t>(group[index]) : 0u);
        for (std::size_t index = 0; index < 4; ++index)
            out += index <= group.size() ? alphabet[bits >> (18 - 6 * index) & 63] : '=';
    }
}

void append_blob(std::string& out, std::string_view bytes, bool as_array) {
    out += as_array ? '[' : '"';
    if (as_array) {
        for (const char byte : bytes)
            separate(out) += std::to_string(static_cast<std::uint8_t>(byte));
    } else {
        append_base64(out, bytes);
    }
    out += as_array ? ']' : '"';
}

// Removes the prefix of `text` that matches `pattern`, in which '0' stands for any digit, and
// returns that prefix. Returns an empty view if there is no match.
std::string_view take_match(std::string_view& text, std::string_view pattern) {
    const std::string_view prefix = text.substr(0, pattern.size());
    const auto matches = [](char wanted, char found) {
        return wanted == '0' ? found >= '0' && found <= '9' : wanted == found;
    };
    if (!std::ranges::equal(pattern, prefix, matches)) return {};
    text.remove_prefix(prefix.size());
    return prefix;
}

// Converts one of SQLite's time formats to RFC 3339. Returns "" for any other text.
std::string to_rfc3339(std::string_view text) {
    std::string result(take_match(text, "0000-00-00"));
    if (result.empty()) return {};
    if (text.empty()) return result + "T00:00:00Z";
    std::string_view minutes = take_match(text, " 00:00");
    if (minutes.empty()) minutes = take_match(text, "T00:00");
    if (minutes.empty()) return {};
    const std::string_view seconds = take_match(text, ":00");
    result.append("T").append(minutes.substr(1)).append(seconds.empty() ? ":00" : seconds);
    std::string_view digits = seconds.empty() ? "" : take_match(text, ".0");
    std::string fraction;
    for (; !digits.empty(); digits = take_match(text, "0")) fraction += digits;
    result.append(fraction, 0,
                  fraction.find_last_not_of(".0") + 1);  // rqlite omits trailing zeros.
    if (text.empty() || text == "Z") return result + "Z";
    result += take_match(text, text.starts_with('-') ? "-00:00" : "+00:00");
    return text.empty() ? result : "";
}

// Converts a Unix time to RFC 3339. Like rqlite, it takes a number above 10^12 for
// milliseconds. Returns "" unless `number` is an integer that gives a year of four digits.
std::string unix_time_to_rfc3339(std::string_view number) {
    std::int64_t count = 0;
    const char* const end = number.data() + number.size();
    const auto [rest, failure] = std::from_chars(number.data(), end, count);
    if (failure != std::errc() || rest != end) return {};
    const bool in_milliseconds = count > 1'000'000'000'000;
    const std::time_t seconds = in_milliseconds ? count / 1000 : count;
    std::tm fields{};
    std::array<char, 32> text{};
    if (::gmtime_r(&seconds, &fields) == nullptr) return {};
    std::string time(text.data(), std::strftime(text.data(), text.size(), "%Y-%m-%d %T", &fields));
    if (in_milliseconds) time += "." + std::to_string(1000 + count % 1000).substr(1);
    return to_rfc3339(time);
}

// The name and type of a column, both as JSON strings.
struct result_column {
    std::string_view name, type;

    bool holds_times() const {
        return type == R"("date")" || type == R"("datetime")" || type == R"("timestamp")";
    }
};

void append_cell(std::string& out, std::string_view cell, const result_column& column,
                 const result_options& options) {
    if (!cell.starts_with('{') && column.holds_times()) {
        const std::string time =
            cell.starts_with('"') ? to_rfc3339(unquoted(cell)) : unix_time_to_rfc3339(cell);
        out += time.empty() ? std::string(cell) : '"' + time + '"';
        return;
    }
    if (!cell.starts_with('{')) {
        out += cell;
        return;
    }
    json_elements tagged(cell);
    const std::string_view tag = unquoted(tagged.next());
    const std::string_view content = unquoted(tagged.next());
    if (tag == "real") {
        out += content.starts_with('-') ? "-9e999" : "9e999";  // as SQLite writes infinity in JSON
    } else if (tag == "text") {
        out += json_text(from_hex(content).value_or(""));
    } else {
        append_blob(out, from_hex(content).value_or(""), options.blob_array);
    }
}

// A write under the rules of 0.2 returns no types.
std::vector<result_column> columns_of(std::string_view result) {
    std::vector<result_column> columns;
    json_elements names(field_of(result, "columns")), types(field_of(result, "types"));
    for (std::string_view name = names.next(); !name.empty(); name = names.next()) {
        const std::string_view type = types.next();
        columns.push_back({name, type.empty() ? R"("")" : type});
    }
    return columns;
}

// Returns false if the response becomes too large.
bool append_rows(std::string& out, std::string_view result, const result_options& options) {
    const std::vector<result_column> columns = columns_of(result);
    const auto append_key = [&](const result_column& column) {
        separate(out);
        if (options.associative) out.append(column.name).append(":");
    };
    const char open = options.associative ? '{' : '[', close = options.associative ? '}' : ']';
    out += '{';
    if (!options.associative) out.append(R"("columns":)").append(field_of(result, "columns"));
    separate(out).append(R"("types":)") += open;
    for (const result_column& column : columns) {
        append_key(column);
        out += column.type;
    }
    out += close;
    const std::string_view values = field_of(result, "values");
    if (values == "[]" && !options.associative) {
        out += '}';
        return true;
    }
    out += options.associative ? R"(,"rows":[)" : R"(,"values":[)";
    json_elements rows(values);
    for (std::string_view row = rows.next(); !row.empty(); row = rows.next()) {
        separate(out) += open;
        json_elements cells(row);
        for (const result_column& column : columns) {
            append_key(column);
            append_cell(out, cells.next(), column, options);
        }
        out += close;
        if (out.size() > response_bytes_max) return false;
    }
    out += "]}";
    return true;
}

// rqlite omits counts that are 0.
void append_counts(std::string& out, std::string_view result, const result_options& options) {
    out += '{';
    for (const char* name : {"last_insert_id", "rows_affected"}) {
        const std::string_view count = field_of(result, name);
        if (!count.empty() && count != "0")
            separate(out).append("\"").append(name).append("\":").append(count);
    }
    if (options.associative) separate(out) += R"("rows":null)";
    out += '}';
}

void append_translated(std::string& out, std::string_view result, const result_options& options) {
    const std::size_t start = out.size();
    if (result.starts_with(R"({"error")")) {
        out += explain_lookalikes(std::string(result));
    } else if (!result.starts_with(R"({"columns")")) {
        append_counts(out, result, options);
    } else if (!append_rows(out, result, options)) {
        out.resize(start);
        out += error_json(
            "the statement was executed, but its rows exceed 32 MiB in this format: "
            "request less data at a time");
    }
}

// After a failed transaction, rqlite lists the results up to the statement that failed. The earlier
// statements were rolled back, so their results are empty here.
std::string translate_failure(std::string_view reply, const result_options& options) {
    const json failure = json::parse(explain_lookalikes(std::string(reply)));
    const auto& message = failure.at("error").get_ref<const std::string&>();
    if (options.independent) return request_error_json("no statement took effect: " + message);
    if (!failure.contains("statement") && options.group_sizes.size() != 1)
        return request_error_json(message);
    std::string out = R"({"results":[)";
    auto preceding = failure.value("statement", std::size_t{0});
    for (const std::size_t size : options.group_sizes) {
        if (preceding < size) break;
        preceding -= size;
        out += "{},";
    }
    return out + error_json(message) + "]}";
}

}  // namespace

std::string translate_reply(std::string_view reply, const result_options& options) {
    if (reply.starts_with(R"({"error")")) return translate_failure(reply, options);
    std::string out = R"({"results":[)";
    json_elements results(field_of(reply, "results"));
    for (const std::size_t size : options.group_sizes) {
        for (std::size_t skipped = 1; skipped < size; ++skipped) results.next();
        append_translated(separate(out), results.next(), options);
    }
    return out + "]}";
}

std::string request_error_json(std::string_view message) {
    return R"({"results":[)" + error_json(message) + R"(],"error":)" + json_text(message) + "}";
}

}  // namespace sqlited::rqlite
