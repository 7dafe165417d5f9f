#!/usr/bin/env python3
"""How soon three nodes of kvd answer after their first start, a crash or a restart, and what reads at every member bring.

   bench/availability.py [--starts 10] [--kills 50] [--restarts 20] [--rounds 8] [--requests 30000] [--directory DIR]     KVD=path

All options of kvd are its defaults, but for those that a figure is about."""

import argparse
import contextlib
import os
import shutil
import socket
import statistics
import subprocess
import sys
import tempfile
import threading
import time

from support.record import record

KVD = os.environ.get("KVD", "build/release/bin/kvd")


def ask(port, line):
    try:
        with socket.create_connection(("127.0.0.1", port), timeout=10) as one:
            one.sendall(line + b"\r\n")
            return one.recv(4096)
    except OSError:
        return b""


def wait_for(condition, what):
    end = time.monotonic() + 30
    while not condition():
        if time.monotonic() > end:
            sys.exit("waited 30 s in vain for " + what)
        time.sleep(0.01)


class Cluster:
    def __init__(self, directory, *options, program=KVD):
        with contextlib.ExitStack() as held:
            ports = [held.enter_context(socket.create_server(("127.0.0.1", 0))).getsockname()[1] for _ in range(6)]
        self.peers, self.clients, self.options = ports[:3], ports[3:], options
        self.place = tempfile.mkdtemp(prefix="availability-", dir=directory)
        self.program, self.processes = program, [None] * 3

    def __enter__(self):
        for node in range(3):
            self.start(node)
        self.leader()
        return self

    def __exit__(self, *_):
        for each in self.processes:
            each.kill()
            each.wait()
        shutil.rmtree(self.place)

    def start(self, node):
        def listed(ports):
            return ",".join("%d=127.0.0.1:%d" % (at + 1, port) for at, port in enumerate(ports))
        self.processes[node] = subprocess.Popen(
            [self.program, "--id", str(node + 1), "--cluster", listed(self.peers), "--client-peers", listed(self.clients),
             "--client", "127.0.0.1:%d" % self.clients[node], "--data", os.path.join(self.place, str(node)),
             "--log", "nothing", *self.options], stdout=subprocess.DEVNULL)

    def leader(self):
        found = []
        wait_for(lambda: found.extend(node for node in range(3) if ask(self.clients[node], b"SET ready 1") == b"+OK\r\n")
                 or found, "a leader")
        return found[0]

    def bring_back(self, node):
        """Until it has applied what was written after its start."""
        self.start(node)
        mark = b"%d" % time.monotonic_ns()
        wait_for(lambda: ask(self.clients[self.leader()], b"SET mark " + mark) == b"+OK\r\n", "a write")

        def has_mark():
            with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", self.clients[node])) as one:
                one.sendall(b"READONLY\r\nGET mark\r\nQUIT\r\n")
                return mark in one.makefile("rb").read()
        wait_for(has_mark, "node %d to catch up" % (node + 1))

    def processor_seconds(self, node):
        with open("/proc/%d/stat" % self.processes[node].pid) as file:
            return sum(map(int, file.read().rpartition(")")[2].split()[11:13])) / os.sysconf("SC_CLK_TCK")


class Writer(threading.Thread):
    """One write after the other; after a refusal it asks the next node, 2 ms later."""

    def __init__(self, ports):
        super().__init__(daemon=True)
        self.ports, self.over, self.count, self.last, self.pause = ports, False, 0, time.monotonic(), 0

    def run(self):
        at = 0
        while not self.over:
            with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", self.ports[at]), timeout=10) as one:
                while not self.over and one.sendall(b"INCR count\r\n") is None and one.recv(4096).startswith(b":"):
                    now = time.monotonic()
                    self.pause, self.last, self.count = max(self.pause, now - self.last), now, self.count + 1
            at = (at + 1) % len(self.ports)
            time.sleep(0.002)

    def longest_pause(self, during):
        self.goes_on()
        self.pause = 0
        during()
        self.goes_on()
        return self.pause

    def goes_on(self):
        enough = self.count + 20
        wait_for(lambda: self.count >= enough, "writes")


