#include "statements.hpp"

#include <cstring>
#include <limits>

#include <nlohmann/json.hpp>

#include "json_text.hpp"

namespace sqlited {

using nlohmann::json;

namespace {

constexpr const char* digits = "0123456789abcdef";

bool is_blob(const json& value) {
    return value.is_object() && value.size() == 1 && value.contains("blob") &&
           value["blob"].is_string();
}

// -1: not hexadecimal.
int digit_of(char of) {
    const char* found = std::strchr(digits, of | 0x20);
    return of != '\0' && found != nullptr ? static_cast<int>(found - digits) : -1;
}

bool read_blob(const std::string& hex, std::string& bytes) {
    for (std::size_t k = 0; k + 1 < hex.size(); k += 2) {
        const int high = digit_of(hex[k]), low = digit_of(hex[k + 1]);
        if (high < 0 || low < 0) return false;
        bytes.push_back(static_cast<char>(high << 4 | low));
    }
    return hex.size() % 2 == 0;
}

int bind(sqlite3_stmt* to, int place, const json& value) {
    switch (value.type()) {
        case json::value_t::null: return sqlite3_bind_null(to, place);
        case json::value_t::boolean: return sqlite3_bind_int(to, place, value.get<bool>() ? 1 : 0);
        case json::value_t::number_unsigned:  // too large for SQLite: as in its own text
            if (value.get<u64>() > std::numeric_limits<sqlite3_int64>::max())
                return sqlite3_bind_double(to, place, value.get<double>());
            [[fallthrough]];
        case json::value_t::number_integer:
            return sqlite3_bind_int64(to, place, value.get<sqlite3_int64>());
        case json::value_t::number_float:
            return sqlite3_bind_double(to, place, value.get<double>());
        case json::value_t::string: {
            const auto& text = value.get_ref<const std::string&>();
            return sqlite3_bind_text64(to, place, text.data(), text.size(), SQLITE_TRANSIENT,
                                       SQLITE_UTF8);
        }
        default: break;
    }
    std::string bytes;
    if (!is_blob(value) || !read_blob(value["blob"].get_ref<const std::string&>(), bytes))
        return SQLITE_MISMATCH;
    return sqlite3_bind_blob64(to, place, bytes.data(), bytes.size(), SQLITE_TRANSIENT);
}

// `asked`: the SQL, then values for ?, or one object for :names.
int bind_all(sqlite3_stmt* to, const json& asked) {
    if (!asked.is_array()) return SQLITE_OK;
    const bool named = asked.size() == 2 && asked[1].is_object() && !is_blob(asked[1]);
    if (!named) {
        for (std::size_t k = 1; k < asked.size(); ++k) {
            if (const int why = bind(to, static_cast<int>(k), asked[k]); why != SQLITE_OK)
                return why;
        }
        return SQLITE_OK;
    }
    for (const auto& [name, value] : asked[1].items()) {
        const int place = sqlite3_bind_parameter_index(to, (":" + name).c_str());
        if (const int why = bind(to, place, value); why != SQLITE_OK) return why;
    }
    return SQLITE_OK;
}

void put_value(std::string& out, sqlite3_stmt* row, int column) {
    const auto size = [&] { return static_cast<std::size_t>(sqlite3_column_bytes(row, column)); };
    switch (sqlite3_column_type(row, column)) {
        case SQLITE_INTEGER: out += std::to_string(sqlite3_column_int64(row, column)); return;
        case SQLITE_FLOAT: out += json_text(sqlite3_column_double(row, column)); return;
        case SQLITE_TEXT: {
            const auto* text = reinterpret_cast<const char*>(sqlite3_column_text(row, column));
            out += json_text(std::string(text, size()));
            return;
        }
        case SQLITE_BLOB: {
            const auto* bytes = static_cast<const unsigned char*>(sqlite3_column_blob(row, column));
            out += R"({"blob":")";
            for (std::size_t k = 0, count = size(); k < count; ++k)
                out += {digits[bytes[k] >> 4], digits[bytes[k] & 15]};
            out += R"("})";
            return;
        }
        default: out += "null";
    }
}

