// Checks rules M8, H5 and H6 of node/README.md. README.md describes the models.

#include <doctest/doctest.h>

#include <array>
#include <string>
#include <vector>

#include <raftkit/core/detail/rivals.hpp>

#include "verdicts.hpp"

namespace rival_models {

using namespace raftkit;
using namespace raftkit::detail;

constexpr const char* no_lasting_harm = "a guess does no lasting harm";
constexpr const char* established_serves = "an established cluster is not disturbed";
constexpr const char* wiped_refuses = "a wiped founder refuses while it is claimed";
constexpr const char* deployments_apart = "a host stores the groups of one deployment";
constexpr const char* one_lineage = "of two lineages that have met, at most one serves";
constexpr const char* last_serves = "the last recovery serves";

enum class defect : u8 { no, stores_guess, ignores_age, no_margin, one_address, any_id, forgets };

// A voter loses a member, and notices that up to one tick later. At any time, a directory is
// founded at the member's address. It is the wiped member only if the loss came first.
struct claim_model {
    static constexpr u8 not_yet = 99, ticks_max = 7;
    struct state {
        u8 now = 0, lost = not_yet, noticed = not_yet, founded = not_yet;
        u8 claimed = not_yet, accepted = not_yet;
    };
    defect has = defect::no;

    static std::vector<state> starts() { return {state{}}; }
    bool accepts(const state& at) const {
        const duration age = refusal_time * (at.now - at.founded);
        const duration silence = refusal_time * (at.now - at.noticed);
        if (has == defect::no_margin) return age <= silence;
        return has == defect::ignores_age || may_be_successor(age, silence, seconds(2));
    }
    void steps(const state& at, auto&& visit) const {
        const auto step = [&](const char* name, bool enabled, u8 state::*field) {
            state next = at;
            next.*field = static_cast<u8>(at.now + (field == &state::now));
            if (enabled && field == &state::claimed && accepts(at)) next.accepted = at.now;
            if (enabled) visit(next, [&] { return std::string(name); });
        };
        step("tick", at.now < ticks_max && (at.noticed != not_yet || at.lost >= at.now),
             &state::now);
        step("lose", at.lost == not_yet, &state::lost);
        step("notice", at.lost != not_yet && at.noticed == not_yet, &state::noticed);
        step("found", at.founded == not_yet, &state::founded);
        step("claim", at.noticed != not_yet && at.founded != not_yet, &state::claimed);
    }
    static const char* broken(const state& at) {
        if (at.accepted != not_yet && at.founded + 2 <= at.lost) return established_serves;
        return at.founded >= at.lost && at.accepted != at.claimed ? wiped_refuses : nullptr;
    }
};

// The hosts 0 and 1 share a group, and so do 2 and 3. Host 4 is empty. Any leader may have a wrong
// address for any host, but no two unrelated hosts have each other's addresses.
struct deployment_model {
    struct state {
        std::array<u8, 5> id{1, 3, 2, 4, 0};
        std::array<u8, 5> groups{1, 1, 2, 2, 0};  // One bit for each deployment.
    };
    defect has = defect::no;

    static std::vector<state> starts() { return {state{}}; }
    void steps(const state& now, auto&& visit) const {
        for (std::size_t pair = 0; pair < 25; ++pair) {
            const std::size_t self = pair / 5, other = pair % 5;
            const auto name = [&] {
                return std::to_string(self) + " meets " + std::to_string(other);
            };
            const deployment own{now.id[self]};
            const bool shares = (now.groups[self] & now.groups[other]) != 0;
            state next = now;
            if ((shares || own.id == 0 || has == defect::any_id) && own.yields_to(now.id[other]))
                next.id[self] = now.id[other];
            if (may_open_for(own, kinship_with(own, now.id[other],
                                               has == defect::one_address ? kinship::related
                                                                          : kinship::none)))
                next.groups[self] |= now.groups[other];
            visit(next, name);
        }
    }
    static const char* broken(const state& now) {
        return std::ranges::count(now.groups, 3) != 0 ? deployments_apart : nullptr;
    }
};

// The operator recovers a group up to three times, on the hosts 0 to 2, which may restart. Host 3
// seems related, but has an unrelated group with the same number.
struct lineage_model {
    struct replica {
        u8 rank = 0, outdated = 0, has_met_higher = 0;
    };
    struct state {
        std::array<replica, 4> all{};
        u8 recoveries = 0;
    };
    defect has = defect::no;

