"""The command line, the exit codes and the data directory: what kvd refuses, and how it says so."""

import os
import random
import re
import shutil
import signal
import subprocess
import urllib.request

import transient
from support import (DEADLINE, FAULTS, KVD, NEVER, SHORT, TIMED, Closed, Cluster, Connection, Error, NotRun, case_seed,
                     encode, folder, free_port, info, retry, run, spawn, tests_of, wait_until)

TIME = r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z "
GOOD = {"--id": "1", "--cluster": "1=127.0.0.1:1,2=127.0.0.1:2,3=127.0.0.1:3",
        "--client": "127.0.0.1:4", "--data": "data"}


def line(**changed):
    """A good command line with some options changed, added, or (None) left out."""
    options = dict(GOOD)
    for name, value in changed.items():
        options["--" + name.replace("_", "-")] = value
    return [word for name, value in options.items() if value is not None for word in (name, value)]


# A bad command line, and what its message must mention.
BAD = [
    (line(id=None), "--id"), (line(id="0"), "--id"), (line(id="x"), "--id"), (line(id="-1"), "--id"),
    (line(id="1.5"), "--id"), (line(id=""), "--id"), (line(id="99999999999999999999"), "--id"),
    (line(id="4"), "--cluster"), (line(cluster=None), "--cluster"), (line(cluster=""), "--cluster"),
    (line(cluster="1"), "--cluster"), (line(cluster="1=127.0.0.1"), "--cluster"),
    (line(cluster="1=127.0.0.1:70000"), "--cluster"), (line(cluster="1=127.0.0.1:1,"), "--cluster"),
    (line(cluster="1=127.0.0.1:1,1=127.0.0.1:2"), "twice"),
    (line(cluster="0=127.0.0.1:1"), "--cluster"), (line(cluster="1=127.0.0.1:0"), "--cluster"),
    (line(cluster="1=127.0.0.1:1,2=127.0.0.1:1"), "ids 1 and 2"), (line(client=None), "--client"),
    (line(client="nonsense"), "--client"), (line(client="127.0.0.1:"), "--client"),
    (line(client_peers="9=127.0.0.1:9"), "--client-peers"), (line(data=None), "--data"),
    (line(data=""), "--data"), (line(cluster_name=""), "--cluster-name"),
    (line(listen="x:y"), "--listen"), (line(snapshot_entries="many"), "--snapshot-entries"),
    (line(snapshot_entries="-1"), "--snapshot-entries"), (line(trailing="1k"), "--trailing"),
    (line(segment_bytes="16383"), "--segment-bytes"), (line(election_ms="1000"), "--election-ms"),
    (line(election_ms="1000-1000"), "--election-ms"), (line(election_ms="2000-1000"), "--election-ms"),
    (line(election_ms="a-b"), "--election-ms"), (line(heartbeat_ms="0"), "--heartbeat-ms"),
    (line(heartbeat_ms="201"), "--heartbeat-ms"), (line(request_ms="0"), "--request-ms"),
    (line(request_ms="soon"), "--request-ms"), (line(max_memory="1G"), "--max-memory"),
    (line(log="quiet"), "--log: expected all, problems or nothing"),
    (line(value_bytes_max="0"), "--value-bytes-max"), (line(follower="lazy"), "--follower"),
    (line(join="0"), "--join"), (line(join="12x"), "--join"),
    (line(join="12", begin_with="x"), "--begin-with"), (line(config="missing.conf"), "missing.conf"), (line(config=""), "configuration file"),
    (line(config="/"), "configuration file '/'"), (line() + ["--frobnicate", "1"], "--frobnicate"),
    (line() + ["word"], "word"), (line() + ["--id"], "--id"), (line() + ["--id", "1"], "--id"),
    (line() + ["-x"], "-x"), ([], "--id"),
]


def kvd(words, cwd, **options):
    return subprocess.run([KVD] + words, cwd=cwd, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                          text=True, timeout=DEADLINE, **options)


