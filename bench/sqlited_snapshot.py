#!/usr/bin/env python3
"""What a snapshot of a large SQLite database costs: three nodes of sqlited with a database of 1 GiB, and
clients that write all the time. Measured in turn, a follower being away: while nothing else happens, while the
leader saves, and while the follower comes back, gets the snapshot over the wire and installs it; then once more
while nothing else happens, for three nodes on one disk sync more than two.

   bench/sqlited_snapshot.py [--mib 1024] [--rounds 8] [--seconds 8] [--clients 4] [--directory DIR] [--away DIR]     SQLITED=path

--away: where the follower has its data that is away, if its disk is another one, as it is on another machine.

Wanted: p99 of a write at most 1.5 times that without, of as many nodes; memory of every node below 64 MiB at its highest.
"""

import argparse
import http.client
import json
import os
import shutil
import statistics
import subprocess
import sys
import tempfile
import threading
import time

from support.record import record

MIB = 1 << 20


class Node:
    def __init__(self, number, base, where):
        self.id, self.peer, self.client = number, base + number, base + 10 + number
        self.data = os.path.join(where, str(number))
        self.process = None

    def start(self, nodes):
        lists = [",".join("%d=127.0.0.1:%d" % (n.id, port(n)) for n in nodes)
                 for port in (lambda n: n.peer, lambda n: n.client)]
        self.process = subprocess.Popen(
            [os.environ.get("SQLITED", "build/release/bin/sqlited"), "--id", str(self.id), "--cluster", lists[0],
             "--client-peers", lists[1], "--client", "127.0.0.1:%d" % self.client, "--data", self.data,
             "--snapshot-entries", "0", "--trailing", "1000", "--request-ms", "60000"],
            stderr=open(self.data + ".log", "ab"))

    def ask(self, path, asked=None):
        one = http.client.HTTPConnection("127.0.0.1", self.client, timeout=600)
        try:
            one.request("GET" if asked is None else "POST", path, None if asked is None else json.dumps(asked))
            answer = one.getresponse()
            return answer.status, json.loads(answer.read())
        finally:
            one.close()

    def status(self):
        try:
            return self.ask("/status")[1]
        except (OSError, http.client.HTTPException):
            return {"role": "", "snapshots_installed": 0, "applied_index": 0}

    def forget_highest(self):  # of the memory that was in use
        with open("/proc/%d/clear_refs" % self.process.pid, "w") as file:
            file.write("5")

    def highest_mib(self):
        with open("/proc/%d/status" % self.process.pid) as file:
            return next(int(line.split()[1]) / 1024 for line in file if line.startswith("VmHWM"))


def wait_for(condition, seconds=600):
    limit = time.monotonic() + seconds
    while not condition():
        if time.monotonic() > limit:
            sys.exit("waited %d s in vain" % seconds)
        time.sleep(0.05)


class Load:
    """Clients that overwrite single rows of the leader, one after the other."""

    def __init__(self, leader, clients, rows):
        self.leader, self.rows, self.ends = leader, rows, False
        self.times = []
        self.threads = [threading.Thread(target=self.write, args=(k,)) for k in range(clients)]
        for each in self.threads:
            each.start()

    def write(self, seed):
        one = http.client.HTTPConnection("127.0.0.1", self.leader.client, timeout=600)
        row = seed
        while not self.ends:
            row = (row * 1103515245 + 12345) % self.rows
            begin = time.monotonic()
            one.request("POST", "/db/execute", json.dumps([["UPDATE t SET a = randomblob(900) WHERE id = ?", row + 1]]))
            answer = one.getresponse()
            said = answer.read()
            assert answer.status == 200, said
            self.times.append((time.monotonic() - begin) * 1e3)

    def during(self, what):
        """p99 of the writes in milliseconds, and the seconds that it took."""
        self.times, begin = [], time.monotonic()
        what()
        wait_for(lambda: self.times, 60)  # a small save may end before any write does
        seen, took = sorted(self.times), time.monotonic() - begin
        return seen[int(len(seen) * 0.99)], seen[-1], len(seen) / took, took

    def end(self):
        self.ends = True
        for each in self.threads:
            each.join()


