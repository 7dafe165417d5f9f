"""The limit of a data directory, the early warning and raftctl disk, on a disk that has plenty of space."""

import itertools
import json
import os
import random
import re
import subprocess
import urllib.request
from pathlib import Path

import transient
from directory_size import bytes_in, staying_within_limit
from raftctl import execute, raftctl
from sharding import GROUPS, Sharded
from support import DEADLINE, SHORT, Cluster, Error, case_seed, is_accepted, retry, run, tests_of, wait_until

LIMIT, VALUE_BYTES = 32 << 20, 40_000
FLAG = "--directory-bytes-max"
DEFAULT_SEGMENTS = ["--segment-bytes", 64 << 20]  # The test fixture would otherwise pass a smaller size.
LIMITED = [FLAG, LIMIT, *DEFAULT_SEGMENTS]
WHILE_FULL = transient.IDEMPOTENT + transient.NO_SPACE
USES = ("log", "spares", "snapshots", "unfinished", "quarantined", "state", "other")


def page(node, path):
    with urllib.request.urlopen("http://127.0.0.1:%d%s" % (node.client, path), timeout=DEADLINE) as reply:
        return reply.read().decode()


def warnings_of(node):
    """Returns whether the metrics, the status page, its JSON form and raftctl status each show the early warning."""
    low, = (line for line in page(node, "/metrics").splitlines() if line.startswith("raftkit_disk_low{"))
    return {low.endswith(" 1"), "The disk is nearly full" in page(node, "/overview"),
            json.loads(page(node, "/overview.json"))["disk"]["is_low"],
            "the disk is nearly full" in execute("-e", node.data, "status").stdout}


class Writer:
    """Adds and deletes large values through `ask`."""

    def __init__(self, ask):
        self.ask, self.values = ask, {}
        self.random, self.numbers = random.Random(case_seed()), itertools.count()

    def try_to_add(self):
        key, value = "k%d" % next(self.numbers), self.random.randbytes(VALUE_BYTES)
        if not is_accepted(self.ask("SET", key, value), WHILE_FULL):
            return False
        self.values[key] = value
        return True

    def grow_to(self, size):
        while len(self.values) * VALUE_BYTES < size:
            wait_until(self.try_to_add, "space for a value")

    def fill(self):
        self.grow_to(0.4 * LIMIT)
        while self.try_to_add():
            assert len(self.values) * VALUE_BYTES < LIMIT

    def shrink_to(self, size):
        while len(self.values) * VALUE_BYTES > size:
            retry(WHILE_FULL, self.ask, "DEL", self.values.popitem()[0])
        wait_until(self.try_to_add, "space after the deletes")

    def check(self):
        for key, value in self.values.items():
            assert retry(transient.ELECTION, self.ask, "GET", key) == value, key


def save(node):
    """Saves a snapshot, after which the node renews its forecast."""
    raftctl([node], "snapshot")


def warn_fill_and_shrink(cluster, ask, warned_at):
    writer = Writer(ask)
    with staying_within_limit(cluster.nodes, LIMIT):
        for share, is_low in (0.2, False), (warned_at, True):
            writer.grow_to(share * LIMIT)
            for node in cluster.nodes:
                save(node)
                wait_until(lambda: warnings_of(node) == {is_low}, "the forecast")
        writer.fill()
        for node in cluster.nodes:
            assert "disk is low free_bytes=" in node.log_text()
            node.kill()
        for node in cluster.nodes:
            node.start()
        writer.check()
        for node in cluster.nodes:
            wait_until(lambda: warnings_of(node) == {True}, "the warning after the restart")
        writer.shrink_to(0.15 * LIMIT)
        for node in cluster.nodes:
            save(node)
            node.wait_for_log("disk is no longer low")
            wait_until(lambda: warnings_of(node) == {False}, "the end of the warning")
    writer.check()


def test_node_within_limit():
    """nodes warn before writes fail, stay within their limit, restart, and are shrunk by deletes"""
    with Cluster(3, LIMITED, SHORT) as cluster:
        warn_fill_and_shrink(cluster, cluster.ask_leader, 0.38)
        for node in cluster.nodes:
            assert re.findall("disk is (low|no longer low)", node.log_text()) == ["low", "low", "no longer low"]


def test_host_within_limit():
    """a host warns before writes fail, stays within its limit, restarts, and is shrunk by deletes"""
    with Sharded(1, LIMITED) as cluster:
        warn_fill_and_shrink(cluster, cluster.ask, 0.68)
        granted = raftctl(cluster.nodes, "admit", 1000)["nodes"]
        assert len({each["group"] for each in granted}) == GROUPS


