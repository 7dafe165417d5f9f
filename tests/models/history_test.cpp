// Checks rules H1 to H4 and M7 of node/README.md with two clusters whose cluster ids and node ids
// are equal. README.md describes the models.

#include <doctest/doctest.h>

#include <array>
#include <string>
#include <vector>

#include <raftkit/core/detail/directory_evidence.hpp>

#include "verdicts.hpp"

using namespace raftkit;
using detail::history_claim;
using detail::peer_listing;

namespace {

constexpr const char* never_mix = "a directory holds the entries of one history";
constexpr const char* only_wiped_give_up = "only a wiped founder has reason to give up";
constexpr const char* members_accepted = "a member accepts its leader";
constexpr const char* own_founders = "a founder registers only its own cluster";

constexpr u8 none = 9;
constexpr u64 incarnation_of(u8 directory) { return (directory + u64{1}) << 16; }

enum class flaw : u8 {
    no,
    unchecked,
    records_empty,
    ids_only,
    any_founder,
    adopts_late,
    never_trusts
};

// The directories 0 and 1 have each founded a cluster as node 1. Directory 2 founds a third one if
// directory 0 is wiped, at the same address. The directories 3 and 4 start empty, as node 2.
struct running_model {
    struct directory {
        u8 entries_of = none;  // The founder of the history that the log really belongs to.
        u8 history = 0;
        peer_listing listing = peer_listing::absent;  // Of the other node id.
        u8 known = none;
        u8 reached_at = none;  // The address at which `known` has answered.
    };
    struct state {
        std::array<directory, 5> all;
        u8 wiped = 0, mixed = 0;
    };
    flaw has = flaw::no;

    static std::vector<state> starts() {
        state first{};
        for (u8 each = 0; each < 3; ++each) first.all[each] = {each, u8(each + 1)};
        return {first};
    }

    static history_claim claim_of(const directory& of) {
        const history_claim made{of.history, of.history == 0, of.listing, incarnation_of(of.known)};
        return *detail::claim_in(detail::as_message(made));
    }
    bool accepts(const state& now, u8 self, u8 peer) const {
        const history_claim own = claim_of(now.all[self]), theirs = claim_of(now.all[peer]);
        if (has == flaw::unchecked || (has == flaw::records_empty && theirs.empty)) return true;
        if (own.empty || theirs.empty) return false;
        if (has == flaw::ids_only) return own.history == theirs.history;
        return detail::share_history(own, incarnation_of(self), theirs, incarnation_of(peer));
    }
    static detail::rejection_details rejection_by(const directory& voter, u8 address) {
        detail::directory_evidence evidence;
        const u64 expected = incarnation_of(voter.known);
        evidence.on_reached(expected, std::to_string(voter.reached_at));
        const peer_book book{true, {{evidence.location_of(expected), expected}}};
        evidence.book = &book;
        const u64 details = evidence.details_for(expected, std::to_string(address));
        return detail::rejection_details::unpack(details);
    }

    // Any address may be wrong, so each running founder can have contact with each joining node.
    void steps(const state& now, auto&& visit) const {
        for (u8 address = 0; address < 2; ++address) {
            const u8 founder = address == 0 && now.wiped != 0 ? u8{2} : address;
            for (u8 joiner = 3; joiner < 5; ++joiner)
                contacts(now, address, founder, joiner, visit);
        }
    }
    void contacts(const state& now, u8 address, u8 founder, u8 joiner, auto& visit) const {
        state next = now;
        directory &leader = next.all[founder], &other = next.all[joiner];
        const auto step = [&](const char* name, bool enabled, const auto& change) {
            if (!enabled) return;
            change();
            visit(next, [&] { return name + std::to_string(founder) + std::to_string(joiner); });
            next = now;
        };
        const bool sends = leader.listing != peer_listing::absent;
        step("wipe ", true, [&] { next.wiped = 1; });
        step("add or remove ", true, [&] {
            leader.listing = sends ? peer_listing::absent : peer_listing::new_learner;
            leader.known = none;
        });
        step("adopt ",
             sends && other.history == 0 &&
                 detail::may_adopt_history(claim_of(leader), incarnation_of(joiner)),
             [&] { other.history = leader.history; });
        step("record ", sends && leader.known == none && accepts(now, founder, joiner), [&] {
            leader.listing = peer_listing::known;
            leader.known = joiner;
        });
        step("replicate ", sends && accepts(now, joiner, founder), [&] {
            next.mixed = other.entries_of != none && other.entries_of != founder;
            other.entries_of = founder;
            other.history = leader.history;
        });
        step("catch up ", leader.known == joiner && other.entries_of == founder, [&] {
            other.listing = peer_listing::known;
            other.known = founder;
        });
        // An older release discards the id, and the next upgrade may derive another one.
        step("downgrade ", other.entries_of != none, [&] { other.history = u8(10 + joiner); });
        step("reach ", other.known == founder, [&] { other.reached_at = address; });
    }