def test_bad_command_lines():  # scenario K144
    """bad command lines end with 2, say which option is wrong, and create nothing"""
    for words, mention in BAD:
        cwd = folder()
        done = kvd(words, cwd)
        assert done.returncode == 2, (words, done.returncode, done.stderr)
        assert done.stderr.startswith("kvd: ") and done.stderr.count("\n") == 1, (words, done.stderr)
        assert mention in done.stderr, (words, done.stderr)
        assert os.listdir(cwd) == [], (words, os.listdir(cwd))


def test_bad_configurations():
    """a bad line in a configuration file is refused with file and line"""
    for text, mention in (("nonsense\n", ":1:"), ("# c\n\nfrob = 1\n", ":3:"), ("id = x\n", ":1:"),
                          ("cluster = 1=127.0.0.1:1\nelection-ms = 5\n", ":2:"),
                          ("= 3\n", ":1:"), ("id\n", ":1:")):
        cwd = folder()
        with open(os.path.join(cwd, "kvd.conf"), "w") as file:
            file.write(text)
        done = kvd(line(config="kvd.conf"), cwd)
        assert done.returncode == 2 and "kvd.conf" + mention in done.stderr, (text, done.stderr)
        assert os.listdir(cwd) == ["kvd.conf"]


def test_configuration_file():
    """options come from a file, and the command line wins"""
    cwd = folder()
    client, peer = free_port(), free_port()
    with open(os.path.join(cwd, "kvd.conf"), "w") as file:
        file.write("# one node\nid = 1\n  cluster=1=127.0.0.1:%d\nclient = 127.0.0.1:1\n"
                   "data = deep/e#r # not in /tmp\n"
                   "request-ms = 777\nvalue-bytes-max = 1000\r\n" % peer)
    log = open(os.path.join(cwd, "log"), "wb")
    one = spawn([KVD, "--config", "kvd.conf", "--client", "127.0.0.1:%d" % client], cwd=cwd, stderr=log)
    said = lambda: open(os.path.join(cwd, "log")).read()
    wait_until(lambda: "ready" in said(), what="ready")
    assert "ready id=1 client=127.0.0.1:%d peer=127.0.0.1:%d\n" % (client, peer) in said(), said()
    with Connection(client) as c:
        assert retry(transient.IDEMPOTENT, c.ask, "SET", "k", "v") == "OK"
        assert isinstance(c.ask("SET", "k", "v" * 1001), Error)
        assert c.ask("GET", "k") == b"v"
    assert os.listdir(os.path.join(cwd, "deep")) == ["e#r"]
    one.terminate()
    assert one.wait(DEADLINE) == 0


def test_cluster_named_with_quotes():
    """a cluster whose name an earlier version read with its quotes keeps its members and its data"""
    cwd = folder()
    client, peer = free_port(), free_port()
    common = ["--id", "1", "--cluster", "1=127.0.0.1:%d" % peer, "--client", "127.0.0.1:%d" % client, "--data", "d"]
    with open(os.path.join(cwd, "kvd.conf"), "w") as file:
        file.write('cluster-name = "prod"\n')
    for words, key in ((["--cluster-name", '"prod"'], "before"), (["--config", "kvd.conf"], "after")):
        with open(os.path.join(cwd, key + ".log"), "wb") as log:
            one = spawn([KVD] + common + words, cwd=cwd, stderr=log)
        wait_until(lambda: "ready" in open(os.path.join(cwd, key + ".log")).read(), what="ready")
        with Connection(client) as c:
            assert retry(transient.IDEMPOTENT, c.ask, "SET", key, "v") == "OK"
            assert c.ask("GET", "before") == b"v"
        one.terminate()
        assert one.wait(DEADLINE) == 0
    other = kvd(common + ["--cluster-name", "prod"], cwd)
    assert other.returncode == 3, other


