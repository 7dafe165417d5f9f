#pragma once
// Which requests were executed, and their replies: a part of a machine's state, changed by entries
// alone. README.md has its rules. One thread changes it; a frozen one is read on any.
//
//   for each entry:  pass_time(stamp) ─▶ judge(key) ─▶ execute? ─▶ executed(key, reply)
//
//   root ─▶ 1,024 buckets ─▶ records       freeze() shares the root. Whatever is of an earlier
//                                          generation than the table is copied before it changes.

#include <array>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>

#include <raftkit/base/checksum.hpp>
#include <raftkit/base/result.hpp>
#include <raftkit/port/request_key.hpp>
#include <raftkit/session/detail/record.hpp>

RAFTKIT_NAMESPACE_BEGIN

namespace any_member::once {

using any_member::request_key;

// Members with other bounds would execute other requests: they are constants of a program, and
// stay for the life of its cluster.
struct bounds {
    u64 table_bytes = u64{64} << 20;
    u32 reply_bytes = 4096;
    u32 replies_a_session = 16'384;
    duration window = minutes(10);  // of log time: how far `until` may be ahead
};

enum class verdict : u8 {
    execute,
    same_reply,  // it was executed before
    reply_lost,  // the same, but its reply was not kept
    never,       // it was not executed, and will not be
    forgotten,   // nobody can tell any more
    too_early,   // these three: not by this entry
    out_of_order,
    full
};

struct decision {
    verdict what{};
    byte_span reply{};  // of `same_reply`; valid until the table changes
};

// How its proposal ends.
constexpr error error_of(verdict what) noexcept {
    switch (what) {
        case verdict::execute:
        case verdict::same_reply: return {};
        case verdict::reply_lost: return {errc::reply_lost, 0, "once: its reply was not kept"};
        case verdict::never: return {errc::stale_session, 0, "once: never"};
        case verdict::forgotten:
            return {errc::outcome_unknown, 0, "once: forgotten", u64(errc::stale_session)};
        case verdict::too_early: return {errc::busy, 0, "once: its `until` is too far ahead"};
        case verdict::out_of_order: return {errc::busy, 0, "once: the request before it is open"};
        case verdict::full: break;
    }
    return {errc::busy, 0, "once: the table is full"};
}

// Made of the leaders' stamps. It never falls, a wrong clock moves it by a second, and it stands
// still while nothing is written.
struct log_clock {
    instant now{};
    i64 last_stamp = 0;

    void pass(i64 stamp) noexcept {
        if (stamp == 0) return;
        if (stamp > last_stamp) {
            const u64 since = static_cast<u64>(stamp) - static_cast<u64>(last_stamp);
            now.ns += static_cast<i64>(std::min(since, static_cast<u64>(seconds(1).ns)));
        }
        last_stamp = stamp;
    }
};

class table {
    using record = raftkit::detail::session_record;
    struct bucket {
        u64 generation = 0;
        std::map<std::string, std::shared_ptr<record>, std::less<>> records;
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

    instant log_time() const noexcept { return clock_.now; }
    instant latest_until() const noexcept { return clock_.now + bounds_.window; }
    u64 sessions() const noexcept { return expiries_.size(); }
    u64 bytes() const noexcept { return bytes_; }

    // Once for each entry, with a key or without.
    void pass_time(i64 stamp) {
        clock_.pass(stamp);
        if (!expiries_.empty() && expiries_.begin()->first < clock_.now) drop_expired();
    }
    decision judge(const request_key& key);
    // Requires: judge() has just said `execute`.
    void executed(const request_key& key, byte_span reply);
    // The same for a command that the machine refused: a retry hears `reply_lost`.
    void executed_without_reply(const request_key& key) {
        remember(key, raftkit::detail::request_end::reply_lost, {});
    }
    // A short cut for judge() and executed(), of a request that a forecast has let pass: one that
    // follows its session's last with the same reply. False: it is none, and nothing has changed.
    bool executed_alike(const request_key& key, byte_span reply) noexcept {
        return last_ != nullptr && raftkit::detail::same_text(last_session_, key.session) &&
               last_->expires >= key.until + bounds_.window &&
               last_->prolong(key.number, key.answered, as_text(reply));
    }
    /// Passes every stored reply to `rewrite`, which changes it in place and must not enlarge it.
    /// If `rewrite` returns false, the reply is dropped and a retry fails with `reply_lost`.
    void rewrite_replies(bool (*rewrite)(std::string& reply)) {
        for (const auto& expiry : expiries_) {
            record& one = own_record(expiry.second);
            change(one, [&] { one.rewrite_replies(rewrite); });
        }
    }

