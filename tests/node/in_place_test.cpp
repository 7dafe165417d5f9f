// A machine that is overwritten while it restores (in_place_machine): from its first chunk to its
// commit nobody applies, captures or reads.

#include <doctest/doctest.h>

#include <node/support/cluster.hpp>

using namespace node_tests;

namespace {

// What the machine is, and what happened to it that must not.
struct plain_state {
    std::vector<u64> values;
    bool half = false, fails = false, refuses = false, jams = false;
    u64 broken = 0, restores = 0;
};

// Appends numbers. Its restore begins by forgetting everything.
class overwritten {
public:
    static constexpr bool restores_in_place = true;
    explicit overwritten(plain_state& state) : state_(&state) {}

    result<void> apply(const command& c, reply_sink&) {
        state_->broken += state_->half;
        if (state_->jams) return error{errc::io, 0, "overwritten"};
        state_->values.push_back(load_le<u64>(c.body.data()));
        return {};
    }
    struct image {
        std::vector<u64> values;
        std::size_t at = 0;
        result<image_step> next(std::span<std::byte> room) {
            u32 bytes = 0;
            for (; at < values.size() && bytes + 8 <= room.size(); ++at, bytes += 8)
                store_le(room.data() + bytes, values[at]);
            const bool end = at == values.size();
            return image_step{bytes, end, end};
        }
    };
    result<image> capture() {
        state_->broken += state_->half;
        return image{state_->values};
    }
    struct writer {
        plain_state* to;
        result<void> write(const chunk& part) {
            if (to->fails && !to->values.empty()) return error{errc::corrupt, 0, "overwritten"};
            for (std::size_t at = 0; at < part.bytes.size(); at += 8)
                to->values.push_back(load_le<u64>(part.bytes.bytes().data() + at));
            return {};
        }
        void commit() noexcept { to->half = false; }
    };
    result<writer> restore(const snapshot_meta&) {
        state_->half = true;
        state_->values.clear();
        ++state_->restores;
        if (state_->refuses) return error{errc::no_space, 0, "overwritten"};
        return writer{state_};
    }

private:
    plain_state* state_;
};
static_assert(in_place_machine<overwritten> && state_machine<overwritten>);

struct overwritten_host : memory_host<> {
    overwritten make_machine() {
        state = {};
        return overwritten(state);
    }
    plain_state state;
};

struct trio : basic_cluster<overwritten_host> {
    trio() : basic_cluster(3, [](node_options& each) { each.snapshot_chunk_bytes = 4096; }) {
        checks_order = false;
    }
    // `slow`: one event a poll, so that a restore lasts.
    void start(u64 id, bool slow = false) {
        at(id).options.events_per_poll = slow ? 1 : node_options().events_per_poll;
        REQUIRE(bool(basic_cluster::start(id)));
    }
    void write(u32 count) {
        for (u32 i = 0; i < count; ++i) REQUIRE(set(i, i).code == errc::ok);
    }
    // The first follower is away until only a snapshot helps; it comes back slowly.
    u64 far_behind() {
        for (u64 id = 1; id <= 3; ++id) start(id);
        elect();
        write(5);
        const u64 away = leader() % 3 + 1;
        at(away).up.reset();
        set_many(1500);  // more than two chunks a step
        save(leader());
        start(away, true);
        return away;
    }
    // Its restore fails, and will fail again.
    u64 without_machine() {
        const u64 slow = far_behind();
        at(slow).state.fails = true;
        REQUIRE(run_until([&] { return at(slow).up->status().phase == node_phase::failed; }));
        return slow;
    }
    // A start that heals: it has what the leader has, and nothing was read out of order.
    void restarts_like(u64 id, u64 led) {
        start(id);
        REQUIRE(run_until([&] { return leader() == led; }));
        CHECK(run_until([&] { return at(id).state.values == at(led).state.values; }));
        CHECK(at(id).state.broken == 0);
    }
};

}  // namespace

TEST_CASE("a machine that is restored in place is paused from the first chunk to the commit") {
    trio c;
    const u64 slow = c.far_behind();
    plain_state& state = c.at(slow).state;
    std::vector<std::unique_ptr<asked<operation>>> reads;
    u64 seen_half = 0, waited = 0, ended_before = 0;
    bool half_before = false;
    REQUIRE(c.run_until([&] {
        u64 ended = 0;
        for (const auto& each : reads) ended += each->ends != 0;
        seen_half += state.half;
        // Half before this poll and after it: whatever ended in it saw half a state.
        if (state.half && half_before) {
            state.broken += ended - ended_before;
            waited = std::max(waited, reads.size() - ended);
        }
        half_before = state.half;
        ended_before = ended;
        const bool asks = c.at(slow).up->status().phase == node_phase::serving;
        if (asks && reads.size() - ended < 3) {
            reads.push_back(std::make_unique<asked<operation>>());
            c.at(slow).up->read_stale(*reads.back());
        }
        return c.at(slow).heard.restored >= 1;
    }));
    CHECK(seen_half > 0);
    CHECK(waited > 0);
    CHECK(state.restores == 1);
    CHECK(c.run_until([&] { return c.at(slow).state.values == c.at(c.leader()).state.values; }));
    CHECK(c.run_until([&] {
        return std::all_of(reads.begin(), reads.end(), [](const auto& each) { return each->ok(); });
    }));
    CHECK(state.broken == 0);
    c.write(3);
    CHECK(c.run_until([&] { return c.at(slow).state.values == c.at(c.leader()).state.values; }));
    CHECK(state.broken == 0);
}

