"""How clients find the leader and the other members: every answer that names one names where clients
reach it, in the form that client libraries read."""

import re
import shutil
import socket
import subprocess
import sys
import time

import transient
from support import (DEADLINE, Closed, Cluster, Connection, Error, Node, NotRun, encode, hide_client_address, info,
                     omit_client_peers, retry_until_rejected, run, spawn, take_in, tests_of, wait_until)


def told(cluster, client, peers):
    """Starts the nodes with `client(node)` as --client and `peers(node)` as each one's entry in
    --client-peers, None: no list."""
    listed = ",".join("%d=%s" % (node.id, peers(node)) for node in cluster.nodes if peers(node))
    for node in cluster.nodes:
        words = node.words()
        words[words.index("--client") + 1] = client(node)
        at = words.index("--client-peers")
        words[at:at + 2] = ["--client-peers", listed] if listed else []
        node.words = lambda *more, said=words: said + list(more)
    cluster.start()
    return cluster


def named(node, connect=Node.connect):
    """Where each answer of this node has the leader and the others, as HOST:PORT."""
    with connect(node) as one:
        def text(*words):
            return one.ask(*words).decode()
        [[_, _, *slots]] = one.ask("CLUSTER", "SLOTS")
        nodes = [line.split(" ") for line in text("CLUSTER", "NODES").splitlines()]
        [shard] = one.ask("CLUSTER", "SHARDS")
        shard = [pairs(each) for each in shard[3]]
        master = one.ask("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "kvd")
        replicas = [pairs(each) for each in one.ask("SENTINEL", "REPLICAS", "kvd")]
        members = [line.decode().split(" ") for line in one.ask("RAFT", "MEMBERS")]

    def join(host, port):
        return "%s:%s" % (host.decode(), port if isinstance(port, int) else port.decode())
    seen = [
        [join(*each[:2]) for each in slots],
        [each[1].split("@")[0] for each in sorted(nodes, key=lambda each: "master" not in each[2])],
        [join(each[b"ip"], each[b"port"]) for each in shard],
        [join(each[b"endpoint"], each[b"port"]) for each in shard],
        [join(*master)] + [join(each[b"ip"], each[b"port"]) for each in replicas],
        [each[3] for each in sorted(members, key=lambda each: each[1] != "leader")]]
    assert all([one[0]] + sorted(one[1:]) == [seen[0][0]] + sorted(seen[0][1:]) for one in seen), seen
    return seen[0]


def check_named(cluster, address, connect=Node.connect):
    """All answers of all nodes name `address(node)`."""
    leader = cluster.leader()
    cluster.wait_until_connected()
    others = sorted(address(node) for node in cluster.nodes if node is not leader)
    for node in cluster.nodes:
        # A member announces its client address one round trip after it has become reachable.
        wait_until(lambda: all(line.split()[3] != b"?" for line in node.ask("RAFT", "MEMBERS")), "the addresses")
        seen = named(node, connect)
        assert seen[0] == address(leader) and sorted(seen[1:]) == others, (node.id, seen)
    with connect(cluster.followers()[0]) as one:
        assert one.ask("SET", "foo", "v") == "MOVED 12182 " + address(leader)
        host, port = address(leader).rsplit(":", 1)
        assert one.ask("ROLE")[:3] == [b"slave", host.encode(), int(port)]
        lines = one.ask("INFO", "replication").decode().split("\r\n")
        assert "master_host:" + host in lines and "master_port:" + port in lines, lines
    with connect(leader) as one:
        assert sorted(b":".join(each[:2]).decode() for each in one.ask("ROLE")[2]) == others
        assert "tcp_port:%d" % leader.client in one.ask("INFO", "server").decode()


def test_mapped_ports():
    """behind a container's or a proxy's ports, a node names itself as --client-peers has it"""
    with Cluster(start=False) as cluster:
        told(cluster, lambda node: "127.0.0.1:%d" % node.client, lambda node: "10.1.2.%d:6379" % node.id)
        check_named(cluster, lambda node: "10.1.2.%d:6379" % node.id)


def test_every_address():
    """a node that listens on every address names the one that its client found, by IPv4 and IPv6"""
    try:
        socket.create_server(("::1", 0), family=socket.AF_INET6).close()
    except OSError:
        raise NotRun("there is no IPv6 here")

    def by_ipv6(node):
        one = Connection(node.client)
        one.close()
        one.socket = socket.create_connection(("::1", node.client), timeout=DEADLINE)
        return one
    with Cluster(start=False) as cluster:
        told(cluster, lambda node: "[::]:%d" % node.client, lambda node: "[::]:%d" % node.client)
        check_named(cluster, lambda node: "127.0.0.1:%d" % node.client)
        check_named(cluster, lambda node: "::1:%d" % node.client, by_ipv6)


def test_announced_addresses():
    """without --client-peers, members learn each other's client addresses, and changes of them"""
    with Cluster(start=False) as cluster:
        told(cluster, lambda node: "127.0.0.1:%d" % node.client, lambda node: None)
        check_named(cluster, lambda node: "127.0.0.1:%d" % node.client)
        leader, (learning, overriding) = cluster.leader(), cluster.followers()
        assert overriding.ask("CONFIG", "SET", "client-peers", "%d=override:1" % leader.id) == "OK"
        assert leader.ask("CONFIG", "SET", "client-peers", "%d=proxy:2" % leader.id) == "OK"
        retry_until_rejected("MOVED 12182 proxy:2", transient.ELECTION, learning.ask, "SET", "foo", "v")
        assert overriding.ask("SET", "foo", "v") == "MOVED 12182 override:1"


def test_unknown_addresses():
    """who was not told where clients reach the leader says so, and never names a port for peers"""
    with Cluster(start=False) as cluster:
        for node in cluster.nodes:
            hide_client_address(node)
        told(cluster, lambda node: "127.0.0.1:%d" % node.client, lambda node: None)
        leader, follower = cluster.leader(), cluster.followers()[0]
        assert leader.ask("CLUSTER", "SLOTS")[0][2][:2] == [b"127.0.0.1", leader.client]
        for words in ("SET foo v", "GET foo", "CLUSTER SLOTS", "CLUSTER SHARDS", "RAFT REMOVE 9",
                      "SENTINEL MASTER kvd", "SENTINEL GET-MASTER-ADDR-BY-NAME kvd"):
            reply = follower.ask(*words.split(" "))
            assert isinstance(reply, Error) and "--client-peers" in reply and "node %d" % leader.id in reply, reply
        assert follower.ask("SENTINEL", "MASTERS") == []
        assert follower.ask("ROLE")[1:3] == [b"?", 0]
        lines = follower.ask("CLUSTER", "NODES").decode().splitlines()
        assert [":0@" in line and ",noaddr" in line for line in lines].count(True) == 2, lines
        # Sizes and durations can equal a port by chance, so only fields that hold an address are searched.
        seen = [line for line in follower.ask("INFO").decode().splitlines() if re.search("port|127.0.0.1", line)]
        seen += [follower.ask("ROLE")[:3]] + [(pairs(each)[b"name"], pairs(each)[b"port"])
                                              for each in follower.ask("SENTINEL", "REPLICAS", "kvd")]
        assert not any(re.search(r"\b%d\b" % node.peer, str(seen)) for node in cluster.nodes), seen


def pairs(flat):
    return dict(zip(flat[::2], flat[1::2]))


def test_dead_member():
    """a dead member looks dead on every node, and no client is sent to it"""
    with Cluster() as cluster:
        leader, (dead, other) = cluster.leader(), cluster.followers()
        assert info(leader)["connected_slaves"] == "2"
        dead.kill()
        place = "127.0.0.1:%d" % dead.client
        wait_until(lambda: info(leader)["connected_slaves"] == "1", "the leader to notice")
        wait_until(lambda: dead.id not in other.reachable_members(), "the follower to notice")
        seen = info(leader, "replication")
        assert seen["slave0"].startswith("ip=127.0.0.1,port=%d,state=online,offset=" % other.client), seen
        assert [each[1] for each in leader.ask("ROLE")[2]] == [b"%d" % other.client]
        for node in (leader, other):
            [line] = [line for line in node.ask("CLUSTER", "NODES").decode().splitlines() if place + "@" in line]
            assert "slave,fail " in line and line.endswith(" disconnected"), line
            assert {each[1] for each in node.ask("CLUSTER", "SLOTS")[0][2:]} == {leader.client, other.client}
            health = {pairs(each)[b"port"]: pairs(each)[b"health"] for each in node.ask("CLUSTER", "SHARDS")[0][3]}
            assert health == {dead.client: b"failed", leader.client: b"online", other.client: b"online"}, health
            for asked in ("REPLICAS", "SENTINELS"):
                flags = {pairs(each)[b"port"]: pairs(each)[b"flags"] for each in node.ask("SENTINEL", asked, "kvd")}
                assert flags.pop(b"%d" % dead.client).endswith(b",s_down,disconnected"), flags
                assert not any(b"down" in each for each in flags.values()), flags
            assert [line.endswith(b" silent") for line in node.ask("RAFT", "MEMBERS")].index(True) == dead.id - 1
            assert node.ask("SENTINEL", "CKQUORUM", "kvd").startswith("OK 2 usable Sentinels"), node.id
        assert info(other)["master_link_status"] == "up"
        killed_at = time.monotonic()
        leader.kill()
        wait_until(lambda: info(other)["master_link_status"] == "down", "the last one to notice")
        assert int(info(other)["master_link_down_since_seconds"]) <= time.monotonic() - killed_at
        assert info(other)["role"] == "slave" and info(other)["connected_slaves"] == "0"
        wait_until(lambda: other.ask("SENTINEL", "CKQUORUM", "kvd").startswith("NOQUORUM 1 usable"), "NOQUORUM")


def test_slots_without_leader():
    """a node that knows no leader rejects CLUSTER SLOTS and SHARDS, so that clients keep their slot table"""
    with Cluster() as cluster:
        leader, (dead, survivor) = cluster.leader(), cluster.followers()
        dead.kill()
        leader.kill()
        wait_until(lambda: survivor.raft()["leader_id"] == 0, "the survivor to notice")
        for subcommand in ("SLOTS", "SHARDS"):
            assert survivor.ask("CLUSTER", subcommand) == "CLUSTERDOWN no leader elected"
        [owner] = [line for line in survivor.ask("CLUSTER", "NODES").decode().splitlines() if "0-16383" in line]
        assert ":%d@" % leader.client in owner and " master" in owner, owner


def test_dashboards():
    """what redis-cli --stat and dashboards read is there, and moves"""
    begun = time.monotonic()
    with Cluster(1) as cluster:
        node = cluster.leader()
        cluster.write(1000)
        time.sleep(1.1)  # The server computes the rate over at least a second.
        seen = info(node)
        elapsed = time.monotonic() - begun
        assert int(1000 / elapsed) <= int(seen["instantaneous_ops_per_sec"]) <= 1000, (seen, elapsed)
        assert 1 <= int(seen["uptime_in_seconds"]) <= elapsed and seen["used_memory_human"].endswith("K"), seen
        assert int(seen["used_memory_rss"]) > int(seen["used_memory"]) > 1000 * 20, seen
        for name in ("connected_clients", "blocked_clients", "rdb_bgsave_in_progress", "aof_rewrite_in_progress",
                     "maxclients", "rejected_connections", "total_connections_received", "loading"):
            assert seen[name].isdigit(), name
        # Short times are the system's by sampling: all of it may be on one side.
        assert float(seen["used_cpu_user"]) + float(seen["used_cpu_sys"]) > 0
        stat = spawn(["redis-cli", "-p", str(node.client), "--stat", "-i", "0.01"], text=True, stdout=subprocess.PIPE)
        lines = [stat.stdout.readline() for _ in range(4)]
        stat.kill()
        stat.wait()
        assert lines[-1].split()[0] == "1000", lines


def test_clients_of_a_former_leader():
    """a node that leads no more ends its clients' connections, after their answers: in sentinel mode they ask
    for the leader only when they connect; who reads there on purpose, stays"""
    with Cluster() as cluster:
        old = cluster.leader()
        with old.connect() as idle, old.connect() as busy, old.connect() as reader:
            assert idle.ask("SET", "k", "v") == "OK" and reader.ask("READONLY") == "OK"
            busy.send(encode("RAFT", "TRANSFER") + encode("PING") * 100)
            assert [busy.read() for _ in range(101)] == ["OK"] + ["PONG"] * 100
            assert idle.closed_by_peer() and busy.closed_by_peer()
            assert reader.ask("GET", "k") == b"v"
        cluster.leader()
        with old.connect() as stubborn:
            begun = time.monotonic()
            try:
                while time.monotonic() < begun + DEADLINE:
                    assert stubborn.ask("GET", "k").startswith("MOVED ")
                    time.sleep(0.2)
            except (Closed, ConnectionError):
                pass
            assert 4 < time.monotonic() - begun < DEADLINE


def test_subscriptions():
    """who listens to Sentinel's channels hears of the next leader, from every node"""
    with Cluster() as cluster:
        old = cluster.leader()
        listeners = [node.connect() for node in cluster.nodes]
        for one in listeners:
            one.send(encode("SUBSCRIBE", "+switch-master", "x") + encode("PSUBSCRIBE", "+sl*") + encode("PING"))
            assert [one.read() for _ in range(4)] == [
                [b"subscribe", b"+switch-master", 1], [b"subscribe", b"x", 2], [b"psubscribe", b"+sl*", 3], [b"pong", b""]]
            assert "only (P|S)SUBSCRIBE" in one.ask("GET", "k")
            assert one.ask("UNSUBSCRIBE", "x") == [b"unsubscribe", b"x", 2]
        assert old.ask("RAFT", "TRANSFER") == "OK"
        new = cluster.leader()
        was, now = (b"127.0.0.1 %d" % node.client for node in (old, new))
        for one in listeners:
            assert one.read() == [b"message", b"+switch-master", b"kvd %s %s" % (was, now)]
            assert one.read() == [b"pmessage", b"+sl*", b"+slave",
                                  b"slave 127.0.0.1:%d %s @ kvd %s" % (old.client, was, now)]
            assert one.ask("RESET") == "RESET" and one.ask("PING") == "PONG"
            one.close()


def python_with_redis():
    """The words that start one. Debian's package is for /usr/bin/python3, whichever python3 runs this test; -I keeps
    that other one's PYTHONHOME and PYTHONPATH from it."""
    for words in (["/usr/bin/python3", "-I"], [sys.executable]):
        if shutil.which(words[0]) and subprocess.run(words + ["-c", "import redis.sentinel"],
                                                     stderr=subprocess.DEVNULL, check=False).returncode == 0:
            return words
    return None


def test_redis_py():
    """redis-py's sentinel mode finds the leader, follows the next one, and leaves a dead member out"""
    python = python_with_redis()
    if python is None:
        raise NotRun("redis-py was not found (apt install python3-redis)")
    program = """if True:
        import sys, time
        from redis.exceptions import RedisError
        from redis.sentinel import Sentinel
        nodes = [("127.0.0.1", int(port)) for port in sys.argv[1:]]
        sentinel = Sentinel(nodes, min_other_sentinels=2)
        master = sentinel.master_for("kvd")
        print(master.set("k", 0), len(sentinel.discover_slaves("kvd")), flush=True)
        for line in sys.stdin:
            if line == "replicas\\n":
                print(*(port for _, port in sentinel.discover_slaves("kvd")), flush=True)
                continue
            end, errors = time.monotonic() + 120, 0  # the lead has passed on
            while time.monotonic() < end:
                try:
                    print(master.incr("k"), flush=True)
                    break
                except RedisError as why:
                    errors += 1
                    print(type(why).__name__, why, file=sys.stderr)
                    time.sleep(0.05)"""
    with Cluster() as cluster:
        user = spawn(python + ["-c", program] + [str(node.client) for node in cluster.nodes], text=True,
                     stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        assert user.stdout.readline() == "True 2\n"
        for turn in range(1, 4):
            assert cluster.leader().ask("RAFT", "TRANSFER") == "OK"
            cluster.leader()
            user.stdin.write("go\n")
            user.stdin.flush()
            assert user.stdout.readline() == "%d\n" % turn

        def replicas():
            user.stdin.write("replicas\n")
            user.stdin.flush()
            return sorted(int(port) for port in user.stdout.readline().split())
        dead, alive = cluster.followers()
        wait_until(lambda: replicas() == sorted([dead.client, alive.client]), what="both replicas")
        dead.kill()
        wait_until(lambda: replicas() == [alive.client], what="the living replica alone")
        user.stdin.close()
        assert user.wait(DEADLINE) == 0


def test_joined_member_leads():
    """when a member that joined later leads, the other nodes redirect to it without a change of their options"""
    with Cluster() as cluster:
        leader, new = cluster.leader(), Node(cluster, 4)
        cluster.nodes.append(new)
        omit_client_peers(new)
        take_in(new, leader)
        cluster.make_leader(new)
        check_named(cluster, lambda node: "127.0.0.1:%d" % node.client)


def test_joined_member():
    """CONFIG SET client-peers tells running nodes where clients reach a member that announces no address"""
    with Cluster() as cluster:
        leader = cluster.leader()
        new = Node(cluster, 4)
        cluster.nodes.append(new)
        hide_client_address(new)
        omit_client_peers(new)
        old_nodes = cluster.nodes[:3]
        take_in(new, leader)
        assert leader.ask("RAFT", "TRANSFER", 4) == "OK"
        assert cluster.leader() is new
        assert "add 4=HOST:PORT" in old_nodes[0].ask("SET", "k", "v")
        listed = ",".join("%d=127.0.0.1:%d" % (node.id, node.client) for node in cluster.nodes)
        for node in old_nodes:
            for wrong in ("4=here", "4", ""):
                assert node.ask("CONFIG", "SET", "client-peers", wrong).startswith("ERR client-peers: "), wrong
            assert node.ask("CONFIG", "SET", "client-peers", listed) == "OK"
            assert node.ask("CONFIG", "GET", "client-peers") == [b"client-peers", listed.encode()]
        check_named(cluster, lambda node: "127.0.0.1:%d" % node.client)


def test_advice_for_a_joined_member():
    """who does what the answer advises about a leader that joined later can start the node again"""
    with Cluster() as cluster:
        leader, old = cluster.leader(), cluster.nodes[0]
        words = old.words()
        new = Node(cluster, 4)
        cluster.nodes.append(new)
        hide_client_address(new)
        omit_client_peers(new)
        take_in(new, leader)
        cluster.make_leader(new)
        advice = old.ask("SET", "k", "v")
        for entry, option in re.findall(r"add (4=\S+) to (?:this node's )?(--[a-z-]+)", advice):
            words[words.index(option) + 1] += "," + entry.replace("HOST:PORT", "127.0.0.1:%d" % new.client)
        assert old.stop() == 0
        old.words = lambda: words
        old.start()
        retry_until_rejected(" 127.0.0.1:%d" % new.client, transient.ELECTION, old.ask, "SET", "k", "v")


if __name__ == "__main__":
    run(tests_of(globals()))
