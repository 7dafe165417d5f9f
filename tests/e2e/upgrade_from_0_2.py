"""A rolling upgrade from the kvd of 0.2, under load that the linearizability checker validates."""

import transient
from support import KVD, Cluster, encode, retry, run, tests_of, wait_until
from upgrade import OLD, judged_load

NEW_COMMANDS = (("SET", "lock", "me", "NX", "EX", 1000), ("SET", "lock", "you", "IFEQ", "me", "KEEPTTL"),
                ("EXPIRE", "lock", 2000), ("WATCH", "lock"), ("DELIFEQ", "lock", "me"))


def replace_program(cluster, node, program):
    """Restarts `node` with `program`, after so many writes that it needs the leader's snapshot."""
    cluster.make_leader(next(other for other in cluster.nodes if other is not node))
    assert node.stop() == 0
    leader = cluster.leader()
    last_index = leader.raft()["last_log_index"]

    def is_compacted():
        cluster.write(200, "filler")
        retry(transient.SNAPSHOT, leader.ask, "SNAPSHOT")
        return leader.raft()["first_log_index"] > last_index + 10
    wait_until(is_compacted, "a compaction")
    node.program = program
    node.start()
    cluster.caught_up(node)
    wait_until(lambda: node.raft()["snapshots_installed"] > 0, "a snapshot to be installed")


def test_new_commands_wait_for_the_level():
    """an upgraded cluster rejects the new commands until RAFT LEVEL 2, and until then 0.2 can install its snapshots"""
    options = ("--snapshot-entries", 300, "--trailing", 0, "--segment-bytes", 65536)
    with Cluster(3, options, start=False) as cluster:
        for node in cluster.nodes:
            node.program = OLD
        cluster.start()
        wording_of_0_2 = ("the members are being changed already", "the leader is new", "is not connected, so",
                          "the node is handing over")
        assert retry(transient.LEVEL + wording_of_0_2, cluster.ask_leader, "RAFT", "LEVEL", 2) == "OK"
        with cluster.leader().connect() as one:  # Version 0.2 logs this transaction, and its SET fails.
            one.send(encode("MULTI") + encode("SET", "old", "v", "EX", 1000) + encode("EXEC"))
            assert [one.read() for _ in range(3)][2] == ["ERR syntax error"]
        first, second, third = cluster.nodes
        with judged_load(cluster) as answered:
            for node in (first, second, third):
                replace_program(cluster, node, KVD)
                cluster.make_leader(first)
                for command in NEW_COMMANDS:
                    assert "send RAFT LEVEL 2" in first.ask(*command), command
                if node is first:
                    assert first.ask("RAFT", "LEVEL", 2).startswith("ERR")
                    replace_program(cluster, third, OLD)
            # The leader may not have noticed the restart yet.
            assert retry((*transient.LEVEL, "runs a software version"), first.ask, "RAFT", "LEVEL", 2) == "OK"
            assert [first.ask(*command) for command in NEW_COMMANDS] == ["OK", "OK", 1, "OK", 0]
            replace_program(cluster, third, KVD)
            cluster.make_leader(third)
            assert third.ask("MGET", "old", "lock") == [None, b"you"]
            assert 1000 < third.ask("TTL", "lock") <= 2000
            goal = answered() + 100
            wait_until(lambda: answered() > goal, "replies after the upgrade")


if __name__ == "__main__":
    run(tests_of(globals()))
