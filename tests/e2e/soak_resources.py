"""Measures the resources of the soak test's processes, and checks that they level off.

A sample is a dictionary with the time in `seconds`, the flag `after_shrinking`, and for each resource a dictionary of
the amount that each process uses. `tables` is such a dictionary of table_usage(), and `grpc` one of grpc_usage()."""

import contextlib
import os
import statistics
from collections import namedtuple
from pathlib import Path

from directory_size import bytes_in

# `tolerance` is the growth between the last two thirds of a run that counts as noise.
Resource = namedtuple("Resource", "title tolerance")
RESOURCES = {"memory": Resource("Resident memory (MiB)", 16), "heap": Resource("Allocated heap (MiB)", 8),
             "descriptors": Resource("Descriptors", 2), "threads": Resource("Threads", 1),
             "disk": Resource("Disk (MiB)", 64)}
# These resources follow the state's size and the number of waiting calls, so only the samples after shrinking count.
# Each third of a run needs this many rounds. A single sample of the disk varies by more than its tolerance.
ROUNDS_MIN = {"memory": 1, "heap": 1, "disk": 2}
SAMPLES_MIN = 10  # In each third.
# A member dials and accepts a control and a bulk connection for each of its two peers.
GRPC_CONNECTIONS_MAX, GRPC_THREADS_MAX = 8, 24
GRPC_THREAD_NAMES = "grpc", "default-execut", "resolver-execut", "event_engine", "timer_manager"


def is_open_table(descriptor: Path) -> bool:
    """RocksDB keeps each table open, and their number follows the state. A deleted table has another suffix."""
    with contextlib.suppress(FileNotFoundError):
        return os.readlink(descriptor).endswith(".sst")
    return False


def process_usage(pid):
    """Returns nothing if the process has exited. Memory is the resident memory that no file backs."""
    try:
        descriptors = sum(not is_open_table(path) for path in Path(f"/proc/{pid}/fd").iterdir())
        status = dict(line.split(":", 1) for line in Path(f"/proc/{pid}/status").read_text().splitlines())
    except (FileNotFoundError, ProcessLookupError, PermissionError):  # Only root may list a zombie's descriptors.
        return {}
    if "RssAnon" not in status:
        return {}
    return {"memory": int(status["RssAnon"].split()[0]) / 1024, "descriptors": descriptors,
            "threads": int(status["Threads"])}


def grpc_usage(pid: int) -> dict[str, int]:
    """Returns the descriptors and threads of a member's gRPC connections and of gRPC's pools, up to their limits.

    They may grow late in a run, because a bulk connection opens at the first snapshot transfer. Each connection has a
    TCP socket, a pair of Unix sockets and two threads."""
    process = Path(f"/proc/{pid}")
    unix_sockets = {f"socket:[{line.split()[6]}]" for line in (process / "net/unix").read_text().splitlines()[1:]}
    sockets = pooled = 0
    for descriptor in (process / "fd").iterdir():
        with contextlib.suppress(FileNotFoundError):
            sockets += os.readlink(descriptor) in unix_sockets
    for thread in (process / "task").iterdir():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            pooled += (thread / "comm").read_text().startswith(GRPC_THREAD_NAMES)
    connections = min(sockets // 2, GRPC_CONNECTIONS_MAX)
    return {"descriptors": 3 * connections, "threads": 2 * connections + min(pooled, GRPC_THREADS_MAX)}


def disk_usage(top):
    """Returns the allocated MiB below a directory. A file with several hard links counts once."""
    return bytes_in(top) / (1 << 20)


def table_usage(top: str) -> float:
    """Returns the MiB in the tables of RocksDB's directory, which depend on how recently it has compacted them."""
    total = 0
    for table in Path(top).glob("state*/db/*.sst"):
        with contextlib.suppress(FileNotFoundError):
            total += table.stat().st_blocks * 512
    return total / (1 << 20)


def levels(samples, resource, process):
    """Returns the medians of the middle third and of the last third of a run. The first third is the warm-up.

    Returns None if the resource follows the state, and the run had too few rounds."""
    if resource in ROUNDS_MIN:
        amounts = [sample[resource][process] - (sample["tables"][process] if resource == "disk" else 0)
                   for sample in samples if sample["after_shrinking"]]
        third = len(amounts) // 3
        parts = [amounts[-2 * third:-third], amounts[-third:]]
        return [statistics.median_low(part) for part in parts] if third >= ROUNDS_MIN[resource] else None
    third = samples[-1]["seconds"] / 3
    parts = [[sample[resource][process] - sample["grpc"].get(process, {}).get(resource, 0) for sample in samples
              if start < sample["seconds"] <= start + third and process in sample[resource]]
             for start in (third, 2 * third)]
    assert min(map(len, parts)) >= SAMPLES_MIN, f"the run has too few samples of the {resource} of {process}"
    return [statistics.median_low(part) for part in parts]


def compare_levels(samples, processes):
    """Returns a line of text for each resource of the processes, and those of the lines that show growth."""
    lines, growing = [], []
    for process in processes:
        for name, resource in RESOURCES.items():
            if process == "client" and name in ("heap", "disk"):
                continue
            medians = levels(samples, name, process)
            if medians is None:
                lines.append(f"{resource.title} of {process}: NOT CHECKED, because the run had too few rounds")
                continue
            middle, last = medians
            lines.append(f"{resource.title} of {process}: {middle:.4g} in the middle third, {last:.4g} in the last")
            # A client returns its free memory every second, so its resident memory is about its heap.
            if last > middle + RESOURCES["heap" if (process, name) == ("client", "memory") else name].tolerance:
                growing.append(lines[-1])
    return lines, growing
