#include "schema_functions.hpp"

#include <deque>
#include <functional>
#include <map>
#include <span>
#include <utility>
#include <vector>

#include "replay.hpp"

namespace sqlited {

using raftkit::result;

namespace {

struct json_function {
    std::string name;
    int arguments;  // -1 means any number.
    bool is_aggregate;
};

// Returns the JSON functions of this SQLite version that are not marked as innocuous.
result<std::vector<json_function>> find_unmarked_functions() {
    const auto db = connection::open(":memory:", SQLITE_OPEN_READWRITE);
    if (!db) return db.why();
    const auto rows = db->prepare(
        "SELECT name, narg, type <> 's' FROM pragma_function_list WHERE builtin AND "
        "(name LIKE 'json%' OR name LIKE '->%') AND NOT flags & " +
        std::to_string(SQLITE_INNOCUOUS));
    if (!rows) return rows.why();
    std::vector<json_function> found;
    int step = SQLITE_ROW;
    while ((step = sqlite3_step(rows->get())) == SQLITE_ROW) {
        found.push_back({reinterpret_cast<const char*>(sqlite3_column_text(rows->get(), 0)),
                         sqlite3_column_int(rows->get(), 1),
                         sqlite3_column_int(rows->get(), 2) != 0});
    }
    if (step != SQLITE_DONE) return db->last_error();
    return found;
}

void return_value(sqlite3_context* call, sqlite3_value* value) {
    sqlite3_result_value(call, value);
    sqlite3_result_subtype(call, sqlite3_value_subtype(value));
}

// Calls SQLite's built-in functions on a separate connection, where no wrapper hides them.
//
// A value's subtype distinguishes JSON from other text, and neither a bound parameter nor a result
// column keeps it. The values therefore travel through two helper functions, as in
// `SELECT deliver(json_array(argument(0), argument(1)))`.
class builtin_caller {
public:
    using receiver = std::function<void(sqlite3_value*)>;

    // Passes the result to `receive`, or makes `outer` fail with the function's error.
    void call(sqlite3_context* outer, const std::string& name, std::span<sqlite3_value*> arguments,
              const receiver& receive) {
        sqlite3_stmt* const query = prepared(name, arguments.size());
        if (query == nullptr) return fail(outer);
        arguments_ = arguments;
        receive_ = &receive;
        if (sqlite3_step(query) != SQLITE_ROW) fail(outer);
        sqlite3_reset(query);
    }

private:
    static void argument(sqlite3_context* call, int, sqlite3_value** index) {
        const auto& self = *static_cast<builtin_caller*>(sqlite3_user_data(call));
        return_value(call, self.arguments_[static_cast<std::size_t>(sqlite3_value_int(index[0]))]);
    }
    static void deliver(sqlite3_context* call, int, sqlite3_value** value) {
        (*static_cast<builtin_caller*>(sqlite3_user_data(call))->receive_)(value[0]);
    }

    bool open() {
        auto opened = connection::open(":memory:", SQLITE_OPEN_READWRITE);
        if (!opened) return false;
        const auto define = [&](const char* name, decltype(&argument) function) {
            return sqlite3_create_function(opened->get(), name, 1, SQLITE_UTF8, this, function,
                                           nullptr, nullptr) == SQLITE_OK;
        };
        if (!define("argument", argument) || !define("deliver", deliver)) return false;
        sqlite3_limit(opened->get(), SQLITE_LIMIT_LENGTH, value_bytes_max);
        db_ = std::move(*opened);
        return true;
    }

    sqlite3_stmt* prepared(const std::string& name, std::size_t count) {
        if (!db_.is_open() && !open()) return nullptr;
        statement& query = queries_[{name, count}];
        if (query != nullptr) return query.get();
        std::string sql = "SELECT deliver(\"" + name + "\"(";
        for (std::size_t index = 0; index < count; ++index)
            sql += (index == 0 ? "argument(" : ",argument(") + std::to_string(index) + ")";
        if (auto compiled = db_.prepare(sql + "))")) query = std::move(*compiled);
        return query.get();
    }

