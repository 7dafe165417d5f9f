"""kvd --groups: routing by hash slot, the commands that cover several groups, administration, and cluster clients
while a node is killed."""

import binascii
import collections
import json
import os
import re
import shutil
import subprocess
import time
import urllib.error
import urllib.request
from pathlib import Path

import transient
from clients import Writers, need_libraries
from protection import Authority, Guarded, need_tls, new_user
from support import (DEADLINE, SHORT, Cluster, Error, Load, Node, NotRun, encode, http_reply, info, is_accepted, retry,
                     run, spawn, tests_of, wait_until)

GROUPS = 6
# The Redis tools print these messages if a node was killed, or has closed a connection after losing leadership.
DISCONNECTED = ("Connection refused", "Connection reset", "Server closed the connection", "Broken pipe")
BENCHMARK_IN_ELECTION = ("Invalid cluster", "has no slots", "Failed to update cluster slots")


def slot_of(key):
    tag = key.partition("{")[2].partition("}")[0] if "}" in key.partition("{")[2] else ""
    return binascii.crc_hqx((tag or key).encode(), 0) % 16384


def group_of(key):
    return slot_of(key) * GROUPS // 16384 + 1


def keys_in(group, count):
    return [key for key in ("key%d" % k for k in range(40 * GROUPS + 20 * count)) if group_of(key) == group][:count]


KEY = {group: keys_in(group, 1)[0] for group in range(1, GROUPS + 1)}


def groups_of(node):
    """Returns the fields of each group in RAFT STATUS, by group number."""
    lines = (line.split(":") for line in node.ask("RAFT", "STATUS").decode().split("\r\n") if ":slots=" in line)
    return {int(name[5:]): dict(field.split("=") for field in fields.split(",")) for name, fields in lines}


def http_get(node, path):
    try:
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(
                "http://127.0.0.1:%d%s" % (node.client, path), timeout=DEADLINE) as response:
            return response.status, response.read().decode()
    except urllib.error.HTTPError as response:
        return response.code, response.read().decode()


