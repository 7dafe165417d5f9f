// What machines and policies can do beyond the least, through the tables of the compiled part.

#include <doctest/doctest.h>

#include <raftkit/node/drive/manual.hpp>
#include <raftkit/node/restore_to.hpp>
#include <raftkit/node/waited.hpp>
#include <raftkit/policy/snapshot_quota.hpp>
#include <raftkit/snapshot/archive.hpp>
#include <raftkit/snapshot/store/file_published.hpp>

#include <node/support/loop_cluster.hpp>

using namespace node_tests;

#if RAFTKIT_BODIES
#error "this test is about the compiled part"
#endif

namespace {

// What the machine is and what happened to it; it outlives the node.
struct facts {
    std::string all;
    u64 applied = 0, memberships = 0, restores = 0;
    log_id last;
};

struct letters {
    facts* of;

    result<void> apply(const command& asked, reply_sink& replies) {
        of->all += as_text(asked.body);
        of->last = asked.at;
        ++of->applied;
        replies.reply(asked.at.index, as_bytes(of->all));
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
        facts* to;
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

struct telling_letters : letters {
    u64 digest() const noexcept { return of->all.size(); }
    void on_membership(log_id, const configuration&) { ++of->memberships; }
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

// One node on a loop of its own.
template <class Machine, class Policies = loop_policies>
struct lone {
    using node_t = node<wal, tcp_transport, Machine, file_snapshots, Policies>;

    lone(const std::string& path, facts& of, Policies rules = {},
         void (*change)(node_options&) = nullptr)
        : here(numbers(change), log_in(path), tcp_transport(tcp_options{}), Machine{letters{&of}},
               file_snapshots(path + "/snap"), std::move(rules)) {}
    ~lone() { stop(); }

    static node_options numbers(void (*change)(node_options&)) {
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
    // Until somebody leads.
    std::string call(std::string_view text) {
        std::string reply;
        REQUIRE(loop_cluster::eventually([&] {
            waited<proposal> asked;
            asked.command = as_bytes(text);
            asked.with = &reply;
            asked.at_end = [](waited<proposal>& self, byte_span bytes) noexcept {
                *static_cast<std::string*>(self.with) = as_text(bytes);
            };
            here.propose(asked);
            return !asked.wait();
        }));
        return reply;
    }

    node_t here;
    drive::loop<node_t> loop{here};
};

}  // namespace

TEST_CASE("a compiled node compares digests and tells its machine of members") {
    directory files;
    facts of;
    lone<telling_letters> one(files.path, of, {}, [](node_options& numbers) {
        numbers.digest_interval = milliseconds(10);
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

TEST_CASE("a compiled node refuses digest_interval where the machine has no digest") {
    directory files;
    facts of;
    lone<letters> one(files.path, of, {},
                      [](node_options& numbers) { numbers.digest_interval = milliseconds(10); });
    CHECK(one.start().why().where == std::string("digest_interval: StateMachine has no digest()"));
}

TEST_CASE("a compiled node does not apply again what a durable machine has") {
    directory files;
    facts of;
    for (u64 life = 1; life <= 2; ++life) {
        lone<durable_letters> one(files.path, of);
        REQUIRE(one.start());
        CHECK(one.call("a").size() == life);
        CHECK(of.applied == life);
    }
    CHECK(of.restores == 0);
}

TEST_CASE("a durable machine is not restored from a snapshot that ends with a barrier") {
    directory files;
    facts of;
    for (int life = 1; life <= 4; ++life) {
        lone<durable_letters> one(files.path, of, {},
                                  [](node_options& numbers) { numbers.snapshot_fallback = false; });
        REQUIRE(one.start());
        if (life == 1) one.call("a");
        REQUIRE(loop_cluster::eventually([&] {
            const node_status now = one.here.status();
            return now.serving_reads && now.applied == now.last;
        }));
        waited<snapshot_ticket> asked;
        asked.trailing = 0;
        one.here.snapshot_now(asked);
        REQUIRE(asked.wait().code == errc::ok);
        CHECK((asked.id.at.index > of.last.index) == (life > 1));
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

TEST_CASE("a compiled node cuts its log at the machine, and an archive still gets a state") {
    directory files;
    facts of;
    for (u64 life = 1; life <= 2; ++life) {
        lone<cutting_letters, cutting_policies> one(files.path, of);
        REQUIRE(one.start());
        one.call("a");
        if (life == 2) {  // the log is cut after this one
            waited<snapshot_ticket> asked;
            one.here.snapshot_now(asked);
            REQUIRE(asked.wait().code == errc::ok);
        }
        for (int i = 1; i < 20; ++i) one.call("a");
        one.stop();
        CHECK(one.here.status().first.value > of.last.index.value - 10);
        CHECK(one.here.status().snapshots_kept == life - 1);
        CHECK(of.applied == life * 20);
    }
    CHECK(of.restores == 0);
    {
        lone<cutting_letters, archiving_policies> one(
            files.path, of, {{}, {}, {}, {file_snapshots(files.path + "/archive")}});
        REQUIRE(one.start());
        one.call("b");
    }
    file_snapshots archive(files.path + "/archive");
    REQUIRE(archive.recover({}));
    facts restored;
    letters machine{&restored};
    CHECK(restore_to(machine, archive, {.index = of.last.index}).why().code == errc::ok);
    CHECK(restored.all == of.all);
}

TEST_CASE("a stand-in says of its machine what the compiler knows of it") {
    facts of;
    const auto stand_in_of = [&]<class Machine>(Machine machine) {
        return detail::machine_stand_in(&machine, detail::machine_calls_of<Machine>);
    };
    const auto plain = stand_in_of(letters{&of});
    CHECK_FALSE((plain.restores_in_place() || plain.is_durable() || plain.can_digest()));
    CHECK(stand_in_of(overwritten_letters{{&of}}).restores_in_place());
    CHECK(stand_in_of(durable_letters{{&of}}).is_durable());
    CHECK(stand_in_of(telling_letters{{&of}}).can_digest());
}

TEST_CASE("a compiled node restores a machine in place") {
    directory files;
    for (const char* expected : {"a", "ab"}) {
        facts of;
        lone<overwritten_letters> one(files.path, of);
        REQUIRE(one.start());
        CHECK(one.call(expected[1] ? "b" : "a") == expected);
        CHECK(of.restores == (expected[1] ? 1 : 0));
        waited<snapshot_ticket> asked;
        one.here.snapshot_now(asked);
        REQUIRE(asked.wait().code == errc::ok);
    }
}

namespace {

struct heard {
    std::atomic<u64> published{0}, roles{0};
    std::atomic<u64> archived{0};
};
struct watcher_of_all {
    heard* to;
    void on(const snapshot_published&) noexcept { ++to->published; }
    void on(const role_changed&) noexcept { ++to->roles; }
    void on(const log_archived& what) noexcept {
        if (!what.status) to->archived = what.upto.value;
    }
};
struct many_policies : loop_policies {
    watcher_of_all observer;
    snapshot_quota quota;
    log_archive<file_snapshots> archive;
    thread_executor apply_on{};
};

}  // namespace

TEST_CASE("a compiled node asks every policy that there is") {
    directory files;
    facts of;
    heard all;
    {
        lone<letters, many_policies> one(
            files.path, of,
            many_policies{{},
                          {&all},
                          snapshot_quota(quota_limits{}),
                          {file_snapshots(files.path + "/archive"), milliseconds(1)},
                          {}});
        REQUIRE(one.start());
        CHECK(one.call("a") == "a");
        waited<opened_snapshot<file_snapshots>> asked;
        one.here.snapshot_now(asked);
        REQUIRE(asked.wait().code == errc::ok);
        REQUIRE(asked.reader.has_value());
        CHECK(asked.reader->manifest().sections.front().name == "letters");
        CHECK(all.published == 1);
        CHECK(all.roles != 0);
        CHECK(loop_cluster::eventually([&] { return all.archived != 0; }));
    }
    CHECK(published_in(posix_files{}, files.path + "/archive")->size() != 0);
}

TEST_CASE("a compiled node gets the state of a snapshot that another one made") {
    directory first, second;
    facts of, other;
    lone<letters> one(first.path, of), two(second.path, other);
    REQUIRE(one.start());
    REQUIRE(two.start());
    CHECK(one.call("state") == "state");
    CHECK(two.call("old") == "old");
    waited<opened_snapshot<file_snapshots>> made;
    one.here.snapshot_now(made);
    REQUIRE(made.wait().code == errc::ok);

    struct replacing : waited<operation> {
        lone<letters>* where = nullptr;
        file_snapshots::reader* from = nullptr;
        waited<operation> inner;
    } asked;
    asked.where = &two;
    asked.from = &*made.reader;
    asked.at_end = [](waited<operation>& self, byte_span) noexcept {
        replacing& mine = static_cast<replacing&>(self);
        mine.where->here.replace_state(*mine.from, mine.inner);
    };
    two.here.run(asked);
    CHECK(asked.inner.wait().code == errc::ok);
    CHECK(two.call("+") == "state+");
}

TEST_CASE("a compiled node runs inside somebody else's loop") {
    directory files;
    facts of;
    struct quiet : manual_policies {};
    using node_t = node<wal, tcp_transport, letters, file_snapshots, quiet>;
    node_t here(lone<letters>::numbers(nullptr), lone<letters>::log_in(files.path),
                tcp_transport(tcp_options{}), letters{&of}, file_snapshots(files.path + "/snap"));
    drive::manual drive(here);
    REQUIRE(drive.open_with_descriptor());
    CHECK(drive.fd() >= 0);
    waited<proposal> asked;
    asked.command = as_bytes("a");
    bool ended = false;
    asked.with = &ended;
    asked.at_end = [](waited<proposal>& self, byte_span) noexcept {
        *static_cast<bool*>(self.with) = !self.how;
    };
    const instant late = monotonic_now() + seconds(20);
    while (here.status().role != role_kind::leader && monotonic_now() < late)
        (void)drive.poll(monotonic_now());
    here.propose(asked);
    while (!ended && monotonic_now() < late) (void)drive.poll(monotonic_now());
    CHECK(of.all == "a");
    here.close(monotonic_now());
    while (!here.closed() && monotonic_now() < late) (void)drive.poll(monotonic_now());
    CHECK(here.closed());
}
