"""Wiped disks and reused member ids, with real processes and TCP's rejection of unexpected directories."""

import os
import re
import shutil

import transient
from readiness import get, wait_until_ready
from support import (TIMED, Cluster, Error, Node, info, retry, retry_until_rejected, run, take_in, tests_of,
                     wait_until)

ELECTION = TIMED


def wipe(node):
    node.kill()
    shutil.rmtree(node.data)


def grow(cluster, count):
    """Adds nodes up to `count`. The founders keep the options that they were first started with."""
    leader = cluster.leader()
    for founder in cluster.nodes:
        founder.words = lambda words=founder.words(): words
    fresh = [Node(cluster, number + 1) for number in range(len(cluster.nodes), count)]
    cluster.nodes += fresh
    for node in fresh:
        take_in(node, leader)
    wait_until_ready(*cluster.nodes)


def wait_for_instruction(node):
    wait_until(lambda: "RAFT FOUND" in get(node, "/readyz")[1], what="node %d to ask for the instruction" % node.id)


def wait_for_refusal(node):
    wait_until(lambda: "claims its place" in get(node, "/overview.json")[1], what="node %d to refuse" % node.id)
    assert get(node, "/readyz")[0] == 503
    wait_until(lambda: "two separate clusters have the same id" in node.log_text(), what="the reason in the log")


def replace_by_hand(cluster, node):
    wipe(node)
    assert retry(transient.REMOVAL, cluster.ask_leader, "RAFT", "REMOVE", node.id) == "OK"
    take_in(node, cluster.leader())
    wait_until_ready(node)


def test_superseded_founder():
    """a wiped founder of a cluster of one refuses to serve when a member contacts it, also after a restart"""
    with Cluster(1, election=ELECTION) as cluster:
        cluster.write(5)
        founder = cluster.nodes[0]
        grow(cluster, 3)
        wipe(founder)
        for _ in range(2):
            wait_for_refusal(founder.start())
            founder.kill()
        assert len(re.findall("two separate clusters have the same id", founder.log_text())) >= 2
        assert cluster.leader().ask("GET", "k0") == b"v0" + b"x" * 20


def test_second_cluster_with_other_options():
    """a wiped founder refuses to serve even if it was restarted with --join before a member contacted it"""
    with Cluster(1, election=ELECTION) as cluster:
        founder = cluster.leader()
        cluster_id = info(founder, "cluster")["cluster_id"]
        grow(cluster, 3)
        for node in cluster.nodes[1:]:
            node.kill()
        wipe(founder)
        founder.start()
        cluster.write(5, "ghost")
        assert founder.stop() == 0
        del founder.words  # Its options now list all three nodes.
        for node in cluster.nodes:
            node.start("--join", cluster_id)
        wait_for_refusal(founder)
        assert "two separate clusters have the same id" in founder.log_text()


def test_second_cluster_with_a_raised_level():
    """two wiped founders refuse to serve even if they have changed their configuration and were restarted"""
    with Cluster(2, election=ELECTION) as cluster:
        cluster_id = info(cluster.leader(), "cluster")["cluster_id"]
        grow(cluster, 5)  # The added members must be a quorum, or they might be leftovers.
        founders, added = cluster.nodes[:2], cluster.nodes[2:]
        for node in added:
            node.kill()
        for node in founders:
            wipe(node)
        for node in founders:
            node.start()
        assert retry(transient.LEVEL, cluster.ask_leader, "RAFT", "LEVEL", 2) == "OK"
        for node in founders:
            cluster.caught_up(node)
        for node in founders:
            assert node.stop() == 0
        for node in founders:
            node.start()
        wait_until_ready(*founders)
        for node in added:
            node.start("--join", cluster_id)
        for node in founders:
            wait_for_refusal(node)


def test_second_cluster_adds_the_real_members():
    """members that a wiped founder has added to its second cluster keep their own log"""
    with Cluster(1, election=ELECTION) as cluster:
        cluster.write(5)
        founder = cluster.nodes[0]
        cluster_id = info(founder, "cluster")["cluster_id"]
        grow(cluster, 3)
        for node in cluster.nodes[1:]:
            node.kill()
        wipe(founder)
        founder.start()
        cluster.wait_for_agreement()
        cluster.write(40, "ghost")
        for node in cluster.nodes[1:]:
            assert founder.ask("RAFT", "ADD", node.id, "127.0.0.1:%d" % node.peer) == "OK"
        for node in cluster.nodes[1:]:
            node.start("--join", cluster_id)
        wait_for_refusal(founder)
        founder.kill()
        assert cluster.leader().ask("DBSIZE") == 5


def test_stray_learner():
    """a learner of a second cluster with the same id does not stop the real founder"""
    with Cluster(1, election=ELECTION) as cluster:
        cluster.write(5)
        founder, stray = cluster.nodes[0], Node(cluster, 2)
        founder.words = lambda words=founder.words(): words
        founder.kill()
        os.rename(founder.data, founder.data + "-unmounted")
        founder.start()
        cluster.wait_for_agreement()
        cluster.write(40, "ghost")
        cluster.nodes.append(stray)
        stray.start("--join", info(founder, "cluster")["cluster_id"])
        assert founder.ask("RAFT", "ADD", 2, "127.0.0.1:%d" % stray.peer) == "OK"
        cluster.caught_up(stray)
        wipe(founder)
        os.rename(founder.data + "-unmounted", founder.data)
        for _ in range(2):  # A superseded directory would not open a second time.
            mark = len(founder.log_text())
            founder.start()
            wait_until(lambda: "peer=2 connected" in founder.log_text()[mark:] or founder.dead(), what="contact")
            wait_until(founder.serves, what="the founder to serve")
            assert founder.ask("SET", "k0", "again") == "OK" and founder.ask("DBSIZE") == 5
            assert founder.stop() == 0


