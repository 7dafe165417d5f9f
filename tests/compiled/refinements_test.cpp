// Tests that the optional features of state machines and policies work through the function tables
// of precompiled mode.

#include <doctest/doctest.h>

#include <map>
#include <mutex>

#include <raftkit/node/drive/manual.hpp>
#include <raftkit/node/restore_to.hpp>
#include <raftkit/node/waited.hpp>
#include <raftkit/snapshot/archive.hpp>
#include <raftkit/snapshot/store/file_published.hpp>

#include <node/support/loop_cluster.hpp>

using namespace node_tests;

#if RAFTKIT_BODIES
#error "this test is about the compiled part"
#endif

namespace {

// The state machine's state and call counts. This record outlives the node.
struct machine_record {
    std::string all;
    u64 applied = 0, memberships = 0, restores = 0;
    log_id last;
};

struct letters {
    machine_record* of;

    result<void> apply(const command& request, reply_sink& replies) {
        of->all += as_text(request.body);
        of->last = request.at;
        ++of->applied;
        replies.reply(request.at.index, as_bytes(of->all));
        return {};
    }
    struct image {
        std::string left;
        result<image_step> next(std::span<std::byte> room) {
            const std::size_t size = std::min(room.size(), left.size());
            std::copy_n(as_bytes(left).begin(), size, room.begin());
            left.erase(0, size);
            return image_step{static_cast<u32>(size), left.empty(), left.empty()};
        }
        section_meta section() const {
            section_meta named;
            named.name = "letters";
            return named;
        }
    };
    result<image> capture() const { return image{of->all}; }
    struct writer {
        machine_record* to;
        std::string read;
        result<void> write(const chunk& part) {
            read += as_text(part.bytes.bytes());
            return {};
        }
        void commit() noexcept { to->all = std::move(read); }
    };
    result<writer> restore(const snapshot_meta&) {
        ++of->restores;
        return writer{of, {}};
    }
};

struct digesting_letters : letters {
    u64 digest() const noexcept { return of->all.size(); }
    void on_membership(log_id, const configuration&) { ++of->memberships; }
};
template <bool NeedsTime>
struct dated_letters : letters {
    static constexpr bool needs_time = NeedsTime;
    void apply(const command& entry, reply_sink& replies) {
        replies.reply(entry.at.index, as_bytes(entry.unix_ns != 0 ? "dated" : "undated"));
    }
};
struct durable_letters : letters {
    log_id durable_index() const noexcept { return of->last; }
};
struct cutting_letters : durable_letters {
    cutting_letters(letters plain) : durable_letters{plain} {}
    static constexpr bool cuts_log_at_durable_index = true;
};
struct overwritten_letters : letters {
    static constexpr bool restores_in_place = true;
    result<writer> restore(const snapshot_meta& from) {
        of->all.clear();
        return letters::restore(from);
    }
};

member voter(u64 id) { return {{id}, member_role::voter, member_role::none, 0, {}}; }

// A single-node cluster with its own event loop.
template <class Machine, class Policies = loop_policies>
struct sole_voter {
    using node_t = node<wal, tcp_transport, Machine, file_snapshots, Policies>;

    sole_voter(const std::string& path, machine_record& of, Policies rules = {},
               void (*change)(node_options&) = nullptr)
        : here(make_options(change), log_in(path), tcp_transport(tcp_options{}),
               Machine{letters{&of}}, file_snapshots(path + "/snap"), std::move(rules)) {}
    ~sole_voter() { stop(); }

    static node_options make_options(void (*change)(node_options&)) {
        node_options made;
        made.who.self = {1};
        made.heartbeat_interval = milliseconds(10);
        made.election_timeout_min = milliseconds(50);
        made.election_timeout_max = milliseconds(100);
        made.bootstrap = configuration{{}, false, {voter(1)}};
        if (change != nullptr) change(made);
        return made;
    }
    static wal log_in(const std::string& path) {
        wal_options made;
        made.directory = path;
        return wal(made);
    }
    result<void> start() {
        if (result<void> opened = loop.open(); !opened) return opened;
        return loop.start();
    }
    void stop() {
        loop.stop(seconds(5));
        loop.join();
    }
    // Proposes `text` and returns the reply. Retries until the node has become the leader.
    std::string call(std::string_view text) {
        std::string reply;
        REQUIRE(loop_cluster::eventually([&] {
            waited<proposal> request;
            request.command = as_bytes(text);
            request.with = &reply;
            request.at_end = [](waited<proposal>& self, byte_span bytes) noexcept {
                *static_cast<std::string*>(self.with) = as_text(bytes);
            };
            here.propose(request);
            return succeeded(request.wait(), {errc::not_started, errc::not_leader});
        }));
        return reply;
    }

    node_t here;
    drive::loop<node_t> loop{here};
};

}  // namespace

