"""Runs three `locks` processes as guides/services.md describes, and kills their leader while a lock is held."""

import queue
import socket
import subprocess
import sys
import tempfile
import threading
import time


class Member:
    def __init__(self, number, addresses, folder):
        self.process = subprocess.Popen([sys.argv[1], str(number), *addresses], cwd=folder, text=True,
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self.replies, self.changes, self.leads = queue.Queue(), queue.Queue(), False
        threading.Thread(target=self.read, daemon=True).start()

    def read(self):
        for line in map(str.strip, self.process.stdout):
            if "leading in term" in line:
                self.leads = line.startswith("leading")
            else:
                (self.changes if line.startswith("printer is ") else self.replies).put(line)

    def ask(self, line):
        print(line, file=self.process.stdin, flush=True)
        return self.replies.get(timeout=120)


def leader_of(members):
    deadline = time.monotonic() + 120
    while time.monotonic() < deadline:
        for member in members:
            if member.leads:
                return member
        time.sleep(0.01)
    raise AssertionError("no member reported that it leads")


def check(members):
    leader = leader_of(members)
    one, other = (member for member in members if member is not leader)
    assert one.ask("acquire printer").startswith("usage:")
    assert other.ask("watch printer") == "watching"
    token = int(leader.ask("acquire printer 3600").removeprefix("token "))
    assert leader.ask("acquire printer 1") == "taken"
    assert "leader" in other.ask("acquire printer 1")
    assert other.changes.get(timeout=120) == f"printer is held with token {token}"
    assert leader.ask(f"release printer {token + 1}") == "not held"

    began = time.monotonic()
    assert leader.ask(f"renew printer {token} 2") == "renewed"
    leader.process.kill()
    assert other.changes.get(timeout=120) == "printer is free"
    assert time.monotonic() - began >= 1.999, "the lease expired early"
    leader = leader_of([one, other])
    assert leader.ask(f"renew printer {token} 2") == "not held"
    later = int(leader.ask("acquire printer 3600").removeprefix("token "))
    assert later > token
    assert leader.ask(f"release printer {later}") == "released"


def main():
    with tempfile.TemporaryDirectory() as folder:
        # These sockets keep their ports reserved, but do not listen, so the members can bind them too.
        reserved = [socket.socket() for _ in range(3)]
        for each in reserved:
            each.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            each.bind(("127.0.0.1", 0))
        addresses = [f"127.0.0.1:{each.getsockname()[1]}" for each in reserved]
        members = [Member(number, addresses, folder) for number in (1, 2, 3)]
        try:
            check(members)
        finally:
            for member in members:
                member.process.kill()
                member.process.wait()


main()
