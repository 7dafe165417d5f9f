#include "request_runner.hpp"

#include <algorithm>
#include <utility>
#include <vector>

#include <nlohmann/json.hpp>

#include "schema_rules.hpp"
#include "sql_tokens.hpp"
#include "statements.hpp"
#include "structure_check.hpp"

namespace sqlited {

using nlohmann::json;
using raftkit::log_id;
using raftkit::result;

namespace {

using control = control_statement::type;

// The cost, in bytes for `replay::charge`, of executing a statement again after a rollback.
constexpr u64 repetition_cost = 8'000;
// A request needs less memory on a connection that earlier requests have left caches in, so only a
// new connection can decide, alike on all nodes, whether it exceeds `request_memory_max`. A request
// first runs with a lower limit, and is repeated on a new connection if it reaches that limit. The
// caches stay small, so a request that succeeds at once would succeed on a new connection too.
constexpr u64 first_attempt_memory_max = request_memory_max / 4, cached_bytes_max = 16u << 20;
constexpr const char* foreign_key_error = "FOREIGN KEY constraint failed";
constexpr const char* open_transaction_error =
    "the request ends inside a transaction, and was rolled back. A transaction cannot span "
    "requests: send BEGIN or SAVEPOINT in the same request as its COMMIT or RELEASE";
constexpr const char* vacuum_error =
    "VACUUM must be the only statement of its request, and cannot write to another file: use GET "
    "/db/backup instead of VACUUM INTO";

const std::string& sql_of(const json& item) {
    return (item.is_array() ? item[0] : item).get_ref<const std::string&>();
}

std::string_view skip_semicolons(sql_tokens& tokens) {
    std::string_view token = tokens.next();
    while (token == ";") token = tokens.next();
    return token;
}

bool starts_with_keyword(const json& item, std::string_view keyword) {
    sql_tokens tokens(sql_of(item));
    return token_equals(skip_semicolons(tokens), keyword);
}

// Returns whether SQLite has already undone as much of a failed statement as it would have outside
// a transaction. After ON CONFLICT FAIL, for example, the earlier rows must stay.
bool is_resolved_conflict(int code) {
    return (code & 0xff) == SQLITE_CONSTRAINT && code != SQLITE_CONSTRAINT_DATATYPE;
}

// A "unit" is a group of statements that SQLite would commit together: a client's transaction, or
// a single independent statement. Each unit is enclosed in the savepoint `unit`.
class request_runner {
public:
    request_runner(const state_file& file, log_id at, const entry& request,
                   const replicated_settings& settings, u64 memory_max)
        : file_(file),
          db_(file.writer()),
          at_(at),
          independent_(request.flags == request_flags::independent),
          without_foreign_keys_(request.flags == request_flags::without_foreign_keys),
          rebuilds_indexes_(request.rebuilds_indexes),
          items_(json::parse(raftkit::as_text(request.body), nullptr, false)),
          outcomes_(items_.size()),
          initial_settings_(settings),
          scope_(db_, request.around, sql_rules::of_0_3, memory_max) {}

    result<std::string> run() {
        // ON CONFLICT ROLLBACK ends SQLite's transaction, and takes the earlier independent
        // statements with it. Those are then executed again, without the unit that failed.
        while (execute_all() == progress::rolled_back) {
        }
        if (rejection_.empty() && !failure_) commit();
        if (sqlite3_get_autocommit(db_.get()) == 0) run_own("ROLLBACK");
        if (breakable::broken_off()) return node_stops;
        if (failure_) return failure_;
        if (!rejection_.empty()) return rejection_;
        std::string reply = R"({"results":[)";
        for (const outcome& each : outcomes_)
            reply.append(&each == outcomes_.data() ? "" : ",").append(each.json);
        return reply + "]}";
    }