TEST_CASE("a precompiled node compares digests and calls on_membership") {
    directory files;
    machine_record of;
    sole_voter<digesting_letters> one(files.path, of, {}, [](node_options& options) {
        options.digest_interval = milliseconds(10);
    });
    REQUIRE(one.start());
    CHECK(one.call("a") == "a");
    CHECK(loop_cluster::eventually([&] {
        (void)one.call("b");
        return one.here.status().digest != 0;
    }));
    waited<membership_change> change;
    change.next =
        configuration{{}, false, {voter(1), {{2}, member_role::learner, member_role::none, 0, {}}}};
    one.here.change_members(change);
    CHECK(change.wait().code == errc::ok);
    CHECK(of.memberships != 0);
}

TEST_CASE("a precompiled node rejects digest_interval if the state machine has no digest()") {
    directory files;
    machine_record of;
    sole_voter<letters> one(files.path, of, {}, [](node_options& options) {
        options.digest_interval = milliseconds(10);
    });
    CHECK(one.start().why().where == std::string("digest_interval: StateMachine has no digest()"));
}

TEST_CASE("a precompiled node timestamps commands if the state machine sets needs_time") {
    directory first, second;
    machine_record of, other;
    sole_voter<dated_letters<true>> with(first.path, of);
    sole_voter<dated_letters<false>> without(second.path, other);
    REQUIRE(with.start());
    REQUIRE(without.start());
    CHECK(with.call("a") == "dated");
    CHECK(without.call("a") == "undated");
}

TEST_CASE("a precompiled node does not reapply entries that a durable state machine already has") {
    directory files;
    machine_record of;
    for (u64 start_count = 1; start_count <= 2; ++start_count) {
        sole_voter<durable_letters> one(files.path, of);
        REQUIRE(one.start());
        CHECK(one.call("a").size() == start_count);
        CHECK(of.applied == start_count);
    }
    CHECK(of.restores == 0);
}

TEST_CASE("a durable state machine is not restored from a snapshot that ends with a barrier") {
    directory files;
    machine_record of;
    for (int start_count = 1; start_count <= 4; ++start_count) {
        sole_voter<durable_letters> one(
            files.path, of, {}, [](node_options& options) { options.snapshot_fallback = false; });
        REQUIRE(one.start());
        if (start_count == 1) one.call("a");
        REQUIRE(loop_cluster::eventually([&] {
            const node_status now = one.here.status();
            return now.serving_reads && now.applied == now.last;
        }));
        waited<snapshot_ticket> request;
        request.trailing = 0;
        one.here.snapshot_now(request);
        REQUIRE(request.wait().code == errc::ok);
        CHECK((request.id.at.index > of.last.index) == (start_count > 1));
    }
    CHECK(of.restores == 0);
    CHECK(of.applied == 1);
}

namespace {

struct cutting_policies : default_policies {
    trigger::entries trigger{.count = 4};
    compaction::standard compaction{{.entries = 1}};
    thread_executor apply_on{};
};
struct archiving_policies : default_policies {
    trigger::manual trigger{};
    compaction::to_snapshot compaction{};
    log_archive<file_snapshots> archive;
};

}  // namespace

TEST_CASE("a precompiled node compacts at durable_index(), and an archive still gets a snapshot") {
    directory files;
    machine_record of;
    for (u64 start_count = 1; start_count <= 2; ++start_count) {
        sole_voter<cutting_letters, cutting_policies> one(files.path, of);
        REQUIRE(one.start());
        one.call("a");
        if (start_count == 2) {  // The log is later compacted past this snapshot.
            waited<snapshot_ticket> request;
            one.here.snapshot_now(request);
            REQUIRE(request.wait().code == errc::ok);
        }
        for (int i = 1; i < 20; ++i) one.call("a");
        one.stop();
        CHECK(one.here.status().first.value > of.last.index.value - 10);
        CHECK(one.here.status().snapshots_kept == start_count - 1);
        CHECK(of.applied == start_count * 20);
    }
    CHECK(of.restores == 0);
    {
        sole_voter<cutting_letters, archiving_policies> one(
            files.path, of, {{}, {}, {}, {file_snapshots(files.path + "/archive")}});
        REQUIRE(one.start());
        one.call("b");
    }
    file_snapshots archive(files.path + "/archive");
    REQUIRE(archive.recover({}));
    machine_record restored;
    letters machine{&restored};
    CHECK(restore_to(machine, archive, {.index = of.last.index}).why().code == errc::ok);
    CHECK(restored.all == of.all);
}

TEST_CASE("a precompiled node restores a state machine in place") {
    directory files;
    for (const char* expected : {"a", "ab"}) {
        machine_record of;
        sole_voter<overwritten_letters> one(files.path, of);
        REQUIRE(one.start());
        CHECK(one.call(expected[1] ? "b" : "a") == expected);
        CHECK(of.restores == (expected[1] ? 1 : 0));
        waited<snapshot_ticket> request;
        one.here.snapshot_now(request);
        REQUIRE(request.wait().code == errc::ok);
    }
}

