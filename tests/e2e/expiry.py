"""Expiry, locks, compare-and-set and WATCH in a running cluster, also while leaders are killed."""

import os
import subprocess
import threading
import time

import transient
from exports import inspect
from recorder import Client, History, outcome_of
from support import SHORT, Closed, Cluster, Error, encode, info, retry, retry_until_rejected, run, tests_of, wait_until

LEASE_MS = 300


def on_leader(cluster, *words):
    return retry(transient.ELECTION, cluster.ask_leader, *words)


def stale(node, *words):
    def attempt():
        with node.connect() as one:
            one.ask("READONLY")
            return one.ask(*words)
    return retry(transient.ELECTION, attempt)


def test_new_cluster():
    """a new cluster has the commands at once, and a key expires on every node without further requests"""
    with Cluster(election=SHORT) as cluster:
        assert on_leader(cluster, "SET", "lock", "me", "NX", "PX", 300) == "OK"
        assert on_leader(cluster, "SET", "kept", "v", "EX", 1000) == "OK"
        for node in cluster.nodes:
            wait_until(lambda: info(node, "stats")["expired_keys"] == "1", "the key to be freed")
            cluster.caught_up(node)  # The expiry may precede the second write in the log.
            assert stale(node, "MGET", "lock", "kept") == [None, b"v"]
            assert info(node, "keyspace")["db0"].startswith("keys=1,expires=1,")
        retry_until_rejected("DELIFEQ", transient.ELECTION, cluster.ask_leader, "EVAL", "return 1", 0)


def test_ttl_of_an_idle_leader():
    """PTTL never reports more time than the key has left, although an idle leader's clock stands still"""
    with Cluster(1) as cluster, cluster.leader().connect() as one:
        one.ask("SET", "k", "v", "PX", 100000)
        written = time.monotonic()
        while (passed := (time.monotonic() - written) * 1000) < 300:
            assert one.ask("PTTL", "k") <= 100000 - passed + 3
        at = int(time.time() * 1000) + 50000
        assert [one.ask("PEXPIREAT", "k", at), one.ask("PEXPIRETIME", "k")] == [1, at]
        assert 0 < one.ask("TTL", "k") <= 50


def test_watch():
    """EXEC notices another connection's write, also with ONCE in a pipeline; a closed connection frees its watches"""
    with Cluster(1) as cluster:
        node = cluster.leader()
        session = node.ask("ONCE", "BEGIN")
        with node.connect() as one:
            for number, (interferes, expected) in enumerate(((True, None), (False, [1])), 1):
                assert one.ask("WATCH", "k") == "OK"
                if interferes:
                    assert [node.ask("SET", "k", 1), node.ask("DEL", "k")] == ["OK", 1]
                commands = [("WATCH", "k", "other"), ("MULTI",), ("INCR", "n"), ("ONCE", session, number, "EXEC")]
                one.send(b"".join(encode(*words) for words in commands))
                assert [one.read() for _ in commands] == ["OK", "OK", "QUEUED", expected]
            assert one.ask("WATCH", "abandoned") == "OK"
            assert info(node, "clients")["total_watched_keys"] == "1"
        wait_until(lambda: info(node, "clients")["total_watched_keys"] == "0", "the watch to be released")


def test_watch_over_the_limit():
    """a WATCH that exceeds the size limit aborts the next transaction, unless UNWATCH comes first"""
    with Cluster(1) as cluster, cluster.leader().connect() as one:
        def increment(*exec_words):
            assert [one.ask("MULTI"), one.ask("INCR", "n")] == ["OK", "QUEUED"]
            return one.ask(*exec_words, "EXEC")
        for count, prefix in enumerate(((), ("ONCE", one.ask("ONCE", "BEGIN"), 1)), 1):
            assert "512 KiB" in one.ask("WATCH", "n", "x" * 600000)
            assert [increment(*prefix), increment()] == [None, [count]]
        assert "512 KiB" in one.ask("WATCH", "n", "x" * 600000)
        assert [one.ask("UNWATCH"), increment()] == ["OK", [3]]