def main():
    given = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    given.add_argument("--mib", type=int, default=1024)
    given.add_argument("--rounds", type=int, default=8)
    given.add_argument("--seconds", type=float, default=8, help="of each phase in which nothing else happens")
    given.add_argument("--clients", type=int, default=4)
    given.add_argument("--directory", default=".")
    given.add_argument("--away")
    given = given.parse_args()
    where, elsewhere = (tempfile.mkdtemp(prefix="raftkit-bench-", dir=each) for each in
                        (given.directory, given.away or given.directory))
    nodes = [Node(k + 1, 20000 + os.getpid() % 500 * 20, place) for k, place in enumerate((where, where, elsewhere))]
    load = None
    try:
        print("load average before:", open("/proc/loadavg").read().strip())
        away = nodes[2]
        for node in nodes:
            node.start(nodes)
        leads = lambda node: node.status()["role"] == "leader"
        wait_for(lambda: any(leads(node) for node in nodes))
        if leads(away):
            away.process.kill()
            away.process.wait()
            wait_for(lambda: any(leads(node) for node in nodes[:2]))
            away.start(nodes)
        leader = next(node for node in nodes[:2] if leads(node))
        wait_for(lambda: leader.ask("/db/query", ["SELECT 1"])[0] == 200)
        rows = given.mib * 1000
        leader.ask("/db/execute", ["CREATE TABLE t(id INTEGER PRIMARY KEY, a)"])
        for _ in range(0, rows, 10000):
            status, said = leader.ask("/db/execute", [
                "WITH RECURSIVE n(k) AS (SELECT 1 UNION ALL SELECT k + 1 FROM n WHERE k < 10000) "
                "INSERT INTO t(a) SELECT randomblob(1000) FROM n"])
            assert status == 200, said
        load = Load(leader, given.clients, rows)
        quiet, saves, installs, whole, highest = [], [], [], [], []

        def save():
            status, said = leader.ask("/db/snapshot?trailing=0", [])
            assert status == 200 and said["new"], said

        def install():
            away.start(nodes)
            wait_for(lambda: away.status()["snapshots_installed"] == 1)
            goal = leader.status()["commit_index"]
            wait_for(lambda: away.status()["applied_index"] >= goal)

        load.during(lambda: time.sleep(min(3, given.seconds)))
        for turn in range(given.rounds):
            away.process.kill()
            away.process.wait()
            has = leader.status()["last_log_index"]
            others = [node for node in nodes if node is not away]
            for node in others:
                node.forget_highest()
            quiet.append(load.during(lambda: time.sleep(given.seconds)))
            saves.append(load.during(save))
            save()  # the log goes back to the older of two snapshots, and the follower must need one
            wait_for(lambda: leader.status()["first_log_index"] > has)
            installs.append(load.during(install))
            whole.append(load.during(lambda: time.sleep(given.seconds)))
            highest.append(max(node.highest_mib() for node in nodes))
            for name, seen in (("nothing else, two", quiet), ("saving", saves), ("shipping, installing", installs),
                               ("nothing else, three", whole)):
                print("round %d  %-21s p99 %6.1f ms  max %6.1f ms  %5.0f writes/s  %5.1f s" % ((turn + 1, name) + seen[-1]),
                      flush=True)
        load.end()
        size = os.path.getsize(os.path.join(leader.data, "sqlite/state.sqlite")) / MIB
        case = "%d MiB" % given.mib
        print("\n%d MiB, %d clients, median of %d rounds" % (size, given.clients, given.rounds))
        for name, seen, without in (("saving", saves, quiet), ("shipping, installing", installs, whole)):
            ratio = statistics.median(one[0] / other[0] for one, other in zip(seen, without))
            record(case, "p99 ms of a write", "lower", (name, [one[0] for one in seen]),
                   ("nothing else", [one[0] for one in without]), 1.5)
            print("  %-21s p99 %.2f times that without; at most 1.5: %s" % (name, ratio, "met" if ratio <= 1.5 else "MISSED"))
        record(case + ", worst round", "MiB of memory of a node", "lower", ("sqlited", [max(highest)]), wanted=64)
        print("  highest memory of a node %.0f MiB; at most 64: %s" % (max(highest), "met" if max(highest) <= 64 else "MISSED"))
        print("load average after:", open("/proc/loadavg").read().strip())
    finally:
        if load is not None:
            load.end()
        for node in nodes:
            if node.process is not None:
                node.process.kill()
                node.process.wait()
        shutil.rmtree(where)
        shutil.rmtree(elsewhere, ignore_errors=True)


if __name__ == "__main__":
    main()
