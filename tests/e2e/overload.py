"""kvd and sqlited under more writes than they can execute: rejections, goodput, and the order of the replies."""

import asyncio
import http.client
import io
import json
import signal
import time
import urllib.request
from dataclasses import dataclass
from typing import Any

import transient
from sqlited import SqlCluster
from sqlited_rqlite import RQLITE, RqliteCluster
from support import DEADLINE, Cluster, NotRun, alone, encode, free_port, is_accepted, retry, run, tests_of, wait_until
from wires import PROXY, lay_wires

TOO_BUSY = "CLUSTERDOWN the leader is too busy to commit the write in time, try again"

# SQLite needs about 10 ms for this statement.
COSTLY_INSERT = ("INSERT INTO t WITH RECURSIVE n(k) AS (SELECT 1 UNION ALL SELECT k + 1 FROM n LIMIT 40000) "
                 "SELECT max(?) FROM n")


@dataclass(frozen=True)
class Response:
    number: int
    status: int
    headers: http.client.HTTPMessage
    body: dict[str, Any]
    received_at: float


class Writers:
    """Sends costly writes to one sqlited. Each write inserts its own number, and returns it."""

    def __init__(self, node: Any) -> None:
        retry(transient.IDEMPOTENT, node.request, "POST", "/db/execute", '["CREATE TABLE IF NOT EXISTS t(number)"]')
        self.port = node.client
        self.sent = 0
        self.responses: list[Response] = []

    async def pipeline(self, delay: float, length: int) -> None:
        await asyncio.sleep(delay)
        numbers = range(self.sent, self.sent + length)
        self.sent += length
        reader, writer = await asyncio.open_connection("127.0.0.1", self.port)
        for number in numbers:
            body = json.dumps([[COSTLY_INSERT, number], ["SELECT ?", number]]).encode()
            writer.write(b"POST /db/execute HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Type: application/json\r\n"
                         b"Content-Length: %d\r\n\r\n%s" % (len(body), body))
        for number in numbers:
            status = int((await reader.readline()).split()[1])
            headers = http.client.parse_headers(io.BytesIO(await reader.readuntil(b"\r\n\r\n")))
            content = json.loads(await reader.readexactly(int(headers["Content-Length"])))
            self.responses.append(Response(number, status, headers, content, time.monotonic()))
        writer.close()

    def offer(self, connections: int, seconds: float, length: int = 1) -> list[Response]:
        """Opens connections at a fixed rate, whatever the responses, and pipelines `length` writes on each."""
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
        writers = Writers(node)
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


def test_sqlited_forwards_rejections() -> None:
    """a follower relays the rejection of an overloaded leader, with its Retry-After"""
    with RqliteCluster(2, RQLITE + ["--request-ms", "500", "--inexact-functions", "refuse"]) as cluster:
        leader, writers = cluster.leader(), Writers(cluster.followers()[0])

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
                possible = {"OK": [each], TOO_BUSY: [0], "UNKNOWN outcome: timed out": [0, each]}[reply]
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


def test_kvd_write_window() -> None:
    """the time for which kvd leaves a write unread, because too many bytes are in progress, counts for its timeout"""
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
            full = last_index() + 5
            one.send(encode("SET", "large", "x" * 1_000_000) * 5 + encode("SET", "small", "x"))
            wait_until(lambda: last_index() == full, "five writes in the log")
            leader.pause()
            time.sleep(2.1)
            leader.process.send_signal(signal.SIGCONT)
            replies = [one.read() for _ in range(6)]
            assert replies == ["UNKNOWN outcome: timed out"] * 5 + [TOO_BUSY], replies


if __name__ == "__main__":
    run(tests_of(globals()), together=3)
