"""Advice about peers that reject each other or do not respond, followed literally as in advice.py."""

import re
import shutil

from advice import (ELECTION, add_and_promote, check_data, cluster_id_of, logged, restart_in_new_directory,
                    send_to_leader)
from identity import grow
from raftctl import address, attempt, join_node, raftctl, roles
from readiness import page
from sharding import KEY, Sharded
from support import SHORT, Cluster, Node, info, run, tests_of, wait_until


def shown(node, text):
    wait_until(lambda: text in page(node)["summary"], "%r on the page of node %d" % (text, node.id))


def first_start_with_mistake(mistake, *advice):
    """Node 2 first starts after `mistake(node)`, which must make the nodes log `advice`. It then starts correctly."""
    with Cluster(2, election=SHORT, start=False) as cluster:
        one, two = cluster.nodes
        correct = dict(vars(two))
        one.start()
        mistake(two)
        two.start()
        for text in advice:
            wait_until(lambda: text in one.log_text() + two.log_text(), text)
        two.kill()
        two.__dict__ = correct
        restart_in_new_directory(two)
        cluster.write(20)
        check_data(cluster)


def test_other_cluster_name():
    """members form a cluster once they have the same cluster name"""
    first_start_with_mistake(lambda node: setattr(node, "options", ["--cluster-name", "other"]),
                             "Give all members the same cluster name", "Keep the data of both nodes, and compare their")


def test_host_and_single_node():
    """members form a cluster once none of them has --groups"""
    first_start_with_mistake(lambda node: setattr(node, "options", ["--groups", "2"]),
                             "Start all members in the same way")


def test_wrong_addresses():
    """a member reaches its peers once its list no longer swaps their addresses"""
    with Cluster(3, election=ELECTION) as cluster:
        cluster.write(20)
        one, two, three = cluster.nodes
        one.kill()
        one.address_of = lambda other: "127.0.0.1:%d" % {1: one.peer, 2: three.peer, 3: two.peer}[other.id]
        one.start()
        logged(three, "expected a different node at this address. Correct the addresses in that node's list")
        logged(one, "Correct that member's address in this node's list")
        one.kill()
        del one.address_of
        one.start()
        cluster.make_leader(one)
        check_data(cluster)


def test_duplicate():
    """the members report a process that runs on a copy of a data directory, and are ready once it has stopped"""
    with Cluster(3, election=ELECTION) as cluster:
        cluster.write(20)
        leader, original = cluster.leader(), cluster.followers()[0]
        original.kill()
        copy = Node(cluster, original.id)
        copy.data, copy.log = original.data + "-copy", original.log + "-copy"
        shutil.copytree(original.data, copy.data, ignore=shutil.ignore_patterns("*.sock"))
        copy.options = ["--listen", address(copy)]
        original.start()
        cluster.wait_until_connected()
        copy.start()
        try:
            logged(leader, "is running twice.*Stop the duplicate")
            wait_until(lambda: re.search("another process is running with the same id. Stop the duplicate",
                                         original.log_text() + copy.log_text()), "a rejection")
        finally:
            copy.kill()
        cluster.make_leader(original)
        check_data(cluster)


def test_client_port():
    """a member reaches a peer once its list has the peer port instead of the client port"""
    with Cluster(2, election=SHORT, start=False) as cluster, Cluster(1) as other:
        one, two = cluster.nodes
        one.address_of = lambda node: address(one) if node is one else "127.0.0.1:%d" % other.nodes[0].client
        logged(one.start(), "Check the address. It may be the client port")
        one.kill()
        del one.address_of
        cluster.start()
        cluster.write(20)
        check_data(cluster)


def test_other_history():
    """a node on the directory of an earlier cluster is accepted once it has a new directory"""
    with Cluster(1, election=ELECTION) as cluster, Cluster(1, election=ELECTION) as earlier:
        cluster.write(20)
        grow(earlier, 2)
        leader, node = cluster.leader(), earlier.nodes.pop()
        cluster_id = cluster_id_of(leader)
        assert leader.ask("RAFT", "ADD", 2, address(node)) == "OK"
        logged(leader, "keep that directory and restart the node on a new one")
        node.kill()
        earlier.nodes[0].kill()
        node.cluster, node.data = cluster, node.data + "-new"
        cluster.nodes.append(node)
        node.start("--join", cluster_id)
        raftctl(cluster.nodes, "promote", 2)
        check_data(cluster)


