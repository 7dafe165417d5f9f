// Provokes the errors that give a programmer advice about disks, recovery or membership, and then
// follows that advice. tests/docs/advice.txt lists the messages of each test.

#include <fstream>
#include <future>

#include <raftkit/admin.hpp>
#include <raftkit/exactly_once.hpp>
#include <raftkit/groups_custom.hpp>
#include <raftkit/node/recover_components.hpp>
#include <raftkit/node/witness.hpp>
#include <raftkit/open_custom.hpp>
#include <raftkit/policy/codec/zero_runs.hpp>
#include <raftkit/remote/admin.hpp>
#include <raftkit/server_tools.hpp>
#include <raftkit/snapshot/store/coded.hpp>

#include <support/stderr_capture.hpp>
#include <support/table_files.hpp>

#include "../../examples/custom_policies/byte_store.hpp"
#include "support/hosts.hpp"

namespace advice_tests {

using namespace group_tests;
using testing_support::change_errors;
using testing_support::stderr_capture;
namespace fs = std::filesystem;

void check_advice(error why, std::string_view advice) {
    const std::string message = to_string(why);
    REQUIRE_MESSAGE(message.find(advice) != std::string::npos, message);
}

// Returns the options of a node that has the directory and the address of the host `id`.
open_options node_options_of(const hosts& site, u64 id) {
    open_options options;
    options.node = site.common.node;
    options.storage = &site.disk;
    options.log = false;
    return options.self(id).data_in(site.directory(id)).member(id, site.address(id));
}

template <class Machine>
replicated<Machine> add_word(result<replicated<Machine>> opened, const char* word) {
    replicated<Machine> node = must(std::move(opened));
    must(node.wait_for_leader(hang_timeout));
    must(retry_on(election_errors, [&] { return node.execute(word, hang_timeout); }));
    return node;
}

// Returns the error of a node that fails to open, or that stops while it restores its state.
error failure_of(auto opened) {
    if (!opened) return opened.why();
    REQUIRE(eventually([&] { return bool(opened->status().stop_cause); }));
    return opened->status().stop_cause;
}

std::string text_of(const words& state) { return state.text; }

bool has_word(result<replicated<words>> opened, const char* word) {
    const auto contains = [&](const words& state) { return state.contains(word); };
    return must(add_word(std::move(opened), "another").read(contains, hang_timeout));
}

// Copies a node's log and identity, which is all that a crash before its first snapshot leaves.
void copy_log(const fs::path& from, const fs::path& to) {
    fs::create_directory(to);
    for (const auto& file : fs::directory_iterator(from)) {
        const std::string name = file.path().filename();
        if (name.starts_with("wal-") || name == "node.identity") fs::copy(file.path(), to);
    }
}

// Changes the first byte of `marker` wherever a file below `directory` contains it.
void corrupt(const fs::path& directory, std::string_view marker) {
    for (const auto& file : fs::recursive_directory_iterator(directory)) {
        if (!file.is_regular_file()) continue;
        std::fstream stream(file.path());
        const std::string bytes(std::istreambuf_iterator<char>(stream), {});
        if (const std::size_t at = bytes.find(marker); at != bytes.npos)
            stream.seekp(static_cast<std::streamoff>(at)).put('#');
    }
}

// Host 1 leads group 7 alone, and the other hosts wait to be added.
struct growing_group {
    growing_group() {
        site.use_long_election_timeouts();
        site.start_all();
        group = site.create(7, {1});
        group.add("first");
    }
    void join(u64 id) {
        group.put(id, site[id].open<words>(group_options(7).join(group.cluster())));
    }
    // Repeats a change after the errors whose advice is to try again.
    error change(auto call) { return retry_on({errc::busy, errc::change_in_progress}, call).why(); }
    error add(u64 id, const std::string& address) {
        return change([&] { return group[1].add_learner({id}, address, hang_timeout); });
    }
    error promote(u64 id) {
        return change([&] { return group[1].promote_learner({id}, hang_timeout); });
    }
    error remove(u64 id) {
        return change([&] { return group[1].remove_member({id}, hang_timeout); });
    }
    error replace(u64 old_id, u64 id, const std::string& address, duration timeout = hang_timeout) {
        return change([&] { return group[1].replace_member({old_id}, {id}, address, timeout); });
    }
    error change_to(const configuration& next) {
        return change([&] { return group[1].change_members(next, hang_timeout); });
    }
    configuration members() { return must(group[1].members(hang_timeout)); }
    // Starts to replace host 3 by a host that does not answer. Returns the outcome of the request.
    std::future<error> begin_replacement(u64 id, const std::string& address) {
        const auto outcome = std::make_shared<std::promise<error>>();
        group[1].replace_member({3}, {id}, address, hang_timeout,
                                [outcome](result<void> done) { outcome->set_value(done.why()); });
        REQUIRE(eventually([&] { return members().find({id}) != nullptr; }));
        return outcome->get_future();
    }
    void add_voter(u64 id) {
        join(id);
        REQUIRE_FALSE(add(id, site.address(id)));
        REQUIRE_FALSE(promote(id));
    }

