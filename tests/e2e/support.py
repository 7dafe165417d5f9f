"""What the end-to-end tests share: a cluster of kvd processes, a connection that speaks the Redis
protocol byte by byte, and a runner. Only processes that were begun here are ever ended."""

import atexit
import contextlib
import glob
import multiprocessing.pool
import os
import random
import select
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
import traceback

import transient
from ports import Ports

KVD = os.environ["KVD"]
KVLOAD = os.environ["KVLOAD"]
FAULTS = os.environ.get("KVD_FAULTS_LIBRARY", "")
HERE = os.path.dirname(os.path.abspath(__file__))
SLOW = float(os.environ.get("KVD_SLOWNESS", "1"))  # sanitizers make everything take longer

# Seconds that any single wait may take. The limit only detects a hang, so no test should come near it.
DEADLINE = 120 * SLOW
socket.setdefaulttimeout(DEADLINE)

# Election timeouts. README.md explains how to choose one.
NEVER = "500000-600000"  # Longer than DEADLINE: the test proves that no timeout is needed.
HELD = "8000-10000"  # The test relies on the leader staying the same.
TIMED = "2000-2500"  # The test relies on the leader, but also waits for a timeout to expire.
SHORT = "500-1000"  # The test tolerates a change of leader at any moment.

# Every node gets these options unless its test sets them. With the server's own segment size, each node would begin
# by writing 128 MiB of zeros, which stalls the fsyncs of all other tests.
DEFAULT_OPTIONS = {"--segment-bytes": "1048576", "--request-ms": "30000"}


class Case:
    """The processes, directories and ports of one running test."""

    def __init__(self, name):
        self.name, self.thread = name, threading.get_ident()
        self.children, self.groups, self.folders, self.ports = [], [], [], Ports()
        self.seed = None

    def describe(self):
        """Returns the end of every log in the test's directories, and how to run the test again."""
        lines, size = [], int(os.environ.get("KVD_LOG_BYTES", "4000"))
        for path in (path for top in self.folders for path in sorted(glob.glob(top + "/*log*"))):
            if os.path.basename(path).startswith("wal-"):
                continue
            with contextlib.suppress(OSError), open(path, "rb") as log:
                lines += ["--- " + path, log.read()[-size:].decode("utf-8", "replace").rstrip()]
        seed = "" if self.seed is None else " KVD_SEED=%d" % self.seed
        return "\n".join(lines + ["--- to run this case again, set KVD_ONLY=%s%s" % (self.name, seed)])

    def report_hang(self, reason):
        frame = sys._current_frames().get(self.thread)
        stack = "".join(traceback.format_stack(frame)) if frame else ""
        print_line("%s: %s\n%s%s" % (reason, self.name, stack, self.describe()))

    def clean_up(self):
        for child in self.groups:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(child.pid, signal.SIGKILL)
        for child in self.children:
            child.kill()
            child.wait()
        for path in self.folders:
            shutil.rmtree(path, ignore_errors=True)
        self.ports.release()


_running = {}  # The case of each thread that runs a test.
_outside_tests = Case("")  # Owns what is created at import time or in a test's helper threads.


def _current_case():
    return _running.get(threading.get_ident(), _outside_tests)


def _clean_up():
    for case in [*_running.values(), _outside_tests]:
        case.clean_up()


def _on_sigterm(*_):
    for case in list(_running.values()):
        case.report_hang("SIGTERM while running")
    os.dup2(os.open(os.devnull, os.O_WRONLY), 1)  # Tests in other threads would report their killed servers.
    _clean_up()
    os._exit(143)


atexit.register(_clean_up)
signal.signal(signal.SIGTERM, _on_sigterm)


def print_line(text):
    """Prints with a single write, so that the output of concurrent tests does not interleave."""
    sys.stdout.write(text + "\n")
    sys.stdout.flush()


def spawn(words, **options):
    child = subprocess.Popen(words, **options)
    _current_case().children.append(child)
    if options.get("start_new_session"):
        _current_case().groups.append(child)
    return child


def folder():
    """Returns a temporary directory. If the test fails, its files with "log" in their name are printed."""
    made = tempfile.mkdtemp(prefix="kvd-e2e-")
    _current_case().folders.append(made)
    return made


def free_port():
    return _current_case().ports.take()


def port_block():
    return _current_case().ports.take_block()


