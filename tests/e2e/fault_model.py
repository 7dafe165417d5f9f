"""The fault model of docs/start/guarantees.md as a table of tests. README.md explains the table."""

import contextlib
import errno
import json
import os
import re
import shutil
import socket
import time
from dataclasses import dataclass
from pathlib import Path
from typing import Callable, Optional

import ledger_faults as faults
from ledger import History, Ledger, Member, parse_listing
from mounts import enter_mount_namespace
from support import DEADLINE, NotRun, folder, print_line, run

# The rows, as the page words them. tests/docs/fault_model_test.py compares the two.
CRASH = "A process crashes, or a host loses power."
PAUSE = "A process is paused for any length of time."
NETWORK = "Messages are lost, delayed, duplicated or reordered, or the network is partitioned."
CLOCKS = "Clocks jump or run at different speeds."
FULL_DISK = "A disk is full."
GROWING_STATE = "The state outgrows the disks."
STALLED_DISK = "The leader's disk stalls."
STUCK_APPLY = "The leader's state machine is stuck."
SLOW_LINKS = "The links into the leader are slow."
DESCRIPTORS = "The process runs out of file descriptors."
IO_ERROR = "A write or `fsync` fails with an I/O error."
BAD_SECTOR = "A sector is unreadable, or contains zeros, garbage, old data or another sector's data."
LARGE_SECTOR = "A whole 4 KiB sector is bad, even the last one of the log."
DELETED_FILE = "A file in the data directory is deleted."
EMPTY_DISK = "A node restarts with an empty disk."

# The faults that real processes cannot be given here: the row, the reason, and the file and name of its test.
NODES = "testing/cluster_test.cpp", "a cluster of real nodes keeps its promises under every seed and comes to rest"
HOSTS = "testing/hosts_test.cpp", "hosts keep every group safe and available under every seed"
SIMULATED = [
    (NETWORK, "TCP neither duplicates nor reorders messages", *NODES),
    (NETWORK, "TCP neither duplicates nor reorders messages", *HOSTS),
    (CLOCKS, "the kernel's timers cannot run at another speed", *NODES),
    (CLOCKS, "the kernel's timers cannot run at another speed", *HOSTS),
    (BAD_SECTOR, "a sector has old data only after a write that the disk has lost",
     "node/crash_test.cpp", "one bad sector in any file of a node is refused by name or repaired, never believed"),
]

CONFIGURATIONS = {"memory_node": {"state": "memory", "groups": 0}, "memory_host": {"state": "memory", "groups": 2},
                  "rocksdb_node": {"state": "rocksdb", "groups": 0}, "rocksdb_host": {"state": "rocksdb", "groups": 2},
                  "custom_node": {"state": "memory", "groups": 0, "components": "custom"}}

# The cases that cannot apply to custom_node, and why. tests/docs/fault_model_test.py compares them with the docs.
NO_ROCKSDB = "The fault affects RocksDB's files, and this configuration keeps its state in memory."
NO_REPAIR = "`byte_log` cannot repair a corrupt entry, so the node refuses to start and must be replaced."
NOT_FOR_CUSTOM_NODE = {
    "repaired_log": NO_REPAIR, "repaired_last_sector": NO_REPAIR, "deleted_table": NO_ROCKSDB,
    "deleted_spare_segments": "`byte_log` has no spare segments.",
    "adoption_lacks_space": NO_ROCKSDB, "install_lacks_descriptors": NO_ROCKSDB,
    "corrupt_state_is_remembered": NO_ROCKSDB, "corrupt_manifest": NO_ROCKSDB}
CUSTOM_NODE_IN_CI = "power_cut", "corrupt_state_is_sent"  # CI runs these cells besides those that @case names.

# A part of each store's paths, a pattern for all that it stores, and a pattern for the files that contain the state.
SNAPSHOT_STORES = {"default": ("/snap", "snap-*", "snap-*/*"), "files": ("/objects/", "objects/*", "objects/*"),
                   "sqlite": ("/snapshots.sqlite", "snapshots.sqlite*", "snapshots.sqlite")}

MANUAL_SNAPSHOTS = {"snapshot_entries": 10**9}
ROWS_THAT_FLUSH = 110  # These rows exceed a memtable.
LONGER_THAN_AN_ELECTION = 3  # In seconds. The members have the default timeouts.


@dataclass
class Case:
    row: str
    scenario: Callable
    in_ci: Optional[str]  # The configuration in which CI runs the case, if there is one.
    options: dict
    needs_rocksdb: bool = False
    needs_custom: bool = False

    def applies_to(self, configuration):
        if configuration == "custom_node":
            return self.scenario.__name__ not in NOT_FOR_CUSTOM_NODE
        return not self.needs_custom and ("rocksdb" in configuration or not self.needs_rocksdb)

    def runs_in_ci(self, configuration):
        return configuration == self.in_ci or (
            configuration == "custom_node" and self.scenario.__name__ in CUSTOM_NODE_IN_CI)


CASES = []


