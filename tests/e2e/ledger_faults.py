"""The faults that a Ledger can suffer. Each is a context manager, which injects the fault and later removes it.

A fault checks nothing, and removing it repairs only the cause. A member that has stopped stays stopped."""

import contextlib
import os
import random
import resource
import shutil
import signal
import time
from pathlib import Path


@contextlib.contextmanager
def crash(*members):
    """Kills the members, and restarts them at the end."""
    for member in members:
        member.process.kill()
    for member in members:
        member.kill()
    yield
    for member in members:
        assert member.start(), f"{member} did not restart"


@contextlib.contextmanager
def power_cut(*members):
    """Crashes the members, and undoes some of what they had not synced. Requires `can_lose_power`."""
    with crash(*members):
        for member in members:
            cluster = member.cluster
            cluster.lose_power(member, random.Random(cluster.seed + member.id),
                               spares_tail="components" in cluster.arguments)  # SQLite overwrites pages in place.
        yield


@contextlib.contextmanager
def pause(member):
    member.pause()
    yield
    member.process.send_signal(signal.SIGCONT)


@contextlib.contextmanager
def network_rules(cluster, *rules):
    """Each rule is a command of proxy.cpp."""
    for rule in rules:
        cluster.wires.rule(*rule)
    yield
    cluster.wires.heal()


def isolation(member):
    return network_rules(member.cluster, (member.id, "*", "drop"), ("*", member.id, "drop"))


@contextlib.contextmanager
def slow_inbound_links(member):
    """Raises the delay in steps, because a sudden delay of a whole election timeout would look like a partition."""
    with network_rules(member.cluster):
        for milliseconds in range(300, 2500, 300):
            member.cluster.wires.rule("*", member.id, "delay", milliseconds, milliseconds)
            time.sleep(0.4)
        yield


@contextlib.contextmanager
def system_calls(words, *members):
    """`words` are the contents of the control file of faults.cpp."""
    for member in members:
        member.cluster.disks[member.id].set(words)
    yield
    for member in members:
        member.cluster.disks[member.id].heal()


def clock_jump(member, seconds):
    return system_calls(f"clock {seconds}", member)


def stalled_disk(member):
    return system_calls("hang 0", member)


def io_errors(member, call, path_part=""):
    """`call` is "read", "write" or "fdatasync". The last one includes fsync."""
    return system_calls(f"{call} 5 {path_part}", member)


def no_space(member, path_part):
    """Fails the writes to the files whose paths contain `path_part`."""
    return system_calls(f"write 28 {path_part}", member)


@contextlib.contextmanager
def full_disk(*members, bytes_left=0):
    """Fills the members' file systems. Without `small_disks`, their files merely cannot grow."""
    disks = [member.cluster.disks[member.id] for member in members]
    for disk in disks:
        if disk.mount:
            disk.fill(bytes_left)
        else:
            disk.set("extend 28")
    yield
    for disk in disks:
        disk.heal()


@contextlib.contextmanager
def blocked_apply(member):
    member.tell("block apply")
    yield
    member.tell("unblock apply")


@contextlib.contextmanager
def descriptors_taken(member):
    """The application takes every free descriptor, which leaves those that raftkit has reserved."""
    member.tell("take descriptors")
    yield
    member.tell("release descriptors")


@contextlib.contextmanager
def no_descriptors(*members):
    """Lowers the limit so far that even closing a reserved descriptor frees none."""
    limits = [resource.prlimit(member.process.pid, resource.RLIMIT_NOFILE) for member in members]
    for member, (_, hard) in zip(members, limits):
        resource.prlimit(member.process.pid, resource.RLIMIT_NOFILE, (3, hard))
    yield
    for member, limit in zip(members, limits):
        resource.prlimit(member.process.pid, resource.RLIMIT_NOFILE, limit)


def delete(member, pattern):
    """Deletes the files and directories whose paths match `pattern`, and returns them. This fault cannot be removed."""
    paths = [Path(directory, name) for directory, *lists in os.walk(member.data) for names in lists for name in names]
    found = [path for path in paths if path.match(pattern)]
    for path in found:
        with contextlib.suppress(FileNotFoundError):  # A running member also deletes files.
            shutil.rmtree(path) if path.is_dir() else path.unlink()
    return found


SECTOR_BYTES, LARGE_SECTOR_BYTES = 512, 4096
SECTOR_CONTENTS = ("zeros", "garbage", "another sector")


def garbage_sector(cluster, size=SECTOR_BYTES):
    return random.Random(cluster.seed).randbytes(size)


def flip_bit(path, offset):
    """Inverts bit 6 of a byte. This fault cannot be removed."""
    with open(path, "r+b") as file:
        os.pwrite(file.fileno(), bytes([os.pread(file.fileno(), 1, offset)[0] ^ 0x40]), offset)


def corrupt_row(member, pattern, row, contents="garbage", size=SECTOR_BYTES):
    """Overwrites a sector that holds the row, in the last file that matches `pattern`, and returns that file.

    Returns None if no such file has the row. This fault cannot be removed."""
    for path in reversed(member.files(pattern)):
        with contextlib.suppress(FileNotFoundError), open(path, "r+b") as file:
            data = file.read()
            marker = data.find(b"<row %d>" % row)
            if marker < 0:
                continue
            at = marker // size * size
            other = at - size if at else size
            sector = {"zeros": bytes(size), "another sector": data[other:other + size],
                      "garbage": garbage_sector(member.cluster, size)}[contents]
            os.pwrite(file.fileno(), sector[:len(data) - at], at)
            return path
    return None
