#!/usr/bin/env python3
"""What a client of three kvd nodes feels of others' logins and handshakes: 1,000 connections of 10
users log in at once at a new leader, with and without TLS; 200 strangers at the leader's peer port
stop halfway through a handshake, or begin one again and again.

   bench/kvd_logins.py [--clients 1000] [--strangers 200] [--seconds 2] [--rounds 8]
                       [--directory DIR] [--report-only]                               KVD=path

One processor stands for the machines of the nodes and of that client, another for those of the
crowd. In one case the latter is also a spare one of the leader, for its hashes.

Wanted: all are served within 2 s; no election; p99 of the one client's writes at most twice that
before; the leader's memory grows by at most 10 MiB for strangers. With --report-only a figure that
is missed does not change the exit status."""

import argparse
import asyncio
import concurrent.futures
import contextlib
import multiprocessing
import os
import pathlib
import re
import secrets
import selectors
import socket
import ssl
import statistics
import subprocess
import sys
import tempfile
import time

from availability import KVD, wait_for
from connections import files_max
from support.record import record

SCRIPT = pathlib.Path(__file__).parent.parent / "examples/certificates.sh"
USERS = 10
NODES_CPU, CROWD_CPU = min(os.sched_getaffinity(0)), max(os.sched_getaffinity(0))


class Keys:
    """The last user is the steady client's: the others' passwords are new to a new leader."""

    def __init__(self, place, tls):
        self.place, self.logins = place, []
        with open(os.open(place + "/users", os.O_WRONLY | os.O_CREAT, 0o600), "wb") as file:
            for number in range(USERS + 1):
                password = secrets.token_hex(12).encode()
                file.write(subprocess.check_output([KVD, "--new-user", "u%d:write" % number],
                                                   input=password))
                self.logins.append(b"AUTH u%d %s\r\n" % (number, password))
        if tls:
            subprocess.check_output(["bash", SCRIPT, place, "--name", "bench", "--nodes", "1,2,3",
                                     "--hosts", "127.0.0.1", "--days", "90"])


class Cluster:
    def __init__(self, keys, tls):
        with contextlib.ExitStack() as held:
            ports = [held.enter_context(socket.create_server(("127.0.0.1", 0))).getsockname()[1]
                     for _ in range(6)]
        self.peers, self.clients, self.keys = ports[:3], ports[3:], keys
        self.context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT) if tls else None
        if tls:  # this one process stands for many, so it spares itself what the node does not feel
            self.context.check_hostname, self.context.verify_mode = False, ssl.CERT_NONE
            self.context.set_ecdh_curve("prime256v1")  # a system may be set to begin with P-384
        self.data = tempfile.TemporaryDirectory(dir=keys.place)

    def __enter__(self):
        self.processes = [self.start(node) for node in range(3)]
        return self

    def __exit__(self, failed, *_):
        if failed:
            print(pathlib.Path(self.data.name, "log").read_text()[-3000:],
                  "exit codes:", [each.poll() for each in self.processes], file=sys.stderr)
        for each in self.processes:
            each.kill()
            each.wait()
        self.data.cleanup()

    def start(self, node):
        def listed(ports):
            return ",".join("%d=127.0.0.1:%d" % pair for pair in enumerate(ports, 1))
        place, own = self.keys.place, "%s/node-%d" % (self.keys.place, node + 1)
        words = [KVD, "--id", str(node + 1), "--cluster", listed(self.peers), "--client-peers",
                 listed(self.clients), "--client", "127.0.0.1:%d" % self.clients[node], "--data",
                 os.path.join(self.data.name, str(node)), "--log", "problems", "--cluster-name",
                 "bench", "--users-file", place + "/users"]
        if self.context:
            words += ["--tls-cluster", "yes", "--tls-port", str(self.clients[node]),
                      "--tls-auth-clients", "no", "--tls-cert-file", own + ".pem",
                      "--tls-key-file", own + ".key", "--tls-ca-cert-file", place + "/ca.pem"]
        with open(self.data.name + "/log", "ab") as log:
            return subprocess.Popen(words, stderr=log)

    def connect(self, node):
        one = socket.create_connection(("127.0.0.1", self.clients[node]), timeout=30)
        one.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return self.context.wrap_socket(one, server_hostname="127.0.0.1") if self.context else one

    def log_in(self, node):
        one = self.connect(node)
        one.sendall(self.keys.logins[-1])
        one.recv(1000)
        return one

    def ask(self, node, line):
        with contextlib.suppress(OSError), self.connect(node) as one:
            one.sendall(self.keys.logins[-1] + line + b"\r\nQUIT\r\n")
            return one.makefile("rb").read()
        return b""

    def leader(self):
        found = []
        wait_for(lambda: found.extend(node for node in range(3) if self.ask(node, b"SET ready 1")
                                      == b"+OK\r\n" * 3) or found, "a leader")
        return found[0]

    def term(self, node):
        return int(re.search(rb"\nterm:(\d+)", self.ask(node, b"INFO raft"))[1])

    def give_spare_processor(self, node):
        threads = pathlib.Path("/proc/%d/task" % self.processes[node].pid).iterdir()
        hashes, = (each for each in threads if (each / "comm").read_text() == "passwords\n")
        os.sched_setaffinity(int(hashes.name), {CROWD_CPU})

    def mib(self, node):
        status = pathlib.Path("/proc/%d/status" % self.processes[node].pid).read_text()
        return int(re.search(r"VmRSS:\s*(\d+)", status)[1]) / 1024


