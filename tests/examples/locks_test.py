"""Runs three `locks` processes as guides/services.md describes, and kills their leader while a lock is held."""

import queue
import socket
import subprocess
import sys
import tempfile
import threading
import time

from replies import ELECTION, EXPIRED, NOT_LEADER, STARTING, poll

NOT_EXECUTED = ELECTION + STARTING + EXPIRED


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


def execute(members, line):
    """Returns the member that executed `line` as the leader, and its reply. The leader may change at any moment."""
    for _ in poll(f"a leader to execute '{line}'"):
        for member in members:
            if member.leads and not (reply := member.ask(line)).startswith(NOT_EXECUTED):
                return member, reply


def reply_to(members, line):
    return execute(members, line)[1]


def check(members):
    assert members[0].ask("acquire printer").startswith("usage:")
    for member in members:
        assert member.ask("watch printer") == "watching"
    token = int(reply_to(members, "acquire printer 3600").removeprefix("token "))
    for _ in poll("a follower to reject a request"):
        leader, reply = execute(members, "acquire printer 1")
        assert reply == "taken"
        reply = next(member for member in members if member is not leader).ask("acquire printer 1")
        if reply.startswith(NOT_LEADER):
            break
        assert reply == "taken" or reply.startswith(NOT_EXECUTED), reply  # That member has become the leader.
    for member in members:
        assert member.changes.get(timeout=120) == f"printer is held with token {token}"
    assert reply_to(members, f"release printer {token + 1}") == "not held"

    began = time.monotonic()
    leader, reply = execute(members, f"renew printer {token} 2")
    assert reply == "renewed"
    leader.process.kill()
    survivors = [member for member in members if member is not leader]
    assert survivors[0].changes.get(timeout=120) == "printer is free"
    assert time.monotonic() - began >= 1.999, "the lease expired early"
    assert reply_to(survivors, f"renew printer {token} 2") == "not held"
    later = int(reply_to(survivors, "acquire printer 3600").removeprefix("token "))
    assert later > token
    assert reply_to(survivors, f"release printer {later}") == "released"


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