    hosts site{4};
    replicas<> group;
};

TEST_CASE_FIXTURE(growing_group, "advice: a new node becomes a voter by way of a learner") {
    configuration next = members();
    next.members.push_back({{2}, member_role::voter, {}, 0, site.address(2)});
    check_advice(change_to(next), "Add it as a learner, and promote it when it has caught up");
    check_advice(promote(2), "Add it as a learner first");
    add_voter(2);
    CHECK(members().votes({2}));
}

TEST_CASE_FIXTURE(growing_group, "advice: a change is applied to the current configuration") {
    const auto add_third = [&](configuration next) {
        next.members.push_back({{3}, member_role::learner, {}, 0, site.address(3)});
        return change_to(next);
    };
    const configuration outdated = members();
    REQUIRE_FALSE(add(2, site.address(2)));
    check_advice(add_third(outdated),
                 "Read the current configuration, and apply your change to it");
    CHECK_FALSE(add_third(members()));
    CHECK(members().members.size() == 3);
}

TEST_CASE_FIXTURE(growing_group, "advice: a member with a new directory is removed and added") {
    add_voter(2);
    add_voter(3);
    configuration next = members();
    next.members.back().incarnation ^= ~u64{0} >> 1;
    check_advice(change_to(next), "Remove the member, then add it again as a learner");
    REQUIRE_FALSE(remove(3));
    group.erase(3);
    site.wipe(3);
    site.start(3);
    add_voter(3);
    CHECK(group.applies(3, "first"));
}

TEST_CASE_FIXTURE(growing_group, "advice: a new member gets an unused id") {
    add_voter(2);
    check_advice(add(2, site.address(3)), "Give the new node another id, or remove that member");
    CHECK_FALSE(add(3, site.address(3)));
    REQUIRE_FALSE(remove(2));
    CHECK_FALSE(add(2, site.address(4)));
}

TEST_CASE_FIXTURE(growing_group, "advice: a replacement names a member and a running new node") {
    add_voter(2);
    add_voter(3);
    check_advice(replace(9, 4, site.address(4)), "Give the id of the member that you want to");
    check_advice(replace(3, 2, site.address(2)), "Choose a learner or a new id as the replacement");
    REQUIRE_FALSE(add(4, site.address(4)));
    check_advice(replace(3, 4, site.address(4), milliseconds(500)),
                 "was started to join this cluster, then try again");
    join(4);
    CHECK_FALSE(replace(3, 4, site.address(4)));
    CHECK((members().votes({4}) && members().find({3}) == nullptr));
}

TEST_CASE_FIXTURE(growing_group, "advice: an interrupted replacement is repeated on the leader") {
    add_voter(2);
    add_voter(3);
    std::future<error> interrupted = begin_replacement(4, site.address(4));
    must(retry_on(change_errors, [&] { return group[1].transfer({2}, hang_timeout); }));
    check_advice(interrupted.get(), "is running, then repeat the request on the leader");
    join(4);
    group.on_leader([&](auto& leader) {
        return leader.replace_member({3}, {4}, site.address(4), hang_timeout);
    });
    CHECK(must(group[2].members(hang_timeout)).votes({4}));
}

TEST_CASE_FIXTURE(growing_group, "advice: the learner of a corrected replacement is removed") {
    add_voter(2);
    add_voter(3);
    std::future<error> mistyped = begin_replacement(5, testing_support::reserve_address());
    join(4);
    REQUIRE_FALSE(replace(3, 4, site.address(4)));
    check_advice(mistyped.get(), "List the members, and remove any learner");
    for (const member& each : members().members) {
        if (each.role == member_role::learner) CHECK_FALSE(remove(each.id.value));
    }
    CHECK(members().members.size() == 3);
}

TEST_CASE_FIXTURE(growing_group, "advice: a removed node serves once it has been added again") {
    add_voter(2);
    REQUIRE_FALSE(remove(2));
    const auto read = [&] { return group[2].read(text_of, hang_timeout); };
    check_advice(read().why(), "or add this node to the cluster");
    REQUIRE_FALSE(add(2, site.address(2)));
    CHECK(must(retry_on({errc::not_leader, errc::not_member}, read)) == "\nfirst\n");
}

TEST_CASE_FIXTURE(growing_group, "advice: leadership is transferred to a voter") {
    check_advice(group[1].transfer({}, hang_timeout).why(), "Start or add another voter");
    check_advice(group[1].transfer({2}, hang_timeout).why(), "Choose one of the voters");
    add_voter(2);
    must(group[1].transfer({}, hang_timeout));
    CHECK(eventually([&] { return group[2].status().role == role_kind::leader; }));
}

TEST_CASE_FIXTURE(growing_group, "advice: a member serves what a replica with a rival rejects") {
    add_voter(2);
    add_voter(3);
    must(group[1].transfer({2}, hang_timeout));
    group.add("second");
    group.erase(1);
    site.wipe(1);
    auto wiped = must(site.start(1).open<words>(group_options(7).members({1})));
    REQUIRE(eventually([&] { return bool(wiped.status().rival); }));
    const auto read = [&] { return wiped.read_local(text_of, milliseconds(100)); };
    check_advice(retry_on({errc::timed_out}, read).why(), "Use another member");
    CHECK(group.applies(2, "second"));
}

TEST_CASE("advice: a group opens with the options that its errors ask for") {
    hosts site(3);
    site.common.addresses.pop_back();
    group_host& host = site.start(1);
    const auto open = [&](const group_options& options) { return host.open<words>(options); };
    check_advice(open(group_options(7)).why(), "open it with members() or join()");
    check_advice(open(group_options(7).members({1}).join(1)).why(), "Call members() to create");
    check_advice(open(group_options(7).members({2})).why(), "Add this host's id to members()");
    check_advice(open(group_options(7).members({1, 1})).why(), "List each member once");
    replicated<words> founder = add_word(open(group_options(7).members({1})), "first");
    check_advice(open(group_options(7)).why(), "Stop the group, or destroy its handle");

    check_advice(open(group_options(8).members({1, 3})).why(), "group_host::add_peer()");
    must(host.add_peer(3, testing_support::reserve_address()));
    must(open(group_options(8).members({1, 3})));

    group_options restored(9);
    restored.begin_with = must(founder.export_snapshot(site.directory(1) + "-copy", hang_timeout));
    check_advice(open(restored).why(), "Call members()");
    CHECK(has_word(open(restored.members({1})), "first"));

    const u64 cluster = founder.status().cluster;
    founder.stop();
    check_advice(open(group_options(7).join(0)).why(), "Pass the value of status().cluster");
    check_advice(open(group_options(7).join(cluster ^ 1)).why(),
                 "Pass the cluster id of the group");
    CHECK(has_word(open(group_options(7).join(cluster)), "first"));
    CHECK(has_word(open(group_options(7)), "first"));
}

TEST_CASE("advice: a directory is opened by its own kind of owner, or migrated") {
    hosts site(2);
    const std::string exported =
        must(add_word(open<words>(node_options_of(site, 1)), "of a node")
                 .export_snapshot(site.directory(1) + "-copy", hang_timeout));
    check_advice(open_host(site.options(1)).why(), "export its state and create a group with");
    group_options migrated = group_options(7).members({2});
    migrated.begin_with = exported;
    CHECK(has_word(site.start(2).open<words>(migrated), "of a node"));
    site[2].stop();
    check_advice(site[2].open<words>(group_options(7)).why(), "Destroy it, and call open_host()");
    site.stop(2);
    check_advice(open<words>(node_options_of(site, 2)).why(), "Open it with open_host()");
    CHECK(has_word(site.start(2).open<words>(group_options(7)), "of a node"));
}

TEST_CASE("advice: a node starts with the group and the name of its directory") {
    hosts site(1);
    const open_options original = node_options_of(site, 1);
    add_word(open<words>(original), "first");
    open_options other_name = original, other_group = original;
    other_name.node.cluster_name = "other";
    check_advice(open<words>(other_name).why(), "Start the node with the cluster name");
    other_group.node.who.group = 5;
    const error why = open<words>(other_group).why();
    check_advice(why, "Start the node with that group");
    other_group.node.who.group = server_tools::number_in(why);
    CHECK(has_word(open<words>(other_group), "first"));
}

TEST_CASE("advice: nodes form a cluster once they have the same group") {
    hosts site(2);
    const auto options = [&](u64 id) {
        open_options made = node_options_of(site, id).member(3 - id, site.address(3 - id));
        made.log = true;
        return made;
    };
    const stderr_capture log;
    replicas<> nodes;
    nodes.put(1, open<words>(options(1)));
    open_options mistaken = options(2);
    mistaken.node.who.group = 5;
    nodes.put(2, open<words>(mistaken));
    for (const std::string subject : {"it", "this node"}) {
        const std::string advice = subject + " belongs to a different group. Give all members";
        REQUIRE(eventually([&] { return log.text().find(advice) != std::string::npos; }));
    }
    nodes.erase(2);
    site.wipe(2);
    nodes.put(2, open<words>(options(2)));
    nodes.add("first");
}

TEST_CASE("advice: a host starts once its log is back") {
    hosts site(1);
    must(add_word(site.start(1).open<words>(group_options(7).members({1})), "first")
             .snapshot(hang_timeout));
    site.stop(1);
    const fs::path directory = site.directory(1), elsewhere = site.directory(1) + "-unmounted";
    fs::create_directory(elsewhere);
    for (const auto& [name, advice] :
         {std::pair("log", "put it back"), std::pair("node.identity", "Restore the log")}) {
        fs::rename(directory / name, elsewhere / name);
        check_advice(open_host(site.options(1)).why(), advice);
    }
    for (const char* name : {"log", "node.identity"}) {
        fs::remove_all(directory / name);
        fs::rename(elsewhere / name, directory / name);
    }
    CHECK(has_word(site.start(1).open<words>(group_options(7)), "first"));
}

TEST_CASE("advice: a snapshot with request ids is restored into exactly_once") {
    hosts site(2);
    open_options restored = node_options_of(site, 2);
    const open_options crashed = node_options_of(site, 1).data_in(site.directory(1) + "-crashed");
    {
        auto source = add_word(open<exactly_once<words>>(node_options_of(site, 1)), "first");
        must(retry_on(change_errors, [&] { return source.raise_level(hang_timeout); }));
        must(retry_on(election_errors, [&] {
            return source.execute_once({"client", 1, 0, source.latest_until()}, "once",
                                       hang_timeout);
        }));
        copy_log(site.directory(1), crashed.directory);
        restored.begin_with =
            must(source.export_snapshot(site.directory(1) + "-copy", hang_timeout));
    }
    check_advice(open<words>(crashed).why(), "the same application version as the other members");
    add_word(open<exactly_once<words>>(crashed), "second");
    check_advice(open<words>(restored).why(), "Wrap the state machine in exactly_once");
    add_word(open<exactly_once<words>>(restored), "second");
}

TEST_CASE("advice: a group begins with the snapshot of a member that is not a witness") {
    hosts site(2);
    site.start_all();
    const group_options options = group_options(7).members({1, 2});
    auto witness = must(site[2].open<witness_machine>(options));
    replicated<words> full = add_word(site[1].open<words>(options), "first");
    const auto begin_with = [&](u64 id, auto& source) {
        must(retry_on({errc::busy}, [&] { return source.snapshot(hang_timeout); }));
        group_options restored = group_options(id).members({1});
        const std::string snapshots = site.directory(source.status().self.value) + "/snap";
        for (const auto& each : fs::recursive_directory_iterator(snapshots)) {
            if (each.path().filename() == "manifest.snap")
                restored.begin_with = each.path().parent_path();
        }
        return site[1].open<words>(restored);
    };
    REQUIRE(eventually([&] { return bool(witness.status().applied); }));
    check_advice(failure_of(begin_with(8, witness)), "Use a snapshot of another member");
    CHECK(has_word(begin_with(9, full), "first"));
}

TEST_CASE("advice: a compressed snapshot is opened with the codec that wrote it") {
    hosts site(1);
    const open_options options = node_options_of(site, 1);
    const auto open_compressed = [&] {
        using store = coded<file_snapshots, codec::zero_runs>;
        return open<words>(options.with(store(file_snapshots(options.directory + "/snap"))));
    };
    must(add_word(open_compressed(), "first").snapshot(hang_timeout));
    check_advice(failure_of(open<words>(options)),
                 "Use the kind of store and the codec that wrote");
    CHECK(has_word(open_compressed(), "first"));
}

TEST_CASE("advice: the admin socket is created once no other file has its name") {
    hosts site(1);
    replicated<words> node = must(open<words>(node_options_of(site, 1)));
    fs::create_directories(site.directory(1) + "/node.sock/other");
    check_advice(remote::serve_admin(node).why(), "that no other file has this name");
    fs::remove_all(site.directory(1) + "/node.sock");
    must(remote::serve_admin(node));
}

struct newer_words : words {
    static constexpr u32 schema = 1;
    static bool reads(u32 stored) noexcept { return stored <= schema; }
};

TEST_CASE("advice: a state is replaced by an application that reads its schema") {
    hosts site(3);
    auto source = add_word(open<newer_words>(node_options_of(site, 1)), "first");
    const auto replace_in = [&](auto target) {
        return target.replace_state(must(source.open_snapshot(hang_timeout)), hang_timeout).why();
    };
    check_advice(replace_in(add_word(open<words>(node_options_of(site, 2)), "old")),
                 "Use an application version that reads this schema");
    CHECK_FALSE(replace_in(add_word(open<newer_words>(node_options_of(site, 2)), "old")));
}

// ---- corruption that a node cannot repair ----

result<replicated<words>> open_repairing(const open_options& options) {
    return open<words>(options.with(compaction::to_snapshot{}, corruption::repair{}));
}

TEST_CASE("advice: a sole voter without an intact snapshot is restored from a backup") {
    hosts site(1);
    site.common.node.snapshot_fallback = false;
    open_options options = node_options_of(site, 1);
    std::string backup;
    {
        replicated<words> node = add_word(open_repairing(options), "the first word");
        backup = must(node.export_snapshot(site.directory(1) + "-backup", hang_timeout));
        REQUIRE(eventually([&] { return node.status().first > index_t{1}; }));
    }
    for (const auto& each : fs::recursive_directory_iterator(options.directory + "/snap")) {
        if (each.path().filename() == "manifest.snap") fs::resize_file(each.path(), 10);
    }
    check_advice(failure_of(open_repairing(options)), "restore a backup into a new directory");
    offline_recovery asked;
    asked.directory = options.directory;
    asked.into = site.directory(1) + "-new";
    asked.dry_run = false;
    asked.discard_corrupt_tail = true;
    CHECK_FALSE(recover_offline(posix_files{}, asked));  // The advice must not name this command.
    options.data_in(asked.into).begin_with = backup;
    CHECK(has_word(open_repairing(options), "the first word"));
}

TEST_CASE("advice: a sole voter with a corrupt log keeps the entries before the corruption") {
    hosts site(1);
    open_options options = node_options_of(site, 1);
    offline_recovery asked;
    asked.directory = site.directory(1) + "-crashed";
    asked.into = site.directory(1) + "-recovered";
    {
        replicated<words> node = add_word(open<words>(options), "first");
        for (const char* word : {"the corrupt entry", "later", "last"})
            must(node.execute(word, hang_timeout));
        copy_log(options.directory, asked.directory);
    }
    corrupt(asked.directory, "the corrupt entry");
    check_advice(open_repairing(options.data_in(asked.directory)).why(),
                 "inspect recover --discard-corrupt-tail");
    asked.discard_corrupt_tail = true;
    asked.dry_run = false;
    must(recover_offline(posix_files{}, asked));
    CHECK(has_word(open<words>(options.data_in(asked.into)), "first"));
}

// Three nodes that have applied a word, of which node 3 has stopped.
struct three_nodes {
    explicit three_nodes(auto open_third) {
        for (const u64 id : {1U, 2U}) nodes.put(id, open<words>(options(id)));
        nodes.put(3, open_third(options(3)));
        nodes.add("first");
        for (const u64 id : {1U, 2U, 3U}) REQUIRE(nodes.applies(id, "first"));
        nodes.erase(3);
    }
    open_options options(u64 id) const {
        open_options made = node_options_of(site, id);
        made.addresses = site.common.addresses;
        return made;
    }
    void replace_third(auto open_third) {
        nodes.on_leader([](auto& leader) { return leader.remove_member({3}, hang_timeout); });
        open_options joining = options(3).data_in(site.directory(3) + "-new");
        joining.node.who.cluster = nodes.cluster();
        nodes.put(3, open_third(joining));
        nodes.on_leader(
            [&](auto& leader) { return leader.add_learner({3}, site.address(3), hang_timeout); });
        nodes.on_leader([](auto& leader) { return leader.promote_learner({3}, hang_timeout); });
        CHECK(nodes.applies(3, "first"));
    }