    const char* broken(const state& now) const {
        if (now.mixed != 0) return never_mix;
        for (const directory& voter : {now.all[3], now.all[4]}) {
            // The founder at address 1 is never wiped.
            if (voter.known != none && voter.known != 1 && rejection_by(voter, 1).confirmed)
                return only_wiped_give_up;
        }
        for (u8 founder = 0; founder < 3; ++founder) {
            const u8 member = now.all[founder].known;
            if (member != none && now.all[member].entries_of == founder &&
                !accepts(now, member, founder))
                return members_accepted;
        }
        return nullptr;
    }
};

// The directories 0 to 2 and 3 to 5 are founding two clusters at once. For the third voter,
// directory 0 has the address of directory 5. A connection carries messages in both directions.
struct founding_model {
    struct state {
        // For each directory and node id: the last sender, and the directory that was registered.
        std::array<std::array<u8, 3>, 6> seen, registered;
    };
    flaw has = flaw::no;

    static bool dials(u8 from, u8 to) {
        return from == 0 ? to == 1 || to == 5 : from / 3 == to / 3;
    }
    static std::vector<state> starts() {
        state first{};
        for (u8 each = 0; each < 6; ++each) {
            first.seen[each] = {none, none, none};
            first.seen[each][each % 3] = each;
        }
        first.registered = first.seen;
        return {first};
    }
    static u64 proposed_history(const state& now, u8 of) {
        configuration voters;
        for (u64 id = 1; id <= 3; ++id) voters.members.emplace_back().id = {id};
        return detail::derive_history(
            1, voters, [&](node_id id) { return incarnation_of(now.seen[of][id.value - 1]); });
    }
    void steps(const state& now, auto&& visit) const {
        for (u8 pair = 0; pair < 36; ++pair) {
            const u8 self = pair / 6, peer = pair % 6;
            if (now.registered[self][peer % 3] != none) continue;
            if (!dials(self, peer) && !dials(peer, self)) continue;
            state next = now;
            next.seen[self][peer % 3] = peer;
            const bool agrees = is_complete(next, self) &&
                                proposed_history(next, self) == proposed_history(next, peer);
            if (has == flaw::any_founder || (dials(self, peer) && dials(peer, self)) || agrees)
                next.registered[self][peer % 3] = peer;
            visit(next, [&] { return std::to_string(peer) + " meets " + std::to_string(self); });
        }
    }
    static bool is_complete(const state& now, u8 of) {
        return !detail::is_among(none, now.seen[of]);
    }
    static const char* broken(const state& now) {
        return now.registered[0][2] == 5 || now.registered[5][0] == 0 ? own_founders : nullptr;
    }
};

// The directories 0 to 2 and 3 to 5 have founded two clusters with start_rule::trusted, so each has
// its own id and has met no other voter. The directories 0 and 3 lead first. The others may lead
// once they hold a committed entry.
struct trusted_model {
    struct state {
        std::array<u8, 6> history{0, 1, 2, 3, 4, 5}, settled{};
    };
    flaw has = flaw::no;

    static std::vector<state> starts() { return {state{}}; }
    bool accepts(const state& now, u8 self, u8 peer) const {
        const auto claim_of = [&](u8 of) {
            history_claim made{now.history[of] | detail::final_history_bit};
            made.listing = peer_listing::unmet_voter;
            made.settled =
                has == flaw::never_trusts || (now.settled[of] != 0 && has != flaw::any_founder);
            return *detail::claim_in(detail::as_message(made));
        };
        return detail::share_history(claim_of(self), incarnation_of(self), claim_of(peer),
                                     incarnation_of(peer));
    }
    void steps(const state& now, auto&& visit) const {
        for (u8 pair = 0; pair < 36; ++pair) {
            const u8 self = pair / 6, leader = pair % 6;
            if (self / 3 != leader / 3 || (now.settled[leader] == 0 && leader % 3 != 0)) continue;
            state next = now;
            next.settled[self] = 1;
            if (has != flaw::adopts_late) next.history[self] = now.history[leader];
            visit(next,
                  [&] { return std::to_string(self) + " follows " + std::to_string(leader); });
        }
    }
    const char* broken(const state& now) const {
        for (u8 pair = 0; pair < 36; ++pair) {
            const u8 self = pair / 6, leader = pair % 6;
            if (now.settled[leader] == 0) continue;
            const bool related = self / 3 == leader / 3;
            if (related && !accepts(now, self, leader)) return members_accepted;
            if (!related && now.settled[self] != 0 && accepts(now, self, leader)) return never_mix;
        }
        return nullptr;
    }
};

// A founder without entries has the id 1, and has missed that its cofounder adopted the id 2 of a
// trusted founder. A later leader has the id 2, and an unrelated leader the id 3. The cofounder is
// directory 0, and directory 1 is the unrelated node with the cofounder's node id.
struct cofounder_model {
    struct state {
        u8 own = 1, cofounder = 1;
        std::array<u8, 2> reported{};  // By directory.
    };
    flaw has = flaw::no;

