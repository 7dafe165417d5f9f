"""Runs three members of ledger.cpp under load, and checks what its clients saw."""

import http.client
import json
import os
import subprocess
from collections import Counter, namedtuple
from pathlib import Path

from support import DEADLINE, FAULTS, Node, case_seed, free_port, spawn, wait_until
from wires import FaultyCluster

PROGRAM, RAFTCTL = os.environ.get("LEDGER", ""), os.environ.get("RAFTCTL", "")

# On a busy host, a member can lag, reconnect or be elected at any moment. raftctl then fails with one of these texts.
TEMPORARY_ERRORS = ("did not win", "did not take over", "no new leader is known", "is not connected to the leader",
                    "is already in progress", "is transferring leadership", "another membership change",
                    "was just elected", "would leave no quorum", "cannot be promoted yet", "while it is installing")

LONG_TIMEOUT_MS = 300_000  # No fault lasts this long, so a call with this timeout must succeed.

# A few hundred commands fill segments and disks, so every fault meets snapshots, flushes and compactions.
SMALL_SIZES = {"snapshot_entries": 50, "segment_bytes": 64 << 10, "memtable_bytes": 64 << 10}


def command_line(**arguments):
    program = PROGRAM if arguments["mode"] == "serve" else PROGRAM + "_client"
    return [program, *(f"{name}={value}" for name, value in arguments.items())]


# The members that answered, the number of a group's expired rows, and the ids of all its rows.
Listing = namedtuple("Listing", "members expired rows")


def parse_listing(process):
    """`process` is the result of Ledger.list_rows()."""
    assert process.returncode == 0, process.stderr
    pages = [[int(word) for word in line.split()] for line in process.stdout.splitlines()]
    return Listing({page[0] for page in pages}, pages[-1][1], [row for page in pages for row in page[2:]])


class Member(Node):
    def __init__(self, cluster, number):
        super().__init__(cluster, number)
        self.status_port, self.log_mark = free_port(), 0

    def __repr__(self):
        return f"member {self.id}"

    def start(self, **arguments):
        """Starts the process. Returns True once it serves its ports, or False if it exits instead."""
        cluster = self.cluster
        environment = os.environ | {"LD_PRELOAD": FAULTS, "KVD_FAULTS": cluster.disks[self.id].switch}
        if cluster.can_lose_power:
            environment["KVD_POWER"], environment["KVD_POWER_KEPT"] = cluster.power_of(self)
        words = command_line(mode="serve", id=self.id, directory=self.data, listen=f"127.0.0.1:{self.client}",
                             status=f"127.0.0.1:{self.status_port}",
                             peers=",".join(map(self.address_of, cluster.nodes)), **cluster.arguments, **cluster.tls,
                             **arguments)
        self.mark_log("start")
        with open(self.log, "a") as log:
            self.process = spawn(["prlimit", "--core=0", "--nofile=256", *words], stdin=subprocess.PIPE,
                                 stdout=subprocess.PIPE, stderr=log, text=True, env=environment)
        return self.process.stdout.readline() == "serving\n"

    def kill(self):
        if self.process is not None:
            super().kill()
            self.process.communicate()  # This closes the pipes, of which a long run would collect too many.
        self.process = None

    def shut_down(self):
        self.process.communicate("stop\n", DEADLINE)
        assert self.process.returncode == 0, f"{self} has exited with {self.process.returncode}"
        self.process = None

    def has_crashed(self):
        return self.process is not None and self.dead()

    def tell(self, line):
        print(line, file=self.process.stdin, flush=True)
        reply = self.process.stdout.readline()
        assert reply.endswith("ok\n"), f"{self} has exited with {self.process.wait()}"
        return reply.removesuffix("ok\n")

    def mark_log(self, title):
        with open(self.log, "a") as log:
            print("---", title, file=log, flush=True)
            self.log_mark = log.tell()

    def recent_log(self):
        """Returns the log since the last start or mark_log()."""
        with open(self.log, errors="replace") as log:
            log.seek(self.log_mark)
            return log.read()

    def get(self, path, timeout=DEADLINE):
        """Returns the HTTP status and the body, or None and the error if the status server does not answer."""
        connection = http.client.HTTPConnection("127.0.0.1", self.status_port, timeout=timeout)
        try:
            connection.request("GET", path)
            response = connection.getresponse()
            return response.status, response.read().decode()
        except (OSError, http.client.HTTPException) as why:
            return None, str(why)
        finally:
            connection.close()

    def is_ready(self):
        return self.get("/readyz")[0] == 200

    def replicas(self):
        """Returns the `term`, `leader`, `commit_index` and `applied_index` of each open group."""
        status, body = self.get("/overview.json")
        assert status == 200, (self, body)
        overview = json.loads(body)
        return {each["number"]: each for each in overview["groups"]} if "groups" in overview else {1: overview["node"]}

    def files(self, pattern):
        """Unlike rglob(), this tolerates that a running member deletes directories."""
        paths = (Path(directory, name) for directory, _, names in os.walk(self.data) for name in names)
        return sorted(path for path in paths if path.match(pattern))


