// The options and directories that a host rejects, and the messages that say why.

#include <groups/support/hosts.hpp>

namespace options_tests {

using namespace group_tests;

TEST_CASE("open_host() rejects bad options before it creates the directory") {
    hosts site(2);
    const auto rejects = [&](auto edit, std::string_view text) {
        host_options options = site.options(1);
        edit(options);
        check_error(open_host(options).why(), errc::invalid_option, text);
        CHECK_FALSE(std::filesystem::exists(site.directory(1)));
    };
    rejects([](host_options& bad) { bad.self(0); }, "the host has no id");
    rejects([](host_options& bad) { bad.data_in(""); }, "data_in()");
    rejects([](host_options& bad) { bad.peer(0, "127.0.0.1:1"); }, "must not be 0");
    rejects([](host_options& bad) { bad.peer(3, "no-port"); }, "no-port");
    rejects([&](host_options& bad) { bad.peer(2, site.address(2)); }, "host 2 is listed twice");
    rejects([](host_options& bad) { bad.node.who.cluster = 1; }, "node.who.cluster");
    rejects([](host_options& bad) { bad.node.bootstrap.emplace(); }, "node.bootstrap");
    rejects([](host_options& bad) { bad.node.check_quorum = false; }, "check_quorum");
    rejects([](host_options& bad) { bad.node.prevote = false; }, "prevote");
    rejects([](host_options& bad) { bad.node.command_bytes_max = 33U << 20; }, "32 MiB");
    rejects([](host_options& bad) { bad.live_log_bytes_max = 0; }, "live_log_bytes_max");
    rejects([](host_options& bad) { bad.quota.saves_max = 0; }, "saves_max");
    rejects([](host_options& bad) { bad.node.heartbeat_interval = {}; }, "heartbeat_interval");
}

TEST_CASE("a host rejects a directory that is in use, or that belongs to another host") {
    hosts site(2);
    site.start(1);
    CHECK(open_host(site.options(1)).why().code == errc::busy);
    site.stop(1);
    CHECK(open_host(site.options(2).data_in(site.directory(1))).why().code == errc::foreign);
    CHECK(open_host(site.options(1).name("another")).why().code == errc::foreign);
}

TEST_CASE("open() rejects bad options of a group, and stores nothing") {
    hosts site(2);
    group_host& host = site.start(1);
    const auto rejects = [&](const group_options& bad, std::string_view text) {
        check_error(host.open<words>(bad).why(), errc::invalid_option, text);
    };
    const auto with_node = [&](auto edit) {
        group_options options = group_options(8).members({1});
        edit(options.node.emplace(host.node_defaults()));
        return options;
    };
    rejects(group_options(0).members({1}), "id of a group");
    rejects(group_options(~u64{0}).members({1}), "id of a group");
    rejects(group_options(8).members({1}).join(1), "both members() and join()");
    rejects(group_options(8).join(0), "joining group 8");
    rejects(group_options(8).members({}), "do not include this host");
    rejects(group_options(8).members({2}), "do not include this host");
    rejects(group_options(8).members({1, 2, 2}), "host 2 twice");
    rejects(group_options(8).members({1, 3}), "host 3, whose address is not known");
    rejects(with_node([](node_options& bad) { bad.who.cluster = 1; }), "node.who.cluster");
    rejects(with_node([](node_options& bad) { bad.lease_reads = true; }), "lease_reads");
    rejects(with_node([](node_options& bad) { bad.operations_max = 0; }), "operations_max");
    group_options imports = group_options(8).join(1);
    imports.begin_with = "somewhere";
    rejects(imports, "begin_with needs members()");
    check_error(host.open<words>(group_options(8)).why(), errc::not_found,
                "does not store group 8");
    check_error(host.add_peer(0, "127.0.0.1:1").why(), errc::invalid_option, "must not be 0");
    check_error(host.add_peer(3, "no-port").why(), errc::invalid_option, "host:port");

    CHECK(host.groups().empty());
    site.create(8, {1}).add("valid");
    CHECK(host.open<words>(group_options(8).join(1)).why().code == errc::foreign);
}

TEST_CASE("reconfigure() changes a group's own options, but none that is fixed for the host") {
    hosts site(1);
    group_host& host = site.start(1);
    replicas<> group = site.create(3, {1});
    const auto rejects = [&](auto edit, std::string_view option) {
        node_options next = host.node_defaults();
        edit(next);
        check_error(group[1].reconfigure(next).why(), errc::invalid_option, option);
    };
    rejects([](node_options& bad) { bad.lease_reads = true; }, "lease_reads");
    rejects([](node_options& bad) { bad.heartbeat_interval = milliseconds(21); },
            "heartbeat_interval");
    rejects([](node_options& bad) { bad.election_timeout_min = milliseconds(301); },
            "election_timeout_min");
    rejects([](node_options& bad) { bad.election_timeout_max = seconds(1); },
            "election_timeout_max");
    rejects([](node_options& bad) { bad.check_quorum = false; }, "check_quorum");
    rejects([](node_options& bad) { bad.prevote = false; }, "prevote");
    rejects([](node_options& bad) { bad.message_bytes_max *= 2; }, "message_bytes_max");
    rejects([](node_options& bad) { bad.command_bytes_max *= 2; }, "command_bytes_max");

    node_options next = host.node_defaults();
    next.snapshot_free_min = u64{1} << 62;
    must(group[1].reconfigure(next));
    group.add("word");  // Committing it takes a new event-loop iteration, which applies `next`.
    CHECK(group[1].snapshot(hang_timeout).why().code == errc::no_space);
}

}  // namespace options_tests
