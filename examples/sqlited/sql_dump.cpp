#include "sql_dump.hpp"

#include <algorithm>
#include <charconv>

#include "schema_functions.hpp"
#include "search_limit.hpp"
#include "sql_tokens.hpp"
#include "writer_files.hpp"

namespace sqlited {

using raftkit::result;

namespace {

// A dump spells a blob in hexadecimal, so a row of the maximum size takes twice its bytes.
constexpr std::size_t statement_bytes_max = 3 * std::size_t{value_bytes_max};

// Unlike `token_equals`, this does not match a quoted name.
bool is_keyword(std::string_view token, std::string_view keyword) {
    return token.size() == keyword.size() && token_equals(token, keyword);
}

// Recent versions of sqlite3 dump a text that has control characters as unistr('a\u000ab\\c'). This
// function decodes those escapes for an SQLite that lacks unistr().
void decode_dumped_text(sqlite3_context* call, int, sqlite3_value** arguments) {
    if (sqlite3_value_type(arguments[0]) == SQLITE_NULL) return;
    const auto* escaped = reinterpret_cast<const char*>(sqlite3_value_text(arguments[0]));
    if (escaped == nullptr) return sqlite3_result_error_nomem(call);
    std::string_view rest(escaped, static_cast<std::size_t>(sqlite3_value_bytes(arguments[0])));
    std::string text;
    while (!rest.empty()) {
        if (rest[0] != '\\' || rest.starts_with("\\\\")) {
            text += rest[0];
            rest.remove_prefix(rest[0] == '\\' ? 2 : 1);
            continue;
        }
        unsigned code = 0;
        if (rest.size() < 6 || rest[1] != 'u' ||
            std::from_chars(rest.data() + 2, rest.data() + 6, code, 16).ptr != rest.data() + 6 ||
            code > 0x7f) {
            return sqlite3_result_error(
                call, "this SQLite lacks that escape of unistr(): load a file from .backup instead",
                -1);
        }
        text += static_cast<char>(code);
        rest.remove_prefix(6);
    }
    sqlite3_result_text64(call, text.data(), text.size(), SQLITE_TRANSIENT, SQLITE_UTF8);
}

result<void> provide_unistr(const connection& db) {
    if (db.prepare("SELECT unistr('')")) return {};
    // The schema must not use the function, because other connections lack it.
    const int code = sqlite3_create_function(db.get(), "unistr", 1, SQLITE_UTF8 | SQLITE_DIRECTONLY,
                                             nullptr, decode_dumped_text, nullptr, nullptr);
    if (code != SQLITE_OK) return error_of(code);
    return {};
}

}  // namespace

bool is_sql_dump(std::string_view start) {
    sql_tokens tokens(start.substr(0, std::min<std::size_t>(start.find('\0'), 4096)));
    const std::string_view first = tokens.next();
    return is_keyword(first, "BEGIN") ||
           (is_keyword(first, "PRAGMA") && is_keyword(tokens.next(), "foreign_keys"));
}

// The body of a trigger contains semicolons, and ends with "; END;".
std::size_t statement_length(std::string_view sql) {
    sql_tokens tokens(sql);
    std::string_view previous, before_previous;
    bool is_trigger = false;
    std::size_t position = 0;
    for (std::string_view token = tokens.next(); !token.empty(); token = tokens.next()) {
        is_trigger |=
            ++position == 2 && is_keyword(previous, "CREATE") && is_keyword(token, "TRIGGER");
        if (token == ";" &&
            (!is_trigger || (before_previous == ";" && is_keyword(previous, "END"))))
            return static_cast<std::size_t>(token.data() - sql.data()) + 1;
        before_previous = std::exchange(previous, token);
    }
    return 0;
}

dump_loader::dump_loader(connection db, const surroundings& around)
    : db_(std::move(db)), scope_(db_, around, sql_rules::of_dump) {}

result<std::unique_ptr<dump_loader>> dump_loader::open(const std::string& path,
                                                       const surroundings& around,
                                                       bool ignores_checks) {
    auto db = connection::open(path, SQLITE_OPEN_READWRITE, writer_files());
    if (!db) return db.why();
    // The file is discarded after a crash, and synced by the caller otherwise.
    result<void> done =
        db->run("PRAGMA page_size = " + std::to_string(page_bytes) +
                ";PRAGMA journal_mode = MEMORY;PRAGMA synchronous = OFF;PRAGMA trusted_schema = OFF"
                ";PRAGMA max_page_count = " +
                std::to_string(std::min<u64>(around.steps_max / steps_per_page, 1u << 30)) +
                ";PRAGMA user_version = 0");  // This writes the first page.
    if (done && around.rules_of_0_4) done = provide_unistr(*db);
    if (done && ignores_checks) done = db->run("PRAGMA ignore_check_constraints = ON");
    if (done) done = limit_searches(*db);
    if (done) done = prepare_replay(*db);
    if (done) done = allow_extensions_in_schema(*db);
    if (done) done = disable_unreplicated_tables(*db);
    if (!done) return done.why();
    return std::make_unique<dump_loader>(std::move(*db), around);
}

result<void> dump_loader::append(std::string_view chunk) {
    if (objection_.empty() && chunk.find('\0') != chunk.npos)
        objection_ = "the dump contains a NUL byte, so it is not SQL text";
    if (!objection_.empty()) return {};
    std::string_view rest = pending_.append(chunk);
    while (objection_.empty()) {
        const std::size_t length = statement_length(rest);
        if (length == 0) break;
        if (auto done = execute(rest.substr(0, length)); !done) return done;
        rest.remove_prefix(length);
    }
    pending_.erase(0, pending_.size() - rest.size());
    if (objection_.empty() && pending_.size() > statement_bytes_max)
        objection_ = "the statement after line " + std::to_string(line_) + " exceeds 48 MiB";
    return {};
}

result<void> dump_loader::execute(std::string_view sql) {
    line_ += static_cast<u64>(std::ranges::count(sql, '\n'));
    const int code = sqlite3_exec(db_.get(), std::string(sql).c_str(), nullptr, nullptr, nullptr);
    saw_transaction_ |= sqlite3_get_autocommit(db_.get()) == 0;
    if (code == SQLITE_OK && replay::refusal().empty()) return {};
    // A dump that writes to the schema table can corrupt its own file, on every node alike.
    if (replay::refusal().empty() && (code & 0xff) != SQLITE_CORRUPT && is_local_failure(code))
        return db_.last_error();
    objection_ = "the dump fails at line " + std::to_string(line_) + ": " +
                 (replay::refusal().empty() ? sqlite3_errmsg(db_.get()) : replay::refusal());
    if (objection_.ends_with("no such function: unistr"))
        objection_ += ". Load a file from sqlite3's .backup instead";
    return {};
}

result<std::string> dump_loader::finish() {
    if (objection_.empty() && !sql_tokens(pending_).next().empty()) {
        if (auto done = execute(pending_); !done) return done.why();
    }
    if (objection_.empty() && (!saw_transaction_ || sqlite3_get_autocommit(db_.get()) == 0)) {
        objection_ =
            "the dump does not end with the COMMIT of its transaction, so it may be truncated: "
            "send the complete output of sqlite3's .dump";
    }
    return objection_;
}

}  // namespace sqlited
