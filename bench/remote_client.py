#!/usr/bin/env python3
"""Compares the remote client's throughput with kvd's, and its pause after a leader's crash with the cluster's own.

KVD names the kvd program. The programs remote_service and write_load must be in the same directory."""

import argparse
import contextlib
import glob
import json
import os
import select
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from typing import Any

from availability import KVD, Cluster, compare, wait_for

MODES = {"plain": "remote client", "once": "remote client with exactly_once"}


@contextlib.contextmanager
def running(program: str, *arguments: object, **options: Any) -> Iterator[Any]:
    command = [os.path.join(os.path.dirname(KVD), program), *map(str, arguments)]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0, **options) as child:
        try:
            yield child
        finally:
            child.kill()


class Service:
    """Three members of remote_service, which run until `stack` is closed."""

    def __init__(self, stack: contextlib.ExitStack, mode: str, directory: str | None) -> None:
        self.stack, self.mode = stack, mode
        self.folder = stack.enter_context(tempfile.TemporaryDirectory(prefix="remote-client-", dir=directory))
        self.addresses = []
        for _ in range(6):  # The sockets reserve their ports but do not listen, so the members can bind them too.
            reserved = stack.enter_context(socket.socket())
            reserved.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            reserved.bind(("127.0.0.1", 0))
            self.addresses.append("%s:%d" % reserved.getsockname())
        self.client_addresses = ",".join(self.addresses[:3])
        self.members = {member: self.start(member) for member in range(3)}
        self.await_leader()

    def start(self, member: int) -> Any:
        return self.stack.enter_context(running(
            "remote_service", self.mode, f"{self.folder}/{member}", member + 1, self.addresses[member],
            *self.addresses[3:], stderr=subprocess.DEVNULL))

    def await_leader(self) -> int:
        """Returns the time at which the next leader has executed its first command."""
        outputs = {process.stdout: member for member, process in self.members.items()}
        ready = select.select(list(outputs), [], [], 30)[0]
        if not ready:
            sys.exit("remote_service elected no leader within 30 s")
        self.leader = outputs[ready[0]]
        return int(ready[0].readline())

    def pauses_after_kill(self) -> tuple[float, float]:
        """Returns the milliseconds from a kill of the leader to the first reply at a client and at the new leader."""
        settle(self.folder)
        with running("remote_service", "probe", self.client_addresses) as probe:
            for _ in range(200):
                probe.stdout.readline()
            victim, killed = self.leader, time.monotonic_ns()
            self.members.pop(victim).kill()
            recovered = self.await_leader()
            # A reply in the first half of the outage was already on its way from the old leader.
            resumed = next(at for at in map(int, probe.stdout) if at > (killed + recovered) / 2)
        self.members[victim] = self.start(victim)
        time.sleep(0.5)  # The member catches up.
        return (resumed - killed) / 1e6, (recovered - killed) / 1e6


def settle(*folders: str) -> None:
    """Waits until no node is preallocating a log segment, which would take the disk from the next measurement."""
    wait_for(lambda: not any(glob.glob(each + "/**/spare-*.tmp", recursive=True) for each in folders), "idle disks")


def throughput(seconds: float, program: str, *arguments: object) -> float:
    with running(program, *arguments) as load:
        def report_after(delay: float) -> dict[str, float]:
            time.sleep(delay)
            load.stdin.write(b"\n")
            report = json.loads(load.stdout.readline())
            if report["errors"]:
                sys.exit(f"commands of {program} failed: {report}")
            return report
        while not report_after(seconds / 4)["successes"]:  # The first replies warm the cluster up.
            pass
        reports = [report_after(seconds)]
        while not reports[-1]["successes"]:
            reports.append(report_after(seconds))
        return reports[-1]["successes"] / sum(each["seconds"] for each in reports)


def compare_throughput(kvd: Cluster, services: list[Service], in_flight: int, asked: argparse.Namespace) -> None:
    loads: dict[str, tuple[Any, ...]] = {
        each.mode: ("remote_service", "load", each.client_addresses, in_flight) for each in services}
    for connections in (1, 16):
        loads[f"kvd {connections}"] = ("write_load", "--port", kvd.clients[kvd.leader()],
                                       "--connections", connections, "--depth", in_flight // connections)
    rates: dict[str, list[float]] = {name: [] for name in loads}
    for turn in range(asked.rounds):
        for name in sorted(loads, reverse=turn % 2 == 1):
            settle(kvd.place, *(each.folder for each in services))
            rates[name].append(throughput(asked.seconds, *loads[name]))
    baseline = max(rates["kvd 1"], rates["kvd 16"], key=sum)
    for mode, name in MODES.items():
        compare(f"{name}, {in_flight} in flight", "commands/s", "higher", (name, rates[mode]),
                ("kvd's pipelined SET", baseline), 1 if mode == "plain" else None)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--in-flight", type=int, nargs="*", default=[1024, 10240], help="multiples of 16")
    parser.add_argument("--seconds", type=float, default=0.8, help="length of a round")
    parser.add_argument("--rounds", type=int, default=8)
    parser.add_argument("--kills", type=int, default=20)
    parser.add_argument("--directory")
    asked = parser.parse_args()
    with contextlib.ExitStack() as stack:
        kvd = stack.enter_context(Cluster(asked.directory))
        services = [Service(stack, mode, asked.directory) for mode in MODES]
        for in_flight in asked.in_flight:
            compare_throughput(kvd, services, in_flight, asked)
    for mode, name in MODES.items() if asked.kills else ():
        with contextlib.ExitStack() as stack:
            service = Service(stack, mode, asked.directory)
            remote, local = zip(*(service.pauses_after_kill() for _ in range(asked.kills)))
        compare(f"{name}, kill -9 of the leader", "ms without a reply", "lower", (name, remote),
                ("the new leader", local), 2)


if __name__ == "__main__":
    main()