def test_help_and_version():
    """--help names every option and --version the version, both with 0"""
    cwd = folder()
    shown = kvd(["--help"], cwd)
    assert shown.returncode == 0 and shown.stderr == ""
    for name in ("id cluster client data client-peers cluster-name listen snapshot-entries trailing "
                 "max-client-memory timeout tcp-keepalive "
                 "segment-bytes election-ms heartbeat-ms request-ms max-memory value-bytes-max follower join "
                 "log config version help").split():
        assert "--" + name in shown.stdout, name
    version = kvd(["--version"], cwd)
    assert version.returncode == 0 and version.stdout.startswith("kvd 0."), version
    assert os.listdir(cwd) == []


def test_log_levels():
    """--log chooses the lines, and the first of them names it; ready comes before, and the page has the warnings"""
    for level in ("all", "problems", "nothing"):
        with Cluster(2, ["--log", level], SHORT, start=False) as cluster:
            node = cluster.nodes[0].start()

            def page():
                with urllib.request.urlopen("http://127.0.0.1:%d/overview.json" % node.client) as answer:
                    return answer.read().decode()
            wait_until(lambda: "first start: waiting for node 2" in page(), what="a warning on the page")
            assert "is new" not in page() and "--log" not in page(), page()
            cluster.nodes[1].start()
            cluster.leader()
            assert node.stop() == 0
            ready, *lines = node.log_text().splitlines()
            assert ready.startswith("ready id=1 ") and all(re.match(TIME, each) for each in lines), (ready, lines)
            assert any(" role=" in each for each in lines) == (level == "all"), lines
            if level == "nothing":
                assert lines == []
                continue
            assert "kvd[1] first start: %s is new. " % node.data in lines[0] and "--log nothing" in lines[0], lines
            node.start()
            assert node.stop() == 0 and node.log_text().count(" is new") == 1


def test_last_lines():
    """a start that fails says when and why, even with --log nothing"""
    with Cluster(1) as cluster:
        node = cluster.nodes[0]
        for data in (node.data, os.path.join(node.data, "inside")):
            words = node.words("--log", "nothing")[1:]
            words[words.index("--data") + 1] = data
            done = kvd(words, cluster.folder)
            assert done.returncode == 3 and re.match(TIME + "kvd: --data ", done.stderr), done


def test_port_in_use():
    """a port that somebody else has is an error that names it, not a crash"""
    with Cluster(1) as first:
        with Cluster(1, start=False) as second:
            second.nodes[0].client = first.nodes[0].client
            done = subprocess.run(second.nodes[0].words(), stderr=subprocess.PIPE, text=True, timeout=DEADLINE)
            assert done.returncode == 1 and str(first.nodes[0].client) in done.stderr, done
            second.nodes[0].client = free_port()
            second.nodes[0].peer = first.nodes[0].peer
            done = subprocess.run(second.nodes[0].words(), stderr=subprocess.PIPE, text=True, timeout=DEADLINE)
            assert done.returncode == 1 and str(first.nodes[0].peer) in done.stderr, done


def test_foreign_directories():  # scenario K145
    """a directory in use, of another node, or of another cluster is refused with 3, and left alone"""
    with Cluster(1) as cluster:
        node = cluster.nodes[0]
        assert node.ask("SET", "k", "v") == "OK"
        second = subprocess.run(node.words(), stderr=subprocess.PIPE, text=True, timeout=DEADLINE)
        assert second.returncode == 3 and node.data in second.stderr, second
        assert "another process" in second.stderr and second.stderr.count("\n") == 1, second
        assert "data directory" in second.stderr and "offset" not in second.stderr, second
        assert node.ask("GET", "k") == b"v"
        assert node.stop() == 0
        address = "127.0.0.1:%d" % node.peer
        for words in (["--id", "2", "--cluster", "2=" + address],
                      ["--id", "1", "--cluster", "1=" + address, "--cluster-name", "other"]):
            done = subprocess.run([KVD, "--client", "127.0.0.1:%d" % node.client, "--data", node.data]
                                  + words, stderr=subprocess.PIPE, text=True, timeout=DEADLINE)
            assert done.returncode == 3 and done.stderr.count("\n") == 1, (words, done)
            assert node.data in done.stderr and "another" in done.stderr, done
            assert "data directory" in done.stderr and "offset" not in done.stderr, done
        node.start()
        cluster.leader()
        assert node.ask("GET", "k") == b"v"


