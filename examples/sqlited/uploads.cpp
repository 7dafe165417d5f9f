#include "uploads.hpp"

#include <vector>

#include <raftkit/io/clock.hpp>

#include "level_gate.hpp"
#include "statements.hpp"

namespace sqlited {

using raftkit::error;
using raftkit::result;

namespace {

// An upload id is u32 term | 31 random bits | 1 bit that is set for a dump.
constexpr u64 dump_bit = 1;
// A dump may use this many SQLite steps per byte, in addition to the limit of a request.
constexpr u64 steps_per_dump_byte = 100;

u32 term_of(u64 upload) { return static_cast<u32>(upload >> 32); }

result<std::vector<u64>> list_uploads(const database& state) {
    const auto reader = state.now()->reader();
    if (!reader) return reader.why();
    const result<bool> any = reader->has_table("raftkit_load");
    if (!any) return any.why();
    std::vector<u64> uploads;
    if (!*any) return uploads;
    const auto rows = reader->prepare("SELECT DISTINCT load FROM raftkit_load");
    if (!rows) return rows.why();
    int step = SQLITE_ROW;
    while ((step = sqlite3_step(rows->get())) == SQLITE_ROW)
        uploads.push_back(static_cast<u64>(sqlite3_column_int64(rows->get(), 0)));
    if (step != SQLITE_DONE) return reader->last_error();
    return uploads;
}

}  // namespace

u64 new_upload_id(const server& host, bool is_dump) {
    const u64 random = static_cast<u32>(raftkit::os_random()) & ~dump_bit;
    return host.status().term.value << 32 | random | (is_dump ? dump_bit : 0);
}

bool is_dump_upload(u64 upload) noexcept { return (upload & dump_bit) != 0; }

void commit_upload(server& host, u64 upload, u64 bytes, server::answered then) {
    const entry_kind kind =
        host.has_agreed_on(3) ? entry_kind::load_ignoring_checks : entry_kind::load_commit;
    const auto encode = [upload, bytes, kind](surroundings around) {
        around.steps_max += bytes * steps_per_dump_byte;
        return entry_of_commit(around, upload, bytes, kind);
    };
    propose_with_newest_rules(
        host, encode, load_timeout,
        [&host, upload, bytes, then = std::move(then)](error why, std::string reply) {
            if (why.code != raftkit::errc::incompatible) return then(why, std::move(reply));
            if (!is_dump_upload(upload))
                return host.propose(entry_of_end(upload, bytes, raftkit::unix_ms()), load_timeout,
                                    then);
            discard_upload(host, upload);
            then({}, error_json(needs_raised_level("loading an SQL dump")));
        });
}

// Every release deletes the chunks of an upload that ends with the wrong length.
void discard_upload(server& host, u64 upload) {
    host.propose(entry_of_end(upload, 0), load_timeout,
                 [&host, upload](error why, const std::string&) {
                     if (why) host.discard_later(upload);
                 });
}

void discard_abandoned_uploads(server& host, std::function<void()> on_failure) {
    // After the confirmation, the state contains every chunk of the earlier terms.
    host.confirm_leader([&host, on_failure = std::move(on_failure)](error why, const std::string&) {
        if (why) return on_failure();
        const auto found =
            std::make_shared<result<std::vector<u64>>>(error{raftkit::errc::stopped});
        host.look_apart([&host, found] { *found = list_uploads(host.data()); },
                        [&host, found, on_failure](const std::exception_ptr&) {
                            if (!*found) return on_failure();
                            const auto term = static_cast<u32>(host.status().term.value);
                            for (const u64 upload : **found) {
                                if (term_of(upload) != term) discard_upload(host, upload);
                            }
                        });
    });
}

}  // namespace sqlited