def case_seed(default=None):
    """Returns KVD_SEED, or else `default`, or else a random seed. If the test fails, the seed is printed."""
    seed = int(os.environ.get("KVD_SEED", random.randrange(1 << 24) if default is None else default))
    _current_case().seed = seed
    return seed


def wait_until(condition, what="the condition", seconds=DEADLINE):
    """Polls `condition` and returns its first true value.

    A connection that the server closes counts as false, because a former leader closes its clients' connections."""
    limit, pause = time.monotonic() + seconds, 0.005
    while True:
        try:
            value = condition()
            if value:
                return value
        except (Closed, ConnectionResetError, BrokenPipeError) as why:
            value = why
        if time.monotonic() > limit:
            raise AssertionError("waited %d s in vain for %s; last result: %r" % (seconds, what, value))
        time.sleep(pause)
        pause = min(pause * 1.5, 0.1)


class Status(str):
    """A simple string: +OK"""


class Error(str):
    """An error reply: -ERR ..."""


class Closed(Exception):
    pass


def http_reply(status, body):
    """Converts an HTTP response for `retry` and `is_accepted`: the status 200 becomes "OK", and any other an Error."""
    return "OK" if status == 200 else Error("%d %s" % (status, os.fsdecode(body)))


def is_accepted(reply, allowed):
    """Returns False if `reply` is one of the `allowed` errors of transient.py. Any other error fails the test."""
    assert not isinstance(reply, Error) or any(text in reply for text in allowed), "unexpected error: " + reply
    return not isinstance(reply, Error)


def retry(allowed, ask, *words, final=()):
    """Repeats `ask(*words)` while it returns an `allowed` error, and returns the first other reply.

    If that reply is an error, it fails the test unless it contains one of the texts in `final`."""
    reply = None

    def is_final():
        nonlocal reply
        reply = ask(*words)
        return isinstance(reply, Error) and any(text in reply for text in final) or is_accepted(reply, allowed)
    try:
        wait_until(is_final, "a final reply")
    except AssertionError as why:
        raise AssertionError("%s (request: %.100r, last reply: %r)" % (why, words, reply)) from why
    return reply


def retry_until_rejected(text, allowed, ask, *words):
    """Repeats `ask(*words)` while it returns an `allowed` error, until it returns an error that contains `text`."""
    reply = retry(allowed, ask, *words, final=[text])
    assert isinstance(reply, Error), "%r returned %r instead of the error %r" % (words, reply, text)


def encode(*words):
    made = [b"*%d\r\n" % len(words)]
    for word in words:
        if not isinstance(word, bytes):
            word = str(word).encode()
        made.append(b"$%d\r\n%s\r\n" % (len(word), word))
    return b"".join(made)


def parse(data, at=0):
    """(value, position behind it); None when there is not enough data yet."""
    end = data.find(b"\r\n", at)
    if end < 0:
        return None
    kind, line, behind = data[at:at + 1], data[at + 1:end], end + 2
    if kind == b"+":
        return Status(line.decode()), behind
    if kind == b"-":
        return Error(line.decode("utf-8", "replace")), behind
    if kind == b":":
        return int(line), behind
    if kind == b"_":
        return None, behind
    if kind in b"$=":
        length = int(line)
        if length < 0:
            return None, behind
        if len(data) < behind + length + 2:
            return None
        assert data[behind + length:behind + length + 2] == b"\r\n", "a bulk string of another length"
        return bytes(data[behind:behind + length]), behind + length + 2
    if kind in b"*~%":
        count = int(line)
        if count < 0:
            return None, behind
        items = []
        for _ in range(count * (2 if kind == b"%" else 1)):
            item = parse(data, behind)
            if item is None:
                return None
            items.append(item[0])
            behind = item[1]
        return (dict(zip(items[::2], items[1::2])) if kind == b"%" else items), behind
    raise AssertionError("not a reply: %r" % bytes(data[at:at + 80]))


