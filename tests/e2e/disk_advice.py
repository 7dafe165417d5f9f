"""Advice about failing disks and about foreign or corrupt files, followed literally as in advice.py."""

import errno
import glob
import os
import re
import shutil
import subprocess

from advice import (ELECTION, add_and_promote, check_data, cluster_id_of, follow_way_back, logged, recover,
                    remove_and_add_again, send_to_leader)
from support import DEADLINE, FAULTS, Closed, Cluster, NotRun, run, tests_of, wait_until

SMALL_SEGMENTS = ["--segment-bytes", 16384]
OTHER_CLUSTER = SMALL_SEGMENTS + ["--cluster-name", "other"]
DAMAGE_ADVICE = ("ask their leader to remove this node. Only after the removal has succeeded, "
                 "start this node with a new --data and --join, and add it again")
FOREIGN_LOG_ADVICE = "If files were copied into the data directory, move them elsewhere. Keep all other files"


def failed_start(node, status=3, **options):
    """Starts a node that must exit with `status`, and returns its last line."""
    node.start(wait=False, **options)
    assert node.process.wait(DEADLINE) == status
    return node.log_text().splitlines()[-1]


def inspect(*arguments):
    return subprocess.run([os.environ["KVD_INSPECT"], *arguments], capture_output=True, text=True, timeout=DEADLINE)


def segments(node):
    return sorted(glob.glob(os.path.join(node.data, "wal-*.log")))


def identity_file(node):
    return os.path.join(node.data, "node.identity")


def overwrite_start(path):
    with open(path, "r+b") as file:
        file.write(b"\xff" * 20)


def stop_with_unshared_writes(cluster):
    """Stops both followers, and returns them. The first has the keys "late", which the second has missed."""
    cluster.write(20)
    victim, behind = cluster.followers()
    behind.kill()
    cluster.write(300, "late")
    victim.kill()
    return victim, behind


def remove_placeholder(node):
    """A node that was killed while writing may leave an unused last segment, whose loss is harmless. Opening the log
    removes that segment."""
    node.start()
    wait_until(lambda: not node.loads(), what="node %d to open its log" % node.id)
    node.kill()


def replace_damaged(cluster, victim, behind):
    assert DAMAGE_ADVICE in failed_start(victim)
    behind.start()
    remove_and_add_again(cluster, victim)
    check_data(cluster)


def bring_back_in_new_directory(cluster, victim, behind):
    """The others reject the victim's new directory, and its log then says how to proceed."""
    victim.data += "-new"
    victim.start()
    advice = logged(victim, "to bring node %d back.*" % victim.id)[0]
    behind.start()
    follow_way_back(cluster, victim, advice)
    check_data(cluster)


def replace_disk_after(call):
    if not FAULTS:
        raise NotRun("no library of faults in this build")
    with Cluster(1, SMALL_SEGMENTS, ELECTION, start=False) as cluster:
        node, switch = cluster.nodes[0], os.path.join(cluster.folder, "faults")
        on_failing_disk = dict(os.environ, LD_PRELOAD=FAULTS, KVD_FAULTS=switch)
        node.start(env=on_failing_disk)
        cluster.write(300)
        with open(switch, "w") as file:
            file.write(call + " 5")
        if call == "read":
            node.kill()
            failed_start(node, status=1, env=on_failing_disk)  # A supervisor retries until the error clears.
        else:
            try:
                assert node.ask("SET", "unacknowledged", "v") != "OK"
            except (Closed, ConnectionError):  # A background write may fail first.
                pass
            assert node.process.wait(DEADLINE) == 1
        logged(node, "Input/output error.*copy the data before you replace the disk")
        old, node.data = node.data, node.data + "-new-disk"
        subprocess.run(["cp", "-a", old, node.data], check=True)
        shutil.rmtree(old)
        node.start()
        check_data(cluster)


def test_io_errors():
    """after EIO from a read, a write or a sync, a copy of the only voter's directory has every acknowledged write"""
    for call in ("read", "write", "fdatasync"):
        replace_disk_after(call)


