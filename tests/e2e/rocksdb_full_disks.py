"""Fills the disks of three members whose state is in RocksDB, restarts them, and shrinks the state again.

  rocksdb_full_disks.py SHELF [TEST...]

The environment variable RAFTCTL names raftctl."""

import errno
import os
import shutil
import subprocess
import sys
import tempfile
import threading
import time
import unittest
from pathlib import Path

from mounts import enter_mount_namespace
from ports import Ports

if not enter_mount_namespace():
    print("raftkit: not run: this host allows no mounts")
    sys.exit(77)

PROGRAM = sys.argv[1]
PORTS = Ports()
DISK_BYTES, VALUE_BYTES = 48 << 20, 50_000
OVERHEAD_BYTES = 17 << 20  # The log and the two reserves, which are less than a second copy of the state.
# The errors of an election or of a busy host. All commands are idempotent.
TRANSIENT = {"busy", "not_leader", "not_started", "timed_out", "outcome_unknown"}


class Member:
    def __init__(self, kind, disk, number, addresses):
        self.disk, self.process = disk, None
        self.command = [PROGRAM, kind, disk / "data", str(number), *addresses]

    def start(self):
        self.process = subprocess.Popen(self.command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.read()

    def kill(self):
        if self.process:
            with self.process:
                self.process.kill()

    def read(self):
        line = self.process.stdout.readline()
        assert line, f"{self.disk} exited with status {self.process.wait()}"
        code, _, text = line.strip().partition(" ")
        return code, text

    def request(self, verb, number):
        print(verb, number, file=self.process.stdin, flush=True)
        return self.read()

    def used_bytes(self):
        return shutil.disk_usage(self.disk).used

    def take_free_space(self):
        """Appends to a foreign file until the disk has no free byte."""
        with open(self.disk / "foreign", "ab", buffering=0) as file:
            try:
                while True:
                    file.write(bytes(1 << 20))
            except OSError as error:
                assert error.errno == errno.ENOSPC, error


class FullDisks(unittest.TestCase):
    def start_cluster(self, kind, is_limited=False):
        """With `is_limited`, the disks are large, and only `directory_bytes_max` is DISK_BYTES."""
        root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        addresses = [f"127.0.0.1:{PORTS.take()}" for _ in range(3)]
        limit, size = ([str(DISK_BYTES)], 20 * DISK_BYTES) if is_limited else ([], DISK_BYTES)
        self.members = [Member(kind, root / str(number), number, addresses + limit) for number in (1, 2, 3)]
        self.first = self.end = 0  # The cluster stores the keys in range(first, end).
        for member in self.members:
            member.disk.mkdir()
            subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={size}", "shelf", member.disk], check=True)
            self.addCleanup(subprocess.run, ["umount", member.disk], check=True)
            self.addCleanup(member.kill)
            member.start()

    def wait_until(self, holds, what):
        deadline = time.monotonic() + 60
        while not (value := holds()):
            if time.monotonic() > deadline:
                subprocess.run(["du", "-kd4", *(member.disk for member in self.members)])
                self.raftctl("--json", "status", check=False)
                self.fail(f"waited for {what}, with the keys from {self.first} to {self.end}")
            time.sleep(0.02)
        return value

    def execute(self, verb, number):
        """Returns False if the leader rejects the command for lack of space."""
        code = None

        def is_decided():
            nonlocal code
            for member in list(self.members):
                code, text = member.request(verb, number)
                if code not in TRANSIENT:
                    assert code in ("ok", "no_space"), text
                    self.members.sort(key=lambda each: each is not member)
                    return True
                self.in_doubt |= code == "outcome_unknown"
            return False
        self.in_doubt = False
        self.wait_until(is_decided, verb)
        return code == "ok"

    def add_key(self, verb):
        is_added = self.execute(verb, self.end)
        if is_added or self.in_doubt and str(self.end) in self.keys_of(self.members):
            self.end += 1
        return is_added

    def keys_of(self, members):
        """Returns the result of a linearizable read at the first of `members` that answers."""
        def read():
            for member in members:
                code, reply = member.request("list", self.end + 1)
                if code == "ok":
                    return [reply.split()]
                assert code in TRANSIENT, reply
            return None
        return self.wait_until(read, "a read")[0]

    def has_keys(self, members):
        return self.keys_of(members) == [str(key) for key in range(self.first, self.end)]

    def state_bytes(self):
        return (self.end - self.first) * VALUE_BYTES

    def is_settled(self, member):
        """Returns whether the disk holds neither deleted data nor files that only a snapshot links."""
        return member.used_bytes() < self.state_bytes() + OVERHEAD_BYTES

    def fill(self):
        """Adds keys until the leader rejects them."""
        def is_nearly_full():
            while self.add_key("put"):
                self.assertLess(self.state_bytes(), 0.425 * DISK_BYTES, "one compaction must still fit")
            return self.state_bytes() > 0.35 * DISK_BYTES
        self.wait_until(is_nearly_full, "35% of the disks")

    def overfill(self):
        """Exceeds the threshold of every member, so that no ordinary command can be accepted."""
        self.fill()
        while self.state_bytes() < 0.425 * DISK_BYTES:
            self.wait_until(lambda: self.add_key("put_late"), "a late command")
        self.wait_until(lambda: all(self.is_settled(each) and each.request("is_full", 0)[1] == "1"
                                    for each in self.members), "full disks")
        self.assertFalse(self.execute("erase_unmarked", self.end))

    def restart(self):
        """Kills all members, and starts them on disks without a free byte. Each member must be full, because
        otherwise `snapshot_free_min` forbids the flush on so small a disk."""
        self.assertTrue(self.has_keys(self.members))
        for member in self.members:
            self.wait_until(lambda: member.request("snapshot", 0)[0] == "ok", "a flush")
        for member in self.members:
            member.kill()
        for member in self.members:
            # The node releases this file for a flush, and another program may then take its space.
            (member.disk / "data/state/db.reserve").unlink(missing_ok=True)
            member.take_free_space()
            member.start()
        self.assertTrue(self.has_keys(self.members))
        for member in self.members:
            os.remove(member.disk / "foreign")

    def raftctl(self, *words, check=True):
        endpoints = ",".join(str(member.disk / "data") for member in self.members)
        subprocess.run([os.environ["RAFTCTL"], *words], check=check, env={**os.environ, "RAFTCTL_ENDPOINTS": endpoints})

    def shrink(self, verb):
        """Deletes three quarters of the keys, and waits until a disk shrinks without another command."""
        if verb == "erase_unmarked":
            self.raftctl("admit", "4096")
        full_bytes = self.state_bytes()
        self.first += (self.end - self.first) * 3 // 4
        self.wait_until(lambda: self.execute(verb, self.first), "an accepted delete")
        if verb == "erase_unmarked":
            self.raftctl("admit", "0")
        self.wait_until(lambda: all(self.has_keys([each]) for each in self.members), "the deletes")
        # A transfer can hold a member's old snapshot, which then stays until that member needs the space.
        self.wait_until(lambda: any(each.used_bytes() < full_bytes for each in self.members), "a compaction")

    def run_rounds(self, kind, verbs):
        self.start_cluster(kind)
        for verb in verbs:
            began = time.monotonic()
            self.overfill()
            self.restart()
            self.overfill()
            full_at = time.monotonic()
            self.shrink(verb)
            print(f"{kind}: filled in {full_at - began:.1f} s, "
                  f"and shrank by {verb} in {time.monotonic() - full_at:.1f} s", flush=True)

    def test_node(self):
        self.run_rounds("node", ["erase", "erase_unmarked", "erase_by_timer", "erase", "erase"])

    def test_host(self):
        self.run_rounds("host", ["erase", "erase_unmarked", "erase_by_timer", "erase", "erase"])

    def fill_until_settled(self):
        def is_full():
            self.fill()
            return all(map(self.is_settled, self.members)) and not self.add_key("put")
        self.wait_until(is_full, "a lasting rejection")
        self.wait_until(lambda: all(self.has_keys([each]) for each in self.members), "the last key")

    def members_above_limit(self, kind):
        """Fills a new cluster with limited directories, and returns the members that exceeded their limit."""
        self.start_cluster(kind, is_limited=True)
        done, peaks = threading.Event(), dict.fromkeys(self.members, 0)

        def watch():
            while not done.wait(0.005):
                for member, peak in peaks.items():
                    peaks[member] = max(peak, member.used_bytes())
        watcher = threading.Thread(target=watch)
        watcher.start()
        try:
            self.fill_until_settled()
        finally:
            done.set()
            watcher.join()
        print(f"{kind}: used at most {max(peaks.values()) / DISK_BYTES:.2f} of the limit", flush=True)
        self.assertGreater(min(peaks.values()), DISK_BYTES / 2)
        # The node notices RocksDB's writes with a delay.
        return [member for member, peak in peaks.items() if peak >= 1.05 * DISK_BYTES]

    def run_within_limit(self, kind):
        for _ in range(3):
            above = self.members_above_limit(kind)
            # On a busy host, a follower may fall behind. A snapshot from the leader may then exceed its limit.
            if not above or any(each.request("installs", 0)[1] == "0" for each in above):
                break
            self.doCleanups()
        self.assertEqual([each.disk for each in above], [])
        for member in self.members:
            member.kill()
            member.start()
        # A compaction that is the only way to free space may exceed the limit while it runs.
        self.first = self.end * 3 // 4
        self.wait_until(lambda: self.execute("erase", self.first), "an accepted delete")
        self.fill_until_settled()

    def test_node_within_limit(self):
        self.run_within_limit("node")

    def test_host_within_limit(self):
        self.run_within_limit("host")

    def test_member_that_was_down_catches_up(self):
        self.start_cluster("node")
        self.overfill()
        down = self.members.pop()
        down.kill()
        self.shrink("erase")
        down.start()
        self.members.append(down)
        self.assertTrue(self.has_keys([down]))

    def test_member_with_a_late_compaction_catches_up(self):
        self.start_cluster("node")
        self.overfill()
        late = self.members[-1]
        # This compaction predates the deletes, so the one that frees their space has to wait.
        late.request("compaction_threads", 0)
        self.wait_until(lambda: self.execute("put_late", 0), "a late command")
        self.wait_until(lambda: late.request("compaction_threads", 0)[1] != "0", "a waiting compaction")
        self.shrink("erase")
        self.fill()
        late.request("compaction_threads", 1)
        self.overfill()
        self.shrink("erase")


unittest.main(argv=[sys.argv[0], *sys.argv[2:]])