def test_limit_too_small():
    """a limit that cannot hold eight segments is rejected before anything is created"""
    for more in [], ["--groups", 2]:
        with Cluster(1, [FLAG, LIMIT, "--segment-bytes", LIMIT // 4, *more], start=False) as cluster:
            node = cluster.nodes[0]
            done = subprocess.run(node.words(), capture_output=True, text=True, timeout=DEADLINE)
            assert done.returncode == 2, done
            assert "directory_bytes_max (33554432) must be at least 8 times segment_bytes (8388608)" in done.stderr
            assert not os.path.exists(node.data)


def test_limit_below_existing_segment():
    """a limit that an existing segment would fill is rejected, and the advised limit works"""
    with Cluster(1, DEFAULT_SEGMENTS, SHORT) as cluster:
        node = cluster.nodes[0]
        node.stop()
        done = subprocess.run(node.words(FLAG, str(LIMIT)), capture_output=True, text=True, timeout=DEADLINE)
        assert done.returncode == 2 and "log segment (67108864), and should be at least twice" in done.stderr, done
        node.start(FLAG, str(128 << 20))
        Writer(cluster.ask_leader).grow_to(LIMIT / 8)


def test_limit_below_use():
    """a node that starts above its limit serves reads and deletes, and then accepts writes again"""
    with Cluster(1, [], SHORT) as cluster:
        node, writer = cluster.nodes[0], Writer(cluster.ask_leader)
        writer.grow_to(1.2 * LIMIT)
        save(node)
        node.stop()
        node.start(FLAG, str(LIMIT))
        writer.check()
        wait_until(lambda: not writer.try_to_add(), "a rejection")
        count = len(writer.values)
        for _ in range(3):  # A save succeeds above the limit, but makes no space for more data.
            retry(WHILE_FULL, cluster.ask_leader, "DEL", writer.values.popitem()[0])
            save(node)
            while writer.try_to_add():
                assert len(writer.values) < count
        assert "no longer low" not in node.log_text()
        doomed = [writer.values.popitem()[0] for _ in range(len(writer.values) * 9 // 10)]
        retry(WHILE_FULL, cluster.ask_leader, "DEL", *doomed)
        wait_until(writer.try_to_add, "space after the deletes")
        wait_until(lambda: bytes_in(node.data) <= LIMIT, "a directory within its limit")
        writer.grow_to(0.3 * LIMIT)
        writer.check()


def test_limit_lowered():
    """a full cluster whose limit has been lowered below its state can delete key by key"""
    for kind, more in (Cluster, [SHORT]), (Sharded, []):
        with kind(3 if kind is Cluster else 1, LIMITED, *more) as cluster:
            writer = Writer(cluster.ask_leader if kind is Cluster else cluster.ask)
            writer.fill()
            for node in cluster.nodes:
                node.kill()
            cluster.options[cluster.options.index(FLAG) + 1] = str(LIMIT // 3)
            for node in cluster.nodes:
                node.start()
            writer.shrink_to(0.05 * LIMIT)
            writer.check()


def test_limit_lowered_with_saved_leader():
    """a leader whose state has not grown since its snapshot admits deletes while only its followers are full"""
    with Cluster(3, LIMITED, SHORT) as cluster:
        writer, leader = Writer(cluster.ask_leader), cluster.nodes[0]
        writer.grow_to(0.2 * LIMIT)
        for node in cluster.nodes:
            save(node)
        retry(transient.TRANSFER, cluster.make_leader, leader)
        writer.grow_to(0.21 * LIMIT)
        save(leader)
        for node in cluster.nodes:
            node.kill()
        cluster.options[cluster.options.index(FLAG) + 1] = str(LIMIT // 3)
        for node in cluster.nodes:
            node.start()
        retry(transient.TRANSFER, cluster.make_leader, leader)
        wait_until(lambda: not is_accepted(cluster.ask_leader("SET", "small", "v"), WHILE_FULL), "a rejection")
        writer.shrink_to(0.05 * LIMIT)
        writer.check()


def test_limit_lowered_with_long_log():
    """a host above its limit frees its old segments, although its snapshots have grown by their entries"""
    with Sharded(1, [FLAG, 8 * LIMIT, "--segment-bytes", 2 << 20]) as cluster:
        writer, node = Writer(cluster.ask), cluster.nodes[0]
        writer.grow_to(0.15 * LIMIT)
        save(node)
        writer.grow_to(0.21 * LIMIT)
        node.kill()
        for flag, value in (FLAG, LIMIT // 8), DEFAULT_SEGMENTS:
            cluster.options[cluster.options.index(flag) + 1] = str(value)
        node.start()
        writer.shrink_to(0.02 * LIMIT)
        writer.check()


def test_disk_use():
    """raftctl disk attributes each file to one use, on a node and on a host"""
    for more, store in ([], "snap"), (["--groups", 2], "snap/99"):
        with Cluster(1, LIMITED + more, SHORT, start=False) as cluster:
            node = cluster.nodes[0].start()
            assert not isinstance(retry(transient.IDEMPOTENT, node.ask, "SET", "key", os.urandom(300_000)), Error)
            save(node)
            for name, megabytes in ((store + "/staging-1/a", 1), (store + "/snap-1.corrupt/a", 2), ("db/table", 3),
                                    ("notes.txt", 4)):
                Path(node.data, name).parent.mkdir(parents=True, exist_ok=True)
                Path(node.data, name).write_bytes(os.urandom(megabytes << 20))
            os.link(Path(node.data, "db/table"), Path(node.data, store, "snap-1.corrupt/link"))
            os.symlink(Path(node.data, "db"), Path(node.data, "alias"))

            def settled_report():
                disk = raftctl([node], "disk")["nodes"][0]
                used = sum(disk[use + "_bytes"] for use in USES)
                return disk["spares_bytes"] == LIMIT // 32 and used + disk["free_bytes"] == LIMIT and disk
            disk = wait_until(settled_report, "figures that add up to the limit")
            assert [disk[use + "_bytes"] >> 20 for use in USES[3:]] == [1, 2, 3, 4]
            assert 300_000 < disk["snapshots_bytes"] < 1 << 20 and 300_000 < disk["log_bytes"], disk
            assert disk["limit_bytes"] == LIMIT


if __name__ == "__main__":
    run(tests_of(globals()), together=2)