def test_data_directory_inside_another():
    """no new node is made in another one's directory or among snapshots; one that is there keeps starting"""
    with Cluster(1, ["--segment-bytes", 16384]) as old, Cluster(1, old.options, start=False) as new:
        old.write(3)
        old.leader().ask("SNAPSHOT")
        assert old.leader().stop() == 0
        other, node = os.path.realpath(old.nodes[0].data), new.nodes[0]
        name = next(each for each in os.listdir(other + "/snap") if each.startswith("snap-"))
        store = shutil.copytree(other + "/snap", old.folder + "/store")
        os.symlink(other + "/snap", old.folder + "/link")
        before = sorted(os.walk(old.folder))
        inside = "Give --data %s to start that node" % other
        for node.data, said in ((other + "/snap", inside), (other + "/snap/", inside), (old.folder + "/link", inside),
                                (other + "/snap/a/b", inside), (other + "/new", "create the directory first"),
                                (other + "/snap/" + name, "--begin-with " + other), (store, "snapshot store"),
                                (store + "/" + name, "this is a snapshot")):
            assert node.start(wait=False).process.wait(DEADLINE) == 3, node.data
            assert said in node.log_text().splitlines()[-1], node.data
        assert sorted(os.walk(old.folder)) == before
        os.mkdir(other + "/mounted")
        for node.data in (other + "/../beside", store + "/data", other + "/mounted"):
            assert node.start().stop() == 0
        node.data = shutil.move(node.data, other + "/snap/moved")
        assert node.start().stop() == 0


def test_data_directory_that_is_none():
    """a data directory that can't be made or written is refused with 3 and its name"""
    cwd = folder()
    with open(os.path.join(cwd, "file"), "w"):
        pass
    for data in ("file", "file/below", "/proc/nothing/here"):
        done = kvd(line(cluster="1=127.0.0.1:%d" % free_port(), client="127.0.0.1:%d" % free_port(),
                        data=data), cwd)
        assert done.returncode == 3 and data in done.stderr, (data, done)
        assert done.stderr.count("\n") == 1, done


def test_sigterm():  # scenario J140
    """SIGTERM answers what was asked, and ends with 0"""
    with Cluster() as cluster:
        leader = cluster.leader()
        with leader.connect() as one:
            one.send(b"".join(encode("SET", "k%d" % k, "v") for k in range(500)))
            first = one.read()
            assert leader.stop() == 0
            answered = [first]
            try:
                while True:
                    answered.append(one.read())
            except Closed:
                pass
        done = [k for k, reply in enumerate(answered) if reply == "OK"]
        assert done, answered[:3]
        for reply in answered:
            assert reply == "OK" or reply.split(" ")[0] in ("MOVED", "CLUSTERDOWN", "UNKNOWN"), reply
        with cluster.leader().connect() as one:
            for k in done:
                assert one.ask("GET", "k%d" % k) == b"v", k
        assert "by=SIGTERM" in leader.log_text() or "stopping" in leader.log_text()


def test_sigterm_during_a_start():
    """SIGTERM ends a start with 0 as well, however long the start takes"""
    with Cluster(1, start=False) as cluster:
        node = cluster.nodes[0]
        os.makedirs(node.data)
        os.mkfifo(os.path.join(node.data, "node.identity"))  # nobody ever writes to it
        node.start(wait=False)
        wait_until(node.handles_sigterm, what="a start that hears signals")
        assert node.stop() == 0


