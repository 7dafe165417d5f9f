#!/usr/bin/env python3
"""What thousands of clients cost a node of kvd: 10,000 idle connections, then 2,000 new ones within a second, while
50 clients are busy; and what happens where only 1,024 files may be open.

   bench/connections.py [--idle 10000] [--new 2000] [--rounds 8] [--directory DIR] [--report-only]     KVD=path

The limit of open files is that of examples/systemd/kvd.service, 65536, or as far as it may be raised.

Wanted: every new client has its answer within 3 s; less than 8 KiB of memory for an idle one; p99 of the busy ones
at most 1.5 times that of a round without the others. With 1,024 files: clients are refused with a reason, and the node
goes on. With --report-only a time or a size that is missed does not change the exit status.
"""

import argparse
import csv
import os
import resource
import selectors
import shutil
import socket
import statistics
import subprocess
import sys
import tempfile
import time

from support.record import record


def free_ports():
    with socket.create_server(("127.0.0.1", 0)) as one, socket.create_server(("127.0.0.1", 0)) as other:
        return one.getsockname()[1], other.getsockname()[1]


PEER, CLIENT = free_ports()
PONG = b"+PONG\r\n"


def files_max(wanted):
    """Raises the limit of this process and its children as far as it may."""
    hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    for each in (max(wanted, hard), hard):
        try:
            resource.setrlimit(resource.RLIMIT_NOFILE, (min(each, wanted), each))
            break
        except (ValueError, OSError):
            pass
    return resource.getrlimit(resource.RLIMIT_NOFILE)[0]


class Node:
    def __init__(self, place, *options, files=None):
        words = [os.environ.get("KVD", "build/release/bin/kvd"), "--id", "1", "--cluster", "1=127.0.0.1:%d" % PEER,
                 "--client", "127.0.0.1:%d" % CLIENT, "--data", os.path.join(place, "data"), *options]
        limit = (lambda: resource.setrlimit(resource.RLIMIT_NOFILE, (files, files))) if files else None
        self.process = subprocess.Popen(words, stderr=open(os.path.join(place, "log"), "ab"), preexec_fn=limit)
        end = time.monotonic() + 20
        while self.ask(b"SET ready 1\r\n") != b"+OK\r\n":
            if time.monotonic() > end:
                sys.exit("kvd does not serve: see %s/log" % place)
            time.sleep(0.05)

    def ask(self, raw):
        try:
            with socket.create_connection(("127.0.0.1", CLIENT), timeout=5) as one:
                one.sendall(raw)
                return one.recv(1000)
        except OSError:
            return b""

    def memory(self):
        with open("/proc/%d/status" % self.process.pid) as file:
            return next(int(line.split()[1]) for line in file if line.startswith("VmRSS")) * 1024

    def stop(self):
        self.process.terminate()
        return self.process.wait(20)


def connect(count):
    """All at once, each with a PING. The connections, after how long the last one had its answer, and the answers."""
    crowd, wait, begun = [], selectors.DefaultSelector(), time.monotonic()
    for _ in range(count):
        one = socket.socket()
        one.setblocking(False)
        one.connect_ex(("127.0.0.1", CLIENT))
        wait.register(one, selectors.EVENT_WRITE)
        crowd.append(one)
    answers = {}
    while len(answers) < count and time.monotonic() < begun + 30:
        for key, events in wait.select(1):
            if events & selectors.EVENT_WRITE:
                key.fileobj.send(b"PING\r\n")
                wait.modify(key.fileobj, selectors.EVENT_READ)
            else:
                try:
                    answers[key.fileobj] = key.fileobj.recv(1000)
                except OSError as why:
                    answers[key.fileobj] = str(why).encode()
                wait.unregister(key.fileobj)
    return crowd, time.monotonic() - begun, list(answers.values())


def busy(requests):
    """p99 of 50 clients, in milliseconds: of reads, and of writes."""
    said = subprocess.run(["redis-benchmark", "-p", str(CLIENT), "-c", "50", "-n", str(requests), "-t", "set,get", "--csv"],
                          stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True, check=True).stdout
    rows = {row["test"]: float(row["p99_latency_ms"]) for row in csv.DictReader(said.splitlines())}
    return rows["GET"], rows["SET"]