class Connection:
    def __init__(self, port, timeout=None):
        self.socket = socket.create_connection(("127.0.0.1", port), timeout * SLOW if timeout else DEADLINE)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.data = bytearray()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def close(self):
        self.socket.close()

    def send(self, raw):
        self.socket.sendall(raw)

    def fill(self):
        try:
            got = self.socket.recv(1 << 20)
        except ConnectionError:
            raise Closed()
        if not got:
            raise Closed()
        self.data += got

    def read(self):
        return self.read_both()[0]

    def read_raw(self):
        return self.read_both()[1]

    def read_both(self):
        """The next reply as a value and as the bytes that it came as."""
        while True:
            got = parse(self.data)
            if got is not None:
                raw = bytes(self.data[:got[1]])
                del self.data[:got[1]]
                return got[0], raw
            self.fill()

    def ask(self, *words):
        self.send(encode(*words))
        return self.read()

    def ask_raw(self, *words):
        self.send(encode(*words))
        return self.read_raw()

    def closed_by_peer(self):
        """Reads what is left; true when the connection ends."""
        try:
            while True:
                self.fill()
        except Closed:
            return True
        except socket.timeout:
            return False


    def closed_by_now(self, seconds=0.1):
        """Whether the other side ended it while nothing was asked."""
        if not select.select([self.socket], [], [], seconds)[0]:
            return False
        try:
            return self.socket.recv(1, socket.MSG_PEEK) == b""
        except ConnectionError:
            return True


class Node:
    program = KVD
    default_options = DEFAULT_OPTIONS

    def __init__(self, cluster, number):
        self.cluster, self.id = cluster, number
        self.peer, self.client = free_port(), free_port()
        self.data = os.path.join(cluster.folder, "data-%d" % number)
        self.log = os.path.join(cluster.folder, "%d.log" % number)
        self.election = cluster.election
        self.options = []  # those that the other nodes don't share
        self.process = None

    def address_of(self, other):
        """Where this node finds the other one: the real port, unless there is a proxy in between."""
        return "127.0.0.1:%d" % other.peer

    def words(self, *more):
        peers = ",".join("%d=%s" % (n.id, self.address_of(n)) for n in self.cluster.nodes)
        clients = ",".join("%d=127.0.0.1:%d" % (n.id, n.client) for n in self.cluster.nodes)
        words = [self.program, "--id", str(self.id), "--cluster", peers, "--client",
                 "127.0.0.1:%d" % self.client, "--data", self.data]
        if len(self.cluster.nodes) > 1:
            words += ["--client-peers", clients]
        given = self.cluster.options + self.options + list(more)
        defaults = dict(self.default_options)
        if self.election in (HELD, NEVER):
            defaults["--heartbeat-ms"] = "100"
        words += [word for pair in defaults.items() if pair[0] not in given for word in pair]
        return words + ["--election-ms", self.election] + given

    def start(self, *more, wait=True, override=None, **options):
        """`override` maps options to other values, for this start only. Options that the node lacks are ignored."""
        words = list(self.words(*more))
        for name, value in (override or {}).items():
            if name in words:
                words[words.index(name) + 1] = value
        mark = os.path.getsize(self.log) if os.path.exists(self.log) else 0
        with open(self.log, "ab") as log:
            self.process = spawn(words, stderr=log, stdout=log, **options)
        if wait:
            wait_until(lambda: b"ready id=" in self.log_bytes()[mark:] or self.dead(), "node %d to be ready" % self.id)
            assert not self.dead(), "node %d ended: %s" % (self.id, self.log_text()[-600:])
        return self

    def dead(self):
        return self.process is None or self.process.poll() is not None

    def log_bytes(self):
        with open(self.log, "rb") as log:
            return log.read()

    def log_text(self):
        return self.log_bytes().decode("utf-8", "replace")

    def memory(self, field="VmRSS"):
        """Megabytes of the process that are in memory, or their peak if the field is "VmHWM"."""
        with open("/proc/%d/status" % self.process.pid) as file:
            return next(int(line.split()[1]) for line in file if line.startswith(field)) // 1024

    def cpu_seconds(self):
        with open("/proc/%d/stat" % self.process.pid) as file:
            return sum(int(each) for each in file.read().split(")")[1].split()[11:13]) / os.sysconf("SC_CLK_TCK")

    def kill(self):
        self.process.kill()
        self.process.wait()

    def stop(self):
        """SIGTERM; the exit code."""
        self.process.terminate()
        return self.process.wait(DEADLINE)

    def pause(self):
        """Sends SIGSTOP and waits until it has taken effect: until then the node can still answer."""
        self.process.send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, self.process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)

    def handles_sigterm(self):
        """Whether the process has installed its signal handler yet."""
        with open("/proc/%d/status" % self.process.pid) as file:
            caught = next(text.split()[1] for text in file if text.startswith("SigCgt"))
        return int(caught, 16) >> (signal.SIGTERM - 1) & 1

    def wait_for_log(self, text):
        wait_until(lambda: text in self.log_text(), "%r in the log of node %d" % (text, self.id))

    def connect(self, timeout=None):
        return Connection(self.client, timeout)

    def ask(self, *words):
        with self.connect() as one:
            return one.ask(*words)

    def serves(self):
        return is_accepted(self.ask("GET", "is it serving?"),
                           transient.ELECTION + transient.NOT_MEMBER + transient.STOPPING)

    def transfer_to(self, other):
        is_accepted(self.ask("RAFT", "TRANSFER", other.id), transient.TRANSFER)

    def reachable_members(self):
        return {int(line.split()[0]) for line in self.ask("RAFT", "MEMBERS") if not line.endswith(b" silent")}

    def loads(self):
        return info(self, "persistence")["loading"] == "1"

    def raft(self):
        """The # Raft section of INFO: numbers as numbers."""
        text = self.ask("INFO", "raft").decode()
        lines = [line for line in text.split("\r\n") if line]
        assert lines[0] == "# Raft", lines
        made = {}
        for line in lines[1:]:
            name, value = line.split(":", 1)
            made[name] = int(value) if value.isdigit() and name != "members" else value
        assert made["snapshot_index"] <= made["applied_index"] <= made["commit_index"], made
        assert made["first_log_index"] <= made["snapshot_index"] + 1 or made["applied_index"] == 0, made
        return made


