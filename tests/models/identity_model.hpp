#pragma once
// A model of the rules of member identity (include/raftkit/node/README.md, M1 to M7).
//
// The cluster works through a fixed history of configurations, one entry each. Every log is a
// prefix of that history, so a log is represented by its length. An election is a single step. Each
// node id has two data directories, the original and a replacement, and either may be mounted at
// any time.

#include <array>
#include <bit>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace models::identity {

using u8 = std::uint8_t;
inline constexpr u8 ids_max = 5, nobody = 0xff;

/// Switches for the rules of member identity, M1 to M7 in node/README.md. Each test switches off at
/// most one.
struct rules {
    bool votes_only_when_named = true;       // M1 in node/README.md
    bool history_founds_nothing = true;      // M2 in node/README.md
    bool all_founders_answer = true;         // M2 in node/README.md
    bool founds_on_request = false;          // an optional part of M2 in node/README.md
    bool counts_by_directory = true;         // M3 in node/README.md
    bool listens_to_newer_logs = true;       // M4 in node/README.md
    bool registers_only_voters = true;       // M5 in node/README.md
    bool newcomers_register_nobody = true;   // M5 in node/README.md
    bool promotes_after_catching_up = true;  // M6 in node/README.md
    bool gives_up_its_list = true;           // M7 in node/README.md
};

/// A configuration, written as one character for each node id. `.` is not a member. `u` is a voter
/// whose data directory the configuration does not record. `V` and `L` are a voter and a learner
/// with the original data directory. `v` and `l` are a voter and a learner with the replacement.
using configuration = std::string_view;

struct scenario {
    // The configurations in log order, starting with the bootstrap configuration. A repeated
    // configuration stands for an ordinary write.
    std::vector<configuration> history;
    u8 wipeable = 0;  // a bit set of the node ids that may be wiped
    // A bit set of the node ids that may restart with the bootstrap configuration after a wipe.
    u8 wiped_with_list = 0;
    // A bit set of the node ids that behave like release 0.2: they answer every introduction, the
    // message with which a bootstrapping node asks to be registered.
    u8 old_version = 0;
    bool old_disks_return = false;
};

inline constexpr const char* incomplete_leader = "a leader has every committed entry";
inline constexpr const char* no_election = "a quorum of intact voters can elect a leader";
inline constexpr const char* stuck_member = "every member can catch up";

class model {
public:
    struct directory {
        u8 exists = 0, last = 0, has_list = 0, founder = 0;
        // One bit for each node that has registered this directory during bootstrapping.
        u8 answers = 0;
    };
    struct state {
        std::array<std::array<directory, 2>, ids_max> disks{};
        std::array<u8, ids_max> mounted{};
        u8 leader = nobody, committed = 0, elected_incomplete = 0;
    };

    model(scenario story, rules in_force) : story_(std::move(story)), rules_(in_force) {}

    std::vector<state> starts() const {
        state founded;
        for (u8 id = 0; id < ids(); ++id) {
            const u8 listed = story_.history[0][id] == 'u' ? 1 : 0;
            founded.disks[id][0] = {.exists = 1, .has_list = listed, .founder = listed};
        }
        return {founded};
    }

    template <class Visit>
    void steps(const state& now, Visit&& visit) const {
        for (u8 id = 0; id < ids(); ++id) {
            const auto step = [&](const char* name, const state& next) {
                visit(next, [=] { return "node " + std::to_string(id + 1) + " " + name; });
            };
            exchange_disk(now, id, step);
            found(now, id, step);
            replicate(now, id, step);
            if (now.leader == id || !wins(now, id, 0xff)) continue;
            state next = now;
            next.leader = id;
            next.elected_incomplete = disk(now, id).last < now.committed ? 1 : 0;
            step("is elected", next);
        }
    }