def case(row, in_ci, needs_rocksdb=False, needs_custom=False, **options):
    """Adds a scenario to the table. `options` are those of Ledger."""
    return lambda scenario: CASES.append(Case(row, scenario, in_ci, options, needs_rocksdb, needs_custom))


class Disturbed(Exception):
    """The fault has missed its target, for example because a stall of the host has caused an election first."""


class Cell(Ledger):
    """A cluster under load whose `victim` leads every group, and the checks that the scenarios share."""

    bytes_between_bit_flips = 30000  # At this load, that is one or two flipped bits per second.

    def start(self):
        super().start()
        self.victim, *self.others = self.nodes
        self.in_rocksdb = self.arguments["state"] == "rocksdb"
        self.is_host = self.arguments["groups"] != 0
        self.is_custom = "components" in self.arguments
        # Parts of the paths of the log and the snapshots.
        self.log_path = "/log.sqlite" if self.is_custom else "/wal-"
        self.log_files = "log.sqlite" if self.is_custom else "wal-*"
        store = self.arguments.get("objects", "sqlite" if self.is_custom else "default")
        self.snapshot_path, self.snapshot_files, contents = SNAPSHOT_STORES[store]
        self.state_files = "db/*.sst" if self.in_rocksdb else contents
        self.start_load()
        self.wait_for_service(20)
        self.make_leader(self.victim)

    @contextlib.contextmanager
    def surviving(self, fault):
        """Holds a fault of the victim until the block has ended and the other members have served and are ready."""
        with fault:
            yield
            self.check_quorum_serves()
        self.check_recovery()

    def check_quorum_serves(self):
        self.wait_for_service()
        self.wait_until_ready(self.others)

    def check_recovery(self):
        self.wait_until_ready()
        self.wait_for_service()

    def check_unready(self, member, answers=True):
        """Checks /readyz and raftctl. A member that `answers` must give its status server's own verdict."""
        def is_unready():
            status, _ = member.get("/readyz", timeout=1)
            return (status == 503 if answers else status != 200) and self.raftctl(
                "--timeout", 1, "status", members=[member]).returncode in (1, 3)
        self.wait(is_unready, f"{member} to be reported as not ready")

    def check_health(self, member, expected):
        def has_health():
            node = json.loads(self.raftctl("--json", "status", members=[member]).stdout)["nodes"][0]
            return any(expected in (each["health"], each["leadership_obstacle"]) for each in node.get("groups", []))
        self.wait(has_health, f"{member} to report {expected}")

    def check_logs(self, member, pattern):
        self.wait(lambda: re.search(pattern, member.recent_log()), f"{member} to log '{pattern}'")

    def check_leader_is_replaced(self):
        def is_replaced():
            leaders = [replica["leader"] for replica in self.others[0].replicas().values()]
            return all(leader not in (None, self.victim.id) for leader in leaders)
        self.wait(is_replaced, "another leader")

    def check_leader_steps_down(self, cause):
        self.check_leader_is_replaced()
        deadline = time.monotonic() + LONGER_THAN_AN_ELECTION
        while not re.search(f"stepped down as leader.*({cause})", self.victim.recent_log()):
            if time.monotonic() > deadline:
                raise Disturbed(f"the leader was replaced without logging '{cause}'")
            time.sleep(0.1)

    def writes_within(self, seconds):
        before = len(self.history.update().positions)
        time.sleep(seconds)
        return len(self.history.update().positions) - before

    def check_writes_stop(self):
        self.wait(lambda: self.writes_within(LONGER_THAN_AN_ELECTION) == 0, "the writes to stop")

    def check_snapshots_continue(self) -> None:
        """Reads the victim's database, because its ports cannot accept a connection without a descriptor."""
        self.wait_for_service()
        marker, path = b"<row %d>" % self.newest_row(), self.victim.files(self.state_files)[0]
        self.wait(lambda: marker in path.read_bytes(), "a new snapshot")

    def compact_logs_without(self, absent: Member) -> None:
        """Returns once the other members have dropped the entries that the absent one needs."""
        self.wait_for_service(3 * self.arguments["snapshot_entries"] + 10)

    def newest_row(self):
        """Returns the last acknowledged row of group 1."""
        return next(row for row, (group, _) in reversed(self.history.update().positions.items()) if group == 1)

    def replace_victim(self):
        """Follows the runbook's procedure for a member whose directory is lost or corrupt."""
        victim = self.victim
        victim.kill()
        for group in self.groups:
            self.operate("--group", group, "remove", victim.id, members=self.others)
        shutil.rmtree(victim.data)
        status = json.loads(self.raftctl("--json", "status", members=self.others).stdout)
        assert victim.start(join=int(status["nodes"][0]["groups"][0]["cluster"], 16))
        for group in self.groups:
            self.operate("--group", group, "add", victim.id, f"127.0.0.1:{victim.peer}", "--voter", members=self.others)

    def check_exits(self, status, pattern):
        assert self.victim.process.wait(DEADLINE) == status, self.victim.process.returncode
        self.victim.kill()
        assert re.search(pattern, self.victim.recent_log())
        self.check_unready(self.victim, answers=False)

    def check_stops(self, pattern):
        """The process of a failed node exits, so that a supervisor restarts it. A host keeps running."""
        if self.is_host:
            self.check_logs(self.victim, pattern)
            self.check_unready(self.victim)
        else:
            self.check_exits(1, pattern)

    def check_start_fails(self, pattern, looks_wiped=False, status=3):
        """A node exits with `status`, where 3 says that a restart is useless. A host may keep running
        without the affected groups.

        A node that `looks_wiped` has no trace of its log, so it keeps running until it is replaced."""
        if not self.is_host and not looks_wiped:
            self.victim.start()
            self.check_exits(status, pattern)
        elif self.victim.start():
            self.check_unready(self.victim)
            self.check_logs(self.victim, pattern)
        else:
            self.check_exits(1, pattern)