class Cluster:
    node_type = Node

    def __init__(self, count=3, options=(), election=HELD, start=True):
        self.folder = folder()
        self.options = [str(each) for each in options]
        self.election = election
        self.written = {}  # the keys and values of all acknowledged writes of write()
        self.nodes = []
        self.nodes = [self.node_type(self, k + 1) for k in range(count)]
        if start:
            try:
                self.start()
            except BaseException:
                self.__exit__(AssertionError)
                raise

    def __enter__(self):
        return self

    def __exit__(self, kind, *_):
        if kind is not None and self.nodes:
            print_line("--- exit codes in %s (None: running): %s" % (
                self.folder, {node.id: node.process.poll() for node in self.nodes if node.process}))
        for node in self.nodes:
            if node.process is not None and not node.dead():
                node.kill()

    def start(self, *more, **options):
        """Starts all nodes and waits for a leader.

        A new cluster does not wait for a long election timeout: its first node starts with a short one, wins,
        transfers leadership to the second node, and restarts with the cluster's timeout."""
        first, *others = self.nodes
        is_new = not os.path.exists(first.data)
        quick = others and self.election in (TIMED, HELD, NEVER) and is_new
        override = {"--election-ms": "500-550", "--heartbeat-ms": "100"} if quick else None
        first.start(*more, wait=False, override=override, **options)
        for node in others:
            node.start(*more, wait=False, **options)
        if quick:
            self.make_leader(others[0])
            if all(node.program == self.node_type.program for node in self.nodes):
                self.wait_for_agreement()
            self.caught_up(first)
            first.kill()
            first.start(*more, **options)
        self.leader()
        if is_new and not others and first.program == KVD:
            self.wait_for_agreement()
        if quick:
            self.wait_until_connected()
            for node in self.nodes:
                self.caught_up(node)

    def start_at_level_1(self):
        """Starts a new cluster that stays at feature level 1, like an upgraded one.

        A cluster counts as new until its leader restarts with a command in its log. The last node is offline until
        then, which prevents a raise."""
        for node in self.nodes:
            node.start(override={"--election-ms": NEVER})
        for node in self.nodes:
            wait_until(lambda: node.raft()["history_id"] != "none", "node %d to become a founder" % node.id)
        if any(node.raft()["term"] for node in self.nodes):
            # An early leader passes its history even to a node that cannot vote until it hears from the last node.
            for node in self.nodes:
                node.kill()
                shutil.rmtree(node.data)
            return self.start_at_level_1()
        for node in self.nodes:
            assert node.stop() == 0
        for node in self.nodes[:-1]:
            node.start()
        assert retry(transient.IDEMPOTENT, self.ask_leader, "DEL", "no such key") == 0
        for node in self.nodes[:-1]:
            node.kill()
        self.start()
        assert self.leader().raft()["level"] == 1

    def wait_for_agreement(self):
        """Waits until a new cluster has raised its feature level, and has applied the entries that this adds."""
        def agreed():
            seen = self.leader().raft()
            return seen["level"] == 2 and seen["applied_index"] == seen["last_log_index"]
        wait_until(agreed, "feature level 2")

    def wait_until_connected(self):
        """Waits until every running node reports all the others as reachable."""
        ids = {node.id for node in self.alive()}
        for node in self.alive():
            wait_until(lambda: ids <= node.reachable_members(), "node %d to reach all members" % node.id)

    def alive(self):
        return [node for node in self.nodes if not node.dead()]

    def leader(self, seconds=DEADLINE):
        """The node that leads, serves, and whom all that run follow."""
        def found():
            try:
                seen = {node.id: node.raft() for node in self.alive()}
            except (OSError, Closed):
                return None
            named = {one["leader_id"] for one in seen.values()}
            if len(named) != 1 or 0 in named:
                return None
            one = named.pop()
            if one not in seen or seen[one]["role"] != "leader":
                return None
            node = self.nodes[one - 1]
            return node if node.serves() else None
        return wait_until(found, "a leader", seconds)

    def ask_leader(self, *words):
        return self.leader().ask(*words)

    def make_leader(self, node):
        def leads():
            now = self.leader()
            if now is not node:
                now.transfer_to(node)
            return now is node
        wait_until(leads, what="node %d to lead" % node.id)

    def followers(self):
        lead = self.leader()
        return [node for node in self.alive() if node is not lead]

    def addresses(self):
        return ",".join("127.0.0.1:%d" % node.client for node in self.nodes)

    def write(self, count, prefix="k", size=20):
        """`count` pipelined SETs on the leader."""
        with self.leader().connect() as one:
            for begin in range(0, count, 200):
                some = range(begin, min(begin + 200, count))
                batch = {"%s%d" % (prefix, k): b"v%d" % k + b"x" * size for k in some}
                one.send(b"".join(encode("SET", key, value) for key, value in batch.items()))
                for _ in some:
                    assert one.read() == "OK"
                self.written.update(batch)

    def read(self, key):
        """Returns the value of an existing key, from whichever node is the leader when the read is answered."""
        return retry(transient.ELECTION, self.ask_leader, "GET", key)

    def caught_up(self, node):
        goal = self.leader().raft()["commit_index"]
        # Up to 0.2, the index of a snapshot counts as applied while its state is still being loaded.
        wait_until(lambda: node.raft()["applied_index"] >= goal and not node.loads(),
                   "node %d to apply %d" % (node.id, goal))

    def wait_for_commits(self, count):
        """Waits until `count` more entries are committed. Another thread or process must be writing."""
        leader = self.leader()
        goal = leader.raft()["commit_index"] + count
        wait_until(lambda: leader.raft()["commit_index"] >= goal, "%d more entries" % count)

    def seconds_until_campaign(self):
        """Kills the leader. Returns an upper bound of the time from its last message to the first campaign."""
        leader, followers = self.leader(), self.followers()
        begun = time.monotonic()
        assert leader.ask("SET", "last write", "v") == "OK"
        for node in followers:
            self.caught_up(node)
        leader.kill()
        wait_until(lambda: any(node.raft()["role"] != "follower" for node in followers), "a campaign")
        return time.monotonic() - begun

    def verify(self, book="book"):
        done = subprocess.run([KVLOAD, "--nodes", self.addresses(), "--clients", "8", "--verify",
                               os.path.join(self.folder, book)],
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                              timeout=3 * DEADLINE)
        assert done.returncode == 0, done.stdout
        return done.stdout