def pauses(cluster, times, event):
    writer = Writer(cluster.clients)
    writer.start()
    seen = [writer.longest_pause(lambda: event(cluster, writer)) for _ in range(times)]
    writer.over = True
    return seen


def first_commit(directory: str | None) -> float:
    """Returns the seconds from the start of three new nodes to their first committed write."""
    begun = time.monotonic()
    with Cluster(directory):
        return time.monotonic() - begun


def crash(cluster, writer):
    node = cluster.leader()
    cluster.processes[node].kill()
    cluster.processes[node].wait()
    writer.goes_on()
    cluster.bring_back(node)


def rolling_restart(cluster, _):
    for node in range(3):
        cluster.processes[node].terminate()
        cluster.processes[node].wait()
        cluster.bring_back(node)


def reads(cluster, nodes, clients, requests):
    """Reads a second, and microseconds of the leader's processor for each."""
    leader = cluster.leader()
    before, begun = cluster.processor_seconds(leader), time.monotonic()
    running = [subprocess.Popen(["redis-benchmark", "-p", str(cluster.clients[node]), "-c", str(clients), "-n", str(requests),
                                 "-q", "GET", "ready"], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
               for node in nodes]
    for each in running:
        said = each.communicate()[0]
        if each.returncode != 0 or "Error" in said:
            sys.exit("redis-benchmark failed: " + said[-300:])
    total = requests * len(nodes)
    return total / (time.monotonic() - begun), max(cluster.processor_seconds(leader) - before, 0.001) / total * 1e6


def compare(name, metric, better, of, beside, wanted):
    record(name, metric, better, of, beside, wanted)
    ratios = [a / b for a, b in zip(of[1], beside[1])]
    print("%s, %s: %.1f beside %.1f; ratio %.2f (%.2f to %.2f; wanted: %s)" % (
        name, metric, statistics.median(of[1]), statistics.median(beside[1]), statistics.median(ratios), min(ratios),
        max(ratios), wanted), flush=True)


def report_pauses(name, seen, wanted):
    record(name, "s without a write", "lower", ("kvd", seen), wanted=wanted)
    print("%s, %d times: median %.3f s without a write, worst %.3f (wanted: %s)" % (
        name, len(seen), statistics.median(seen), max(seen), wanted), flush=True)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    for name, default in (("--starts", 10), ("--kills", 50), ("--restarts", 20), ("--rounds", 8), ("--requests", 30000)):
        parser.add_argument(name, type=int, default=default)
    parser.add_argument("--directory")
    asked = parser.parse_args()
    report_pauses("a new cluster", [first_commit(asked.directory) for _ in range(asked.starts)], 0.2)
    with Cluster(asked.directory, "--follower", "linearizable") as cluster:
        report_pauses("kill -9 of the leader", pauses(cluster, asked.kills, crash), 0.2)
        report_pauses("a rolling restart", pauses(cluster, asked.restarts, rolling_restart), 0.1)
        rounds = [(reads(cluster, range(3), 50, asked.requests), reads(cluster, [cluster.leader()] * 3, 50, asked.requests))
                  for _ in range(asked.rounds)]
    for at, (metric, better, wanted) in enumerate((("reads/s", "higher", 1), ("us of the leader's CPU a read", "lower", 0.5))):
        compare("three times 50 clients", metric, better, ("at three members", [each[0][at] for each in rounds]),
                ("at the leader", [each[1][at] for each in rounds]), wanted)
    with Cluster(asked.directory, "--lease-reads", "yes", "--follower", "stale") as cluster:
        rounds = [[reads(cluster, [(cluster.leader() + other) % 3], 50, 2 * asked.requests)[0] for other in (0, 1)]
                  for _ in range(asked.rounds)]
    compare("50 clients", "reads/s", "higher", ("by lease", [each[0] for each in rounds]),
            ("the plain map of a follower", [each[1] for each in rounds]), 0.8)


if __name__ == "__main__":
    main()
