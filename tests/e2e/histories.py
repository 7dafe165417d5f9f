"""Unrelated clusters with equal ids, as single nodes and as hosts of many groups, over real connections."""

import re

import transient
from identity import ELECTION, grow, wipe
from readiness import wait_until_ready
from sharding import KEY, Sharded
from support import DEADLINE, Cluster, Node, info, retry, run, tests_of, wait_until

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


def test_resume_superseded():
    """a founder that its former peers have stopped runs again after one start with --resume-superseded"""
    with Cluster(1, election=ELECTION) as cluster:
        founder = cluster.nodes[0]
        grow(cluster, 2)
        wipe(founder)
        founder.start(wait=False)
        assert founder.process.wait(DEADLINE) == 3
        assert "--resume-superseded yes" in founder.log_text()
        cluster.nodes[1].kill()
        founder.words = lambda *more, words=founder.words(): words + list(more)
        for options in (["--resume-superseded", "yes"], []):
            wait_until_ready(founder.start(*options))
            assert founder.stop() == 0


if __name__ == "__main__":
    run(tests_of(globals()), together=3)