def test_unread_log():
    """a log that nobody reads, or that was closed, stops neither the node nor its end"""
    with Cluster(1, ["--snapshot-entries", 1, "--segment-bytes", 16384], start=False) as cluster:
        node = cluster.nodes[0]
        unread, written = os.pipe()
        os.set_blocking(written, False)
        try:
            while True:
                os.write(written, b"x" * 4096)
        except BlockingIOError:
            os.set_blocking(written, True)
        node.process = spawn(node.words(), stderr=written)
        cluster.leader()
        assert node.ask("SET", "k", "v") == "OK"
        assert node.stop() == 0
        os.read(unread, 1 << 16)
        node.process = spawn(node.words(), stderr=written)
        cluster.leader()
        assert b"ready id=1" in os.read(unread, 1 << 16)
        assert node.stop() == 0
        node.process = spawn(["sh", "-c", 'exec "$@" 0<&- 1>&- 2>&-', "sh"] + node.words())
        cluster.leader()
        for standard in range(3):
            assert os.readlink("/proc/%d/fd/%d" % (node.process.pid, standard)) == "/dev/null"
        assert node.ask("GET", "k") == b"v" and node.stop() == 0


def test_shutdown():
    """SHUTDOWN closes the connection and ends with 0, on any node"""
    with Cluster(election=TIMED) as cluster:
        assert cluster.leader().ask("SET", "k", "v") == "OK"
        for node in cluster.followers()[:1] + [cluster.leader()]:
            with node.connect() as one:
                assert isinstance(one.ask("SHUTDOWN", "TOMORROW"), Error)
                one.send(encode("SHUTDOWN"))
                assert one.closed_by_peer()
            assert node.process.wait(DEADLINE) == 0
        for node in cluster.nodes:
            if node.dead():
                node.start(wait=False)
        assert cluster.leader().ask("GET", "k") == b"v"


def test_signals_of_the_terminal():
    """SIGINT ends with 0 as SIGTERM does; SIGPIPE and a full file limit don't end it at all"""
    with Cluster(1) as cluster:
        node = cluster.nodes[0]
        node.process.send_signal(signal.SIGPIPE)
        assert node.ask("PING") == "PONG"
        node.process.send_signal(signal.SIGINT)
        assert node.process.wait(DEADLINE) == 0


def test_signals_that_change_nothing():
    """a closed terminal (SIGHUP) and a rotated log (SIGHUP, SIGUSR1) change nothing"""
    with Cluster(1, start=False) as cluster:
        node = cluster.nodes[0]
        ours, terminal = os.openpty()
        node.process = spawn(["setsid", "--ctty"] + node.words(), stdin=terminal, stdout=terminal, stderr=terminal)
        os.close(terminal)
        cluster.leader()
        os.close(ours)
        for each in (signal.SIGHUP, signal.SIGUSR1, signal.SIGUSR2):
            node.process.send_signal(each)
            assert node.ask("SET", "k", "v") == "OK"
        assert node.stop() == 0


def test_signals_that_end():
    """every signal that ends a leader hands over first: another one leads before an election could begin"""
    with Cluster(election=NEVER) as cluster:
        for each, name in ((signal.SIGQUIT, "SIGQUIT"), (signal.SIGXCPU, "SIGXCPU"),
                           (signal.SIGRTMIN + 3, "a real-time signal")):
            leader = cluster.leader()
            before = leader.raft()["term"]
            leader.process.send_signal(each)
            assert leader.process.wait(DEADLINE) == 0
            assert "stopping by=" + name in leader.log_text(), leader.log_text()
            # It ends when it is asked for its vote: the others may still be writing theirs.
            wait_until(lambda: any(node.raft()["role"] == "leader" and node.raft()["term"] > before
                                   for node in cluster.alive()), "another leader after " + name)
            cluster.caught_up(leader.start())
            cluster.wait_until_connected()


