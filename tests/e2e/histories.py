"""Unrelated clusters with equal ids, as single nodes and as hosts of many groups, over real connections."""

import re

import transient
from identity import ELECTION, grow, wait_for_refusal, wipe
from raftctl import FAILED, raftctl
from readiness import wait_until_ready
from sharding import KEY, Sharded
from support import Cluster, Node, free_port, info, retry, run, tests_of, wait_until

BOTH_HISTORIES = r"has the history ([0-9a-f]{12}), and this node has (?!\1)[0-9a-f]{12}"


def wait_for_rejection(node):
    wait_until(lambda: re.search(BOTH_HISTORIES, node.log_text()), "node %d to name both histories" % node.id)


def test_wrong_address():
    """adding a voter of another cluster by mistake stops nothing and changes no data"""
    with Cluster(1, election=ELECTION) as production, Cluster(1, election=ELECTION) as staging:
        production.write(5)
        staging.write(9)
        grow(staging, 2)
        leader = production.leader()
        assert leader.ask("RAFT", "ADD", 2, "127.0.0.1:%d" % staging.nodes[1].peer) == "OK"
        wait_for_rejection(leader)
        assert leader.stop() == 0
        leader.start()
        assert production.leader().ask("DBSIZE") == 5 and staging.leader().ask("DBSIZE") == 9


def test_leftover_host():
    """a host on the directory of an earlier cluster is rejected by the rebuilt cluster"""
    with Sharded(1) as cluster:
        founder, leftover = cluster.nodes[0], Node(cluster, 2)
        founder.words = lambda words=founder.words(): words
        cluster_id = info(founder, "cluster")["cluster_id"]
        cluster.nodes.append(leftover)
        leftover.start("--join", cluster_id)
        address = "127.0.0.1:%d" % leftover.peer
        for group in KEY:
            assert cluster.ask("RAFT", group, "ADD", 2, address) == "OK"
        wait_until_ready(leftover)
        assert leftover.stop() == 0
        wipe(founder)
        wait_until_ready(founder.start())
        leftover.start("--join", cluster_id)
        retry(transient.CHANGE, cluster.ask, "RAFT", 1, "ADD", 2, address, final=["is a member already"])
        for node in cluster.nodes:
            wait_for_rejection(node)
        assert cluster.ask("SET", KEY[1], "rebuilt") == "OK"


def test_refusal_ends():
    """raftctl explains why a sole founder refuses to serve, and that founder serves again only once it is resumed"""
    with Cluster(1, election=ELECTION) as cluster:
        founder = cluster.nodes[0]
        grow(cluster, 3)
        wipe(founder)
        wait_for_refusal(founder.start())
        assert "expects a different data directory" in raftctl([founder], "status", status=FAILED)["error"]
        for node in cluster.nodes[1:]:
            node.kill()
        assert founder.stop() == 0
        wait_for_refusal(founder.start())
        assert "resume" in raftctl([founder], "status", status=FAILED)["error"]
        assert founder.stop() == 0
        founder.words = lambda words=founder.words(): words + ["--resume-superseded", "yes"]
        first_starts = founder.log_text().count(" is new")
        wait_until_ready(founder.start())
        assert founder.log_text().count(" is new") == first_starts > 0, founder.log_text()


def test_mixed_endpoints():
    """raftctl status fails for unrelated leaders with equal cluster ids, and names their histories"""
    with Cluster(1) as one, Cluster(1) as other:
        nodes = [one.leader(), other.leader()]
        result = raftctl(nodes, "status", status=FAILED)
        for node, shown in zip(nodes, result["nodes"]):
            history = node.raft()["history_id"]
            assert shown["groups"][0]["history"] == history and history in result["error"]


def test_set_address():
    """the leader reaches a moved member that cannot dial it, once raftctl has changed the member's address"""
    with Cluster(1, election=ELECTION) as cluster:
        grow(cluster, 3)
        moved, cluster_id = cluster.nodes[2], info(cluster.nodes[0], "cluster")["cluster_id"]
        moved.kill()
        moved.peer, nowhere = free_port(), free_port()
        moved.address_of = lambda other: "127.0.0.%d:%d" % ((1, moved.peer) if other is moved else (other.id, nowhere))
        moved.start("--join", cluster_id)
        for _ in range(2):
            raftctl(cluster.nodes, "set-address", 3, moved.address_of(moved))
        assert raftctl(cluster.nodes, "members")["groups"][0]["members"][2]["address"] == moved.address_of(moved)
        raftctl(cluster.nodes, "transfer", 1)  # The options of node 2 list the old address.
        wait_until_ready(moved)
        assert "not a member" in raftctl(cluster.nodes, "set-address", 9, "127.0.0.1:9", status=FAILED)["error"]
        raftctl(cluster.nodes, "set-address", 3, "nonsense", status=FAILED)


if __name__ == "__main__":
    run(tests_of(globals()), together=3)