    void fail(sqlite3_context* outer) const {
        if (!db_.is_open()) return sqlite3_result_error_nomem(outer);
        sqlite3_result_error(outer, sqlite3_errmsg(db_.get()), -1);
        sqlite3_result_error_code(outer, sqlite3_errcode(db_.get()));
    }

    connection db_;
    std::map<std::pair<std::string, std::size_t>, statement> queries_;
    std::span<sqlite3_value*> arguments_;
    const receiver* receive_ = nullptr;
};

struct wrapper {
    std::string name;
    std::shared_ptr<builtin_caller> builtins;

    static wrapper& of(sqlite3_context* call) {
        return *static_cast<wrapper*>(sqlite3_user_data(call));
    }
    static void destroy(void* self) { delete static_cast<wrapper*>(self); }
};

void call_scalar(sqlite3_context* call, int count, sqlite3_value** arguments) {
    const wrapper& self = wrapper::of(call);
    self.builtins->call(call, self.name, {arguments, static_cast<std::size_t>(count)},
                        [call](sqlite3_value* value) { return_value(call, value); });
}

// json_group_array() and json_group_object() call the built-in aggregate on one row at a time, and
// join the elements that it returns.
//
// Above the limit for one value, the oldest elements are only counted. A window may still remove
// them before the result is needed.
class json_elements {
public:
    void push_back(std::string_view element) {
        text_.append(element).push_back(',');
        sizes_.push_back(static_cast<u32>(element.size() + 1));
        for (; text_.size() - start_ > value_bytes_max; ++dropped_) {
            dropped_bytes_ = (dropped_ != 0 ? dropped_bytes_ : 0) + sizes_.front();
            erase_first();
        }
    }
    void pop_front() {
        if (dropped_ != 0) {
            --dropped_;
        } else if (!sizes_.empty()) {
            erase_first();
        }
    }
    bool is_too_large() const { return dropped_ != 0; }
    bool is_far_too_large() const { return is_too_large() && dropped_bytes_ > 2 * value_bytes_max; }
    std::string_view joined() const {
        if (sizes_.empty()) return {};
        return std::string_view(text_).substr(start_, text_.size() - start_ - 1);
    }

private:
    void erase_first() {
        start_ += sizes_.front();
        sizes_.pop_front();
        if (start_ > text_.size() / 2) text_.erase(0, std::exchange(start_, 0));
    }

