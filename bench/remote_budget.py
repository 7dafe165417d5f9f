#!/usr/bin/env python3
"""Measures how a command server copes with demanding clients, and what waiting queries cost.

KVD names the kvd program. The program remote_service must be in the same directory."""

import argparse
import contextlib
import select
import sys
import time
from pathlib import Path
from typing import Any

from availability import compare, record
from remote_client import Service, running, settle, throughput

BUFFERED_MEBIBYTES_MAX = 256


def term_and_index(service: Service) -> tuple[int, int]:
    member = service.members[service.leader]
    member.stdin.write(b"\n")
    _, term, index = next(line for line in member.stdout if line.startswith(b"status")).split()
    return int(term), int(index)


def peak_mebibytes(service: Service) -> float:
    status = Path(f"/proc/{service.members[service.leader].pid}/status").read_text()
    return int(status.partition("VmHWM:")[2].split()[0]) / 1024


def client(service: Service, mode: str, count: int) -> Any:
    return running("remote_service", mode, service.client_addresses, count)


def expect(process: Any, count: int) -> None:
    if (found := int(process.stdout.readline())) != count:
        sys.exit(f"{process.args[1]}: {found} calls succeeded instead of {count}")


def report(name: str, metric: str, value: float, wanted: float | None) -> None:
    record(name, metric, "lower", ("remote client", [value]), wanted=wanted)
    print(f"{name}, {metric}: {value:.0f} (wanted: {wanted})", flush=True)


def measure_burst(service: Service, queries: int, clients: int) -> None:
    before = term_and_index(service)[0]
    with contextlib.ExitStack() as stack:
        probe = stack.enter_context(client(service, "probe", 0))
        writes = [int(probe.stdout.readline()) for _ in range(2)]
        for reader in [stack.enter_context(client(service, "burst", queries // clients)) for _ in range(clients)]:
            while not select.select([reader.stdout], [], [], 0)[0]:
                writes.append(int(probe.stdout.readline()))
            expect(reader, queries // clients)
    name = f"{queries} pipelined queries of 0.5 ms"
    report(name, "elections", term_and_index(service)[0] - before, 0)
    report(name, "ms of another client's slowest write",
           max(after - earlier for earlier, after in zip(writes, writes[1:], strict=False)) / 1e6, None)


def measure_stalled_clients(service: Service, count: int, seconds: float) -> None:
    before = peak_mebibytes(service)
    with client(service, "stall", count) as stalled:
        expect(stalled, 0)
        time.sleep(seconds)
        compare(f"{count} clients that do not read", "MiB", "lower", ("growth", [peak_mebibytes(service) - before]),
                ("buffered_bytes_max", [BUFFERED_MEBIBYTES_MAX]), 1.3)


def measure_rejections(service: Service, commands: int) -> None:
    before = term_and_index(service)[1]
    with client(service, "mixed", commands) as mixed:
        expect(mixed, commands * 9 // 10)
    report(f"{commands} commands, a tenth rejected", "log entries", term_and_index(service)[1] - before, commands)


def measure_waiting(service: Service, count: int, asked: argparse.Namespace) -> None:
    rates: dict[int, list[float]] = {0: [], count: []}
    for turn in range(asked.rounds):
        for waiting in sorted(rates, reverse=turn % 2 == 1):
            settle(service.folder)
            with client(service, "wait", waiting) as waiter:
                expect(waiter, waiting)
                rates[waiting].append(
                    throughput(asked.seconds, "remote_service", "load", service.client_addresses, 1024))
    compare(f"writes beside {count} waiting queries", "commands/s", "higher", ("with them", rates[count]),
            ("without them", rates[0]), 0.8)


def measure_wakes(service: Service, count: int) -> None:
    settle(service.folder)
    with client(service, "wake", count) as waker:
        commit, wake = (int(each) / 1000 for each in waker.stdout.readline().split())
    compare("from a write to a waiting query's reply", "us", "lower", ("the query", [wake]), ("a commit", [commit]), 2)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--percent", type=int, default=100, help="scales the numbers of clients and calls")
    parser.add_argument("--seconds", type=float, default=0.8, help="length of a round")
    parser.add_argument("--rounds", type=int, default=8)
    parser.add_argument("--directory")
    asked = parser.parse_args()
    with contextlib.ExitStack() as stack:
        service = Service(stack, "once", asked.directory)
        settle(service.folder)
        measure_stalled_clients(service, asked.percent * 3 // 2, asked.seconds * 10)
        measure_wakes(service, asked.percent * 3)
        for factor, clients in ((1, 1), (10, 2)):
            measure_rejections(service, asked.percent * 20 * factor)
            measure_burst(service, asked.percent * 100 * factor, clients)
            measure_waiting(service, asked.percent * 10 * factor, asked)


if __name__ == "__main__":
    main()
