#include "host_checksums.hpp"

#include <cstdio>

#include <raftkit/base/checksum.hpp>

#include "inexact_functions.hpp"

namespace sqlited {

namespace {

// SQL that generates the arguments with which the functions are tested. They are built from
// integers and powers of two, so they are exact on every host. There are 1024 rows, because hosts
// disagree on the results for only a few arguments.
constexpr const char* test_arguments =
    "WITH RECURSIVE n(k) AS (SELECT 0 UNION ALL SELECT k + 1 FROM n WHERE k < 1023), "
    "x(k, a, b) AS (SELECT k, (k * 2 + 1) / 2048.0, 1 + (k * k + 1) / 4096.0 FROM n) ";

constexpr const char* conversions[] = {
    "SELECT r, r || '', quote(a / 3), printf('%.17g %e %.3f %!.20g', a / 3, b * b, b, b / 7), "
    "round(b / 7, 3) FROM (SELECT a, b, "
    "CAST(k || '.' || (k * 7919) || 'e' || (k * 37 % 600 - 300) AS REAL) AS r FROM x)",
    "SELECT sum(a / 3), total(b / 7), avg(b / 3), json_array(1.1, 1e-7, 1e23) FROM x",
    "SELECT strftime('%Y-%m-%d %H:%M:%f %J %j %W', k * 12345678.9, 'unixepoch'), "
    "datetime(k * 12345678, 'unixepoch', 'localtime'), datetime(k * 12345678, 'unixepoch', 'utc') "
    "FROM x",
    "SELECT upper(char(97, 228)), lower(char(65, 196)), char(196) LIKE char(228), 'A' LIKE 'a'"};

constexpr const char* compile_options_query =
    "SELECT compile_options FROM pragma_compile_options WHERE compile_options NOT LIKE "
    "'COMPILER=%' "
    "ORDER BY 1";

class result_hasher {
public:
    explicit result_hasher(const connection& db) : db_(&db) {}
    // Adds the exact bits of the query's results to the checksum. An error message counts as a
    // result too. Returns whether the query succeeded.
    bool add(const std::string& sql) {
        const auto query = db_->prepare(sql);
        while (query && sqlite3_step(query->get()) == SQLITE_ROW) {
            for (int k = 0; k < sqlite3_column_count(query->get()); ++k) add(query->get(), k);
        }
        add_text(sqlite3_errmsg(db_->get()));
        return sqlite3_errcode(db_->get()) == SQLITE_DONE;
    }
    void add_text(std::string_view text) {
        digest_.update(raftkit::as_bytes(text));
        constexpr std::byte end_of_text{0};
        digest_.update({&end_of_text, 1});
    }
    std::string checksum() const {
        char text[17];
        std::snprintf(text, sizeof text, "%016llx",
                      static_cast<unsigned long long>(digest_.finish()[0]));
        return text;
    }

private:
    void add(sqlite3_stmt* row, int column) {
        if (sqlite3_column_type(row, column) == SQLITE_FLOAT) {
            const double value = sqlite3_column_double(row, column);
            digest_.update({reinterpret_cast<const std::byte*>(&value), sizeof value});
        } else {
            const auto* text = reinterpret_cast<const char*>(sqlite3_column_text(row, column));
            add_text(text != nullptr ? text : "NULL");
        }
    }

    const connection* db_;
    raftkit::digest128_builder digest_;
};

}  // namespace

host_checksums compute_host_checksums() {
    const auto db = connection::open(":memory:", SQLITE_OPEN_READWRITE);
    if (!db) return {};
    result_hasher math(*db), text(*db), build(*db);
    for (const sql_function& each : approximate_functions) {
        const std::string name = each.name;
        math.add(test_arguments + ("SELECT " + name) +
                 (each.arguments == 1 ? "(a), " + name + "(b) FROM x"
                                      : "(a, b), " + name + "(b, a) FROM x"));
    }
    int failures = 0;
    for (const char* sql : conversions)
        failures += text.add(std::string(test_arguments) + sql) ? 0 : 1;
    build.add_text(sqlite3_sourceid());
    build.add(compile_options_query);
    return {math.checksum(), text.checksum(), build.checksum(), failures};
}

}  // namespace sqlited
