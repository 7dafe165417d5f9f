#include "structure_check.hpp"

#include <vector>

namespace sqlited {
namespace {

struct index_to_rebuild {
    std::string quoted_name;
    // Whether its entries depend on a condition, an expression or a default. SQLite can evaluate
    // those differently over time, so valid SQL can store rows that do not fit such an index.
    bool is_computed = false;
};

raftkit::result<std::vector<index_to_rebuild>> list_indexes(const connection& writer) {
    const auto rows = writer.prepare(R"(
        SELECT printf('"%w"', i.name), i.partial OR EXISTS (
            SELECT 1 FROM temp.pragma_index_info(i.name) AS k
            LEFT JOIN temp.pragma_table_xinfo(t.name) AS c USING (cid)
            WHERE k.name IS NULL OR c.hidden OR c.dflt_value IS NOT NULL)
        FROM sqlite_schema AS t, temp.pragma_index_list(t.name) AS i
        WHERE t.type = 'table' ORDER BY 1)");
    if (!rows) return rows.why();
    std::vector<index_to_rebuild> indexes;
    int step = SQLITE_ROW;
    while ((step = sqlite3_step(rows->get())) == SQLITE_ROW) {
        const auto* name = reinterpret_cast<const char*>(sqlite3_column_text(rows->get(), 0));
        if (name == nullptr) return error_of(SQLITE_NOMEM);
        indexes.push_back({name, sqlite3_column_int(rows->get(), 1) != 0});
    }
    if (step != SQLITE_DONE) return writer.last_error();
    return indexes;
}

raftkit::result<void> rebuild_each_index(const connection& writer) {
    const auto indexes = list_indexes(writer);
    if (!indexes) return indexes.why();
    for (const index_to_rebuild& index : *indexes) {
        const auto rebuilt = writer.run("SAVEPOINT rebuild; REINDEX main." + index.quoted_name);
        if (!rebuilt) {
            if (!index.is_computed || is_local_failure(sqlite3_extended_errcode(writer.get())))
                return rebuilt;
            if (auto undone = writer.run("ROLLBACK TO rebuild"); !undone) return undone;
        }
        if (auto released = writer.run("RELEASE rebuild"); !released) return released;
    }
    return {};
}

}  // namespace

bool is_malformed(const raftkit::error& why) noexcept {
    return why.where == sqlite3_errstr(SQLITE_CORRUPT) ||
           why.where == sqlite3_errstr(SQLITE_NOTADB);
}

// SQLite checks all B-trees first, and reports their faults under a heading. It then reads the
// rows. Violated constraints, failing generated columns and inconsistent virtual tables are
// ignored, because SQL can cause them on every node.
raftkit::result<void> check_structure(const connection& reader,
                                      const std::atomic<raftkit::instant>& until) {
    const breakable until_stop(until);
    if (auto done = reader.run("PRAGMA ignore_check_constraints = ON"); !done) return done;
    const auto check = reader.prepare("PRAGMA main.quick_check(1)");
    // The limit bounds the cost of generated columns. The check does not load stored values.
    const int length_max = sqlite3_limit(reader.get(), SQLITE_LIMIT_LENGTH, page_bytes);
    const int code = check ? sqlite3_step(check->get()) : sqlite3_extended_errcode(reader.get());
    sqlite3_limit(reader.get(), SQLITE_LIMIT_LENGTH, length_max);
    if (breakable::broken_off()) return node_stops;
    if (code == SQLITE_ROW) {
        const auto* text = reinterpret_cast<const char*>(sqlite3_column_text(check->get(), 0));
        if (text == nullptr) return error_of(SQLITE_NOMEM);
        if (std::string_view(text).starts_with("*** in database")) return error_of(SQLITE_CORRUPT);
    }
    if (is_local_failure(code)) return error_of(code);
    return {};
}

raftkit::result<void> rebuild_indexes(const connection& writer) {
    const raftkit::result<void> done = rebuild_each_index(writer);
    if (done.why().code != raftkit::errc::corrupt) return done;
    return raftkit::error{raftkit::errc::corrupt, 0,
                          "REINDEX fails in sqlite/state.sqlite. If other members stop too, keep "
                          "all data, and follow 'Inconsistent indexes' in docs/servers/sqlited.md"};
}

}  // namespace sqlited