    frozen freeze() noexcept;  // O(1)
    std::vector<std::byte> encode() const;
    // `corrupt`, or `incompatible` for one of a later version or of wider bounds.
    static result<table> decode(byte_span bytes, const bounds& of);

private:
    static constexpr u32 expired_an_entry = 4;
    static constexpr std::size_t replies_when_crowded = 8;

    // New sessions find no room first, then more runs and replies; what is left is for settling.
    u64 room_for_sessions() const noexcept { return bounds_.table_bytes / 8 * 7; }
    u64 room_for_runs() const noexcept { return bounds_.table_bytes / 16 * 15; }
    std::size_t runs_max() const noexcept {
        return 2 * std::size_t{bounds_.replies_a_session} + record::runs_prepaid;
    }
    static std::size_t bucket_of(std::string_view session) noexcept {
        return crc32c(as_bytes(session)) % std::tuple_size_v<decltype(root::buckets)>;
    }
    template <class Node>
    Node& own(std::shared_ptr<Node>& link) {
        if (link != nullptr && link->generation == generation_) return *link;
        link = link != nullptr ? std::make_shared<Node>(*link) : std::make_shared<Node>();
        link->generation = generation_;
        return *link;
    }
    const record* find(std::string_view session) const noexcept;
    record& own_record(std::string_view session);
    template <class Change>
    void change(record& one, Change&& how) {
        bytes_ -= one.bytes();
        how();
        bytes_ += one.bytes();
    }
    bool makes_room(record& in, bool settles);
    void remember(const request_key& key, raftkit::detail::request_end end, byte_span reply);
    void drop_expired();
    static std::vector<std::byte> encode(const root* all, log_clock clock);
    bool decode_record(byte_reader& from);

