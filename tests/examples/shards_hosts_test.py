"""Adds and drains hosts of `shards` with raftctl while remote clients write, as operations/hosts.md describes.

Usage: shards_hosts_test.py SHARDS SHARDS_CLIENT RAFTCTL [--balance]

With --balance, the test grows from three to six hosts, drains one, and checks the shares. No request may time out.
For that, compile the programs with -DSHARDS_GROUP_COUNT=300.
"""

import collections
import concurrent.futures
import contextlib
import json
import os
import socket
import subprocess
import sys
import tempfile
import threading
import time
import urllib.request

from replies import EXPIRED, EXPIRED_IN_CLIENT, EXPIRED_IN_LOG, poll

SERVER, CLIENT, RAFTCTL = map(os.path.abspath, sys.argv[1:4])
BALANCE = sys.argv[4:] == ["--balance"]


def ask(process, line):
    print(line, file=process.stdin, flush=True)
    return process.stdout.readline().strip()


def wait_for(goal, condition):
    for _ in poll(goal):
        if condition():
            return
        time.sleep(0.1)


class Deployment:
    def __init__(self, cleanup):
        self.cleanup, self.folder, self.hosts = cleanup, cleanup.enter_context(tempfile.TemporaryDirectory()), {}
        self.peers, self.ports, self.pages = ({number: self.reserve() for number in range(1, 7)} for _ in range(3))
        for number in (1, 2, 3):
            assert ask(self.start(number), "create") == "ok"
        self.groups = sorted(self.leaders(1))
        wait_for("the first leaders", lambda: all(self.leaders(1).values()))

    def reserve(self):
        """The socket keeps its port reserved, but does not listen, so a host can bind it too."""
        held = self.cleanup.enter_context(socket.socket())
        held.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        held.bind(("127.0.0.1", 0))
        return f"127.0.0.1:{held.getsockname()[1]}"

    def spawn(self, *words):
        process = self.cleanup.enter_context(subprocess.Popen(
            list(map(str, words)), cwd=self.folder, text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE))
        self.cleanup.callback(process.kill)
        return process

    def start(self, number):
        """A host knows only the addresses of the earlier hosts."""
        self.hosts[number] = self.spawn(SERVER, number, *list(self.peers.values())[:max(number, 3)],
                                        "--listen", self.ports[number], "--status", self.pages[number])
        assert ask(self.hosts[number], "leaders").startswith("leaders")
        return self.hosts[number]

    def kill(self, number):
        self.hosts[number].kill()
        self.hosts.pop(number).wait()

    def leaders(self, number):
        """Returns the leader of each group that the host stores."""
        pairs = (pair.split(":") for pair in ask(self.hosts[number], "leaders").split()[1:])
        return {int(group): int(leader) for group, leader in pairs}

    def begin(self, *words, hosts=None):
        endpoints = ",".join(f"./shards-{number}" for number in hosts or self.hosts)
        return self.spawn(RAFTCTL, "--json", "-e", endpoints, *words)

    def raftctl(self, *words, hosts=None, status=0):
        began, process = time.monotonic(), self.begin(*words, hosts=hosts)
        reply = json.load(process.stdout)
        assert process.wait() == status, reply
        print(*words, f"took {time.monotonic() - began:.1f} s:", reply, flush=True)
        return reply

    def left_behind(self, *words, hosts=None):
        return [each["group"] for each in self.raftctl("--timeout", 1, *words, hosts=hosts, status=1)["left_behind"]]

    def replica_counts(self):
        """Waits until the moved replicas are deleted, and returns how many each host stores."""
        wait_for("three replicas of each group", lambda: collections.Counter(
            group for number in self.hosts for group in self.leaders(number)) == dict.fromkeys(self.groups, 3))
        return {number: len(self.leaders(number)) for number in self.hosts}


def expect(client, request, expected):
    for _ in poll(f"a reply to '{request}'"):
        if (reply := ask(client, request)) == expected:
            return
        has_expired = any(text in reply for text in EXPIRED + EXPIRED_IN_LOG + EXPIRED_IN_CLIENT)
        assert not BALANCE and has_expired, f"'{request}' returned '{reply}'"


def write_and_verify(client, stopped):
    count, slowest = 0, 0.0
    while not stopped.wait(0.01 if BALANCE else 0.05):
        began = time.monotonic()
        expect(client, f"set {client.pid}-{count} {count}", "ok")
        count, slowest = count + 1, max(slowest, time.monotonic() - began)
    for number in range(count):
        expect(client, f"get {client.pid}-{number}", str(number))
    assert count > 0
    print(f"read back {count} writes, of which the slowest took {slowest:.2f} s", flush=True)


def check_operations(site):
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://{site.pages[1]}/metrics") as page:
        assert b"raftkit_host_leaderless_groups" in page.read()
    assert "no endpoint is host 4" in site.raftctl("add-host", 4, site.peers[4], status=1)["error"]
    assert site.left_behind("drain", 1) == site.groups

    site.start(4)
    interrupted = site.begin("add-host", 4, site.peers[4])
    wait_for("the first replica on host 4", lambda: site.leaders(4))
    interrupted.kill()
    site.raftctl("add-host", 4, site.peers[4])
    assert site.raftctl("add-host", 4, site.peers[4])["changed"] == 0
    counts = site.replica_counts()
    assert max(counts.values()) <= counts[4] + 1, counts

    site.kill(1)
    site.raftctl("drain", 1, hosts=(1, 2, 3, 4))
    site.start(1)
    assert site.replica_counts() == {1: 0, 2: 6, 3: 6, 4: 6}
    assert site.left_behind("drain", 2, hosts=(2, 3))

    site.raftctl("add-host", 1, site.peers[1])
    site.raftctl("drain", 2)
    assert site.replica_counts() == {1: 6, 2: 0, 3: 6, 4: 6}
    site.kill(2)


def check_without_quorum(site):
    site.kill(3)
    site.kill(4)
    wait_for("the loss of all leaders", lambda: not any(site.leaders(1).values()))
    assert site.left_behind("drain", 3, "--shrink") == site.groups


def check_shares(site):
    def is_even(counts, total):
        return all(abs(count * len(counts) - total) <= total / 5 for count in counts.values())

    def led():
        return {number: list(site.leaders(number).values()).count(number) for number in site.hosts}
    began, replicas = time.monotonic(), site.replica_counts()
    assert is_even(replicas, 3 * len(site.groups)), replicas
    wait_for("even shares of the leaders", lambda: is_even(led(), len(site.groups)))
    print(f"after {time.monotonic() - began:.0f} s: replicas {replicas}, leaders {led()}", flush=True)


def check_balance(site):
    for number in (4, 5, 6):
        site.start(number)
        site.raftctl("add-host", number, site.peers[number])
    check_shares(site)
    site.raftctl("drain", 2)
    site.kill(2)
    check_shares(site)


def main():
    with concurrent.futures.ThreadPoolExecutor(16) as pool, contextlib.ExitStack() as cleanup:
        site, stopped = Deployment(cleanup), threading.Event()
        first_ports = ",".join(site.ports[number] for number in (1, 2, 3))
        loads = [pool.submit(write_and_verify, site.spawn(CLIENT, first_ports), stopped)
                 for _ in range(16 if BALANCE else 1)]
        cleanup.callback(stopped.set)
        (check_balance if BALANCE else check_operations)(site)
        stopped.set()
        for each in loads:
            each.result()
        if not BALANCE:
            check_without_quorum(site)


main()