    std::string text_;  // From `start_` on, it holds each stored element and a comma.
    std::deque<u32> sizes_;
    std::size_t start_ = 0;
    u64 dropped_ = 0, dropped_bytes_ = 0;
};

struct aggregate_state {
    json_elements* elements;
};

aggregate_state* state_of(sqlite3_context* call, bool create) {
    return static_cast<aggregate_state*>(
        sqlite3_aggregate_context(call, create ? sizeof(aggregate_state) : 0));
}

void add_row(sqlite3_context* call, int count, sqlite3_value** arguments) {
    aggregate_state* const state = state_of(call, true);
    if (state == nullptr) return sqlite3_result_error_nomem(call);
    if (state->elements == nullptr) state->elements = new json_elements;
    if (state->elements->is_far_too_large() && !replay::predates_0_4())
        return sqlite3_result_error_toobig(call);
    const wrapper& self = wrapper::of(call);
    self.builtins->call(
        call, self.name, {arguments, static_cast<std::size_t>(count)}, [&](sqlite3_value* value) {
            const auto* text = reinterpret_cast<const char*>(sqlite3_value_text(value));
            const int bytes = sqlite3_value_bytes(value);
            if (bytes < 2) return sqlite3_result_error_nomem(call);
            state->elements->push_back({text + 1, text + bytes - 1});
        });
}

void remove_first_row(sqlite3_context* call, int, sqlite3_value**) {
    const aggregate_state* const state = state_of(call, false);
    if (state != nullptr) state->elements->pop_front();
}

void return_elements(sqlite3_context* call) {
    constexpr unsigned json_subtype = 'J';
    const bool is_array = wrapper::of(call).name.ends_with("array");
    std::string text = is_array ? "[" : "{";
    if (const aggregate_state* const state = state_of(call, false)) {
        if (state->elements->is_too_large()) return sqlite3_result_error_toobig(call);
        text += state->elements->joined();
    }
    text += is_array ? "]" : "}";
    sqlite3_result_text64(call, text.data(), text.size(), SQLITE_TRANSIENT, SQLITE_UTF8);
    sqlite3_result_subtype(call, json_subtype);
}

void finish_aggregate(sqlite3_context* call) {
    return_elements(call);
    if (const aggregate_state* const state = state_of(call, false)) delete state->elements;
}

result<void> wrap_json_functions(sqlite3* db) {
    static const auto unmarked = find_unmarked_functions();
    if (!unmarked) return unmarked.why();
    constexpr int flags = SQLITE_UTF8 | SQLITE_DETERMINISTIC | SQLITE_INNOCUOUS;
    const auto builtins = std::make_shared<builtin_caller>();
    for (const json_function& each : *unmarked) {
        auto* const self = new wrapper{each.name, builtins};
        const int code =
            each.is_aggregate
                ? sqlite3_create_window_function(
                      db, each.name.c_str(), each.arguments, flags | SQLITE_SUBTYPE, self, add_row,
                      finish_aggregate, return_elements, remove_first_row, wrapper::destroy)
                : sqlite3_create_function_v2(db, each.name.c_str(), each.arguments, flags, self,
                                             call_scalar, nullptr, nullptr, wrapper::destroy);
        if (code != SQLITE_OK) return error_of(code);
    }
    return {};
}

// FTS5 registers placeholders for these functions, and substitutes the real ones where the first
// argument is an FTS5 table. The mark of the placeholder counts.
result<void> mark_fts5_functions(sqlite3* db) {
    const auto placeholder = [](sqlite3_context* call, int, sqlite3_value**) {
        const std::string message = "unable to use function " +
                                    std::string(static_cast<const char*>(sqlite3_user_data(call))) +
                                    " in the requested context";
        sqlite3_result_error(call, message.c_str(), -1);
    };
    for (const char* name : {"MATCH", "bm25", "highlight", "snippet"}) {
        const int arguments = name == std::string_view("MATCH") ? 2 : -1;
        const int code =
            sqlite3_create_function(db, name, arguments, SQLITE_UTF8 | SQLITE_INNOCUOUS,
                                    const_cast<char*>(name), placeholder, nullptr, nullptr);
        if (code != SQLITE_OK) return error_of(code);
    }
    return {};
}

// A virtual table can be marked only while its constructor runs, and SQLite does not expose the
// built-in modules for wrapping. The trace callback runs at that time, because the constructors of
// FTS5 and R-tree execute these statements. Outside a constructor, the call has no effect.
int mark_virtual_table(unsigned, void* db, void* started, void*) {
    const char* const text = sqlite3_sql(static_cast<sqlite3_stmt*>(started));
    const std::string_view sql = text != nullptr ? text : "";
    if (sql.starts_with("SELECT k, v FROM 'main'.") ||
        sql.starts_with("SELECT length(data) FROM 'main'.") || sql == "PRAGMA 'main'.page_size")
        sqlite3_vtab_config(static_cast<sqlite3*>(db), SQLITE_VTAB_INNOCUOUS);
    return 0;
}

}  // namespace

result<void> allow_extensions_in_schema(const connection& writer) {
    if (auto done = wrap_json_functions(writer.get()); !done) return done;
    sqlite3_trace_v2(writer.get(), SQLITE_TRACE_STMT, mark_virtual_table, writer.get());
    return mark_fts5_functions(writer.get());
}

}  // namespace sqlited