    const char* broken(const state& now) const {
        if (now.elected_incomplete != 0) return incomplete_leader;
        for (const auto& both : now.disks) {
            if (both[0].last > now.committed || both[1].last > now.committed) return nullptr;
        }
        const configuration members = story_.history[now.committed];
        u8 intact = 0;
        for (u8 id = 0; id < ids(); ++id) {
            if (!is_named(now, members, id) && !(members[id] == 'u' && now.mounted[id] == 0))
                continue;
            if (is_voter(members[id])) intact |= bit(id);
            if (now.leader != nobody && !can_catch_up(now, id)) return stuck_member;
        }
        for (u8 up = intact; up != 0; up = (up - 1) & intact) {
            if (is_quorum(members, up) && !some_node_wins(now, up)) return no_election;
        }
        return nullptr;
    }

private:
    static u8 bit(u8 id) { return static_cast<u8>(1U << id); }
    static bool is_voter(char role) { return role == 'u' || role == 'V' || role == 'v'; }
    static const directory& disk(const state& of, u8 id) { return of.disks[id][of.mounted[id]]; }
    static directory& disk(state& of, u8 id) { return of.disks[id][of.mounted[id]]; }
    static bool is_named(const state& now, configuration in, u8 id) {
        return now.mounted[id] == 0 ? in[id] == 'V' || in[id] == 'L'
                                    : in[id] == 'v' || in[id] == 'l';
    }
    u8 ids() const { return static_cast<u8>(story_.history[0].size()); }
    u8 voters(configuration in) const {
        u8 all = 0;
        for (u8 id = 0; id < ids(); ++id) all |= is_voter(in[id]) ? bit(id) : u8{0};
        return all;
    }
    bool is_quorum(configuration of, u8 nodes) const {
        return std::popcount<u8>(voters(of) & nodes) * 2 > std::popcount(voters(of));
    }
    configuration members_at(const state& now, u8 id) const {
        const directory& own = disk(now, id);
        return own.last == 0 && own.has_list == 0 ? "....." : story_.history[own.last];
    }

    // Returns true if node `judge` accepts the data directory that is mounted at node `peer` as
    // belonging to that id. A founding member with its original directory has met the other
    // original directories. Any other node is assumed to have met whichever directory is mounted.
    bool recognizes(const state& now, u8 judge, u8 peer) const {
        const configuration members = members_at(now, judge);
        if (members[peer] == '.' || is_named(now, members, peer)) return true;
        const bool original_founder = now.mounted[judge] == 0 && disk(now, judge).founder != 0;
        return members[peer] == 'u' && (now.mounted[peer] == 0 || !original_founder);
    }
    bool listens_to(const state& now, u8 judge, u8 peer) const {
        return recognizes(now, judge, peer) ||
               (rules_.listens_to_newer_logs && disk(now, peer).last > disk(now, judge).last);
    }
    bool counts(const state& now, u8 judge, u8 peer) const {
        return judge == peer || !rules_.counts_by_directory || recognizes(now, judge, peer);
    }
    bool may_vote(const state& now, u8 id) const {
        const configuration members = members_at(now, id);
        if (!rules_.votes_only_when_named && is_voter(members[id])) return true;
        const bool founder =
            disk(now, id).founder != 0 && (members[id] == 'u' || !rules_.history_founds_nothing);
        return founder || is_named(now, members, id);
    }
    bool waits_to_bootstrap(const state& now, u8 id) const {
        const char role = members_at(now, id)[id];
        if (may_vote(now, id) || !is_voter(role)) return false;
        return !rules_.history_founds_nothing || (disk(now, id).has_list != 0 && role == 'u');
    }
    bool may_acknowledge(const state& now, u8 id) const {
        return disk(now, id).has_list == 0 || !waits_to_bootstrap(now, id);
    }
    bool registers(const state& now, u8 judge, u8 asker) const {
        if (!recognizes(now, judge, asker)) return false;
        if ((story_.old_version & bit(judge)) != 0) return true;
        const bool entitled = may_vote(now, judge) || waits_to_bootstrap(now, judge);
        if (!entitled) return !rules_.newcomers_register_nobody;
        return is_voter(members_at(now, judge)[asker]) || !rules_.registers_only_voters;
    }
    bool wins(const state& now, u8 candidate, u8 up) const {
        const configuration members = members_at(now, candidate);
        if (!is_voter(members[candidate]) || !may_vote(now, candidate)) return false;
        u8 votes = bit(candidate);
        for (u8 id = 0; id < ids(); ++id) {
            if (may_vote(now, id) && listens_to(now, id, candidate) && counts(now, candidate, id) &&
                disk(now, candidate).last >= disk(now, id).last)
                votes |= bit(id);
        }
        return is_quorum(members, votes & up);
    }
    bool some_node_wins(const state& now, u8 up) const {
        for (u8 id = 0; id < ids(); ++id) {
            if ((up & bit(id)) != 0 && wins(now, id, up)) return true;
        }
        return false;
    }
    bool can_catch_up(const state& now, u8 id) const {
        return disk(now, id).last >= disk(now, now.leader).last ||
               (listens_to(now, id, now.leader) &&
                (may_acknowledge(now, id) || rules_.gives_up_its_list));
    }

