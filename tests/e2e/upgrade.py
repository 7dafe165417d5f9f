"""The kvd of the first release and today's in one cluster: upgraded and downgraded one by one under
judged load, with snapshots that cross in both directions."""

import contextlib
import glob
import os
import pathlib
import shutil
import subprocess
import threading
import time

import transient
from protection import Authority, Counting, Guarded, need_tls
from recorder import History, Mixed
from support import DEADLINE, KVD, TIMED, Cluster, Error, info, retry, retry_until_rejected, run, tests_of, wait_until

OLD = os.environ["KVD_OLD"]
NEW_WORDS = ("--follower", "linearizable", "--disk-format", "1")


def begin(node, program):
    node.program = program
    node.start(*(NEW_WORDS if program == KVD else ()))


def cluster_of(*programs, election=TIMED):
    cluster = Cluster(len(programs), ("--snapshot-entries", 300, "--trailing", 0, "--segment-bytes", 65536),
                      election, start=False)
    for node, program in zip(cluster.nodes, programs):
        begin(node, program)
    return cluster


def exchange(cluster, node, program, leader, crash):
    """It is away for so long that it needs a snapshot, which `leader` sends."""
    node.kill() if crash else node.stop()
    cluster.make_leader(leader)
    had = leader.raft()["last_log_index"]

    def out_of_reach():
        cluster.write(200, "filler")
        retry(transient.SNAPSHOT, leader.ask, "SNAPSHOT")
        return leader.raft()["first_log_index"] > had + 10
    wait_until(out_of_reach, what="a compaction")
    begin(node, program)
    cluster.caught_up(node)
    wait_until(lambda: node.raft()["snapshots_installed"] > 0, what="an install")


@contextlib.contextmanager
def judged_load(cluster):
    """Gives a function that counts the answers so far."""
    history, stop = History(os.path.join(cluster.folder, "history")), threading.Event()
    clients = [Mixed(number, 1, cluster.nodes, history, stop) for number in range(1, 5)]

    def answered():
        assert not any(each.broken for each in clients), [each.broken for each in clients]
        return sum(each.counts["got"] for each in clients)
    for each in clients:
        each.start()
    try:
        yield answered
    finally:
        stop.set()
    for each in clients:
        each.join()
    history.close()
    assert answered() > 100
    judged = subprocess.run([os.environ["KVD_JUDGE"], history.path], capture_output=True, text=True)
    assert judged.returncode == 0, judged.stdout
    for node in cluster.nodes:
        assert "damaged" not in node.log_text() and "corrupt" not in node.log_text(), node.log_text()


def test_rolling():
    """up and down again, node by node: every history is linearizable, and nobody hangs up"""
    with cluster_of(OLD, OLD, OLD) as cluster:
        cluster.leader()
        one, two, three = cluster.nodes
        with judged_load(cluster):
            for node, program, leader, crash in (
                    (one, KVD, two, False), (two, KVD, one, True), (three, KVD, one, False),
                    (one, OLD, two, True), (two, OLD, one, False), (three, OLD, one, True)):
                exchange(cluster, node, program, leader, crash)


def test_from_plain_to_tls_and_back():
    """plain, both, yes and back, node by node: linearizable, and no gap but at the transfers"""
    need_tls()
    authority = Authority()
    with Guarded(3, ("--request-ms", 5000)) as cluster:
        for node in cluster.nodes:
            node.give(authority.for_node(node.id))
            node.trust(authority)
            begin(node, OLD)

        def restart(node, mode):
            if cluster.leader() is node:
                cluster.make_leader(cluster.followers()[0])
            leader = cluster.leader()
            term = leader.raft()["term"]
            with Counting(leader.connect()):  # a gap of --request-ms would be an error
                assert node.stop() == 0
                node.options = node.files() + ["--tls-cluster", mode] if mode else []
                begin(node, KVD if mode else OLD)
                cluster.caught_up(node)
            goal = answered() + 20
            wait_until(lambda: answered() > goal, what="answers")
            assert [each.raft()["term"] for each in cluster.nodes] == [term] * 3, (node.id, mode)
        cluster.write(50, "early")
        with judged_load(cluster) as answered:
            for mode in ("both", "yes", "both", None):
                for node in cluster.nodes:
                    restart(node, mode)
                    if (mode, node.id) == ("both", 1) and cluster.nodes[1].program == OLD:
                        assert node.metric("raftkit_peer_secured") == 0
                if mode:
                    wait_until(lambda: all(node.secured() for node in cluster.nodes), what="TLS")
        assert cluster.leader().ask("GET", "early49").startswith(b"v49")
        for node in cluster.nodes:  # the old program can't be asked for all that may leak
            node.kill()


