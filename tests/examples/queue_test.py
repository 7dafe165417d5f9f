"""Runs three `queue` processes as guides/rocksdb.md describes, and kills all of them while a job is taken."""

import contextlib
import socket
import subprocess
import sys
import tempfile

from replies import ELECTION, EXPIRED, STARTING, poll


@contextlib.contextmanager
def running(addresses, folder):
    members = [subprocess.Popen([sys.argv[1], number, *addresses], cwd=folder, text=True,
                                stdin=subprocess.PIPE, stdout=subprocess.PIPE) for number in "123"]
    try:
        yield members
    finally:
        for member in members:
            member.kill()
            member.wait()


def request(member, line):
    print(line, file=member.stdin, flush=True)
    return member.stdout.readline().strip()


def expect(member, line, wanted, retry_on=()):
    for _ in poll(f"'{line}' to return '{wanted}'"):
        if (reply := request(member, line)) == wanted:
            return
        assert reply.startswith(retry_on), f"{line}: {reply}"


def main():
    # These sockets keep their ports reserved, but do not listen, so the members can bind them too.
    reserved = [socket.socket() for _ in range(3)]
    for each in reserved:
        each.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        each.bind(("127.0.0.1", 0))
    addresses = [f"127.0.0.1:{each.getsockname()[1]}" for each in reserved]
    with tempfile.TemporaryDirectory() as folder:
        with running(addresses, folder) as members:
            assert request(members[0], "take").startswith("usage:")
            for member in members:  # Followers forward requests once the new cluster has enabled deduplication.
                expect(member, "take 1", "empty", retry_on=ELECTION + STARTING + EXPIRED)
            expect(members[0], "push resize photo 17", "ok")
            expect(members[1], "push send invoice", "ok")
            expect(members[2], "take 1", "0 resize photo 17")
            expect(members[0], "take 3600", "1 send invoice")
        with running(addresses, folder) as members:
            expect(members[1], "take 3600", "2 resize photo 17", retry_on="empty")
            expect(members[2], "finish 0", "not held")
            expect(members[2], "finish 1", "ok")
            expect(members[0], "finish 2", "ok")
            expect(members[0], "take 1", "empty")
            members[0].stdin.close()
            assert members[0].wait() == 0


main()