namespace {

// Counts the calls to each policy function. The counters have the same names as the functions in
// policy_calls and slot_calls.
class call_counts {
public:
    void add(const std::string& name) {
        const std::lock_guard hold(guard_);
        ++counts_[name];
    }
    u64 of(const std::string& name) {
        const std::lock_guard hold(guard_);
        return counts_[name];
    }

private:
    std::mutex guard_;
    std::map<std::string, u64> counts_;
};

struct counting {
    call_counts* calls;

    template <class Answer>
    Answer count(const char* name, Answer answer) const noexcept {
        calls->add(name);
        return answer;
    }
};
struct counting_trigger : counting {
    result<void> validate() const noexcept { return count("validate trigger", result<void>()); }
    trigger_verdict due(const growth&, instant) noexcept { return count("due", trigger_verdict{}); }
    instant wake_at(const growth&) const noexcept { return count("trigger_wakes", never); }
};
struct counting_compaction : counting {
    static constexpr bool for_ever = true;
    result<void> validate() const noexcept { return count("validate compaction", result<void>()); }
    index_t keep_from(const log_shape& log) noexcept { return count("keep_from", log.first); }
    instant wake_at(const log_shape&) const noexcept { return count("compaction_wakes", never); }
};
struct counting_retention : counting {
    result<void> validate() const noexcept { return count("validate retention", result<void>()); }
    bool keeps(const kept_snapshot&, instant) const noexcept { return count("keeps", true); }
};
struct counting_throttle : counting {
    result<void> validate() const noexcept { return count("validate throttle", result<void>()); }
    instant admit(const bulk_request&, instant now) noexcept { return count("admit", now); }
    void log_synced(duration, instant) noexcept { calls->add("log_synced"); }
};
struct counting_conflict : counting {
    clash_verdict decide(const install_clash&) const noexcept {
        return count("clash", clash_verdict::run_both);
    }
};
struct counting_corruption : counting {
    static constexpr bool repairs = true;
    damage_verdict decide(const damage&) const noexcept {
        return count("damaged", damage_verdict::repair);
    }
};
struct counting_executor : counting {
    std::string name;
    thread_executor inner{};

