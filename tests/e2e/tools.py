"""redis-cli and redis-benchmark against kvd, the command lines of kvload and inspect, and the bytes that client
libraries send when they connect."""

import calendar
import json
import os
import re
import shutil
import subprocess
import time
import urllib.error
import urllib.request

from support import DEADLINE, HERE, KVLOAD, Cluster, Error, NotRun, encode, folder, run, tests_of, wait_until


def tool(name):
    if not shutil.which(name):
        raise NotRun(name + " was not found (apt install redis-tools)")
    return name


def cli(node, *words, feed=None, status=0):
    done = subprocess.run([tool("redis-cli"), "-p", str(node.client)] + list(words), input=feed, text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.PIPE, timeout=DEADLINE)
    assert done.returncode == status, (words, done)
    assert "AUTH" not in done.stderr and "failed" not in done.stderr, (words, done.stderr)
    return done.stdout


def test_redis_cli():
    """redis-cli: one command, a pipe, -3, --csv, --no-raw, --json, --scan, --bigkeys, mass insertion"""
    with Cluster(1) as cluster:
        node = cluster.leader()
        assert cli(node, "SET", "k", "v") == "OK\n"
        assert cli(node, "GET", "k") == "v\n"
        assert cli(node, "-3", "GET", "k") == "v\n"
        assert cli(node, "--no-raw", "GET", "k") == '"v"\n'
        assert cli(node, "--csv", "MGET", "k", "nope") == '"v",NULL\n'
        assert cli(node, "--csv", "-3", "CONFIG", "GET", "save") in ('"save",""\n', '"save","",\n')
        assert json.loads(cli(node, "--json", "MGET", "k", "nope")) == ["v", None]
        assert cli(node, feed="SET a 1\nINCR a\nGET a\nMULTI\nINCR a\nEXEC\n") == "OK\n2\n2\nOK\nQUEUED\n3\n"
        assert "ERR wrong number of arguments for 'get' command" in cli(node, "GET")
        assert sorted(cli(node, "--scan").split()) == ["a", "k"]
        assert cli(node, "--scan", "--pattern", "k*").split() == ["k"]
        # The cluster section says that it is one; --bigkeys samples by SCAN, TYPE is not there.
        feed = "".join(encode("SET", "m%d" % k, "v" * k).decode() for k in range(1000))
        assert "errors: 0, replies: 1000" in cli(node, "--pipe", feed=feed)
        assert cli(node, "DBSIZE") == "1002\n"
        cli(node, "-e", "INCR", "k", status=1)


def test_metrics():
    """the same metrics by HTTP and by command, as promtool reads them"""
    with Cluster(1) as cluster:
        node = cluster.leader()
        cli(node, "SET", "k", "v")
        cli(node, "RAFT", "SNAPSHOT")
        place = "http://127.0.0.1:%d/" % node.client
        with urllib.request.urlopen(place + "metrics", timeout=DEADLINE) as answer:
            text = answer.read().decode()
        said = dict(line.rsplit(" ", 1) for line in text.splitlines() if not line.startswith("#"))
        labels = '{group="1",node="%d"' % node.id
        assert said["raftkit_role" + labels + "}"] == "3", text
        assert said["raftkit_snapshot_saves_total" + labels + ',result="ok",cause="request"}'] == "1", text
        assert float(said["raftkit_disk_free_bytes" + labels + "}"]) > 0, text
        raw, stored = (int(said["raftkit_snapshot_bytes" + labels + ',form="%s"}' % form]) for form in ("raw", "stored"))
        assert 0 < raw < stored < raw + 400, text  # one checksum for each section
        assert float(said["raftkit_wal_fsync_duration_seconds_sum" + labels + "}"]) > 0, text
        assert "raftkit_snapshot_capture_duration_seconds_count" + labels + "} 1\n" in cli(node, "RAFT", "METRICS")
        try:
            urllib.request.urlopen(place, timeout=DEADLINE)
            raise AssertionError("only /metrics is there")
        except urllib.error.HTTPError as refused:
            assert refused.code == 404
        if shutil.which("promtool"):
            done = subprocess.run(["promtool", "check", "metrics"], input=text, text=True, capture_output=True)
            assert done.returncode == 0, done


