"""Runs four `shards` processes as guides/sharding.md describes: it moves a replica, wipes a host, and restarts all."""

import os
import select
import shutil
import socket
import subprocess
import sys
import tempfile
import time

KEYS = [f"key{number}" for number in range(24)]


class Host:
    def __init__(self, number, addresses, folder):
        self.command, self.folder = [os.path.abspath(sys.argv[1]), str(number), *addresses], folder
        self.start()

    def start(self):
        self.process = subprocess.Popen(self.command, cwd=self.folder, text=True, stdin=subprocess.PIPE,
                                        stdout=subprocess.PIPE)

    def kill(self):
        self.process.kill()
        self.process.wait()

    def ask(self, line):
        print(line, file=self.process.stdin, flush=True)
        assert select.select([self.process.stdout], [], [], 120)[0], f"no reply to '{line}'"
        reply = self.process.stdout.readline().strip()
        assert reply, f"the process exited during '{line}'"
        return reply

    def leaders(self):
        return dict(map(int, pair.split(":")) for pair in self.ask("leaders").split()[1:])


def wait_until(goal, condition):
    deadline = time.monotonic() + 120
    while not condition():
        assert time.monotonic() < deadline, f"timed out waiting until {goal}"
        time.sleep(0.1)


def expect(hosts, request, reply):
    wait_until(f"'{request}' returns '{reply}'", lambda: any(host.ask(request) == reply for host in hosts))


def write_and_read(writers, readers, value):
    for key in KEYS:
        expect(writers, f"set {key} {value}{key}", "ok")
    read(readers, value)


def read(readers, value):
    for key in KEYS:
        expect(readers, f"get {key}", value + key)


def check(hosts, addresses, folder):
    one, two, three, four = hosts
    assert one.ask("set ann").startswith("usage:")
    assert one.ask("get ann") == "this host has no replica of group 1"
    for host in (one, two, three):
        assert host.ask("create") == "ok"
    expect([one], "set ann 1", "ok")
    expect([two], "get ann", "1")
    write_and_read([one], [three], "a")

    expect([one, two, three], f"move 1 1 4 {addresses[3]}", "ok")
    expect([four], "get ann", "1")
    assert list(four.leaders()) == [1]
    # The leader invites host 1 back until that host has acknowledged its removal, or for an election timeout.
    wait_until("host 1 has deleted its replica", lambda: one.ask("remove 1") == "ok" and "removed" in one.ask("create"))

    two.kill()
    shutil.rmtree(os.path.join(folder, "shards-2"))
    two.start()
    read([two], "a")
    wait_until("host 2 is a voter again, and leads its share of the groups", lambda: 2 in two.leaders().values())
    write_and_read([three], [two], "b")

    for host in hosts:
        host.process.stdin.close()
        assert host.process.wait(120) == 0
    for host in hosts:
        host.start()
    read([one, four], "b")


def main():
    with tempfile.TemporaryDirectory() as folder:
        # These sockets keep their ports reserved, but do not listen, so the hosts can bind them too.
        reserved = [socket.socket() for _ in range(4)]
        for each in reserved:
            each.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            each.bind(("127.0.0.1", 0))
        addresses = [f"127.0.0.1:{each.getsockname()[1]}" for each in reserved]
        hosts = [Host(number, addresses, folder) for number in (1, 2, 3, 4)]
        try:
            check(hosts, addresses, folder)
        finally:
            for host in hosts:
                host.kill()


main()
