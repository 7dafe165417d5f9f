#include "database.hpp"

#include <thread>

#include <raftkit/io/files.hpp>

#include "request_runner.hpp"
#include "schema_rules.hpp"
#include "sql_dump.hpp"
#include "statements.hpp"
#include "structure_check.hpp"
#include "writer_files.hpp"

namespace sqlited {

using raftkit::errc;
using raftkit::error;
using raftkit::log_id;
using raftkit::result;

namespace {

// Returns whether SQLite's `message` is about SQL that only the rules of 0.3 support.
bool is_limit_of_0_2(std::string_view message) {
    return message.starts_with("unsafe use of json") || message.starts_with("unsafe use of ->") ||
           message.starts_with("cannot VACUUM");
}

std::string unusable_file_text(const std::string& cause) {
    return "the body is not a usable SQLite database with 4096-byte pages: " + cause +
           ". With curl, send the file with --data-binary. To change a file's page size, run "
           "PRAGMA journal_mode = DELETE; PRAGMA page_size = 4096; VACUUM";
}

std::string with_level_advice(const std::string& message) {
    return message + ". " + needs_raised_level("This SQL");
}

// Returns SQLite's message if the copy fails on every node, or "". Afterwards, `writer` trusts its
// schema and must not execute another entry: VACUUM bypasses the wrappers of schema_functions.hpp,
// so it would reject the JSON functions of an untrusted schema.
result<std::string> write_compacted_copy(const connection& writer, const std::string& path) {
    forget_full_disk();
    sqlite3_db_config(writer.get(), SQLITE_DBCONFIG_TRUSTED_SCHEMA, 1, nullptr);
    const result<statement> command = writer.prepare("VACUUM INTO ?");
    if (!command) return command.why();
    sqlite3_bind_text(command->get(), 1, path.c_str(), -1, SQLITE_STATIC);
    const int code = sqlite3_step(command->get());
    if (code == SQLITE_DONE) return std::string();
    if (is_local_failure(code) || breakable::broken_off()) return writer.last_error();
    return std::string(sqlite3_errmsg(writer.get()));
}

// Call this after creating or dropping the table of uploads. The order in which SQLite lists and
// analyzes tables depends on the connection's history, and must be the same as after a restart. The
// first entry of 0.3 reopens the connection anyway.
result<void> reload_schema(state_file& file) {
    return file.has_settings() ? file.reconnect() : result<void>();
}

// Returns the largest value if the file system does not report its free space.
u64 free_bytes_in(const std::string& directory) {
    return raftkit::posix_files().free_bytes(directory).value_or(~u64{0});
}

// Pauses between two attempts of an entry. Returns false if the node is shutting down.
bool pause_for_space(int attempt, const std::atomic<raftkit::instant>& until) {
    const int ticks = 1 << std::min(attempt, 7);
    for (int tick = 0; tick < ticks && until.load() == raftkit::never; ++tick)
        std::this_thread::sleep_for(std::chrono::milliseconds(50));
    return until.load() == raftkit::never;
}

}  // namespace

result<database> database::open(const std::string& directory, u64 free_bytes_min) {
    raftkit::posix_files files;
    if (auto done = files.make_directory(directory); !done) return done.why();
    auto lock = files.lock(directory + "/state.lock");
    if (!lock) return lock.why();
    auto file = state_file::open(directory);
    if (!file) return file.why();
    const result<log_id> at = (*file)->position();
    if (!at) return at.why();

    database made;
    made.free_bytes_min_ = free_bytes_min;
    made.opened_at_ = *at;
    made.shared_ = std::make_unique<shared>();
    made.shared_->directory = directory;
    made.shared_->link = directory + "/state.sqlite";
    made.shared_->lock = std::move(*lock);
    made.shared_->next_number = (*file)->number() + 1;
    made.shared_->live = std::move(*file);
    return made;
}

std::shared_ptr<state_file> database::shared::swap(std::unique_ptr<state_file> next) {
    const std::lock_guard hold(guard);
    return std::exchange(live, std::move(next));
}

std::shared_ptr<const state_file> database::now() const {
    const std::lock_guard hold(shared_->guard);
    return shared_->live;
}

// ---- storage faults ----

result<void> database::check_storage() {
    if (*now()->corrupt_flag()) return error{errc::corrupt, 0, shared_->link.c_str()};
    // SQLite's WAL would keep the space of a discarded upload, and the next snapshot may need it.
    wal_holds_upload_ = wal_holds_upload_ && !shared_->live->try_truncate_wal();
    has_space_ = has_space_ || free_bytes_in(shared_->directory) >= free_bytes_min_;
    if (has_space_) return {};
    // SQLite's WAL keeps the size of a large transaction until the next write, which is rejected.
    shared_->live->try_truncate_wal();
    has_space_ = free_bytes_in(shared_->directory) >= free_bytes_min_;
    if (!has_space_) return error_of(SQLITE_FULL);
    return {};
}

page_image::source_check database::check_of(const state_file& file) const {
    return [scans = shared_->scans, corrupt = file.corrupt_flag()](const connection& reader) {
        const result<void> intact = check_structure(reader, scans->until);
        if (is_malformed(intact.why())) *corrupt = true;
        return intact;
    };
}

void database::verify() const {
    const auto file = now();
    if (*file->corrupt_flag() || shared_->scans->is_verifying.exchange(true)) return;
    const result<pinned_state> state = file->pin();
    if (state) (void)check_of (*file)(state->reader);
    if (is_malformed(state.why())) *file->corrupt_flag() = true;
    shared_->scans->is_verifying = false;
}

// ---- entries ----

result<void> database::apply(const raftkit::command& next, raftkit::reply_sink& out) {
    if (shared_->failed) return shared_->failed;
    const std::optional<entry> decoded = decode_entry(next.body);
    // Others can do it. Without it this state would part from theirs.
    if (!decoded) {
        return error{errc::incompatible, 0,
                     "sqlite: a later sqlited wrote the next entry of the log: start that version",
                     next.at.index.value};
    }
    const comparison_step step = decoded->step;
    const raftkit::byte_span body = decoded->body;
    has_space_ = false;
    reply made = execute_entry(next.at, *decoded);
    if (made.why().code == errc::no_space) made = retry_with_space(next.at, *decoded);
    if (is_malformed(made.why())) return error{errc::corrupt, 0, shared_->link.c_str()};
    if (!made) return made.why();
    wal_holds_upload_ |= frees_space(raftkit::as_text(next.body));
    if (comparer_ != nullptr && step == comparison_step::mark)
        comparer_->apply_mark(next.at.index, raftkit::as_text(body), shared_->live->pin());
    if (comparer_ != nullptr && step == comparison_step::claim)
        comparer_->apply_claim(raftkit::as_text(body));
    out.reply(next.at.index, raftkit::as_bytes(*made));
    return {};
}

database::reply database::execute_entry(log_id at, const entry& next) {
    const auto& [kind, step, flags, around, body, rebuilds_indexes] = next;
    io_failure_latch failure;
    reply made = std::string();
    raftkit::byte_reader in(body);
    switch (kind) {
        case entry_kind::statements:
        case entry_kind::request:
            made = execute_sql(at, next);
            if (is_malformed(made.why()) && failure.code() == SQLITE_OK)
                made = retry_with_new_indexes(at, next);
            break;
        case entry_kind::load_piece: made = take_piece(at, around.seed, body); break;
        case entry_kind::load_end:
            made = end_load(at, {around.seed, in.take_u64(), sql_rules::of_0_2, around});
            break;
        case entry_kind::load_commit:
        case entry_kind::load_ignoring_checks:
            made = end_load(at, {in.take_u64(), in.take_u64(), sql_rules::of_0_3, around,
                                 kind == entry_kind::load_ignoring_checks});
            break;
    }
    if (failure.code() == SQLITE_OK) return made;
    // A checkpoint that fails after the commit does not change the result.
    const result<log_id> stored = shared_->live->position();
    return made && stored && stored->index >= at.index ? made : reply(error_of(failure.code()));
}

// The entry is committed, so it cannot be rejected. Each attempt starts as it would after a
// restart: on a new connection, and only if the file does not contain the entry yet.
database::reply database::retry_with_space(log_id at, const entry& next) {
    reply made = error_of(SQLITE_FULL);
    for (int attempt = 0; made.why().code == errc::no_space; ++attempt) {
        state_file& file = *shared_->live;
        if (sqlite3_get_autocommit(file.writer().get()) == 0) {
            if (auto undone = file.writer().run("ROLLBACK"); !undone) return undone.why();
        }
        const result<log_id> stored = file.position();
        if (!stored || stored->index >= at.index) break;
        // The failed transaction still occupies space in SQLite's WAL, which the Raft log may need.
        file.try_truncate_wal();
        if (warn_ && attempt % 16 == 0) {
            warn_("the disk has no space to apply log entry " + std::to_string(at.index.value) +
                  " to " + file.path() +
                  ". Free some space there or in TMPDIR, and the node resumes by itself");
        }
        if (!pause_for_space(attempt, shared_->scans->until)) return node_stops;
        const result<void> connected = file.reconnect();
        made = connected ? execute_entry(at, next) : reply(connected.why());
    }
    return made;
}

// Valid SQL can leave an index that disagrees with its table, on every node alike. SQLite reports
// that as corruption too, so stopping here could stop the whole cluster. Rejecting the entry would
// be wrong if only this node's index were corrupt. A rebuilt index is right in both cases. It
// does not repair a corrupt value in the table, for which SQLite returns the same error.
database::reply database::retry_with_new_indexes(log_id at, entry next) {
    state_file& file = *shared_->live;
    if (auto done = file.reconnect(); !done) return done.why();
    {
        const result<pinned_state> state = file.pin();
        if (!state) return state.why();
        if (state->at.index >= at.index) return error_of(SQLITE_CORRUPT);
        if (auto intact = check_of(file)(state->reader); !intact) return intact.why();
    }
    if (warn_) {
        warn_("an index of " + file.path() + " disagrees with its table, so log entry " +
              std::to_string(at.index.value) +
              " is retried after REINDEX. If no other member logs this, replace this member");
    }
    next.rebuilds_indexes = true;
    reply made = execute_sql(at, next);
    if (!is_malformed(made.why())) return made;
    if (auto done = file.reconnect(); !done) return done.why();
    const result<log_id> stored = file.position();
    if (!stored || stored->index >= at.index) return made;
    return error_json(
        "the request was rolled back because an index disagrees with its table: drop the index "
        "first, as 'Inconsistent indexes' in docs/servers/sqlited.md describes");
}

database::reply database::execute_sql(log_id at, const entry& next) {
    return next.kind == entry_kind::request ? execute_request(at, next) : execute(at, next);
}

// All of it or nothing, and the entry's position with it.
database::reply database::execute(log_id at, const entry& next) {
    const surroundings& around = next.around;
    state_file& file = *shared_->live;
    const connection& on = file.writer();
    if (auto done = file.let_grow(around.steps_max / steps_per_page); !done) return done.why();
    if (auto begun = on.run("BEGIN IMMEDIATE"); !begun) return begun.why();
    if (auto done = file.set_position(at); !done) return done.why();
    if (next.rebuilds_indexes) {
        if (auto done = rebuild_indexes(on); !done) return done.why();
    }
    answer made;
    std::string refusal;
    bool changed_schema = false, broken_off = false;
    {
        const breakable until_stop(shared_->scans->until);
        const replay here(on, around);
        made = run_statements(on, raftkit::as_text(next.body), reply_bytes_max);
        refusal = replay::refusal();
        if (replay::is_allowed_by_0_3()) refusal = with_level_advice(refusal);
        if (is_limit_of_0_2(made.why))
            made.json = error_json(with_level_advice(made.why), made.number);
        changed_schema = replay::changed_schema();
        broken_off = breakable::broken_off();
    }
    if (broken_off) return node_stops;
    if (changed_schema && made.failed == SQLITE_OK && refusal.empty()) {
        const auto objection =
            objection_to_schema(on, file.has_settings() ? sql_rules::of_0_3 : sql_rules::of_0_2);
        if (!objection && is_local_failure(sqlite3_extended_errcode(on.get())))
            return objection.why();
        refusal = objection ? *objection
                            : std::string("cannot check the schema: ") + sqlite3_errmsg(on.get());
    }
    const bool committed = made.failed == SQLITE_OK && refusal.empty() && on.run("COMMIT");
    if (!committed && made.failed == SQLITE_OK && refusal.empty()) {
        made.failed = sqlite3_extended_errcode(on.get());  // what is only checked at the end
        made.json = error_json(sqlite3_errmsg(on.get()));
    }
    if (!refusal.empty()) made.json = error_json(refusal);
    if (sqlite3_get_autocommit(on.get()) == 0) {
        if (auto undone = on.run("ROLLBACK"); !undone) return undone.why();
    }
    if (refusal.empty() && is_local_failure(made.failed)) return error_of(made.failed);
    // The statistics in memory choose the plans, and with them the order of rows. They must be what
    // a node would read that starts now.
    if (changed_schema) {
        if (auto done = on.run("PRAGMA writable_schema = RESET"); !done) return done.why();
    }
    if (file.has_virtual_tables()) {  // See run_request().
        if (auto done = file.reconnect(); !done) return done.why();
    }
    return made.json;
}

database::reply database::execute_request(log_id at, const entry& request) {
    const breakable until_stop(shared_->scans->until);
    reply made = is_vacuum(raftkit::as_text(request.body))
                     ? vacuum(at)
                     : run_request(*shared_->live, at, request);
    if (!made && breakable::broken_off()) return node_stops;
    return made;
}

// A VACUUM in place cannot store the log position in its transaction. A compacted copy can, and
// replaces the state atomically. The copy keeps all row ids.
database::reply database::vacuum(log_id at) {
    const result<replicated_settings> settings = shared_->live->settings();
    if (!settings) return settings.why();
    auto copy = incoming_file::create(shared_->directory, shared_->next_number++);
    if (!copy) return copy.why();
    const reply rejection = write_compacted_copy(shared_->live->writer(), copy->path());
    if (!rejection) return rejection.why();
    if (!rejection->empty()) {
        if (auto done = shared_->live->reconnect(); !done) return done.why();
        return error_json(*rejection, 0);
    }
    auto file = copy->finish(at, sql_rules::of_0_3);
    if (!file) return file.why();
    if (auto done = store_settings((*file)->writer(), *settings); !done) return done.why();
    if (auto done = replace_state(std::move(*file)); !done) return done.why();
    return std::string(R"({"results":[{"last_insert_id":0,"rows_affected":0}]})");
}

result<void> database::replace_state(std::unique_ptr<state_file> next) {
    if (auto done = next->writer().run("PRAGMA wal_checkpoint(TRUNCATE)"); !done) return done;
    if (auto done = next->reconnect(); !done) return done;
    if (auto done = next->take_over(*shared_->live); !done) return done;
    shared_->swap(std::move(next));
    return {};
}

// ---- a database that comes in pieces ----

// The pieces are part of the state until the last is there: snapshots have them, too.
database::reply database::take_piece(log_id at, u64 load, raftkit::byte_span body) {
    const state_file& file = *shared_->live;
    const connection& on = file.writer();
    raftkit::byte_reader in(body);
    const u64 offset = in.take_u64();
    const raftkit::byte_span bytes = in.take_bytes(in.left());
    if (auto done = file.let_grow(~u32{0}); !done) return done.why();
    if (auto done = on.run("BEGIN IMMEDIATE"); !done) return done.why();
    const result<bool> there = on.has_table("raftkit_load");
    if (!there) return there.why();
    if (*there && offset == 0) {
        if (auto done = on.run("DROP TABLE raftkit_load"); !done) return done.why();
    }
    if (!*there || offset == 0) {
        if (auto done = on.run(load_table); !done) return done.why();
    }
    if (auto done = file.set_position(at); !done) return done.why();
    auto add = on.prepare("INSERT OR REPLACE INTO raftkit_load VALUES(?, ?, ?)");
    if (!add) return add.why();
    sqlite3_bind_int64(add->get(), 1, static_cast<sqlite3_int64>(offset));
    sqlite3_bind_int64(add->get(), 2, static_cast<sqlite3_int64>(load));
    sqlite3_bind_blob64(add->get(), 3, bytes.data(), bytes.size(), SQLITE_STATIC);
    if (sqlite3_step(add->get()) != SQLITE_DONE) return on.last_error();
    add->reset();
    if (auto done = on.run("COMMIT"); !done) return done.why();
    if (!*there || offset == 0) {
        if (auto done = reload_schema(*shared_->live); !done) return done.why();
    }
    return std::string("{}");
}

// The loaded file takes the place of the state as an installed one does. What is wrong with it is
// an answer: it is the same file on every node.
database::reply database::end_load(log_id at, const upload& of) {
    result<loaded> made = check_load(at, of);
    if (!made) return made.why();
    if (!made->objection.empty()) return give_up(of.id, made->objection);
    // The pieces of a load that the file has seen itself.
    result<void> done = made->file->writer().run("DROP TABLE IF EXISTS raftkit_load");
    if (done && of.rules == sql_rules::of_0_3) done = adopt_settings(*made->file);
    if (done) done = replace_state(std::move(made->file));
    if (!done) return done.why();
    return std::string("{}");
}

// A backup keeps the settings under which it was written. Another program's file gets the
// cluster's.
result<void> database::adopt_settings(state_file& file) const {
    const bool is_backup = file.has_settings() || !file.is_foreign();
    const result<replicated_settings> settings = (is_backup ? file : *shared_->live).settings();
    return settings ? store_settings(file.writer(), *settings) : settings.why();
}

// Goes through all of the file, which may take long, and changes nothing.
result<database::loaded> database::check_load(log_id at, const upload& of) {
    const breakable until_stop(shared_->scans->until);
    result<loaded> made = assemble_and_check(at, of);
    if (breakable::broken_off()) return node_stops;
    return made;
}

result<database::loaded> database::assemble_and_check(log_id at, const upload& of) {
    const auto refused = [](std::string why) { return loaded{nullptr, std::move(why)}; };
    auto file = incoming_file::create(shared_->directory, shared_->next_number++);
    if (!file) return file.why();
    const result<std::string> unassembled = assemble(of, *file);
    if (!unassembled) return unassembled.why();
    if (!unassembled->empty()) return refused(*unassembled);
    auto filled = file->finish(at, of.rules);
    if (!filled && filled.why().code != errc::corrupt) return filled.why();
    if (!filled) return refused(unusable_file_text(filled.why().where));
    const connection& on = (*filled)->writer();
    if (of.rules == sql_rules::of_0_2 && (*filled)->has_settings())
        return refused(needs_raised_level("loading a backup with replicated settings"));
    // The schema was first read while it was still trusted.
    if (of.rules == sql_rules::of_0_3) {
        if (auto done = on.run("PRAGMA writable_schema = RESET"); !done) return done.why();
    }
    // A CHECK constraint may read the time. The `load_end` entries of earlier releases have none.
    if (of.around.unix_ms != 0) set_entry_time(of.around.unix_ms);
    auto objection = objection_to_file(on, of.rules, of.around, of.ignores_checks);
    set_entry_time({});
    if (objection) return loaded{std::move(*filled), std::move(*objection)};
    if (objection.why().code != errc::corrupt) return objection.why();
    const std::string cause = sqlite3_errmsg(on.get());
    if (cause == "no such table: 1") {  // See passes_integrity_check().
        return refused(
            "with SQLite 3.46 or later, loading needs sqlited 0.4: when every member runs it, send "
            "POST /nodes/level?level=2, and load the file again");
    }
    const bool is_intact = (sqlite3_errcode(on.get()) & 0xff) == SQLITE_ERROR ||
                           cause.find("unsafe use of") != cause.npos;
    if (!is_intact) return refused("the uploaded database is corrupt");
    return refused("the uploaded database needs a feature that sqlited does not provide: " +
                   (is_limit_of_0_2(cause) ? with_level_advice(cause) : cause));
}

// Its pieces go; those of another load stay.
database::reply database::give_up(u64 load, std::string_view why) {
    const connection& on = shared_->live->writer();
    const result<bool> there = on.has_table("raftkit_load");
    if (!there) return there.why();
    if (*there) {
        const std::string mine = std::to_string(static_cast<sqlite3_int64>(load));
        if (auto done = on.run("DELETE FROM raftkit_load WHERE load = " + mine); !done)
            return done.why();
        const auto others = on.number("SELECT count(*) FROM raftkit_load");
        if (!others) return others.why();
        if (*others == 0) {
            if (auto done = on.run("DROP TABLE raftkit_load"); !done) return done.why();
            if (auto done = reload_schema(*shared_->live); !done) return done.why();
        }
    }
    return error_json(why);
}

// Returns why the pieces do not make a file, or "".
result<std::string> database::assemble(const upload& of, incoming_file& into) {
    const std::string too_short = unusable_file_text("the file is shorter than one page");
    const std::string missing =
        "the upload is incomplete because another load interrupted it: send the file again";
    if (of.rules == sql_rules::of_0_2 && of.bytes < page_bytes) return too_short;
    const connection& on = shared_->live->writer();
    const result<bool> there = on.has_table("raftkit_load");
    if (!there) return there.why();
    if (!*there) return missing;
    const auto pieces = on.prepare("SELECT at, load, bytes FROM raftkit_load ORDER BY at");
    if (!pieces) return pieces.why();
    std::unique_ptr<dump_loader> dump;
    const auto next_piece = [&] {
        const replay::pause not_part_of_dump;
        return sqlite3_step(pieces->get());
    };
    u64 end = 0;
    int step = SQLITE_ROW;
    while ((step = next_piece()) == SQLITE_ROW) {
        if (static_cast<u64>(sqlite3_column_int64(pieces->get(), 0)) != end ||
            static_cast<u64>(sqlite3_column_int64(pieces->get(), 1)) != of.id) {
            return missing;
        }
        const auto* from = static_cast<const std::byte*>(sqlite3_column_blob(pieces->get(), 2));
        const raftkit::byte_span bytes(
            from, static_cast<std::size_t>(sqlite3_column_bytes(pieces->get(), 2)));
        if (end == 0 && of.rules == sql_rules::of_0_3 && is_sql_dump(raftkit::as_text(bytes))) {
            auto opened = dump_loader::open(into.path(), of.around, of.ignores_checks);
            if (!opened) return opened.why();
            dump = std::move(*opened);
        }
        const auto done = dump ? dump->append(raftkit::as_text(bytes)) : into.write(end, bytes);
        if (!done) return done.why();
        end += bytes.size();
    }
    if (step != SQLITE_DONE) return on.last_error();
    if (end != of.bytes) return missing;
    if (dump) return dump->finish();
    return end < page_bytes ? too_short : "";
}

// ---- snapshots ----

// O(1): a connection that from now on sees this moment.
result<page_image> database::capture() {
    const state_file& file = *shared_->live;
    if (*file.corrupt_flag()) return error_of(SQLITE_CORRUPT);
    result<pinned_state> state = file.pin();
    if (is_malformed(state.why())) *file.corrupt_flag() = true;
    if (!state) return state.why();
    return page_image::of(std::move(state->reader), std::move(state->log), state->at,
                          check_of(file));
}

result<database::restore_writer> database::restore(const raftkit::snapshot_meta& of) {
    auto file = incoming_file::create(shared_->directory, shared_->next_number++);
    if (!file) return file.why();
    return restore_writer(*shared_, std::move(*file), of.id.at);
}

result<void> database::restore_writer::write(const raftkit::chunk& piece) {
    const u64 begin = piece.section == 0 ? page_bytes : 0;
    if (!piece.bytes.empty()) {
        const auto done = file_.write(begin + piece.offset, piece.bytes.bytes());
        if (!done) return done;
    }
    if (!piece.end) return {};
    auto filled = file_.finish(at_);
    if (!filled) return filled.why();
    // Earlier releases published snapshots without checking them.
    const result<pinned_state> state = (*filled)->pin();
    if (!state) return state.why();
    if (auto intact = check_structure(state->reader, into_->scans->until); !intact) return intact;
    filled_ = std::move(*filled);
    return {};
}

void database::restore_writer::commit() noexcept {
    const result<void> done = filled_->take_over(*into_->live);
    into_->failed = done ? error{} : done.why();
    if (done) old_ = into_->swap(std::move(filled_));
}

}  // namespace sqlited