def test_overview():
    """the status page and its data, for browsers that ask this server by a name of its own, and for programs"""
    with Cluster(3, ["--allowed-hosts", "db.example.com"]) as cluster:
        leader, follower = cluster.leader(), cluster.followers()[0]

        def get(path, **headers):
            place = "http://127.0.0.1:%d%s" % (leader.client, path)
            named = {name.replace("_", "-"): value for name, value in headers.items()}
            try:
                with urllib.request.urlopen(urllib.request.Request(place, headers=named), timeout=DEADLINE) as answer:
                    return answer.status, answer.read().decode()
            except urllib.error.HTTPError as refused:
                return refused.code, refused.read().decode()
        status, text = get("/overview.json")
        seen = json.loads(text)
        assert status == 200 and seen["node"]["id"] == seen["node"]["leader"] == leader.id, seen
        assert [(one["id"], one["silent"]) for one in seen["members"]] == [(1, False), (2, False), (3, False)], seen
        assert seen["members"][follower.id - 1]["client_address"] == "127.0.0.1:%d" % follower.client, seen
        assert seen["disk"]["free_bytes"] > 0 and seen["disk"]["log_bytes"] > 0, seen
        for path in ("/overview", "/overview?x"):
            status, text = get(path)
            assert status == 200 and text.startswith("<!doctype html>") and text.endswith("</html>\n"), text
        # What browsers send, with quotes that are no Redis command's; from here, and from pages of other sites.
        firefox = {"User_Agent": "Mozilla/5.0", "Sec_CH_UA": '"Not)A;Brand";v="8", "x'}
        for headers, wanted in (({}, 200), ({"Host": "db.example.com"}, 200), ({"Host": "example.org"}, 421),
                                ({"Origin": "http://example.org"}, 403)):
            for path in ("/overview", "/overview.json"):
                status, text = get(path, **firefox, **headers)
                assert status == wanted and ("kvd" in text) == (wanted == 200), (path, headers, status, text)
        assert get("/overview", Sec_Fetch_Site="cross-site")[0] == 200  # a link may lead there
        assert get("/overview.json", Sec_Fetch_Site="cross-site")[0] == 403
        with leader.connect() as one:  # headers without an end
            try:
                one.send(b"GET /overview HTTP/1.1\r\n" + b"x: " + b"y" * 90000)
            except ConnectionError:
                pass
            assert one.closed_by_peer()
        assert leader.ask("PING") == "PONG"


def test_redis_cli_follows():
    """redis-cli -c follows the redirection of a follower, for reads and writes"""
    with Cluster() as cluster:
        follower = cluster.followers()[0]
        assert cli(follower, "SET", "k", "v").startswith("MOVED ")
        assert cli(follower, "-c", "SET", "k", "v") == "OK\n"
        assert cli(follower, "-c", "GET", "k") == "v\n"
        assert cli(follower, "-c", feed="SET k w\nGET k\n").endswith("OK\nw\n")
        nodes = cli(follower, "CLUSTER", "NODES")
        assert nodes.count("\n") >= 3 and "0-16383" in nodes and "myself" in nodes, nodes


def test_redis_benchmark():
    """redis-benchmark ends with 0 and without a warning, and every request is an entry of the log"""
    with Cluster() as cluster:
        leader = cluster.leader()
        before, begun = leader.raft()["commit_index"], time.monotonic()
        for words in (["-t", "ping,set,get,incr,mset", "-n", "2000", "-c", "20"],
                      ["-t", "set,get", "-n", "8000", "-c", "50", "-P", "16", "-r", "1000", "-d", "128"],
                      ["-t", "set", "-n", "1000", "--threads", "2", "--csv"]):
            done = subprocess.run([tool("redis-benchmark"), "-p", str(leader.client), "-q"] + words, text=True,
                                  stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=DEADLINE)
            assert done.returncode == 0, done.stdout
            assert "WARN" not in done.stdout and "rror" not in done.stdout, done.stdout
        writes = 2000 * 3 + 8000 + 1000  # set, incr, mset; reads leave nothing in the log
        assert leader.raft()["commit_index"] - before >= writes
        clock_entries_max = min(writes, (time.monotonic() - begun) * 1000)
        assert leader.raft()["commit_index"] - before < writes + clock_entries_max + 100


