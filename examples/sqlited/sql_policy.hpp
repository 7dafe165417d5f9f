#pragma once
// Decides which SQL operations the entries of 0.3, SQL dumps and queries may use. SQLite's
// authorizer reports each operation while it compiles a statement, including the statements that
// ALTER TABLE and virtual tables run internally. The frozen rules of 0.2 are in replay.cpp.

#include <string>

#include "connection.hpp"

namespace sqlited {

/// The arguments of SQLite's authorizer callback. Each pointer may be null.
struct sql_action {
    int code;
    const char* first;
    const char* second;
    const char* schema;
};

/// A statement whose effect on the connection sqlited has to manage, because the whole request
/// runs inside one SQLite transaction.
struct control_statement {
    enum class type {
        none,
        begin,
        commit,
        rollback,
        savepoint,
        release,
        rollback_to,
        change_setting,
        defer_foreign_keys
    };
    type what = type::none;
    std::string savepoint{};
    std::size_t setting = 0;  ///< An index into `replicated_pragmas`.
    bool value = false;
};

/// The decision about one operation.
struct sql_verdict {
    std::string refusal{};  ///< Why the operation is rejected, or empty.
    bool skip = false;      ///< Whether SQLite must compile the statement to a no-op.
    control_statement control{};
};

/// Checks an operation of a `request` entry.
sql_verdict check_write(const sql_action& action);
/// Checks an operation of a dump. A dump runs its own transaction on a new file, and may write to
/// the schema table.
sql_verdict check_dump(const sql_action& action);
/// Returns whether a query on a read-only connection may use the operation.
bool is_allowed_in_query(const sql_action& action);

/// Makes every use of `sqlite_stmt` and `dbstat` fail on `writer`. The authorizer alone does not
/// suffice, because SQLite does not report the columns of a USING clause or a NATURAL JOIN. Call
/// this only for a database that entries of 0.3 write.
raftkit::result<void> disable_unreplicated_tables(const connection& writer);

/// Returns whether sqlited replicates virtual tables of this module.
bool is_replicated_module(std::string_view name);

inline constexpr const char* function_refusal =
    "this function is not allowed in a write, because its result can differ between nodes";
inline constexpr const char* table_refusal =
    "this table cannot be read in a write, because its content can differ between nodes";
inline constexpr const char* name_refusal =
    "names that begin with raftkit_ are reserved for sqlited";
inline constexpr const char* attach_refusal =
    "ATTACH and DETACH are not allowed, because other files are not replicated";
inline constexpr const char* temporary_refusal = "temporary tables are not replicated";
inline constexpr const char* module_refusal =
    "only the virtual tables fts5, fts5vocab, rtree and rtree_i32 are replicated. Other modules, "
    "including FTS3 and FTS4 with their replaceable tokenizers, depend on the state of one process";

}  // namespace sqlited
