#pragma once
// The deduplication table, which records the executed requests and their replies. It is part of the
// replicated state, so only log entries may change it. README.md lists its invariants.
//
//   for each entry:  pass_time(stamp) ─▶ judge(key) ─▶ execute? ─▶ executed(key, reply)
//
// The table is a copy-on-write tree: a root, 1,024 buckets, and one record per session. freeze()
// shares the root and starts a new generation. A tree node of an earlier generation is copied
// before it is modified.

#include <algorithm>
#include <array>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <raftkit/base/checksum.hpp>
#include <raftkit/base/detail/errors/node.hpp>
#include <raftkit/base/result.hpp>
#include <raftkit/port/request_key.hpp>
#include <raftkit/session/detail/record.hpp>
#include <raftkit/session/detail/released_session.hpp>
#include <raftkit/session/detail/table_changes.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace detail {
class table_records;
}

namespace any_member::once {

using any_member::request_key;

/// The limits of a table. They must be the same on all members for the lifetime of the cluster,
/// because members with different limits would execute different requests.
struct bounds {
    /// The maximum size of the table.
    u64 table_bytes = u64{64} << 20;
    /// The size of the largest reply that is stored.
    u32 reply_bytes = 4096;
    /// The maximum number of stored replies per session.
    u32 replies_a_session = 16'384;
    /// How far a request's deadline (request_key::until) may be ahead of log time. The table also
    /// remembers a request for this long after its deadline.
    duration window = minutes(10);
};

/// The table's decision about one attempt of a request.
enum class verdict : u8 {
    execute,     ///< The request is new and must be executed.
    same_reply,  ///< The request was executed before, and its reply is stored.
    reply_lost,  ///< The request was executed before, but its reply is not stored.
    never,       ///< The request was not executed, and never will be.
    forgotten,   ///< The table no longer knows whether the request was executed.
    /// This attempt is rejected because its deadline (`until`) is too far in the future.
    too_early,
    out_of_order,  ///< This attempt is rejected because the preceding request is not finished.
    full           ///< This attempt is rejected because the table is full.
};

/// The result of table::judge().
struct decision {
    verdict what{};
    byte_span reply{};  ///< The stored reply for `same_reply`. Valid until the table changes.
};

/// Returns the error with which a proposal completes after the verdict `what`. The error is empty
/// for `execute` and `same_reply`.
constexpr error error_of(verdict what) noexcept {
    switch (what) {
        case verdict::execute:
        case verdict::same_reply: return {};
        case verdict::reply_lost:
            return {errc::reply_lost, 0, detail::request_errors.reply_not_kept};
        case verdict::never: return {errc::stale_session, 0, detail::request_errors.never_executed};
        case verdict::forgotten:
            return {errc::outcome_unknown, 0, detail::request_errors.forgotten,
                    u64(errc::stale_session)};
        case verdict::too_early: return {errc::busy, 0, detail::request_errors.until_too_far};
        case verdict::out_of_order: return {errc::busy, 0, detail::request_errors.previous_pending};
        case verdict::full: break;
    }
    return {errc::busy, 0, detail::request_errors.table_full};
}

/// Derives log time from the timestamps that leaders put on entries. Log time never decreases and
/// stands still while nothing is written. A jump of a wall clock advances it by at most one second.
struct log_clock {
    instant now{};
    i64 last_stamp = 0;

    void pass(i64 stamp) noexcept {
        if (stamp == last_stamp || stamp == 0) return;
        if (stamp > last_stamp) {
            const u64 since = static_cast<u64>(stamp) - static_cast<u64>(last_stamp);
            now.ns += static_cast<i64>(std::min(since, static_cast<u64>(seconds(1).ns)));
        }
        last_stamp = stamp;
    }
};

/// The deduplication table. It is not thread-safe, but freeze() returns a view that is.
class table {
    using record = raftkit::detail::session_record;
    using tombstone = raftkit::detail::released_session;
    struct bucket {
        u64 generation = 0;
        std::map<std::string, std::shared_ptr<record>, std::less<>> records;
        std::vector<tombstone> released;  // Sorted by name.
    };
    struct root {
        u64 generation = 0;
        std::array<std::shared_ptr<bucket>, 1024> buckets;
    };

public:
    class frozen;
    class forecast;

    explicit table(const bounds& of = {}) noexcept : bounds_(of) {}
    table(table&&) noexcept = default;
    table& operator=(table&&) noexcept = default;

