// Checks that simulation() passes correct state machines and names the bug in each incorrect one.
// The bugs are selected at run time, so all runs share one node type and this file compiles
// quickly.

#include <raftkit/testing/simulation.hpp>

#include <doctest/doctest.h>

#include <unistd.h>
#include <cstring>
#include <ctime>
#include <filesystem>
#include <fstream>
#include <set>
#include <sstream>
#include <unordered_map>

#include <raftkit/exactly_once.hpp>
#include <raftkit/testing/machine/register_map.hpp>

namespace {

using namespace raftkit;
using testing::simulated_host;
using testing::simulation;
using testing::simulation_options;
using testing::simulation_report;
namespace use = testing::use;

enum class flaw : u8 {
    none,
    clock,
    global,
    address,
    omits_counter,
    omits_item,
    merges,
    unreadable,
    unwritable,
    inert,
    overfull,
    log_unsynced,
    store_unsynced,
    deaf,
    no_chunks,
    restless,
    index_ahead,
    forgets_log,
    forgets_vote,
    ignores_returning_member
};

struct table {
    struct copy {
        std::string text;
        flaw wrong = flaw::none;
    };
    flaw wrong = flaw::none;
    std::unordered_map<std::string, u64> items{};
    u64 counter = 0;

    std::string apply(std::string_view text, const command& entry) {
        static u64 global = 0;
        if (wrong == flaw::inert) return "unknown command";
        auto value = static_cast<u64>(entry.unix_ns);
        if (wrong == flaw::clock) value = static_cast<u64>(std::time(nullptr));
        if (wrong == flaw::global) value = ++global;
        if (wrong == flaw::address) value = reinterpret_cast<std::uintptr_t>(this);
        if (items.erase(std::string(text)) == 0) items.emplace(text, value);
        return std::to_string(++counter);
    }
    copy snapshot() const {
        std::string text = std::to_string(wrong == flaw::omits_counter ? 0 : counter);
        for (const auto& [key, value] : items) text += " " + key + " " + std::to_string(value);
        return {text, wrong};
    }
    void restore(copy&& from) {
        if (wrong != flaw::merges) items.clear();
        std::istringstream in(from.text);
        in >> counter;
        for (std::string key; in >> key;) in >> items[key];
        if (wrong == flaw::omits_item && !items.empty()) items.erase(items.begin());
    }
    static result<void> write(const copy& from, byte_sink& into) {
        if (from.wrong == flaw::unwritable) return error{errc::io, 0, "the table is stuck"};
        into.write(from.wrong == flaw::unreadable ? "?" : from.text);
        return {};
    }
    static result<copy> read(byte_source& from) {
        const std::string text(as_text(from.read(from.left())));
        if (text == "?") return error{errc::corrupt, 0, "this is no table"};
        return copy{text};
    }
};

struct wire : inproc_posting_transport {
    wire(inproc_hub& hub, flaw with) : inproc_posting_transport(hub), wrong(with) {}
    void send(const envelope& mail) noexcept {
        if (wrong != flaw::deaf && !dropped.contains(mail.peer))
            inproc_posting_transport::send(mail);
    }
    void members(const configuration& now) noexcept {
        for (u64 id = 1; id <= 3 && wrong == flaw::ignores_returning_member; ++id) {
            if (now.index && now.find({id}) == nullptr) dropped.insert({id});
        }
    }
    void send(const bulk_envelope& mail) noexcept {
        if (wrong != flaw::no_chunks) inproc_posting_transport::send(mail);
    }
    flaw wrong;
    std::set<node_id> dropped;
};

struct own_log : basic_wal<testing::sim_files, testing::sim_runner> {
    result<recovered_log> open(const identity& who, completion_port port) {
        result<recovered_log> found = basic_wal::open(who, port);
        if (found && wrong == flaw::forgets_vote) found->hard.voted_for = {};
        return found;
    }
    flaw wrong;
};

struct sleepless_trigger {
    bool restless = false;
    trigger_verdict due(const growth&, instant) noexcept { return {}; }
    instant wake_at(const growth&) const noexcept { return restless ? instant{} : never; }
};
static_assert(hears<testing::simulated::recording_observer<null_observer>, core::member_cared>);

struct counting_observer {
    u64* published = nullptr;
    void on(const snapshot_published&) const noexcept { ++*published; }
};
struct own_policies : default_policies {
    sleepless_trigger trigger;
    counting_observer observer;
};

simulation_options quiet(u32 faults = 4) {
    return {.faults = faults,
            .print = false,
            .wait_for_clock = false,
            .changes_membership = true,
            .jumps_wall_clocks = true};
}
std::string some_key(prng& dice) { return "key" + std::to_string(dice.below(16)); }

template <class Machine, class... More>
simulation_report simulate(u64 seed, flaw wrong, More... more) {
    inproc_hub hub;
    u64 published = 0;
    simulation_report report = simulation<Machine>(
        seed, more..., use::transport([&] { return wire(hub, wrong); }), use::policies([&] {
            return own_policies{{}, {wrong == flaw::restless}, {&published}};
        }),
        use::storage([&](simulated_host& host) {
            wal_options numbers;
            if (wrong == flaw::log_unsynced) numbers.sync = wal_sync::none_unsafe;
            if (wrong == flaw::store_unsynced) host.disk().lose_writes(1000, "snap");
            if (wrong == flaw::forgets_log) host.disk().wipe("log");
            return own_log{host.log(numbers), wrong};
        }));
    CHECK(published == report.snapshots + report.installs);
    return report;
}

simulation_report simulate_table(flaw wrong, u64 seed = 1,
                                 const simulation_options& options = quiet()) {
    const auto stamped = [&](const table& now) {
        return wrong != flaw::none || now.items.empty() || now.items.begin()->second > 1'000'000;
    };
    const auto small = [&](const table& now) {
        return wrong != flaw::overfull || now.items.size() < 5;
    };
    return simulate<table>(seed, wrong, some_key, options,
                           use::machine([&] { return table{wrong}; }),
                           use::invariant("stamped", stamped), use::invariant("small", small));
}

void check_report(const simulation_report& report, bool ok,
                  std::initializer_list<const char*> phrases) {
    INFO(report.text);
    CHECK(report.ok == ok);
    for (const std::string_view each : phrases)
        CHECK_MESSAGE(report.text.find(each) != std::string::npos, each);
}

// A durable state machine that applies batches. It keeps a counter in a file on the simulated disk
// and syncs it periodically.
class stored_count {
public:
    struct state {
        log_id at;
        u64 count = 0;
    };
    struct image {
        u64 count;
        result<image_step> next(std::span<std::byte> into) const {
            std::memcpy(into.data(), &count, sizeof count);
            return image_step{sizeof count, true, true};
        }
    };
    struct writer {
        stored_count* of;
        state next;
        result<void> write(const chunk& part) {
            if (!part.bytes.empty()) std::memcpy(&next.count, part.bytes.bytes().data(), 8);
            return {};
        }
        void commit() const noexcept { (void)of->store(of->now = next); }
    };

