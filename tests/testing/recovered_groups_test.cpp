// Recovers one group on up to three simulated hosts at once, and checks rule H5 of node/README.md.
// The checkers of that group know only one history, so they stop at the recovery. The other groups
// keep their clients and checkers.

#include <doctest/doctest.h>

#include <algorithm>
#include <deque>
#include <vector>

#include <raftkit/node/detail/recovery/group_writer.hpp>
#include <raftkit/testing/sim/hosts.hpp>

#include <support/seeds.hpp>

namespace recovered_groups_test {

using namespace raftkit;
using namespace raftkit::testing;
namespace recovery = raftkit::detail::recovery;

hosts_plan draw_plan(prng& dice, u64 seed) {
    const u32 hosts = one_of(dice, {3U, 3U, 5U});
    hosts_plan plan = calm_hosts(hosts, one_of(dice, {1U, 2U}), seed);
    plan.segment_bytes = 16U << 10;
    plan.common.wire.loss = one_of(dice, {0U, 20'000U});
    plan.common.wire.repeat = plan.common.wire.linger = plan.common.wire.loss;
    plan.common.crashes_show = dice.below(2) == 0;
    if (dice.below(3) == 0) plan.older_hosts = u64{1} << dice.between(1, plan.common.voters);
    for (group_plan& each : plan.groups) {
        each.features.write_every = milliseconds(400);
        each.features.snapshot_every = one_of(dice, {0U, 3U});
        each.features.raise_every = milliseconds(500);
        each.features.heals = true;
    }
    return plan;
}

class scenario {
public:
    explicit scenario(u64 seed, bool in_words)
        : dice_(seed), plan_(draw_plan(dice_, seed)), hosts_(plan_, {}, in_words) {
        for (u64 id = 1; id <= plan_.common.voters; ++id) {
            all_.push_back({id});
            if ((plan_.older_hosts >> id & 1) == 0) current_.push_back({id});
        }
        hosts_.tail_lines = ~std::size_t{0};
    }

    run_outcome run() {
        for (const auto step : {&scenario::found, &scenario::recover, &scenario::connect,
                                &scenario::restart_losers, &scenario::grow, &scenario::heal}) {
            if (hosts_.failure().empty()) (this->*step)();
        }
        return hosts_.report();
    }

private:
    hosted_group& group() { return *hosts_.groups().front(); }
    node_status status(node_id id) {
        return group().seat(id).up() ? group().seat(id).node().status() : node_status();
    }
    node_id any_of(const std::vector<node_id>& ids) { return ids[dice_.below(ids.size())]; }
    void fail(const std::string& why) { hosts_.host({1}).run().fail(why); }
    void await(const std::string& what, const std::vector<node_id>& ids, auto holds) {
        const auto all_hold = [&](hosted_group&) { return std::ranges::all_of(ids, holds); };
        if (!hosts_.run_until_all(seconds(60), all_hold)) fail("I-11 waits for " + what);
    }
    void kill(node_id id, duration down_for = sim_host::for_good) {
        if (hosts_.host(id).up())
            hosts_.host(id).kill(one_of(dice_, {death::process, death::power}), down_for);
    }

    // Runs `command(writer, host)` on the directory of a stopped host, and returns the cluster id.
    u64 rewrite(node_id id, auto command) {
        const sim_files files = hosts_.host(id).disk().files();
        recovery::stopped_host<sim_files> host{
            files, "data", {}, std::make_unique<hosting::offline_log<sim_files>>(files, "data")};
        REQUIRE(host.log->read());
        wal_options options;
        options.segment_bytes = plan_.segment_bytes;
        options.seed = dice_.next() | 1;
        recovery::group_writer<sim_files> writer(host, group().id(), options);
        writer.random = dice_.next();
        writer.unix_ns = hosts_.now().ns;
        const result<identity> written = command(writer, host);
        REQUIRE(written);
        return written->cluster;
    }

    void found() {
        hosts_.start();
        const auto deployment = [&](node_id id) {
            return hosts_.host(id).running().groups.resources().deployment.id;
        };
        await("the founding", all_,
              [&](node_id id) { return status(id).ready() && status(id).level > 1; });
        hosts_.run_for(seconds(3));
        await("one deployment id", current_,
              [&](node_id id) { return deployment(id) == deployment(current_[0]); });
        group().stop_clients();
        group().state().found_second_cluster({1});
    }

    void recover() {
        for (const node_id id : all_) kill(id);
        for (u64 left = dice_.between(1, 3); left != 0; --left) {
            hosts_.run_for(milliseconds(10));
            winner_ = any_of(current_);
            cluster_ = rewrite(winner_, [&](auto& writer, const auto& host) {
                const recovered_log log = *host.log->log_of(group().id());
                return writer.recover(
                    recovery::choose_state(log, host.store_of(log.self).read_all(), false),
                    [](u64, u64) { return true; });
            });
        }
        losers_ = all_;
        std::erase(losers_, winner_);
    }

    void check_losers_do_not_serve(const char* when) {
        for (int tick = 0; tick < 60; ++tick) {
            hosts_.run_for(milliseconds(100));
            for (const node_id id : losers_) {
                if (status(id).serving_reads || status(id).ready())
                    fail("I-24 host " + words(id) + " serves an outdated lineage " + when);
            }
        }
    }

    void connect() {
        for (const node_id id : all_) {
            hosts_.host(id).start();
            hosts_.run_for(drawn(dice_, {}, milliseconds(1500)));
            if (dice_.below(3) == 0) kill(id, drawn(dice_, {}, seconds(1)));
        }
        hosts_.run_for(seconds(8));
        check_losers_do_not_serve("beside the last recovery");
        for (const node_id id : losers_) {
            if (status(id).rival && status(id).rival_cluster != cluster_)
                fail("I-24 host " + words(id) + " names an outdated successor");
        }
        if (!status(winner_).ready()) fail("I-24 the last recovery does not serve");
    }

    void restart_losers() {
        kill(winner_);
        for (const node_id id : losers_) kill(id, {});
        check_losers_do_not_serve("after a restart");
        hosts_.host(winner_).start();
    }

    bool votes(node_id id) {
        const sim_replica* const leader = group().reported_leader();
        return leader != nullptr && status(id).ready() && status(id).cluster == cluster_ &&
               leader->newest_members().votes(id) && !leader->newest_members().joint;
    }
    void request_vote_for(node_id id) {
        sim_replica* const leader = group().reported_leader();
        if (leader == nullptr || leader->newest_members().votes(id)) return;
        membership_change& change = changes_.emplace_back();
        change.finish = [](operation&, error, byte_span) noexcept {};
        change.next = leader->newest_members();
        if (change.next.find(id) != nullptr) {
            core::set_role(change.next, id, member_role::voter);
        } else {
            change.next.members.push_back({id, member_role::learner, {}, 0, address_of_host(id)});
        }
        leader->node().change_members(change);
    }

    void grow() {
        for (const node_id id : losers_) {
            kill(id);
            rewrite(id,
                    [&](auto& writer, const auto& /*host*/) { return writer.rejoin(cluster_); });
            hosts_.host(id).start();
            await("host " + words(id) + " to rejoin", {id}, [&](node_id each) {
                request_vote_for(each);
                return votes(each);
            });
        }
    }

    // The application opens the group with its first members, which give the old cluster id.
    void heal() {
        const node_id wiped = any_of(current_);
        hosts_.run_for(seconds(3));
        hosts_.wipe(hosts_.host(wiped), ~u64{0});
        hosts_.run_for(drawn(dice_, {}, seconds(4)));
        if (dice_.below(2) == 0) kill(wiped, {});
        await("the healing of host " + words(wiped), all_, [&](node_id id) { return votes(id); });
    }

    prng dice_;
    hosts_plan plan_;
    std::deque<membership_change> changes_;
    host_cluster hosts_;
    std::vector<node_id> all_, current_, losers_;
    node_id winner_;
    u64 cluster_ = 0;
};

TEST_CASE("a group that is recovered on several hosts keeps one lineage, and heals afterwards") {
    set_assert_handler(tell_of_run);
    if (const u64 only = seed_choice::number_from("RAFTKIT_SEED", 0)) {
        const run_outcome ended = scenario(only, true).run();
        CHECK_MESSAGE(ended.ok, ended.tail << ended.why);
        return;
    }
    const seed_choice::seed_range seeds = seed_choice::seeds_from(1, 30);
    for (u64 seed = seeds.first; seed < seeds.first + seeds.count; ++seed) {
        const run_outcome ended = scenario(seed, false).run();
        if (!ended.ok) FAIL_CHECK("seed " << seed << ": " << ended.why);
    }
}

TEST_CASE("an idle group promotes a healed host although the round of its quorum check is lost") {
    CHECK(scenario(63'000'007, false).run().why == "");
}

TEST_CASE("a wiped host learns the deployment id from another follower") {
    for (const u64 seed : {35U, 101U}) CHECK(scenario(seed, false).run().why == "");
}

}  // namespace recovered_groups_test
