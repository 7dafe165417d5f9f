// Gives a command every result of a first attempt with every result of its retry. The test plays
// the server, in virtual time, and counts the executions as a deduplication table would allow them.
#include <doctest/doctest.h>

#include <set>

#include <raftkit/remote/client.hpp>

#include "support/memory_network.hpp"

namespace call_outcomes_test {

using namespace raftkit;
using remote_support::memory_network;
namespace protocol = raftkit::detail::command_protocol;

// The conclusion that the client can draw from a result.
enum class meaning : u8 { done, in_doubt, rejected, refused, never_executed, unknowable };
enum class delivery : u8 { reply, reset, silence };
struct attempt {
    std::string_view name;
    bool executes;
    meaning means;
    error why{};
    delivery how = delivery::reply;
};

constexpr error forgotten{errc::outcome_unknown, 0, "", u64(errc::stale_session)};
constexpr attempt success{"ok", true, meaning::done};
constexpr attempt overload{"busy", false, meaning::rejected, {errc::busy}};
constexpr attempt attempts[] = {
    success,
    overload,
    {"reply lost", true, meaning::done, {errc::reply_lost}},
    {"reset after", true, meaning::in_doubt, {}, delivery::reset},
    {"reset before", false, meaning::in_doubt, {}, delivery::reset},
    {"silent after", true, meaning::in_doubt, {}, delivery::silence},
    {"silent before", false, meaning::in_doubt, {}, delivery::silence},
    {"unknown after", true, meaning::in_doubt, {errc::outcome_unknown}},
    {"unknown before", false, meaning::in_doubt, {errc::outcome_unknown}},
    {"not leader", false, meaning::rejected, {errc::not_leader}},
    {"stopped", false, meaning::rejected, {errc::stopped}},
    {"gap",
     false,
     meaning::rejected,
     {errc::busy, 0, raftkit::detail::request_errors.previous_pending}},
    {"unknown command", false, meaning::refused, {errc::incompatible}},
    {"too large", false, meaning::refused, {errc::too_large}},
    {"expired id", false, meaning::never_executed, {errc::stale_session}},
    {"forgotten id", false, meaning::unknowable, forgotten}};

// The last result of a script repeats until the timeout.
using script = std::array<attempt, 3>;

std::pair<outcome, u64> expected_of(const script& results, bool uses_ids) {
    outcome otherwise = outcome::not_done;
    u64 executions = 0;
    for (const attempt& each : results) {
        if (each.executes) executions = 1;
        if (each.means == meaning::done) return {outcome::done, executions};
        if (each.means == meaning::never_executed) return {outcome::not_done, executions};
        if (each.means == meaning::rejected) continue;
        if (each.means != meaning::refused) otherwise = outcome::unknown;
        if (each.means != meaning::in_doubt || !uses_ids) break;
    }
    return {otherwise, executions};
}

struct scripted_call : protocol::client_call {
    scripted_call(const script& given, bool with_ids) : results(given), uses_ids(with_ids) {
        group = 1;
        deadline = now + seconds(20);
        finish = [](client_call& self, error why, byte_span) noexcept {
            CHECK_FALSE(std::exchange(static_cast<scripted_call&>(self).ended, why));
        };
        router.submit(*this);
    }
    void run() {
        for (; now <= deadline + seconds(1) && !ended; now = now + milliseconds(50)) {
            network.report_to(router, now);
            for (auto& each : network.links) serve(each.second);
        }
    }
    void serve(memory_network::link& link) {
        const std::string input = std::exchange(link.unsent, {});
        for (std::string_view rest = input; !rest.empty() && !link.is_paused;) {
            const protocol::frame next = protocol::first_frame(rest, 1000).value();
            rest.remove_prefix(next.head.frame_bytes());
            if (protocol::hello greeting; next.read(greeting))
                append(link.received, protocol::welcome{0, 1000});
            if (protocol::locate search; next.read(search))
                append(link.received, protocol::located{search.group, 1, 1,
                                                        uses_ids ? now : instant{}, minutes(10)});
            if (protocol::request asked; next.read(asked)) respond(link, asked);
        }
        if (!link.is_paused) append(link.received, protocol::heartbeat{});
    }
    void respond(memory_network::link& link, const protocol::request& asked) {
        const attempt& next = results[std::min(sent++, results.size() - 1)];
        REQUIRE((asked.number == 0 || asked.answered == asked.number));
        if (next.executes)
            executions += asked.number == 0 || ids.emplace(asked.number, asked.until.ns).second;
        if (next.how == delivery::reset) link.close({errc::io});
        link.is_paused = next.how == delivery::silence;
        if (next.how != delivery::reply) return;
        append(link.received, protocol::reply{1, asked.tag, next.why.detail, next.why.code,
                                              protocol::view_of(next.why.where)});
    }

    script results;
    bool uses_ids;
    instant now{1};
    memory_network network;
    protocol::call_router<memory_network> router{network, {"node1:1", "node2:1"}, {}, {}};
    std::set<std::pair<u64, i64>> ids;
    std::size_t sent = 0;
    u64 executions = 0;
    std::optional<error> ended;
};

void check_script(const script& results, bool uses_ids) {
    INFO(results[0].name, ", ", results[1].name, ", ", results[2].name, "; ids: ", uses_ids);
    scripted_call call(results, uses_ids);
    call.run();
    REQUIRE(call.ended);
    const std::pair<outcome, u64> expected = expected_of(results, uses_ids);
    CHECK(outcome_of(call.ended->code) == expected.first);
    CHECK(call.executions == expected.second);
    if (!uses_ids && results[0].how == delivery::reset)
        CHECK(to_string(*call.ended).c_str() == doctest::Contains("not enabled request ids"));
}

TEST_CASE("every pair of results gives the true outcome and at most one execution") {
    for (const attempt& first : attempts) {
        for (const attempt& retry : attempts) {
            if (first.executes && retry.means == meaning::never_executed) continue;
            for (const attempt& later : {success, overload}) {
                for (const bool uses_ids : {false, true})
                    check_script({first, retry, later}, uses_ids);
            }
        }
    }
}

TEST_CASE("a query that blocks its server is not carried to the next leader") {
    const attempt notice{"running", false, {}, {errc::busy, 0, protocol::still_running.data()}};
    scripted_call call({notice, success, success}, true);
    call.is_query = true;
    call.run();
    CHECK(call.sent == 1);
}

}  // namespace call_outcomes_test
