#include "state_file.hpp"

#include <algorithm>
#include <filesystem>

#include "schema_functions.hpp"
#include "schema_rules.hpp"
#include "search_limit.hpp"
#include "writer_files.hpp"

namespace sqlited {

namespace fs = std::filesystem;
using raftkit::errc;
using raftkit::error;
using raftkit::log_id;
using raftkit::result;

namespace {

constexpr const char* link_name = "/state.sqlite";
constexpr u64 behind_bytes = 8u << 20;  // written and not on the disk yet

// Whatever file is opened, a fresh, an old or a restored one: these make it the same database.
std::string writer_pragmas() {
    std::string sql =
        "PRAGMA page_size = " + std::to_string(page_bytes) + ";PRAGMA journal_mode = WAL";
    for (const write_setting& setting : fixed_settings)
        sql += ";PRAGMA " + std::string(setting.pragma) + " = " + std::string(setting.value);
    return sql;
}

// A file that somebody else made has no position, or has a view where its table should be, or a
// trigger on it, which would run without a limit: nothing is written before that is known.
result<void> begin_position(const connection& on) {
    const auto foreign = on.number(
        "SELECT count(*) FROM sqlite_schema WHERE tbl_name = 'raftkit_position' COLLATE NOCASE "
        "AND ifnull(sql, '') <> '" +
        std::string(position_table) + "'");
    if (!foreign) return foreign.why();
    if (*foreign != 0)
        return error{errc::corrupt, 0, "names that begin with raftkit_ are the server's"};
    const auto there = on.number(
        "SELECT count(*) FROM sqlite_schema WHERE name = 'raftkit_position' COLLATE NOCASE");
    if (!there) return there.why();
    if (*there == 0) {
        if (auto made = on.run(position_table); !made) return made;
    }
    return on.run(
        "INSERT INTO raftkit_position SELECT 0, 0 WHERE NOT EXISTS "
        "(SELECT * FROM raftkit_position)");
}

result<log_id> read_position(const connection& on) {
    const auto index = on.number("SELECT at_index FROM raftkit_position");
    if (!index) return index.why();
    const auto term = on.number("SELECT at_term FROM raftkit_position");
    if (!term) return term.why();
    return log_id{{static_cast<u64>(*index)}, {static_cast<u64>(*term)}};
}

error file_error(const char* where, const std::error_code& why) {
    const bool is_full = why.value() == ENOSPC || why.value() == EDQUOT;
    return {is_full ? errc::no_space : errc::io, why.value(), where};
}

constexpr int busy_timeout_ms = 5000;

std::string name_of(u64 number) { return "state-" + std::to_string(number) + ".sqlite"; }

// 0: it is the name of something else.
u64 number_in(const std::string& name) {
    const std::size_t digits = std::string_view("state-").size();
    if (!name.starts_with("state-")) return 0;
    const u64 number = std::strtoull(name.c_str() + digits, nullptr, 10);
    return name == name_of(number) ? number : 0;
}

void remove_with_logs(const std::string& path) {
    std::error_code ignored;  // what stays is removed at the next start
    for (const char* ending : {"", "-wal", "-shm", "-journal"}) fs::remove(path + ending, ignored);
}

// The number of the file that counts; 0: there is none yet. Copied by a tool that leaves links out,
// a directory has the state alone: another one may lie beside it only while there is a link.
result<u64> find_state(const std::string& directory) {
    std::error_code why;
    const std::string target = fs::read_symlink(directory + link_name, why).string();
    if (!why) {
        const u64 number = number_in(target);
        if (number == 0) return error{errc::corrupt, 0, "state.sqlite: a link to something else"};
        return number;
    }
    if (why != std::errc::no_such_file_or_directory) {
        return file_error(
            "state.sqlite must be a symbolic link: move the file to another directory and keep it, "
            "then link state.sqlite to the state-N.sqlite beside it. If there is no "
            "state-N.sqlite, rename the file to state-1.sqlite instead",
            why);
    }
    u64 found = 0;
    for (const auto& each : fs::directory_iterator(directory, why)) {
        const u64 number = number_in(each.path().filename().string());
        if (number != 0 && found != 0) {
            return error{errc::corrupt, 0,
                         "state.sqlite is missing, and there are several states: copy this "
                         "directory, then link state.sqlite to the state-N.sqlite with the lowest "
                         "N. The next start deletes the others"};
        }
        found = std::max(found, number);
    }
    if (why) return file_error("state: can't be looked for", why);
    return found;
}

}  // namespace

state_file::state_file(std::string directory, u64 number)
    : directory_(std::move(directory)),
      path_(directory_ + "/" + name_of(number)),
      number_(number) {}

result<std::unique_ptr<state_file>> state_file::open(const std::string& directory) {
    const result<u64> found = find_state(directory);
    if (!found) return found.why();
    const u64 number = std::max<u64>(*found, 1);
    std::error_code why;
    for (const auto& each : fs::directory_iterator(directory, why)) {
        const std::string name = each.path().filename().string();
        if (name.starts_with("state-") && !name.starts_with(name_of(number)))
            fs::remove(each.path(), why);
    }
    if (why) return file_error("state: can't be tidied up", why);
    std::unique_ptr<state_file> made(new state_file(directory, number));
    if (const auto connected = made->reconnect(); !connected) return connected.why();
    if (fs::is_symlink(directory + link_name, why)) return made;
    if (const auto linked = made->become_the_state(); !linked) return linked.why();
    // From here on there is always a link, whatever a power cut takes back.
    if (const auto synced = raftkit::posix_files().sync_directory(directory); !synced)
        return synced.why();
    return made;
}

// The previous connection closes last, because closing the only connection would checkpoint and
// delete SQLite's WAL.
result<void> state_file::reconnect(sql_rules rules) {
    constexpr int flags = SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE;
    auto opened = connection::open(path_, flags, writer_files());
    if (!opened) return opened.why();
    if (auto done = limit_searches(*opened); !done) return done;
    set_position_.reset();
    cached_bytes_ = 0;
    const connection previous = std::exchange(writer_, std::move(*opened));
    sqlite3_busy_timeout(writer_.get(), busy_timeout_ms);  // of a reader that recovers SQLite's log
    sqlite3_db_config(writer_.get(), SQLITE_DBCONFIG_DEFENSIVE, 1, nullptr);
    if (auto done = writer_.run(writer_pragmas()); !done) return done;
    mind_long_readers(writer_, *long_readers_);
    const auto stored = read_settings(writer_);
    if (!stored) return stored.why();
    settings_ = *stored;
    if (auto done = apply_settings(writer_, settings_.value_or(settings_of_0_2)); !done)
        return done;
    if (settings_ || rules != sql_rules::of_0_2) {
        if (auto done = allow_extensions_in_schema(writer_); !done) return done;
        if (auto done = disable_unreplicated_tables(writer_); !done) return done;
    }
    if (!previous.is_open()) {
        const result<bool> has_position = writer_.has_table("raftkit_position");
        if (!has_position) return has_position.why();
        is_foreign_ = !*has_position;
        if (auto done = begin_position(writer_); !done) return done;
    }
    const auto virtual_tables = count_virtual_tables(writer_);
    if (!virtual_tables) return virtual_tables.why();
    has_virtual_tables_ = *virtual_tables != 0;
    auto prepared = writer_.prepare("UPDATE raftkit_position SET at_index = ?, at_term = ?");
    if (!prepared) return prepared.why();
    set_position_ = std::move(*prepared);
    return prepare_replay(writer_);
}

result<replicated_settings> state_file::settings() const {
    if (settings_) return *settings_;
    return effective_settings(writer_);
}

state_file::~state_file() {
    set_position_.reset();
    if (!replaced_) return;
    if (writer_.is_open())
        sqlite3_db_config(writer_.get(), SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1, nullptr);
    writer_.close();
    // The link to the new file comes first, also on the disk.
    if (raftkit::posix_files().sync_directory(directory_)) remove_with_logs(path_);
}

result<connection> state_file::reader(const char* vfs) const {
    auto made = connection::open(path_, SQLITE_OPEN_READONLY, vfs);
    if (!made) return made;
    if (auto done = limit_searches(*made); !done) return done.why();
    sqlite3_busy_timeout(made->get(), busy_timeout_ms);
    return made;
}

bool state_file::try_truncate_wal() const {
    sqlite3_busy_timeout(writer_.get(), 0);
    const auto is_blocked = writer_.number("PRAGMA wal_checkpoint(TRUNCATE)");
    sqlite3_busy_timeout(writer_.get(), busy_timeout_ms);
    return is_blocked && *is_blocked == 0;
}

result<pinned_state> state_file::pin() const {
    held_log log = hold_log();
    auto opened = reader(writer_files());  // This VFS lets `breakable` interrupt a long scan.
    if (!opened) return opened.why();
    if (auto begun = opened->run("BEGIN"); !begun) return begun.why();
    const result<log_id> at = read_position(*opened);  // The first read starts the transaction.
    if (!at) return at.why();
    return pinned_state{std::move(log), std::move(*opened), *at};
}

result<log_id> state_file::position() const { return read_position(writer_); }

result<void> state_file::set_position(log_id at) const {
    sqlite3_bind_int64(set_position_.get(), 1, static_cast<sqlite3_int64>(at.index.value));
    sqlite3_bind_int64(set_position_.get(), 2, static_cast<sqlite3_int64>(at.term.value));
    sqlite3_step(set_position_.get());
    if (sqlite3_reset(set_position_.get()) != SQLITE_OK) return writer_.last_error();
    return {};
}

result<void> state_file::let_grow(u64 pages) const {
    const auto now = writer_.number("PRAGMA page_count");
    if (!now) return now.why();
    return writer_.run("PRAGMA max_page_count = " + std::to_string(static_cast<u64>(*now) + pages));
}

result<void> state_file::take_over(state_file& old) noexcept {
    if (const auto done = become_the_state(); !done) return done;
    old.replaced_ = true;
    old.long_readers_->replaced = true;
    replaced_ = false;
    return {};
}

result<void> state_file::become_the_state() const noexcept {
    const std::string link = directory_ + link_name, next = link + ".next";
    std::error_code why;
    fs::remove(next, why);
    fs::create_symlink(name_of(number_), next, why);
    if (!why) fs::rename(next, link, why);
    if (why) return file_error("state.sqlite: the link", why);
    return {};
}

result<incoming_file> incoming_file::create(const std::string& directory, u64 number) {
    incoming_file made;
    made.made_.reset(new state_file(directory, number));
    made.made_->replaced_ = true;  // until it takes over: who drops it wants it gone
    auto file = made.files_.open(made.made_->path(), {.write = true, .create = true});
    if (!file) return file.why();
    made.file_ = std::move(*file);
    return made;
}

result<void> incoming_file::write(u64 offset, raftkit::byte_span bytes) {
    if (auto done = files_.write_at(file_, offset, {&bytes, 1}); !done) return done;
    end_ = std::max(end_, offset + bytes.size());
    // So that the disk is not flooded at the end, when others want to sync as well.
    if (end_ / behind_bytes == (end_ - bytes.size()) / behind_bytes) return {};
    return files_.write_behind(file_, end_, behind_bytes);
}

result<std::unique_ptr<state_file>> incoming_file::finish(log_id at, sql_rules rules) {
    if (auto done = files_.sync_data(file_); !done) return done.why();
    file_ = {};
    if (auto done = made_->reconnect(rules); !done) return done.why();
    const auto pages = made_->writer_.number("PRAGMA page_size");
    if (!pages) return pages.why();
    if (*pages != page_bytes)
        return error{errc::corrupt, 0, "a database with other pages", static_cast<u64>(*pages)};
    if (auto done = made_->set_position(at); !done) return done.why();
    // The position, too, is in the file itself.
    if (auto done = made_->writer_.run("PRAGMA wal_checkpoint(TRUNCATE)"); !done) return done.why();
    return std::move(made_);
}

}  // namespace sqlited