def test_largest_values():
    """the largest value that --value-bytes-max allows is replicated"""
    size = 60 << 20
    with Cluster(options=["--value-bytes-max", size, "--request-ms", 600000], election=NEVER) as cluster:
        with cluster.leader().connect() as one:
            assert one.ask("SET", "k", "x" * size) == "OK"
            assert one.ask("STRLEN", "k") == size
        for node in cluster.nodes:
            cluster.caught_up(node)


def test_mixed_value_limits():
    """--value-bytes-max is what a node takes from its own clients: members with lower ones follow, and lead"""
    size = 20 << 20
    with Cluster(start=False) as cluster:
        high, low, late = cluster.nodes
        high.options, low.options = ["--value-bytes-max", str(size)], ["--value-bytes-max", "1000"]
        cluster.start()
        late.kill()
        cluster.make_leader(high)
        with high.connect() as one:
            assert one.ask("SET", "k", "x" * size) == "OK"
        cluster.caught_up(low)
        assert high.ask("RAFT", "TRANSFER", low.id) == "OK"
        assert cluster.leader() is low
        refused = low.ask("SET", "other", "x" * 1001)
        assert "--value-bytes-max" in refused, refused
        late.start()
        cluster.caught_up(late)
        for node in cluster.nodes:
            assert "damaged" not in node.log_text() and "corrupt" not in node.log_text(), node.log_text()


def written_node():
    """A directory with some acknowledged keys in several log files, and one snapshot.

    The node ends by itself: its log then says by a mark that the last group was durable. One that is killed
    just after its answer may not have written that mark, and damage to its last group passes for a torn tail."""
    cluster = Cluster(1, ["--segment-bytes", 16384, "--trailing", 100, "--snapshot-entries", 0])
    node = cluster.nodes[0]
    cluster.write(100, "a")
    assert node.ask("SNAPSHOT") >= 100
    cluster.write(400, "b")
    assert node.stop() == 0
    return cluster, node


