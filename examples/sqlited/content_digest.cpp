#include "content_digest.hpp"

#include <array>
#include <bit>

#include <raftkit/base/checksum.hpp>

namespace sqlited {

using raftkit::digest128_builder;
using raftkit::result;

namespace {

constexpr const char* schema_queries[] = {
    "PRAGMA user_version", "PRAGMA application_id",
    ("SELECT type, name, tbl_name, sql FROM sqlite_schema "
     "WHERE tbl_name NOT IN ('raftkit_position', 'raftkit_load')")};

// This SQL generates one query per table, which selects the row id and the stored columns. The row
// id is selected by one of its three names that no column uses. It is omitted if the table already
// has the maximum number of columns. Virtual generated columns (hidden = 2) are omitted, because
// they are not stored. The pragma functions are taken from `temp`, because a table of the same name
// in `main` would shadow them.
constexpr const char* table_queries = R"(
    SELECT printf('SELECT %s%s FROM main."%w" NOT INDEXED',
        (SELECT id.column1 || ',' FROM (VALUES ('rowid'), ('_rowid_'), ('oid')) AS id
         WHERE NOT t.wr AND t.ncol < ?1 AND NOT EXISTS (
             SELECT 1 FROM temp.pragma_table_xinfo(t.name) AS c
             WHERE c.name = id.column1 COLLATE NOCASE)),
        (SELECT group_concat(printf('"%w"', c.name)) FROM temp.pragma_table_xinfo(t.name) AS c
         WHERE c.hidden <> 2),
        t.name)
    FROM temp.pragma_table_list AS t
    WHERE t.schema = 'main' AND t.type IN ('table', 'shadow')
        AND t.name NOT IN ('sqlite_schema', 'raftkit_position', 'raftkit_load'))";

void add_number(digest128_builder& digest, u64 number) {
    std::array<std::byte, sizeof number> bytes{};
    raftkit::store_le(bytes.data(), number);
    digest.update(bytes);
}

// Adds one column value to the digest. The value's type and length are hashed too, so that 1
// differs from '1', and ('a', 'bc') differs from ('ab', 'c').
void add_value(digest128_builder& digest, sqlite3_stmt* row, int column) {
    const int type = sqlite3_column_type(row, column);
    add_number(digest, static_cast<u64>(type));
    if (type == SQLITE_INTEGER) {
        add_number(digest, static_cast<u64>(sqlite3_column_int64(row, column)));
    } else if (type == SQLITE_FLOAT) {
        add_number(digest, std::bit_cast<u64>(sqlite3_column_double(row, column)));
    } else if (type != SQLITE_NULL) {
        const auto* bytes = static_cast<const std::byte*>(sqlite3_column_blob(row, column));
        const auto size = static_cast<std::size_t>(sqlite3_column_bytes(row, column));
        add_number(digest, size);
        digest.update({bytes, size});
    }
}

// Row digests are summed, so the order in which SQLite returns rows and tables is irrelevant.
// Each row's digest starts with the query, which names the table.
result<u64> sum_rows(const connection& reader, const std::string& query,
                     const std::atomic<bool>& cancelled) {
    const result<statement> rows = reader.prepare(query);
    if (!rows) return rows.why();
    digest128_builder prefix;
    prefix.update(raftkit::as_bytes(query));
    const int columns = sqlite3_column_count(rows->get());
    u64 sum = 0;
    while (!cancelled) {
        const int step = sqlite3_step(rows->get());
        if (step == SQLITE_DONE) return sum;
        if (step != SQLITE_ROW) return reader.last_error();
        digest128_builder row = prefix;
        for (int column = 0; column < columns; ++column) add_value(row, rows->get(), column);
        if (sqlite3_errcode(reader.get()) == SQLITE_NOMEM) return reader.last_error();
        sum += row.finish()[0];
    }
    return raftkit::error{raftkit::errc::stopped, 0, "the scan was cancelled"};
}

}  // namespace

result<u64> content_digest(const connection& reader, const std::atomic<bool>& cancelled) {
    u64 digest = 0;
    for (const char* query : schema_queries) {
        const result<u64> sum = sum_rows(reader, query, cancelled);
        if (!sum) return sum;
        digest += *sum;
    }
    const result<statement> tables = reader.prepare(table_queries);
    if (!tables) return tables.why();
    sqlite3_bind_int(tables->get(), 1, sqlite3_limit(reader.get(), SQLITE_LIMIT_COLUMN, -1));
    int step = SQLITE_ROW;
    while ((step = sqlite3_step(tables->get())) == SQLITE_ROW) {
        const auto* query = reinterpret_cast<const char*>(sqlite3_column_text(tables->get(), 0));
        if (query == nullptr) return reader.last_error();
        const result<u64> sum = sum_rows(reader, query, cancelled);
        if (!sum) return sum;
        digest += *sum;
    }
    if (step != SQLITE_DONE) return reader.last_error();
    return digest;
}

}  // namespace sqlited
