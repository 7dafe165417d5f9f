"""kvd and sqlited under more requests than they can execute: rejections, goodput, and the order of the replies."""

import asyncio
import contextlib
import http.client
import io
import json
import select
import signal
import time
import urllib.request
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

import transient
from sqlited import SqlCluster
from sqlited_rqlite import RQLITE, RqliteCluster
from support import (DEADLINE, Cluster, Connection, NotRun, alone, encode, free_port, is_accepted, retry, run, tests_of,
                     wait_until)
from wires import PROXY, lay_wires

TOO_BUSY = "CLUSTERDOWN the leader is too busy to commit the write in time, try again"
TIMED_OUT = "UNKNOWN outcome: timed out"
SMALL_WRITE = encode("SET", "small", "x")

# SQLite needs about 10 ms for this statement.
COSTLY_SELECT = "WITH RECURSIVE n(k) AS (SELECT 1 UNION ALL SELECT k + 1 FROM n LIMIT 40000) SELECT max(?) FROM n"
ENDLESS_SELECT = "WITH RECURSIVE n(k) AS (SELECT 1 UNION ALL SELECT k + 1 FROM n) SELECT max(k) FROM n"


@dataclass(frozen=True)
class Response:
    number: int
    status: int
    headers: http.client.HTTPMessage
    body: dict[str, Any]
    sent_at: float
    received_at: float


class Clients:
    """Sends requests to one sqlited. Each request passes its own number to a costly statement, and returns it."""

    def __init__(self, node: Any, path: str = "/db/execute", statement: str = "INSERT INTO t " + COSTLY_SELECT) -> None:
        retry(transient.IDEMPOTENT, node.request, "POST", "/db/execute", '["CREATE TABLE IF NOT EXISTS t(number)"]')
        self.port, self.path, self.statement = node.client, path, statement
        self.sent = 0
        self.responses: list[Response] = []

    async def pipeline(self, delay: float, length: int) -> None:
        await asyncio.sleep(delay)
        numbers = range(self.sent, self.sent + length)
        self.sent += length
        reader, writer = await asyncio.open_connection("127.0.0.1", self.port)
        sent_at = time.monotonic()
        for number in numbers:
            body = json.dumps([[self.statement, number], ["SELECT ?", number]]).encode()
            writer.write(b"POST %s HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Type: application/json\r\n"
                         b"Content-Length: %d\r\n\r\n%s" % (self.path.encode(), len(body), body))
        for number in numbers:
            status = int((await reader.readline()).split()[1])
            headers = http.client.parse_headers(io.BytesIO(await reader.readuntil(b"\r\n\r\n")))
            content = json.loads(await reader.readexactly(int(headers["Content-Length"])))
            self.responses.append(Response(number, status, headers, content, sent_at, time.monotonic()))
        writer.close()

    def offer(self, connections: int, seconds: float, length: int = 1) -> list[Response]:
        """Opens connections at a fixed rate, whatever the responses, and pipelines `length` requests on each."""
        async def run_all() -> None:
            each = (self.pipeline(seconds * index / connections, length) for index in range(connections))
            await asyncio.wait_for(asyncio.gather(*each), DEADLINE)
        before = len(self.responses)
        asyncio.run(run_all())
        return self.responses[before:]


def check_rejection(response: Response) -> None:
    assert response.body["error"].startswith("not executed: this node is overloaded"), response
    assert response.headers["Retry-After"] == "1", response


@alone
def test_sqlited_goodput() -> None:
    """at 2.5 times its capacity, sqlited answers in order, executes at 0.8 of its capacity, and rejects the rest"""
    with SqlCluster(1, ["--request-ms", 1000]) as cluster:
        node = cluster.leader()
        writers = Clients(node)
        query = '["SELECT number FROM t"]'

        # The capacity changes with the host's other work, so each round measures it again.
        def has_goodput() -> bool:
            retry(transient.ELECTION, node.request, "POST", "/db/query", query)  # The backlog has been applied.
            began = time.monotonic()
            if any(each.status != 200 for each in writers.offer(2, seconds=0, length=10)):
                return False
            capacity = 20 / (time.monotonic() - began)
            began = time.monotonic()
            responses = writers.offer(round(2.5 * capacity * 4 / 2), seconds=4, length=2)
            statuses = [each.status for each in responses if 2 <= each.received_at - began < 4]
            goodput = statuses.count(200) / 2
            print(f"capacity {capacity:.0f}/s, goodput {goodput:.0f}/s, {statuses.count(503)} rejected, "
                  f"{statuses.count(504)} unknown", flush=True)
            return goodput >= 0.8 * capacity and statuses.count(503) > statuses.count(504)
        wait_until(has_goodput, "a goodput of 0.8 of the capacity")

        retry(transient.ELECTION, node.request, "POST", "/db/query", query)
        executed = {number for number, in node.rows("SELECT number FROM t", "none")}
        for each in writers.responses:
            if each.status == 200:
                assert each.body["results"][1]["values"] == [[each.number]] and each.number in executed, each
            elif each.status != 504:
                check_rejection(each)
                assert each.status == 503 and each.number not in executed, each
        assert node.raft()["rejected_commands"] > 0