TEST_CASE("a member that cannot restore a snapshot fetches it more and more seldom") {
    trio c;
    trio::simulated_node& one = c.at(c.far_behind());
    one.state.fails = true;
    c.run(seconds(60));
    CHECK(one.state.restores >= 4);
    CHECK(one.state.restores <= 9);
    CHECK(one.up->status().install_failure.code == errc::corrupt);
}

TEST_CASE("a restore in place that fails leaves the node failed until another install") {
    for (const bool at_once : {false, true}) {
        CAPTURE(at_once);
        trio c;
        const u64 slow = c.far_behind();
        trio::simulated_node& one = c.at(slow);
        (at_once ? one.state.refuses : one.state.fails) = true;
        std::vector<std::unique_ptr<asked<operation>>> early;
        const auto failed = [&] { return one.up->status().phase == node_phase::failed; };
        REQUIRE(c.run_until([&] {
            if (one.up->status().phase == node_phase::serving) {
                early.push_back(std::make_unique<asked<operation>>());
                one.up->read_stale(*early.back());
            }
            return failed();
        }));
        const index_t applied = one.up->status().applied;
        const u64 elections = one.up->status().elections, tried = one.state.restores;
        REQUIRE(c.run_until([&] {  // it is offered again and again
            CHECK(failed());
            return one.state.restores >= tried + 3;
        }));
        const auto& answers = c.at(c.leader()).heard.answers;
        CHECK(std::count(answers.begin(), answers.end(), install_status::restore_failed) >= 2);
        CHECK_FALSE(one.heard.was_stopped);
        CHECK(one.up->status().applied == applied);
        CHECK(one.heard.restored == 0);
        // What waited for the machine was told; what comes now is refused; nobody captures.
        u64 told = 0;
        for (const auto& each : early) {
            CHECK(each->ends == 1);
            if (!each->how) continue;
            CHECK(each->how.code == errc::restore_failed);
            ++told;
        }
        if (!at_once) CHECK(told > 0);
        asked<operation> late;
        one.up->read_stale(late);
        asked<snapshot_ticket> save;
        one.up->snapshot_now(save);
        c.run_until([&] { return late.done() && save.done(); });
        CHECK(late.how.code == errc::not_started);
        CHECK(save.how.code == errc::not_started);
        CHECK(one.up->status().elections == elections);

        one.state.fails = one.state.refuses = false;
        CHECK(c.run_until([&] { return one.state.values == c.at(c.leader()).state.values; }));
        CHECK(c.run_until([&] { return one.up->status().phase == node_phase::serving; }));
        CHECK(one.heard.restored == 1);
        c.write(3);
        CHECK(c.run_until([&] { return one.state.values == c.at(c.leader()).state.values; }));
        asked<operation> again;
        one.up->read_stale(again);
        CHECK(c.run_until([&] { return again.done(); }));
        CHECK(again.ok());
        CHECK(one.state.broken == 0);
    }
}

TEST_CASE("a node without a machine votes but does not campaign, and a restart heals it") {
    trio c;
    const u64 slow = c.without_machine();
    trio::simulated_node& one = c.at(slow);
    const u64 led = c.leader(), other = 6 - slow - led;
    const u64 elections = one.up->status().elections;
    c.at(other).up.reset();
    c.at(led).up.reset();
    c.run(seconds(10));
    CHECK(one.up->status().elections == elections);
    c.start(led);
    // By its vote; without its log nothing is committed.
    REQUIRE(c.run_until([&] { return c.at(led).up->status().role == role_kind::leader; }));
    CHECK(one.up->status().phase == node_phase::failed);
    c.restarts_like(slow, led);
}

TEST_CASE("a node without a machine gets another one when its log goes on under a new leader") {
    trio c;
    const u64 slow = c.without_machine();
    trio::simulated_node& one = c.at(slow);
    const u64 led = c.leader(), other = 6 - slow - led;
    c.at(led).up.reset();  // the other has its whole log, and offers nothing by itself
    const index_t before = one.up->status().commit;
    REQUIRE(c.run_until([&] { return one.up->status().commit > before; }));
    CHECK(one.up->status().phase == node_phase::failed);
    one.state.fails = false;
    CHECK(c.run_until([&] { return one.up->status().phase == node_phase::serving; }));
    CHECK(c.run_until([&] { return one.state.values == c.at(other).state.values; }));
    CHECK_FALSE(one.heard.was_stopped);
    CHECK(one.state.broken == 0);
}

TEST_CASE("a machine that fails to apply stops its node, and a restart applies it again") {
    trio c;
    for (u64 id = 1; id <= 3; ++id) c.start(id);
    REQUIRE(c.run_until([&] { return c.leader() != 0; }));
    c.write(5);
    const u64 led = c.leader(), bad = led % 3 + 1;
    c.at(bad).state.jams = true;
    c.write(3);
    REQUIRE(c.run_until([&] { return c.at(bad).heard.was_stopped; }));
    CHECK(c.at(bad).heard.stop_cause.code == errc::io);
    asked<operation> late;
    c.at(bad).up->read_stale(late);
    c.run_until([&] { return late.done(); });
    CHECK(late.how.code == errc::stopped);
    c.write(1);  // the others go on
    c.restarts_like(bad, led);
}
