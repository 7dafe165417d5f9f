// A model of idempotent requests: two clients send up to three copies of a request each, and the
// session table has space for one session. The model uses raftkit's real table, rebuilt from the
// model state at each step. The faulty variants manipulate that state.

#include "verdicts.hpp"

#include <doctest/doctest.h>

#include <string>
#include <vector>

#include <raftkit/session/table.hpp>

using namespace models;
using namespace raftkit;
namespace once = any_member::once;

namespace {

constexpr const char* at_most_once = "a request is executed at most once";
constexpr const char* rejection_is_final = "a request that was finally rejected is never executed";
constexpr const char* denied = "an executed request is never reported as rejected";

enum class injected_bug { nothing, evicts_when_full, renews_until, raw_stamps };

struct once_model {
    static constexpr i64 window = 2, time_max = 7;  // seconds
    static constexpr once::bounds one_session{.table_bytes = 1024, .window = seconds(window)};

    struct client {
        // `until` is the request's expiry time, or 0 before the client starts. `copies` counts the
        // request's copies in the log, and `settles` counts the attempts to cancel it.
        u8 until = 0, copies = 0, settles = 0;
        u8 executed = 0, told_never = 0, executed_late = 0, denied = 0;
        // `record` is the table's entry for the request: 0 for none, 1 for executed, 2 for
        // cancelled.
        u8 record = 0, record_until = 0;
    };
    struct state {
        client clients[2];
        u8 time = 0, went_back = 0;
    };

    injected_bug variant = injected_bug::nothing;

    std::vector<state> starts() const { return {state{}}; }
    const char* broken(const state& now) const {
        for (const client& each : now.clients) {
            if (each.executed > 1) return at_most_once;
            if (each.executed_late != 0) return rejection_is_final;
            if (each.denied != 0) return denied;
        }
        return nullptr;
    }
    template <class Visit>
    void steps(const state& now, Visit&& visit) const {
        if (now.time < time_max)
            visit(after_one_second(now), [] { return std::string("a second passes"); });
        // The clock goes back only while the table is empty. Otherwise the table could not be
        // rebuilt, because its log time never decreases.
        const bool empty = now.clients[0].record == 0 && now.clients[1].record == 0;
        if (variant == injected_bug::raw_stamps && empty && now.went_back == 0) {
            state next = now;
            next.time = 0;
            next.went_back = 1;
            visit(next, [] { return std::string("a leader's clock is behind"); });
        }
        for (u8 who = 0; who < 2; ++who) {
            const auto says = [who](const char* what) {
                return [who, what] { return "client " + std::to_string(who) + " " + what; };
            };
            const client& one = now.clients[who];
            state next = now;
            next.clients[who].until = static_cast<u8>(now.time + window);
            if (one.until == 0) visit(next, says("begins"));
            if (one.until == 0) continue;
            if (one.copies < 3)
                visit(after_applying(now, who, false), says("has a copy in the log"));
            if (one.settles < 1) visit(after_applying(now, who, true), says("settles"));
            if (variant == injected_bug::renews_until) visit(next, says("renews its `until`"));
        }
    }

    static once::request_key key_of(u8 who, u8 until, bool settles) {
        return {who == 0 ? "a" : "b", 1, 0, instant{seconds(until).ns}, false, settles};
    }
    // Rebuilds the session table from the model state. Each record is inserted one `window` before
    // its expiry time, into a table that has space for both sessions.
    static once::table table_of(const state& now) {
        once::table made({.window = one_session.window});
        made.pass_time(-1);
        for (u8 second = 0; second <= time_max + window; ++second) {
            if (second != 0 && second <= now.time) made.pass_time(seconds(second).ns - 1);
            for (u8 who = 0; who < 2; ++who) {
                const client& one = now.clients[who];
                if (one.record == 0 || one.record_until - window != second) continue;
                const once::request_key key = key_of(who, one.record_until, one.record == 2);
                if (made.judge(key).what == once::verdict::execute) made.executed(key, {});
            }
        }
        auto tight = once::table::decode(made.encode(), one_session);
        return std::move(*tight);
    }
    static state after_one_second(state now) {
        ++now.time;
        const u64 kept = table_of(now).sessions();
        for (client& each : now.clients) each.record = kept != 0 ? each.record : u8{0};
        for (client& each : now.clients) each.record_until = kept != 0 ? each.record_until : u8{0};
        return now;
    }
    state after_applying(state now, u8 who, bool settles) const {
        client& one = now.clients[who];
        ++(settles ? one.settles : one.copies);
        const once::request_key key = key_of(who, one.until, settles);
        once::table table = table_of(now);
        once::verdict what = table.judge(key).what;
        if (what == once::verdict::full && variant == injected_bug::evicts_when_full) {
            now.clients[1 - who].record = now.clients[1 - who].record_until = 0;
            table = table_of(now);
            what = table.judge(key).what;
        }
        if (what == once::verdict::execute) table.executed(key, {});
        const bool has_record = table.sessions() != (now.clients[1 - who].record != 0 ? 1u : 0u);
        if (has_record && one.record == 0) {
            one.record = settles ? 2 : 1;
            one.record_until = one.until;
        }
        if (what == once::verdict::execute) {
            ++one.executed;
            one.executed_late = one.told_never;
        }
        if (what == once::verdict::never) {
            one.told_never = 1;
            one.denied = one.executed;
        }
        return now;
    }
};

}  // namespace

TEST_CASE("duplicates are executed at most once, and never after the verdict `never`") {
    must_hold(once_model{}, 50'000);
}

TEST_CASE("a table that evicts sessions when it is full executes a request twice") {
    must_break(once_model{injected_bug::evicts_when_full}, at_most_once);
}

TEST_CASE("a retry that renews its `until` is executed after a final rejection") {
    must_break(once_model{injected_bug::renews_until}, rejection_is_final);
}

TEST_CASE("log time that follows a leader's clock backwards lets a late duplicate execute") {
    must_break(once_model{injected_bug::raw_stamps}, rejection_is_final);
}