    static std::vector<state> starts() { return {state{}}; }
    bool adopts(const state& now, u8 leader) const {
        const auto vouches = [&](u8 sender) {
            const u8 known = has == flaw::any_founder ? sender : u8{0};
            return detail::vouches_for(leader, now.reported[sender], incarnation_of(sender),
                                       incarnation_of(known));
        };
        return has != flaw::never_trusts && (vouches(0) || vouches(1));
    }
    void steps(const state& now, auto&& visit) const {
        const auto step = [&](const char* name, const state& next) {
            visit(next, [&] { return std::string(name); });
        };
        step("the cofounder adopts", {now.own, 2, now.reported});
        step("the cofounder reports", {now.own, now.cofounder, {now.cofounder, now.reported[1]}});
        step("its namesake reports", {now.own, now.cofounder, {now.reported[0], 3}});
        for (u8 leader = 2; leader <= 3; ++leader) {
            if (adopts(now, leader))
                step("the founder adopts", {leader, now.cofounder, now.reported});
        }
    }
    const char* broken(const state& now) const {
        if (now.own == 3) return never_mix;
        return now.reported[0] == 2 && !adopts(now, 2) ? members_accepted : nullptr;
    }
};

}  // namespace

TEST_CASE("clusters with equal ids never mix, whichever addresses are wrong") {
    models::must_hold(running_model{}, 5000);
}

TEST_CASE("H2: without the check, a leftover directory joins another cluster") {
    models::must_break(running_model{flaw::unchecked}, never_mix);
}

TEST_CASE("H2: comparing only the ids would lock out a member after a downgrade") {
    models::must_break(running_model{flaw::ids_only}, members_accepted);
}

TEST_CASE("H3: a leader that records an empty directory may share it with another cluster") {
    models::must_break(running_model{flaw::records_empty}, never_mix);
}

TEST_CASE("H2, H3: trusted founders with committed entries accept only their own cluster") {
    models::must_hold(trusted_model{}, 60);
    models::must_break(trusted_model{flaw::any_founder}, never_mix);
    models::must_break(trusted_model{flaw::adopts_late}, members_accepted);
}

TEST_CASE("H2: a trusted founder that rejected unmet voters could not join its own cluster") {
    models::must_break(trusted_model{flaw::never_trusts}, members_accepted);
}

TEST_CASE("H3: a founder without entries follows an unknown leader only on a cofounder's word") {
    models::must_hold(cofounder_model{}, 10);
    models::must_break(cofounder_model{flaw::any_founder}, never_mix);
    models::must_break(cofounder_model{flaw::never_trusts}, members_accepted);
}

TEST_CASE("H3: a founder recognizes exactly the ids that derive from directories that it knows") {
    configuration voters;
    for (u64 id = 1; id <= 5; ++id) voters.members.emplace_back().id = {id};
    const auto directories = [](u64 subset, u64 first) {
        return [=](node_id id) -> u64 {
            return (subset >> (id.value - 1) & 1) != 0 ? (first + id.value) << 16 : 0;
        };
    };
    for (u64 known = 1; known < 32; ++known) {
        for (u64 met = 0; met < 32; ++met) {
            const u64 own = detail::derive_history(1, voters, directories(met, 0));
            const u64 unrelated = detail::derive_history(1, voters, directories(met, 100));
            CHECK(detail::derives_from(own, 1, voters, directories(known, 0)) ==
                  (met != 0 && (met & ~known) == 0));
            CHECK(!detail::derives_from(unrelated, 1, voters, directories(known, 0)));
        }
    }
}

TEST_CASE("H4: one wrong address does not join two clusters that are founded at the same time") {
    models::must_hold(founding_model{}, 4000);
    models::must_break(founding_model{flaw::any_founder}, own_founders);
}
