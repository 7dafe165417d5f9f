"""States that outgrow their disks, and snapshot directories that an operator deletes or links."""

import contextlib
import glob
import os
import random
import shutil
import subprocess

import transient
from mounts import enter_mount_namespace
from raftctl import attempt, raftctl
from sharding import GROUPS, Sharded
from support import HELD, SHORT, Cluster, NotRun, case_seed, is_accepted, retry, run, tests_of, wait_until

DISK_BYTES, VALUE_BYTES = 24 << 20, 40_000
SMALL_SEGMENTS = ["--segment-bytes", 262144]
WHILE_FULL = transient.IDEMPOTENT + transient.NO_SPACE


class OnSmallDisks:
    """The methods of a cluster whose members have small file systems."""

    def mount_and_start(self, sizes):
        if not MAY_MOUNT:
            raise NotRun("this host allows no mounts")
        self.random, self.next_key = random.Random(case_seed()), 0
        for node, size in zip(self.nodes, sizes):
            os.mkdir(node.data)
            subprocess.run(["mount", "-t", "tmpfs", "-o", "size=%d" % size, "kvd", node.data], check=True)
        self.start()

    def __exit__(self, *error):
        super().__exit__(*error)
        for node in self.nodes:
            subprocess.run(["umount", node.data], check=True)

    def share(self):
        return len(self.written) * VALUE_BYTES / DISK_BYTES

    def fill(self):
        """Adds keys until the state takes at least its promised share, and no save can make space for another key."""
        def adds_nothing():
            while True:
                key, value = "k%d" % self.next_key, self.random.randbytes(VALUE_BYTES)
                if not is_accepted(self.ask("SET", key, value), WHILE_FULL):
                    return self.share() >= self.share_min and self.is_saturated()
                self.written[key] = value
                self.next_key += 1
        wait_until(adds_nothing, "full disks")
        assert self.share() < self.share_max

    def shrink(self, *command):
        """Applies a command to half of the keys, and waits until an ordinary write succeeds."""
        for key in list(self.written)[::2]:
            retry(WHILE_FULL, self.ask, command[0], key, *command[1:])
            del self.written[key]
        retry(WHILE_FULL, self.ask, "SET", "after", "shrinking")

    def check_data(self):
        for key, value in self.written.items():
            assert retry(transient.ELECTION, self.ask, "GET", key) == value, key

    def fill_and_shrink_five_times(self):
        for round_number in range(5):
            self.fill()
            if round_number % 2 == 1:
                for node in self.nodes:
                    node.kill()
                for node in self.nodes:
                    node.start()
            self.check_data()
            wait_until(lambda: attempt(self.nodes, "status")[0] == 0, "ready members")
            self.shrink("DEL")
        self.check_data()


class SmallDisks(OnSmallDisks, Cluster):
    share_min, share_max = 0.42, 0.5  # No larger state can be saved beside its predecessor.

    def __init__(self, sizes=(DISK_BYTES,) * 3, election=SHORT, *options):
        super().__init__(3, SMALL_SEGMENTS + list(options), election, start=False)
        self.mount_and_start(sizes)

    def ask(self, *words):
        return self.ask_leader(*words)

    def is_saturated(self):
        """Returns whether the leader or a quorum is full, and has saved all of the committed log."""
        leader = self.leader()
        commit = leader.raft()["commit_index"]
        full = [node for node in self.alive()
                if node.raft()["snapshot_index"] == commit and len(snapshots(node)) == 1 and
                attempt([node], "status")[1]["nodes"][0]["groups"][0]["health"] == "no_space"]
        return leader in full or len(full) >= 2


class SmallHosts(OnSmallDisks, Sharded):
    share_min, share_max = 0.7, GROUPS / (GROUPS + 1)  # Only the largest group needs a second copy.

    def __init__(self):
        super().__init__(3, SMALL_SEGMENTS, start=False)
        self.mount_and_start((DISK_BYTES,) * 3)

    def is_saturated(self):
        """Returns whether a host is full. It then rejects the next key if it leads that key's group."""
        return any(all(group["health"] == "no_space" for group in node["groups"])
                   for node in attempt(self.nodes, "status")[1]["nodes"])


