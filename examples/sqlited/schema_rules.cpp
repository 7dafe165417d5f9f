#include "schema_rules.hpp"

namespace sqlited {

using raftkit::result;

namespace {

// SQLite's table-valued pragmas are asked for in `temp`, which holds nothing: a table or a view of
// the same name in `main` would hide them.

// Tables whose largest possible row id is in use: the next row gets a random one, another one on
// each node. A row id has three names, each of which a column may have taken.
constexpr const char* tables_with_row_ids =
    "SELECT t.name, (SELECT a.name FROM (SELECT 'rowid' AS name UNION ALL SELECT '_rowid_' "
    "UNION ALL SELECT 'oid') AS a WHERE NOT EXISTS (SELECT 1 FROM temp.pragma_table_xinfo(t.name) "
    "AS c WHERE c.name = a.name COLLATE NOCASE)) "
    "FROM temp.pragma_table_list AS t WHERE t.schema = 'main' AND t.type = 'table' AND NOT t.wr";

std::string quoted(const char* name) {
    std::string made = "\"";
    for (; *name != '\0'; ++name) made.append(*name == '"' ? 2 : 1, *name);
    return made + "\"";
}

result<std::string> objection_to_row_ids(const connection& on) {
    const auto tables = on.prepare(tables_with_row_ids);
    if (!tables) return tables.why();
    int step = SQLITE_ROW;
    while ((step = sqlite3_step(tables->get())) == SQLITE_ROW) {
        const auto text = [&](int column) {
            return reinterpret_cast<const char*>(sqlite3_column_text(tables->get(), column));
        };
        if (text(1) == nullptr)
            return std::string(
                "a table has columns named rowid, _rowid_ and oid, so its row ids cannot be "
                "checked: rename one of these columns");
        const auto last = on.number("SELECT count(*) FROM " + quoted(text(0)) + " WHERE " +
                                    text(1) + " = 9223372036854775807");
        if (!last) return last.why();
        if (*last != 0)
            return std::string(
                "a table contains row id 9223372036854775807, after which SQLite picks row ids at "
                "random: give that row a smaller id");
    }
    if (step != SQLITE_DONE) return on.last_error();
    return std::string();
}

}  // namespace

result<std::string> objection_to_schema(const connection& on) {
    const auto foreign = on.number(
        "SELECT (SELECT count(*) FROM sqlite_schema WHERE (name LIKE 'raftkit\\_%' ESCAPE '\\' OR "
        "tbl_name LIKE 'raftkit\\_%' ESCAPE '\\') AND ifnull(sql, '') NOT IN ('" +
        std::string(position_table) + "', '" + load_table +
        "')) + (SELECT count(*) FROM sqlite_schema AS t, temp.pragma_foreign_key_list(t.name) AS k "
        "WHERE t.type = 'table' AND k.\"table\" LIKE 'raftkit\\_%' ESCAPE '\\')");
    if (!foreign) return foreign.why();
    return std::string(*foreign == 0 ? ""
                                     : "names that begin with raftkit_ are reserved for sqlited");
}

result<std::string> objection_to_file(const connection& on) {
    const auto damages = on.number(
        "SELECT count(*) FROM temp.pragma_integrity_check(1) WHERE integrity_check <> 'ok'");
    if (!damages) return damages.why();
    if (*damages != 0) return std::string("the uploaded database is corrupt");
    const auto virtual_tables =
        on.number("SELECT count(*) FROM sqlite_schema WHERE type = 'table' AND rootpage = 0");
    if (!virtual_tables) return virtual_tables.why();
    if (*virtual_tables != 0) return std::string("virtual tables (FTS, R-tree) are not replicated");
    auto objection = objection_to_schema(on);
    if (!objection || !objection->empty()) return objection;
    return objection_to_row_ids(on);
}

}  // namespace sqlited