    stored_count(testing::sim_files files, flaw wrong) : files_(files), wrong_(wrong) {
        (void)files_.sync_directory(".");
        if (auto file = files_.open("count", {}))
            (void)files_.read_at(*file, 0, std::as_writable_bytes(std::span(&now, 1)));
        durable_ = now.at;
    }
    result<void> apply(command_range batch, reply_sink&) {
        const u64 before = now.count;
        for (const command each : batch) now = {each.at, now.count + 1};
        if (now.count / 8 == before / 8) return {};
        return store({now.at, wrong_ == flaw::index_ahead ? before : now.count});
    }
    result<image> capture() const { return image{now.count}; }
    result<writer> restore(const snapshot_meta& of) { return writer{this, {of.id.at}}; }
    log_id durable_index() const noexcept { return durable_; }

    state now;

private:
    result<void> store(const state& what) {
        const byte_span bytes[] = {std::as_bytes(std::span(&what, 1))};
        auto file = files_.open("next", {.write = true, .create = true});
        const bool stored = file && files_.write_at(*file, 0, bytes) && files_.sync_data(*file) &&
                            files_.rename("next", "count") && files_.sync_directory(".");
        if (!stored) return error{errc::io, 0, "the count was not stored"};
        durable_ = what.at;
        return {};
    }