class Sharding:
    """The methods of a cluster whose nodes run with --groups. They tolerate a change of leader at any moment."""

    def start(self):
        for node in self.nodes:
            node.start()
        self.wait_until_ready()
        for group in KEY:
            assert retry(transient.LEVEL, self.ask, "RAFT", group, "LEVEL", 2) == "OK"
            for node in self.nodes:  # A follower redirects this command until it has learned of the new level.
                assert retry(transient.LEVEL, node.ask, "RAFT", group, "LEVEL", 2) == "OK"

    def wait_until_ready(self):
        for node in self.alive():
            retry(["503 not ready"], lambda: http_reply(*http_get(node, "/readyz")))

    def ask(self, *words):
        """Follows redirects, and retries while the command was certainly not executed."""
        target, replies = [self.alive()[0]], []

        def answered():
            reply = target[0].ask(*words)
            replies.append(reply)
            if isinstance(reply, Error) and reply.startswith("MOVED"):
                target[0] = next((node for node in self.alive() if reply.endswith(":%d" % node.client)), target[0])
            elif isinstance(reply, Error) and reply.startswith("CLUSTERDOWN"):  # The node may have left the group.
                target[0] = self.alive()[len(replies) % len(self.alive())]
            rejected = isinstance(reply, Error) and reply.startswith(("MOVED", "CLUSTERDOWN", "LOADING"))
            return not rejected or is_accepted(reply, transient.IDEMPOTENT + transient.NOT_MEMBER)
        wait_until(answered, "a reply to %r" % (words,))
        return replies[-1]

    def put(self, key, value):
        assert retry(transient.IDEMPOTENT, self.ask, "SET", key, value) == "OK"

    def add_voter(self, node):
        """Adds `node` to every group. A leader rejects that until it has committed an entry and the feature level."""
        for group in KEY:
            retry((*transient.CHANGE, "VOTER needs feature level 2"), self.ask,
                  "RAFT", group, "ADD", node.id, "127.0.0.1:%d" % node.peer, "VOTER", final=["is a member already"])

    def remove(self, group, member):
        """An attempt with an unknown outcome may already have removed the member."""
        retry(transient.REMOVAL, self.ask, "RAFT", group, "REMOVE", member, final=["node %d is not a member" % member])

    def leaders(self):
        """Returns each group's leader if all running nodes agree and the leaders are running, or else None."""
        views = [{number: int(group["leader"]) for number, group in groups_of(node).items()} for node in self.alive()]
        agreed = all(view == views[0] for view in views)
        return views[0] if agreed and set(views[0].values()) <= {node.id for node in self.alive()} else None

    def wait_until_balanced(self):
        even = {node.id: GROUPS // len(self.alive()) for node in self.alive()}
        # A node waits a minute between two transfers of a group, and longer if load has caused extra elections.
        return wait_until(lambda: (now := self.leaders()) and collections.Counter(now.values()) == even and now,
                          "evenly spread leaders", 4 * DEADLINE)

    def observe(self, look):
        """Returns (leaders, look()) from a period in which the leaders were spread and every node knew them."""
        def role_changes():
            """Unlike the terms, this metric also changes when a leader steps down or a follower starts a PreVote."""
            return [re.search(r"^raftkit_role_changes_total\S* (\d+)$", http_get(node, "/metrics")[1], re.M)[1]
                    for node in self.alive()]

        def stable():
            before, leaders = role_changes(), self.wait_until_balanced()
            seen = look()
            return role_changes() == before and (leaders, seen)
        return wait_until(stable, "a period without elections")


class Sharded(Sharding, Cluster):
    def __init__(self, count=3, options=(), start=True):
        super().__init__(count, ["--groups", GROUPS, *options], SHORT, start)


class SecuredSharded(Sharding, Guarded):
    pass


def need_tools():
    if not shutil.which("redis-cli") or not shutil.which("redis-benchmark"):
        raise NotRun("redis-cli was not found (apt install redis-tools)")


def tool(name, node, *words):
    return subprocess.run([name, "-p", str(node.client), *map(str, words)], stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, timeout=DEADLINE)


def failed_start(node, **override):
    """Returns the exit code and the last log line of a node that must not start."""
    node.start(wait=False, override=override)
    return node.process.wait(DEADLINE), node.log_text().splitlines()[-1]


def scan(node, *options):
    keys, cursor = [], 0
    with node.connect() as one:
        while cursor != b"0":
            reply = one.ask("SCAN", cursor, *options)
            if isinstance(reply, Error):
                return reply
            cursor, keys = reply[0], keys + [key.decode() for key in reply[1]]
    return sorted(keys)


def test_keys_of_one_group():
    """a command, a transaction and its watches may use any keys of one group, and get CROSSSLOT otherwise"""
    with Sharded(1) as cluster, cluster.nodes[0].connect() as one, cluster.nodes[0].connect() as other:
        first, second = keys_in(2, 2)
        tagged = "{%s}.tagged" % first
        assert one.ask("MSET", first, KEY[3], second, "b", tagged, "c") == "OK"
        assert one.ask("MGET", first, second, tagged) == [KEY[3].encode(), b"b", b"c"]
        for words in (["MSET", first, "x", KEY[3], "x"], ["DEL", first, second, KEY[3]], ["MGET", first, KEY[3]]):
            assert one.ask(*words).startswith("CROSSSLOT")

        def transaction(*commands):
            return [one.ask(*words) for words in (["MULTI"], *commands, ["EXEC"])][1:]

        for foreign, error in ((["SET", KEY[3], "x"], "CROSSSLOT"), (["FLUSHALL"], "ERR with --groups")):
            _, rejected, result = transaction(["SET", second, "x"], foreign)
            assert rejected.startswith(error) and result.startswith("EXECABORT"), (rejected, result)
        assert transaction(["PING"], ["APPEND", second, "!"], ["GET", second])[-1] == ["PONG", 2, b"b!"]
        assert transaction(["SET", KEY[5], "5"])[-1] == ["OK"] and one.ask("GET", KEY[5]) == b"5"
        assert transaction(["PING"])[-1] == ["PONG"]

        # Commands for other groups may come between WATCH and EXEC.
        assert one.ask("WATCH", first) == "OK" and one.ask("GET", KEY[5]) == b"5"
        assert transaction(["SET", second, "unchanged"])[-1] == ["OK"]
        assert one.ask("WATCH", first) == "OK" and other.ask("SET", first, "changed") == "OK"
        assert transaction(["SET", second, "lost"])[-1] is None
        assert one.ask("WATCH", first) == "OK" and one.ask("WATCH", KEY[3]).startswith("CROSSSLOT")
        assert transaction(["SET", second, "lost"])[-1] is None
        assert one.ask("WATCH", first) == "OK" and transaction(["SET", KEY[3], "x"])[0].startswith("CROSSSLOT")
        assert one.ask("WATCH", first) == "OK" and one.ask("GET", KEY[3]) is None and one.ask("UNWATCH") == "OK"
        wait_until(lambda: info(cluster.nodes[0])["total_watched_keys"] == "0", "the watches to be released")
        assert one.ask("GET", second) == b"unchanged"

        for key in KEY.values():
            assert one.ask("SET", key, "v", "PX", 50) == "OK"
        wait_until(lambda: info(cluster.nodes[0])["expired_keys"] == str(GROUPS), "one expiry in each group")


def test_pipeline_across_groups():
    """a pipeline that spans groups is answered in order, and each read sees the writes before it"""
    with Sharded(1) as cluster, cluster.nodes[0].connect() as one:
        steps = []
        for count in range(1, 41):
            for key in KEY.values():
                steps += [(["INCR", key], count), (["GET", key], b"%d" % count)]
            steps += [(["MGET", KEY[1], KEY[1]], [b"%d" % count] * 2), (["ECHO", count], b"%d" % count),
                      (["DBSIZE"], GROUPS)]
        steps += [(["FLUSHALL"], "OK"), (["SET", KEY[4], "after"], "OK"), (["DBSIZE"], 1), (["GET", KEY[1]], None)]
        one.send(b"".join(encode(*words) for words, _ in steps))
        assert [one.read() for _ in steps] == [reply for _, reply in steps]


def test_memory_limit():
    """--max-memory limits the keys of all groups together"""
    with Sharded(1, ["--max-memory", 3500]) as cluster:
        replies = [cluster.ask("SET", key, "x" * 1000) for key in KEY.values()]
        assert [reply[:3] for reply in replies] == ["OK"] * 3 + ["OOM"] * 3, replies


def test_slot_table():
    """every node redirects a key to its group's leader, and describes the same slot table"""
    with Sharded() as cluster:
        def look():
            return [([node.ask("GET", key) for key in KEY.values()], node.ask("RAFT", 4, "LEVEL", 2),
                     *(node.ask("CLUSTER", what) for what in ("SLOTS", "SHARDS", "NODES", "INFO", "MYID")),
                     json.loads(http_get(node, "/overview.json")[1])) for node in cluster.nodes]
        leaders, views = cluster.observe(look)
        ports = {number: cluster.nodes[leader - 1].client for number, leader in leaders.items()}
        ranges = {number: [-(-(number - 1) * 16384 // GROUPS), -(-number * 16384 // GROUPS) - 1] for number in KEY}
        for node, (reads, level, slots, shards, nodes, summary, myid, page) in zip(cluster.nodes, views):
            assert reads == [None if ports[number] == node.client else
                             "MOVED %d 127.0.0.1:%d" % (slot_of(key), ports[number]) for number, key in KEY.items()]
            assert level == "OK"
            assert [(row[:2], [each[1] for each in row[2:]]) for row in slots] == [(ranges[n], [ports[n]]) for n in KEY]
            for other, shard, line in zip(cluster.nodes, shards, nodes.decode().splitlines()):
                owned = [ranges[number] for number in KEY if leaders[number] == other.id]
                assert shard[1] == sum(owned, []) and shard[3][0][3] == other.client, shard
                assert line.split()[8:] == ["%d-%d" % tuple(each) for each in owned], line
                assert line.startswith(myid.decode()) == ("myself,master" in line) == (other is node), line
            assert b"cluster_state:ok" in summary and b"cluster_size:3" in summary
            assert {group["number"]: group["leader"] for group in page["groups"]} == leaders
            assert [member["groups_led"] for member in page["members"]] == [2, 2, 2]

        node = cluster.nodes[0]
        assert info(node)["role"] == "master" and node.ask("ROLE")[0] == b"master"
        assert 'raftkit_host_open_groups{group="0",node="1"} %d' % GROUPS in http_get(node, "/metrics")[1]
        for words in (["SENTINEL", "MASTERS"], ["SUBSCRIBE", "+switch-master"]):
            assert "not available with --groups" in node.ask(*words)
        assert "needs a group number from 1 to 6" in node.ask("RAFT", "LEADER")
        assert "must be from 1 to 6" in node.ask("RAFT", 7, "LEADER")
        assert "omit the group number" in node.ask("RAFT", 1, "METRICS")
        assert b"group:2\r\nslots:2731-5461\r\n" in node.ask("RAFT", 2, "STATUS")

        for key in KEY.values():
            cluster.put(key, key)
        with node.connect() as one:
            assert one.ask("READONLY") == "OK"
            wait_until(lambda: all(retry(transient.ELECTION, one.ask, "GET", key) == key.encode()
                                   for key in KEY.values()), "reads on followers")


def test_commands_without_keys():
    """SCAN, DBSIZE and FLUSHALL cover the groups that a node leads, and fail while a group has no leader"""
    with Sharded() as cluster:
        keys = sorted(key for group in KEY for key in keys_in(group, 3 * group))
        for key in keys:
            cluster.put(key, "v")
        leaders, views = cluster.observe(lambda: [
            (scan(node, "COUNT", 2), scan(node, "MATCH", "*1"), node.ask("DBSIZE")) for node in cluster.nodes])
        for node, view in zip(cluster.nodes, views):
            led = [key for key in keys if leaders[group_of(key)] == node.id]
            assert view == (led, [key for key in led if key.endswith("1")], len(led))

        def flush():
            for key in KEY.values():
                cluster.put(key, "v")
            return cluster.nodes[0].ask("FLUSHALL"), [cluster.ask("EXISTS", key) for key in KEY.values()]
        leaders, (reply, exist) = cluster.observe(flush)
        assert reply == "OK" and exist == [int(leaders[number] != 1) for number in KEY]

        survivor = cluster.nodes[0]
        for node in cluster.nodes[1:]:
            node.kill()
        wait_until(lambda: all(group["leader"] == "0" for group in groups_of(survivor).values()), "no leaders")
        for words in (["DBSIZE"], ["SCAN", 0], ["FLUSHALL"], ["CLUSTER", "SLOTS"], ["SET", KEY[1], "v"]):
            assert survivor.ask(*words).startswith("CLUSTERDOWN no leader elected in group 1"), words
        assert b"cluster_state:fail" in survivor.ask("CLUSTER", "INFO")
        wait_until(lambda: http_get(survivor, "/readyz")[1].startswith("not ready (no_leader): in group 1,"), "/readyz")
        assert "no leader of groups 1, 2, 3, 4, 5 and 6" in http_get(survivor, "/overview")[1]


def test_exactly_once():
    """a ONCE session belongs to one group, and any node answers a retry after that group's leader was killed"""
    with Sharded() as cluster:
        def until_known(node, *words):
            return retry(transient.ONCE, node.ask, "ONCE", *words)
        first = cluster.nodes[0]
        assert "send ONCE BEGIN <key>" in first.ask("ONCE", "BEGIN")
        session = until_known(first, "BEGIN", KEY[4])
        assert session.endswith(b"@4")
        assert [until_known(node, session, 1, "INCR", KEY[4]) for node in cluster.nodes] == [1, 1, 1]
        assert first.ask("ONCE", session, 2, "INCR", KEY[5]).startswith("CROSSSLOT")
        assert first.ask("ONCE", session, 2, "FLUSHALL").startswith("ERR with --groups")
        assert "not a valid session" in first.ask("ONCE", session[:-2], 2, "INCR", KEY[1])
        with first.connect() as one:
            replies = [one.ask(*words) for words in (["MULTI"], ["INCR", KEY[5]], ["ONCE", session, 2, "EXEC"])]
            assert replies[-1].startswith("CROSSSLOT"), replies
        cluster.nodes[wait_until(cluster.leaders)[4] - 1].kill()
        survivor = cluster.alive()[0]
        assert until_known(survivor, session, 1, "INCR", KEY[4]) == until_known(survivor, session, 1, "SETTLE") == 1
        assert cluster.ask("GET", KEY[4]) == b"1" and cluster.ask("GET", KEY[5]) is None


def test_failover():
    """redis-cli -c and redis-benchmark --cluster work after a kill, no acknowledged write is lost, the leaders spread
    again, and a restart of all nodes keeps the data"""
    need_tools()
    with Sharded(options=["--snapshot-entries", 100, "--trailing", 10]) as cluster:
        entry, victim = cluster.nodes[0], cluster.nodes[2]
        written = []

        def write_with_redis_cli(count):
            goal = len(written) + count
            for attempt in range(100 * count):
                key = "cli-%d-%d" % (goal, attempt)
                output = tool("redis-cli", entry, "-c", "SET", key, key).stdout
                if output == "OK\n" or is_accepted(Error(output), transient.IDEMPOTENT + DISCONNECTED):
                    written.append(key)
                if len(written) == goal:
                    return
                time.sleep(0.01)
            raise AssertionError("redis-cli could not write")

        def benchmark():
            done = tool("redis-benchmark", entry, "--cluster", "-t", "set,get,mset", "-n", 300, "-c", 6, "-q")
            if done.returncode == 0 and done.stdout.count("requests per second") == 3:
                return True
            return is_accepted(Error(done.stdout), transient.IDEMPOTENT + DISCONNECTED + BENCHMARK_IN_ELECTION)

        cluster.wait_until_balanced()
        wait_until(benchmark, "redis-benchmark on three nodes")
        with Load(cluster, clients=2) as load:
            write_with_redis_cli(20)
            victim.kill()
            write_with_redis_cli(40)
            cluster.wait_until_balanced()
            wait_until(benchmark, "redis-benchmark on two nodes")
            victim.start()
            cluster.wait_until_ready()
        assert load.acknowledged() > 0
        cluster.wait_until_balanced()
        for node in cluster.nodes:
            node.kill()
        cluster.start()
        cluster.verify()
        assert [cluster.ask("GET", key).decode() for key in written] == written
        assert [node.stop() for node in cluster.nodes] == [0, 0, 0]


def test_planned_failover():
    """one run of redis-benchmark --cluster reloads its slot table after a transfer of leadership, and keeps writing"""
    need_tools()
    with Sharded() as cluster:
        cluster.wait_until_balanced()
        output = Path(cluster.folder, "benchmark.log")
        with open(output, "wb") as log:
            benchmark = spawn(["redis-benchmark", "-p", str(cluster.nodes[0].client), "--cluster", "-t", "set", "-c",
                               "3", "-r", "1000000000", "-n", "1000000000", "-q"], stdout=log, stderr=log)

        def key_counts():
            assert benchmark.poll() is None, "redis-benchmark has exited"
            return {number: int(group["keys"]) for number, group in groups_of(cluster.nodes[0]).items()}

        def written_groups():
            """Waits until three groups get writes. redis-benchmark may use only one slot of each node."""
            before = key_counts()
            return wait_until(lambda: len(groups := [number for number, count in key_counts().items()
                                                     if count > before[number] + 20]) >= 3 and groups, "writes")

        group = written_groups()[0]
        assert retry(transient.TRANSFER, cluster.ask, "RAFT", group, "TRANSFER") == "OK"
        wait_until(lambda: key_counts() and b"slots configuration changed" in output.read_bytes(), "the reload")
        written_groups()
        benchmark.kill()


def test_libraries():
    """ioredis and node-redis write to all slots again while the killed node stays down, and lose no write"""
    need_libraries()
    modes = ["ioredis-cluster", "redis-cluster"]  # Only node-redis 5 gets the workaround of KVD_REFRESH_SLOTS.
    if int(subprocess.check_output(["node", "--version"])[1:].split(b".")[0]) >= 20:
        modes.append("redis6-cluster")
    else:
        print("raftkit: not run: node-redis 6 needs Node.js 20")
    with Sharded() as cluster:
        cluster.wait_until_balanced()
        with Writers(cluster, [node.client for node in cluster.nodes], 0, modes, KVD_REFRESH_SLOTS="1") as writers:
            def written(mode):
                writers.written(mode)
                with open(writers.books[mode]) as book:
                    return [line.split() for line in book if line.endswith("\n")]

            writers.go_on(modes)
            cluster.nodes[1].kill()
            writers.go_on(modes)
            for mode in modes:
                before = len(written(mode))
                wait_until(lambda: {group_of(key) for key, _ in written(mode)[before:]} == set(KEY), mode)
            pairs = [pair for mode in modes for pair in written(mode)]
            errors = writers.stop()
        assert not any("stale read" in kinds for kinds in errors.values()), errors
        for group in KEY:
            keys, values = zip(*(pair for pair in pairs if group_of(pair[0]) == group))
            assert cluster.ask("MGET", *keys) == [value.encode() for value in values]


def test_number_of_groups():
    """the number of groups cannot change, and nodes with different numbers reject each other"""
    with Sharded(2, start=False) as cluster, Cluster(1) as single:
        first, second = cluster.nodes
        first.start()
        second.start(override={"--groups": "4"})
        for node, groups in ((first, 6), (second, 4)):
            node.wait_for_log("was started with a different --groups or --cluster-name. This node runs with "
                              "--groups %d" % groups)
        assert http_get(first, "/readyz")[0] == 503
        assert second.stop() == 0
        code, line = failed_start(second)
        assert code == 3 and line.endswith("cannot change. Start this node with --groups 4"), line
        assert first.stop() == 0 and single.nodes[0].stop() == 0
        code, line = failed_start(single.nodes[0], **{"--data": first.data})
        assert code == 3 and line.endswith("Start this node with --groups 6"), line
        code, line = failed_start(first, **{"--data": single.nodes[0].data})
        assert code == 3 and line.endswith("Start this node without --groups"), line
        for node in (first, single.nodes[0]):
            code, line = failed_start(node, **{"--data": first.data + "/log"})
            assert code == 3 and line.endswith("Give --data %s to start that node" % Path(first.data).resolve()), line
            node.options = ["--cluster-name", "other"]
        for node, other, created in ((first, single.nodes[0], "without"), (single.nodes[0], first, "with")):
            code, line = failed_start(node, **{"--data": other.data})
            assert code == 3 and "created %s --groups, and with a different --cluster-name" % created in line, line


def test_adding_and_removing():
    """a cluster is bootstrapped on request, a new node joins every group, and the old node leaves them"""
    with Sharded(1, ["--found", "on-request"], start=False) as cluster:
        first = cluster.nodes[0].start()
        assert http_get(first, "/readyz")[0] == 503
        assert retry(transient.STARTING, first.ask, "RAFT", "FOUND") == "OK"
        for key in KEY.values():
            cluster.put(key, key)
        second = Node(cluster, 2)
        cluster.nodes.append(second)
        second.start("--join", info(first)["cluster_id"])
        second.wait_for_log("RAFT <group> ADD 2 127.0.0.1:%d VOTER, for every group" % second.peer)
        second.wait_for_log("open groups have no leader")
        assert "change_members()" not in second.log_text()
        cluster.add_voter(second)
        cluster.wait_until_ready()
        for group in KEY:
            cluster.remove(group, 1)
            wait_until(lambda: groups_of(second)[group]["members"] == "2", "the removal")
        first.kill()
        assert [cluster.ask("GET", key).decode() for key in KEY.values()] == list(KEY.values())


def test_partly_joined_node():
    """a node claims no slots of the groups that it has not joined"""
    with Sharded(1) as cluster:
        second = Node(cluster, 2)
        cluster.nodes.append(second)
        second.start("--join", info(cluster.nodes[0])["cluster_id"])
        assert retry(transient.CHANGE, cluster.ask, "RAFT", 1, "ADD", 2, "127.0.0.1:%d" % second.peer) == "OK"
        wait_until(lambda: groups_of(second)[1]["members"] not in ("", "1"), "the membership of group 1")
        for table in ("SLOTS", "SHARDS"):
            reply = second.ask("CLUSTER", table)
            assert isinstance(reply, Error) and reply.startswith("CLUSTERDOWN") and "group 2" in reply, reply
        own = next(line for line in second.ask("CLUSTER", "NODES").decode().splitlines() if "myself" in line)
        assert "-16383" not in own, own


def test_wrong_backup():
    """--begin-with rejects a backup whose snapshots do not match the groups"""
    with Sharded(1) as cluster:
        node, backup = cluster.nodes[0], Path(cluster.folder, "backup")
        for key in KEY.values():
            cluster.put(key, key)
        assert len(node.ask("SNAPSHOT")) == GROUPS and node.stop() == 0
        for group, source in {1: 1, 2: 2, 3: 4, 4: 3, 5: 5, 6: 6}.items():
            shutil.copytree(max(Path(node.data).glob("snap/%d-*/snap-*" % source)), backup / str(group))
        node.options = ["--begin-with", str(backup)]
        for groups, reason in ((6, "backup/3: the snapshot has keys outside the slots 5462-8191"),
                               (5, "the backup has more groups")):
            code, line = failed_start(node, **{"--data": "%s-%d" % (node.data, groups), "--groups": str(groups)})
            assert code == 3 and reason in line, line
        code, text = inspect("verify", backup)
        assert code == 0 and text.count(": intact") == GROUPS and "groups in this backup: 6" in text, text
        shutil.rmtree(backup / "2")
        (backup / "2").mkdir()
        os.truncate(max((backup / "5").iterdir(), key=os.path.getsize), 1)
        code, text = inspect("verify", backup)
        assert code == 1 and "DAMAGED %s/2:" % backup in text and "DAMAGED %s/5/" % backup in text, text


def test_copied_backup():
    """--begin-with reads incremental snapshots from copies of the groups' snapshot directories"""
    with Sharded(1, ["--incremental-snapshots", "yes"]) as cluster:
        node, backup = cluster.nodes[0], Path(cluster.folder, "backup")
        keys = keys_in(1, 2)
        for key, value in zip(keys, ("a" * 10000, "b")):
            cluster.put(key, value)
            retry(transient.SNAPSHOT, node.ask, "SNAPSHOT")
        node.kill()
        assert "section changes" in inspect("show", node.data)[1]
        for group in KEY:
            shutil.copytree(next(Path(node.data).glob("snap/%d-*" % group)), backup / str(group))
        node.data += "-restored"
        node.start("--begin-with", str(backup))
        assert [cluster.ask("GET", key) for key in keys] == [b"a" * 10000, b"b"]


def inspect(*words):
    done = subprocess.run([os.environ["KVD_INSPECT"], *words], stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          text=True, timeout=DEADLINE)
    return done.returncode, done.stdout


def test_lost_quorum():
    """inspect recover keeps the acknowledged writes of all survivors, and the new cluster accepts only new nodes"""
    with Sharded(options=["--incremental-snapshots", "yes"]) as cluster:
        first, second, lost = cluster.nodes
        keys = {group: keys_in(group, 8) for group in KEY}
        for at in range(8):
            if at in (5, 6):  # The second snapshot is incremental, and the last two keys are only in the log.
                for node in cluster.nodes:
                    wait_until(lambda: all(group["keys"] == str(at) for group in groups_of(node).values()), "the keys")
                    retry(transient.SNAPSHOT, node.ask, "SNAPSHOT")
            if at == 7:  # Each survivor lacks the last write of one group.
                for number in (1, 2):
                    cluster.remove(number, number)
                    wait_until(lambda: str(number) not in groups_of(lost)[number]["members"], "the removal")
            for group in KEY:
                cluster.put(keys[group][at], keys[group][at] * (1000 if at < 5 else 1))
        recovered, old_id = first.data + "-recovered", info(first)["cluster_id"]
        code, text = inspect("recover", first.data, recovered, "--yes")
        assert code == 3 and "is in use" in text, text
        for node in cluster.nodes:
            node.kill()
        shutil.rmtree(Path(lost.data, "log"))
        code, line = failed_start(lost)
        assert code == 3 and "RAFT <group> REMOVE 3" in line and "inspect recover" in line, line

        code, text = inspect("recover", first.data, recovered, "--survivor", second.data, "--yes")
        assert code == 0 and [line.split()[:2] for line in text.splitlines()[1:3]] == [["1", "2"], ["2", "1"]], text
        assert "section changes" in inspect("show", first.data)[1]  # A snapshot is incremental.
        first.data = recovered
        first.start()
        first.wait_for_log("--cluster lists nodes=1,2,3, but the members of group 1 are nodes=1.")
        new_id = info(first)["cluster_id"]
        assert new_id != old_id and "cluster    %s\n" % new_id in inspect(recovered)[1]
        second.start()
        second.wait_for_log("one of the two directories comes from inspect recover")
        second.kill()
        assert "join()" not in first.log_text() + second.log_text()
        second.options = ["--join", new_id]
        code, line = failed_start(second)
        assert code == 3 and "--join needs a new data directory" in line, line

        second.data += "-new"
        second.start()
        cluster.add_voter(second)
        cluster.wait_until_ready()
        for group, names in keys.items():
            assert cluster.ask("MGET", *names) == [key.encode() * (1000 if key in names[:5] else 1) for key in names]
        wait_until(lambda: all(group["keys"] == "8" for group in groups_of(second).values()), "the keys on node 2")


def test_wiped_node():
    """with --heal yes, a node whose directory was wiped returns to every group"""
    with Sharded(options=["--heal", "yes"]) as cluster:
        for key in KEY.values():
            cluster.put(key, key)
        wiped = cluster.nodes[1]
        wiped.kill()
        shutil.rmtree(wiped.data)
        wiped.start()
        cluster.wait_until_ready()
        assert [group["keys"] for group in groups_of(wiped).values()] == ["1"] * GROUPS
        assert "was removed" not in wiped.log_text()


def test_repair():
    """a node with a corrupt entry in one group advises --repair yes, which fetches that entry again"""
    with Sharded() as cluster:
        node = cluster.nodes[1]
        for count, (key, value) in enumerate(zip(keys_in(1, 4), ["first", "the corrupt entry", "later", "last"]), 1):
            cluster.put(key, value)
            wait_until(lambda: groups_of(node)[1]["keys"] == str(count), "the node to apply the write")
        node.kill()
        for segment in Path(node.data, "log").glob("wal-*"):
            if (offset := segment.read_bytes().rfind(b"the corrupt entry")) >= 0:
                with segment.open("r+b") as file:
                    file.seek(offset)
                    file.write(b"#")
        code, line = failed_start(node)
        assert code == 3 and "group 1" in line and "--repair yes" in line, line
        node.start("--repair", "yes")
        cluster.wait_until_ready()
        wait_until(lambda: groups_of(node)[1]["keys"] == "4", "the node to apply the fetched entries")


def test_tls_and_users():
    """the nodes connect with TLS, and a group number does not bypass the permissions of RAFT"""
    need_tls()
    (admin, first), (password, second) = new_user("root", "admin"), new_user("app", "write")
    cluster = SecuredSharded(options=["--groups", GROUPS], election=SHORT).admit(first + second, ("root", admin))
    with cluster.certify(Authority(), "--tls-cluster", "yes"):
        cluster.start()
        cluster.put(KEY[1], "v")
        node = cluster.nodes[0]
        wait_until(lambda: node.ask("RAFT", "TLS").count(b"secured=1") == 2, "both peers to use TLS")
        assert http_get(node, "/overview")[0] == 401
        with node.connect() as one:
            assert one.ask("AUTH", "app", password) == "OK"
            assert isinstance(one.ask("RAFT", 2, "LEADER"), int)
            assert one.ask("RAFT", 2, "TRANSFER").startswith("NOPERM")
            assert one.ask("RAFT", 2, 2, "TRANSFER").startswith("ERR unknown subcommand")
            assert one.ask("RESET") == "RESET" and one.ask("RAFT", 2, "LEADER").startswith("NOAUTH")


if __name__ == "__main__":
    run(tests_of(globals()), together=4)
