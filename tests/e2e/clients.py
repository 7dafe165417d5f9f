"""Client libraries of Node.js, plain and in their cluster and sentinel modes, through the loss of the
leader: every write that they acknowledged is read back."""

import json
import os
import subprocess
import shutil
import socket
import struct
import time

from protection import NAME, Authority, Guarded, heard, need_tls, new_user
from support import DEADLINE, HERE, Cluster, NotRun, run, spawn, tests_of, wait_until

MODES = ["ioredis-plain", "ioredis-cluster", "ioredis-sentinel", "redis-plain", "redis-cluster",
         "redis-sentinel"]
FOLLOWING = [mode for mode in MODES if not mode.endswith("plain")]  # plain ones keep their address


def need_libraries():
    if not shutil.which("node"):
        raise NotRun("node was not found (apt install nodejs npm)")
    if not os.path.isdir(os.path.join(HERE, "clients", "node_modules", "ioredis")):
        raise NotRun("the libraries are not installed (npm ci --ignore-scripts in tests/e2e/clients)")


class Writers:
    """One process a mode. They write until they are told to end, so no check depends on how fast
    the machine is."""

    def __init__(self, cluster, ports, first, modes=MODES, **env):
        self.books = {mode: os.path.join(cluster.folder, mode) for mode in modes}
        addresses = ",".join("127.0.0.1:%d" % port for port in ports)
        self.running = {}
        for mode, book in self.books.items():
            # node-redis prints every failed attempt to reconnect, so it would block on a pipe that is not being read.
            with open(book + ".log", "wb") as log:
                self.running[mode] = spawn(
                    ["node", os.path.join(HERE, "clients", "client.js"), mode, addresses, str(first), book],
                    env=dict(os.environ, **env), stdout=log, stderr=log)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for process in self.running.values():
            process.kill()

    def output(self, mode):
        with open(self.books[mode] + ".log", "rb") as log:
            return log.read()

    def written(self, mode):
        process, book = self.running[mode], self.books[mode]
        assert process.poll() is None, (mode, self.output(mode))
        return os.path.getsize(book) if os.path.exists(book) else 0

    def go_on(self, modes):
        """Until each has a hundred more writes acknowledged."""
        had = {mode: self.written(mode) for mode in modes}
        for mode in modes:
            wait_until(lambda: self.written(mode) > had[mode] + 5000, "writes of " + mode)

    def stop(self):
        """Stops the writers, and returns the errors of each mode, by kind."""
        errors = {}
        for process in self.running.values():
            process.terminate()
        for mode, process in self.running.items():
            process.wait(DEADLINE)
            said = self.output(mode)
            heard.append(said)
            assert process.returncode == 0, (mode, said)
            errors[mode] = json.loads(said.splitlines()[-1])
            assert "wrong value" not in errors[mode], (mode, said)
        return errors

    def end(self, cluster):
        """Stops the writers, reads back the acknowledged writes, and returns the errors as stop() does."""
        errors = self.stop()
        with cluster.leader().connect() as one:
            for mode, book in self.books.items():
                with open(book, "rb") as file:
                    pairs = [line.split() for line in file]
                for begin in range(0, len(pairs), 500):
                    keys, values = zip(*pairs[begin:begin + 500])
                    assert tuple(one.ask("MGET", *keys)) == values, mode
        return errors


def plain_writers(cluster, **env):
    return Writers(cluster, [node.client for node in cluster.nodes], cluster.leader().client, **env)


def kill_the_leader(cluster, writers):
    with writers:
        writers.go_on(MODES)
        leader = cluster.leader()
        leader.kill()
        cluster.leader()
        leader.start()
        writers.go_on(FOLLOWING)
        return writers.end(cluster)


def test_steady():
    """all modes of both libraries write and read without an error while nothing happens"""
    need_libraries()
    with Cluster() as cluster, plain_writers(cluster, KVD_ANSWER_MS="%d" % (1000 * DEADLINE)) as writers:
        writers.go_on(MODES)  # the last one has only just begun
        writers.go_on(MODES)
        errors = writers.end(cluster)
        assert not any(errors.values()), errors


def test_leader_killed():
    """the leader is killed under all modes: cluster and sentinel modes go on with the next one, and
    every write that was acknowledged is read back"""
    need_libraries()
    with Cluster() as cluster:
        kill_the_leader(cluster, plain_writers(cluster))


