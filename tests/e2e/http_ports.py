"""The HTTP rules that kvd's client port, sqlited's client port and the --metrics port share."""

import contextlib
import http.client
import os
import socket
import time

from protection import basic, new_user, write
from sqlited import SqlCluster
from support import DEADLINE, Cluster, folder, free_port, run, tests_of, wait_until

HOST = b"Host: 127.0.0.1\r\n"
READY = b"GET /readyz HTTP/1.1\r\n" + HOST + b"\r\n"
EXECUTE = b"POST /db/execute HTTP/1.1\r\n" + HOST
BACKUP = b" /db/backup HTTP/1.1\r\n" + HOST + b"\r\n"
LARGE_TABLE = ("CREATE TABLE t(a)", "INSERT INTO t VALUES(zeroblob(16000000))")  # larger than the socket buffers


class Client(contextlib.AbstractContextManager):
    """Sends raw bytes, and reads the responses without tolerating stray bytes between them."""

    def __init__(self, port):
        self.socket = socket.create_connection(("127.0.0.1", port), DEADLINE)
        self.input = self.socket.makefile("rb")
        self.send = self.socket.sendall

    def __exit__(self, *_):
        self.input.close()
        self.socket.close()

    def read_head(self):
        line = self.input.readline()
        assert line.startswith(b"HTTP/1.1 "), line
        return int(line.split()[1]), http.client.parse_headers(self.input)

    def read_response(self):
        status, headers = self.read_head()
        return status, headers, self.input.read(int(headers["Content-Length"]))

    def read_last_response(self):
        status, headers, body = self.read_response()
        assert headers["Connection"] == "close" and self.input.read() == b"", headers
        return status, body

    def is_held_by_server(self):
        """Asks the kernel, because the client would learn of a close only by reading."""
        ends = [":%04X" % address[1] for address in (self.socket.getpeername(), self.socket.getsockname())]
        with open("/proc/net/tcp") as table:
            rows = [line.split() for line in table]
        return any([row[1][-5:], row[2][-5:]] == ends and row[9] != "0" for row in rows)  # Column 9 is the inode.


def every_port():
    """Yields the client ports of both servers, and a --metrics port."""
    metrics = free_port()
    with Cluster(1, options=["--metrics", "127.0.0.1:%d" % metrics]) as keys, SqlCluster(1) as tables:
        yield from (keys.leader().client, metrics, tables.leader().client)


def test_probes():
    """every port answers HEAD, URL parameters, absolute URLs, pipelines and wrong methods alike"""
    for port in every_port():
        with Client(port) as client:
            client.send(b"".join(line + b" HTTP/1.1\r\n" + HOST + b"\r\n" for line in (
                b"HEAD /readyz", b"GET /readyz?from=balancer", b"GET http://127.0.0.1/metrics?x=1", b"DELETE /readyz",
                b"HEAD /missing")))
            status, headers = client.read_head()
            assert status == 200 and headers["Date"].endswith(" GMT"), (status, headers)
            status, _, body = client.read_response()
            assert status == 200 and len(body) == int(headers["Content-Length"]), (status, body)
            assert b"raftkit_term" in client.read_response()[2]
            status, headers, _ = client.read_response()
            assert (status, headers["Allow"]) == (405, "GET, HEAD")
            assert client.read_head()[0] == 404
            client.send(b"GET /readyz HTTP/1.0\r\n\r\n")
            assert client.read_last_response()[0] == 200


def test_costly_pipeline():
    """every port spreads a pipeline of costly requests over several event-loop iterations, and answers them all"""
    count = 1400  # A server receives so many requests in one read.

    def responds_before_finishing(client):
        start = time.monotonic()
        client.send((b"HEAD /metrics HTTP/1.1\r\n" + HOST + b"\r\n") * count)
        assert client.read_head()[0] == 200  # A server sends its responses at the end of an iteration.
        first = time.monotonic() - start
        assert [client.read_head()[0] for _ in range(count - 1)] == [200] * (count - 1)
        return first < max(0.05, (time.monotonic() - start) / 4)

    for port in every_port():
        with Client(port) as client:
            wait_until(lambda: responds_before_finishing(client), "an early response on port %d" % port)