@alone
def test_sqlited_query_goodput() -> None:
    """at 2.5 times its capacity for queries, sqlited serves 0.8 of it, rejects the rest at once, and recovers"""
    with SqlCluster(1, ["--request-ms", 1000]) as cluster:
        node = cluster.leader()
        readers = Clients(node, "/db/query", COSTLY_SELECT)

        # The capacity changes with the host's other work, so each round measures it again.
        def has_goodput() -> bool:
            began = time.monotonic()
            if any(each.status != 200 for each in readers.offer(8, seconds=0, length=8)):
                return False
            capacity = 64 / (time.monotonic() - began)
            began = time.monotonic()
            responses = readers.offer(round(2.5 * capacity * 4), seconds=4)
            steady = [each for each in responses if 2 <= each.received_at - began < 4]
            goodput = sum(each.status == 200 for each in steady) / 2
            prompt = sum(each.status == 503 and each.received_at - each.sent_at < 0.25 for each in steady)
            slow = sum(each.status != 200 for each in steady) - prompt
            print(f"capacity {capacity:.0f}/s, goodput {goodput:.0f}/s, {prompt} rejected at once, {slow} failed later",
                  flush=True)
            has_recovered = all(each.status == 200 for each in readers.offer(round(0.4 * capacity), seconds=1))
            return goodput >= 0.8 * capacity and prompt > 10 * slow and has_recovered
        wait_until(has_goodput, "a goodput of 0.8 of the capacity")

        rejected = [each for each in readers.responses if each.status not in (200, 504)]
        for each in rejected:
            check_rejection(each)
        assert node.raft()["rejected_queries"] == len(rejected)
        assert f"\nsqlited_rejected_queries_total {len(rejected)}\n" in node.http("GET", "/metrics")[2].decode()


def start_endless_queries(node: Any, count: int) -> list[http.client.HTTPConnection]:
    connections = [http.client.HTTPConnection("127.0.0.1", node.client) for _ in range(count)]
    for each in connections:
        each.request("POST", "/db/query?level=none", json.dumps([ENDLESS_SELECT]))
    node.raft()  # The server has read the queries when it answers a later connection.
    return connections


def test_sqlited_long_query() -> None:
    """queries do not wait behind a long query while another reader thread is idle"""
    with SqlCluster(1) as cluster:
        node = cluster.leader()
        connection, = start_endless_queries(node, 1)
        for number in range(8):
            assert node.rows(f"SELECT {number}") == [[number]]
        assert not select.select([connection.sock], [], [], 0)[0]


def test_sqlited_query_that_cannot_start() -> None:
    """sqlited rejects a query that has spent most of its timeout waiting for a reader thread"""
    with SqlCluster(1, ["--request-ms", 1000]) as cluster:
        node = cluster.leader()

        def is_fifth_rejected() -> bool:  # On a busy host, the fifth query may arrive much later than the first.
            return sorted(each.getresponse().status for each in start_endless_queries(node, 5)) == [503] + [504] * 4
        wait_until(is_fifth_rejected, "a rejection")


def test_sqlited_forwards_rejections() -> None:
    """a follower relays the rejection of an overloaded leader, with its Retry-After"""
    with RqliteCluster(2, RQLITE + ["--request-ms", "500", "--inexact-functions", "refuse"]) as cluster:
        leader, writers = cluster.leader(), Clients(cluster.followers()[0])

        def relayed_rejections() -> list[Response]:
            return [each for each in writers.offer(50, 0.3) if each.status == 503 and "Retry-After" in each.headers]
        for each in wait_until(relayed_rejections, "a rejection"):
            check_rejection(each)
            assert each.headers["Sqlited-Answered-By"] == str(leader.id), each