def test_next_log_file():
    """a node that cannot prepare a log file gives only the advice for the cause, and that advice works"""
    if not FAULTS:
        raise NotRun("no library of faults in this build")
    advice = {errno.ENOSPC: "Free some disk space", errno.EIO: "copy the data before you replace the disk"}
    for cause in advice:
        with Cluster(1, SMALL_SEGMENTS, ELECTION, start=False) as cluster:
            node, switch = cluster.nodes[0], os.path.join(cluster.folder, "faults")
            node.start(env=dict(os.environ, LD_PRELOAD=FAULTS, KVD_FAULTS=switch))
            cluster.write(1)
            wait_until(lambda: len(glob.glob(os.path.join(node.data, "spare-*.log"))) == 2, "the spare segments")
            with open(switch, "w") as file:
                file.write("write %d .tmp" % cause)
            while len(segments(node)) == 1:
                cluster.write(1)
            line = logged(node, "cannot create the next log file.*")[0]
            assert [each for each in advice if advice[each] in line] == [cause], line
            if cause == errno.EIO:
                node.kill()
                node.data = shutil.copytree(node.data, node.data + "-new-disk", ignore=shutil.ignore_patterns("*.sock"))
                node.start()
            os.remove(switch)
            wait_until(lambda: len(glob.glob(os.path.join(node.data, "spare-*.log"))) == 2, "a new spare segment")
            check_data(cluster)


def test_swapped_directories():
    """two members that were given each other's directories start again once each has its own"""
    with Cluster(3, SMALL_SEGMENTS, ELECTION) as cluster:
        one, other = stop_with_unshared_writes(cluster)
        one.data, other.data = other.data, one.data
        advice = r"directory (\S+) belongs to another node, whose id is (\d+)\. Keep that directory for node \2"
        for directory, owner in [re.search(advice, failed_start(node)).groups() for node in (one, other)]:
            cluster.nodes[int(owner) - 1].data = directory
        one.start()
        other.start()
        check_data(cluster)


def test_identity_of_another_member():
    """a member whose identity file was overwritten by another member's gets a new directory and is brought back"""
    with Cluster(3, SMALL_SEGMENTS, ELECTION) as cluster:
        victim, behind = stop_with_unshared_writes(cluster)
        shutil.copy(identity_file(behind), victim.data)
        assert "give this node a different directory" in failed_start(victim)
        bring_back_in_new_directory(cluster, victim, behind)


def test_directory_of_another_cluster():
    """a node that joins with another cluster's directory keeps it, and both clusters keep their writes"""
    with Cluster(election=ELECTION) as cluster, Cluster(1, OTHER_CLUSTER, ELECTION) as other:
        cluster.write(20)
        other.write(20, "other")
        node, owner = cluster.nodes[0], other.nodes[0]
        node.options = ["--join", cluster_id_of(node)]
        node.kill()
        owner.kill()
        node.data = owner.data
        assert "keep this directory and use a new one" in failed_start(node)
        node.data, node.options = os.path.join(cluster.folder, "new"), []
        node.start("--join", cluster_id_of(cluster.nodes[1]))
        follow_way_back(cluster, node, logged(node, "to bring node 1 back.*")[0])
        owner.start()
        check_data(cluster)
        check_data(other)


def test_identity_of_another_cluster():
    """a member with another cluster's identity file gets a new directory and is brought back"""
    with Cluster(3, SMALL_SEGMENTS, ELECTION) as cluster, Cluster(3, OTHER_CLUSTER, ELECTION) as other:
        victim, behind = stop_with_unshared_writes(cluster)
        shutil.copy(identity_file(other.nodes[victim.id - 1]), victim.data)
        assert "keep this directory and use a new one" in failed_start(victim)
        bring_back_in_new_directory(cluster, victim, behind)


