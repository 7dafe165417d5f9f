"""Measures the share of its disks that kvd's state can reach with default options, and how soon deletes free them.

Run it as root: `[DISK_MIB=4096] [VALUE_BYTES=100000] tests/e2e/run.sh disk_capacity KVD KVLOAD`. Each of three members
gets an empty ext4 image in the temporary directory. The run takes minutes, so CTest does not include it.
"""

import os
import subprocess
import time

import transient
from mounts import mount_ext4
from support import Cluster, Node, is_accepted, retry, run

DISK_BYTES = int(os.environ.get("DISK_MIB", 4096)) << 20
VALUE_BYTES = int(os.environ.get("VALUE_BYTES", 100_000))
KEYS_PER_COMMAND = max(1, 100_000 // VALUE_BYTES)
WHILE_FULL = transient.IDEMPOTENT + transient.NO_SPACE


class DefaultNode(Node):
    default_options = {}


class Ext4Disks(Cluster):
    node_type = DefaultNode

    def __init__(self):
        super().__init__(3, election="1000-2000", start=False)
        for node in self.nodes:
            os.mkdir(node.data)
            mount_ext4(node.data, DISK_BYTES)
        space = os.statvfs(self.nodes[0].data)
        self.available = space.f_bavail * space.f_frsize
        self.start()

    def __exit__(self, *error):
        super().__exit__(*error)
        for node in self.nodes:
            subprocess.run(["umount", node.data], check=True)

    def is_saturated(self):
        commit = self.leader().raft()["commit_index"]
        return sum(node.raft()["snapshot_index"] == commit for node in self.nodes) >= 2


def keys_of(command):
    return [b"%x" % key for key in range(command * KEYS_PER_COMMAND, (command + 1) * KEYS_PER_COMMAND)]


def fill(cluster):
    """Writes until the cluster has rejected a command for five seconds with nothing to save. Returns their number."""
    commands, progress_at = 0, time.monotonic()
    while time.monotonic() < progress_at + 5:
        words = [word for key in keys_of(commands) for word in (key, os.urandom(VALUE_BYTES))]
        if is_accepted(cluster.ask_leader("MSET", *words), WHILE_FULL):
            commands, progress_at = commands + 1, time.monotonic()
        else:
            assert not any("snapshot failed" in node.log_text() for node in cluster.nodes)
            time.sleep(0.1)
            progress_at = progress_at if cluster.is_saturated() else time.monotonic()
    return commands


def test_capacity():
    """the state reaches 0.42 of the disks, and deleting half of it lets writes resume and a member catch up"""
    with Ext4Disks() as cluster:
        commands = fill(cluster)
        state = max(os.path.getsize(os.path.join(folder, name)) for folder, _, names in os.walk(cluster.nodes[0].data)
                    for name in names)
        print("the snapshot takes %.3f of %d MiB, and its values take %.3f" % (
            state / cluster.available, cluster.available >> 20,
            commands * KEYS_PER_COMMAND * VALUE_BYTES / cluster.available))
        absent = cluster.followers()[0]
        absent.kill()
        began = time.monotonic()
        for command in range(0, commands, 2):
            retry(WHILE_FULL, cluster.ask_leader, "DEL", *keys_of(command))
        deleted, saves = time.monotonic(), cluster.leader().raft()["snapshots_saved"]
        retry(WHILE_FULL, cluster.ask_leader, "SET", "after", "shrinking")
        print("the deletes took %.1f s; writes resumed %.1f s and %d saves later" % (
            deleted - began, time.monotonic() - deleted, cluster.leader().raft()["snapshots_saved"] - saves))
        absent.start()
        cluster.caught_up(absent)
        print("failed saves:", [node.log_text().count("snapshot failed") for node in cluster.nodes])
        assert state >= 0.42 * cluster.available


if __name__ == "__main__":
    run([test_capacity])
