#include "write_settings.hpp"

namespace sqlited {

using raftkit::result;

namespace {

// The comparison of the definition rules out a view of the same name in an uploaded file.
result<bool> has_settings_table(const connection& db) {
    const auto found = db.number("SELECT count(*) FROM sqlite_schema WHERE sql = '" +
                                 std::string(settings_table) + "'");
    if (!found) return found.why();
    return *found != 0;
}

}  // namespace

result<std::optional<replicated_settings>> read_settings(const connection& db) {
    const result<bool> stored = has_settings_table(db);
    if (!stored) return stored.why();
    if (!*stored) return std::optional<replicated_settings>();
    const result<statement> rows = db.prepare("SELECT name, value FROM raftkit_settings");
    if (!rows) return rows.why();
    replicated_settings values = settings_of_0_2;
    int step = SQLITE_ROW;
    while ((step = sqlite3_step(rows->get())) == SQLITE_ROW) {
        const auto* name = reinterpret_cast<const char*>(sqlite3_column_text(rows->get(), 0));
        for (std::size_t index = 0; name != nullptr && index < values.size(); ++index) {
            if (replicated_pragmas[index] == name)
                values[index] = sqlite3_column_int(rows->get(), 1) != 0;
        }
    }
    if (step != SQLITE_DONE) return db.last_error();
    return std::optional(values);
}

result<bool> has_user_schema(const connection& db) {
    const auto found = db.number(
        "SELECT count(*) FROM sqlite_schema WHERE name NOT IN ('raftkit_position', "
        "'raftkit_load', 'raftkit_settings')");
    if (!found) return found.why();
    return *found != 0;
}

result<replicated_settings> effective_settings(const connection& db) {
    const auto stored = read_settings(db);
    if (!stored) return stored.why();
    if (*stored) return **stored;
    const result<bool> in_use = has_user_schema(db);
    if (!in_use) return in_use.why();
    return *in_use ? settings_of_0_2 : settings_of_new_database;
}

result<void> store_settings(const connection& db, const replicated_settings& values) {
    const result<bool> stored = has_settings_table(db);
    if (!stored) return stored.why();
    std::string sql = *stored ? "" : settings_table;
    for (std::size_t index = 0; index < values.size(); ++index) {
        sql += ";REPLACE INTO raftkit_settings VALUES('" + std::string(replicated_pragmas[index]) +
               (values[index] ? "', 1)" : "', 0)");
    }
    return db.run(sql);
}

result<void> apply_settings(const connection& db, const replicated_settings& values) {
    static_assert(foreign_keys_setting == 0 && replicated_pragmas[0] == "foreign_keys");
    sqlite3_db_config(db.get(), SQLITE_DBCONFIG_ENABLE_FKEY, values[0] ? 1 : 0, nullptr);
    std::string sql;
    for (std::size_t index = 1; index < values.size(); ++index)
        sql += "PRAGMA " + std::string(replicated_pragmas[index]) + (values[index] ? "=1;" : "=0;");
    return db.run(sql);
}

result<void> mirror_settings(const connection& reader, bool level_raised) {
    if (level_raised) {
        const result<replicated_settings> values = effective_settings(reader);
        return values ? apply_settings(reader, *values) : values.why();
    }
    const auto stored = read_settings(reader);
    return stored ? apply_settings(reader, stored->value_or(settings_of_0_2)) : stored.why();
}

}  // namespace sqlited
