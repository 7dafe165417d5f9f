// SQLite has no call that returns a built-in module, so this file relies on two properties of the
// versions 3.37 to 3.42: EXPLAIN prints the address of a virtual table, and the client data of
// FTS5's modules is a connection's `fts5_api`.

#include "search_limit.hpp"

#include <cstdio>
#include <span>

#include "replay.hpp"

namespace sqlited {

using raftkit::result;

namespace {

constexpr int first_version_with_depth_limit = 3'043'000;

struct fts5_modules {
    sqlite3_module table, vocabulary;
};

result<sqlite3_module> module_of_table(const connection& db, const std::string& name) {
    const auto program = db.prepare("EXPLAIN SELECT * FROM " + name);
    if (!program) return program.why();
    constexpr int operand_4 = 5;
    while (sqlite3_step(program->get()) == SQLITE_ROW) {
        const auto* text =
            reinterpret_cast<const char*>(sqlite3_column_text(program->get(), operand_4));
        void* table = nullptr;
        if (text != nullptr && std::sscanf(text, "vtab:%p", &table) == 1)
            return *static_cast<const sqlite3_vtab*>(table)->pModule;
    }
    return raftkit::error{raftkit::errc::incompatible, 0,
                          "cannot limit the FTS5 searches of this SQLite: install 3.43 or later"};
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

private:
    connection owner_;
    fts5_api* api_ = nullptr;
};

template <auto Module, auto Constructor>
int construct_table(sqlite3* db, void* registry, int count, const char* const* arguments,
                    sqlite3_vtab** table, char** why) {
    fts5_api* const api = static_cast<fts5_registry*>(registry)->get();
    if (api == nullptr) return SQLITE_NOMEM;
    return ((*builtin_fts5()).*Module.*Constructor)(db, api, count, arguments, table, why);
}

int start_search(sqlite3_vtab_cursor* cursor, int plan, const char* plan_text, int count,
                 sqlite3_value** arguments) {
    raftkit::i64 bytes = 0;
    for (sqlite3_value* const each : std::span(arguments, static_cast<std::size_t>(count))) {
        const int type = sqlite3_value_type(each);
        if (type == SQLITE_TEXT || type == SQLITE_BLOB) bytes += sqlite3_value_bytes(each);
    }
    if (bytes <= search_bytes_max || replay::predates_0_4())
        return builtin_fts5()->table.xFilter(cursor, plan, plan_text, count, arguments);
    sqlite3_free(cursor->pVtab->zErrMsg);
    cursor->pVtab->zErrMsg =
        sqlite3_mprintf("the full-text search is too large: shorten its text to 64 KiB");
    return SQLITE_ERROR;
}

template <auto Module>
sqlite3_module wrap_module() {
    sqlite3_module wrapped = (*builtin_fts5()).*Module;
    wrapped.xCreate = construct_table<Module, &sqlite3_module::xCreate>;
    wrapped.xConnect = construct_table<Module, &sqlite3_module::xConnect>;
    if (Module == &fts5_modules::table) wrapped.xFilter = start_search;
    return wrapped;
}

}  // namespace

result<void> limit_searches(const connection& db) {
    if (sqlite3_libversion_number() >= first_version_with_depth_limit) return {};
    if (sqlite3_compileoption_used("ENABLE_FTS5") == 0) return {};
    if (!builtin_fts5()) return builtin_fts5().why();
    static const fts5_modules wrapped{wrap_module<&fts5_modules::table>(),
                                      wrap_module<&fts5_modules::vocabulary>()};
    auto* const registry = new fts5_registry;
    int code = sqlite3_create_module_v2(db.get(), "fts5", &wrapped.table, registry,
                                        [](void* own) { delete static_cast<fts5_registry*>(own); });
    // fts5vocab finds its table through the registry's cursors.
    if (code == SQLITE_OK)
        code = sqlite3_create_module(db.get(), "fts5vocab", &wrapped.vocabulary, registry);
    if (code != SQLITE_OK) return error_of(code);
    return {};
}

}  // namespace sqlited
