// Tests whole nodes with a monotonic clock, whose state machines take virtual time for a command.

#include <doctest/doctest.h>

#include <algorithm>
#include <deque>
#include <vector>

#include <node/support/batch_counter.hpp>
#include <node/support/keyed_cluster.hpp>

namespace slow_apply_test {

using namespace node_tests;
using detail::is_caused_by;
using detail::request_errors;
using keyed::client_keyed_increment;

instant* virtual_now = nullptr;  // The time of the running test's cluster.

struct slow_registers : testing::register_map {
    explicit slow_registers(const duration& each) : cost(&each) {}
    void apply(const command& entry, reply_sink& replies) {
        *virtual_now = *virtual_now + *cost;
        register_map::apply(entry, replies);
    }
    const duration* cost;
};
struct slow_batches : batch_counter {
    explicit slow_batches(const duration& each) : cost(&each) {}
    void apply(command_range batch, reply_sink& replies) {
        const u64 before = count();
        batch_counter::apply(batch, replies);
        *virtual_now = *virtual_now + *cost * static_cast<i64>(count() - before);
    }
    const duration* cost;
};

template <class Machine, class Inner>
struct slow_host : memory_host<> {
    Machine make_machine() const { return Machine(Inner(cost)); }
    duration cost;  // The time for one command.
};

// Three nodes share one clock, so a slow step of one node also delays the others.
template <class Machine, class Inner = Machine>
struct timed_cluster : basic_cluster<slow_host<Machine, Inner>> {
    using base = basic_cluster<slow_host<Machine, Inner>>;

    timed_cluster() : base(3) {
        virtual_now = &this->now;
        this->prepare = [](auto& each) {
            each.use_clocks({.monotonic = []() noexcept { return *virtual_now; },
                             .unix_ns = []() noexcept { return virtual_now->ns; }});
        };
        this->start_all();
        lead = this->elect();
        other = this->follower();
        this->run(milliseconds(300));
    }
    ~timed_cluster() override {
        for (u64 id = 1; id <= 3; ++id) this->crash(id);
    }

    // Returns a new command, which sets a register that no other command uses.
    set_command& add(instant deadline = never) {
        set_command& added = commands.emplace_back(static_cast<u32>(commands.size()), 1);
        added.deadline = deadline;
        return added;
    }
    void submit(int count, instant deadline = never) {
        for (; count > 0; --count) this->node(lead).propose(add(deadline));
    }
    void wait_for_all() {
        REQUIRE(this->run_until([&] { return std::ranges::all_of(commands, &set_command::done); }));
    }
    // Submits `count` commands together, which must succeed.
    void execute_burst(int count) {
        submit(count);
        wait_for_all();
        REQUIRE(std::all_of(commands.end() - count, commands.end(),
                            [](const set_command& each) { return each.ok(); }));
    }
    // Lets the leader measure a cost of 10 ms for a command.
    void measure_slow_commands() {
        this->at(lead).cost = milliseconds(10);
        for (int each = 0; each < 5; ++each) execute_burst(1);
    }
    // Keeps the leader from applying new entries, which must first be durable on its own disk.
    void stall_leader_disk() { this->at(lead).disk.late = true; }
    void resume_leader_disk() {
        this->at(lead).disk.late = false;
        this->node(lead).storage().release();
    }