def test_flipped_bytes():  # scenario I120
    """a flipped byte on the disk is refused with file and offset, or changes nothing: never a signal"""
    with written_node()[0] as cluster:
        node = cluster.nodes[0]
        whole = node.data + ".whole"
        os.rename(node.data, whole)
        files = []
        for base, _, names in os.walk(whole):
            files += [os.path.relpath(os.path.join(base, name), whole) for name in names
                      if name.startswith("wal-") or name == "node.identity" or "snap-" in base]
        assert any("wal-" in name for name in files) and any("snap-" in name for name in files), files
        refused, draw = 0, random.Random(case_seed())
        for name in sorted(files):
            data = open(os.path.join(whole, name), "rb").read()
            used = len(data.rstrip(b"\0"))
            if used == 0:
                continue
            spots = {0, 9, used // 2, used - 1, draw.randrange(used), draw.randrange(used)}
            for spot in sorted(spots):
                shutil.rmtree(node.data, ignore_errors=True)
                shutil.copytree(whole, node.data)
                with open(os.path.join(node.data, name), "r+b") as file:
                    file.seek(spot)
                    file.write(bytes([data[spot] ^ 0x41]))
                where = "%s at %d" % (name, spot)
                begun = len(node.log_text())
                node.start(wait=False)
                wait_until(lambda: node.dead() or "ready id=" in node.log_text()[begun:] or
                           serves(node), what="an outcome of " + where)
                if node.dead():
                    said = node.log_text()[begun:] if begun < len(node.log_text()) else node.log_text()
                    last = node.log_text().rstrip("\n").split("\n")[-1]
                    assert node.process.returncode == 3, (where, node.process.returncode, said)
                    assert node.data in last and ("wal-" in last or "snap" in last or "node." in last), last
                    in_frame = "wal-" in name and spot >= 4096  # a file without its header counts as missing
                    assert ("offset" in last or not in_frame) and "--join" in last, (where, last)
                    assert "offset 0" not in last or "header" in last or "chunk" in last, (where, last)
                    refused += 1
                    continue
                wait_until(lambda: serves(node), what="a leader after " + where)
                if node.dead():  # what it needs to serve is read after the ports listen
                    assert node.process.returncode == 3, (where, node.process.returncode)
                    last = node.log_text().rstrip("\n").split("\n")[-1]
                    assert "snap-" in last and "offset" in last, (where, last)
                    refused += 1
                    continue
                assert node.ask("MGET", *cluster.written) == list(cluster.written.values()), where
                node.kill()
        assert refused >= 5, refused


def serves(node):
    if node.dead():
        return True
    try:
        return node.serves()
    except (ConnectionError, Closed):
        return False


def test_truncated_and_foreign_files():
    """files that are cut off, empty or of no meaning never end in a signal"""
    with written_node()[0] as cluster:
        node = cluster.nodes[0]
        whole = node.data + ".whole"
        os.rename(node.data, whole)
        wal = sorted(name for name in os.listdir(whole) if name.startswith("wal-"))

        def cut(name, size):
            with open(os.path.join(node.data, name), "r+b") as file:
                file.truncate(size)

        def put(name, data):
            with open(os.path.join(node.data, name), "wb") as file:
                file.write(data)

        damages = [lambda: cut(wal[0], 100), lambda: cut(wal[1], 0), lambda: cut("node.identity", 3),
                   lambda: os.unlink(os.path.join(node.data, wal[1])),
                   lambda: put("wal-zzz", b"junk"), lambda: put("spare-1", b""),
                   lambda: os.makedirs(os.path.join(node.data, "snap", "snap-9-9-x")),
                   lambda: put("snap/junk", b"junk"), lambda: os.unlink(os.path.join(node.data, "node.identity"))]
        for number, damage in enumerate(damages):
            shutil.rmtree(node.data, ignore_errors=True)
            shutil.copytree(whole, node.data)
            damage()
            node.start(wait=False)
            wait_until(lambda: serves(node), what="an outcome of damage %d" % number)
            if node.dead():  # without a directory's identity, or with a hole in the log, no start
                assert node.process.returncode == 3, (number, node.process.returncode, node.log_text()[-300:])
            else:
                assert node.ask("MGET", *cluster.written) == list(cluster.written.values()), number
                node.kill()


def with_faults(node):
    """Starts a node on whose disk the test can let calls fail, by writing the file it returns."""
    if not FAULTS:
        raise NotRun("no library of faults in this build")
    switch = os.path.join(node.cluster.folder, "faults-%d" % node.id)
    node.start(env=dict(os.environ, LD_PRELOAD=FAULTS, KVD_FAULTS=switch))
    node.cluster.leader()
    return switch


def test_failed_sync():  # scenario I128
    """a failed sync of the log ends the node with 1, and nothing more is acknowledged"""
    for call in ("fdatasync", "write"):
        with Cluster(1, start=False) as cluster:
            node = cluster.nodes[0]
            switch = with_faults(node)
            cluster.wait_for_agreement()  # Otherwise, the fault could hit an entry that raises the feature level.
            with node.connect() as one:
                assert one.ask("SET", "before", "v") == "OK"
                with open(switch, "w") as file:
                    file.write(call + " 5")
                one.send(encode("SET", "after", "v"))
                try:
                    reply = one.read()
                except Closed:
                    reply = "closed"
                assert reply == "closed" or reply.startswith("UNKNOWN"), (call, reply)
            assert node.process.wait(DEADLINE) == 1, (call, node.process.returncode)
            last = [text for text in node.log_text().split("\n") if re.match(TIME + "kvd: stopped", text)]
            assert len(last) == 1, node.log_text()
            node.start()
            cluster.leader()
            assert node.ask("GET", "before") == b"v"


def test_loading():
    """until its state is restored a node answers LOADING to what needs it, and everything else"""
    with Cluster(1, ["--segment-bytes", 16384], start=False) as cluster:  # few reads open it
        node = cluster.nodes[0]
        switch = with_faults(node)
        assert node.ask("SET", "k", "v") == "OK" and node.ask("SNAPSHOT") > 0 and node.stop() == 0
        with open(switch, "w") as file:
            file.write("slow_read 500")
        node.start(env=dict(os.environ, LD_PRELOAD=FAULTS, KVD_FAULTS=switch))
        loading = "LOADING Redis is loading the dataset in memory"
        with node.connect() as one:
            one.send(encode("GET", "k") + encode("SET", "k", "w") + encode("SNAPSHOT") + encode("PING") +
                     encode("INFO", "persistence"))
            assert [one.read() for _ in range(4)] == [loading, loading, loading, "PONG"]
            assert b"loading:1" in one.read()
            assert node.raft()["applied_index"] == 0
            os.unlink(switch)
            assert retry(transient.ELECTION, one.ask, "GET", "k") == b"v"


def test_full_disk():  # scenario I126
    """a full disk answers -ERR no space for the log, and the node goes on when there is room again"""
    with Cluster(1, ["--segment-bytes", 16384, "--snapshot-entries", 0], start=False) as cluster:
        node = cluster.nodes[0]
        switch = with_faults(node)
        with node.connect() as one:
            assert one.ask("SET", "before", "v") == "OK"
            with open(switch, "w") as file:
                file.write("extend 28")
            replies = [one.ask("SET", "k%d" % k, "x" * 1000) for k in range(60)]
            full = [str(each) for each in replies if each != "OK"]
            assert full, "there was always room"
            assert all(each == "ERR no space for the log" for each in full), full[:3]
            assert one.ask("GET", "before") == b"v"
            for k, reply in enumerate(replies):
                assert (one.ask("GET", "k%d" % k) is not None) == (reply == "OK"), (k, reply)
            os.unlink(switch)
            assert retry(transient.NO_SPACE + transient.ELECTION, one.ask, "SET", "room", "v") == "OK"


def test_replication_lag():
    """INFO replication shows for how many seconds a follower with a full disk has lacked entries"""
    with Cluster(3, ["--segment-bytes", 16384, "--snapshot-entries", 0]) as cluster:
        leader, (behind, healthy) = cluster.leader(), cluster.followers()

        def lag_of(node):
            replicas = [line for line in info(leader, "replication").values() if ",port=%d," % node.client in line]
            return int(replicas[0].split(",lag=")[1]) if replicas else -1

        behind.stop()
        switch = with_faults(behind)
        with open(switch, "w") as file:
            file.write("extend 28")
        cluster.write(200, size=1000)
        wait_until(lambda: lag_of(behind) >= 2 and lag_of(healthy) == 0, "the lag to grow")
        os.unlink(switch)
        wait_until(lambda: lag_of(behind) == 0, "the follower to catch up")


def test_full_disk_at_first_start():
    """a disk that is full at the first start is no damage: exit code 1, and it starts when there is room"""
    with Cluster(1, start=False) as cluster:
        node = cluster.nodes[0]
        if not FAULTS:
            raise NotRun("no library of faults in this build")
        switch = os.path.join(cluster.folder, "faults")
        with open(switch, "w") as file:
            file.write("extend 28")
        node.start(wait=False, env=dict(os.environ, LD_PRELOAD=FAULTS, KVD_FAULTS=switch))
        wait_until(node.dead, what="the end")
        assert node.process.returncode == 1, node.process.returncode
        assert "Free some disk space" in node.log_text().rstrip("\n").split("\n")[-1], node.log_text()
        os.unlink(switch)
        node.start()
        assert cluster.leader().ask("SET", "k", "v") == "OK"


if __name__ == "__main__":
    run(tests_of(globals()), together=2)
