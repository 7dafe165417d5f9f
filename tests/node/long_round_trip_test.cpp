// Tests that catch-up, pipelined writes and follower reads use a link with a long round trip well,
// with default options. The nodes run in virtual time, joined by the simulator's limited links.

#include <doctest/doctest.h>

#include <algorithm>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include <raftkit/storage/memory_storage.hpp>
#include <raftkit/testing/sim/limited_link.hpp>
#include <raftkit/testing/sim/parcel.hpp>

#include <node/support/cluster.hpp>
#include <node/support/pattern_machine.hpp>

using namespace node_tests;

namespace {

constexpr duration round_trip = milliseconds(50);

struct distant_policies : test_policies {
    compaction::to_snapshot compaction{};
    // The throttle stays at its lowest rate, as it does beside a log whose fsyncs are slow.
    throttle::adaptive throttle{.log = {.rate = 0}};
};
struct pattern_host : memory_host<distant_policies, pattern_machine> {
    // Like the real log, this storage loads many entries as one run.
    static memory_storage make_log(const instant&) { return memory_storage(); }
    pattern_machine make_machine() const { return {state_bytes}; }
    u64 state_bytes = 0;
};

// A cluster in which every message crosses a link of `bytes_per_second` and `round_trip`.
class distant_cluster : public basic_cluster<pattern_host> {
public:
    distant_cluster(u64 count, u64 bytes_per_second)
        : basic_cluster(count), count_(count), limits_{bytes_per_second, round_trip / 2} {
        time_.run_until(now);
        for (u64 id = 1; id <= count; ++id) {
            recorder& sender = at(id).heard;
            sender.carry_message = [this, id](const envelope& mail) { carry(id, mail); };
            sender.carry_bulk = [this, id](const bulk_envelope& mail) { carry(id, mail); };
            sender.carry_note = [this, id](const core::note_envelope& mail) { carry(id, mail); };
        }
        after_tick = [this] { time_.run_until(now + tick_length); };
    }
    // Destroys the nodes first, because their transports call carry().
    ~distant_cluster() override {
        for (u64 id = 1; id <= count_; ++id) crash(id);
    }

    u64 dropped = 0;            // Messages that did not fit into the queue of their link.
    u64 queued_bytes_most = 0;  // The longest queue of any link.

private:
    inproc_transport& hub_side_of(u64 id) { return node(id).transport(); }

    void carry(u64 from, const core::note_envelope& mail) {
        core::note_envelope kept = mail;
        const auto keep = std::make_shared<buffer>(core::keep_bytes(kept.body));
        transmit(from, mail.peer, wire_lane::control, 64,
                 [this, from, kept, keep] { hub_side_of(from).send_note(kept); });
    }
    template <class Mail>
    void carry(u64 from, const Mail& mail) {
        const auto kept = std::make_shared<testing::parcel>(mail);
        transmit(from, mail.peer, lane_of(mail), kept->size(), [this, from, kept] {
            if (kept->letter() != nullptr) hub_side_of(from).send(*kept->letter());
            if (kept->bulk() != nullptr) hub_side_of(from).send(*kept->bulk());
        });
    }
    void transmit(u64 from, node_id to, wire_lane lane, u64 bytes, std::function<void()> send) {
        auto& link = links_.try_emplace({from, to.value}, time_, [](u64) {}).first->second;
        link.limits = limits_;
        auto deliver = [this, to, send = std::move(send)] {
            send();
            hub.wake(to);
        };
        testing::limited_link::callback<> owned(
            std::make_unique<decltype(deliver)>(std::move(deliver)));
        dropped += link.send(lane, {bytes, {}, false, std::move(owned)}) ? 0 : 1;
        queued_bytes_most = std::max(queued_bytes_most, link.queued_bytes());
    }

    u64 count_;
    testing::link_limits limits_;
    testing::scheduler time_{1};
    std::map<std::pair<u64, u64>, testing::limited_link> links_;
};

// Submits requests at a fixed rate, whether or not the earlier ones have completed.
template <class Request>
class steady_load {
public:
    steady_load(const instant& now, i64 per_second)
        : now_(now), next_at_(now), interval_(seconds(1) / per_second) {}

    // Calls `submit` for each request that is due, and measures those that have completed.
    void advance(auto&& submit) {
        for (; !waiting_.empty() && waiting_.front().done(); waiting_.pop_front()) {
            failed += waiting_.front().ok() ? 0 : 1;
            const duration latency = now_ - waiting_.front().submitted_at;
            total_latency_ = total_latency_ + latency;
            latency_most = std::max(latency_most, latency);
            ++completed;
        }
        for (; next_at_ <= now_; next_at_ = next_at_ + interval_) {
            waiting_.emplace_back().submitted_at = now_;
            submit(waiting_.back());
        }
    }
    duration mean_latency() const { return total_latency_ / completed; }