def test_fill_and_shrink():
    """full disks keep serving reads, restart, and accept deletes, after which writes resume"""
    with SmallDisks() as cluster:
        cluster.fill_and_shrink_five_times()


def test_fill_and_shrink_hosts():
    """the groups of full hosts keep serving reads, restart, and accept deletes, after which writes resume"""
    with SmallHosts() as cluster:
        cluster.fill_and_shrink_five_times()


def test_leader_has_larger_disk():
    """a leader with a larger disk leaves its followers the space for deletes"""
    with SmallDisks((4 * DISK_BYTES, DISK_BYTES, DISK_BYTES), HELD) as cluster:
        cluster.make_leader(cluster.nodes[0])
        cluster.fill()
        cluster.shrink("DEL")
        cluster.check_data()


def test_follower_has_smaller_disk():
    """a follower for which the state was too large catches up once that state has become small"""
    with SmallDisks((DISK_BYTES, DISK_BYTES, DISK_BYTES // 3), HELD) as cluster:
        cluster.make_leader(cluster.nodes[0])
        for number in range(240):
            cluster.written["k%d" % number] = value = cluster.random.randbytes(VALUE_BYTES)
            retry(WHILE_FULL, cluster.ask, "SET", "k%d" % number, value)
        cluster.nodes[2].wait_for_log("snapshot failed")
        for _ in range(4):
            cluster.shrink("DEL")
        cluster.caught_up(cluster.nodes[2])


def test_snapshot_barely_fits():
    """a follower that has installed a snapshot which barely fits its disk catches up once the state has become small"""
    with SmallDisks((8 * DISK_BYTES, 8 * DISK_BYTES, DISK_BYTES // 3), HELD, "--trailing", 0) as cluster:
        leader, _, small = cluster.nodes
        cluster.make_leader(leader)
        small.kill()
        cluster.write(130, size=VALUE_BYTES)
        raftctl([leader], "snapshot")
        small.start()
        cluster.caught_up(small)
        assert small.raft()["snapshots_installed"] == 1
        for number in range(100):  # A follower stores one flow-control window unchecked, which would fill this disk.
            cluster.write(1, "rejected%d-" % number, VALUE_BYTES)
        small.wait_for_log("snapshot failed")
        assert small.raft()["applied_index"] < leader.raft()["commit_index"]
        for _ in range(4):
            cluster.shrink("DEL")
        cluster.caught_up(small)
        assert small.raft()["snapshots_installed"] >= 2


def test_request_frees_space():
    """a requested snapshot frees the space of a state that has been deleted"""
    with Cluster(1, SMALL_SEGMENTS + ["--trailing", 0]) as cluster:
        node = cluster.nodes[0]
        for _ in range(2):
            cluster.write(100, size=100_000)
            raftctl([node], "snapshot")
        assert len(snapshots(node)) == 2  # A state of the same size keeps its fallback.
        cluster.write(100, size=100_000)
        assert node.ask("FLUSHALL") == "OK"
        raftctl([node], "snapshot")
        wait_until(lambda: int(subprocess.run(["du", "-sk", node.data], capture_output=True).stdout.split()[0]) < 2048,
                   "a small data directory")


def test_deleted_spares():
    """a node whose spare segments have been deleted keeps running"""
    with Cluster(1, SMALL_SEGMENTS) as cluster:
        node = cluster.nodes[0]
        pattern = os.path.join(node.data, "**", "spare-*.log")
        for prefix in "abc":
            for path in wait_until(lambda: glob.glob(pattern, recursive=True), "a spare"):
                os.unlink(path)
            cluster.write(20, prefix, 50_000)
        node.kill()
        node.start()
        assert all(cluster.read(key) == value for key, value in cluster.written.items())


def test_member_was_down():
    """a member that was down while the others were shrunk catches up on its full disk"""
    with SmallDisks() as cluster:
        cluster.fill()
        absent = cluster.followers()[0]
        absent.kill()
        cluster.shrink("DEL")
        cluster.fill()
        cluster.shrink("DEL")
        absent.start()
        cluster.caught_up(absent)
        retry(transient.TRANSFER, cluster.make_leader, absent)
        cluster.check_data()


def test_admit():
    """raftctl admit lets commands that are not marked as deletes shrink a full cluster"""
    with SmallDisks() as cluster:
        def rejects_small_write():  # A member reports the lack of space for a while after it has ended.
            cluster.fill()
            reply = cluster.ask("SET", "small", "")
            return not is_accepted(reply, WHILE_FULL) and reply.startswith(transient.NO_SPACE)
        wait_until(rejects_small_write, "a full leader")
        raftctl(cluster.nodes, "admit", 100_000)
        cluster.shrink("SET", "")
        raftctl(cluster.nodes, "admit", 0)
        cluster.fill()
        cluster.check_data()


def snapshots(node):
    return glob.glob(os.path.join(node.data, "snap", "snap-*"))


def save_and_compact(cluster, node):
    for prefix in "abc":
        cluster.write(100, prefix, 1000)
        raftctl([node], "snapshot")
    wait_until(lambda: node.raft()["first_log_index"] > 100, "a compacted log")


def delete_snapshots(node):
    for path in snapshots(node):
        with contextlib.suppress(FileNotFoundError):  # The node may be removing an older one.
            shutil.rmtree(path)


def test_deleted_snapshot_is_needed():
    """a leader replaces its deleted snapshots when a member needs one"""
    with Cluster(3, SMALL_SEGMENTS + ["--trailing", 0]) as cluster:
        leader, (behind, _) = cluster.leader(), cluster.followers()
        behind.kill()
        save_and_compact(cluster, leader)
        delete_snapshots(leader)
        behind.start()
        leader.wait_for_log("has been deleted")
        behind.wait_for_log("snapshot restored")
        cluster.caught_up(behind)


def test_deleted_snapshot_of_single_node():
    """a single node replaces its deleted snapshots on request and when it stops"""
    with Cluster(1, SMALL_SEGMENTS + ["--trailing", 0]) as cluster:
        node = cluster.nodes[0]
        save_and_compact(cluster, node)
        for path in glob.glob(os.path.join(node.data, "snap", "snap-*", "*")):
            with contextlib.suppress(FileNotFoundError):
                os.unlink(path)
        raftctl([node], "snapshot")
        assert glob.glob(os.path.join(node.data, "snap", "snap-*", "*"))
        shutil.rmtree(os.path.join(node.data, "snap"))
        raftctl([node], "snapshot")
        assert snapshots(node)
        delete_snapshots(node)
        node.stop()
        node.start()
        assert all(cluster.read(key) == value for key, value in cluster.written.items())


def test_linked_copy():
    """a copy that consists of hard links outlives the node's own snapshot"""
    with Cluster(1) as cluster:
        node = cluster.nodes[0]
        cluster.write(30, size=100_000)
        raftctl([node], "snapshot")
        original, = snapshots(node)
        copy = os.path.join(cluster.folder, os.path.basename(original))
        shutil.copytree(original, copy, copy_function=os.link)

        def is_removed():
            cluster.write(30, size=100_000)
            raftctl([node], "snapshot")
            return not glob.glob(os.path.join(node.data, "snap", "*" + os.path.basename(original)[5:] + "*"))
        wait_until(is_removed, "the removal of the original")
        subprocess.run([os.environ["KVD_INSPECT"], "verify", copy], check=True, stdout=subprocess.DEVNULL)


if __name__ == "__main__":
    MAY_MOUNT = enter_mount_namespace()
    run(tests_of(globals()), together=2)