    // Returns whether the connection may now behave differently from a new one.
    bool changed_connection() const { return changed_connection_; }
    // Returns whether the request was rolled back because it reached its memory limit.
    bool lacked_memory() const { return !rejection_.empty() && replay::memory().was_exceeded(); }

private:
    enum class progress { done, rolled_back };
    struct outcome {
        std::string json;
        bool changed_setting = false;
        bool undone = false;  // The statement's unit was rolled back, so it is not repeated.
        sqlite3_int64 last_row_id = 0;
    };

    bool stopped() const { return failure_ || !rejection_.empty(); }
    void reject(std::string_view why, int number = -1) {
        if (!stopped()) rejection_ = error_json(why, number);
    }

    // Records a failure of sqlited's own SQL. Such SQL can also fail on every node alike, for
    // example when a commit checks deferred constraints or FTS5 writes its buffers.
    template <class T>
    bool check(const result<T>& done) {
        if (done || failure_) return bool(done);
        if (is_local_failure(sqlite3_extended_errcode(db_.get()))) {
            failure_ = done.why();
        } else {
            reject(sqlite3_errmsg(db_.get()));
        }
        return false;
    }
    bool run_own(const std::string& sql) {
        const replay::pause unrestricted;
        return check(db_.run(sql));
    }

    void use_settings() {
        const replay::pause unrestricted;
        replicated_settings values = settings_;
        if (without_foreign_keys_) values[foreign_keys_setting] = false;
        changed_connection_ = true;
        check(apply_settings(db_, values));
    }

    void begin() {
        const replay::pause unrestricted;
        if (!check(db_.run("BEGIN IMMEDIATE"))) return;
        settings_ = initial_settings_;
        if (!file_.has_settings() && !check(store_settings(db_, settings_))) return;
        if (!file_.has_settings() || changed_connection_ || without_foreign_keys_) use_settings();
        if (check(file_.set_position(at_)) && rebuilds_indexes_)
            failure_ = rebuild_indexes(db_).why();
        sqlite3_set_last_insert_rowid(db_.get(), 0);
        savepoints_.clear();
        in_unit_ = begun_ = deferring_ = false;
    }

    void commit() {
        const replay::pause unrestricted;
        if (changed_schema_) {
            const auto objection = objection_to_schema(db_, sql_rules::of_0_3);
            if (!check(objection)) return;
            if (!objection->empty()) return reject(*objection);
        }
        if (settings_ != initial_settings_ && !check(store_settings(db_, settings_))) return;
        check(db_.run("COMMIT"));
    }

    progress execute_all() {
        begin();
        std::size_t reply_bytes = 0, unit_start = 0;
        for (std::size_t index = 0; index < outcomes_.size() && !stopped(); ++index) {
            outcome& current = outcomes_[index];
            if (!in_unit_) unit_start = index;
            if (current.undone) {
                sqlite3_set_last_insert_rowid(db_.get(), current.last_row_id);
            } else {
                execute(index, reply_bytes_max - reply_bytes);
            }
            reply_bytes += current.json.size() + 1;
            if (reply_bytes > reply_bytes_max)
                reject("the result or a value is too large: request less data at a time");
            if (stopped() || sqlite3_get_autocommit(db_.get()) == 0) continue;
            for (std::size_t lost = unit_start; lost <= index; ++lost) {
                // A rollback does not restore a setting, so its pragma is repeated.
                outcomes_[lost].undone = !outcomes_[lost].changed_setting;
                outcomes_[lost].last_row_id = sqlite3_last_insert_rowid(db_.get());
            }
            if (!replay::charge(repetition_cost * (index + 1))) reject(replay::refusal());
            return stopped() ? progress::done : progress::rolled_back;
        }
        if (begun_ || (independent_ && in_unit_)) reject(open_transaction_error);
        return progress::done;
    }