class Load:
    """Runs kvload for the duration of a `with` block, in rounds of a fixed number of writes. Every round must succeed.

    By default kvload writes new keys and records them for `Cluster.verify`. `words` replaces those options."""

    def __init__(self, cluster, *words, clients=4):
        self.command = [KVLOAD, "--nodes", cluster.addresses(), "--clients", str(clients), "--keys", "500",
                        "--patience", "%d" % DEADLINE]
        self.command += words or ["--acknowledged", os.path.join(cluster.folder, "book")]
        self.outputs, self.failed = [], False
        self.log = os.path.join(cluster.folder, "kvload.log")
        self.case, self.over = _current_case(), threading.Event()
        self.thread = threading.Thread(target=self.run_rounds, daemon=True)

    def run_rounds(self):
        while not self.failed and not (self.outputs and self.over.is_set()):
            process = subprocess.Popen(self.command + ["--prefix", "load%d" % len(self.outputs)],
                                       stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
            self.case.children.append(process)
            self.outputs.append(process.communicate()[0])
            self.failed = process.returncode != 0
            with contextlib.suppress(FileNotFoundError), open(self.log, "a") as log:
                log.write(self.outputs[-1])

    def acknowledged(self):
        return sum(int(line.split()[0]) for text in self.outputs for line in text.splitlines()
                   if " keys acknowledged" in line)

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, kind, *_):
        self.over.set()
        if kind is None:
            self.thread.join(DEADLINE)
            assert not self.thread.is_alive() and not self.failed, self.outputs[-1:]


