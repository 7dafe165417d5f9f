#include "database.hpp"

#include "schema_rules.hpp"
#include "statements.hpp"
#include "writer_files.hpp"

namespace sqlited {

using raftkit::errc;
using raftkit::error;
using raftkit::log_id;
using raftkit::result;

namespace {

constexpr std::size_t reply_bytes_max = 4u << 20;
constexpr u64 steps_a_page = 400;  // by which a request makes the file longer

// Not the statement's fault: another node may do better, and this one after a restart.
bool is_of_this_node(int code) {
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

constexpr error node_stops{errc::stopped, 0, "sqlite: broken off, as the node stops"};

}  // namespace

result<database> database::open(const std::string& directory) {
    raftkit::posix_files files;
    if (auto done = files.make_directory(directory); !done) return done.why();
    auto lock = files.lock(directory + "/state.lock");
    if (!lock) return lock.why();
    auto file = state_file::open(directory);
    if (!file) return file.why();
    const result<log_id> at = (*file)->position();
    if (!at) return at.why();

    database made;
    made.opened_at_ = *at;
    made.shared_ = std::make_unique<shared>();
    made.shared_->directory = directory;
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
    const auto& [kind, step, flags, around, body] = *decoded;
    reply made = std::string();
    switch (kind) {
        case entry_kind::statements:
        case entry_kind::request: made = execute(next.at, around, raftkit::as_text(body)); break;
        case entry_kind::load_piece: made = take_piece(next.at, around.seed, body); break;
        case entry_kind::load_end: made = end_load(next.at, around.seed, body); break;
    }
    if (!made) return made.why();
    if (comparer_ != nullptr && step == comparison_step::mark)
        comparer_->apply_mark(next.at.index, raftkit::as_text(body), shared_->live->pin());
    if (comparer_ != nullptr && step == comparison_step::claim)
        comparer_->apply_claim(raftkit::as_text(body));
    out.reply(next.at.index, raftkit::as_bytes(*made));
    return {};
}

// All of it or nothing, and the entry's position with it.
database::reply database::execute(log_id at, const surroundings& around,
                                  std::string_view statements) {
    const state_file& file = *shared_->live;
    const connection& on = file.writer();
    if (auto done = file.let_grow(around.steps_max / steps_a_page); !done) return done.why();
    if (auto begun = on.run("BEGIN IMMEDIATE"); !begun) return begun.why();
    if (auto done = file.set_position(at); !done) return done.why();
    answer made;
    std::string refusal;
    bool changed_schema = false, broken_off = false;
    {
        const breakable until_stop(shared_->until);
        const replay here(on, around);
        made = run_statements(on, statements, reply_bytes_max);
        refusal = replay::refusal();
        changed_schema = replay::changed_schema();
        broken_off = breakable::broken_off();
    }
    if (broken_off) return node_stops;
    if (changed_schema && made.failed == SQLITE_OK && refusal.empty()) {
        const auto objection = objection_to_schema(on);
        if (!objection && is_of_this_node(sqlite3_extended_errcode(on.get())))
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
    if (refusal.empty() && is_of_this_node(made.failed)) return error_of(made.failed);
    // The statistics in memory choose the plans, and with them the order of rows. They must be what
    // a node would read that starts now.
    if (changed_schema) {
        if (auto done = on.run("PRAGMA writable_schema = RESET"); !done) return done.why();
    }
    return made.json;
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
    return std::string("{}");
}

// The loaded file takes the place of the state as an installed one does. What is wrong with it is
// an answer: it is the same file on every node.
database::reply database::end_load(log_id at, u64 load, raftkit::byte_span body) {
    raftkit::byte_reader in(body);
    result<loaded> made = check_load(at, load, in.take_u64());
    if (!made) return made.why();
    if (!made->objection.empty()) return give_up(load, made->objection);
    const connection& on = made->file->writer();
    // The pieces of a load that the file has seen itself.
    const auto clean = on.run("DROP TABLE IF EXISTS raftkit_load; PRAGMA wal_checkpoint(TRUNCATE)");
    if (!clean) return clean.why();
    if (auto done = made->file->take_over(*shared_->live); !done) return done.why();
    shared_->swap(std::move(made->file));
    return std::string("{}");
}

// Goes through all of the file, which may take long, and changes nothing.
result<database::loaded> database::check_load(log_id at, u64 load, u64 bytes) {
    const breakable until_stop(shared_->until);
    result<loaded> made = assemble_and_check(at, load, bytes);
    if (breakable::broken_off()) return node_stops;
    return made;
}

result<database::loaded> database::assemble_and_check(log_id at, u64 load, u64 bytes) {
    const auto refused = [](std::string why) { return loaded{nullptr, std::move(why)}; };
    const auto unusable = [&](const std::string& why) {
        return refused("the body is not a usable SQLite database with 4096-byte pages: " + why +
                       ". With curl, send the file with --data-binary. To change a file's page "
                       "size, run PRAGMA journal_mode = DELETE; PRAGMA page_size = 4096; VACUUM");
    };
    if (bytes < page_bytes) return unusable("the file is shorter than one page");
    auto file = assemble(load, bytes);
    if (!file && file.why().code != errc::not_found) return file.why();
    if (!file)
        return refused(
            "the upload is incomplete because another load interrupted it: send the file again");
    auto filled = file->finish(at);
    if (!filled && filled.why().code != errc::corrupt) return filled.why();
    if (!filled) return unusable(filled.why().where);
    auto objection = objection_to_file((*filled)->writer());
    if (!objection && objection.why().code != errc::corrupt) return objection.why();
    if (!objection) return refused("the uploaded database is corrupt");
    return loaded{std::move(*filled), std::move(*objection)};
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
        }
    }
    return error_json(why);
}

result<incoming_file> database::assemble(u64 load, u64 bytes) {
    auto made = incoming_file::create(shared_->directory, shared_->next_number++);
    if (!made) return made;
    const error missing{errc::not_found, 0, "load: a piece is missing"};
    const connection& on = shared_->live->writer();
    const result<bool> there = on.has_table("raftkit_load");
    if (!there) return there.why();
    if (!*there) return missing;
    const auto pieces = on.prepare("SELECT at, load, bytes FROM raftkit_load ORDER BY at");
    if (!pieces) return pieces.why();
    u64 end = 0;
    int step = SQLITE_ROW;
    while ((step = sqlite3_step(pieces->get())) == SQLITE_ROW) {
        if (static_cast<u64>(sqlite3_column_int64(pieces->get(), 0)) != end ||
            static_cast<u64>(sqlite3_column_int64(pieces->get(), 1)) != load) {
            return missing;
        }
        const auto* from = static_cast<const std::byte*>(sqlite3_column_blob(pieces->get(), 2));
        const auto size = static_cast<std::size_t>(sqlite3_column_bytes(pieces->get(), 2));
        if (auto done = made->write(end, {from, size}); !done) return done.why();
        end += size;
    }
    if (step != SQLITE_DONE) return on.last_error();
    if (end != bytes) return missing;
    return made;
}

// ---- snapshots ----

// O(1): a connection that from now on sees this moment.
result<page_image> database::capture() {
    result<pinned_state> state = shared_->live->pin();
    if (!state) return state.why();
    return page_image::of(std::move(state->reader), std::move(state->log), state->at);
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
    filled_ = std::move(*filled);
    return {};
}

void database::restore_writer::commit() noexcept {
    const result<void> done = filled_->take_over(*into_->live);
    into_->failed = done ? error{} : done.why();
    if (done) old_ = into_->swap(std::move(filled_));
}

}  // namespace sqlited