    void execute(std::size_t index, std::size_t bytes_max) {
        if (independent_ && !open_unit()) return;
        const json& item = items_[index];
        replay::start_statement(index);
        answer made = run_statement(db_, item, bytes_max, value_format::typed);
        changed_schema_ |= replay::changed_schema();
        changed_connection_ |= changed_schema_;
        const int number = static_cast<int>(index);
        if (replay::must_abort()) return reject(replay::refusal(), number);
        // A refusal counts only if it made the statement fail. PRAGMA table_list compiles each view
        // that this connection has not used yet, and ignores the errors.
        if (is_local_failure(made.failed)) {
            failure_ = error_of(made.failed);
        } else if (made.failed != SQLITE_OK && !replay::refusal().empty()) {
            made.why = replay::refusal();
        } else if (made.failed != SQLITE_OK && starts_with_keyword(item, "VACUUM")) {
            made.why = vacuum_error;
        }
        const control_statement requested = replay::control();
        if (made.why.empty() && !starts_with_keyword(item, "EXPLAIN")) {
            made.why = perform(requested);
            outcomes_[index].changed_setting = requested.what == control::change_setting;
        }
        const int code = made.failed & 0xff;
        const bool exceeds_limit =
            code == SQLITE_TOOBIG || code == SQLITE_FULL || code == SQLITE_INTERRUPT;
        if (!made.why.empty() && (!independent_ || exceeds_limit)) reject(made.why, number);
        if (!stopped() && made.why.empty() && replay::changed_schema()) check_new_objects(number);
        if (!stopped() && sqlite3_get_autocommit(db_.get()) == 0) finish_unit(made, requested.what);
        outcomes_[index].json = made.why.empty() ? std::move(made.json) : error_json(made.why);
    }

    // This cannot wait for the commit, because the next statement could already use the object.
    void check_new_objects(int number) {
        const replay::pause unrestricted;
        const auto objection = objection_to_unsafe_objects(db_);
        if (check(objection) && !objection->empty()) reject(*objection, number);
    }

    bool open_unit() { return std::exchange(in_unit_, true) || run_own("SAVEPOINT unit"); }
    bool in_client_transaction() const { return begun_ || !savepoints_.empty(); }
    bool violates_foreign_keys() const {
        int violated = 0, unused = 0;
        sqlite3_db_status(db_.get(), SQLITE_DBSTATUS_DEFERRED_FKS, &violated, &unused, 0);
        return violated != 0;
    }

    // Ends the current unit, unless the client's transaction continues.
    void finish_unit(answer& made, control last) {
        if (!in_unit_ || in_client_transaction()) return;
        bool undo = made.failed != SQLITE_OK && !is_resolved_conflict(made.failed);
        if (independent_ && !undo && violates_foreign_keys()) {
            made.why = foreign_key_error;
            undo = true;
        }
        in_unit_ = false;
        run_own(undo ? "ROLLBACK TO unit; RELEASE unit" : "RELEASE unit");
        // SQLite resets this pragma at each commit.
        const bool committed = independent_ || last != control::release;
        if (committed && last != control::defer_foreign_keys && std::exchange(deferring_, false))
            run_own("PRAGMA defer_foreign_keys = OFF");
    }

    // Performs a statement that SQLite has skipped. Returns SQLite's error for it, or "".
    std::string perform(const control_statement& requested) {
        switch (requested.what) {
            case control::none: break;
            case control::defer_foreign_keys: deferring_ = true; break;
            case control::change_setting:
                settings_[requested.setting] = requested.value;
                use_settings();
                break;
            case control::begin:
                if (in_client_transaction())
                    return "cannot start a transaction within a transaction";
                begun_ = open_unit();
                break;
            case control::commit:
            case control::rollback: return end_transaction(requested.what == control::commit);
            case control::savepoint:
                if (open_unit()) run_own("SAVEPOINT s" + std::to_string(savepoints_.size()));
                savepoints_.push_back(requested.savepoint);
                break;
            case control::release:
            case control::rollback_to:
                return end_savepoint(requested.savepoint, requested.what == control::release);
        }
        return {};
    }