def write_steadily(cluster, node, pipe):
    """In a process of its own, so that it does not wait for the crowd's interpreter. Each message
    is answered with the p99 since the one before, in milliseconds."""
    def write():
        with contextlib.suppress(OSError):
            one.sendall(b"SET steady 1\r\n")
            return one.recv(1000) == b"+OK\r\n"
    one = cluster.log_in(node)
    while True:
        times = []
        while not times or not pipe.poll():
            begun = time.perf_counter()
            while not write():  # an election: it counts as this write's time
                one = cluster.log_in(cluster.leader())
            times.append(time.perf_counter() - begun)
            time.sleep(0.001)  # a virtual machine whose processors never rest may be throttled
        pipe.recv()
        pipe.send(sorted(times)[len(times) * 99 // 100] * 1000)


def elsewhere(work):
    def moved():
        os.sched_setaffinity(0, {CROWD_CPU})  # of this thread
        return work()
    with concurrent.futures.ThreadPoolExecutor(1) as thread:
        return thread.submit(moved).result()


def beside(cluster, node, seconds, work):
    """(p99 before, p99 meanwhile, elections, what `work` returned)"""
    forks = multiprocessing.get_context("fork")
    ours, theirs = forks.Pipe()
    writer = forks.Process(target=write_steadily, args=(cluster, node, theirs), daemon=True)
    writer.start()
    theirs.close()

    def p99():
        ours.send(None)
        return ours.recv()
    term = cluster.term(node)
    p99()
    time.sleep(seconds)
    before, outcome, meanwhile = p99(), elsewhere(work), p99()
    writer.kill()
    writer.join()
    return before, meanwhile, cluster.term(node) - term, outcome


def one_login(cluster, node, line, crowd):
    """Yields (socket, event) for what it waits for. Who is sent away comes again."""
    def patiently(one, step):
        while True:
            try:
                return step()
            except (BlockingIOError, ssl.SSLWantReadError):
                yield one, selectors.EVENT_READ
    while True:
        one = socket.socket()
        one.setblocking(False)
        one.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        one.connect_ex(("127.0.0.1", cluster.clients[node]))
        yield one, selectors.EVENT_WRITE
        with contextlib.suppress(OSError):
            if cluster.context:
                one = cluster.context.wrap_socket(one, server_hostname="127.0.0.1",
                                                  do_handshake_on_connect=False)
                yield from patiently(one, one.do_handshake)
            one.send(line + b"PING\r\n")
            said = b""
            while len(said) < 12 and (more := (yield from patiently(one, lambda: one.recv(99)))):
                said += more
            if said == b"+OK\r\n+PONG\r\n":
                return crowd.append(one)
        one.close()


def log_in(cluster, node, count, crowd):
    """Seconds until the last one has its PONG. asyncio's TLS would cost more than the server."""
    waiting, begun = selectors.DefaultSelector(), time.monotonic()

    def go_on(login):
        if wanted := next(login, None):
            waiting.register(*wanted, login)
    for number in range(count):
        go_on(one_login(cluster, node, cluster.keys.logins[number % USERS], crowd))
    while len(crowd) < count:
        if time.monotonic() > begun + 60:
            sys.exit("only %d of %d were served within 60 s" % (len(crowd), count))
        for key, _ in waiting.select(1):
            waiting.unregister(key.fileobj)
            go_on(key.data)
    return time.monotonic() - begun


def client_hello():
    written = ssl.MemoryBIO()
    context = ssl.create_default_context()
    context.set_ecdh_curve("prime256v1")  # one that the node takes at once, and signs for
    with contextlib.suppress(ssl.SSLWantReadError):
        context.wrap_bio(ssl.MemoryBIO(), written).do_handshake()
    return written.read()


async def pester(cluster, node, count, seconds, whole):
    """The most that the node's memory grew. A whole ClientHello makes the node sign; its answer,
    or the end of the connection, lets the stranger begin again."""
    hello, before, most = client_hello(), cluster.mib(node), 0

    async def one():
        while True:
            with contextlib.suppress(OSError):
                reader, writer = await asyncio.open_connection("127.0.0.1", cluster.peers[node])
                try:
                    writer.write(hello if whole else hello[:len(hello) // 2])
                    await reader.read(1)
                finally:
                    writer.transport.abort()
            # Else this process takes a processor for itself, and that is what is measured.
            await asyncio.sleep(0.05)
    crowd, end = [asyncio.create_task(one()) for _ in range(count)], time.monotonic() + seconds
    while time.monotonic() < end:
        await asyncio.sleep(0.05)
        most = max(most, cluster.mib(node) - before)
    for each in crowd:
        each.cancel()
    return most


def report(case, rounds, metric, wanted):
    before, meanwhile, elections, figures = zip(*rounds)
    ratio = statistics.median(b / a for a, b in zip(before, meanwhile))
    figure = statistics.median(figures)
    record(case, "p99 ms of SET", "lower", ("meanwhile", meanwhile), ("before", before), 2)
    record(case, metric, "lower", ("kvd", figures), wanted=wanted)
    print("%s: %.2f %s (wanted: %d); %d elections (0); p99 of SET %.2f ms, before %.2f: %.2f times "
          "(2)" % (case, figure, metric, wanted, sum(elections), statistics.median(meanwhile),
                   statistics.median(before), ratio), flush=True)
    return ratio <= 2 and figure <= wanted and not any(elections)


def main():
    ask = argparse.ArgumentParser(description=__doc__,
                                  formatter_class=argparse.RawDescriptionHelpFormatter)
    for name, default in (("clients", 1000), ("strangers", 200), ("seconds", 2.0), ("rounds", 8)):
        ask.add_argument("--" + name, type=type(default), default=default)
    ask.add_argument("--directory")
    ask.add_argument("--report-only", action="store_true")
    asked = ask.parse_args()
    if files_max(65536) < max(asked.clients, asked.strangers) + 200:
        sys.exit("too few files may be open: give fewer clients, or raise ulimit -Hn")
    has_tls = b"SSL_CTX_new" in pathlib.Path(KVD).read_bytes()
    if not has_tls:
        print("kvd is built without OpenSSL: only logins without TLS are measured")

    def logins(tls=False, spare=False):
        with Cluster(keys, tls) as cluster:
            cluster.processes[cluster.leader()].kill()
            node, crowd = cluster.leader(), []
            if spare:
                cluster.give_spare_processor(node)
            return beside(cluster, node, asked.seconds,
                          lambda: log_in(cluster, node, asked.clients, crowd))

    def strangers(whole):
        with Cluster(keys, True) as cluster:
            node = cluster.leader()
            return beside(cluster, node, asked.seconds, lambda: asyncio.run(
                pester(cluster, node, asked.strangers, asked.seconds, whole)))
    served, grown = ("s until all are served", 2), ("MiB more", 10)
    cases = [("%d logins" % asked.clients, logins, served),
             ("%d logins, spare processor" % asked.clients, lambda: logins(spare=True), served),
             ("%d logins over TLS" % asked.clients, lambda: logins(tls=True), served),
             ("%d half handshakes" % asked.strangers, lambda: strangers(False), grown),
             ("%d endless handshakes" % asked.strangers, lambda: strangers(True), grown)]
    os.sched_setaffinity(0, {NODES_CPU})  # and so of all that is started here
    with tempfile.TemporaryDirectory(prefix="logins-", dir=asked.directory) as place:
        keys = Keys(place, has_tls)
        met = [report(case, [measure() for _ in range(asked.rounds)], *figure)
               for case, measure, figure in cases[:None if has_tls else 2]]
    print("load average %.2f; %s" % (os.getloadavg()[0],
                                     "as wanted" if all(met) else "NOT as wanted"))
    sys.exit(0 if all(met) or asked.report_only else 1)


if __name__ == "__main__":
    main()