    testing::sim_files files_;
    flaw wrong_;
    log_id durable_;
};

simulation_report simulate_stored_count(flaw wrong, u64 seed = 1) {
    return simulate<stored_count>(
        seed, wrong, some_key, quiet(),
        use::machine([&](simulated_host& host) { return stored_count(host.files(), wrong); }),
        use::view([](const stored_count& of) { return std::to_string(of.now.count); }));
}

// Gives stored_count the simple interface.
struct simple_stored_count {
    void apply(std::string_view, const command& entry) { store({entry.at, file.now.count + 1}); }
    std::string snapshot() const {
        return std::string(as_text(std::as_bytes(std::span(&file.now, 1))));
    }
    void restore(std::string&& saved) {
        stored_count::state restored;
        std::memcpy(static_cast<void*>(&restored), saved.data(), sizeof restored);
        store(restored);
    }
    log_id durable_index() const noexcept { return file.durable_index(); }
    void store(const stored_count::state& next) { stored_count::writer{&file, next}.commit(); }

    stored_count file;
};

template <bool NeedsTime>
struct dated : testing::register_map {
    static constexpr bool needs_time = NeedsTime;
    bool undated = false;

    void apply(const command& entry, reply_sink& replies) noexcept {
        undated = undated || entry.unix_ns == 0;
        register_map::apply(entry, replies);
    }
};

std::vector<std::byte> some_addition(prng& dice) {
    return testing::register_command(testing::register_op::add, u32(dice.below(9)), 1);
}

template <class Machine>
simulation_report simulate_dated(const simulation_options& options = quiet(0)) {
    return simulate<Machine>(
        1, flaw::none, some_addition, options,
        use::invariant("dated", [](const Machine& now) { return !now.undated; }));
}

struct padded {
    char small;
    u64 large;
    bool operator==(const padded&) const = default;
};
struct incomparable {
    char small;
    u64 large;
};
template <class Reply>
struct replying {
    Reply apply(std::string_view) { return {}; }
    std::string snapshot() const { return {}; }
    void restore(std::string&&) {}
};

// Fills the padding of each reply with bytes that differ from node to node.
template <class Reply>
struct dirty_tickets {
    u64 last = 0;
    Reply apply(std::string_view) {
        static unsigned char garbage = 0;
        Reply made;
        std::memset(static_cast<void*>(&made), ++garbage, sizeof made);
        made.small = 1;
        made.large = ++last;
        return made;
    }
    std::string snapshot() const { return std::to_string(last); }
    void restore(std::string&& saved) { last = std::stoul(saved); }
    u64 digest() const noexcept { return last; }
};
struct with_union {
    union {
        char small;
        u16 other;
    };
    u64 large;
};

// Optionally lowers the index in every ReadIndex reply, so that followers serve reads too early.
struct read_index_transport : inproc_transport {
    void send_note(core::note_envelope mail) noexcept {
        auto* reply = std::get_if<core::read_tell>(&mail.body);
        if (lowers_index && reply != nullptr && reply->index) reply->index = {1};
        inproc_transport::send_note(mail);
    }
    bool lowers_index = false;
};

template <class Machine, class... More>
simulation_report simulate_with_extensions(u64 seed, bool lowers_index, More... more) {
    inproc_hub hub;
    return simulation<Machine>(seed, more..., use::transport([&] {
                                   return read_index_transport{inproc_transport(hub), lowers_index};
                               }));
}

// Tracks the number of voters, but leaves that number out of its snapshots.
struct forgetful_voter_count : testing::register_map {
    void on_membership(log_id, const configuration& now) {
        lowest = std::min<std::size_t>(lowest, now.members.size());
    }
    std::size_t lowest = 3;
};

// Records the largest step backwards between the timestamps of two commands.
struct timestamp_watcher : dated<true> {
    void apply(const command& entry, reply_sink& replies) noexcept {
        went_back = went_back || entry.unix_ns < latest - minutes(24 * 60).ns;
        latest = entry.unix_ns;
        dated::apply(entry, replies);
    }
    i64 latest = 0;
    bool went_back = false;
};

// A file for a timeline, which is deleted at the end of the test.
struct timeline_file {
    ~timeline_file() { std::remove(path.c_str()); }
    std::string read() const { return (std::ostringstream() << std::ifstream(path).rdbuf()).str(); }