    std::deque<set_command> commands;
    u64 lead = 0, other = 0;
    duration longest_poll;

private:
    void poll_if_due(u64 id) override {
        const instant began = this->now;
        base::poll_if_due(id);
        longest_poll = std::max(longest_poll, this->now - began);
    }
};
using register_cluster = timed_cluster<slow_registers>;

// ---- the window of a follower, and the length of a step

TEST_CASE_FIXTURE(register_cluster, "a slow follower restores a snapshot before its backlog") {
    at(other).cost = milliseconds(2);
    execute_burst(20);  // The follower measures the cost.
    run(milliseconds(50));
    execute_burst(2000);
    const index_t backlog_end = status(lead).commit;
    REQUIRE(run_until([&] { return status(other).commit == backlog_end; }));
    cut_off(other);
    execute_burst(50);
    save(lead);
    REQUIRE(run_until([&] { return status(lead).first > backlog_end.next(); }));
    SUBCASE("the backlog is in memory") {}
    SUBCASE("the backlog is read from the disk") {
        at(other).disk.hard.commit_hint = backlog_end;
        at(other).disk.loads = 0;
        REQUIRE(start(other));
        REQUIRE(run_until([&] { return status(other).applied.value > 300; }));
        REQUIRE(at(other).disk.loads != 0);
    }
    REQUIRE(status(other).applied.value < 500);  // The rest would take three seconds.
    cut_off(other, false);
    CHECK(run_until([&] { return at(other).heard.restored != 0; }, milliseconds(700)));
    CHECK(run_until([&] { return values(other) == values(lead); }, milliseconds(100)));
}

TEST_CASE("writes continue if the quorum needs a slow follower whose memory is full") {
    gated_cluster c(3, [](node_options& each) {
        each.message_bytes_max = each.snapshot_chunk_bytes = 64U << 10;
        each.inflight_bytes_max = each.tail_resident_bytes = 512U << 10;
        each.tail_bytes_max = 1U << 20;
    });
    c.start_all();
    const u64 lead = c.elect(), slow = c.follower();
    std::deque<set_command> commands;
    const auto write_4_megabytes = [&] {
        for (int each = 0; each < 100; ++each) {
            c.node(lead).propose(commands.emplace_back(u32(commands.size()), 1, 40'000));
            REQUIRE(c.run_until([&] { return commands.back().ok(); }, seconds(2)));
            REQUIRE(c.status(slow).tail_bytes < 2U << 20);
        }
    };
    c.at(slow).gate.closed = true;
    write_4_megabytes();
    c.run(seconds(3));
    // The follower drops entries while the quorum does not need it.
    REQUIRE(c.status(slow).last.value < 50);
    c.cut_off(6 - lead - slow);
    write_4_megabytes();
    c.at(slow).gate.open();
    CHECK(c.run_until([&] { return c.values(slow) == c.values(lead); }));
}

// Returns the longest poll() of any node in milliseconds, for 512 commands of 2 ms. They follow
// `cheap_bursts` bursts of commands that take no time, and then `pause`.
template <class Machine>
i64 longest_poll_ms(int cheap_bursts, duration pause) {
    timed_cluster<Machine> c;
    for (; cheap_bursts > 0; --cheap_bursts) c.execute_burst(512);
    c.run(pause);
    const term_t term = c.status(c.lead).term;
    for (u64 id = 1; id <= 3; ++id) c.at(id).cost = milliseconds(2);
    c.execute_burst(512);
    REQUIRE(c.run_until([&] { return c.status(c.other).applied == c.status(c.lead).applied; }));
    CHECK(c.status(c.lead).term == term);
    return c.longest_poll.ns / 1'000'000;
}

TEST_CASE("slow commands block the event loop for little more than apply_slice") {
    CHECK(longest_poll_ms<slow_registers>(0, {}) <= 10);
    CHECK(longest_poll_ms<slow_registers>(2, milliseconds(200)) <= 10);
    // Without a pause, the first batch has the size that suited the cheap commands, at most 32.
    CHECK(longest_poll_ms<slow_registers>(2, {}) <= 32 * 2 + 10);
}

TEST_CASE("a batch state machine gets slow commands in batches of a few times apply_slice") {
    CHECK(longest_poll_ms<slow_batches>(0, {}) <= 40);
    CHECK(longest_poll_ms<slow_batches>(2, milliseconds(200)) <= 40);
}

TEST_CASE_FIXTURE(register_cluster, "after a long step, a leader sends a commit before applying") {
    // Executes a command, and returns whether its commit was sent before the leader applied it.
    const auto announces_first = [&] {
        const index_t entry = status(lead).last.next();
        const std::size_t registers = values(lead).size();
        u64 early_messages = 0;
        at(lead).heard.carry_message = [&](const envelope& mail) {
            const auto* append = std::get_if<append_request>(&mail.body);
            early_messages +=
                append != nullptr && append->commit >= entry && values(lead).size() == registers;
            node(lead).transport().inproc_transport::send(mail);
        };
        execute_burst(1);
        at(lead).heard.carry_message = nullptr;
        return early_messages == 2;
    };
    at(lead).cost = milliseconds(1);
    execute_burst(1);
    CHECK_FALSE(announces_first());
    at(lead).cost = milliseconds(10);
    execute_burst(1);
    CHECK(announces_first());
}

// ---- the load in the status

TEST_CASE_FIXTURE(register_cluster, "a leader reports its backlog, which a stale read overtakes") {
    measure_slow_commands();
    CHECK(status(lead).load.limited_by == node_load::bottleneck::none);
    submit(100);
    run(milliseconds(50));
    CHECK((status(lead).ready() && status(lead).load.limited_by == node_load::bottleneck::apply));
    asked<operation> stale, confirmed;
    node(lead).read(confirmed);
    node(lead).read_stale(stale);
    run(milliseconds(30));
    CHECK((stale.ok() && !confirmed.done()));
    REQUIRE(run_until([&] { return confirmed.ok(); }));
    wait_for_all();
    CHECK(status(lead).load.limited_by == node_load::bottleneck::none);
}

TEST_CASE_FIXTURE(register_cluster, "a node counts the rejections that its clients report") {
    measure_slow_commands();
    submit(100);
    run(milliseconds(50));
    CHECK_FALSE(status(lead).load.overloaded);
    node(lead).inbox().add_rejections(3);
    node(lead).inbox().add_rejections(4);
    run(milliseconds(50));
    CHECK(status(lead).load.rejected_commands == 7);
    CHECK(status(lead).load.overloaded);
}

// ---- commands that wait for a better prediction

// The leader still expects 10 ms for a command, although commands now take no time. It has appended
// the part of a burst that would fit into one second, and holds the rest.
struct held_burst : register_cluster {
    held_burst() {
        measure_slow_commands();
        at(lead).cost = {};
        stall_leader_disk();
        submit(150, now + seconds(1));
        run(milliseconds(5));
        last_appended = status(lead).last;
        REQUIRE(last_appended.value - status(lead).applied.value < 100);
        REQUIRE_FALSE(commands.back().done());
    }
    set_command& submit_one(instant deadline = never) {
        submit(1, deadline);
        return commands.back();
    }
    // Uses the form of propose() that borrows the command only during the call.
    set_command& propose_span(instant deadline = never) {
        set_command& added = add(deadline);
        node(lead).propose(byte_span(added.bytes), added);
        std::ranges::fill(added.bytes, std::byte{0xff});
        return added;
    }
    void check_outcomes() {
        for (u32 key = 0; key < commands.size(); ++key) {
            CAPTURE(key);
            CHECK(commands[key].ends == 1);
            if (commands[key].how.code != errc::outcome_unknown)
                CHECK(values(lead).contains(key) == commands[key].ok());
        }
    }

    index_t last_appended;
};

TEST_CASE_FIXTURE(held_burst, "held commands succeed in order once the prediction has improved") {
    propose_span();
    submit_one();
    run(milliseconds(5));
    propose_span(now + seconds(1));
    CHECK(status(lead).last == last_appended);
    resume_leader_disk();
    wait_for_all();
    u64 previous = 0;
    for (const set_command& each : commands) {
        REQUIRE(each.ok());
        const u64 executed_at = load_le<u64>(as_bytes(each.reply).data());
        CHECK(std::exchange(previous, executed_at) < executed_at);
    }
    check_outcomes();
    CHECK(status(lead).load.rejected_commands == 0);
}

TEST_CASE_FIXTURE(held_burst, "a held command that expires or is cancelled fails with busy") {
    errc cause = errc::timed_out;
    SUBCASE("expiry") {}
    SUBCASE("cancellation") { cause = errc::cancelled; }
    // Held commands are submitted again every 2 ms, and one deadline falls between those times.
    std::vector<set_command*> failing;
    for (const i64 timeout_ms : {20, 21}) {
        const instant deadline = cause == errc::timed_out ? now + milliseconds(timeout_ms) : never;
        failing.push_back(&propose_span(deadline));
        failing.push_back(&submit_one(deadline));
    }
    run(milliseconds(10));
    for (set_command* each : failing) {
        CHECK_FALSE(each->done());
        if (cause == errc::cancelled) node(lead).cancel(*each);
        run(tick_length);
    }
    run(milliseconds(10));
    for (const set_command* each : failing)
        CHECK((each->how.code == errc::busy && each->how.detail == u64(cause)));
    const set_command& successor = submit_one();
    resume_leader_disk();
    wait_for_all();
    CHECK(successor.ok());
    check_outcomes();
}

TEST_CASE_FIXTURE(held_burst, "held commands fail when the node closes or loses its leadership") {
    const set_command &submitted = commands.back(), &borrowed = propose_span();
    asked<leadership_transfer> transfer;
    errc expected = errc::stopped;
    SUBCASE("the node closes") { node(lead).close(now + seconds(1)); }
    SUBCASE("the node closes, and waits for a successor") {
        cut_off(lead);
        node(lead).close(now + seconds(1));
    }
    SUBCASE("another node leads") {
        expected = errc::not_leader;
        transfer.to = {other};
        node(lead).transfer(transfer);
    }
    run(milliseconds(30));
    CHECK(submitted.how.code == expected);
    CHECK(borrowed.how.code == expected);
    cut_off(lead, false);
    resume_leader_disk();
    wait_for_all();
    REQUIRE(run_until([&] { return leader() != 0 && leader() != lead; }));
    lead = leader();
    execute_burst(1);
    check_outcomes();
}

// ---- sessions

using small_table = exactly_once<slow_registers, once::bounds{.table_bytes = 8192}>;

struct session_cluster : timed_cluster<small_table, slow_registers> {
    session_cluster() {
        node(lead).propose_once(add());  // This makes the cluster enable request ids.
        wait_for_all();
        REQUIRE(status(lead).keyed);
    }
    client_keyed_increment& send(std::string_view session, u64 number, u64 answered = 1,
                                 instant deadline = never) {
        client_keyed_increment& added = requests.emplace_back();
        added.key = {session, number, answered, node(lead).machine().latest_until(), true};
        added.deadline = deadline;
        node(lead).propose_once(added);
        return added;
    }
    error wait_for(const client_keyed_increment& request) {
        REQUIRE(run_until([&] { return request.done(); }));
        return request.how;
    }

    std::deque<client_keyed_increment> requests;
};

TEST_CASE_FIXTURE(session_cluster,
                  "the successors of a request rejected for overload are not logged") {
    measure_slow_commands();
    submit(100);
    run(milliseconds(200));
    const index_t last = status(lead).last;
    const error why = wait_for(send("client", 1, 1, now + milliseconds(100)));
    REQUIRE(is_caused_by(why, request_errors.overloaded));
    for (const u64 number : {2U, 3U})
        CHECK(is_caused_by(wait_for(send("client", number)), request_errors.previous_pending));
    CHECK(status(lead).last == last);

    const u64 before = values(lead).at(1);
    u64 first = 1;
    SUBCASE("the client retries the requests") {}
    SUBCASE("the client gives them up") { first = 4; }
    for (u64 number = first; number <= 5; ++number) send("client", number, first);
    CHECK_FALSE(wait_for(requests.back()));
    CHECK(values(lead).at(1) - before == 6 - first);
}

TEST_CASE_FIXTURE(session_cluster, "a node counts the requests that a full session table rejects") {
    CHECK(is_caused_by(wait_for(send("gap", 2)), request_errors.previous_pending));
    CHECK(status(lead).load.session_table_rejections == 0);
    std::deque<std::string> sessions;
    for (int each = 0; each < 100; ++each) send(sessions.emplace_back(std::to_string(each)), 1);
    REQUIRE(is_caused_by(wait_for(requests.back()), request_errors.table_full));
    const auto rejected = std::ranges::count_if(requests, [](const auto& each) {
        return is_caused_by(each.how, request_errors.table_full);
    });
    CHECK(rejected < 100);
    CHECK(status(lead).load.session_table_rejections == static_cast<u64>(rejected));
    CHECK(status(lead).load.rejected_commands == 0);
}

}  // namespace slow_apply_test
