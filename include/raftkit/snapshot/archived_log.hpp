#pragma once
// How the log is kept in an archive (archive.hpp): in pieces, each as a snapshot of its own.
//
// To its store a piece of log is a snapshot of two sections: the records as they are in every log,
// and an empty one that says what the first turned out to hold. Its id is that of the first entry.

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include <raftkit/core/run.hpp>
#include <raftkit/snapshot/manifest.hpp>
#include <raftkit/snapshot/read_through.hpp>

RAFTKIT_NAMESPACE_BEGIN

inline constexpr u64 archived_log_nonce = u64{1} << 63;  // that of a state is below
inline constexpr u32 archived_log_meta_bytes = 32;

struct archived_log {
    snapshot_id id;  // of the first entry; the nonce says who wrote it, and in which attempt
    log_id last;
    i64 first_unix_ns = 0;  // of its commands; 0: none is stamped
    i64 last_unix_ns = 0;   // the latest of them: clocks of two leaders differ
    u64 bytes = 0;

    static constexpr u32 attempt_bits = 15;
    // The data directory whose log it is from (identity::incarnation).
    constexpr u64 directory() const noexcept {
        return (id.nonce & ~archived_log_nonce) >> attempt_bits;
    }
};

struct archive_contents {
    std::vector<snapshot_meta> states;  // newest first
    std::vector<archived_log> logs;     // by their first entries
};
archive_contents contents_of(const std::vector<snapshot_manifest>& listing);

// How to get to the state at `target`.
struct restore_plan {
    snapshot_id state;               // none: a machine at its beginning
    std::vector<archived_log> logs;  // what follows it; they may overlap
    index_t target;
};
// `not_found` if entries are missing; `detail` is the first of them.
result<restore_plan> plan_restore(const archive_contents& of, index_t target);

// Writes pieces of log. What is not sealed is not there; after an error it has to come again.
template <class Store>
class archive_writer {
public:
    // Requires: `into` outlives it.
    explicit archive_writer(Store& into) noexcept : into_(&into) {}
    // Whose log it is: what another data directory of this name wrote may be another history.
    void written_by(const identity& who) noexcept { directory_ = who.incarnation >> 16; }
    // The next piece begins with the same entry, and is another one.
    void replaces(const archived_log& first) noexcept { attempts_ = first.id.nonce + 1; }

    bool empty() const noexcept { return !writer_; }
    u64 bytes() const noexcept { return bytes_; }
    // Committed entries, the next ones each time. Keeps their block until the call returns.
    result<void> append(const run_view& entries) noexcept;
    // Publishes them as one piece. Requires: !empty().
    result<archived_log> seal() noexcept;
    void drop() noexcept {
        writer_.reset();
        bytes_ = 0;
    }

private:
    result<void> begin(const run_view& entries) noexcept;
    result<snapshot_manifest> finish() noexcept;

    Store* into_;
    std::optional<typename Store::writer> writer_;
    archived_log piece_;
    u64 bytes_ = 0;
    u64 directory_ = 0, attempts_ = 0;
};

// The entries of one piece, in their order.
template <class Reader>
class archived_entries {
public:
    archived_entries(Reader from, const archived_log& of) noexcept
        : from_(std::move(from)), next_(of.id.at.index) {}

    // Some, all of one term, in a block of their own; none: the end.
    result<run> next() noexcept;

private:
    static constexpr u32 run_bytes_max = 256u << 10;  // or one record
    error damaged() const noexcept {
        return {errc::corrupt, 0, detail::snapshot_errors.archive_corrupt, next_.value};
    }
    result<bool> read_more() noexcept;
    result<run> take(std::size_t bytes, term_t term, u32 count) noexcept;

    Reader from_;
    index_t next_;
    read_place place_;
    std::vector<std::byte> held_;  // read, and not yet given
};

// The last entry that was there at that time: that before the first later command. `invalid_option`
// if the commands carry no time (node_options::stamp_time), `not_found` if what was there at that
// time is not in the archive.
template <class Store>
result<index_t> index_at(Store& from, const archive_contents& of, i64 unix_ns) noexcept;

// ---- what there is ----