def test_kvload_command_line():
    """kvload refuses bad options with 2, and a lost key, a wrong one or no cluster with 1"""
    def kvload(*words):
        return subprocess.run([KVLOAD] + list(words), stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
                              timeout=DEADLINE)
    for words in ((), ("--nodes",), ("--nodes", "x", "--keys", "1"), ("--nodes", "127.0.0.1:1"), ("--frob", "1"),
                  ("--nodes", "127.0.0.1:1", "--seconds", "x"), ("--nodes", "127.0.0.1:1", "--keys", "0"),
                  ("--nodes", "127.0.0.1:1", "--keys", "1", "--prefix", "a b"),
                  ("--nodes", "127.0.0.1:1", "--verify", "/nowhere")):
        done = kvload(*words)
        assert done.returncode == 2 and done.stderr.startswith("kvload: "), (words, done)
    assert kvload("--help").returncode == 0
    with Cluster(1) as cluster:
        book = os.path.join(cluster.folder, "book")
        nodes = ["--nodes", cluster.addresses()]
        done = kvload(*nodes, "--keys", "200", "--acknowledged", book, "--value-bytes", "300")
        assert done.returncode == 0 and done.stdout.split("\n")[-2].startswith("200 keys acknowledged"), done
        done = kvload(*nodes, "--verify", book)  # On a busy host, a line of progress may come first.
        assert done.stdout.splitlines()[-1] == "200 acknowledged keys: 0 missing, 0 wrong, 0 not read", done
        node = cluster.leader()
        assert node.ask("DEL", "load:0:0") == 1
        done = kvload(*nodes, "--verify", book)
        assert done.returncode == 1 and "1 missing, 0 wrong" in done.stdout, done
        assert node.ask("SET", "load:0:0", "something else") == "OK"
        done = kvload(*nodes, "--verify", book)
        assert done.returncode == 1 and "0 missing, 1 wrong" in done.stdout, done
        node.kill()
        done = kvload(*nodes, "--verify", book, "--patience", "1")
        assert done.returncode == 1 and "200 not read" in done.stdout, done
        done = kvload(*nodes, "--seconds", "1")
        assert done.returncode == 1 and "0 keys acknowledged" in done.stdout, done


def test_inspect():
    """inspect names what is in a data directory, in use or not, and with 1 what is damaged in it"""
    def inspect(*words):
        done = subprocess.run([os.environ["KVD_INSPECT"]] + list(words), stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                              text=True, timeout=DEADLINE)
        return done.returncode, done.stdout
    assert inspect()[0] == 2
    begun = time.gmtime()
    with Cluster(1, ["--snapshot-entries", 0]) as cluster:
        node = cluster.leader()
        cluster.write(20)
        assert node.ask("SNAPSHOT") >= 20
        for alive in (True, False):
            status, text = inspect("show", node.data, "--entries")
            assert status == 0, text
            assert "node.identity: node=1" in text and " command " in text, text
            assert text.count("manifest.snap: at=") == 1, text
            assert any(time.strftime("saved=%Y-%m-%dT", day) in text for day in (begun, time.gmtime())), text
            assert float(re.search(r" took=([\d.]+)", text)[1]) <= time.time() - calendar.timegm(begun), text
            status, summary = inspect(node.data)
            assert status == 0 and "members    1=127.0.0.1:%d\n" % node.peer in summary, summary
            assert "log        entries 1 to " in summary and "damage     none" in summary, summary
            # Its own locks are nothing to tell of.
            assert not re.search(r"\block", text) and "not created by raftkit" not in text, text
            if alive:
                assert node.stop() == 0
        snap = os.path.join(node.data, "snap")
        for name in ("staging-x", "trash-x", "snap-x.corrupt", "x"):
            os.mkdir(os.path.join(snap, name))
        text = inspect("show", node.data)[1]
        for name, what in (("staging-x", "being written"), ("trash-x", "removed"), ("snap-x.corrupt", "damaged"),
                           ("x", "not created by raftkit")):
            assert "snap/%s: %s" % (name, what) in text, text
        manifest = os.path.join(snap, next(n for n in sorted(os.listdir(snap)) if n.startswith("snap-0")), "manifest.snap")
        with open(manifest, "r+b") as file:
            file.seek(40)
            file.write(b"\xff\xff")
        status, text = inspect("show", node.data)
        assert status == 1 and "DAMAGED" in text and manifest in text, text


