"""Client libraries of Node.js, plain and in their cluster and sentinel modes, through the loss of the
leader: every write that they acknowledged is read back."""

import json
import os
import subprocess
import shutil

from protection import NAME, Authority, Guarded, heard, need_tls, new_user
from support import Cluster, HERE, NotRun, SLOW, run, spawn, tests_of, wait_until

MODES = ["ioredis-plain", "ioredis-cluster", "ioredis-sentinel", "redis-plain", "redis-cluster",
         "redis-sentinel"]


def need_libraries():
    if not shutil.which("node"):
        raise NotRun("node was not found (apt install nodejs npm)")
    if not os.path.isdir(os.path.join(HERE, "clients", "node_modules", "ioredis")):
        raise NotRun("the libraries are not installed (npm ci --ignore-scripts in tests/e2e/clients)")


def run_modes(cluster, seconds, act):
    leader = cluster.leader()
    running = {}
    for mode in MODES:
        book = os.path.join(cluster.folder, mode + "-" + act)
        running[mode] = spawn(["node", os.path.join(HERE, "clients", "client.js"), mode, cluster.addresses(),
                               str(leader.client), str(seconds), book], stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True)
    return running


def wait_for_writes(cluster, act):
    """Until all of them are at work: a busy machine takes seconds to start six."""
    books = [os.path.join(cluster.folder, mode + "-" + act) for mode in MODES]
    wait_until(lambda: all(os.path.exists(book) and os.path.getsize(book) > 2000 for book in books),
               what="writes of all modes")


def outcome(cluster, running, act):
    made = {}
    for mode, process in running.items():
        said = process.communicate(timeout=60 * SLOW)[0]
        assert process.returncode == 0, (mode, said)
        made[mode] = json.loads(said.strip().split("\n")[-1])
        assert made[mode]["errors"].get("wrong value", 0) == 0, (mode, made[mode])
        print("        %-17s %s" % (mode, json.dumps(made[mode])))
        cluster.verify(mode + "-" + act)
    return made


def test_steady():
    """all modes of both libraries write and read without an error while nothing happens"""
    need_libraries()
    with Cluster() as cluster:
        for mode, seen in outcome(cluster, run_modes(cluster, 3, "steady"), "steady").items():
            assert sum(seen["halves"]) > 50, (mode, seen)
            assert seen["errors"] == {}, (mode, seen)


def test_leader_killed():
    """the leader is killed under all modes: cluster and sentinel modes go on with the next one, and
    every write that was acknowledged is read back"""
    need_libraries()
    with Cluster() as cluster:
        running = run_modes(cluster, 12, "killed")
        wait_for_writes(cluster, "killed")
        leader = cluster.leader()
        leader.kill()
        cluster.leader()
        leader.start()
        for mode, seen in outcome(cluster, running, "killed").items():
            assert seen["halves"][0] > 20, (mode, seen)
            if not mode.endswith("plain"):  # those stay with the address that they were given
                assert seen["halves"][1] > 20, (mode, seen)


def test_leader_changed():
    """the lead passes to another node while all run: cluster and sentinel modes follow, with few errors"""
    need_libraries()
    with Cluster() as cluster:
        running = run_modes(cluster, 12, "changed")
        wait_for_writes(cluster, "changed")
        assert cluster.leader().ask("RAFT", "TRANSFER") == "OK"
        for mode, seen in outcome(cluster, running, "changed").items():
            if not mode.endswith("plain"):
                assert seen["halves"][1] > 20 and sum(seen["errors"].values()) <= 20, (mode, seen)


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
                          capture_output=True, text=True, timeout=60 * SLOW)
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
        leader = cluster.leader()
        books = {mode: os.path.join(cluster.folder, mode + "-tls") for mode in MODES}
        ports = ",".join("127.0.0.1:%d" % node.tls for node in cluster.nodes)
        env = dict(os.environ, KVD_LOGIN="app:" + password, KVD_CA=authority.pem, KVD_NAME=NAME,
                   KVD_PAUSE="20")
        running = [spawn(["node", os.path.join(HERE, "clients", "client.js"), mode, ports,
                          str(leader.tls), "300", book], env=env, stdout=subprocess.PIPE,
                         stderr=subprocess.STDOUT) for mode, book in books.items()]
        wait_for_writes(cluster, "tls")
        leader.kill()
        cluster.leader()
        had = {mode: os.path.getsize(book) for mode, book in books.items()}
        leader.start()
        for mode in (each for each in MODES if not each.endswith("plain")):
            wait_until(lambda: os.path.getsize(books[mode]) > had[mode] + 2000, 40,
                       "%s to go on" % mode)
        for process in running:
            process.terminate()
        for process in running:
            said = process.communicate(timeout=60 * SLOW)[0]
            heard.append(said)
            assert process.returncode == 0 and b"wrong value" not in said, said
        with cluster.leader().connect() as one:  # kvload has no login
            for mode, book in books.items():
                with open(book, "rb") as file:
                    pairs = [line.split() for line in file]
                for begin in range(0, len(pairs), 500):
                    keys, values = zip(*pairs[begin:begin + 500])
                    assert tuple(one.ask("MGET", *keys)) == values, mode


if __name__ == "__main__":
    run(tests_of(globals()))