namespace detail {
inline std::vector<std::byte> encode_summary(const archived_log& of) {
    std::vector<std::byte> bytes(archived_log_meta_bytes);
    byte_writer out(bytes);
    out.put(of.last.index);
    out.put(of.last.term);
    out.put(of.first_unix_ns);
    out.put(of.last_unix_ns);
    return bytes;
}
inline std::optional<archived_log> decode_summary(const snapshot_manifest& of) noexcept {
    if (of.sections.size() != 2 || of.sections[1].user_meta.size() != archived_log_meta_bytes)
        return std::nullopt;
    archived_log made;
    made.id = of.meta.id;
    made.bytes = of.meta.bytes;
    byte_reader in(of.sections[1].user_meta);
    in.take(made.last.index);
    in.take(made.last.term);
    made.first_unix_ns = in.take<i64>();
    made.last_unix_ns = in.take<i64>();
    if (made.last.index < made.id.at.index) return std::nullopt;
    return made;
}
}  // namespace detail

// A piece that does not say what it holds is none: its entries are missing.
inline archive_contents contents_of(const std::vector<snapshot_manifest>& listing) {
    archive_contents all;
    for (const snapshot_manifest& each : listing) {
        if ((each.meta.id.nonce & archived_log_nonce) == 0) {
            all.states.push_back(each.meta);
        } else if (const auto log = detail::decode_summary(each)) {
            all.logs.push_back(*log);
        }
    }
    std::reverse(all.logs.begin(), all.logs.end());
    return all;
}

inline result<restore_plan> plan_restore(const archive_contents& of, index_t target) {
    restore_plan plan;
    plan.target = target;
    const auto state = std::find_if(of.states.begin(), of.states.end(),
                                    [&](const auto& each) { return each.id.at.index <= target; });
    if (state != of.states.end()) plan.state = state->id;
    auto next = of.logs.begin();
    for (index_t reached = plan.state.at.index; reached < target;) {
        const archived_log* best = nullptr;
        for (; next != of.logs.end() && next->id.at.index <= reached.next(); ++next) {
            const index_t furthest = best != nullptr ? best->last.index : reached;
            if (furthest < next->last.index) best = &*next;
        }
        if (best == nullptr) {
            return error{errc::not_found, 0, detail::snapshot_errors.archive_gap,
                         reached.next().value};
        }
        plan.logs.push_back(*best);
        reached = best->last.index;
    }
    return plan;
}

// ---- writing ----

template <class Store>
result<void> archive_writer<Store>::begin(const run_view& entries) noexcept {
    piece_ = {};
    // An attempt that failed may have left its name behind.
    const u64 attempt = attempts_++ & ((u64{1} << archived_log::attempt_bits) - 1);
    piece_.id = {{entries.first, entries.term},
                 archived_log_nonce | directory_ << archived_log::attempt_bits | attempt};
    piece_.last = {entries.first.previous(), entries.term};
    snapshot_manifest manifest;
    manifest.meta.id = piece_.id;
    result<typename Store::writer> made = into_->create(manifest);
    if (!made) return made.why();
    writer_.emplace(std::move(*made));
    section_meta records;
    records.name = "log";
    return writer_->begin_section(records);
}

template <class Store>
result<void> archive_writer<Store>::append(const run_view& entries) noexcept {
    if (entries.empty()) return {};
    result<void> done = empty() ? begin(entries) : result<void>();
    if (done && entries.first != piece_.last.index.next())
        done = error{errc::invalid_option, 0, detail::snapshot_errors.archive_not_next};
    if (done) {
        const bytes_view bytes{entries.owner, entries.data(), entries.bytes};
        done = writer_->write({0, bytes_, bytes.keep(), false, false});
    }
    if (!done) {
        drop();
        return done;
    }
    for (const entry_view entry : entries) {
        if (entry.unix_ns == 0) continue;
        if (piece_.first_unix_ns == 0) piece_.first_unix_ns = entry.unix_ns;
        piece_.last_unix_ns = std::max(piece_.last_unix_ns, entry.unix_ns);
    }
    piece_.last = {entries.last(), entries.term};
    bytes_ += entries.bytes;
    return {};
}