def test_who_speaks_what():
    """a follower reads under a new leader and redirects under an old one; both say who is old"""
    with cluster_of(KVD, KVD, OLD) as cluster:
        new, other, old = cluster.nodes
        cluster.make_leader(new)
        assert new.ask("SET", "k", "1") == "OK"
        assert other.ask("GET", "k") == b"1"
        wait_until(lambda: new.raft()["wire_1_members"] == old.id, what="the old member to be named")
        assert new.raft()["wire"] == 2
        cluster.make_leader(old)
        assert other.ask("GET", "k").endswith("127.0.0.1:%d" % old.client)
        assert other.raft()["wire_1_members"] == old.id
        term = old.raft()["term"]
        for node in (new, other):  # each connection begins with a marker
            node.kill()
            begin(node, KVD)
            cluster.caught_up(node)
        assert old.raft()["term"] == term


def test_old_leader_promises_nothing():
    """the crash of an old leader is noticed by its time-out: it may have had a lease"""
    with cluster_of(KVD, KVD, OLD) as cluster:
        old = cluster.nodes[2]
        cluster.make_leader(old)
        assert cluster.seconds_until_campaign() >= 2


def overview(node):
    with node.connect() as one:
        one.send(b"GET /overview.json HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: close\r\n\r\n")
        one.closed_by_peer()
        return one.data.decode()


def files_of(folder):
    return {path: path.read_bytes() for path in pathlib.Path(folder).rglob("*") if path.is_file()}


def test_level():
    """level 2 waits for the last old member; then the old program changes nothing and gets nothing"""
    with cluster_of(KVD, KVD, OLD) as cluster:
        leader, other, last = cluster.nodes
        cluster.make_leader(leader)
        cluster.write(20)
        retry_until_rejected("node 3 runs a software version", transient.LEVEL, leader.ask, "RAFT", "LEVEL", 2)
        assert (leader.raft()["level"], leader.raft()["level_waits_for"]) == (1, 3)
        assert "Node 3 runs version 0.1" in overview(leader)
        assert other.ask("RAFT", "LEVEL", 2).startswith("MOVED")
        session = leader.ask("ONCE", "BEGIN")
        assert "needs feature level 2" in leader.ask("ONCE", session, 1, "INCR", "n")
        assert "send RAFT LEVEL 2" in leader.ask("SET", "lock", "me", "PX", 5000)
        assert "levels 1 to 2" in leader.ask("RAFT", "LEVEL", 3)
        last.stop()
        begin(last, KVD)
        # The leader may not have noticed the restart yet.
        assert retry((*transient.LEVEL, "node 3 runs a software version"), leader.ask, "RAFT", "LEVEL", 2) == "OK"
        cluster.caught_up(last)
        assert last.ask("RAFT", "LEVEL") == 2
        assert [node.ask("ONCE", session, 1, "INCR", "n") for node in cluster.nodes] == [1, 1, 1]
        assert "cannot be lowered" in leader.ask("RAFT", "LEVEL", 1)
        assert b"raftkit_level{" in leader.ask("RAFT", "METRICS")
        for compacted in (False, True):  # the list as an entry; as the log's base, and in a snapshot
            if compacted:
                cluster.write(700, "filler", 200)
                cluster.caught_up(last)
                assert not isinstance(last.ask("SNAPSHOT"), Error)
            last.kill()
            before = files_of(last.data)
            last.program = OLD
            last.start(wait=False)
            assert last.process.wait(DEADLINE) == 3, last.log_text()
            assert files_of(last.data) == before
            begin(last, KVD)
            cluster.caught_up(last)
            assert last.ask("GET", "k19").startswith(b"v19")

        # An old program that joins is a member without entries, and keeps its connection.
        last.kill()
        assert leader.ask("RAFT", "REMOVE", last.id) == "OK"
        shutil.rmtree(last.data)
        last.program = OLD
        last.start("--join", info(leader, "cluster")["cluster_id"])
        retry(transient.CHANGE, leader.ask, "RAFT", "ADD", last.id, "127.0.0.1:%d" % last.peer,
              final=["is a member already"])
        wait_until(lambda: last.raft()["leader_id"] == leader.id, what="heartbeats")
        time.sleep(0.5)  # Gives a faulty leader time to send entries.
        assert last.raft()["last_log_index"] == 0
        assert leader.raft()["level_waits_for"] == last.id
        assert "damaged" not in last.log_text() and "corrupt" not in last.log_text()
        last.stop()
        begin(last, KVD)
        cluster.caught_up(last)

        # The way back.
        exported, store = (os.path.join(cluster.folder, name) for name in ("export", "store"))
        inspect = os.environ["KVD_INSPECT"]
        subprocess.run([inspect, "export", leader.data, exported, "--level", "1"], check=True, capture_output=True)
        subprocess.run([inspect, "import", exported, store], check=True, capture_output=True)
    with Cluster(1, start=False) as back:
        back.nodes[0].program = OLD
        back.nodes[0].start("--begin-with", glob.glob(store + "/snap-*")[0])
        assert back.leader().ask("GET", "k19").startswith(b"v19")


if __name__ == "__main__":
    run(tests_of(globals()), together=2)