def test_host_with_other_members():
    """a host that was created with other members joins with a new directory"""
    with Sharded(1) as hosts:
        hosts.put(KEY[1], "kept")
        founder, new = hosts.nodes[0], Node(hosts, 2)
        cluster_id = info(founder)["cluster_id"]
        hosts.nodes.append(new)
        founder.kill()
        for node in hosts.nodes:
            node.start()
        logged(founder, "To add a member, start it with --join " + cluster_id)
        logged(new, "Keep both directories. To add a node, start it with a new --data and --join")
        new.kill()
        new.data += "-new"
        new.start("--join", cluster_id)
        hosts.add_voter(new)
        hosts.wait_until_ready()
        assert hosts.ask("GET", KEY[1]) == b"kept"


def test_silent_members():
    """the status page stops reporting members once they run again, and a silent learner can then be promoted"""
    with Cluster(3, election=ELECTION) as cluster:
        cluster.write(20)
        leader, follower, learner = cluster.leader(), cluster.followers()[0], join_node(cluster)
        raftctl(cluster.nodes, "add", 4, address(learner))
        cluster.caught_up(learner)
        learner.kill()
        shown(leader, "Node 4 is not responding. Check that it is running")
        follower.kill()
        shown(leader, "are not responding. Check that they are running")
        logged(leader, "Connection refused. Start that node, or check the address")
        follower.start()
        assert "cannot be promoted yet, because it is not responding" in leader.ask("RAFT", "PROMOTE", 4)
        learner.start(*learner.process.args[-2:])
        raftctl(cluster.nodes, "promote", 4)
        shown(cluster.leader(), "All 4 members are responding")
        check_data(cluster)


def test_waiting_for_the_command():
    """a wiped founder that waits for the command to bootstrap finds its cluster once the other members run"""
    with Cluster(1, election=ELECTION) as cluster:
        cluster.write(20)
        founder = cluster.nodes[0]
        cluster_id = cluster_id_of(founder)
        grow(cluster, 3)
        for node in cluster.nodes:
            node.kill()
        words = founder.words()
        founder.words = lambda: words + ["--found", "on-request"]
        restart_in_new_directory(founder)
        shown(founder, "If the cluster already exists, start its other members instead")
        for node in cluster.nodes[1:]:
            node.start("--join", cluster_id)
        steps = logged(founder, r"to bring node 1 back.*(RAFT REMOVE 1).*")
        wait_until(lambda: send_to_leader(cluster, steps[1]), steps[1])
        del founder.words
        restart_in_new_directory(founder, "--join", cluster_id)
        add_and_promote(cluster, steps[0])
        check_data(cluster)


def test_restart_leader_with_heal():
    """a wiped member returns once the leader has been restarted with the option that the status page names"""
    with Cluster(3, election="300-600") as cluster:  # The leader waits 30 election timeouts for the old directory.
        cluster.wait_for_agreement()
        cluster.write(20)
        leader, (wiped, other) = cluster.leader(), cluster.followers()
        wiped.options = ["--heal", "yes"]
        restart_in_new_directory(wiped)

        def has_returned():
            for node in leader, other:  # A restart may make the other member the leader.
                if found := re.search(r"Restart the leader with (--heal yes), or", page(node)["summary"]):
                    node.kill()
                    node.start(*found[1].split())
            return wiped.raft()["last_log_index"] > 20 and attempt(cluster.nodes, "status")[0] == 0
        wait_until(has_returned, "the wiped member")
        check_data(cluster)


def test_unmounted_directory_with_heal():
    """a node that is stopped when it asks to be taken back resumes on its original directory"""
    with Cluster(3, ["--heal", "yes"], ELECTION) as cluster:
        cluster.write(20)
        node = cluster.followers()[0]
        node.kill()
        volume, node.data = node.data, node.data + "-unmounted"
        node.start()
        logged(node, "is not mounted, stop this node now")
        node.kill()
        node.data = volume
        node.start()
        check_data(cluster)


def test_standby():
    """a learner with the option that the status page names replaces a dead voter, and another one the next"""
    with Cluster(3, ["--replace-after", 1], SHORT) as cluster:
        cluster.wait_for_agreement()
        cluster.write(20)
        for _ in range(2):
            dead = cluster.followers()[0]
            dead.kill()
            option = wait_until(lambda: re.search(r"Add a learner that runs with (.*?)\.",
                                                  page(cluster.leader())["summary"]), "the advice")[1]
            cluster.nodes.append(Node(cluster, len(cluster.nodes) + 1))
            new = cluster.nodes[-1].start("--join", cluster_id_of(cluster.alive()[0]), *option.split())
            wait_until(lambda: send_to_leader(cluster, "RAFT ADD %d %s" % (new.id, address(new))), "the learner")
            wait_until(lambda: roles(cluster.alive()) == {node.id: "voter" for node in cluster.alive()}, "a new voter")
            assert any("Add another standby learner" in node.log_text() for node in cluster.nodes)
        check_data(cluster)


if __name__ == "__main__":
    run(tests_of(globals()), together=4)