    void bind(completion_port) noexcept { calls->add("bind " + name); }
    void run(operation& job) noexcept {
        calls->add(name);
        inner.run(job);
    }
};
struct counting_observer : counting {
    void on(const snapshot_published&) noexcept { calls->add("snapshot_published"); }
    void on(const role_changed&) noexcept { calls->add("role_changed"); }
    void on(const core::level_changed&) noexcept { calls->add("level_changed"); }
    void on(const log_archived& what) noexcept {
        if (!what.status) calls->add("log_archived");
    }
};
struct counting_quota : counting {
    result<void> validate() const noexcept { return count("validate quota", result<void>()); }
    struct slot : counting {
        slot(const counting_quota& of, bulk_use, completion_port) : counting{of.calls} {
            calls->add("slot");
        }
        ~slot() { calls->add("destroy"); }
        bool take(instant, instant) noexcept { return count("take", true); }
        bool came() noexcept { return count("came", false); }
        bool waits() const noexcept { return count("waits", false); }
        void give() noexcept { calls->add("give"); }
    };
};

struct counting_policies {
    counting_policies(call_counts& calls, const std::string& path)
        : trigger{{&calls}},
          compaction{{&calls}},
          retention{{&calls}},
          throttle{{&calls}},
          conflict{{&calls}},
          corruption{{&calls}},
          observer{{&calls}},
          quota{{&calls}},
          archive{file_snapshots(path + "/archive"), milliseconds(1), 12'345},
          apply_on{{&calls}, "apply_on"},
          work_on{{&calls}, "work_on"} {}

    counting_trigger trigger;
    counting_compaction compaction;
    counting_retention retention;
    counting_throttle throttle;
    counting_conflict conflict;
    counting_corruption corruption;
    counting_observer observer;
    counting_quota quota;
    log_archive<file_snapshots> archive;
    counting_executor apply_on, work_on;
};

}  // namespace

TEST_CASE("a precompiled node calls every policy that is involved in a write or a snapshot") {
    directory files;
    machine_record of;
    call_counts calls;
    {
        sole_voter<letters, counting_policies> one(files.path, of, {calls, files.path});
        REQUIRE(one.start());
        for (const char* text : {"a", "b"}) {  // The newest snapshot is always retained.
            one.call(text);
            waited<opened_snapshot<file_snapshots>> save;
            one.here.snapshot_now(save);
            REQUIRE(save.wait().code == errc::ok);
            REQUIRE(save.reader.has_value());
            CHECK(save.reader->manifest().sections.front().name == "letters");
        }
        CHECK(calls.of("snapshot_published") == 2);
        for (const std::string name : {"validate trigger",
                                       "validate compaction",
                                       "validate retention",
                                       "validate throttle",
                                       "validate quota",
                                       "due",
                                       "trigger_wakes",
                                       "keep_from",
                                       "compaction_wakes",
                                       "keeps",
                                       "admit",
                                       "log_synced",
                                       "bind apply_on",
                                       "bind work_on",
                                       "apply_on",
                                       "work_on",
                                       "role_changed",
                                       "log_archived",
                                       "slot",
                                       "take",
                                       "came",
                                       "give"}) {
            REQUIRE_MESSAGE(loop_cluster::eventually([&] { return calls.of(name) != 0; }), name);
        }
    }
    CHECK(calls.of("destroy") == calls.of("slot"));
    CHECK(!published_in(posix_files{}, files.path + "/archive")->empty());
}

// Tests the policy calls that a healthy single node never makes, or whose results it does not
// expose.
TEST_CASE("the type-erased policy proxies forward the remaining calls and return their results") {
    call_counts calls;
    counting_policies mine(calls, "unused");
    detail::policies_proxy seen(&mine, detail::policy_calls_of<counting_policies>);
    CHECK(seen.conflict.decide({}) == clash_verdict::run_both);
    CHECK(seen.corruption.decide({}) == damage_verdict::repair);
    CHECK_FALSE(detail::quota_proxy::slot(seen.quota, bulk_use::save, {}).waits());
    for (const std::string name : {"clash", "damaged", "waits"})
        CHECK_MESSAGE(calls.of(name) == 1, name);
    CHECK(seen.archive.every() == milliseconds(1));
    CHECK(seen.archive.piece_bytes() == 12'345);
    CHECK(seen.observer.observes_event<role_changed>());
    CHECK_FALSE(seen.observer.observes_event<snapshot_removed>());
    tell(seen.observer, core::level_changed{});
    CHECK(calls.of("level_changed") == 1);
    CHECK(seen.compaction.keeps_for_ever());
    CHECK_FALSE(seen.apply_on.runs_in_poll());

    loop_policies defaults;
    const detail::policies_proxy plain(&defaults, detail::policy_calls_of<loop_policies>);
    CHECK_FALSE(plain.compaction.keeps_for_ever());
    CHECK(plain.apply_on.runs_in_poll());
}

TEST_CASE("a precompiled node replaces its state with another node's snapshot") {
    directory first, second;
    machine_record of, other;
    sole_voter<letters> one(first.path, of), two(second.path, other);
    REQUIRE(one.start());
    REQUIRE(two.start());
    CHECK(one.call("state") == "state");
    CHECK(two.call("old") == "old");
    waited<opened_snapshot<file_snapshots>> made;
    one.here.snapshot_now(made);
    REQUIRE(made.wait().code == errc::ok);

    struct replacing : waited<operation> {
        sole_voter<letters>* where = nullptr;
        file_snapshots::reader* from = nullptr;
        waited<operation> inner;
    } request;
    request.where = &two;
    request.from = &*made.reader;
    request.at_end = [](waited<operation>& self, byte_span) noexcept {
        replacing& mine = static_cast<replacing&>(self);
        mine.where->here.replace_state(*mine.from, mine.inner);
    };
    two.here.run(request);
    CHECK(request.inner.wait().code == errc::ok);
    CHECK(two.call("+") == "state+");
}

TEST_CASE("a precompiled node runs inside the application's event loop") {
    directory files;
    machine_record of;
    struct quiet : manual_policies {};
    using node_t = node<wal, tcp_transport, letters, file_snapshots, quiet>;
    node_t here(sole_voter<letters>::make_options(nullptr), sole_voter<letters>::log_in(files.path),
                tcp_transport(tcp_options{}), letters{&of}, file_snapshots(files.path + "/snap"));
    drive::manual drive(here);
    REQUIRE(drive.open_with_descriptor());
    CHECK(drive.fd() >= 0);
    waited<proposal> request;
    request.command = as_bytes("a");
    bool ended = false;
    request.with = &ended;
    request.at_end = [](waited<proposal>& self, byte_span) noexcept {
        *static_cast<bool*>(self.with) = !self.how;
    };
    const instant late = monotonic_now() + seconds(20);
    while (here.status().role != role_kind::leader && monotonic_now() < late)
        (void)drive.poll(monotonic_now());
    here.propose(request);
    while (!ended && monotonic_now() < late) (void)drive.poll(monotonic_now());
    CHECK(of.all == "a");
    here.close(monotonic_now());
    while (!here.closed() && monotonic_now() < late) (void)drive.poll(monotonic_now());
    CHECK(here.closed());
}