# ---- processes ----

@case(CRASH, "rocksdb_host")
def killed_leader(cell):
    """the other members serve while the leader is down, and it recovers when it restarts"""
    for _ in range(2):
        cell.make_leader(cell.victim)
        with cell.surviving(faults.crash(cell.victim)):
            cell.check_unready(cell.victim, answers=False)
            cell.wait_for_service(30)


@case(CRASH, "rocksdb_node", can_lose_power=True)
def power_cut(cell):
    """all members recover from losing power at once"""
    for _ in range(3):
        cell.wait_for_service(20)
        with faults.power_cut(*cell.nodes):
            assert cell.raftctl("status").returncode in (1, 3)
        cell.check_recovery()


@case(PAUSE, "memory_host")
def paused_leader(cell):
    """the other members elect a leader and compact their logs, and the paused member then catches up"""
    with cell.surviving(faults.pause(cell.victim)):
        cell.check_leader_is_replaced()
        cell.check_unready(cell.victim, answers=False)
        cell.wait_for_service(100)


@case(STUCK_APPLY, "rocksdb_host")
def stuck_apply(cell):
    """a leader that applies off the event loop transfers leadership, and any other one is replaced by an election"""
    with cell.surviving(faults.blocked_apply(cell.victim)):
        if cell.in_rocksdb:
            cell.check_leader_steps_down("state machine")
            cell.check_health(cell.victim, "slow_apply")
        cell.check_leader_is_replaced()
        cell.check_unready(cell.victim)


@case(CLOCKS, "memory_node")
def clock_jumps(cell):
    """the cluster serves while the leader's wall clock is a year ahead or behind, and across an election"""
    for days in 365, -365:
        cell.make_leader(cell.victim)
        with cell.surviving(faults.clock_jump(cell.victim, days * 86400)):
            reported = json.loads(cell.victim.get("/overview.json")[1])["time"]
            assert not reported.startswith(time.strftime("%Y-%m", time.gmtime())), reported
            cell.check_recovery()
            cell.make_leader(cell.others[0])


@case(DESCRIPTORS, "rocksdb_node")
def descriptors_taken(cell):
    """a member without a free descriptor keeps creating log segments or SQLite snapshots, and RocksDB's flushes wait"""
    with cell.surviving(faults.descriptors_taken(cell.victim)):
        if cell.in_rocksdb:
            cell.wait_for_service(ROWS_THAT_FLUSH)
        elif cell.is_custom:
            cell.check_snapshots_continue()
        else:
            goal = newest_segment(cell.victim) + 5
            cell.wait(lambda: newest_segment(cell.victim) >= goal, "new segments")


def newest_segment(member):
    return max((int(path.stem.removeprefix("wal-"), 16) for path in member.files("wal-*.log")), default=0)


@case(DESCRIPTORS, "memory_host")
def no_descriptors(cell):
    """writes that need a new file wait while no member can open one, and resume without a restart"""
    with faults.no_descriptors(*cell.nodes):
        if cell.is_custom:  # SQLite keeps its files open.
            cell.check_snapshots_continue()
        else:
            cell.check_writes_stop()
        cell.check_unready(cell.victim, answers=False)
    cell.check_recovery()


@case(DESCRIPTORS, None, needs_custom=True)
def reconnection_lacks_descriptors(cell):
    """a member that loses its gRPC connections while it has no descriptor later reconnects and gets a snapshot"""
    with cell.surviving(faults.no_descriptors(cell.victim)):
        with faults.isolation(cell.victim):  # The proxy closes the connections when the isolation ends.
            cell.check_leader_is_replaced()
        cell.compact_logs_without(cell.victim)
    # The member's own connections would hide a port that no longer accepts any.
    with socket.create_connection(("127.0.0.1", cell.victim.peer), timeout=DEADLINE) as connection:
        assert connection.recv(1), "the gRPC server has not sent its settings"


# ---- the network ----

@case(NETWORK, "memory_node")
def isolated_leader(cell):
    """the side with the quorum continues, and the isolated leader is not ready"""
    with cell.surviving(faults.isolation(cell.victim)):
        cell.check_unready(cell.victim)


