"""Runs four `shards` processes as guides/sharding.md describes: it moves a replica, wipes a host, and restarts all."""

import os
import select
import shutil
import socket
import subprocess
import sys
import tempfile

from replies import ELECTION, EXPIRED, EXPIRED_IN_LOG, STARTING, poll

KEYS = [f"key{number}" for number in range(24)]
NO_REPLICA = ("this host has no replica of group ",)
# A replica that a leader has invited cannot serve reads until it is a member.
NOT_A_MEMBER = (*NO_REPLICA, "first start: node ", "this node cannot serve reads, because it is not in the leader's")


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


def expect(hosts, request, expected, allowed=()):
    """Sends `request` to each host in turn until one executes it. An error must be temporary or in `allowed`."""
    for _ in poll(f"'{request}' to return '{expected}'"):
        for host in hosts:
            if (reply := host.ask(request)) == expected:
                return
            assert reply.startswith(ELECTION + STARTING + EXPIRED + allowed), f"'{request}' returned '{reply}'"


def write_and_read(writers, readers, value):
    for key in KEYS:
        expect(writers, f"set {key} {value}{key}", "ok", EXPIRED_IN_LOG)
    read(readers, value)


def read(readers, value, allowed=()):
    for key in KEYS:
        expect(readers, f"get {key}", value + key, allowed)


def delete_replica(host, group):
    """The leader invites a host back until that host has acknowledged its removal, or for an election timeout."""
    for _ in poll(f"the replica of group {group} to stay deleted"):
        expect([host], f"remove {group}", "ok", (f"group {group} is open", f"the removal of group {group} has not"))
        if (reply := host.ask("create")) != "ok":
            assert reply.startswith(f"group {group} was removed from this host"), reply
            return


def check(hosts, addresses, folder):
    one, two, three, four = hosts
    assert one.ask("set ann").startswith("usage:")
    assert one.ask("get ann") == "this host has no replica of group 1"
    for host in (one, two, three):
        assert host.ask("create") == "ok"
    expect([one], "set ann 1", "ok", EXPIRED_IN_LOG)
    expect([two], "get ann", "1")
    write_and_read([one], [three], "a")

    # If a change of leader interrupts the move, any host may have to finish it.
    expect(hosts, f"move 1 1 4 {addresses[3]}", "ok", (*NOT_A_MEMBER, "the replacement has started,"))
    expect([four], "get ann", "1")
    assert list(four.leaders()) == [1]
    delete_replica(one, 1)

    two.kill()
    shutil.rmtree(os.path.join(folder, "shards-2"))
    two.start()
    read([two], "a", NOT_A_MEMBER)
    for _ in poll("host 2 to be a voter again, and to lead its share of the groups"):
        if 2 in two.leaders().values():
            break
    write_and_read([three], [two], "b")

    for host in hosts:
        host.process.stdin.close()
        assert host.process.wait(120) == 0
    for host in hosts:
        host.start()
    read([one, four], "b", NOT_A_MEMBER)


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
