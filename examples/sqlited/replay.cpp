#include "replay.hpp"

#include <algorithm>
#include <limits>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include <raftkit/base/bytes.hpp>
#include <raftkit/base/prng.hpp>
#include <raftkit/io/clock.hpp>

#include "functions.hpp"
#include "writer_files.hpp"

namespace sqlited {

using raftkit::prng;

namespace {

struct running_entry {
    surroundings of;
    prng random;
    u64 steps = 0;
    std::string refusal{};
    bool changed_schema = false;
    sql_rules rules = sql_rules::of_0_2;
    control_statement control{};
    bool must_abort = false, allowed_by_0_3 = false;
    std::set<std::string> tables_with_rank_read{};
    memory_budget memory;
};
struct end_of_node {
    const std::atomic<raftkit::instant>& until;
    bool came = false;
};
// One thread applies, and SQLite calls back inside its calls.
thread_local running_entry* running = nullptr;  // Null also during a pause.
thread_local std::optional<end_of_node> node_end;

constexpr int steps_a_look = 1'000;
// What takes about as long as a step of SQLite's machine: so many bytes; and a call that many
// steps.
constexpr u64 bytes_a_step = 8, steps_a_call = 50;

// ---- chance ----

u64 next_random() { return running ? running->random.next() : 0; }

void random_number(sqlite3_context* call, int, sqlite3_value**) {
    sqlite3_result_int64(call, static_cast<sqlite3_int64>(next_random()));
}

void random_blob(sqlite3_context* call, int, sqlite3_value** arguments) {
    const sqlite3_int64 wanted = std::max<sqlite3_int64>(sqlite3_value_int64(arguments[0]), 1);
    if (wanted > sqlite3_limit(sqlite3_context_db_handle(call), SQLITE_LIMIT_LENGTH, -1))
        return sqlite3_result_error_toobig(call);
    if (!replay::charge(static_cast<u64>(wanted)))
        return sqlite3_result_error_code(call, SQLITE_INTERRUPT);
    std::vector<u64> words((static_cast<std::size_t>(wanted) + 7) / 8);
    for (u64& each : words) each = next_random();
    sqlite3_result_blob(call, words.data(), static_cast<int>(wanted), SQLITE_TRANSIENT);
}

// SQLite gives a table whose largest row id is in use a random one next.
void watch_row_ids(void*, int, const char*, const char*, sqlite3_int64 row) {
    if (!running || row != std::numeric_limits<sqlite3_int64>::max()) return;
    running->must_abort = true;
    running->refusal =
        "row id 9223372036854775807 is not allowed, because SQLite would pick the following "
        "row ids at random";
}

bool take_steps(u64 count) {
    running->steps += count;
    if (running->steps < running->of.steps_max) return true;
    running->must_abort = true;
    running->refusal =
        "the request exceeds the limit on SQLite steps: split the work into several requests";
    return false;
}

bool node_ends() {
    if (!node_end) return false;
    const raftkit::instant until = node_end->until.load(std::memory_order_relaxed);
    node_end->came |= until != raftkit::never && raftkit::monotonic_now() >= until;
    return node_end->came;
}

int count_steps(void*) { return node_ends() || (running && !take_steps(steps_a_look)) ? 1 : 0; }

// ---- the rules of 0.2, on which stored entries depend ----

template <std::size_t Count>
bool among(const char* name, const std::string_view (&all)[Count]) {
    return name != nullptr && std::find(all, all + Count, name) != all + Count;
}

// Entries of every release are asked for these, so the list must stay: what else differs is refused
// before it is an entry (inexact_functions.hpp).
constexpr std::string_view other_everywhere[] = {
    "total_changes",  "sqlite_version",           "sqlite_source_id",
    "load_extension", "sqlite_compileoption_get", "sqlite_compileoption_used"};
constexpr std::string_view about_this_process[] = {"sqlite_stmt", "dbstat"};
constexpr std::string_view kept_in_the_file[] = {"user_version", "application_id"};

bool begins_with(const char* name, std::string_view with) {
    return name != nullptr &&
           sqlite3_strnicmp(name, with.data(), static_cast<int>(with.size())) == 0;
}
bool is_ours(const char* name) { return begins_with(name, "raftkit_"); }

const char* refusal_of(int action, const char* first, const char* second) {
    switch (action) {
        case SQLITE_TRANSACTION:
        case SQLITE_SAVEPOINT:
            return "each request already runs as one transaction: leave out BEGIN, COMMIT, "
                   "ROLLBACK and SAVEPOINT";
        case SQLITE_ATTACH:
        case SQLITE_DETACH: return attach_refusal;
        case SQLITE_CREATE_TEMP_TABLE:
        case SQLITE_CREATE_TEMP_INDEX:
        case SQLITE_CREATE_TEMP_TRIGGER:
        case SQLITE_CREATE_TEMP_VIEW: return temporary_refusal;
        case SQLITE_CREATE_VTABLE: return "virtual tables (FTS, R-tree) are not replicated";
        case SQLITE_PRAGMA:
            return among(first, kept_in_the_file) ? nullptr : "this pragma is not replicated";
        case SQLITE_FUNCTION: return among(second, other_everywhere) ? function_refusal : nullptr;
        case SQLITE_INSERT:
        case SQLITE_UPDATE:
            if (first == std::string_view("sqlite_sequence"))
                return "only SQLite may insert into or update sqlite_sequence";
            break;
        case SQLITE_READ: return among(first, about_this_process) ? table_refusal : nullptr;
        case SQLITE_SELECT:
        case SQLITE_RECURSIVE:
        case SQLITE_ANALYZE:
        case SQLITE_REINDEX: return nullptr;
        default: break;
    }
    // `second` is the table of an index, a trigger or a change, but the column of an update.
    return is_ours(first) || (action != SQLITE_UPDATE && is_ours(second)) ? name_refusal : nullptr;
}

// Whatever changes the schema writes to sqlite_schema.
bool changes_schema(int action, const char* first) {
    switch (action) {
        case SQLITE_ANALYZE:
        case SQLITE_ALTER_TABLE: return true;
        case SQLITE_INSERT:
        case SQLITE_UPDATE:
        case SQLITE_DELETE:
            return begins_with(first, "sqlite_") && first != std::string_view("sqlite_sequence");
        default: return false;
    }
}

int authorize_by_0_3(const sql_action& action) {
    // SQLite compiles an update of the schema table whenever it connects a virtual table. A real
    // change of the schema includes other operations too.
    const bool may_only_connect =
        action.code == SQLITE_UPDATE && action.first == std::string_view("sqlite_master");
    running->changed_schema |= !may_only_connect && changes_schema(action.code, action.first);
    if (action.code == SQLITE_READ && sqlite3_stricmp(action.second, "rank") == 0)
        running->tables_with_rank_read.insert(action.first);
    sql_verdict verdict =
        running->rules == sql_rules::of_dump ? check_dump(action) : check_write(action);
    if (verdict.control.what != control_statement::type::none)
        running->control = std::move(verdict.control);
    if (verdict.refusal.empty()) return verdict.skip ? SQLITE_IGNORE : SQLITE_OK;
    running->refusal = std::move(verdict.refusal);
    return SQLITE_DENY;
}

int authorize_entry(void*, int action, const char* first, const char* second, const char* schema,
                    const char*) {
    if (!running) return SQLITE_OK;
    if (running->rules != sql_rules::of_0_2)
        return authorize_by_0_3({action, first, second, schema});
    running->changed_schema |= changes_schema(action, first);
    const char* why = refusal_of(action, first, second);
    if (why == nullptr) return SQLITE_OK;
    running->refusal = why;
    running->allowed_by_0_3 = check_write({action, first, second, schema}).refusal.empty();
    return SQLITE_DENY;
}

// SQLite does not ask about the functions of defaults, nor about those that a file brings along in
// its schema. So they also fail when they are called.
void refuse_call(sqlite3_context* call, int, sqlite3_value**) {
    sqlite3_result_error(call, function_refusal, -1);
}

// With two arguments SQLite takes the second for an address of code, and calls that later: whoever
// may send SQL could do whatever this process can. An entry is executed as ever, so writers are
// refused before the log: names_addresses().
int refuse_addresses(sqlite3* db) {
    const auto refuse = [](sqlite3_context* call, int, sqlite3_value**) {
        sqlite3_result_error(call, "fts3_tokenizer() with two arguments is not allowed in a query",
                             -1);
    };
    return sqlite3_create_function(db, "fts3_tokenizer", 2, SQLITE_UTF8, nullptr, refuse, nullptr,
                                   nullptr);
}

int refuse_all(void*, int, const char*, const char*, const char*, const char*) {
    return SQLITE_DENY;
}

int authorize_reader(void*, int action, const char* first, const char* second, const char* schema,
                     const char*) {
    return is_allowed_in_query({action, first, second, schema}) ? SQLITE_OK : SQLITE_DENY;
}

}  // namespace

bool is_local_failure(int code) {
    switch (code & 0xff) {
        case SQLITE_CORRUPT: return code != SQLITE_CORRUPT_VTAB && code != SQLITE_CORRUPT_SEQUENCE;
        case SQLITE_FULL: return disk_was_full();
        case SQLITE_NOMEM:
        case SQLITE_IOERR:
        case SQLITE_CANTOPEN:
        case SQLITE_PROTOCOL:
        case SQLITE_NOTADB:
        case SQLITE_READONLY:
        case SQLITE_BUSY:
        case SQLITE_PERM:
        case SQLITE_INTERNAL: return true;
        default: return false;
    }
}

raftkit::result<void> prepare_replay(const connection& writer) {
    constexpr int may_be_in_schemas = SQLITE_UTF8 | SQLITE_INNOCUOUS;
    sqlite3* const db = writer.get();
    for (const int arguments : {0, 1}) {
        const int why = sqlite3_create_function(
            db, arguments == 0 ? "random" : "randomblob", arguments, may_be_in_schemas, nullptr,
            arguments == 0 ? random_number : random_blob, nullptr, nullptr);
        if (why != SQLITE_OK) return error_of(why);
    }
    for (const std::string_view name : other_everywhere) {
        const int why = sqlite3_create_function(db, name.data(), -1, may_be_in_schemas, nullptr,
                                                refuse_call, nullptr, nullptr);
        if (why != SQLITE_OK) return error_of(why);
    }
    if (auto done = charge_for_functions(writer); !done) return done;
    // A statement that needs more memory than this fails everywhere, not where there is less.
    sqlite3_limit(db, SQLITE_LIMIT_LENGTH, value_bytes_max);
    sqlite3_limit(db, SQLITE_LIMIT_LIKE_PATTERN_LENGTH, 1'000);  // each of its bytes may cost that
    sqlite3_set_authorizer(db, authorize_entry, nullptr);
    sqlite3_update_hook(db, watch_row_ids, nullptr);
    sqlite3_progress_handler(db, steps_a_look, count_steps, nullptr);
    return {};
}

void allow_reading_only(const connection& reader) {
    sqlite3_limit(reader.get(), SQLITE_LIMIT_LENGTH, value_bytes_max);
    const bool safe = refuse_addresses(reader.get()) == SQLITE_OK;
    sqlite3_set_authorizer(reader.get(), safe ? authorize_reader : refuse_all, nullptr);
}

breakable::breakable(const std::atomic<raftkit::instant>& until) {
    node_end.emplace(end_of_node{until});
    set_end_of_reads(node_ends);
}
breakable::~breakable() {
    set_end_of_reads(nullptr);
    node_end.reset();
}
bool breakable::broken_off() { return node_end->came; }

replay::replay(const connection& writer, const surroundings& of, sql_rules rules, u64 memory_max) {
    running = new running_entry{
        .of = of,
        .random = prng(of.seed),
        .rules = rules,
        .memory = memory_budget(
            {.bytes_max = of.rules_of_0_4 ? memory_max : ~u64{0}, .counts_earlier_state = false})};
    set_entry_time(of.unix_ms);
    forget_full_disk();
    sqlite3_set_last_insert_rowid(writer.get(), 0);
}
replay::~replay() {
    set_entry_time({});
    delete std::exchange(running, nullptr);
}

replay::pause::pause() : paused_(std::exchange(running, nullptr)) {}
replay::pause::~pause() { running = static_cast<running_entry*>(paused_); }

void replay::start_statement(std::size_t index) {
    running->random = prng(prng(running->of.seed).next() + index);
    running->refusal.clear();
    running->changed_schema = false;
    running->control = {};
}
const control_statement& replay::control() { return running->control; }
bool replay::must_abort() { return running->must_abort || running->memory.was_exceeded(); }
bool replay::is_allowed_by_0_3() { return running->allowed_by_0_3; }
bool replay::predates_0_4() { return running != nullptr && !running->of.rules_of_0_4; }
bool replay::has_rules_of_0_4() { return running != nullptr && running->of.rules_of_0_4; }
const memory_budget& replay::memory() { return running->memory; }
const std::set<std::string>& replay::tables_with_rank_read() {
    return running->tables_with_rank_read;
}

const std::string& replay::refusal() {
    if (running->memory.was_exceeded()) running->refusal = memory_refusal;
    return running->refusal;
}
bool replay::changed_schema() { return running->changed_schema; }
bool replay::charge(u64 bytes) {
    return !running || take_steps(steps_a_call + bytes / bytes_a_step);
}

}  // namespace sqlited