def test_settle_keeps_watches():
    """ONCE ... EXEC outside a transaction only settles a request, so the connection keeps its watches"""
    with Cluster(1) as cluster, cluster.leader().connect() as one:
        for session, error in ((one.ask("ONCE", "BEGIN"), "NEVER"), ("malformed", "ERR")):
            assert [one.ask("WATCH", "k"), one.ask("SET", "k", 1)] == ["OK", "OK"]
            assert one.ask("ONCE", session, 1, "EXEC").startswith(error)
            assert [one.ask("MULTI"), one.ask("INCR", "k"), one.ask("EXEC")] == ["OK", "QUEUED", None]


def test_failed_watch():
    """a transaction is aborted after a WATCH that failed, unless the client has repeated that WATCH"""
    with Cluster() as cluster:
        node = cluster.followers()[0]
        with node.connect() as one, node.connect() as retrying:
            assert stale(node, "TYPE", "k") == "none"  # A follower redirects TYPE until it knows of the agreement.
            for each in (one, retrying):
                assert each.ask("WATCH", "k").startswith("MOVED")
            cluster.make_leader(node)
            assert retrying.ask("WATCH", "k") == "OK"
            for each, expected in ((one, None), (retrying, [1])):
                assert [each.ask("MULTI"), each.ask("INCR", "k"), each.ask("EXEC")] == ["OK", "QUEUED", expected]


def test_incremental_snapshots():
    """a chain of snapshots carries expiry times to a restart, a lagging follower and a backup"""
    options = ["--incremental-snapshots", "yes", "--snapshot-entries", 0, "--trailing", 0, "--segment-bytes", 16384]
    with Cluster(options=options) as cluster:
        leader, lagging = cluster.leader(), cluster.followers()[0]
        assert leader.ask("SET", "lease", "v", "EX", 1000) == "OK"
        lagging.kill()
        cluster.write(1000)

        def saves_a_delta():
            cluster.write(10, "later")
            retry(transient.SNAPSHOT, leader.ask, "SNAPSHOT")
            return "section changes" in inspect("show", leader.data)[1]
        wait_until(saves_a_delta, "a delta")
        full = os.path.join(cluster.folder, "before")
        assert inspect("export", leader.data, full)[0] == 0
        assert leader.ask("SET", "newest", "v", "EX", 2000) == "OK"
        backup = os.path.join(cluster.folder, "backup")
        assert inspect("export", leader.data, backup)[0] == 0
        places = [inspect("import", each, each + ".store")[1].split(":")[0] for each in (full, backup)]
        difference = inspect("diff", *places)[1]
        assert difference.count("+ newest") == 2, difference
        assert "1 added, 0 removed, 0 changed, 1011 unchanged" in difference, difference
        assert inspect("extract", leader.data, backup + ".files")[0] == 0
        assert inspect("verify", leader.data)[0] == 0

        def check(node):
            assert stale(node, "DBSIZE") == 1012
            assert 0 < stale(node, "TTL", "lease") <= 1000 < stale(node, "TTL", "newest")
        lagging.start()
        cluster.caught_up(lagging)
        assert lagging.raft()["snapshots_installed"] == 1
        check(lagging)
        newest = max(os.listdir(leader.data + "/snap"), key=lambda name: (name.startswith("snap-"), name))
        with Cluster(1, ["--begin-with", leader.data + "/snap/" + newest], SHORT) as from_chain:
            check(from_chain.leader())
        for node in cluster.nodes:
            node.kill()
        cluster.options[1] = "no"
        for node in cluster.nodes:
            node.election = SHORT
        cluster.start()
        cluster.caught_up(leader)
        check(leader)
        with Cluster(1, ["--begin-with", places[1]], SHORT) as restored:
            check(restored.leader())
            assert restored.leader().ask("PEXPIRE", "lease", 1) == 1
            wait_until(lambda: on_leader(restored, "GET", "lease") is None, "the key to expire")
        status, _, remarks = inspect("export", leader.data, backup + ".old", "--level", "1")
        assert status == 0 and "never expire" in remarks, remarks
        imported = inspect("import", backup + ".old", backup + ".1")[1].split(":")[0]
        with Cluster(1, ["--begin-with", imported], SHORT) as old:
            assert [old.leader().ask("DBSIZE"), old.leader().ask("TTL", "lease")] == [1012, -1]


