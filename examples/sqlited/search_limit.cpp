// SQLite has no call that returns a built-in module, so this file relies on two properties of the
// versions 3.37 to 3.54: EXPLAIN prints the address of a virtual table, and the client data of
// FTS5's modules is a connection's `fts5_api`.

#include "search_limit.hpp"

#include <algorithm>
#include <cstddef>
#include <cstdio>
#include <cstring>
#include <span>

#include "replay.hpp"

namespace sqlited {

using raftkit::result;

namespace {

// The library may be older or newer than its header. Version 4 of a module added one method.
struct module_copy {
    explicit module_copy(const sqlite3_module& original) {
        const std::size_t methods_from_version_3 = original.iVersion < 4 ? 1 : 2;
        std::memcpy(static_cast<void*>(this), &original,
                    offsetof(sqlite3_module, xShadowName) + methods_from_version_3 * sizeof(void*));
        methods.iVersion = std::min(methods.iVersion, 4);
    }

    sqlite3_module methods{};
    void* space_for_version_4 = nullptr;
};

struct fts5_modules {
    module_copy table, vocabulary;
};

result<module_copy> module_of_table(const connection& db, const std::string& name) {
    const auto program = db.prepare("EXPLAIN SELECT * FROM " + name);
    if (!program) return program.why();
    constexpr int operand_4 = 5;
    while (sqlite3_step(program->get()) == SQLITE_ROW) {
        const auto* text =
            reinterpret_cast<const char*>(sqlite3_column_text(program->get(), operand_4));
        void* table = nullptr;
        if (text != nullptr && std::sscanf(text, "vtab:%p", &table) == 1)
            return module_copy(*static_cast<const sqlite3_vtab*>(table)->pModule);
    }
    return raftkit::error{
        raftkit::errc::incompatible, 0,
        "cannot limit the FTS5 searches of this SQLite: install a version from 3.37 to 3.54"};
}

const result<fts5_modules>& builtin_fts5() {
    static const auto found = []() -> result<fts5_modules> {
        const auto db = connection::open(":memory:", SQLITE_OPEN_READWRITE);
        if (!db) return db.why();
        const auto created = db->run(
            "CREATE VIRTUAL TABLE t USING fts5(a); CREATE VIRTUAL TABLE v USING fts5vocab(t, row)");
        if (!created) return created.why();
        const auto table = module_of_table(*db, "t"), vocabulary = module_of_table(*db, "v");
        if (!table || !vocabulary) return table ? vocabulary.why() : table.why();
        return fts5_modules{*table, *vocabulary};
    }();
    return found;
}

// FTS5's tokenizers, functions and open cursors. Replacing the module destroys those of the
// connection, so the wrappers use those of a second connection, which is opened on demand.
class fts5_registry {
public:
    // Returns null if there is not enough memory.
    fts5_api* get() {
        if (api_ != nullptr) return api_;
        auto opened = connection::open(":memory:", SQLITE_OPEN_READWRITE);
        if (!opened) return nullptr;
        owner_ = std::move(*opened);
        if (const auto query = owner_.prepare("SELECT fts5(?)")) {
            sqlite3_bind_pointer(query->get(), 1, &api_, "fts5_api_ptr", nullptr);
            sqlite3_step(query->get());
        }
        return api_;
    }

    // The result of fts5_locale() starts with random bytes that identify the registry.
    static void call_locale(sqlite3_context* call, int, sqlite3_value** arguments) {
        if (replay::has_rules_of_0_4()) return sqlite3_result_error(call, function_refusal, -1);
        auto& self = *static_cast<fts5_registry*>(sqlite3_user_data(call));
        if (self.get() == nullptr) return sqlite3_result_error_nomem(call);
        const auto query = self.owner_.prepare("SELECT fts5_locale(?, ?)");
        if (!query || sqlite3_bind_value(query->get(), 1, arguments[0]) != SQLITE_OK ||
            sqlite3_bind_value(query->get(), 2, arguments[1]) != SQLITE_OK ||
            sqlite3_step(query->get()) != SQLITE_ROW)
            return sqlite3_result_error_nomem(call);
        sqlite3_result_value(call, sqlite3_column_value(query->get(), 0));
    }

private:
    connection owner_;
    fts5_api* api_ = nullptr;
};

template <auto Module, auto Constructor>
int construct_table(sqlite3* db, void* registry, int count, const char* const* arguments,
                    sqlite3_vtab** table, char** why) {
    fts5_api* const api = static_cast<fts5_registry*>(registry)->get();
    if (api == nullptr) return SQLITE_NOMEM;
    return (((*builtin_fts5()).*Module).methods.*Constructor)(db, api, count, arguments, table,
                                                              why);
}

int start_search(sqlite3_vtab_cursor* cursor, int plan, const char* plan_text, int count,
                 sqlite3_value** arguments) {
    u64 bytes = 0;
    for (sqlite3_value* const each : std::span(arguments, static_cast<std::size_t>(count))) {
        const int type = sqlite3_value_type(each);
        if (type == SQLITE_TEXT || type == SQLITE_BLOB)
            bytes += static_cast<u64>(sqlite3_value_bytes(each));
    }
    if (bytes > search_bytes_max && !replay::predates_0_4()) {
        sqlite3_free(cursor->pVtab->zErrMsg);
        cursor->pVtab->zErrMsg =
            sqlite3_mprintf("the full-text search is too large: shorten its text to 64 KiB");
        return SQLITE_ERROR;
    }
    // The longest search counts as a sixth of a write's steps.
    if (bytes != 0 && replay::has_rules_of_0_4() && !replay::charge(bytes * bytes / 32))
        return SQLITE_INTERRUPT;
    return builtin_fts5()->table.methods.xFilter(cursor, plan, plan_text, count, arguments);
}

template <auto Module>
module_copy wrap_module() {
    module_copy wrapped = (*builtin_fts5()).*Module;
    wrapped.methods.xCreate = construct_table<Module, &sqlite3_module::xCreate>;
    wrapped.methods.xConnect = construct_table<Module, &sqlite3_module::xConnect>;
    if (Module == &fts5_modules::table) wrapped.methods.xFilter = start_search;
    return wrapped;
}

}  // namespace

result<void> limit_searches(const connection& db) {
    if (sqlite3_compileoption_used("ENABLE_FTS5") == 0) return {};
    if (!builtin_fts5()) return builtin_fts5().why();
    static const fts5_modules wrapped{wrap_module<&fts5_modules::table>(),
                                      wrap_module<&fts5_modules::vocabulary>()};
    auto* const registry = new fts5_registry;
    int code = sqlite3_create_module_v2(db.get(), "fts5", &wrapped.table.methods, registry,
                                        [](void* own) { delete static_cast<fts5_registry*>(own); });
    // fts5vocab finds its table through the registry's cursors.
    if (code == SQLITE_OK)
        code = sqlite3_create_module(db.get(), "fts5vocab", &wrapped.vocabulary.methods, registry);
    if (code == SQLITE_OK && sqlite3_libversion_number() >= 3'047'000) {
        code = sqlite3_create_function(db.get(), "fts5_locale", 2, SQLITE_UTF8 | SQLITE_INNOCUOUS,
                                       registry, fts5_registry::call_locale, nullptr, nullptr);
    }
    if (code != SQLITE_OK) return error_of(code);
    return {};
}

}  // namespace sqlited