    hosts site{3};
    replicas<> nodes;
};

TEST_CASE("advice: a member that is beyond repair is removed and added again") {
    three_nodes cluster(open_repairing);
    for (const auto& file : fs::directory_iterator(cluster.site.directory(3))) {
        if (file.path().filename().string().starts_with("wal-")) fs::remove(file.path());
    }
    check_advice(open_repairing(cluster.options(3)).why(), "add the node as a learner with a new");
    cluster.replace_third(open_repairing);
}

TEST_CASE("advice: a removal that would leave no quorum succeeds once the missing voter runs") {
    three_nodes cluster(open_repairing);
    REQUIRE(eventually([&] {
        const u64 leader = cluster.nodes[1].status().role == role_kind::leader ? 1 : 2;
        const error why = cluster.nodes[leader].remove_member({3 - leader}, hang_timeout).why();
        REQUIRE_MESSAGE(is_caused_by_election(why), to_string(why));
        return to_string(why).find("Start the missing voters first") != std::string::npos;
    }));
    cluster.nodes.put(3, open_repairing(cluster.options(3)));
    cluster.nodes.on_leader([](auto& leader) { return leader.remove_member({2}, hang_timeout); });
    cluster.nodes.add("second");
}

// ---- custom logs ----

struct database {
    auto log() { return byte_log::threaded(custom::byte_store{&rows}); }
    std::map<u64, std::string> rows;
};

TEST_CASE("advice: each node has its own log store") {
    hosts site(2);
    database first, second;
    add_word(open<words>(node_options_of(site, 1).with(first.log())), "first");
    check_advice(open<words>(node_options_of(site, 2).with(first.log())).why(),
                 "give each node a separate store");
    add_word(open<words>(node_options_of(site, 2).with(second.log())), "second");
    CHECK(has_word(open<words>(node_options_of(site, 1).with(first.log())), "first"));
}

TEST_CASE("advice: a member whose log store is corrupt is added again with an empty store") {
    database store;
    const auto open_node = [&](const open_options& options) {
        return open<words>(options.with(store.log()));
    };
    three_nodes cluster(open_node);
    for (auto& [key, value] : store.rows) value.back() ^= 1;
    check_advice(open_node(cluster.options(3)).why(), "then add it again with an empty store");
    store.rows.clear();
    cluster.replace_third(open_node);
}

struct log_without_identity : byte_log::threaded<custom::byte_store> {
    using threaded::threaded;
    void stored_identity() = delete;
};

TEST_CASE("advice: a custom log is recovered with its components, and with one voter") {
    hosts site(2);
    database old, copy;
    const u64 cluster =
        add_word(open<words>(node_options_of(site, 1).with(old.log())), "first").status().cluster;
    offline_recovery asked;
    asked.directory = site.directory(1);
    asked.into = site.directory(2);
    asked.dry_run = false;
    check_advice(recover_offline(posix_files{}, asked).why(), "pass its components to recover_off");
    const auto recover = [&] {
        return recover_offline(log_without_identity({&old.rows}),
                               file_snapshots(asked.directory + "/snap"), copy.log(),
                               file_snapshots(asked.into + "/snap"), asked);
    };
    check_advice(recover().why(), "Set `who` to that node's id and cluster id");
    asked.who.self = {1};
    asked.who.cluster = cluster;
    configuration voters;
    for (const u64 id : {1U, 2U})
        voters.members.push_back({{id}, member_role::voter, {}, 0, site.address(id)});
    asked.members = voters;
    check_advice(recover().why(), "list any other nodes as learners");
    voters.members.back().role = member_role::learner;
    asked.members = voters;
    must(recover());
    CHECK(has_word(open<words>(node_options_of(site, 1).data_in(asked.into).with(copy.log())),
                   "first"));
}

// ---- states on disk ----

using tables = testing_support::table_files<posix_files>;

TEST_CASE("advice: a state directory is an ordinary directory of its own") {
    hosts site(1);
    const open_options options = node_options_of(site, 1);
    const auto save_in = [&](const std::string& state) {
        fs::remove_all(options.directory);
        return add_word(open<tables>(options, tables(state)), "table").snapshot(hang_timeout).why();
    };
    const std::string own = options.directory + "-state", link = options.directory + "-link";
    check_advice(save_in(options.directory), "Keep the state in a directory of its own");
    fs::create_directory(own);
    fs::create_directory_symlink(own, link);
    check_advice(save_in(link), "Return the path of an ordinary directory");
    fs::remove_all(own);
    CHECK_FALSE(save_in(own));
}

// Its checkpoints also contain a symbolic link, unless `links` is false.
struct linking_tables : tables {
    using tables::tables;
    result<void> checkpoint(const std::string& into) {
        if (links) fs::create_symlink("head", into + "/current");
        return tables::checkpoint(into);
    }
    bool links = true;
};

TEST_CASE("advice: a checkpoint is saved once it has no symbolic link") {
    hosts site(1);
    const auto save = [&](bool links) {
        linking_tables state(site.directory(1) + "-state");
        state.links = links;
        auto node = add_word(open<linking_tables>(node_options_of(site, 1), state), "table");
        return node.snapshot(hang_timeout).why();
    };
    check_advice(save(true), "Leave it out of the checkpoint");
    CHECK_FALSE(save(false));
}

TEST_CASE("advice: a backup is restored by the kind of state machine that wrote it") {
    hosts site(2);
    open_options restored = node_options_of(site, 2);
    restored.begin_with = must(add_word(open<words>(node_options_of(site, 1)), "first")
                                   .export_snapshot(site.directory(1) + "-copy", hang_timeout));
    check_advice(failure_of(open<tables>(restored, tables(site.directory(2) + "-state"))),
                 "Restore it with the version of the application that wrote it");
    CHECK(has_word(open<words>(restored), "first"));
}

}  // namespace advice_tests