    template <class Step>
    void exchange_disk(const state& now, u8 id, const Step& step) const {
        if ((story_.wipeable & bit(id)) == 0) return;
        state next = now;
        next.mounted[id] ^= 1U;
        if (now.leader == id) next.leader = nobody;
        if (disk(next, id).exists != 0) {
            if (story_.old_disks_return) step("starts on its other disk", next);
            return;
        }
        disk(next, id).exists = 1;
        step("is wiped, and starts without a list", next);
        disk(next, id).has_list = 1;
        if ((story_.wiped_with_list & bit(id)) != 0)
            step("is wiped, and starts with the bootstrap list", next);
    }

    template <class Step>
    void found(const state& now, u8 id, const Step& step) const {
        if (!waits_to_bootstrap(now, id)) return;
        const configuration members = members_at(now, id);
        const u8 answers = disk(now, id).answers | bit(id);
        for (u8 judge = 0; judge < ids(); ++judge) {
            if ((voters(members) & ~answers & bit(judge)) == 0 || !registers(now, judge, id))
                continue;
            state next = now;
            disk(next, id).answers |= bit(judge);
            step("is registered by a voter", next);
        }
        state next = now;
        disk(next, id).answers = 0;
        if (rules_.gives_up_its_list && disk(now, id).has_list != 0) {
            state waiting = next;
            disk(waiting, id).has_list = 0;
            step("gives up its list", waiting);
        }
        const bool answered = rules_.all_founders_answer ? (voters(members) & ~answers) == 0
                                                         : is_quorum(members, answers);
        disk(next, id).founder = 1;
        if (answered && !rules_.founds_on_request) step("joins as a founder", next);
    }

    template <class Step>
    void replicate(const state& now, u8 id, const Step& step) const {
        if (now.leader == nobody) return;
        const u8 last = disk(now, now.leader).last;
        const configuration members = story_.history[last];
        state next = now;
        if (id != now.leader) {
            const bool receives = members[id] != '.' && listens_to(now, id, now.leader);
            if (!receives || disk(now, id).last >= last) return;
            ++disk(next, id).last;
            return step("stores an entry", next);
        }
        if (last == now.committed) {
            if (last + 1U == story_.history.size() || !may_append(now, last)) return;
            ++disk(next, id).last;
            return step("appends an entry", next);
        }
        u8 stored = 0;
        for (u8 peer = 0; peer < ids(); ++peer) {
            if (disk(now, peer).last >= last && may_acknowledge(now, peer) && counts(now, id, peer))
                stored |= bit(peer);
        }
        next.committed = last;
        if (!is_voter(members[id])) next.leader = nobody;
        if (is_quorum(members, stored)) step("commits", next);
    }

    // Returns true if the leader may append the configuration after `history[last]`. The leader
    // adds only a data directory that it has met, and promotes only a learner that has caught up.
    bool may_append(const state& now, u8 last) const {
        const configuration from = story_.history[last];
        const configuration to = story_.history[last + 1U];
        for (u8 id = 0; id < ids(); ++id) {
            const bool added = from[id] == '.' && to[id] != '.';
            const bool promoted = !is_voter(from[id]) && is_voter(to[id]);
            if ((added || promoted) && !is_named(now, to, id)) return false;
            if (promoted && rules_.promotes_after_catching_up && disk(now, id).last < last)
                return false;
        }
        return true;
    }

    scenario story_;
    rules rules_;
};

}  // namespace models::identity