    std::string path = (std::filesystem::temp_directory_path() /
                        ("raftkit_timeline_" + std::to_string(::getpid()) + ".html"))
                           .string();
};

}  // namespace

TEST_CASE("a correct state machine passes although its snapshots use hash table order") {
    for (const u32 nodes : {3U, 4U, 5U}) {
        simulation_options options = quiet(12);
        options.nodes = nodes;
        check_report(simulate_table(flaw::none, nodes, options), true, {"Not checked: the order"});
    }
}

TEST_CASE("even the shortest run has every kind of fault") {
    const simulation_report report = simulate_table(flaw::none, 1, quiet(0));
    check_report(report, true, {"seed 1: passed"});
    CHECK(report.commands >= 200);
    CHECK(std::min({report.power_cuts, report.restarts, report.partitions, report.snapshots,
                    report.installs, report.reads, report.clock_jumps}) > 0);
    CHECK(report.membership_changes == 6);
}

TEST_CASE("the seed determines the run") {
    const u64 fingerprint = simulate_table(flaw::none, 7).fingerprint;
    CHECK(simulate_table(flaw::none, 7).fingerprint == fingerprint);
    CHECK(simulate_table(flaw::none, 8).fingerprint != fingerprint);
    CHECK(simulate_table(flaw::merges, 7).text == simulate_table(flaw::merges, 7).text);
}

TEST_CASE("a nondeterministic apply() is detected") {
    simulation_options options = quiet();
    options.wait_for_clock = true;
    for (const flaw each : {flaw::clock, flaw::global, flaw::address}) {
        check_report(simulate_table(each, 3, options), false,
                     {"The states after command \"key", "(applied the whole log)",
                      "Hint: apply() must depend", "run seed 3"});
    }
}

TEST_CASE("bugs in snapshot() and restore() get distinct hints") {
    check_report(simulate_table(flaw::omits_counter), false,
                 {"The replies to", "Hint: The snapshot must"});
    check_report(simulate_table(flaw::omits_item), false,
                 {"into a new state machine", "Hint: The snapshot must"});
    check_report(simulate_table(flaw::merges), false,
                 {"over an older state", "Hint: restore() must replace"});
    check_report(simulate_table(flaw::unreadable), false, {"is no table"});
    check_report(simulate_table(flaw::unwritable), false, {"to save a snapshot", "table is stuck"});
}

TEST_CASE("components that lose acknowledged data are detected") {
    check_report(simulate_table(flaw::forgets_log), false,
                 {"Acknowledged writes were lost", "command \"key"});
    check_report(simulate_table(flaw::forgets_vote), false, {"A vote was lost"});
    check_report(simulate_table(flaw::log_unsynced), false, {"loses power", "must sync"});
    check_report(simulate_table(flaw::store_unsynced), false, {"loses power", "must sync"});
}

TEST_CASE("a violated invariant is reported with the command that violated it") {
    check_report(simulate_table(flaw::overfull), false,
                 {"invariant \"small\"", "after command \"key"});
}

TEST_CASE("a run without progress or without any effect fails") {
    check_report(simulate_table(flaw::deaf), false, {"No progress", "no leader"});
    check_report(simulate_table(flaw::no_chunks), false, {"No progress", "to install a snapshot"});
    check_report(simulate_table(flaw::restless), false, {"Busy loop"});
    check_report(simulate_table(flaw::inert), false, {"The workload had no effect"});
}