class History:
    """The calls of all loads. Reading it fails at the first reply that is not linearizable."""

    def __init__(self, path):
        self.path = path
        path.touch()
        self.offset = 0
        self.pending = {}  # The kind, the group and the known length at the start of each call.
        self.length = Counter()  # The greatest length of each group that any reply has shown.
        self.completed = Counter()  # The successful calls of each kind and group.
        self.positions = {}  # The group and the position of each acknowledged row.
        self.failures = {}  # The outcome and the error of each failed call.

    def update(self):
        with open(self.path, "rb") as file:
            file.seek(self.offset)
            lines = [line for line in file if line.endswith(b"\n")]
        self.offset += sum(map(len, lines))
        for line in lines:
            call, event, rest = line.decode().rstrip("\n").split(" ", 2)
            self.record(int(call), event, rest)
        return self

    def record(self, call, event, rest):
        if event in ("append", "length"):
            self.pending[call] = event, int(rest), self.length[int(rest)]
            return
        kind, group, length_before = self.pending.pop(call)
        if event != "done":
            self.failures[call] = event, rest
            return
        length = int(rest)
        assert length >= length_before + (kind == "append"), (
            f"call {call} ({kind}) returned {length}, but group {group} had {length_before} rows before it began")
        self.length[group] = max(self.length[group], length)
        self.completed[kind, group] += 1
        if kind == "append":
            self.positions[call] = group, length

    def check_rows(self, group, rows, member, length_before=None):
        """Requires that all calls have completed that began before the rows were read.

        If the load was running, `length_before` is the group's known length before the rows were requested."""
        required = self.length[group] if length_before is None else max(length_before, len(rows))
        where = f"group {group} on {member}"
        assert 0 not in rows, f"{where} has a corrupt row at position {rows.index(0) + 1}"
        repeated = [row for row, count in Counter(rows).items() if count > 1]
        assert not repeated, f"{where} has repeated the rows {repeated[:10]}"
        found = {row: (group, position) for position, row in enumerate(rows, 1)}
        lost = [row for row, place in self.positions.items()
                if place[0] == group and place[1] <= required and found.get(row) != place]
        assert not lost, f"{where} has lost or moved the acknowledged rows {lost[:10]}"
        extra = [row for row in rows if row not in self.positions and self.failures.get(row, [""])[0] != "unknown"]
        assert not extra, f"{where} has the rows {extra[:10]}, which were rejected or never sent"
        assert len(rows) >= required, f"{where} has fewer rows than a query has counted"