def test_malformed_requests():
    """every port explains a malformed request to a client that is still sending, and reads no further request"""
    for port in every_port():
        for head, wanted in ((EXECUTE + b"Content-Length : 12\r\n", 400),
                             (EXECUTE + b"Transfer-Encoding: gzip, chunked\r\n", 501),
                             (EXECUTE + b"Content-Length: 1\r\nTransfer-Encoding: chunked\r\n", 400),
                             (EXECUTE + b"A: " + b"b" * 100_000 + b"\r\n", 431),
                             (b"GET /" + b"a" * 100_000 + b" HTTP/1.1\r\n", 414),
                             (b"GET /db/query HTTP/1.1\r\n", 400),
                             (b"GET /readyz HTTP/2.0\r\n", 505)):
            with Client(port) as client:
                client.send(READY + head + b"\r\n" + READY * 200_000)
                assert client.read_response()[0] == 200
                status, body = client.read_last_response()
                assert status == wanted and body, (port, head[:80], status, body)


def test_hand_written_health_checks():
    """every port answers a health check without Host or with bare LF, and then closes the connection"""
    for port in every_port():
        for request in b"GET /readyz HTTP/1.1\r\n\r\n", READY.replace(b"\r", b""):
            with Client(port) as client:
                client.send(request + READY)
                assert client.read_last_response()[0] == 200, (port, request)


def test_request_bodies():
    """sqlited executes a chunked body and a body after 100 Continue, but no malformed or oversized body"""
    insert = b'["INSERT INTO t VALUES(1)"]'
    chunk = EXECUTE + b"Transfer-Encoding: chunked\r\n\r\n%x\r\n" % len(insert) + insert
    with SqlCluster(1) as cluster:
        node = cluster.leader()
        node.execute("CREATE TABLE t(a)")
        with Client(node.client) as client:
            client.send(chunk + b"\r\n0\r\n\r\n")
            assert client.read_response()[0] == 200
            client.send(EXECUTE + b"Expect: 100-continue\r\nContent-Length: %d\r\n\r\n" % len(insert))
            assert client.read_head()[0] == 100
            client.send(insert)
            assert client.read_response()[0] == 200
        for request, wanted in ((chunk + b"xx0\r\n\r\n", 400),
                                (chunk + b"\r\n900000\r\n" + b" " * 0x900000 + b"\r\n0\r\n\r\n", 413),
                                (EXECUTE + b"Expect: 100-continue\r\nContent-Length: 9000000\r\n\r\n", 413)):
            with Client(node.client) as client:
                client.send(request)
                assert client.read_last_response()[0] == wanted, request[:150]
        assert node.rows("SELECT count(*) FROM t") == [[2]]


def test_script_in_several_reads():
    """sqlited keeps reading a body that its handler collects without consuming it"""
    with SqlCluster(1, options=["--api", "rqlite"]) as cluster:
        node = cluster.leader()
        status, _, body = node.http("POST", "/db/load", b"SELECT 1;\n" * 500_000)
        assert status == 413 and b"script" in body, (status, body)


def test_login_of_each_request():
    """a login on a persistent connection to kvd does not extend to the next request"""
    users = os.path.join(folder(), "users")
    password, line = new_user("viewer", "read")
    write(users, line)
    with Cluster(1, options=["--users-file", users], start=False) as cluster:
        node = cluster.nodes[0].start()
        with Client(node.client) as client:
            request = b"GET /metrics HTTP/1.1\r\n" + HOST
            client.send((request + basic("viewer", password).encode() + b"\r\n\r\n") * 2 + request + b"\r\n")
            assert [client.read_response()[0] for _ in range(3)] == [200, 200, 401]
        with Client(node.client) as client:
            client.send(request + b"\r\n")
            assert client.read_last_response()[0] == 401


def test_download_timeout():
    """sqlited sends no backup in response to HEAD, and --timeout disconnects a client that stops reading one"""
    with SqlCluster(1, options=["--timeout", 2]) as cluster:
        node = cluster.leader()
        node.execute(*LARGE_TABLE)
        with Client(node.client) as client:
            sent_at = time.monotonic()
            client.send(b"HEAD" + BACKUP + b"GET" + BACKUP)
            (_, announced), (status, headers) = client.read_head(), client.read_head()
            assert status == 200 and announced["Content-Length"] == headers["Content-Length"], headers
            wait_until(lambda: not client.is_held_by_server(), "the server to close the connection")
            assert time.monotonic() - sent_at >= 2, "the connection was closed before the timeout"


def test_download_eviction():
    """sqlited evicts clients that fill --max-client-memory with backups that they do not read"""
    with SqlCluster(1, options=["--max-client-memory", 1 << 20]) as cluster, contextlib.ExitStack() as clients:
        node = cluster.leader()
        node.execute(*LARGE_TABLE)
        for client in [clients.enter_context(Client(node.client)) for _ in range(5)]:
            client.send(b"GET" + BACKUP)
        node.wait_for_log("clients disconnected=")
        assert node.rows("SELECT count(*) FROM t") == [[1]]


if __name__ == "__main__":
    run(tests_of(globals()), together=2)