TEST_CASE("invalid options are reported") {
    simulation_options options = quiet();
    options.node.command_bytes_max = 2;
    check_report(simulate_table(flaw::none, 1, options), false, {"too large"});
    options.node.heartbeat_interval = seconds(-1);
    check_report(simulate_table(flaw::none, 1, options), false, {"heartbeat_interval"});
    options.nodes = 0;
    check_report(simulate_table(flaw::none, 1, options), false, {"3 to 7"});
}

TEST_CASE("a state machine with digest() is compared by its digest") {
    const simulation_report report =
        simulate_with_extensions<testing::register_map>(1, false, some_addition, quiet());
    check_report(report, true, {});
    CHECK(report.text.find("Not checked") == std::string::npos);
}

TEST_CASE("commands carry a timestamp only if the state machine or the options request it") {
    check_report(simulate_dated<dated<true>>(), true, {});
    check_report(simulate_dated<dated<false>>(), false, {"\"dated\" does not hold"});
    simulation_options stamping = quiet(0);
    stamping.node.stamp_time = true;
    check_report(simulate_dated<dated<false>>(stamping), true, {});
}

TEST_CASE("a durable state machine must store its index atomically with its state") {
    check_report(simulate_stored_count(flaw::none), true, {});
    check_report(simulate_stored_count(flaw::index_ahead), false,
                 {"own files", "Hint: durable_index()"});
}

TEST_CASE("a simple state machine with durable_index() applies no command twice") {
    const auto open_file = [](simulated_host& host) {
        return simple_stored_count{stored_count(host.files(), flaw::none)};
    };
    for (u64 seed = 1; seed <= 3; ++seed) {
        check_report(simulate<simple_stored_count>(seed, flaw::none, some_key, quiet(),
                                                   use::machine(open_file)),
                     true, {});
    }
}

TEST_CASE("the padding of a reply is not compared") {
    using testing::simulated::reply_comparison;
    const std::string_view one = "a_______12345678";
    CHECK(reply_comparison<replying<padded>>::same(one, "a-------12345678"));
    CHECK(!reply_comparison<replying<padded>>::same(one, "b_______12345678"));
    CHECK(!reply_comparison<replying<u32>>::same("1234", "1235"));
    CHECK(reply_comparison<replying<incomparable>>::same(one, "a-------12345678"));
    CHECK(!reply_comparison<replying<incomparable>>::same(one, "b_______12345678"));
    CHECK(!reply_comparison<replying<with_union>>::possible);
}

TEST_CASE("a state machine in exactly_once is tested with retries, or the report says why not") {
    using tickets = exactly_once<dirty_tickets<incomparable>>;
    const simulation_report report = simulate_with_extensions<tickets>(1, false, some_key, quiet());
    check_report(report, true, {", retries "});
    CHECK(report.retries > 20);
    CHECK(report.text.find("Not checked: retries") == std::string::npos);
    // The transport that simulate() uses has no send_note(), so the cluster cannot enable
    // idempotent requests.
    check_report(simulate<tickets>(1, flaw::none, some_key, quiet(0)), true,
                 {"Not checked: retries, because no retry received a reply"});
    check_report(
        simulate<exactly_once<dirty_tickets<with_union>>>(1, flaw::none, some_key, quiet(0)), true,
        {"Not checked: retries, because the reply type may have padding"});
}

TEST_CASE("a retry that gets a different reply fails the simulation") {
    testing::simulated::shared in(1, quiet(),
                                  [](std::string_view, std::string_view) { return false; });
    testing::simulated::retrying_client client("a");
    client.start_request("pay", {}, in.dice);
    for (const char* reply : {"1", "1", "2"}) client.check_reply(1, reply, in.past, in.log);
    check_report(in.log.report(), false, {"A retry of the command \"pay\" got the reply \"2\""});
}

TEST_CASE("an applied entry must be the same on every node") {
    testing::simulated::shared in(1, quiet(), nullptr);
    in.past.entry({{1}}, {{{5}, {1}}, entry_kind::command, as_bytes("pay")});
    SUBCASE("changed") { in.past.entry({{2}}, {{{5}, {1}}, entry_kind::command, as_bytes("pax")}); }
    SUBCASE("lost") { in.past.entry({{2}}, {{{5}, {2}}, entry_kind::barrier, {}}); }
    check_report(in.log.report(), false, {"node 1 applied command \"pay\" (entry 5), but node 2"});
}