    i64 completed = 0, failed = 0;
    duration latency_most{};

private:
    struct timed : asked<Request> {
        instant submitted_at;
    };
    const instant& now_;
    instant next_at_;
    duration interval_, total_latency_{};
    std::deque<timed> waiting_;
};

double ratio(duration part, duration whole) { return double(part.ns) / double(whole.ns); }

// Node 1 leads alone and has compacted its log. Node 2 is a learner that has just started empty.
struct catch_up_pair : distant_cluster {
    catch_up_pair(u64 state_bytes, u64 bytes_per_second, u32 window_chunks = 0)
        : distant_cluster(2, bytes_per_second) {
        for (u64 id = 1; id <= 2; ++id) {
            at(id).options.bootstrap->members[1].role = member_role::learner;
            if (window_chunks != 0) at(id).options.snapshot_window_chunks = window_chunks;
        }
        at(1).state_bytes = state_bytes;
        REQUIRE(start(1));
        elect();
        save(1);
        REQUIRE(run_until([&] { return status(1).first > index_t{1}; }));
        REQUIRE(start(2));
        REQUIRE(run_until([&] { return status(2).installing; }));
    }
    ~catch_up_pair() override { crash(1); }

    // Runs until `enough()`, while `writes` proposes commands of 1 KB. Returns the time taken.
    duration write_until(auto&& enough) {
        const instant began = now;
        const auto propose = [&](proposal& next) {
            next.command = as_bytes(command);
            node(1).propose(next);
        };
        REQUIRE(run_until([&] { return writes->advance(propose), enough(); }, seconds(4)));
        return now - began;
    }
    bool installed() { return at(2).heard.restored != 0; }

    std::string command = std::string(1000, 'x');
    std::optional<steady_load<proposal>> writes;
};

}  // namespace

TEST_CASE("a distant follower gets its snapshot at the speed of the link, and then the log") {
    constexpr u64 state_bytes = 128'000'000, link_speed = 64'000'000;
    catch_up_pair pair(state_bytes, link_speed);
    pair.writes.emplace(pair.now, 15'000);
    const duration took = pair.write_until([&] { return pair.installed(); });
    CHECK(ratio(seconds(state_bytes / link_speed), took) >= 0.8);

    // The link carries four times the write rate, so the backlog takes about a third as long.
    const duration log_took = pair.write_until([&] { return pair.status(1).peers[0].lag < 1'000; });
    CHECK(log_took < took / 2);
    CHECK(pair.at(2).heard.restored == 1);
    CHECK(pair.writes->failed == 0);
    CHECK(pair.dropped == 0);
}

TEST_CASE("a snapshot transfer fills a thin link without flooding it") {
    constexpr u64 state_bytes = 30'000'000, link_speed = 1'250'000;
    catch_up_pair pair(state_bytes, link_speed);
    const instant began = pair.now;
    pair.run(seconds(5));  // The chunks that follow the offer have arrived by now.
    pair.queued_bytes_most = 0;
    REQUIRE(pair.run_until([&] { return pair.installed(); }, seconds(40)));
    CHECK(ratio(seconds(state_bytes / link_speed), pair.now - began) >= 0.9);
    CHECK(pair.queued_bytes_most <= 3 * snapshot_options{}.snapshot_chunk_bytes);
}

TEST_CASE("an explicit snapshot window does not adapt") {
    constexpr u64 chunk_bytes = snapshot_options{}.snapshot_chunk_bytes;
    catch_up_pair pair(32 * chunk_bytes, 0, 2);
    const instant began = pair.now;
    REQUIRE(pair.run_until([&] { return pair.installed(); }));
    CHECK(pair.now - began >= round_trip * 15);
    CHECK(pair.now - began <= round_trip * 17);
}

TEST_CASE("pipelined writes take one round trip, although they outnumber the window's messages") {
    std::optional<steady_load<proposal>> writes;
    distant_cluster c(3, 0);
    c.start_all();
    const u64 leader = c.elect();
    c.run(milliseconds(200));
    c.tick_length = microseconds(50);
    writes.emplace(c.now, 20'000);
    const auto propose = [&](proposal& next) {
        next.command = as_bytes("command");
        c.node(leader).propose(next);
    };
    REQUIRE(c.run_until([&] { return writes->advance(propose), writes->completed >= 4'000; }));
    CHECK(writes->failed == 0);
    // By Little's law, this is also the throughput as a fraction of in-flight / round-trip time.
    CHECK(ratio(round_trip, writes->mean_latency()) >= 0.95);
}

TEST_CASE("entries that pacing holds back are sent without a further proposal or reply") {
    std::deque<asked<proposal>> writes;
    distant_cluster c(3, 0);
    c.start_all();
    const u64 leader = c.elect();
    c.run(milliseconds(200));
    c.tick_length = microseconds(10);
    // Each count ends the burst at another point between two paced messages.
    for (const std::size_t count : {200U, 201U, 202U}) {
        writes.clear();
        REQUIRE(c.run_until([&] {
            writes.emplace_back().command = as_bytes("command");
            c.node(leader).propose(writes.back());
            return writes.size() == count;
        }));
        const duration limit = round_trip + milliseconds(1);
        REQUIRE(c.run_until([&] { return writes.back().done(); }, limit));
    }
}

TEST_CASE("frequent reads on a follower take two round trips") {
    std::optional<steady_load<any_member::read>> reads;
    distant_cluster c(3, 0);
    c.start_all();
    c.elect();
    c.run(milliseconds(200));
    c.tick_length = microseconds(250);
    const u64 follower = c.follower();
    reads.emplace(c.now, 500);
    const auto read = [&](any_member::read& next) { c.node(follower).read_anywhere(next); };
    REQUIRE(c.run_until([&] { return reads->advance(read), reads->completed >= 500; }));
    CHECK(reads->failed == 0);
    CHECK(ratio(reads->mean_latency(), round_trip) <= 2.1);
    CHECK(ratio(reads->latency_most, round_trip) <= 2.3);
}