// The last step's code.
int put_rows(std::string& out, sqlite3_stmt* of, std::size_t bytes_max) {
    const int columns = sqlite3_column_count(of);
    out += R"({"columns":[)";
    for (int k = 0; k < columns; ++k) {
        out += (k == 0 ? "" : ",") + json_text(sqlite3_column_name(of, k));
        if (out.size() > bytes_max) return SQLITE_TOOBIG;
    }
    out += R"(],"values":[)";
    int step = SQLITE_ROW;
    for (bool first = true; (step = sqlite3_step(of)) == SQLITE_ROW; first = false) {
        out += first ? "[" : ",[";
        for (int k = 0; k < columns; ++k) {
            if (k != 0) out += ",";
            put_value(out, of, k);
            if (out.size() > bytes_max) return SQLITE_TOOBIG;
        }
        out += "]";
    }
    out += "]}";
    return step;
}

int run_one(sqlite3* db, const json& asked, std::string& out, std::size_t bytes_max) {
    const std::string& sql = (asked.is_array() ? asked[0] : asked).get_ref<const std::string&>();
    sqlite3_stmt* prepared = nullptr;
    const char* rest = nullptr;
    const int why =
        sqlite3_prepare_v2(db, sql.data(), static_cast<int>(sql.size()), &prepared, &rest);
    const statement owner(prepared);
    if (why != SQLITE_OK) return why;
    if (prepared == nullptr) return out += "{}", SQLITE_OK;  // a comment, or nothing
    if (std::string_view(rest).find_first_not_of(" \t\r\n;") != std::string_view::npos)
        return SQLITE_MISUSE;
    if (const int bound = bind_all(prepared, asked); bound != SQLITE_OK) return bound;
    if (sqlite3_column_count(prepared) > 0) return put_rows(out, prepared, bytes_max);
    const int before = sqlite3_total_changes(db);
    const int step = sqlite3_step(prepared);
    // What changes no rows leaves the number of the statement before.
    const int rows = sqlite3_total_changes(db) == before ? 0 : sqlite3_changes(db);
    out += R"({"last_insert_id":)" + std::to_string(sqlite3_last_insert_rowid(db)) +
           R"(,"rows_affected":)" + std::to_string(rows) + "}";
    return step;
}

std::string words_for(sqlite3* db, int why) {
    if (why == SQLITE_MISUSE)
        return "a string may contain only one SQL statement: send several statements as a list";
    if (why == SQLITE_MISMATCH)
        return std::string(invalid_value_text) + ", and a row id must be an integer";
    if (why == SQLITE_RANGE) return "a value does not match any parameter of the statement";
    if (why == SQLITE_TOOBIG)
        return "the result or a value is too large: request less data at a time";
    if (why == SQLITE_FULL)
        return "the request grows the database by too many pages, or a table has run out of row "
               "ids";
    return sqlite3_errmsg(db);
}

}  // namespace

std::string error_json(std::string_view why, int number) {
    json made{{"error", why}};
    if (number >= 0) made["statement"] = number;
    return json_text(made);
}

std::string check_statements(std::string_view text) {
    const json asked = json::parse(text, nullptr, false);
    // The parser takes a NUL byte for the end of its input, and would drop the text after it.
    if (asked.is_discarded() || text.find('\0') != text.npos) return "the body is not JSON";
    if (!asked.is_array()) return "the body is not a list of statements";
    for (const json& each : asked) {
        const bool fits =
            each.is_string() || (each.is_array() && !each.empty() && each[0].is_string());
        if (!fits)
            return "each statement must be a string, or a list of a string followed by its "
                   "parameter values";
    }
    return {};
}

bool names_addresses(std::string_view text) {
    for (const json& each : json::parse(text, nullptr, false)) {
        const auto& sql = (each.is_array() ? each[0] : each).get_ref<const std::string&>();
        if (sqlite3_strlike("%fts3\\_tokenizer%", sql.c_str(), '\\') == 0) return true;
    }
    return false;
}

answer run_statements(const connection& on, std::string_view text, std::size_t bytes_max) {
    answer made{R"({"results":[)", SQLITE_OK, {}};
    int number = 0;
    for (const json& each : json::parse(text, nullptr, false)) {
        if (number != 0) made.json += ",";
        const int why = run_one(on.get(), each, made.json, bytes_max);
        if (why != SQLITE_OK && why != SQLITE_DONE) {
            made.failed = why;
            made.why = words_for(on.get(), why);
            made.json = error_json(made.why, number);
            return made;
        }
        ++number;
    }
    made.json += "]}";
    return made;
}

}  // namespace sqlited