def test_reset_while_reconnecting():
    """node-redis in cluster mode finds the next leader although the dying leader accepted one more connection"""
    need_libraries()
    modes = ["redis-cluster"]
    with Cluster() as cluster, plain_writers(cluster, modes=modes) as writers:
        writers.go_on(modes)
        leader = cluster.leader()
        leader.kill()
        # The kernel closes the sockets of a killed process one by one, so a client can reconnect before the listening
        # socket is closed. That connection is then reset.
        with socket.create_server(("127.0.0.1", leader.client)) as listener, listener.accept()[0] as connection:
            assert connection.recv(1)
            connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            listener.shutdown(socket.SHUT_RDWR)  # A child that another test is starting may hold a copy.
        cluster.leader()
        leader.start()
        writers.go_on(modes)
        writers.end(cluster)


def test_linearizable_followers():
    """with --follower linearizable, no library reads a stale value while the leader is replaced"""
    need_libraries()
    with Cluster(options=["--follower", "linearizable"]) as cluster:
        errors = kill_the_leader(cluster, plain_writers(cluster))
        assert not any("stale read" in kinds for kinds in errors.values()), errors


def test_leader_changed():
    """the lead passes to another node while all run: cluster and sentinel modes follow, with few errors"""
    need_libraries()
    with Cluster() as cluster, plain_writers(cluster) as writers:
        writers.go_on(MODES)
        begun = time.monotonic()
        assert cluster.leader().ask("RAFT", "TRANSFER") == "OK"
        cluster.leader()
        # While there is no leader, each of a mode's four workers may fail once every 50 ms.
        allowed = 20 + 4 * (time.monotonic() - begun) / 0.05
        writers.go_on(FOLLOWING)
        errors = writers.end(cluster)
        assert all(sum(errors[mode].values()) <= allowed for mode in FOLLOWING), (errors, allowed)


def guarded_cluster():
    """(a cluster with TLS everywhere and users, its CA, the password of `app`)"""
    need_tls()
    authority = Authority()
    (admin, one), (password, other) = new_user("root", "admin"), new_user("app", "write")
    cluster = Guarded().admit(one + other, ("root", admin))
    cluster.certify(authority, "--tls-cluster", "yes", "--tls-auth-clients", "no", clients=True)
    return cluster, authority, password


def redis_tool(name, node, authority, password, *words):
    done = subprocess.run([name, "--tls", "--cacert", authority.pem, "-h", "127.0.0.1", "-p",
                           str(node.tls), "--user", "app", "-a", password, *words],
                          capture_output=True, text=True, timeout=DEADLINE)
    heard.append((done.stdout + done.stderr).encode())
    assert done.returncode == 0 and "rror" not in done.stderr, (done.stdout, done.stderr)
    return done.stdout


def test_tools_with_tls():
    """redis-cli and redis-benchmark log in over TLS, and MOVED leads to the leader's TLS port"""
    if not shutil.which("redis-cli"):
        raise NotRun("redis-cli was not found (apt install redis-tools)")
    cluster, *keys = guarded_cluster()
    with cluster:
        cluster.start()
        for value in ("under the first", "under the next"):
            leader, follower = cluster.leader(), cluster.followers()[0]
            said = redis_tool("redis-cli", follower, *keys, "SET", "k", value)
            assert said.split()[::2] == ["MOVED", "127.0.0.1:%d" % leader.tls], said
            assert follower.ask("SET", "k", value).endswith(":%d" % leader.client)
            assert redis_tool("redis-cli", follower, *keys, "-c", "SET", "k", value) == "OK\n"
            assert leader.ask("GET", "k") == value.encode()
            redis_tool("redis-benchmark", leader, *keys, *"-t incr -n 200 -c 5 -P 4 -q".split())
            counted = int(leader.ask("GET", "counter:__rand_int__"))
            assert counted >= 200 * (4 - len(cluster.alive())), counted
            leader.kill()


def test_leader_killed_with_tls():
    """all modes log in over TLS; cluster and sentinel modes find the next leader's TLS port"""
    need_libraries()
    cluster, authority, password = guarded_cluster()
    with cluster:
        cluster.start()
        kill_the_leader(cluster, Writers(cluster, [node.tls for node in cluster.nodes],
                                         cluster.leader().tls, KVD_LOGIN="app:" + password,
                                         KVD_CA=authority.pem, KVD_NAME=NAME))


if __name__ == "__main__":
    run(tests_of(globals()))