    bounds bounds_;
    log_clock clock_;
    std::shared_ptr<root> root_;
    u64 generation_ = 1, bytes_ = 0;
    std::set<std::pair<instant, std::string>> expiries_;
    // Most requests are of the session before them.
    record* last_ = nullptr;
    std::string last_session_;
};

class table::frozen {
public:
    frozen(std::shared_ptr<const root> all, log_clock clock) noexcept
        : root_(std::move(all)), clock_(clock) {}
    std::vector<std::byte> encode() const { return table::encode(root_.get(), clock_); }

private:
    std::shared_ptr<const root> root_;
    log_clock clock_;
};

// Which of the next entries judge() will let be executed, whatever those before them reply: a
// machine can be given these as one batch, and the table be told afterwards.
class table::forecast {
public:
    explicit forecast(const table& of) noexcept : of_(&of), clock_(of.clock_) {}
    forecast(forecast&&) = delete;
    // After a `false` it knows no more.
    bool executes(const request_key& key, i64 stamp);

private:
    const table* of_;
    log_clock clock_;
    u64 keyed_ = 0;
    struct session {
        u64 highest = 0;
        std::size_t runs = 0;
        instant expires = never;  // no later than its record; `never`: it has none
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

inline auto table::find(std::string_view session) const noexcept -> const record* {
    if (last_ != nullptr && last_session_ == session) return last_;
    const bucket* in = root_ != nullptr ? root_->buckets[bucket_of(session)].get() : nullptr;
    if (in == nullptr) return nullptr;
    const auto found = in->records.find(session);
    return found != in->records.end() ? found->second.get() : nullptr;
}

// One that is not there is made; its caller gives it an expiry.
inline auto table::own_record(std::string_view session) -> record& {
    if (last_ != nullptr && last_session_ == session) return *last_;
    last_session_ = session;
    std::shared_ptr<record>& link =
        own(own(root_).buckets[bucket_of(session)]).records[last_session_];
    if (link == nullptr) bytes_ += record().bytes();
    last_ = &own(link);
    return *last_;
}

inline decision table::judge(const request_key& key) {
    using raftkit::detail::request_end;
    record* const known = find(key.session) != nullptr ? &own_record(key.session) : nullptr;
    u64 answered = std::max<u64>(key.answered, 1);
    if (known != nullptr) {
        if (answered > known->answered()) change(*known, [&] { known->forget_below(answered); });
        answered = known->answered();
        if (const auto* run = known->find(key.number)) {
            if (run->end == request_end::replied)
                return {verdict::same_reply, as_bytes(run->reply)};
            return {run->end == request_end::settled ? verdict::never : verdict::reply_lost};
        }
    }
    if (key.number < answered || clock_.now - bounds_.window > key.until)
        return {verdict::forgotten};
    if (clock_.now > key.until) return {verdict::never};
    if (key.until > latest_until()) return {verdict::too_early};
    const bool follows =
        key.number == answered || (known != nullptr && (key.number - 1 == known->highest() ||
                                                        known->find(key.number - 1) != nullptr));
    if (key.in_order && !key.settles && !follows) return {verdict::out_of_order};
    const u64 room = key.settles ? bounds_.table_bytes : room_for_sessions();
    if (known != nullptr ? !makes_room(*known, key.settles) : bytes_ + record().bytes() > room)
        return {verdict::full};
    if (!key.settles) return {verdict::execute};
    remember(key, request_end::settled, {});
    return {verdict::never};
}

// At the cost of its own replies. So a session without gaps always goes on.
inline bool table::makes_room(record& in, bool settles) {
    const auto fits = [&] {
        const u64 room = settles ? bounds_.table_bytes : room_for_runs();
        return in.runs().size() < record::runs_prepaid ||
               (in.runs().size() < runs_max() && bytes_ + record::run_bytes <= room);
    };
    while (!fits() && in.replies() != 0) change(in, [&] { in.lose_oldest_reply(); });
    return fits();
}

inline void table::executed(const request_key& key, byte_span reply) {
    using raftkit::detail::request_end;
    const u64 cost = record::cost_of(reply.size());
    const u64 at_most = bytes_ + record().bytes() + cost;
    const bool kept =
        reply.size() <= bounds_.reply_bytes && (cost == 0 || at_most <= room_for_runs());
    remember(key, kept ? request_end::replied : request_end::reply_lost,
             kept ? reply : byte_span());
}

inline void table::remember(const request_key& key, raftkit::detail::request_end end,
                            byte_span reply) {
    record& one = own_record(key.session);
    std::size_t kept = bounds_.replies_a_session;
    if (bytes_ > bounds_.table_bytes / 2) kept = std::min(kept, replies_when_crowded);
    change(one, [&] {
        one.forget_below(key.answered);
        one.add(key.number, end, as_text(reply));
        while (one.replies() > kept) one.lose_oldest_reply();
    });
    if (one.expires >= key.until + bounds_.window) return;
    // A little longer than needed, so that the next requests need not move it.
    expiries_.erase({one.expires, last_session_});
    one.expires = key.until + bounds_.window + bounds_.window / 64;
    expiries_.insert({one.expires, last_session_});
}

// A few an entry, in the order of expiry and name: the same on a member that was restored.
inline void table::drop_expired() {
    last_ = nullptr;
    for (u32 left = expired_an_entry; left > 0 && !expiries_.empty(); --left) {
        const auto& [expires, session] = *expiries_.begin();
        if (expires >= clock_.now) return;
        auto& records = own(own(root_).buckets[bucket_of(session)]).records;
        bytes_ -= records.extract(session).mapped()->bytes();
        expiries_.erase(expiries_.begin());
    }
}

[[gnu::noinline]] inline auto table::forecast::session_of(std::string_view name) -> session& {
    const auto [place, fresh] = sessions_.try_emplace(name);
    if (const record* known = fresh ? of_->find(name) : nullptr)
        place->second = {known->highest(), known->runs().size(), known->expires};
    last_ = &*place;
    return place->second;
}

inline bool table::forecast::executes(const request_key& key, i64 stamp) {
    clock_.pass(stamp);
    if (key.session.empty()) return true;
    const bounds& limits = of_->bounds_;
    const u64 worst = record().bytes() + record::run_bytes + limits.reply_bytes;
    const bool in_time = clock_.now <= key.until && key.until <= clock_.now + limits.window;
    if (key.settles || !in_time || of_->bytes_ + ++keyed_ * worst > of_->room_for_sessions())
        return false;
    const bool as_before =
        last_ != nullptr && raftkit::detail::same_text(last_->first, key.session);
    session& mine = as_before ? last_->second : session_of(key.session);
    if (mine.expires < clock_.now) return false;  // it may be gone by then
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