    /// Returns the current log time.
    instant log_time() const noexcept { return clock_.now; }
    /// Returns the latest deadline (request_key::until) that the table currently accepts.
    instant latest_until() const noexcept { return clock_.now + bounds_.window; }
    /// Returns the number of sessions that have neither expired nor been released.
    u64 sessions() const noexcept { return expiries_.size(); }
    /// Returns the size that counts towards bounds::table_bytes.
    u64 bytes() const noexcept { return bytes_; }

    /// Advances log time to an entry's timestamp, and removes a few expired sessions. Call it once
    /// for every entry, whether or not the entry has a request id.
    void pass_time(i64 stamp) {
        clock_.pass(stamp);
        if (!expiries_.empty() && expiries_.begin()->first < clock_.now) drop_expired();
        if (has_expired_tombstone()) drop_expired_tombstones();
    }
    /// Decides whether this attempt of the request `key` is executed, answered from the table, or
    /// rejected. This may modify the table, so every member must call it for the same entries.
    /// The verdict is `never` if the session is longer than 255 bytes, which encode() cannot store.
    decision judge(const request_key& key);
    /// Records the reply of a request for which judge() has just returned `execute`.
    void executed(const request_key& key, byte_span reply);
    /// Records a command that the state machine rejected without a reply. It counts as executed,
    /// and a retry fails with `reply_lost`.
    void executed_without_reply(const request_key& key) {
        record_outcome(key, raftkit::detail::request_outcome::reply_lost, {});
    }
    /// Frees the record of `session`, whose client will send nothing more. judge() then returns
    /// `forgotten` for its attempts, until all deadlines up to latest_until() have passed. Does
    /// nothing if the session is unknown or does not have 16 bytes, as that of a remote client has.
    void release(std::string_view session);
    /// Returns true if `key` follows the highest request of the most recently used session, and no
    /// limit is near. judge() would then return `execute`, so the caller may skip it.
    [[gnu::always_inline]] bool is_next(const request_key& key) const noexcept {
        const u64 bytes_needed = record::bytes_min + bounds_.reply_bytes;
        return is_last(key.session) && key.number - 1 == last_->highest() && key.number != 0 &&
               key.answered <= key.number && !key.settles && clock_.now <= key.until &&
               key.until <= latest_until() && last_->expires >= key.until + bounds_.window &&
               last_->runs().size() < bounds_.replies_a_session &&
               bytes_ + bytes_needed <= bounds_.table_bytes / 2;
    }
    /// A faster form of executed(), for a request that is_next() has just accepted.
    [[gnu::always_inline]] void executed_next(const request_key& key, byte_span reply) {
        if (changes_ || reply.size() > bounds_.reply_bytes) return executed(key, reply);
        record& one = *last_;
        if (key.answered > one.answered())
            update_record(one, [&] { one.forget_below(key.answered); });
        bytes_ +=
            one.add_last(key.number, raftkit::detail::request_outcome::replied, as_text(reply));
    }
    /// Calls executed_next() and returns true if is_next() accepts `key`. Otherwise it changes
    /// nothing and returns false.
    bool executed_alike(const request_key& key, byte_span reply) noexcept {
        if (!is_next(key)) return false;
        executed_next(key, reply);
        return true;
    }
    /// Passes every stored reply to `rewrite`, which changes it in place and must not enlarge it.
    /// If `rewrite` returns false, the reply is dropped and a retry fails with `reply_lost`.
    void rewrite_replies(bool (*rewrite)(std::string& reply)) {
        for (const auto& expiry : expiries_) {
            record& one = mutable_record(expiry.second);
            if (changes_) changes_->change_all_runs(one);
            update_record(one, [&] { one.rewrite_replies(rewrite); });
        }
    }

    /// Returns an immutable view of the current contents in constant time.
    frozen freeze() noexcept;
    /// Serializes the table in the format of table_bytes.hpp.
    std::vector<std::byte> encode() const;
    /// Parses the output of encode(). Fails with `corrupt` if it is malformed, or with
    /// `incompatible` if it has another format version or does not fit into the bounds `of`.
    static result<table> decode(byte_span bytes, const bounds& of);

private:
    friend class raftkit::detail::table_records;

    static constexpr u32 expirations_per_entry = 4;
    static constexpr std::size_t replies_when_half_full = 8;