def test_inspect_agrees_with_a_start():
    """a node starts unless inspect verify finds corruption, or if its snapshot covers that corruption"""
    options = ["--snapshot-entries", 0, "--trailing", 600, "--segment-bytes", 16384]
    with Cluster(1, options) as cluster:
        node = cluster.leader()
        cluster.write(800)  # A segment holds at most 200 of these entries, so the trailing ones fill at least three.
        assert node.ask("SNAPSHOT") >= 800
        wait_until(lambda: node.raft()["first_log_index"] > 1, "the compaction")
        cluster.write(400, prefix="more")
        assert node.stop() == 0
        whole, snap = node.data, os.path.join(node.data, "snap")
        segments = sorted(name for name in os.listdir(whole) if name.startswith("wal-"))
        assert len(segments) > 2 and len(os.listdir(snap)) > 1
        covered = segments[1:2]
        for gone, status in (([], 0), (segments[-1:], 1), (covered, 1), (segments[-2:-1], 1), (segments, 1), (["snap"], 1),
                             (["node.identity"], 1), (segments + ["node.identity"], 1)):
            node.data = "%s-%d" % (whole, len(os.listdir(cluster.folder)))
            shutil.copytree(whole, node.data)
            for name in gone:
                path = os.path.join(node.data, name)
                shutil.rmtree(path) if os.path.isdir(path) else os.remove(path)
            done = subprocess.run([os.environ["KVD_INSPECT"], "verify", node.data], stdout=subprocess.PIPE, text=True,
                                  timeout=DEADLINE)
            assert done.returncode == status and ("DAMAGED" in done.stdout) == (status == 1), (gone, done)
            if status == 0 or gone is covered:
                node.start()
                assert cluster.leader().ask("DBSIZE") == 1200
                assert node.stop() == 0
            else:
                assert node.start(wait=False).process.wait(DEADLINE) == 3, (gone, node.log_text()[-600:])


def transcripts():
    """Each file: lines of JSON strings, every one a request's bytes as the library sent them."""
    place = os.path.join(HERE, "transcripts")
    for name in sorted(os.listdir(place)):
        with open(os.path.join(place, name)) as file:
            yield name[:-6], [json.loads(text).encode("latin1") for text in file if text.strip()]


# What a library needs to see; any other error of its connection phase it takes in its stride.
TOLERATED = ("ERR unknown command", "ERR unknown subcommand")


def test_transcripts():
    """what ioredis, node-redis and redis-cli send when they connect is answered as they need it"""
    with Cluster() as cluster:
        leader = cluster.leader()
        count = 0
        for name, requests in transcripts():
            count += 1
            for node in (leader, cluster.followers()[0]):
                with node.connect() as one:
                    for raw in requests:
                        sent = raw.count(b"\r\n*") + 1 if raw.startswith(b"*") else 1
                        if b"SUBSCRIBE" in raw.upper():  # a reply for each channel
                            sent = int(raw[1:raw.index(b"\r")]) - 1
                        one.send(raw)
                        for _ in range(sent):
                            reply = one.read()
                            text = raw.upper()
                            if isinstance(reply, Error):
                                moved = node is not leader and reply.startswith("MOVED")
                                assert moved or reply.startswith(TOLERATED), (name, raw, reply)
                                assert b"HELLO" not in text and b"INFO" not in text.split(b"\r\n")[2:3], (name, reply)
                            elif b"CLUSTER" in text and b"SLOTS" in text:
                                assert reply[0][2][1] == leader.client, (name, reply)
                            elif b"CLUSTER" in text and b"INFO" in text:
                                assert b"cluster_state:ok" in reply, (name, reply)
                            elif b"GET-MASTER-ADDR" in text:
                                assert reply == [b"127.0.0.1", b"%d" % leader.client], (name, reply)
                            elif text == b"*1\r\n$4\r\nINFO\r\n":
                                assert b"loading:0" in reply and b"master_link_status:down" not in reply
                    assert one.ask("PING") in ("PONG", [b"pong", b""]), name
        assert count >= 5, count


if __name__ == "__main__":
    run(tests_of(globals()))