@case(NETWORK, "memory_host")
def unreliable_links(cell):
    """the cluster serves while connections are reset, corrupt, delayed, misrouted or unread"""
    leader, (follower, third) = cell.victim, cell.others
    for rules, counter in [([("*", "*", "reset", 50, 400)], "resets"),
                           ([("*", "*", "corrupt", cell.bytes_between_bit_flips)], "corrupted"),
                           ([("*", "*", "delay", 20, 40)], "bytes"),
                           ([(leader.id, follower.id, "route", third.peer),
                             (follower.id, leader.id, "route", third.peer)], "astray"),
                           ([("*", follower.id, "slow", 2000)], "bytes"),
                           ([("*", follower.id, "stall")], "bytes"),
                           ([("*", leader.id, "stall")], "bytes")]:
        cell.make_leader(leader)
        before = cell.wires.counts().get(counter, 0)
        with faults.network_rules(cell, *rules):
            cell.wait(lambda: cell.wires.counts().get(counter, 0) > before + 2, f"the proxy to count {counter}")
            cell.wait_for_service()
        cell.check_recovery()


@case(SLOW_LINKS, "rocksdb_node")
def slow_inbound_links(cell):
    """a leader whose followers' replies are late gives up leadership, and says why"""
    with cell.surviving(faults.slow_inbound_links(cell.victim)):
        cell.check_leader_steps_down("network")


# ---- disks ----

@case(FULL_DISK, "rocksdb_host", small_disks=True)
def full_leader(cell):
    """a leader with a full disk transfers leadership, reports the lack of space, and resumes without a restart"""
    if cell.is_custom and not cell.disks[cell.victim.id].mount:  # The fault would be that of commit_lacks_space.
        raise NotRun("this host allows no mount namespace")
    with cell.surviving(faults.full_disk(cell.victim)):
        cell.check_leader_steps_down("space|full disk")
        cell.check_health(cell.victim, "no_space")
        cell.check_unready(cell.victim)


@case(FULL_DISK, "memory_node", small_disks=True)
def all_disks_full(cell):
    """reads continue while every disk is full, and writes resume without a restart"""
    with faults.full_disk(*cell.nodes):
        cell.check_writes_stop()
        # Only a real disk returns RocksDB's reserve, or tells the SQLite log that it is full.
        if cell.disks[cell.victim.id].mount or not (cell.in_rocksdb or cell.is_custom):
            cell.wait_for_calls("length", 3)
        cell.wait(lambda: "no_space" in cell.raftctl("status").stdout, "a report of the lack of space")
    cell.check_recovery()