TEST_CASE("a stale read at a follower is detected") {
    using testing::register_map;
    const simulation_report report =
        simulate_with_extensions<register_map>(1, false, some_addition, quiet());
    check_report(report, true, {", reads "});
    CHECK(report.follower_reads > 50);
    CHECK(report.reads > report.follower_reads);
    check_report(simulate_with_extensions<register_map>(1, true, some_addition, quiet()), false,
                 {"A stale read: command", "served that read from its state at entry"});
    check_report(simulate_table(flaw::none), true, {"Not checked: reads at followers"});
}

TEST_CASE("bugs that only a membership change reveals are detected") {
    const auto simulate_voter_count = [](bool changes_membership) {
        simulation_options options = quiet();
        options.changes_membership = changes_membership;
        return simulate<forgetful_voter_count>(
            1, flaw::none, some_addition, options, use::view([](const forgetful_voter_count& of) {
                return std::to_string(of.lowest) + " " + std::to_string(of.digest());
            }));
    };
    check_report(simulate_voter_count(true), false, {"The states after", "restored the snapshot"});
    check_report(simulate_voter_count(false), true, {});
    check_report(simulate_table(flaw::ignores_returning_member), false,
                 {"No progress", "Failed step: remove the leader and add it again"});
}

TEST_CASE("a state machine that trusts the order of timestamps fails when a wall clock jumps") {
    const auto simulate_timestamps = [](bool jumps_wall_clocks) {
        simulation_options options = quiet();
        options.jumps_wall_clocks = jumps_wall_clocks;
        return simulate<timestamp_watcher>(
            1, flaw::none, some_addition, options,
            use::invariant("ordered", [](const timestamp_watcher& of) { return !of.went_back; }));
    };
    check_report(simulate_timestamps(true), false,
                 {"\"ordered\" does not hold", "jumps a year ahead", "jumps a year behind"});
    check_report(simulate_timestamps(false), true, {});
}

TEST_CASE("only a failed run writes a timeline, and the report names the file") {
    const timeline_file file;
    simulation_options options = quiet(0);
    options.timeline = file.path;
    check_report(simulate_table(flaw::none, 1, options), true, {});
    CHECK(!std::filesystem::exists(file.path));

    check_report(simulate_table(flaw::merges, 1, options), false,
                 {("Timeline: " + file.path).c_str()});
    const std::string page = file.read();
    for (const std::string_view each :
         {"restore() must replace", "<b>node 3</b>", "T1 leader", "row1 down", "row2 partitioned",
          "loses power", "row5 saved", "row5 received", "make a node install a snapshot",
          "failure on node ", "class=\"lane failed\""})
        CHECK_MESSAGE(page.find(each) != std::string::npos, each);
    for (const std::string_view each : {"<script", "src=", "href=", "url("})
        CHECK_MESSAGE(page.find(each) == std::string::npos, each);

    options.timeline = file.path + "/timeline.html";
    check_report(simulate_table(flaw::merges, 1, options), false,
                 {"restore() must replace", "The timeline could not be written to",
                  "/timeline.html: Not a directory"});
}

TEST_CASE("a timeline escapes all text and has a bounded size") {
    using testing::simulated::lane_row;
    const std::string markup = "<script>\"'&";
    testing::simulated::timeline lanes;
    for (i64 i = 0; i < 20'000; ++i) {
        lanes.failed_at = instant{} + seconds(i);
        lanes.events.push_back({lanes.failed_at, {1}, lane_row::role, "leader", markup});
    }
    const std::string page = lanes.page(markup, markup + std::string(1'000'000, 'x'));
    CHECK(page.find("<script") == std::string::npos);
    CHECK(page.find("&#60;script&#62;&#34;&#39;&#38;") != std::string::npos);
    CHECK(page.find("18500 earlier events are omitted") != std::string::npos);
    CHECK(page.size() < 300'000);
}
