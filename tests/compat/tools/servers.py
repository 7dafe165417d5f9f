"""The helpers that programs/*/raftctl.py import. Those scripts never change, so they fix this path and these names."""

import itertools
import os
import re

import support
import transient
from sharding import slot_of

folder = support.folder


def wait_until(condition, seconds, what):
    return support.wait_until(condition, what, max(seconds, support.DEADLINE))


def addresses(ids):
    return {number: f"127.0.0.1:{support.free_port()}" for number in ids}


class Kvd:
    def __init__(self, program, number, directory, peers, clients, *options):
        self.directory, self.port = directory, int(clients[number].rpartition(":")[2])
        self.command = [program, "--id", number, "--client", clients[number], "--data", directory,
                        "--cluster", ",".join(f"{each}={peers[each]}" for each in peers),
                        "--client-peers", ",".join(f"{each}={clients[each]}" for each in peers), *options]

    def start(self):
        self.log = os.path.abspath(self.directory + ".log")
        with open(self.log, "ab") as log:
            self.child = support.spawn(list(map(str, self.command)), stdout=log, stderr=log)
        return self

    def stop(self, signal):
        self.child.send_signal(signal)
        self.child.wait(support.DEADLINE)

    def connect(self):
        def attempt():
            assert self.child.poll() is None, f"the kvd in {self.directory} has exited"
            try:
                return support.Connection(self.port)
            except ConnectionRefusedError:
                return None
        return support.wait_until(attempt, "a connection")

    def ask(self, *arguments):
        with self.connect() as connection:
            return connection.ask(*arguments)

    def info(self):
        return support.info(self) | support.info(self, "raft")


def outdated_by(_raftctl, node, _group):
    """Returns the cluster id that has made a replica of `node` outdated, or None."""
    with open(node.log, errors="replace") as log:
        found = re.search(r"outdated.*?\b([0-9a-f]{16})\b", log.read())
    return found and found[1]


class KvdCluster:
    def __init__(self, nodes, group_count):
        self.nodes, self.groups = nodes, range(1, group_count + 1)

    def tag(self, group):
        """Returns a key that belongs to `group`."""
        return next(key for key in map(str, itertools.count()) if slot_of(key) * len(self.groups) // 16384 + 1 == group)

    def settle(self):
        """Waits until all nodes have applied the whole log of every group."""
        def has_settled(group):
            statuses = b"".join(node.ask("RAFT", group, "STATUS") for node in self.nodes)
            return len(set(re.findall(rb"(?:applied|last_log)_index:(\d+)", statuses))) == 1
        support.wait_until(lambda: all(map(has_settled, self.groups)), "every node to apply the whole log")

    def ask(self, *arguments):
        """Sends an idempotent command to each running node in turn until one executes it."""
        nodes = itertools.cycle(node for node in self.nodes if node.child.poll() is None)
        return support.retry(transient.IDEMPOTENT + transient.NOT_MEMBER, lambda: next(nodes).ask(*arguments))
