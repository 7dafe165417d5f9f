"""ONCE: writes that are executed at most once, to whichever node and however often they are sent."""


import transient
from support import SHORT, Cluster, Error, Load, encode, is_accepted, retry, run, tests_of, wait_until


def ask_all(cluster, *words):
    return [node.ask(*words) for node in cluster.alive()]


def test_same_line():
    """the same line has the same reply at every node, after a snapshot and a restart of all, too"""
    with Cluster() as cluster:
        follower = cluster.followers()[-1]
        session = follower.ask("ONCE", "BEGIN")
        assert follower.ask("ONCE", session, 1, "INCR", "n") == 1
        wait_until(lambda: (follower.raft()["once_agreed"], follower.raft()["once_sessions"]) == (1, 1),
                   what="the session in the follower's own table")
        assert follower.ask("INCR", "n").startswith("MOVED")
        assert ask_all(cluster, "ONCE", session, 1, "INCR", "n") == [1, 1, 1]
        assert follower.ask("ONCE", session, 2, "SETTLE").startswith("NEVER")
        with follower.connect() as one:
            for _ in range(2):
                assert [one.ask("MULTI"), one.ask("INCR", "n"), one.ask("SET", "k", "v")] == ["OK", "QUEUED", "QUEUED"]
                assert one.ask("ONCE", session, 3, "EXEC") == [2, "OK"]
        assert ask_all(cluster, "ONCE", session, 3, "EXEC") == [[2, "OK"]] * 3
        assert not isinstance(follower.ask("SNAPSHOT"), Error)
        for node in cluster.nodes:
            node.kill()
        cluster.start()
        for node in cluster.nodes:
            cluster.caught_up(node)
        assert ask_all(cluster, "ONCE", session, 3, "SETTLE") == [[2, "OK"]] * 3
        assert all(said.startswith("NEVER") for said in ask_all(cluster, "ONCE", session, 2, "INCR", "n"))
        assert follower.ask("ONCE", session, 4, "DONE", 3, "INCR", "n") == 3
        assert follower.ask("ONCE", session, 1, "INCR", "n").startswith("FORGOTTEN")
        assert cluster.leader().ask("GET", "n") == b"3"


def test_pipeline():
    """a pipeline through a follower keeps its order when the leader is killed in the middle of it"""
    with Cluster() as cluster:
        leader, follower = cluster.leader(), cluster.followers()[-1]
        session = follower.ask("ONCE", "BEGIN")
        lines = [("ONCE", session, number, "INCR", "n") for number in range(1, 3001)]
        with follower.connect() as one:
            one.send(b"".join(encode(*line) for line in lines))
            replies = [one.read() for _ in range(100)]
            leader.kill()
            replies += [one.read() for _ in lines[100:]]
            for at, line in enumerate(lines):  # plain retries
                if not is_accepted(replies[at], transient.ONCE):
                    replies[at] = retry(transient.ONCE, one.ask, *line)
        assert replies == list(range(1, 3001))


def test_order_behind_an_open_number():
    """a number waits for the one before it on its connection, also when that one's try has ended undecided"""
    with Cluster(options=("--request-ms", 5000)) as cluster:
        follower = cluster.followers()[-1]
        others = [node for node in cluster.nodes if node is not follower]
        session = follower.ask("ONCE", "BEGIN")
        assert follower.ask("ONCE", session, 1, "SET", "k", "") == "OK"
        large, behind = ("ONCE", session, 2, "SET", "k", "x" * 70000), ("ONCE", session, 3, "APPEND", "k", "y")
        with follower.connect() as one:
            for node in others:
                node.kill()
            wait_until(lambda: follower.raft()["leader_id"] == 0, "the follower to lose its leader")
            assert one.ask(*large).startswith(("CLUSTERDOWN", "TRYAGAIN"))
            for node in others:
                node.start()
            wait_until(lambda: follower.raft()["leader_id"] != 0, "an election")
            for _ in range(2):
                said = one.ask(*behind)
                assert isinstance(said, Error) and said.startswith(("TRYAGAIN", "UNKNOWN")), said
            assert cluster.followers()[-1].ask(*large) == "OK"
            assert one.ask(*behind) == 70001
            assert one.ask("ONCE", session, 7, "APPEND", "k", "z") == 70002  # nobody waits for a gap


def test_begin_is_up_to_date():
    """a member that can't know how far the log is begins no session"""
    with Cluster(options=("--request-ms", 5000)) as cluster:
        alone = cluster.followers()[-1]
        assert isinstance(alone.ask("ONCE", "BEGIN"), bytes)
        for node in cluster.nodes:
            if node is not alone:
                node.kill()
        said = alone.ask("ONCE", "BEGIN")
        assert isinstance(said, Error) and said.startswith(("CLUSTERDOWN", "MOVED", "TRYAGAIN")), said


def test_mistakes():
    """what is no such line is refused with what to send instead, and executes nothing"""
    with Cluster(1) as cluster, Cluster(1, ("--cluster-name", "other")) as other:
        node = cluster.leader()
        session = node.ask("ONCE", "BEGIN")
        for words, said in (
                (("nonsense",), "ONCE HELP"), (("mine", 1, "INCR", "n"), "ONCE BEGIN"),
                ((session.replace(b"-", b"\r"), 1, "INCR", "n"), "is not a valid session"),
                ((other.leader().ask("ONCE", "BEGIN"), 1, "INCR", "n"), "another cluster"),
                ((session, 0, "INCR", "n"), "positive integer"), ((session, 2 ** 63, "INCR", "n"), "positive integer"),
                ((session, 2, "DONE", 2, "INCR", "n"), "below"), ((session, 1), "wrong number"),
                ((session, 1, "GET", "n"), "without ONCE"), ((session, 1, "INCR"), "wrong number"),
                ((session, 1, "ONCE", session, 1, "INCR", "n"), "without ONCE"),
                ((session, 1, "NOSUCH"), "unknown command")):
            reply = node.ask("ONCE", *words)
            assert isinstance(reply, Error) and said in reply, (words, reply)
        assert node.ask("GET", "n") is None
        with node.connect() as one:
            assert one.ask("MULTI") == "OK"
            assert "accepts only EXEC" in one.ask("ONCE", session, 1, "INCR", "n")
            assert one.ask("ONCE", session, 1, "EXEC").startswith("EXECABORT")
        assert node.ask("ONCE", session, 1, "INCR", "n").startswith("NEVER")
        assert node.ask("ONCE", session, 9, "EXEC").startswith("NEVER")
        assert node.ask("ONCE", session, 9, "INCR", "n").startswith("NEVER")
        assert node.ask("SET", "large", "x" * 5000) == "OK"
        assert node.ask("ONCE", session, 2, "SET", "large", "y", "GET") == b"x" * 5000
        assert node.ask("ONCE", session, 2, "SET", "large", "y", "GET").startswith("EXECUTED")


def test_incr_is_exact():
    """INCR is exact under repeated kills of the leader, with plain retries"""
    with Cluster(options=("--snapshot-entries", 500), election=SHORT) as cluster:
        with Load(cluster, "--once", "yes", "--incr", "n", clients=8) as load:
            for _ in range(6):
                cluster.wait_for_commits(200)
                leader = cluster.leader()
                leader.kill()
                leader.start()
        assert all(": exact" in said for said in load.outputs), load.outputs
        assert int(cluster.read("n")) == load.acknowledged() > 100


if __name__ == "__main__":
    run(tests_of(globals()), together=3)
