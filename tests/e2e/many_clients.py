"""Many clients, and such that are idle, slow or gone: what they cost the node, and what the others notice."""

import os
import resource
import socket
import time

from support import DEADLINE, SLOW, Cluster, NotRun, encode, info, run, tests_of, wait_until

MB = 1 << 20


def test_idle_clients_memory():
    """a client that read or wrote a large value once costs next to nothing when it is idle"""
    if SLOW > 1:
        raise NotRun("sanitizers keep what was freed")
    with Cluster(1) as cluster:
        node = cluster.leader()
        assert node.ask("SET", "big", "x" * 3_900_000) == "OK"
        before = node.memory()
        crowd = [node.connect() for _ in range(100)]
        for one in crowd[:80]:
            assert len(one.ask("GET", "big")) == 3_900_000
        for one in crowd[80:]:
            assert one.ask("SET", "other", "x" * 3_000_000) == "OK"
        wait_until(lambda: node.memory() - before < 60, "the memory to come back: %d MB, at first %d" %
                   (node.memory(), before))
        assert int(info(node)["mem_clients_normal"]) < MB
        assert all(one.ask("PING") == "PONG" for one in crowd)


def test_all_clients_memory():
    """clients that ask for much and read nothing can't fill the node's memory: short requests are answered
    meanwhile, then those clients go, the log says why, and who reads gets everything"""
    with Cluster(1, ["--max-client-memory", 32 * MB]) as cluster:
        node = cluster.leader()
        assert node.ask("SET", "big", "x" * 3_900_000) == "OK"
        before = node.memory()
        crowd = [node.connect() for _ in range(12)]
        for one in crowd:
            one.send(encode("GET", "big") * 8)
        wait_until(lambda: int(info(node)["mem_clients_normal"]) >= 32 * MB, what="full buffers")
        with node.connect() as other:
            assert other.ask("SET", "k", "v") == "OK" and other.ask("GET", "k") == b"v"
        assert info(node)["evicted_clients"] == "0"
        assert node.memory() - before < 100 * SLOW, (before, node.memory())
        with node.connect() as reader:
            reader.send(encode("GET", "big") * 20)
            assert [len(reader.read()) for _ in range(20)] == [3_900_000] * 20
        wait_until(lambda: "--max-client-memory" in node.log_text(), what="a line in the log")
        assert int(info(node)["evicted_clients"]) > 0


def test_replies_of_writes():
    """small writes that return a large value fill the memory neither of the leader nor of a node that replays them"""
    if SLOW > 1:
        raise NotRun("sanitizers keep what was freed")
    size, write = 1_000_000, ("SET", "big", "other", "NX", "GET")
    with Cluster(1, ["--max-client-memory", 32 * MB]) as cluster:
        node = cluster.leader()
        with node.connect() as client:
            session = client.ask("ONCE", "BEGIN")
            client.send(encode("SET", "big", "x" * size) + encode(*write) * 250)
            assert client.read() == "OK"
            assert all(len(client.read()) == size for _ in range(250))
            client.send(b"".join(encode("ONCE", session, number + 1, *write) for number in range(250)))
            assert all(len(client.read()) == size for _ in range(250))
            assert client.ask("ONCE", session, 251, "INCRBY", "counter", 12345) == 12345
        assert node.memory("VmHWM") < 200
        node.kill()
        cluster.start()
        node = cluster.leader()
        assert node.ask("ONCE", session, 251, "SETTLE") == 12345
        assert "EXECUTED" in str(node.ask("ONCE", session, 250, "SETTLE"))
        assert node.memory("VmHWM") < 100


def test_waiting_client_stays():
    """a client whose large request waits for memory is not disconnected with the clients that do not read"""
    with Cluster(1, ["--max-client-memory", 6 * MB]) as cluster:
        node = cluster.leader()
        assert node.ask("SET", "big", "x" * 3_900_000) == "OK"
        request = encode("SET", "other", "x" * 3_000_000)
        with node.connect() as writer, node.connect() as stalled:
            wait_until(lambda: int(info(node)["mem_clients_normal"]) < MB, what="empty buffers")
            writer.send(request[:-10])
            wait_until(lambda: int(info(node)["mem_clients_normal"]) >= 3_000_000, what="the request")
            stalled.send(encode("GET", "big") * 8)
            wait_until(lambda: int(info(node)["mem_clients_normal"]) > 6 * MB, what="full buffers")
            writer.send(request[-10:])
            wait_until(lambda: info(node)["evicted_clients"] != "0", what="an eviction")
            assert writer.read() == "OK"
            assert info(node)["evicted_clients"] == "1"


def test_unfinished_requests_memory():
    """clients whose unfinished requests alone exceed the memory limit are disconnected"""
    with Cluster(1, ["--max-client-memory", MB]) as cluster:
        node = cluster.leader()
        with node.connect() as writer:
            try:
                writer.send(encode("SET", "big", "x" * 3_000_000)[:-10])
            except ConnectionError:
                pass  # The server stopped reading, and then disconnected the client.
            assert writer.closed_by_peer()
        assert info(node)["evicted_clients"] == "1"


def test_idle_time_out():
    """--timeout ends idle connections, and leaves alone who asks, or listens for news"""
    with Cluster(1, ["--timeout", 3]) as cluster:
        node = cluster.leader()
        with node.connect() as idle, node.connect() as busy, node.connect() as listener:
            assert listener.ask("SUBSCRIBE", "+switch-master")[2] == 1
            begun = time.monotonic()
            assert idle.ask("GET", "k") is None
            while not idle.closed_by_now(0.2):
                assert busy.ask("PING") == "PONG"
                assert time.monotonic() < begun + DEADLINE
            assert time.monotonic() > begun + 2.5
            for _ in range(6):  # The server checks each client about once a second.
                assert not listener.closed_by_now(0.2) and busy.ask("PING") == "PONG"
            assert busy.ask("PING") == "PONG" and listener.ask("PING") == [b"pong", b""]


def test_vanished_clients():
    """the system asks silent clients whether they still live: --tcp-keepalive"""
    def timers(node):  # of connections that this node accepted; 02: a keepalive
        with open("/proc/net/tcp") as file:
            rows = [line.split() for line in file][1:]
        return {row[5].split(":")[0] for row in rows if row[1].endswith(":%04X" % node.client) and row[3] == "01"}
    for options, expected in (([], {"02"}), (["--tcp-keepalive", 0], {"00"})):
        with Cluster(1, options) as cluster, cluster.leader().connect() as one:
            assert one.ask("PING") == "PONG"
            wait_until(lambda: timers(cluster.nodes[0]) == expected, "the timer %s" % expected)


def test_burst_of_clients():
    """a thousand clients that come while the node is busy wait in the system's queue, and all are served"""
    if resource.getrlimit(resource.RLIMIT_NOFILE)[1] < 4000:
        raise NotRun("a thousand clients need more open files (ulimit -Hn)")
    resource.setrlimit(resource.RLIMIT_NOFILE, (4000, resource.getrlimit(resource.RLIMIT_NOFILE)[1]))
    with Cluster(1) as cluster:
        node = cluster.leader()
        node.pause()
        crowd = [socket.socket() for _ in range(1000)]
        try:
            for one in crowd:
                one.settimeout(DEADLINE)  # With a full queue, connect would time out.
                one.connect(("127.0.0.1", node.client))
        finally:
            os.kill(node.process.pid, 18)
        for one in crowd:
            one.sendall(b"PING\r\n")
        assert [one.recv(100) for one in crowd] == [b"+PONG\r\n"] * 1000


if __name__ == "__main__":
    run(tests_of(globals()))