    // An application's own table may receive sessions that a node would reject. Earlier versions
    // execute those requests, so a lower limit would make the members of a mixed cluster diverge.
    static bool is_valid_session(std::string_view session) noexcept {
        return session.size() <= 255;
    }
    // The size limits that apply as the table fills. At 7/8 of its capacity, the table rejects new
    // sessions. At 15/16, it stores no additional replies or runs (ranges of consecutive requests
    // with the same result). The rest is reserved for attempts that cancel a request
    // (request_key::settles).
    u64 bytes_limit_for_sessions() const noexcept { return bounds_.table_bytes / 8 * 7; }
    u64 bytes_limit_for_runs() const noexcept { return bounds_.table_bytes / 16 * 15; }
    std::size_t runs_max() const noexcept {
        return 2 * std::size_t{bounds_.replies_a_session} + record::runs_prepaid;
    }
    static std::size_t bucket_of(std::string_view session) noexcept {
        return crc32c(as_bytes(session)) % std::tuple_size_v<decltype(root::buckets)>;
    }
    // Returns the tree node at `link` for modification. Creates it if it is missing, and copies it
    // if a frozen view may share it.
    template <class Node>
    Node& make_writable(std::shared_ptr<Node>& link) {
        if (link != nullptr && link->generation == generation_) return *link;
        link = link != nullptr ? std::make_shared<Node>(*link) : std::make_shared<Node>();
        link->generation = generation_;
        return *link;
    }
    bool is_last(std::string_view session) const noexcept {
        return last_ != nullptr && raftkit::detail::same_text(last_session_, session);
    }
    record* find(std::string_view session) const noexcept;
    record& mutable_record(std::string_view session, record* found = nullptr);
    template <class Change>
    void update_record(record& one, Change&& how) {
        bytes_ -= one.bytes();
        how();
        bytes_ += one.bytes();
    }
    void forget_below(record& in, u64 number) {
        if (changes_ && number > in.answered()) changes_->change_runs_up_to(in, number - 1);
        in.forget_below(number);
    }
    void discard_oldest_reply(record& in) {
        if (changes_) changes_->discard_oldest_reply(in);
        in.discard_oldest_reply();
    }
    bool make_space_for_run(record& in, bool settles);
    void record_outcome(const request_key& key, raftkit::detail::request_outcome end,
                        byte_span reply);
    void erase_record(const std::string& session);
    void drop_expired();
    bool is_released(std::string_view session) const noexcept;
    void add_tombstone(const tombstone& added);
    bool has_expired_tombstone() const noexcept {
        return !released_.empty() && released_.front().expires < clock_.now;
    }
    void drop_expired_tombstones();
    static std::vector<std::byte> encode(const root* all, log_clock clock);
    bool decode_record(byte_reader& from);

    bounds bounds_;
    log_clock clock_;
    std::shared_ptr<root> root_;
    u64 generation_ = 1, bytes_ = 0;
    std::set<std::pair<instant, std::string>> expiries_;
    std::vector<tombstone> released_;  // A heap, whose front expires first.
    // Caches the most recently used record, because consecutive requests usually share a session.
    record* last_ = nullptr;
    std::string last_session_;
    // Null unless a transactional state machine stores the table.
    std::unique_ptr<raftkit::detail::table_changes> changes_;
};

/// An immutable view of a table, which any thread may encode while the table keeps changing.
class table::frozen {
public:
    frozen(std::shared_ptr<const root> all, log_clock clock) noexcept
        : root_(std::move(all)), clock_(clock) {}
    std::vector<std::byte> encode() const { return table::encode(root_.get(), clock_); }

private:
    std::shared_ptr<const root> root_;
    log_clock clock_;
};

/// Predicts which of the next entries judge() will execute, regardless of the replies to the
/// entries before them. The state machine can apply those entries as one batch before the table is
/// updated.
class table::forecast {
public:
    explicit forecast(const table& of) noexcept : of_(&of), clock_(of.clock_) {}
    forecast(forecast&&) = delete;
    /// Returns true if the next entry is certain to be executed. Once it has returned false, the
    /// forecast must not be used again.
    bool executes(const request_key& key, i64 stamp);

private:
    const table* of_;
    log_clock clock_;
    u64 requests_predicted_ = 0;
    struct session {
        u64 highest = 0;
        std::size_t runs = 0;
        // A lower bound for the expiry of the session's record, or `never` if it has no record.
        instant expires = never;
    };
    session& session_of(std::string_view name);

