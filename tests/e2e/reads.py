"""Linearizable reads, at the leader and elsewhere, at the moments at which one that is answered too early
shows. Random faults seldom meet them, so the schedules are made on purpose."""

import time

import transient
from support import DEADLINE, HELD, NEVER, SLOW, TIMED, Cluster, Error, encode, is_accepted, run, tests_of, wait_until
from wires import FaultyCluster


def begun(*options, patience=()):
    """Three nodes; `patience`: election timeouts of some that differ from the others'."""
    cluster = FaultyCluster(3, ("--heartbeat-ms", 20) + options, "200-400", seed=1)
    for node, election in zip(cluster.nodes, patience):
        node.election = election
    for node in cluster.nodes:
        cluster.begin(node)
    return cluster


def cut_off(cluster, node):
    for each in cluster.nodes:
        if each is not node:
            cluster.wires.cut([(node.id, each.id), (each.id, node.id)], "drop")


def test_deposed_leader():  # scenario F102
    """a leader that does not know yet that another was elected answers no read with what was before"""
    # Its patience keeps it in office while the others, who have less, replace it.
    with begun("--request-ms", 5000, patience=[NEVER, TIMED, TIMED]) as cluster:
        old, *others = cluster.nodes
        cluster.make_leader(old)
        assert old.ask("SET", "k", "old") == "OK"
        assert old.ask("GET", "k") == b"old"
        cut_off(cluster, old)
        wait_until(lambda: any(is_accepted(each.ask("SET", "k", "new"), transient.IDEMPOTENT) for each in others),
                   "another leader")
        with old.connect() as one:
            one.send(encode("GET", "k") * 20)
            seen = {one.read() for _ in range(20)}
        assert old.raft()["role"] == "leader", "it resigned too early for this test"
        assert all(isinstance(each, Error) for each in seen), seen
        cluster.wires.heal()
        wait_until(lambda: old.raft()["role"] == "follower", what="the old leader to follow")


def test_new_leader():  # scenarios F99 and F100, known bug 93
    """a new leader applies what its predecessor acknowledged before it answers the first read"""
    # A transfer fails if it takes longer than the election timeout, and kvd closes a connection that it has
    # redirected for five seconds. So only the first election has a short timeout, and only transfers move the leader.
    long_timeout = HELD
    with begun(patience=["200-400", long_timeout, long_timeout]) as cluster:
        first, old = cluster.nodes[:2]
        cluster.make_leader(old)
        first.kill()
        first.election = long_timeout
        cluster.begin(first)
        # Slow syncs make a long moment of the one in which it leads and has not applied that yet.
        for disk in cluster.disks.values():
            disk.set("slow 20")
        for turn in range(6):
            # A former leader closes its connections when it learns of its successor, so connect only after that.
            assert cluster.leader() is old
            new = cluster.nodes[old.id % 3]
            with old.connect() as one, new.connect() as other:
                # In one message: the entry is committed when the leadership goes, and nobody was told.
                one.send(encode("SET", "k", turn) + encode("RAFT", "TRANSFER", new.id))
                assert one.read() == "OK"
                seen, end = other.ask("GET", "k"), time.monotonic() + DEADLINE
                while not is_accepted(seen, transient.ELECTION) and time.monotonic() < end:
                    seen = other.ask("GET", "k")
            assert seen == b"%d" % turn, (turn, seen)
            old = new


def test_followers_read():  # scenario F106
    """with --follower linearizable every node sees each write at once, and a cut one answers nothing old"""
    with begun("--follower", "linearizable", "--request-ms", 5000, patience=[TIMED] * 3) as cluster:
        leader = cluster.leader()
        followers = [node for node in cluster.nodes if node is not leader]
        with leader.connect() as writer, followers[0].connect() as one, followers[1].connect() as other:
            assert other.ask("READONLY") == "OK"
            for turn in range(100):
                assert writer.ask("SET", "k", turn) == "OK"
                assert (one, other)[turn % 2].ask("GET", "k") == b"%d" % turn
            assert one.ask("SET", "k", "x").startswith("MOVED")
            cut_off(cluster, followers[0])
            assert writer.ask("SET", "k", "new") == "OK"
            assert one.ask("GET", "k").startswith("CLUSTERDOWN")


def test_bounded_staleness():
    """with --staleness-ms a READONLY client is answered by a follower that is cut off, but not for longer"""
    with begun("--staleness-ms", int(4000 * SLOW), "--request-ms", 5000, patience=[TIMED] * 3) as cluster:
        follower = cluster.followers()[0]
        assert cluster.leader().ask("SET", "k", "old") == "OK"
        cluster.caught_up(follower)
        assert follower.ask("GET", "k").startswith("MOVED")
        with follower.connect() as one:
            assert one.ask("READONLY") == "OK"
            assert one.ask("GET", "k") == b"old"
            cut_off(cluster, follower)
            assert one.ask("GET", "k") == b"old"
            time.sleep(4 * SLOW)
            assert one.ask("GET", "k").startswith("CLUSTERDOWN")


def test_crash_is_noticed():
    """the followers of a leader that was killed don't wait for their time-out"""
    with Cluster(3, ("--heartbeat-ms", 1000), NEVER, start=False) as cluster:
        # Only one follower campaigns at once. If both did, a delay could split the vote, and they would have to wait.
        cluster.nodes[2].options = ["--priority", "0"]
        cluster.start()
        cluster.leader().kill()
        assert cluster.leader().ask("SET", "k", 1) == "OK"


def test_crash_with_a_lease():
    """they do wait for their time-out if it may have a lease"""
    with Cluster(3, ("--heartbeat-ms", 50, "--lease-reads", "yes"), "2500-3000") as cluster:
        assert cluster.seconds_until_campaign() >= 2.5


if __name__ == "__main__":
    run(tests_of(globals()), together=3)