    static std::vector<state> starts() { return {state{}}; }
    state after_report(state now, std::size_t self, std::size_t from) const {
        const u64 origin = 5, history = self == 3 && has != defect::stores_guess ? 6 : origin;
        replica& own = now.all[self];
        const u8 theirs = now.all[from].rank;
        const lineage_step step = compare_lineages(
            {own.rank, 9U - own.rank, own.rank != 0 ? origin : 0}, history + u64{10} * own.rank,
            {theirs, 9U - theirs, origin}, kinship::related);
        if (step == lineage_step::mark_outdated) own.outdated = 1;
        if (self != 3 && theirs > own.rank) own.has_met_higher = 1;
        return now;
    }
    void steps(const state& now, auto&& visit) const {
        for (std::size_t host = 0; host < 3; ++host) {
            const auto step = [&](const char* name, const state& next) {
                visit(next, [&] { return std::to_string(host) + name; });
            };
            state recovered = now, restarted = now;
            recovered.all[host] = {++recovered.recoveries};
            if (now.recoveries < 3) step(" is recovered", recovered);
            if (has == defect::forgets) restarted.all[host].outdated = 0;
            step(" restarts", restarted);
            for (std::size_t to = 0; to < 4 && now.all[host].outdated == 0; ++to)
                step(" reports", after_report(now, to, host));
        }
    }
    static const char* broken(const state& now) {
        if (now.all[3].outdated != 0) return no_lasting_harm;
        for (const replica& each : now.all) {
            if (each.has_met_higher > each.outdated) return one_lineage;
            if (each.rank == now.recoveries && each.outdated != 0) return last_serves;
        }
        return nullptr;
    }
};

TEST_CASE("M8: a claim counts against a wiped founder, but not against an established cluster") {
    models::must_hold(claim_model{}, 500);
    models::must_break(claim_model{defect::ignores_age}, established_serves);
    models::must_break(claim_model{defect::no_margin}, wiped_refuses);
}

TEST_CASE("H6: wrong addresses do not give a host the groups of two deployments") {
    models::must_hold(deployment_model{}, 15);
    models::must_break(deployment_model{defect::one_address}, deployments_apart);
    models::must_break(deployment_model{defect::any_id}, deployments_apart);
}

TEST_CASE("H5: only the last recovery serves, and an unrelated host stores nothing") {
    models::must_hold(lineage_model{}, 50);
    models::must_break(lineage_model{defect::forgets}, one_lineage);
    models::must_break(lineage_model{defect::stores_guess}, no_lasting_harm);
}

TEST_CASE(
    "H5: a restore without a replica is only a guess, and an empty replica needs a related host") {
    using enum lineage_step;
    const lineage original{0, 1}, restored{5, 2}, recovered{6, 3, 7};
    CHECK(compare_lineages(original, 7, restored, kinship::doubtful) == refuse);
    CHECK(compare_lineages(original, 7, restored, kinship::none) == ignore);
    CHECK(compare_lineages(restored, 8, recovered, kinship::related) == refuse);
    CHECK(compare_lineages(original, 0, recovered, kinship::related) == join);
    CHECK(compare_lineages(original, 0, recovered, kinship::doubtful) == ignore);
    CHECK(compare_lineages({0, 3}, 9, recovered, kinship::none) == store_rank);
}

}  // namespace rival_models