    std::map<std::string_view, session> sessions_;
    std::pair<const std::string_view, session>* last_ = nullptr;
};

inline table::frozen table::freeze() noexcept {
    ++generation_;
    last_ = nullptr;
    return {root_, clock_};
}

inline auto table::find(std::string_view session) const noexcept -> record* {
    if (is_last(session)) return last_;
    const bucket* in = root_ != nullptr ? root_->buckets[bucket_of(session)].get() : nullptr;
    if (in == nullptr) return nullptr;
    const auto found = in->records.find(session);
    return found != in->records.end() ? found->second.get() : nullptr;
}

// Returns the session's record for modification, and creates it if it is missing. The caller must
// set the expiry of a new record. `found` may be the result of find(), which saves a second search.
inline auto table::mutable_record(std::string_view session, record* found) -> record& {
    if (is_last(session)) return *last_;
    last_session_ = session;
    last_ = found;
    if (found == nullptr || found->generation != generation_) {
        std::shared_ptr<record>& link =
            make_writable(make_writable(root_).buckets[bucket_of(session)]).records[last_session_];
        if (link == nullptr) bytes_ += record::bytes_min;
        last_ = &make_writable(link);
    }
    if (changes_) changes_->touch(last_session_, *last_);
    return *last_;
}

inline decision table::judge(const request_key& key) {
    using raftkit::detail::request_outcome;
    record* known = find(key.session);
    if (known == nullptr && is_released(key.session)) return {verdict::forgotten};
    if (known != nullptr) known = &mutable_record(key.session, known);
    u64 answered = std::max<u64>(key.answered, 1);
    if (known != nullptr) {
        if (answered > known->answered())
            update_record(*known, [&] { forget_below(*known, answered); });
        answered = known->answered();
        if (const auto* run = known->find(key.number)) {
            if (run->end == request_outcome::replied)
                return {verdict::same_reply, as_bytes(run->reply.text())};
            return {run->end == request_outcome::settled ? verdict::never : verdict::reply_lost};
        }
    }
    if (key.number < answered || clock_.now - bounds_.window > key.until)
        return {verdict::forgotten};
    if (clock_.now > key.until) return {verdict::never};
    if (!is_valid_session(key.session)) return {verdict::never};
    if (key.until > latest_until()) return {verdict::too_early};
    const bool follows =
        key.number == answered || (known != nullptr && (key.number - 1 == known->highest() ||
                                                        known->find(key.number - 1) != nullptr));
    if (key.in_order && !key.settles && !follows) return {verdict::out_of_order};
    const u64 room = key.settles ? bounds_.table_bytes : bytes_limit_for_sessions();
    if (known != nullptr ? !make_space_for_run(*known, key.settles)
                         : bytes_ + record::bytes_min > room)
        return {verdict::full};
    if (!key.settles) return {verdict::execute};
    record_outcome(key, request_outcome::settled, {});
    return {verdict::never};
}

// Drops the oldest replies of the session `in` until it has space for another run (a range of
// consecutive requests with the same result). Returns whether it now has that space. Adjacent runs
// without replies merge, so a session without gaps in its request numbers can always continue.
inline bool table::make_space_for_run(record& in, bool settles) {
    const auto fits = [&] {
        const u64 room = settles ? bounds_.table_bytes : bytes_limit_for_runs();
        return in.runs().size() < record::runs_prepaid ||
               (in.runs().size() < runs_max() && bytes_ + record::run_bytes <= room);
    };
    while (!fits() && in.replies() != 0) update_record(in, [&] { discard_oldest_reply(in); });
    return fits();
}

[[gnu::noinline]] inline void table::executed(const request_key& key, byte_span reply) {
    using raftkit::detail::request_outcome;
    const u64 cost = record::cost_of(reply.size());
    const u64 at_most = bytes_ + record::bytes_min + cost;
    const bool kept =
        reply.size() <= bounds_.reply_bytes && (cost == 0 || at_most <= bytes_limit_for_runs());
    record_outcome(key, kept ? request_outcome::replied : request_outcome::reply_lost,
                   kept ? reply : byte_span());
}

[[gnu::noinline]] inline void table::record_outcome(const request_key& key,
                                                    raftkit::detail::request_outcome end,
                                                    byte_span reply) {
    if (!is_valid_session(key.session)) return;
    record& one = mutable_record(key.session);
    std::size_t kept = bounds_.replies_a_session;
    if (bytes_ > bounds_.table_bytes / 2) kept = std::min(kept, replies_when_half_full);
    update_record(one, [&] {
        forget_below(one, key.answered);
        if (changes_) changes_->change_run(key.number, key.number);
        one.add(key.number, end, as_text(reply));
        while (one.replies() > kept) discard_oldest_reply(one);
    });
    if (one.expires >= key.until + bounds_.window) return;
    // Extend the expiry a little further than needed, so that the next requests need not update it.
    expiries_.erase({one.expires, last_session_});
    one.expires = key.until + bounds_.window + bounds_.window / 64;
    expiries_.insert({one.expires, last_session_});
}

// The caller must remove the session from `expiries_`.
inline void table::erase_record(const std::string& session) {
    last_ = nullptr;
    if (changes_) changes_->erase(session, *find(session));
    auto& records = make_writable(make_writable(root_).buckets[bucket_of(session)]).records;
    bytes_ -= records.extract(session).mapped()->bytes();
}

// Removes a few expired sessions for each log entry. Sessions are ordered by expiry and then by
// name, so a member that was restored from a snapshot removes the same ones as the other members.
inline void table::drop_expired() {
    for (u32 left = expirations_per_entry; left > 0 && !expiries_.empty(); --left) {
        const auto& [expires, session] = *expiries_.begin();
        if (expires >= clock_.now) return;
        erase_record(session);
        expiries_.erase(expiries_.begin());
    }
}

inline void table::release(std::string_view session) {
    const record* const known = find(session);
    if (known == nullptr || session.size() != raftkit::detail::releasable_session_bytes) return;
    const std::pair<instant, std::string> expiry(known->expires, session);
    erase_record(expiry.second);
    expiries_.erase(expiry);
    add_tombstone({session, latest_until()});
}

inline bool table::is_released(std::string_view session) const noexcept {
    const bucket* in = released_.empty() ? nullptr : root_->buckets[bucket_of(session)].get();
    if (in == nullptr) return false;
    const auto found =
        std::lower_bound(in->released.begin(), in->released.end(), session, tombstone::precedes);
    return found != in->released.end() && found->name() == session;
}

inline void table::add_tombstone(const tombstone& added) {
    auto& all = make_writable(make_writable(root_).buckets[bucket_of(added.name())]).released;
    all.insert(std::lower_bound(all.begin(), all.end(), added.name(), tombstone::precedes), added);
    released_.push_back(added);
    std::push_heap(released_.begin(), released_.end(), tombstone::expires_later);
    bytes_ += tombstone::bytes;
    if (changes_) changes_->set_tombstone(added.name(), added.expires);
}

// Removes all expired tombstones, so the result does not depend on their order in the heap.
[[gnu::noinline]] inline void table::drop_expired_tombstones() {
    for (; has_expired_tombstone(); released_.pop_back()) {
        std::pop_heap(released_.begin(), released_.end(), tombstone::expires_later);
        const std::string_view name = released_.back().name();
        auto& all = make_writable(make_writable(root_).buckets[bucket_of(name)]).released;
        all.erase(std::lower_bound(all.begin(), all.end(), name, tombstone::precedes));
        bytes_ -= tombstone::bytes;
        if (changes_) changes_->set_tombstone(name, never);
    }
}

[[gnu::noinline]] inline auto table::forecast::session_of(std::string_view name) -> session& {
    const auto [place, fresh] = sessions_.try_emplace(name);
    if (const record* known = fresh ? of_->find(name) : nullptr) {
        place->second = {known->highest(), known->runs().size(), known->expires};
    } else if (fresh && of_->is_released(name)) {
        place->second.expires = {-1};  // As for an expired session, only judge() can decide.
    }
    last_ = &*place;
    return place->second;
}

inline bool table::forecast::executes(const request_key& key, i64 stamp) {
    clock_.pass(stamp);
    if (key.session.empty()) return true;
    if (!is_valid_session(key.session)) return false;
    const bounds& limits = of_->bounds_;
    const u64 worst = record::bytes_min + record::run_bytes + limits.reply_bytes;
    const bool in_time = clock_.now <= key.until && key.until <= clock_.now + limits.window;
    if (key.settles || !in_time ||
        of_->bytes_ + ++requests_predicted_ * worst > of_->bytes_limit_for_sessions())
        return false;
    const bool same_session =
        last_ != nullptr && raftkit::detail::same_text(last_->first, key.session);
    session& mine = same_session ? last_->second : session_of(key.session);
    if (mine.expires < clock_.now) return false;  // the session may have been removed by then
    const instant needed = key.until + limits.window;
    mine.expires = mine.expires == never ? needed : std::max(mine.expires, needed);
    if (key.answered != 0) mine.highest = std::max(mine.highest, key.answered - 1);
    const u64 before = std::exchange(mine.highest, key.number);
    return key.number > before && (!key.in_order || key.number - 1 == before) &&
           mine.runs++ < of_->runs_max();
}

}  // namespace any_member::once

RAFTKIT_NAMESPACE_END

#include <raftkit/session/table_bytes.hpp>
