#include "sql_values.hpp"

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <limits>

#include <nlohmann/json.hpp>

#include "json_text.hpp"

namespace sqlited {

using nlohmann::json;

namespace {

constexpr std::string_view hex_digits = "0123456789abcdef";
constexpr std::string_view name_prefixes = ":@$";

char to_lower(char letter) {
    return letter >= 'A' && letter <= 'Z' ? static_cast<char>(letter - 'A' + 'a') : letter;
}

// Returns the string in a value of the form {"tag": "string"}, or null for any other value.
const std::string* tagged_string(const json& value, const char* tag) {
    if (!value.is_object() || value.size() != 1 || value.begin().key() != tag) return nullptr;
    return value.begin()->get_ptr<const std::string*>();
}

int bind_text(sqlite3_stmt* target, int index, const std::string& text) {
    return sqlite3_bind_text64(target, index, text.data(), text.size(), SQLITE_TRANSIENT,
                               SQLITE_UTF8);
}

int bind_blob(sqlite3_stmt* target, int index, std::string hex, value_format format) {
    // 0.2 folds case by setting a bit, so stored entries may spell 0 to 9 as the bytes 16 to 25.
    if (format == value_format::basic) {
        for (char& digit : hex) digit = static_cast<char>(digit | 0x20);
    }
    const auto bytes = from_hex(hex);
    if (!bytes) return SQLITE_MISMATCH;
    return sqlite3_bind_blob64(target, index, bytes->data(), bytes->size(), SQLITE_TRANSIENT);
}

int bind_tagged(sqlite3_stmt* target, int index, const json& value, value_format format) {
    if (const std::string* hex = tagged_string(value, "blob"))
        return bind_blob(target, index, *hex, format);
    if (format == value_format::basic) return SQLITE_MISMATCH;
    if (const std::string* hex = tagged_string(value, "text")) {
        const auto bytes = from_hex(*hex);
        return bytes ? bind_text(target, index, *bytes) : SQLITE_MISMATCH;
    }
    const std::string* real = tagged_string(value, "real");
    if (real == nullptr || (*real != "Infinity" && *real != "-Infinity")) return SQLITE_MISMATCH;
    constexpr double infinity = std::numeric_limits<double>::infinity();
    return sqlite3_bind_double(target, index, *real == "Infinity" ? infinity : -infinity);
}

int bind_value(sqlite3_stmt* target, int index, const json& value, value_format format) {
    switch (value.type()) {
        case json::value_t::null: return sqlite3_bind_null(target, index);
        case json::value_t::boolean:
            return sqlite3_bind_int(target, index, value.get<bool>() ? 1 : 0);
        case json::value_t::number_unsigned:
            // An integer beyond 64 signed bits becomes a real, as it does in a SQL literal.
            if (value.get<std::uint64_t>() > std::numeric_limits<sqlite3_int64>::max())
                return sqlite3_bind_double(target, index, value.get<double>());
            [[fallthrough]];
        case json::value_t::number_integer:
            return sqlite3_bind_int64(target, index, value.get<sqlite3_int64>());
        case json::value_t::number_float:
            return sqlite3_bind_double(target, index, value.get<double>());
        case json::value_t::string:
            return bind_text(target, index, value.get_ref<const std::string&>());
        default: return bind_tagged(target, index, value, format);
    }
}

// Returns the indexes of the parameters that `name` refers to. SQLite treats :a, @a and $a as three
// parameters, and the name "a" refers to all of them.
std::vector<int> find_parameters(sqlite3_stmt* target, const std::string& name) {
    std::vector<int> indexes;
    for (const char prefix : name_prefixes) {
        const std::string spelling = name.starts_with(prefix) ? name : prefix + name;
        if (const int index = sqlite3_bind_parameter_index(target, spelling.c_str()))
            indexes.push_back(index);
    }
    return indexes;
}

// An object such as {"text": "00"} can be one positional value, or the value of the parameter
// :text. The statement decides: a named parameter means that the object names it.
bool has_named_values(sqlite3_stmt* target, const json& item, value_format format) {
    if (item.size() != 2 || !item[1].is_object()) return false;
    const json& object = item[1];
    if (tagged_string(object, "blob") != nullptr) return false;
    const bool is_tagged =
        tagged_string(object, "text") != nullptr || tagged_string(object, "real") != nullptr;
    const char* first = sqlite3_bind_parameter_name(target, 1);
    return format == value_format::basic || !is_tagged || (first != nullptr && first[0] != '?');
}

std::string describe_invalid_value(const std::string& label, const json& value) {
    if (tagged_string(value, "blob") != nullptr) {
        return label +
               " is a blob, but does not consist of pairs of hexadecimal digits. To send text for "
               "a parameter that is named blob, write its name as \":blob\"";
    }
    return label + " is invalid: " + invalid_value_text;
}

int bind_positional(sqlite3_stmt* target, const json& item, value_format format, std::string& why) {
    for (std::size_t position = 1; position < item.size(); ++position) {
        const int code = bind_value(target, static_cast<int>(position), item[position], format);
        if (code == SQLITE_OK) continue;
        if (format == value_format::typed && code == SQLITE_MISMATCH)
            why = describe_invalid_value("value " + std::to_string(position), item[position]);
        if (format == value_format::typed && code == SQLITE_RANGE) {
            why = "too many values: the request has " + std::to_string(item.size() - 1) +
                  ", and the statement takes " +
                  std::to_string(sqlite3_bind_parameter_count(target));
        }
        return code;
    }
    return SQLITE_OK;
}

int bind_named(sqlite3_stmt* target, const std::string& name, const json& value, std::string& why) {
    const std::vector<int> indexes = find_parameters(target, name);
    if (indexes.empty()) {
        why = "the statement has no parameter named " + name;
        return SQLITE_RANGE;
    }
    for (const int index : indexes) {
        const int code = bind_value(target, index, value, value_format::typed);
        if (code == SQLITE_MISMATCH) why = describe_invalid_value("the value of " + name, value);
        if (code != SQLITE_OK) return code;
    }
    return SQLITE_OK;
}

void append_tagged(std::string& out, const char* tag, std::string_view text) {
    out.append("{\"").append(tag).append("\":\"").append(text).append("\"}");
}

void append_text(std::string& out, std::string_view text, value_format format) {
    const std::string replaced = json_text(text);
    const bool is_altered = format == value_format::typed &&
                            replaced.find("\xef\xbf\xbd") != std::string::npos &&
                            !is_valid_utf8(text);
    if (is_altered) return append_tagged(out, "text", to_hex(text));
    out += replaced;
}

const char* name_of_storage_class(int storage_class) {
    switch (storage_class) {
        case SQLITE_INTEGER: return "integer";
        case SQLITE_FLOAT: return "real";
        case SQLITE_TEXT: return "text";
        case SQLITE_BLOB: return "blob";
        default: return "";
    }
}

}  // namespace

std::string to_hex(std::string_view bytes) {
    std::string hex;
    hex.reserve(2 * bytes.size());
    for (const char each : bytes) {
        const auto byte = static_cast<unsigned char>(each);
        hex += hex_digits[byte >> 4];
        hex += hex_digits[byte & 15];
    }
    return hex;
}

std::optional<std::string> from_hex(std::string_view hex) {
    if (hex.size() % 2 != 0) return std::nullopt;
    std::string bytes;
    for (std::size_t at = 0; at < hex.size(); at += 2) {
        const std::size_t high = hex_digits.find(to_lower(hex[at]));
        const std::size_t low = hex_digits.find(to_lower(hex[at + 1]));
        if (high == hex_digits.npos || low == hex_digits.npos) return std::nullopt;
        bytes += static_cast<char>(high << 4 | low);
    }
    return bytes;
}

int bind_parameters(sqlite3_stmt* target, const json& item, value_format format, std::string& why) {
    if (!item.is_array()) return SQLITE_OK;
    if (!has_named_values(target, item, format)) return bind_positional(target, item, format, why);
    for (const auto& [name, value] : item[1].items()) {
        const int code =
            format == value_format::typed
                ? bind_named(target, name, value, why)
                : bind_value(target, sqlite3_bind_parameter_index(target, (":" + name).c_str()),
                             value, format);
        if (code != SQLITE_OK) return code;
    }
    return SQLITE_OK;
}

void append_value(std::string& out, sqlite3_stmt* row, int column, value_format format) {
    // SQLite requires that the pointer is fetched before the size.
    const auto view = [&](const void* bytes) {
        return std::string_view(static_cast<const char*>(bytes),
                                static_cast<std::size_t>(sqlite3_column_bytes(row, column)));
    };
    switch (sqlite3_column_type(row, column)) {
        case SQLITE_INTEGER: out += std::to_string(sqlite3_column_int64(row, column)); return;
        case SQLITE_FLOAT: {
            const double real = sqlite3_column_double(row, column);
            if (format == value_format::typed && std::isinf(real))
                return append_tagged(out, "real", real > 0 ? "Infinity" : "-Infinity");
            out += json_text(real);
            return;
        }
        case SQLITE_TEXT: return append_text(out, view(sqlite3_column_text(row, column)), format);
        case SQLITE_BLOB:
            return append_tagged(out, "blob", to_hex(view(sqlite3_column_blob(row, column))));
        default: out += "null";
    }
}

void column_types::observe_row() {
    classes_.resize(static_cast<std::size_t>(sqlite3_column_count(query_)), SQLITE_NULL);
    int column = 0;
    for (int& shared : classes_) {
        const int found = sqlite3_column_type(query_, column++);
        if (found != SQLITE_NULL && found != shared) shared = shared == SQLITE_NULL ? found : 0;
    }
}

std::string column_types::to_json(std::size_t bytes_max) const {
    std::string list = "[";
    for (int column = 0; column < sqlite3_column_count(query_); ++column) {
        const char* declared = sqlite3_column_decltype(query_, column);
        std::string type = declared != nullptr ? declared : "";
        std::ranges::transform(type, type.begin(), to_lower);
        if (const auto index = static_cast<std::size_t>(column);
            type.empty() && index < classes_.size())
            type = name_of_storage_class(classes_[index]);
        list += (column == 0 ? "" : ",") + json_text(type);
        if (list.size() > bytes_max) return {};
    }
    return list + "]";
}

}  // namespace sqlited