template <class Store>
result<snapshot_manifest> archive_writer<Store>::finish() noexcept {
    result<void> done = writer_->write({0, bytes_, {}, true, false});
    section_meta summary;
    summary.name = "summary";
    summary.user_meta = detail::encode_summary(piece_);
    if (done) done = writer_->begin_section(summary);
    if (done) done = writer_->write({1, 0, {}, true, true});
    if (!done) return done.why();
    return writer_->publish();
}

template <class Store>
result<archived_log> archive_writer<Store>::seal() noexcept {
    RAFTKIT_ASSERT(!empty());
    archived_log piece = piece_;
    piece.bytes = bytes_;
    const result<snapshot_manifest> published = finish();
    drop();
    if (!published) return published.why();
    return piece;
}

// ---- reading ----

template <class Reader>
result<bool> archived_entries<Reader>::read_more() noexcept {
    if (place_.section != 0) return false;
    const result<chunk> more = next_chunk(from_, place_, from_.manifest().chunk_bytes);
    if (!more) return more.why();
    const byte_span bytes = more->bytes.bytes();
    held_.insert(held_.end(), bytes.begin(), bytes.end());
    return true;
}

template <class Reader>
result<run> archived_entries<Reader>::take(std::size_t bytes, term_t term, u32 count) noexcept {
    if (count == 0) return run();
    const byte_span records = byte_span(held_).first(bytes);
    if (!check_run(records, next_, term, count).sound) return damaged();
    block* owner = allocate_block(static_cast<u32>(bytes));
    if (owner == nullptr) return error{errc::no_space, 0, "archive: no memory for entries", bytes};
    std::memcpy(owner->bytes(), records.data(), bytes);
    held_.erase(held_.begin(), held_.begin() + static_cast<std::ptrdiff_t>(bytes));
    const run_view made{owner, 0, static_cast<u32>(bytes), next_, term, count};
    next_ = made.end_index();
    return run(made, run::adopt_t{});
}

template <class Reader>
result<run> archived_entries<Reader>::next() noexcept {
    std::size_t bytes = 0;
    term_t term;
    for (u32 count = 0;;) {
        const byte_span rest = byte_span(held_).subspan(bytes);
        if (rest.size() >= record_header_bytes) {
            const record_header head = load_record_header(rest.data());
            if (head.payload_bytes > record_payload_max) return damaged();
            const u32 size = record_bytes(head.payload_bytes);
            const bool apart = count != 0 && (head.at.term != term || bytes + size > run_bytes_max);
            if (apart) return take(bytes, term, count);
            if (rest.size() >= size) {
                term = head.at.term;
                bytes += size;
                ++count;
                continue;
            }
        }
        const result<bool> more = read_more();
        if (!more) return more.why();
        if (*more) continue;
        return rest.empty() ? take(bytes, term, count) : result<run>(damaged());
    }
}

template <class Store>
result<index_t> index_at(Store& from, const archive_contents& of, i64 unix_ns) noexcept {
    index_t reached;
    bool stamped = false, seen = true;  // whether what there was at that time is in the archive
    for (const archived_log& each : of.logs) {
        seen = seen && each.id.at.index <= reached.next();
        stamped = stamped || each.last_unix_ns != 0;
        reached = std::max(reached, each.last.index);
        if (each.last_unix_ns <= unix_ns) {
            seen = seen || each.last_unix_ns != 0;
            continue;
        }
        result<typename Store::reader> opened = from.open(each.id);
        if (!opened) return opened.why();
        archived_entries<typename Store::reader> entries(std::move(*opened), each);
        for (;;) {
            const result<run> some = entries.next();
            if (!some) return some.why();
            if (some->view().empty()) break;
            for (const entry_view entry : some->view()) {
                const index_t before = entry.at.index.previous();
                if (entry.unix_ns > unix_ns && seen) return before;
                if (entry.unix_ns > unix_ns)
                    return error{errc::not_found, 0, detail::snapshot_errors.archive_starts_later,
                                 before.value};
                seen = seen || entry.unix_ns != 0;
            }
        }
    }
    if (!stamped)
        return error{errc::invalid_option, 0, detail::snapshot_errors.archive_no_timestamps};
    return reached;
}

RAFTKIT_NAMESPACE_END