    std::string end_transaction(bool commits) {
        if (!in_client_transaction()) {
            return std::string(commits ? "cannot commit" : "cannot rollback") +
                   " - no transaction is active";
        }
        if (commits && violates_foreign_keys()) return foreign_key_error;
        if (!commits) run_own("ROLLBACK TO unit");
        begun_ = false;
        savepoints_.clear();
        return {};
    }

    std::string end_savepoint(const std::string& name, bool releases) {
        std::size_t depth = savepoints_.size();
        while (depth > 0 && sqlite3_stricmp(savepoints_[depth - 1].c_str(), name.c_str()) != 0)
            --depth;
        if (depth == 0) return "no such savepoint: " + name;
        const bool commits = releases && depth == 1 && !begun_ && independent_;
        if (commits && violates_foreign_keys()) return foreign_key_error;
        run_own((releases ? "RELEASE s" : "ROLLBACK TO s") + std::to_string(depth - 1));
        savepoints_.resize(releases ? depth - 1 : depth);
        return {};
    }

    const state_file& file_;
    const connection& db_;
    const log_id at_;
    const bool independent_, without_foreign_keys_, rebuilds_indexes_;
    const json items_;
    std::vector<outcome> outcomes_;
    const replicated_settings initial_settings_;
    replicated_settings settings_{};
    const replay scope_;

    std::vector<std::string> savepoints_;  // The client's names of the savepoints s0, s1 and so on.
    bool in_unit_ = false, begun_ = false, deferring_ = false;
    bool changed_schema_ = false, changed_connection_ = false;
    std::string rejection_;   // The JSON error, if the request fails as a whole on every node.
    raftkit::error failure_;  // A failure of this node alone.
};

}  // namespace

bool is_vacuum(std::string_view statements) {
    // Most requests are not parsed a second time.
    const auto same_letter = [](char one, char lower) { return (one | 0x20) == lower; };
    if (std::ranges::search(statements, std::string_view("vacuum"), same_letter).empty())
        return false;
    const json items = json::parse(statements, nullptr, false);
    if (items.size() != 1) return false;
    sql_tokens tokens(sql_of(items[0]));
    const std::string_view first = skip_semicolons(tokens);
    if (first.size() != 6 || !token_equals(first, "VACUUM")) return false;
    std::string_view next = tokens.next();
    if (token_equals(next, "main")) next = tokens.next();
    return next.empty() || (next == ";" && skip_semicolons(tokens).empty());
}

result<std::string> run_request(state_file& file, log_id at, const entry& request) {
    if (!file.has_settings()) {
        if (auto done = file.reconnect(sql_rules::of_0_3); !done) return done.why();
    }
    const result<replicated_settings> settings = file.settings();
    if (!settings) return settings.why();
    result<std::string> reply = std::string();
    bool changed_connection = false;
    for (const u64 memory_max : {first_attempt_memory_max, request_memory_max}) {
        const bool repeats = memory_max == request_memory_max;
        if (repeats) {
            if (auto done = file.reconnect(sql_rules::of_0_3); !done) return done.why();
        }
        if (auto done = file.let_grow(request.around.steps_max / steps_per_page); !done)
            return done.why();
        request_runner runner(file, at, request, *settings, memory_max);
        reply = runner.run();
        changed_connection = repeats || runner.changed_connection() ||
                             replay::memory().peak_bytes() > first_attempt_memory_max ||
                             file.add_cached_bytes(replay::memory().bytes()) > cached_bytes_max;
        if (!reply || !runner.lacked_memory()) break;
    }
    // The next entry must find the connection as it would on a node that has just started. FTS5
    // and R-tree keep caches and cursor numbers in it, which affect step counts and results.
    if (reply && (changed_connection || file.has_virtual_tables())) {
        if (auto done = file.reconnect(); !done) return done.why();
    }
    return reply;
}

}  // namespace sqlited