class Locker(Client):
    """Takes a lock, and either releases it or lets it expire."""

    think_seconds = 0.005

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.held = []  # The intervals during which this client was entitled to each lock.

    def step(self):
        key, token = "lock%d" % self.history.epoch(), "T%d.%d" % (self.number, self.calls)
        safe_until = time.monotonic_ns() + (LEASE_MS - 1) * 1000000
        outcome = self.call("SET", key, token, "NX", "PX", LEASE_MS, record=("SET", key, token, "NX"))
        if outcome == ("got", "+OK"):
            acquired = time.monotonic_ns()
            self.stop.wait(0.005)
            releases = self.draw.random() < 0.9
            self.held.append((key, acquired, min(safe_until, time.monotonic_ns()) if releases else safe_until))
            if releases and self.call("DELIFEQ", key, token) == ("got", ":1"):
                return
        elif outcome is None or outcome[0] != "unknown":
            return
        # For the checker, the expiry is a release that may take effect at any time after the lease.
        self.calls += 1
        self.history.write(t=safe_until, c=self.number, n=self.calls, call=("DELIFEQ", key, token))


class Counter(Client):
    """Increments a counter with WATCH. The checker sees each EXEC as a compare-and-set."""

    think_seconds = 0.005

    def __init__(self, *arguments, results):
        super().__init__(*arguments)
        self.results = results

    def step(self):
        key = "counter%d" % self.history.epoch()
        self.call("SETNX", key, "0")
        if self.call("WATCH", key, record=False) != ("got", "+OK"):
            return
        kind, text = self.call("GET", key)
        if kind != "got" or text == "_":
            return self.hang_up()
        old, new = text[1:], str(int(text[1:]) + 1)
        number = self.begin(("SET", key, new, "IFEQ", old), True)
        try:
            self.connection.send(encode("MULTI") + encode("SET", key, new) + encode("EXEC"))
            reply = [self.connection.read() for _ in range(3)][2]
            kind, text = (outcome_of(reply) if isinstance(reply, Error)
                          else ("not_done", "aborted") if reply is None else outcome_of(reply[0]))
        except (Closed, OSError) as why:
            kind, text = "unknown", type(why).__name__
            self.hang_up()
        self.end(number, kind, text, True)
        self.results.append(text)


def test_locks_and_counters_under_leader_kills():
    """locks exclude each other and a WATCH-based counter is linearizable while leaders are killed"""
    with Cluster(3, ["--snapshot-entries", 300, "--trailing", 30, "--segment-bytes", 16384], SHORT) as cluster:
        not_agreed = (*transient.ELECTION, "is not enabled in this cluster yet")
        assert retry(not_agreed, cluster.ask_leader, "TYPE", "k") == "none"
        history, stop = History(os.path.join(cluster.folder, "history")), threading.Event()
        lockers = [Locker(number, 1, cluster.nodes, history, stop) for number in (1, 2, 3)]
        results = []
        counters = [Counter(number, 1, cluster.nodes, history, stop, results=results) for number in (4, 5, 6)]

        def progress():
            assert not stop.is_set(), [each.broken for each in lockers + counters]
            return sum(len(each.held) for each in lockers), results.count("+OK"), results.count("aborted")
        for each in lockers + counters:
            each.start()
        try:
            for kills_left in (3, 2, 1, 0):
                before = progress()
                wait_until(lambda: all(now >= then + 10 for now, then in zip(progress(), before)), "progress")
                if kills_left:
                    leader = cluster.leader()
                    leader.kill()
                    leader.start()
        finally:
            stop.set()
        for each in lockers + counters:
            each.join()
            assert not each.broken, each.broken
        history.close()
        held = sorted(interval for each in lockers for interval in each.held if interval[1] < interval[2])
        for earlier, later in zip(held, held[1:]):
            assert earlier[0] != later[0] or earlier[2] <= later[1], (earlier, later)
        judged = subprocess.run([os.environ["KVD_JUDGE"], history.path], capture_output=True, text=True)
        assert judged.returncode == 0, judged.stdout + judged.stderr


if __name__ == "__main__":
    run(tests_of(globals()))