@case(FULL_DISK, "memory_host", small_disks=True, **MANUAL_SNAPSHOTS)
def log_fills_disk(cell):
    """members whose logs fill their disks take snapshots that no trigger has asked for, and keep serving"""
    if not cell.disks[cell.victim.id].mount:
        raise NotRun("this host allows no mount namespace")
    # A node with RocksDB keeps further space for its database, as docs/guides/rocksdb.md describes.
    bytes_left, padding = (10 if cell.in_rocksdb else 4) << 20, 30000
    cell.stop_load()
    with faults.full_disk(*cell.nodes, bytes_left=bytes_left):
        cell.start_load(padding)
        cell.wait_for_service(bytes_left * 3 // 2 // padding // len(cell.groups))
        cell.check_recovery()


@case(FULL_DISK, "custom_node", needs_custom=True)
def commit_lacks_space(cell):
    """a leader whose log finds the disk full only in a commit is replaced, and resumes without a restart"""
    with cell.surviving(faults.no_space(cell.victim, cell.log_path)):
        cell.check_leader_steps_down("disk|log")
        cell.check_unready(cell.victim)


@case(GROWING_STATE, "memory_node", small_disks=True, disk_megabytes=24)
def state_outgrows_disks(cell):
    """a cluster whose state fills its disks serves reads, restarts, and accepts writes again after deletes"""
    if not cell.disks[cell.victim.id].mount:
        raise NotRun("this host allows no mount namespace")
    ballast, disk_bytes = 20000, shutil.disk_usage(cell.victim.data).total
    cell.stop_load()
    small_rows = sum(cell.history.length.values())
    cell.start_load(padding=0, interval_ms=10, ballast=ballast)
    cell.wait(lambda: (sum(cell.history.update().length.values()) - small_rows) * ballast > disk_bytes // 5,
              "a state of a fifth of the disk")
    cell.check_writes_stop()
    cell.wait(lambda: "no_space" in cell.raftctl("status").stdout, "a report of the lack of space")
    cell.wait_for_calls("length", 3)
    with faults.crash(*cell.nodes):
        pass
    cell.wait_for_calls("length", 3)
    load = cell.loads.pop()
    load.stdin.close()  # The client sends no new commands, and exits when the rejected ones have succeeded.
    cell.erase_rows(min(cell.history.update().length.values()) * 3 // 4)
    assert cell.wait(lambda: load.poll() is not None, "the rejected commands") and load.returncode == 0
    cell.start_load(padding=0)
    cell.check_recovery()


@contextlib.contextmanager
def needing_snapshot(cell):
    """Yields a follower, which is isolated until the block ends and then needs a snapshot."""
    with faults.isolation(cell.others[0]):
        cell.compact_logs_without(cell.others[0])
        yield cell.others[0]


@case(FULL_DISK, None)
def install_lacks_space(cell):
    """a member that has no space to store or to open a snapshot says so, and installs it later without a restart"""
    with contextlib.ExitStack() as fault:
        with needing_snapshot(cell) as member:
            path = ".dbtmp" if cell.in_rocksdb else cell.snapshot_path if cell.is_custom else "/staging-"
            fault.enter_context(faults.no_space(member, path))
        cell.check_logs(member, "snapshot failed.* from=.*No space left on device. Free some disk space")
        cell.wait_for_service()
    cell.check_recovery()


@case(FULL_DISK, None, needs_rocksdb=True)
def adoption_lacks_space(cell):
    """a member whose disk becomes full after it has given up its old database waits for space"""
    with contextlib.ExitStack() as fault:
        with needing_snapshot(cell) as member:
            fault.enter_context(faults.no_space(member, "/db/MANIFEST"))
        cell.wait(lambda: list(Path(member.data).glob("*/db.work/*/old")), "the replacement of the database")
        cell.wait_for_service()
    cell.check_recovery()


@case(DESCRIPTORS, None, needs_rocksdb=True)
def install_lacks_descriptors(cell):
    """a member that has no descriptor to check a snapshot says so, and installs it later without a restart"""
    with contextlib.ExitStack() as fault:
        with needing_snapshot(cell) as member:
            fault.enter_context(faults.system_calls(f"read {errno.EMFILE} /db.work/", member))
        cell.check_logs(member, "snapshot failed.* from=.*Too many open files. Raise the limit")
        cell.wait_for_service()
    cell.check_recovery()


@case(STALLED_DISK, "memory_host")
def stalled_disk(cell):
    """a leader whose disk hangs is replaced, and is not ready until the disk responds"""
    with cell.surviving(faults.stalled_disk(cell.victim)):
        # A node's default log may sync a fast disk on the event loop, which then cannot transfer leadership.
        if cell.is_host or cell.is_custom:
            cell.check_leader_steps_down("disk|log")
            cell.check_health(cell.victim, "slow_log")
        cell.check_leader_is_replaced()
        cell.check_unready(cell.victim)


def check_stops_until_restarted(cell, fault):
    with fault:
        cell.check_stops("stopped.*Input/output error")
        cell.check_quorum_serves()
    cell.wait_for_service()
    assert not cell.victim.is_ready(), "the member has resumed, although it cannot know what its disk contains"
    cell.victim.kill()
    assert cell.victim.start()
    cell.check_recovery()


@case(IO_ERROR, "memory_node")
def log_io_error(cell):
    """a failed write or fsync of the log stops the member until it is restarted"""
    for call in "write", "fdatasync":
        cell.make_leader(cell.victim)
        check_stops_until_restarted(cell, faults.io_errors(cell.victim, call, cell.log_path))


@case(IO_ERROR, "rocksdb_host")
def state_io_error(cell):
    """a failed write or fsync of the database stops the member, whereas a failed snapshot is only repeated"""
    for call in "write", "fdatasync":
        cell.make_leader(cell.victim)
        if cell.in_rocksdb:
            check_stops_until_restarted(cell, faults.io_errors(cell.victim, call, ".sst"))
            continue
        with cell.surviving(faults.io_errors(cell.victim, call, cell.snapshot_path)):
            cell.wait(lambda: "Input/output error" in cell.raftctl("snapshot", members=[cell.victim]).stderr,
                      "a failed snapshot")
        cell.operate("snapshot", members=[cell.victim])


@case(EMPTY_DISK, "rocksdb_host")
def empty_disk(cell):
    """a wiped member is not ready and completes no quorum, until it has been removed and added again"""
    with faults.crash(cell.victim):
        shutil.rmtree(cell.victim.data)
    cell.check_logs(cell.victim, "rejected|data directory")
    cell.check_quorum_serves()
    with faults.crash(cell.others[0]):
        cell.check_writes_stop()
        cell.check_unready(cell.others[1])
    cell.check_quorum_serves()
    cell.check_unready(cell.victim)
    cell.replace_victim()
    cell.check_recovery()


# ---- corruption ----

def kill_and_corrupt_log(cell, contents):
    """Returns the file in which an entry that the victim has stored, and not as its last write, is now corrupt."""
    cell.wait_for_service(3)
    row = cell.newest_row()
    for _ in range(2):
        cell.wait_for_service(3)
        goal = max(member.replicas()[1]["commit_index"] for member in cell.nodes)
        cell.wait(lambda: cell.victim.replicas()[1]["applied_index"] >= goal, "the victim to apply the entry")
    cell.victim.kill()
    path = faults.corrupt_row(cell.victim, cell.log_files, row, contents)
    if path is None:
        raise Disturbed("the victim has received the row in a snapshot")
    return path


@case(BAD_SECTOR, "memory_node", **MANUAL_SNAPSHOTS)
def corrupt_log(cell):
    """a member refuses to start on a corrupt log, names the file or the entry, and can be replaced"""
    for contents in faults.SECTOR_CONTENTS if cell.is_custom else ["garbage"]:
        path = kill_and_corrupt_log(cell, contents)
        # If SQLite does not notice the corruption, byte_log does, and names the entry.
        cell.check_start_fails(r"corrupt.*log\.sqlite|the log store .* key \d+" if cell.is_custom else path.name)
        cell.check_quorum_serves()
        cell.replace_victim()
        cell.check_recovery()


@case(BAD_SECTOR, "rocksdb_host", repair="yes", **MANUAL_SNAPSHOTS)
def repaired_log(cell):
    """with corruption::repair, a member fetches the entries of a bad sector from its peers"""
    for contents in faults.SECTOR_CONTENTS:
        kill_and_corrupt_log(cell, contents)
        assert cell.victim.start()
        cell.check_logs(cell.victim, "corrupt")
        cell.check_recovery()


@case(BAD_SECTOR, "memory_host")
def unreadable_log(cell):
    """a member that cannot read its log does not serve, and starts once it can"""
    cell.victim.kill()
    with faults.io_errors(cell.victim, "read", cell.log_path):
        cell.check_start_fails(cell.log_path.removeprefix("/"), status=1)  # The I/O error may clear.
        cell.check_quorum_serves()
    cell.victim.kill()
    assert cell.victim.start()
    cell.check_recovery()


def corrupt_state(cell, size=faults.SECTOR_BYTES):
    """Stops the load, and corrupts the victim's snapshot, or a table file that no snapshot has linked yet."""
    row = cell.newest_row()
    cell.wait_for_service(ROWS_THAT_FLUSH)
    cell.stop_load()
    cell.make_leader(cell.victim)
    if not cell.in_rocksdb:
        cell.operate("snapshot", members=[cell.victim])
    path = faults.corrupt_row(cell.victim, cell.state_files, row, size=size)
    if path is None:
        raise Disturbed("no file has the row")
    return path


def has_logged_corruption(cell):
    return "corrupt" in cell.victim.recent_log().lower()


@case(BAD_SECTOR, "rocksdb_node", repair="yes", **MANUAL_SNAPSHOTS)
def corrupt_state_is_read(cell):
    """a member that reads its corrupt state returns no wrong row, and repairs the state"""
    check_read_repairs(cell, corrupt_state(cell))


@case(LARGE_SECTOR, None, repair="yes", **MANUAL_SNAPSHOTS)
def large_sector_of_state(cell):
    """a member that reads a bad 4 KiB sector of its state returns no wrong row, and repairs the state"""
    check_read_repairs(cell, corrupt_state(cell, faults.LARGE_SECTOR_BYTES))


def check_read_repairs(cell, path):
    if cell.in_rocksdb:
        listed = cell.list_rows(1)
        if listed.returncode != 0:
            assert "corrupt" in listed.stderr.lower(), listed
        else:
            cell.history.check_rows(1, parse_listing(listed).rows, "the leader")
            if not has_logged_corruption(cell):
                raise Disturbed(f"nothing has read {path}")
    else:
        with faults.crash(cell.victim):
            pass
    cell.wait(lambda: has_logged_corruption(cell), "a log line about the corruption")
    cell.start_load()
    cell.check_quorum_serves()
    cell.check_recovery()


@case(BAD_SECTOR, "rocksdb_host", repair="yes", **MANUAL_SNAPSHOTS)
def corrupt_state_is_sent(cell):
    """a leader's corrupt state does not reach a member that needs a snapshot"""
    with faults.crash(cell.others[1]):
        cell.wait_for_service()
        cell.operate("snapshot", members=[cell.victim])  # The next snapshot compacts the log at least up to here.
        path = corrupt_state(cell)
        if cell.in_rocksdb:
            cell.raftctl("snapshot", members=[cell.victim])
    cell.wait(lambda: has_logged_corruption(cell) or cell.others[1].is_ready(), "the transfer of a snapshot")
    if not has_logged_corruption(cell):
        cell.check_state_of(cell.others[1], 1)
        raise Disturbed(f"nothing has read {path}")
    cell.start_load()
    cell.check_recovery()


@case(BAD_SECTOR, "rocksdb_node", repair="yes", **MANUAL_SNAPSHOTS)
def corrupt_state_is_backed_up(cell):
    """a backup of a member with a corrupt state is intact, or else it fails and the member recovers"""
    corrupt_state(cell)
    backup = Path(cell.folder, "backup")
    done = cell.raftctl("--group", 1, "backup", backup, members=[cell.victim])
    if done.returncode == 0:
        garbage = faults.garbage_sector(cell)[:64]
        assert not [path for path in backup.rglob("*") if path.is_file() and garbage in path.read_bytes()]
    else:
        assert not backup.exists()
        cell.wait(lambda: has_logged_corruption(cell), f"a log line about the corruption, after '{done.stderr}'")
    cell.start_load()
    cell.check_recovery()


@case(BAD_SECTOR, None, needs_rocksdb=True, **MANUAL_SNAPSHOTS)
def corrupt_state_is_remembered(cell):
    """a member that has found corruption is not ready after a restart either, until its state is moved away"""
    path = corrupt_state(cell)
    # Startup may read the table's first and last data blocks, and then fails instead.
    if faults.garbage_sector(cell) not in path.read_bytes()[4096:-6144]:
        raise Disturbed(f"the corrupt sector is at an end of {path}")
    cell.list_rows(1)
    if not has_logged_corruption(cell):
        raise Disturbed(f"nothing has read {path}")
    with faults.crash(cell.victim):
        pass
    cell.check_health(cell.victim, "corrupt_state")
    cell.check_unready(cell.victim)
    with faults.crash(cell.victim):
        shutil.rmtree(path.parent.parent)
    cell.start_load()
    cell.check_recovery()


@case(BAD_SECTOR, None, needs_rocksdb=True, repair="yes", **MANUAL_SNAPSHOTS)
def corrupt_manifest(cell):
    """a flipped bit that makes RocksDB's MANIFEST describe an older state reaches no snapshot, and is repaired"""
    with faults.crash(cell.others[1]):
        cell.wait_for_service()
        cell.operate("snapshot", members=[cell.victim])
        manifest = cell.victim.files("state-1/db/MANIFEST-*")[-1]
        next_record = manifest.stat().st_size
        cell.wait_for_service()
        cell.operate("snapshot", members=[cell.victim])
        cell.wait_for_service()
        faults.flip_bit(manifest, next_record + 5)  # The high byte of the record's size.
        failed = cell.raftctl("--group", 1, "snapshot", members=[cell.victim])
        assert failed.returncode == 1 and "MANIFEST" in failed.stderr, failed
        cell.check_logs(cell.victim, "corrupt")
    cell.check_recovery()


def zero_last_sector(cell, stop_victim):
    """Zeroes the 4 KiB sector with the victim's last row, which others[1] lacks. Leaves every member stopped."""
    cell.others[1].kill()
    cell.stop_load()
    cell.start_load(padding=0)
    cell.wait_for_service()
    cell.stop_load()
    stop_victim()
    cell.others[0].kill()
    last_row = next(reversed(cell.history.positions))
    assert faults.corrupt_row(cell.victim, cell.log_files, last_row, "zeros", faults.LARGE_SECTOR_BYTES)


@case(LARGE_SECTOR, "rocksdb_host", **MANUAL_SNAPSHOTS)
def last_sector(cell):
    """after a clean shutdown, a member that lost the last sector of its log refuses to start, and can be replaced"""
    zero_last_sector(cell, cell.victim.shut_down)
    cell.check_start_fails("corrupt|the log store .* key|host's log is lost")
    replace_with_the_others(cell)


def replace_with_the_others(cell):
    assert all(member.start() for member in cell.others)
    cell.start_load()
    cell.check_quorum_serves()
    cell.replace_victim()
    cell.check_recovery()


@case(LARGE_SECTOR, "memory_node", repair="yes", **MANUAL_SNAPSHOTS)
def repaired_last_sector(cell):
    """a member that crashed when idle and lost its last sector elects no member that lacks those writes"""
    def kill_when_idle():
        def is_idle():
            before = [path.read_bytes() for path in cell.victim.files(cell.log_files)]
            time.sleep(2)
            return before == [path.read_bytes() for path in cell.victim.files(cell.log_files)]
        cell.wait(is_idle, "an idle log")
        cell.victim.kill()
    zero_last_sector(cell, kill_when_idle)
    if not cell.victim.start():  # A host needs the copy of each lost record, which the same sector may have held.
        assert cell.is_host and re.search("may have contained a vote|votes may be lost", cell.victim.recent_log())
        cell.victim.kill()
        return replace_with_the_others(cell)
    assert cell.others[1].start()
    cell.check_logs(cell.victim, "corrupt")
    cell.start_load()
    cell.writes_within(LONGER_THAN_AN_ELECTION)  # The history fails if a new write takes the place of a lost one.
    assert cell.others[0].start()
    cell.check_recovery()


# ---- deleted files ----

def delete_snapshots(cell):
    assert faults.delete(cell.victim, cell.snapshot_files)


def compact_log(cell):
    for _ in range(2):
        cell.wait_for_service()
        cell.operate("snapshot", members=[cell.victim])


@case(DELETED_FILE, "memory_host", **MANUAL_SNAPSHOTS)
def deleted_snapshots(cell):
    """a running leader replaces its deleted snapshots for a member that needs one, and can then restart"""
    with faults.crash(cell.others[1]):
        compact_log(cell)
        cell.make_leader(cell.victim)
        delete_snapshots(cell)
        cell.others[0].kill()  # Only the victim can now supply a snapshot.
    cell.wait_for_service()
    assert cell.others[0].start()
    with faults.crash(cell.victim):
        pass
    cell.check_recovery()


@case(DELETED_FILE, None, repair="yes", **MANUAL_SNAPSHOTS)
def snapshots_deleted_while_down(cell):
    """with corruption::repair, a member that starts without its snapshots recovers"""
    compact_log(cell)
    with faults.crash(cell.victim):
        delete_snapshots(cell)
    cell.check_recovery()


@case(DELETED_FILE, "memory_node")
def deleted_spare_segments(cell):
    """a member whose spare segments are deleted keeps writing its log"""
    for _ in range(3):
        cell.wait(lambda: faults.delete(cell.victim, "spare-*"), "a spare segment")
        goal = newest_segment(cell.victim) + 2
        cell.wait(lambda: newest_segment(cell.victim) >= goal, "new segments")
    cell.check_recovery()


@case(DELETED_FILE, "rocksdb_node", **MANUAL_SNAPSHOTS)
def deleted_log(cell):
    """a running member whose log is deleted stops, does not start on what is left, and can be replaced"""
    assert faults.delete(cell.victim, cell.log_files)
    if not cell.is_custom:  # SQLite keeps writing to a deleted file.
        cell.check_stops("stopped.*wal-")
    cell.check_quorum_serves()
    cell.victim.kill()
    cell.check_start_fails("missing|corrupt|lost|data directory", looks_wiped=cell.is_custom)
    cell.replace_victim()
    cell.check_recovery()


@case(DELETED_FILE, None, **MANUAL_SNAPSHOTS)
def segment_deleted_while_down(cell):
    """a member does not serve without the log file that has its last writes, and can be replaced"""
    cell.stop_load()
    cell.victim.kill()
    marker = b"<row %d>" % cell.newest_row()
    [path for path in cell.victim.files(cell.log_files) if marker in path.read_bytes()][-1].unlink()
    cell.check_start_fails("missing|corrupt|lost|data directory", looks_wiped=cell.is_custom)
    cell.start_load()
    cell.check_quorum_serves()
    cell.replace_victim()
    cell.check_recovery()


@case(DELETED_FILE, "rocksdb_node", needs_rocksdb=True, **MANUAL_SNAPSHOTS)
def deleted_table(cell):
    """a member whose table files are deleted does not serve, and rebuilds its state once that is moved away"""
    cell.wait_for_service(ROWS_THAT_FLUSH)
    cell.operate("snapshot", members=[cell.victim])
    cell.victim.kill()
    assert faults.delete(cell.victim, "state-1/db/*.sst")
    cell.check_start_fails('follow "Wipe or restore a state on disk"')
    cell.victim.kill()
    shutil.move(Path(cell.victim.data, "state-1"), cell.folder)
    assert cell.victim.start()
    cell.check_recovery()


# ---- running the table ----

def run_cell(scenario, options):
    with Cell(**options) as cell:
        cell.start()
        scenario(cell)
        cell.check_states()
        assert not cell.history.failures, list(cell.history.failures.items())[:5]


def make_test(entry, configuration, may_mount):
    options = entry.options | CONFIGURATIONS[configuration] | ({} if may_mount else {"small_disks": False})

    def test():
        for _ in range(5):
            try:
                return run_cell(entry.scenario, options)
            except Disturbed as why:
                print_line(f"repeating {test.__name__}: {why}")
        run_cell(entry.scenario, options)
    test.__name__, test.__doc__ = f"{entry.scenario.__name__}/{configuration}", entry.scenario.__doc__
    return test


def test_checks_notice_defects():
    """the checks of every cell reject lost, repeated, rejected and corrupt rows, and stale replies"""
    def is_accepted(rows, last_call=""):
        history = History(Path(folder(), "history"))
        history.path.write_text("1 append 1\n1 done 1\n2 append 1\n2 not_done busy\n3 append 1\n3 done 2\n" + last_call)
        with contextlib.suppress(AssertionError):
            history.update().check_rows(1, rows, "a member")
            return True
        return False
    assert is_accepted([1, 3], "4 length 1\n4 done 2\n")
    assert not any(is_accepted(rows) for rows in ([1], [3, 1], [1, 3, 3], [1, 3, 2], [1, 3, 0]))
    assert not any(is_accepted([1, 3], f"4 length 1\n4 done {length}\n") for length in (1, 3))


if __name__ == "__main__":
    may_mount = enter_mount_namespace()
    runs_all = os.environ.get("FAULT_MODEL_CELLS") == "all"
    cells = [make_test(entry, configuration, may_mount) for entry in CASES for configuration in CONFIGURATIONS
             if (runs_all or entry.runs_in_ci(configuration)) and entry.applies_to(configuration)]
    run([test_checks_notice_defects, *cells], together=4)