class Ledger(FaultyCluster):
    """`arguments` are those of ledger.cpp. With `small_disks`, each member has a file system that can be filled.

    `tls` is a directory of certificates."""

    node_type = Member

    def __init__(self, can_lose_power=False, small_disks=False, disk_megabytes=48, tls=None, **arguments):
        self.seed = case_seed()
        super().__init__(3, (), None, self.seed)
        self.tls = {"tls": tls} if tls else {}
        self.can_lose_power, self.arguments = can_lose_power, SMALL_SIZES | arguments
        self.groups = range(1, max(arguments["groups"], 1) + 1)
        self.history, self.loads, self.loads_started = History(Path(self.folder, "history")), [], 0
        for member in self.nodes if small_disks else ():
            self.mount(member, megabytes=disk_megabytes)

    def start(self):
        for member in self.nodes:
            assert member.start(), f"{member} did not start"
        self.found()
        self.wait_until_ready()

    def found(self):
        """A single node waits for this request, whereas ledger.cpp founds the groups of a host by itself."""
        if self.arguments["groups"] == 0:
            self.operate("found", *["--single"] * (len(self.nodes) == 1))

    def write_last_status(self):
        reports = [self.raftctl("--timeout", 2, "--group", group, command).stdout
                   for group in self.groups for command in ("status", "members")]
        Path(self.folder, "last.log").write_text("".join(reports) + f"pending calls: {self.history.pending}")

    def __exit__(self, kind, *rest):
        if kind is not None:
            self.write_last_status()  # The runner prints this file with the members' logs.
        super().__exit__(kind, *rest)

    def wait(self, condition, what):
        """Waits like wait_until(), but fails at once if a process has exited that the test has not killed."""
        def check():
            for member in self.nodes:
                assert not member.has_crashed(), f"{member} has exited with {member.process.returncode}"
            assert all(load.poll() is None for load in self.loads), "a load has crashed"
            return condition()
        return wait_until(check, what)

    # ---- operating ----

    def raftctl(self, *words, members=None):
        endpoints = ",".join(member.data for member in members or self.nodes)
        return subprocess.run([RAFTCTL, "-e", endpoints, *map(str, words)], text=True, capture_output=True,
                              timeout=4 * DEADLINE, env=os.environ | {"RAFTCTL_ENDPOINTS": ""})

    def operate(self, *words, members=None):
        """Repeats a change, as the manual allows, after a temporary error, no leader or an unknown outcome."""
        def succeeds():
            done = self.raftctl(*words, members=members)
            assert done.returncode in (0, 4, 5) or any(text in done.stderr for text in TEMPORARY_ERRORS), done
            return done.returncode == 0
        self.wait(succeeds, f"raftctl {words}")

    def wait_until_ready(self, members=None):
        members = members or self.nodes
        self.wait(lambda: all(each.is_ready() for each in members)
                  and self.raftctl("status", members=members).returncode == 0, f"{members} to be ready")

    def make_leader(self, member):
        for group in self.groups:
            self.operate("--group", group, "transfer", member.id, members=self.alive())

    # ---- the load ----

    def client_command(self, mode: str, **arguments: object) -> list[str]:
        return command_line(mode=mode, servers=self.addresses(), groups=self.arguments["groups"], **self.tls,
                            **arguments)

    def start_load(self, padding=2000, interval_ms=40, lifetime_s=0, ballast=0, timeouts_ms=LONG_TIMEOUT_MS, **more):
        """Starts one more client process."""
        self.loads_started += 1
        words = self.client_command("load", first=self.loads_started * 10**9, padding=padding, interval_ms=interval_ms,
                                    lifetime_s=lifetime_s, ballast=ballast, timeouts_ms=timeouts_ms, **more)
        with open(self.history.path, "a") as history:
            self.loads.append(spawn(words, stdin=subprocess.PIPE, stdout=history, text=True))

    def stop_newest_load(self):
        load = self.loads.pop()
        load.stdin.close()
        assert load.wait(DEADLINE) == 0

    def stop_load(self):
        """Stops all clients, and waits until every call has completed."""
        while self.loads:
            self.stop_newest_load()
        assert not self.history.update().pending

    def wait_for_calls(self, kind, count):
        """Waits until `count` calls that have not begun yet have succeeded in every group."""
        history = self.history.update()
        goals = {group: history.completed[kind, group] + count
                 + sum(call[:2] == (kind, group) for call in history.pending.values()) for group in self.groups}
        self.wait(lambda: all(history.update().completed[kind, group] >= goal for group, goal in goals.items()),
                  f"{count} calls of {kind}")

    def wait_for_service(self, writes=10):
        self.wait_for_calls("append", writes)
        self.wait_for_calls("length", 1)

    def erase_rows(self, count):
        """Deletes the oldest rows of every group."""
        self.run_clients(*(self.client_command("erase", group=group, count=count) for group in self.groups))

    def run_clients(self, *commands: list[str]) -> None:
        clients = [spawn(words, stdout=subprocess.DEVNULL) for words in commands]
        self.wait(lambda: all(each.poll() is not None for each in clients), f"{commands[0][1]} to finish")
        assert all(each.returncode == 0 for each in clients), f"{commands[0][1]} has failed"

    def list_rows(self, group, **keys):
        """Returns the finished process of a client that has asked the group's leader for all rows.

        With `first` and `end`, the client instead lists the keys in that range whose values are intact."""
        return subprocess.run(self.client_command("list", group=group, **keys), text=True, capture_output=True,
                              timeout=4 * DEADLINE)

    def check_listing(self, group, listing, source, length_before):
        """Waits for the calls that the listing may include, and compares it with the history. Returns all rows."""
        in_flight = set(self.history.update().pending)
        self.wait(lambda: in_flight.isdisjoint(self.history.update().pending), "the calls in flight")
        self.history.check_rows(group, listing.rows, source, length_before)
        return listing.rows

    def listing_of(self, member: Member, group: int, **keys: int) -> Listing:
        """Makes the member the leader, and returns the result of list_rows()."""
        def listing_from_member():
            self.operate("--group", group, "transfer", member.id)
            listing = parse_listing(self.list_rows(group, **keys))
            return listing.members == {member.id} and listing
        return self.wait(listing_from_member, f"{member} to answer as the leader of group {group}")

    def check_state_of(self, member, group):
        """Makes the member the leader, and compares its rows with the history."""
        length_before = self.history.update().length[group]
        return self.check_listing(group, self.listing_of(member, group), member, length_before)

    def check_states(self):
        """Stops the load, and checks that every member has each acknowledged row exactly once."""
        self.stop_load()
        for group in self.groups:
            first, *others = (self.check_state_of(member, group) for member in self.nodes)
            assert all(rows == first for rows in others), f"the members of group {group} differ"