def test_replaced_directory_returns():
    """a removed voter that starts on its old directory does not disturb its replacement at another address"""
    with Cluster(3, election=ELECTION) as cluster:
        cluster.write(5)
        one, two, old = cluster.nodes
        old.words = lambda words=old.words(): words
        old.kill()
        assert retry(transient.REMOVAL, cluster.ask_leader, "RAFT", "REMOVE", 3) == "OK"
        leader = cluster.leader()
        new = cluster.nodes[2] = Node(cluster, 3)
        new.data, new.log = new.data + "-new", new.log + "-new"
        take_in(new, leader)
        wait_until_ready(*cluster.nodes)
        for node in (one, two):  # The lists in their options still have the old address.
            assert node.stop() == 0
            wait_until_ready(node.start())
        old.start()
        try:
            wait_until(lambda: "rejected this node" in old.log_text(), what="the old directory to be rejected")
            one.kill()  # From now on every write needs the replacement.
            assert retry(transient.IDEMPOTENT, cluster.ask_leader, "SET", "late", "1") == "OK"
            assert cluster.leader().ask("DBSIZE") == 6
            assert isinstance(old.ask("SET", "ghost", "1"), Error)
        finally:
            old.kill()


def test_founding_on_request():
    """with --found on-request a cluster waits for RAFT FOUND, and a wiped founder never serves"""
    with Cluster(1, options=["--found", "on-request"], election=ELECTION, start=False) as cluster:
        founder = cluster.nodes[0].start()
        wait_for_instruction(founder)
        assert "RAFT FOUND" in founder.ask("SET", "a", "1")
        assert founder.ask("RAFT", "FOUND") == "OK"
        cluster.wait_for_agreement()
        cluster.write(5)
        assert isinstance(founder.ask("RAFT", "FOUND"), Error)
        grow(cluster, 3)
        wipe(founder)
        founder.start()
        retry_until_rejected("not a member yet", transient.ELECTION + transient.NOT_MEMBER,
                             founder.ask, "SET", "ghost", "1")
        assert founder.raft()["last_log_index"] == 0
        assert isinstance(founder.ask("RAFT", "FOUND"), Error)
        survivor = wait_until(lambda: next((node for node in cluster.nodes[1:] if node.serves()), None))
        assert survivor.ask("RAFT", "REMOVE", 1) == "OK"
        assert survivor.ask("RAFT", "ADD", 1, "127.0.0.1:%d" % founder.peer) == "OK"
        assert retry(transient.PROMOTION, survivor.ask, "RAFT", "PROMOTE", 1) == "OK"


def test_one_instruction_founds_three():
    """RAFT FOUND on one of three nodes founds the cluster"""
    with Cluster(3, options=["--found", "on-request"], election=ELECTION, start=False) as cluster:
        for node in cluster.nodes:
            node.start()
        wait_for_instruction(cluster.nodes[1])
        assert cluster.nodes[1].ask("RAFT", "FOUND") == "OK"
        wait_until_ready(*cluster.nodes)


def test_every_voter_in_turn():
    """all three disks are replaced in turn, and the last node catches up through the old configurations"""
    with Cluster(3, election=ELECTION) as cluster:
        cluster.write(5)
        for node in cluster.nodes:
            replace_by_hand(cluster, node)
        assert cluster.leader().ask("GET", "k4") == b"v4" + b"x" * 20


def test_sleeper_accepts_the_replacement():
    """a voter that was down during a replacement elects the replacement"""
    with Cluster(5, election=ELECTION) as cluster:
        one, two, three, four, five = cluster.nodes
        cluster.write(5)
        wait_until_ready(*cluster.nodes)
        one.kill()
        replace_by_hand(cluster, five)
        four.kill()
        assert retry(transient.IDEMPOTENT, cluster.ask_leader, "SET", "late", "1") == "OK"
        two.kill()
        three.kill()
        one.start()
        four.start()
        assert cluster.leader().ask("GET", "late") == b"1"


def test_removed_pair():
    """two removed members that start empty with their old options wait to be added"""
    with Cluster(3, election=ELECTION) as cluster:
        one, two, three = cluster.nodes
        cluster.write(5)
        cluster.make_leader(one)
        for node in (two, three):
            assert retry(transient.REMOVAL, one.ask, "RAFT", "REMOVE", node.id) == "OK"
            wipe(node)
        for node in (two, three):
            node.start()
            assert info(node, "cluster")["cluster_id"] == info(one, "cluster")["cluster_id"]
        for node in (two, three):
            wait_until(lambda: re.search("is new.*(waiting to be added|was removed)", node.log_text().split("ready id=")[-1], re.S),
                       what="node %d to learn that it is no member" % node.id)
            assert isinstance(node.ask("SET", "ghost", "1"), Error)
        assert one.serves()


if __name__ == "__main__":
    run(tests_of(globals()), together=3)