def test_identity_of_a_cluster_with_the_same_id():
    """at level 1, a member with a twin cluster's identity file blames the leader, but only its removal succeeds"""
    with Cluster(3, SMALL_SEGMENTS, ELECTION, start=False) as cluster, Cluster(3, SMALL_SEGMENTS, ELECTION) as twin:
        cluster.start_at_level_1()
        leader = cluster.leader()
        victim, behind = stop_with_unshared_writes(cluster)
        shutil.copy(identity_file(twin.nodes[victim.id - 1]), victim.data)
        victim.start()
        logged(victim, "to bring node %d back" % leader.id)
        advice = logged(leader, "to bring node %d back.*" % victim.id)[0]
        behind.start()
        wait_until(lambda: send_to_leader(cluster, "SET k v"), what="a leader")
        wait_until(lambda: b"silent_members:%d" % victim.id in leader.ask("RAFT", "STATUS"), what="silence")
        assert not send_to_leader(cluster, "RAFT REMOVE %d" % leader.id)
        follow_way_back(cluster, victim, advice)
        check_data(cluster)


def test_corrupt_identity():
    """a member with a corrupt identity file is replaced without the loss of writes that a third member had missed"""
    with Cluster(3, SMALL_SEGMENTS, ELECTION) as cluster:
        victim, behind = stop_with_unshared_writes(cluster)
        overwrite_start(identity_file(victim))
        refusal = inspect("recover", victim.data, victim.data + "-recovered").stderr
        assert "member there. After the removal has succeeded, add the node again with a new directory" in refusal
        replace_damaged(cluster, victim, behind)


def test_corrupt_identity_of_the_only_voter():
    """the only voter with a corrupt identity file is replaced by its backup"""
    with Cluster(1, election=ELECTION) as cluster:
        node, backup = cluster.nodes[0], os.path.join(cluster.folder, "backup")
        cluster.write(20)
        assert inspect("export", node.data, backup).returncode == 0
        node.kill()
        overwrite_start(identity_file(node))
        assert "or restore a backup with --begin-with" in failed_start(node)
        assert inspect("import", backup, backup + "-imported").returncode == 0
        node.data += "-restored"
        node.start("--begin-with", *glob.glob(backup + "-imported/snap-*"))
        check_data(cluster)


def test_foreign_segment_beside_the_log():
    """the only voter starts with all its writes once a segment copied from another cluster is moved away"""
    with Cluster(1, SMALL_SEGMENTS, ELECTION) as cluster, Cluster(1, OTHER_CLUSTER, ELECTION) as other:
        node = cluster.nodes[0]
        cluster.write(20)
        node.kill()
        other.write(1000, "other")
        other.nodes[0].kill()
        own = segments(node)
        copied = shutil.copy(segments(other.nodes[0])[-2], node.data)  # The last one may be unused.
        assert copied not in own
        assert FOREIGN_LOG_ADVICE in failed_start(node)
        shutil.move(copied, cluster.folder)
        node.start()
        check_data(cluster)
        assert node.ask("DBSIZE") == 20


def test_foreign_segments_over_the_log():
    """a member does not start with a gap where another member's segments were moved away, and is replaced"""
    for overwritten in (slice(0, 1), slice(-1, None), slice(None)):
        with Cluster(3, SMALL_SEGMENTS, ELECTION) as cluster:
            victim, behind = stop_with_unshared_writes(cluster)
            remove_placeholder(victim)
            copies = segments(victim)[overwritten]
            for path in copies:
                shutil.copy(segments(behind)[0], path)
            assert FOREIGN_LOG_ADVICE in failed_start(victim)
            for path in copies:
                shutil.move(path, cluster.folder)
            replace_damaged(cluster, victim, behind)


def test_corrupt_logs_of_a_majority():
    """with two of three logs corrupt, inspect recover on the survivor keeps every acknowledged write that it stored"""
    with Cluster(3, SMALL_SEGMENTS, ELECTION) as cluster:
        survivor = cluster.leader()
        one, other = stop_with_unshared_writes(cluster)
        overwrite_start(segments(one)[0])
        for path in segments(other):
            os.remove(path)
        for node in (one, other):
            assert "run raftctl inspect recover on the survivor with the newest log" in failed_start(node)
        survivor.kill()
        recover(survivor)
        for node in (one, other):
            node.data += "-new"
            node.start("--join", cluster_id_of(survivor))
            add_and_promote(cluster, logged(node, "waiting to be added.*")[0])
        check_data(cluster)


if __name__ == "__main__":
    run(tests_of(globals()), together=4)
