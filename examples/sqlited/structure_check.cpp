#include "structure_check.hpp"

namespace sqlited {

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
    const raftkit::result<void> done = writer.run("REINDEX");
    if (done.why().code != raftkit::errc::corrupt) return done;
    return raftkit::error{raftkit::errc::corrupt, 0,
                          "REINDEX fails in sqlite/state.sqlite. If other members stop too, keep "
                          "all data, and follow 'Inconsistent indexes' in docs/servers/sqlited.md"};
}

}  // namespace sqlited