def test_kvd_pipeline() -> None:
    """kvd's replies keep their order when a rejection completes before the earlier writes of its pipeline"""
    if not PROXY:
        raise NotRun("kvd_proxy is not built with sanitizers")
    cluster = Cluster(2, ["--request-ms", 2000], start=False)
    wires = lay_wires(cluster, 1)
    with cluster:
        cluster.start()
        leader = cluster.leader()
        wires.rule("*", "*", "slow", 500_000)
        replies: dict[int, str] = {}  # The key is the length of a value, which is also its name.

        def rejection_overtakes() -> bool:
            lengths = range(20_000 + len(replies), 20_080 + len(replies))
            one.send(b"".join(encode("SET", each, "x" * each) + encode("STRLEN", each) for each in lengths))
            for each in lengths:
                reply = replies[each] = one.read()
                possible = {"OK": [each], TOO_BUSY: [0], TIMED_OUT: [0, each]}[reply]
                length = one.read()
                assert not is_accepted(length, transient.EXPIRED) or length in possible, (each, reply, length)
            return any(replies[each - 1] != TOO_BUSY and replies[each] == TOO_BUSY for each in lengths[1:])
        with leader.connect() as one:
            wait_until(rejection_overtakes, "a rejection behind an admitted write")

        wires.heal()
        retry(transient.IDEMPOTENT, leader.ask, "SET", "last", "write")
        for key, reply in replies.items():
            if reply in ("OK", TOO_BUSY):
                assert retry(transient.ELECTION, leader.ask, "EXISTS", key) == (reply == "OK"), (key, reply)
        assert leader.raft()["rejected_commands"] > 0


@contextlib.contextmanager
def stalled_write_window(pipelined: bytes) -> Iterator[tuple[Any, Connection]]:
    """Fills kvd's write window with six writes, which `pipelined` follows. Pauses all nodes beyond their timeout."""
    cluster = Cluster(3, ["--request-ms", 2000], start=False)
    ports = {node: free_port() for node in cluster.nodes}
    for node, port in ports.items():
        node.options += ["--metrics", f"127.0.0.1:{port}"]
    with cluster:
        cluster.start_at_level_1()  # At this level, no clock entries are written between the commands.
        leader = cluster.leader()

        def last_index() -> int:  # The client port does not answer while the window is full.
            with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(
                    f"http://127.0.0.1:{ports[leader]}/metrics") as page:
                return next(int(line.split()[-1]) for line in page if line.startswith(b"raftkit_last_index{"))

        for follower in cluster.followers():
            follower.pause()
        with leader.connect() as one:
            full = last_index() + 6
            # The small write shows the leader a stall. It could not tell a large first write from a slow link.
            one.send(SMALL_WRITE + encode("SET", "large", "x" * 1_000_000) * 5 + pipelined)
            wait_until(lambda: last_index() == full, "six writes in the log")
            leader.pause()
            time.sleep(2.1)
            yield leader, one


def test_kvd_write_window() -> None:
    """the time for which kvd leaves a write unread, because too many bytes are in progress, counts for its timeout"""
    with stalled_write_window(SMALL_WRITE) as (leader, one):
        leader.process.send_signal(signal.SIGCONT)
        replies = [one.read() for _ in range(7)]
        assert replies == [TIMED_OUT] * 6 + [TOO_BUSY], replies


def test_kvd_idle_during_stall() -> None:
    """a write that arrives at the end of a stall gets its whole timeout"""
    with stalled_write_window(b"") as (leader, one):
        sent_at = time.monotonic()
        one.send(SMALL_WRITE)
        leader.process.send_signal(signal.SIGCONT)
        replies = [one.read() for _ in range(7)]
        assert replies == [TIMED_OUT] * 7 and time.monotonic() - sent_at >= 2, replies


def test_kvd_incomplete_input_during_stall() -> None:
    """a write gets its whole timeout although the empty line before it has waited through a stall"""
    with stalled_write_window(b"\r\n") as (leader, one):
        leader.process.send_signal(signal.SIGCONT)
        assert [one.read() for _ in range(6)] == [TIMED_OUT] * 6
        sent_at = time.monotonic()
        one.send(SMALL_WRITE)
        reply = one.read()
        assert reply == TIMED_OUT and time.monotonic() - sent_at >= 2, reply


if __name__ == "__main__":
    run(tests_of(globals()), together=3)