def few_files(place):
    node = Node(place, files=1024)
    crowd, _, answers = connect(1200)
    answered, refused = answers.count(PONG), answers.count(b"-ERR max number of clients reached\r\n")
    for one in crowd:
        one.close()
    time.sleep(0.5)
    went_on = node.process.poll() is None and node.ask(b"GET ready\r\n") == b"$1\r\n1\r\n"
    with open(os.path.join(place, "log")) as file:
        told = "clients refused" in file.read()
    node.stop()
    print("1024 files, 1200 clients: %d answered, %d refused with a reason; the node %s" %
          (answered, refused, "went on, and its log says why" if went_on and told else "did NOT go on as it should"))
    return went_on and told and answered > 800 and answered + refused == 1200


def main():
    ask = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    ask.add_argument("--idle", type=int, default=10000)
    ask.add_argument("--new", type=int, default=2000)
    ask.add_argument("--rounds", type=int, default=8)
    ask.add_argument("--requests", type=int, default=50000)
    ask.add_argument("--directory")
    ask.add_argument("--report-only", action="store_true")
    asked = ask.parse_args()
    limit = files_max(65536)
    print("open files: at most %d; load average %.2f" % (limit, os.getloadavg()[0]))
    if limit < asked.idle + asked.new + 200:
        sys.exit("too few for %d clients: give fewer, or raise the hard limit (ulimit -Hn)" % (asked.idle + asked.new))
    place = tempfile.mkdtemp(prefix="connections-", dir=asked.directory)
    good = met = True
    node = None
    try:
        node = Node(place)
        busy(asked.requests // 10)
        ratios, alone, among, bursts, sizes = [], [], [], [], []
        for turn in range(asked.rounds):
            alone.append(busy(asked.requests))
            before = node.memory()
            idle, took, answers = connect(asked.idle)
            answered = answers.count(PONG)
            each = (node.memory() - before) / asked.idle
            among.append(busy(asked.requests))
            new, burst, answers = connect(asked.new)
            greeted = answers.count(PONG)
            ratios.append([a / b for a, b in zip(among[-1], alone[-1])])
            good &= answered == asked.idle and greeted == asked.new
            met &= burst < 3 and each < 8192
            bursts.append(burst)
            sizes.append(each / 1024)
            print("round %d: %d idle clients after %.2f s, %.1f KiB each; %d new ones answered after %.2f s; p99 of GET %.2f ms, "
                  "alone %.2f, of SET %.2f ms, alone %.2f" % (turn + 1, answered, took, each / 1024, greeted, burst,
                                                             among[-1][0], alone[-1][0], among[-1][1], alone[-1][1]), flush=True)
            for one in idle + new:
                one.close()
            time.sleep(1)
        node.stop()
        shutil.rmtree(os.path.join(place, "data"))
        case = "%d idle clients" % asked.idle
        for at, (name, some) in enumerate(zip(("GET", "SET"), zip(*ratios))):
            record(case, "p99 ms of " + name, "lower", ("among them", [one[at] for one in among]),
                   ("alone", [one[at] for one in alone]), 1.5)
            ratio = statistics.median(some)
            met &= ratio <= 1.5
            print("p99 of %s among %d idle clients: %.2f times that without them (wanted: 1.5)" % (name, asked.idle, ratio))
        record(case + ", worst round", "KiB an idle client", "lower", ("kvd", [max(sizes)]), wanted=8)
        record(case + ", worst round", "s to answer %d new clients" % asked.new, "lower", ("kvd", [max(bursts)]), wanted=3)
        good &= few_files(place)
    finally:
        if node is not None:
            node.stop()
        shutil.rmtree(place, ignore_errors=True)
    print("load average %.2f; %s" % (os.getloadavg()[0], "as wanted" if good and met else "NOT as wanted"))
    sys.exit(0 if good and (met or asked.report_only) else 1)


if __name__ == "__main__":
    main()