def info(node, *sections):
    """INFO as a dictionary, its first word for each name as client libraries take it."""
    made = {}
    for line in node.ask("INFO", *sections).decode().split("\r\n"):
        name, colon, value = line.partition(":")
        if colon:
            made.setdefault(name, value)
    return made


def take_in(node, by):
    """The node begins on an empty directory, and votes in the cluster that `by` leads."""
    shutil.rmtree(node.data, ignore_errors=True)
    cluster_id = by.ask("INFO", "cluster").decode().split("cluster_id:")[1].split()[0]
    node.start("--join", cluster_id)
    assert by.ask("RAFT", "ADD", node.id, "127.0.0.1:%d" % node.peer) == "OK"
    assert retry(transient.PROMOTION, by.ask, "RAFT", "PROMOTE", node.id) == "OK"


def hide_client_address(node):
    """Makes a node that has not started yet announce no client address, as a node of release 0.2 does.

    Its peer address becomes a wildcard, so other hosts might be members, and they could not use its loopback port."""
    node.address_of = lambda other: "%s:%d" % ("0.0.0.0" if other is node else "127.0.0.1", other.peer)
    node.options += ["--listen", "127.0.0.1:%d" % node.peer]


def omit_client_peers(node):
    """Removes --client-peers from the node's options."""
    words = node.words()
    at = words.index("--client-peers")
    node.words = lambda *more: words[:at] + words[at + 2:] + list(more)


class NotRun(Exception):
    pass


def alone(test):
    test.alone = True
    return test


def run_one(test):
    """Whether it passed; None if it was not run."""
    begun = time.monotonic()
    case = _running[threading.get_ident()] = Case(test.__name__)
    # ctest ends a suite with SIGKILL at its timeout, so a hang has to be reported before that.
    print_line("start            " + test.__name__)
    watchdog = threading.Timer(1.5 * DEADLINE, case.report_hang, ["still running after %d s" % (1.5 * DEADLINE)])
    watchdog.daemon = True
    watchdog.start()
    try:
        test()
        print_line("ok      %5.1f s  %s (%s)" % (time.monotonic() - begun, test.__doc__, test.__name__))
        return True
    except NotRun as why:
        print_line("not run          %s: %s" % (test.__doc__, why))
        return None
    except Exception as why:
        places = ["%s:%d" % (os.path.basename(each.filename), each.lineno)
                  for each in traceback.extract_tb(why.__traceback__)[1:]]
        print_line("FAILED  %5.1f s  %s (%s)\n%s%s" % (
            time.monotonic() - begun, test.__doc__, test.__name__, traceback.format_exc(), case.describe()))
        # One line, which tests/run.sh repeats at its end.
        print_line("failed: %s at %s: %.400r" % (test.__name__, " ".join(places), why))
        return False
    finally:
        watchdog.cancel()
        case.clean_up()
        del _running[threading.get_ident()]


def run(tests, together=1):
    """Each test is a function whose doc string says what must hold. KVD_ONLY picks some by name.
    `together` is for tests that mostly wait: so many run at a time, after those that are @alone."""
    tests = [test for test in tests if os.environ.get("KVD_ONLY", "") in test.__name__]
    first = [test for test in tests if together == 1 or hasattr(test, "alone")]
    outcomes = [run_one(test) for test in first]
    if len(first) < len(tests):
        with multiprocessing.pool.ThreadPool(together) as threads:
            outcomes += threads.map(run_one, [test for test in tests if test not in first], 1)
    passed, failed = outcomes.count(True), outcomes.count(False)
    print("%d passed, %d failed" % (passed, failed), flush=True)
    sys.exit(1 if failed or not passed else 0)


def tests_of(names):
    return [value for name, value in list(names.items()) if name.startswith("test_")]
