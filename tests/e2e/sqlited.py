"""sqlited as its users see it: HTTP, JSON, SQL, and database files, over kills, installs and loads."""

import concurrent.futures
import contextlib
import http.client
import json
import os
import pathlib
import re
import resource
import select
import shutil
import signal
import socket
import sqlite3
import subprocess
import tarfile
import threading
import time

import transient
from directory_size import staying_within_limit
from protection import why_no_tls
from support import (DEADLINE, HERE, SHORT, SLOW, TIMED, Cluster, Error, Node, NotRun, alone, folder,
                     hide_client_address, http_reply, is_accepted, omit_client_peers, port_block, retry, run, spawn,
                     tests_of, wait_until)

ROOT = pathlib.Path(HERE).parents[1]
MANUAL_PAGE = (ROOT / "include/raftkit/docs/servers/sqlited.md").read_text(encoding="utf-8")


class SqlNode(Node):
    program = os.environ["SQLITED"]
    default_options = {**Node.default_options, "--request-ms": "600000"}  # Some statements need seconds of CPU time.

    def http(self, method, path, body=None, headers=()):
        """Status, headers and body of an answer."""
        with_node = http.client.HTTPConnection("127.0.0.1", self.client, timeout=DEADLINE)
        try:
            with_node.request(method, path, body, dict(headers))
            answer = with_node.getresponse()
            return answer.status, answer.headers, answer.read()
        finally:
            with_node.close()

    def post(self, path, asked):
        status, _, body = self.http("POST", path, json.dumps(asked))
        return status, json.loads(body)

    def request(self, method, path, body=None):
        """Returns "OK" or an Error."""
        status, _, answer = self.http(method, path, body)
        return http_reply(status, answer)

    def order(self, path, form=None):
        """Status and error of a change of members, once it is not "try again"."""
        def settled():
            status, _, body = self.http("POST", path, form)
            if status == 503:
                return is_accepted(http_reply(status, body), transient.PROMOTION + transient.LEVEL + transient.TRANSFER)
            return status, json.loads(body).get("error", "")
        return wait_until(settled, what=path)

    def execute(self, *statements):
        """The results; an error is an error."""
        status, said = self.post("/db/execute", list(statements))
        assert status == 200, (status, said)
        return said["results"]

    def rows(self, sql, level="strong"):
        status, said = self.post("/db/query?level=" + level, [sql])
        assert status == 200, (status, said)
        return said["results"][0]["values"]

    def serves(self):
        return is_accepted(self.request("POST", "/db/query", '["SELECT 1"]'), transient.ELECTION + transient.NOT_MEMBER)

    def transfer_to(self, other):
        is_accepted(self.request("POST", "/nodes/transfer", "id=%d" % other.id), transient.TRANSFER)

    def reachable_members(self):
        return {each["id"] for each in json.loads(self.http("GET", "/nodes")[2]) if not each["silent"]}

    def loads(self):
        return self.raft()["phase"] != "serving"

    def raft(self):
        made = json.loads(self.http("GET", "/status")[2])
        made["leader_id"] = made["leader"]
        assert made["snapshot_index"] <= made["applied_index"] <= made["commit_index"], made
        return made


class SqlCluster(Cluster):
    node_type = SqlNode

    def same_everywhere(self, sql):
        """The rows, which all nodes have."""
        for node in self.alive():
            self.caught_up(node)
        seen = [node.rows(sql, "none") for node in self.alive()]
        assert seen.count(seen[0]) == len(seen), seen
        return seen[0]

    def compare(self):
        """Compares the replicas as the manual says, and returns each running node's result by id."""
        status, started = self.leader().post("/db/compare", [])
        assert status == 200, started

        def result(node):
            seen = node.raft()["comparison"]
            if not seen or seen["index"] != started["index"] or seen["result"] == "pending":
                return None
            assert seen["leader_digest"] == started["digest"], seen
            return seen["result"]
        return {node.id: wait_until(lambda: result(node), what="a comparison") for node in self.alive()}

    def edit_behind_its_back(self, node, script):
        """Runs SQL on one node's file while that node is stopped."""
        self.caught_up(node)
        assert node.stop() == 0
        with contextlib.closing(sqlite3.connect(node.data + "/sqlite/state.sqlite")) as file:
            file.executescript(script)
        self.caught_up(node.start())


def fill(node, rows, size=1000):
    for begin in range(0, rows, 500):
        node.execute("WITH RECURSIVE n(k) AS (SELECT 1 UNION ALL SELECT k + 1 FROM n WHERE k < %d) "
                     "INSERT INTO t(a) SELECT randomblob(%d) FROM n" % (min(500, rows - begin), size))


def test_manual():
    """the commands of the manual's page run from top to bottom, and print the responses that the page shows"""
    if not shutil.which("curl"):
        raise NotRun("curl was not found (apt install curl)")
    blocks = re.findall("```sh\n(.*?)```", MANUAL_PAGE, re.S)
    if why_no_tls(SqlNode.program):
        blocks = [block for block in blocks if "--tls-port" not in block]
    ports = {"610": str(port_block() // 10), "710": str(port_block() // 10)}  # A node's id is the last digit.
    commands = re.sub("[67]10", lambda found: ports[found[0]], "".join(blocks))
    # Only timeouts and the size of log segments differ from what a reader gets.
    setup = """set -e
        sqlited() {
            [[ $1 != --new-user ]] || { "$SQLITED" "$@"; return; }
            exec "$SQLITED" --election-ms %s --request-ms 30000 --segment-bytes 65536 "$@"
        }
        """ % TIMED
    place = pathlib.Path(folder())
    with open(place / "shell.log", "w") as output:
        shell = spawn(["bash", "-c", setup + commands], cwd=place, stdin=subprocess.DEVNULL, stdout=output,
                      stderr=output, start_new_session=True,
                      env=dict(os.environ, SQLITED=os.path.abspath(SqlNode.program), no_proxy="127.0.0.1",
                               PATH="%s:%s" % (ROOT / "examples", os.environ["PATH"])))
    assert shell.wait(2 * DEADLINE) == 0
    for error in re.findall(r'\{"error":.*', (place / "shell.log").read_text()):  # The page repeats some requests.
        is_accepted(Error(error), transient.PROMOTION)
    (shown,) = re.findall("```text\n(.*?)```", MANUAL_PAGE, re.S)
    assert shown in (place / "shell.log").read_text()


def test_first_start():
    """during the first start clients are told who is missing, and the log that the directory is new"""
    with SqlCluster(2, ["--log", "problems"], start=False) as cluster:
        node = cluster.nodes[0].start()
        def told():  # it answers before its log is open
            status, said = node.post("/db/execute", ["CREATE TABLE t(a)"])
            assert status == 503 and not is_accepted(http_reply(status, said["error"]), transient.ELECTION), said
            return said["error"].startswith("no leader is known. ") and "first start: waiting for node 2" in said["error"]
        wait_until(told, what="an answer that names node 2")
        wait_until(lambda: "sqlited[1] first start: %s is new. --log nothing" % node.data in node.log_text())


def test_life():
    """what was acknowledged is there once on every node, over a killed leader, an install and a restart"""
    with SqlCluster(options=["--trailing", 20, "--segment-bytes", 16384, "--snapshot-entries", 0],
                    election=TIMED) as cluster:
        leader = cluster.leader()
        leader.execute("CREATE TABLE t(id INTEGER PRIMARY KEY, a)", "CREATE TABLE n(a)", "INSERT INTO n VALUES(0)")
        fill(leader, 3000)
        away = cluster.followers()[0]
        cluster.caught_up(away)
        last = away.raft()["last_log_index"]
        away.kill()
        fill(leader, 3000)
        for k in range(60):
            leader.execute("UPDATE n SET a = a + 1")
        assert leader.post("/db/snapshot?trailing=0", [])[0] == 200
        assert leader.raft()["first_log_index"] > last + 1

        counted, failures, ending = [60, 0], [], threading.Event()

        def count():  # one client that writes all the time
            while not ending.is_set():
                try:
                    node = cluster.leader()
                    while not ending.wait(0.005):
                        status, said = node.post("/db/execute", ["UPDATE n SET a = a + 1"])
                        if is_accepted(http_reply(status, str(said)), transient.IDEMPOTENT):
                            counted[0] += 1
                        elif status == 504:
                            counted[1] += 1
                        else:
                            assert status in (307, 503), (status, said)
                            break
                except (OSError, http.client.HTTPException):
                    counted[1] += 1  # nobody knows
                except BaseException as why:
                    failures.append(why)
                    return
        client = threading.Thread(target=count, daemon=True)
        client.start()
        away.start()
        wait_until(lambda: away.raft()["snapshots_installed"] == 1, "an install")
        cluster.caught_up(away)
        leader.kill()
        new = cluster.leader()
        assert new is not leader
        cluster.wait_for_commits(20)
        leader.start()
        cluster.caught_up(leader)
        ending.set()
        client.join()
        assert not failures, failures
        total = cluster.same_everywhere("SELECT a FROM n")[0][0]
        assert counted[0] <= total <= sum(counted), (total, counted)
        assert cluster.same_everywhere("SELECT count(*), sum(length(a)), min(hex(a)) FROM t")[0][:2] == [6000, 6000000]
        for node in cluster.nodes:
            assert node.stop() == 0, node.log_text()[-600:]
        cluster.start()
        assert cluster.same_everywhere("SELECT a FROM n")[0][0] == total
        for node in cluster.nodes:  # all of it is in the files: nothing was installed again
            assert node.raft()["snapshots_installed"] == 0
            assert "restored" not in node.log_text().rsplit("ready id=", 1)[1]
            assert node.rows("PRAGMA integrity_check", "none") == [["ok"]]


def test_killed_at_any_moment():
    """a node that is killed again and again has every entry's effect once"""
    with SqlCluster(1) as cluster:
        node = cluster.leader()
        node.execute("CREATE TABLE n(a)", "INSERT INTO n VALUES(0)")
        done = unknown = 0
        for turn in range(8):
            for _ in range(7):
                node.execute("UPDATE n SET a = a + 1")
                done += 1
            timer = threading.Timer(0.05 + 0.03 * turn, node.process.kill)
            timer.start()
            try:
                while True:
                    assert node.post("/db/execute", ["UPDATE n SET a = a + 1"])[0] == 200
                    done += 1
            except (OSError, http.client.HTTPException, ValueError):
                unknown += 1
            node.kill()
            node.start()
            cluster.leader()
            total = node.rows("SELECT a FROM n")[0][0]
            assert done <= total <= done + unknown, (done, total, unknown)
        assert done > 50, done


def test_same_on_every_node():
    """time and chance are the leader's, everywhere; a request is done as a whole or not at all"""
    with SqlCluster() as cluster:
        leader = cluster.leader()
        leader.execute("CREATE TABLE t(a UNIQUE, b DEFAULT CURRENT_TIMESTAMP, c)",
                       "INSERT INTO t(a, c) VALUES(random(), julianday('now')), (random(), randomblob(8))")
        status, said = leader.post("/db/execute", ["INSERT INTO t(a) VALUES(1)", "INSERT INTO t(a) VALUES(1)"])
        assert status == 400 and said == {"error": "UNIQUE constraint failed: t.a", "statement": 1}, said
        rows = cluster.same_everywhere("SELECT * FROM t")
        assert len(rows) == 2 and rows[0][0] != rows[1][0], rows
        leader.execute(["INSERT INTO t(a, c) VALUES(?, ?)", "ä\"", {"blob": "00ff"}],
                       ["INSERT INTO t(a, c) VALUES(:a, :c)", {"a": None, "c": -1.5}])
        assert cluster.same_everywhere("SELECT a, c FROM t WHERE rowid > 2") == [["ä\"", {"blob": "00ff"}], [None, -1.5]]


def test_statements_before_the_log():
    """dangerous statements are rejected without a log entry, and a trailing comment is accepted"""
    with SqlCluster(1) as cluster:
        node = cluster.leader()
        node.execute("CREATE TABLE t(a); -- a comment", ["INSERT INTO t VALUES (?); /* another */", 1])
        last = node.raft()["last_log_index"]
        for body, words in ((r'["DELETE FROM t\u0000 WHERE a = 2"]', b"NUL byte"),
                            ('["DELETE FROM t"]\0["SELECT 1"]', b"not JSON"),
                            ('[["DELETE FROM t WHERE a < ?", 1e999]]', b"range of a double")):
            for path in ("/db/execute", "/db/query"):
                status, _, said = node.http("POST", path, body)
                assert status == 400 and words in said, (path, body, said)
        assert node.http("GET", "/db/query?q=SELECT+1%00,2")[0] == 400
        status, said = node.post("/db/execute", ["CREATE TRIGGER temp.g AFTER INSERT ON t BEGIN SELECT 1; END"])
        assert status == 400 and "schema temp" in said["error"], said
        assert node.raft()["last_log_index"] == last
        assert node.rows("SELECT a FROM t; -- all") == [[1]]


def test_log_of_0_2():
    """entries that 0.2 logged execute as they did, although their statements are no longer admitted"""
    with SqlCluster(1, ["--segment-bytes", 16384], start=False) as cluster:
        with tarfile.open(os.path.join(HERE, "../sqlited/data/log-0.2.tar.gz")) as kept:
            kept.extractall(cluster.nodes[0].data)
        cluster.start()
        assert cluster.leader().rows("SELECT a FROM t") == [
            ["parameter with NUL"], ["body with NUL"], ["temporary table"], ["statistics: x"], ["temporary trigger"]]
        # Unlike a new cluster, this one stays at feature level 1, which has no pending voters.
        status, said = cluster.leader().order("/nodes/add", "id=2&voter=true&address=127.0.0.1:%d" % SqlNode(cluster, 2).peer)
        assert status == 409 and "or add the node as a learner" in said, (status, said)
        assert cluster.leader().order("/nodes/add", "id=2&address=127.0.0.1:%d" % SqlNode(cluster, 2).peer)[0] == 200


def test_compare():
    """a replica with other rows is reported and can be repaired; another page layout is not reported"""
    with SqlCluster(options=["--segment-bytes", 16384]) as cluster:
        leader, (odd, compacted) = cluster.leader(), cluster.followers()
        assert leader.raft()["comparison"] is None
        assert odd.http("POST", "/db/compare")[0] == 307
        leader.execute("CREATE TABLE t(id INTEGER PRIMARY KEY, a)")
        fill(leader, 200)
        leader.execute("DELETE FROM t WHERE id % 3 <> 0")
        cluster.edit_behind_its_back(compacted, "VACUUM")
        assert compacted.rows("PRAGMA page_count", "none") != leader.rows("PRAGMA page_count", "none")
        assert set(cluster.compare().values()) == {"equal"}

        cluster.edit_behind_its_back(odd, "DELETE FROM t WHERE id = 3")
        cluster.leader().order("/nodes/transfer", "id=%d" % leader.id)  # in case the restarts moved it
        assert cluster.compare() == {leader.id: "equal", compacted.id: "equal", odd.id: "different"}
        odd.wait_for_log("differs from that of node")
        for node in cluster.nodes:
            reported = int(node is odd)
            assert node.log_text().count("differs from that of node %d" % leader.id) == reported
            assert re.search(rb"^raftkit_divergences_total\S* %d$" % reported, node.http("GET", "/metrics")[2], re.M)
            assert (b"differs from" in node.http("GET", "/overview.json")[2]) == reported

        assert leader.http("POST", "/db/load", compacted.http("GET", "/db/backup")[2])[0] == 200
        assert set(cluster.compare().values()) == {"equal"}
        assert cluster.same_everywhere("SELECT count(*) FROM t") == [[66]]


def test_repair_of_replicas_that_each_lack_rows():
    """the manual's repair keeps every acknowledged row when no replica has them all"""
    with SqlCluster(options=["--segment-bytes", 16384]) as cluster:
        cluster.leader().execute("CREATE TABLE t(id INTEGER PRIMARY KEY)", "INSERT INTO t VALUES(1), (2), (3), (4)")
        for node in cluster.nodes:
            cluster.edit_behind_its_back(node, "DELETE FROM t WHERE id = %d" % node.id)
        assert sorted(cluster.compare().values()) == ["different", "different", "equal"]
        for node in cluster.followers():
            wait_until(lambda: "keep both: save GET /db/backup of every member" in node.log_text(), what="the advice")

        saved = [pathlib.Path(cluster.folder, "%d.sqlite" % node.id) for node in cluster.nodes]
        for node, path in zip(cluster.nodes, saved):
            path.write_bytes(node.http("GET", "/db/backup")[2])
        with contextlib.closing(sqlite3.connect(saved[0])) as merged:
            for path in saved[1:]:
                merged.executescript("ATTACH '%s' AS other; INSERT OR IGNORE INTO t SELECT * FROM other.t; "
                                     "DETACH other" % path)
        assert cluster.leader().http("POST", "/db/load", saved[0].read_bytes())[0] == 200
        assert set(cluster.compare().values()) == {"equal"}
        assert cluster.same_everywhere("SELECT id FROM t") == [[1], [2], [3], [4]]


def test_replacement_of_a_divergent_replica():
    """a leader that differs from the majority is removed and added again, and then has every acknowledged row"""
    with SqlCluster(options=["--segment-bytes", 16384]) as cluster:
        cluster.leader().execute("CREATE TABLE t(id INTEGER PRIMARY KEY)", "INSERT INTO t VALUES(1), (2)")
        odd = cluster.followers()[0]
        cluster.edit_behind_its_back(odd, "DELETE FROM t WHERE id = 1")
        assert cluster.leader().order("/nodes/transfer", "id=%d" % odd.id)[0] == 200
        assert cluster.leader() is odd and list(cluster.compare().values()).count("different") == 2
        digests = [node.raft()["comparison"]["digest"] for node in cluster.nodes]
        assert [node for node, digest in zip(cluster.nodes, digests) if digests.count(digest) == 1] == [odd]

        assert odd.order("/nodes/remove", "id=%d" % odd.id)[0] == 200
        odd.kill()
        leader = cluster.leader()
        shutil.rmtree(odd.data)
        odd.start("--join", leader.raft()["cluster_id"])
        assert leader.order("/nodes/add", "id=%d&address=127.0.0.1:%d" % (odd.id, odd.peer))[0] == 200
        assert leader.order("/nodes/promote", "id=%d" % odd.id)[0] == 200
        assert set(cluster.compare().values()) == {"equal"}
        assert cluster.same_everywhere("SELECT id FROM t") == [[1], [2]]


def test_several_states_without_a_link():
    """linking state.sqlite to the lowest state, as the message says, keeps every acknowledged row"""
    with SqlCluster(1, ["--segment-bytes", 16384]) as cluster:
        node = cluster.leader()
        node.execute("CREATE TABLE t(a)", "INSERT INTO t VALUES(1)")
        node.kill()
        states = pathlib.Path(node.data, "sqlite")
        (states / "state.sqlite").unlink()
        (states / "state-9.sqlite").write_bytes(b"the beginning of an interrupted install")
        node.start(wait=False)
        assert node.process.wait(DEADLINE) != 0
        assert "link state.sqlite to the state-N.sqlite with the lowest N" in node.log_text()
        (states / "state.sqlite").symlink_to(min(states.glob("state-*.sqlite")).name)
        node.start()
        assert cluster.leader().rows("SELECT a FROM t") == [[1]]


def test_settings():
    """a new cluster has the settings that the manual lists; a change reaches every node, and a backup carries it"""
    listed = re.findall(r"^\| `PRAGMA (\w+)` \| `(\w+)`", MANUAL_PAGE, re.M)
    assert len(listed) == 7, listed
    with SqlCluster(options=["--segment-bytes", 16384]) as cluster:
        node = cluster.leader()
        assert [(name, str(node.rows("PRAGMA " + name)[0][0])) for name, _ in listed] == listed
        node.execute("CREATE TABLE shop(id INTEGER PRIMARY KEY)", "INSERT INTO shop VALUES (1)",
                     "CREATE TABLE sale(shop REFERENCES shop ON DELETE CASCADE)", "INSERT INTO sale VALUES (1)")
        node.execute("PRAGMA foreign_keys = OFF", "CREATE TABLE next(id INTEGER PRIMARY KEY, name)",
                     "INSERT INTO next SELECT id, 'a' FROM shop", "DROP TABLE shop", "ALTER TABLE next RENAME TO shop")
        assert cluster.same_everywhere("SELECT name FROM sale JOIN shop ON shop = id") == [["a"]]
        assert cluster.same_everywhere("PRAGMA foreign_keys") == [[0]]
        backup = node.http("GET", "/db/backup?level=strong")[2]
        node.execute("PRAGMA foreign_keys = ON")
        assert node.post("/db/execute", ["INSERT INTO sale VALUES (2)"])[0] == 400
        assert node.http("POST", "/db/load", backup)[0] == 200
        assert cluster.same_everywhere("PRAGMA foreign_keys") == [[0]]
        node.execute("INSERT INTO sale VALUES (2)")


def test_dump_with_virtual_tables():
    """the output of sqlite3's .dump is loaded, and its FTS5 and R-tree tables survive VACUUM and a snapshot install"""
    if not shutil.which("sqlite3"):
        raise NotRun("sqlite3 was not found (apt install sqlite3)")

    def dump(path, *sql):
        return subprocess.run(["sqlite3", path, *sql, ".dump"], check=True, capture_output=True, timeout=DEADLINE).stdout
    source = dump(":memory:", """PRAGMA trusted_schema = ON;
        CREATE TABLE t(id INTEGER PRIMARY KEY AUTOINCREMENT, a, doc CHECK (json_valid(doc)));
        CREATE VIRTUAL TABLE words USING fts5(body); CREATE VIRTUAL TABLE boxes USING rtree(id, low, high);
        CREATE TRIGGER indexing AFTER INSERT ON t BEGIN
            INSERT INTO words VALUES (new.doc ->> 'word'); INSERT INTO boxes VALUES (new.id, 0, new.id); END;
        INSERT INTO t(a, doc) VALUES (randomblob(800000), '{"word": "red"}'); ANALYZE""")
    found = "SELECT count(*) FROM words('red') JOIN boxes ON words.rowid = id WHERE high >= 1"
    with SqlCluster(options=["--segment-bytes", 65536], election=TIMED) as cluster:
        leader, offline = cluster.leader(), cluster.followers()[0]
        offline.kill()
        status, _, body = leader.http("POST", "/db/load", source[:-len("COMMIT;\n")])
        assert status == 400 and b"truncated" in body, body
        status, _, body = leader.http("POST", "/db/load", source)
        assert status == 200, body
        leader.execute("UPDATE t SET a = NULL", "PRAGMA recursive_triggers = ON")
        leader.execute("VACUUM")
        assert leader.post("/db/snapshot?trailing=0", [])[0] == 200
        cluster.caught_up(offline.start())
        assert offline.raft()["snapshots_installed"] == 1
        leader.execute("INSERT INTO t(doc) VALUES (json_object('word', 'red'))")
        assert cluster.same_everywhere(found) == [[2]]
        assert cluster.same_everywhere("PRAGMA page_count")[0][0] < 50
        assert set(cluster.compare().values()) == {"equal"}

        backup = pathlib.Path(cluster.folder, "backup.sqlite")
        backup.write_bytes(leader.http("GET", "/db/backup?level=strong")[2])
        leader.execute("DELETE FROM words", "PRAGMA recursive_triggers = OFF")
        assert leader.http("POST", "/db/load", dump(backup))[0] == 200
        assert cluster.same_everywhere(found) == [[2]]
        assert cluster.same_everywhere("PRAGMA recursive_triggers") == [[1]]


def test_abandoned_upload():
    """the next leader deletes the chunks of an upload whose leader crashed"""
    chunks = "SELECT count(*) FROM sqlite_schema WHERE name = 'raftkit_load'"
    with SqlCluster(1) as cluster:
        node = cluster.leader()
        with socket.create_connection(("127.0.0.1", node.client), timeout=DEADLINE) as client:
            client.sendall(b"POST /db/load HTTP/1.1\r\nHost: localhost\r\nContent-Length: 9000000\r\n\r\n" +
                           b"SQLite format 3" + bytes(1500000))
            wait_until(lambda: node.rows(chunks) == [[1]], what="the first chunk")
            node.kill()
        node.start()
        wait_until(lambda: cluster.leader().rows(chunks) == [[0]], what="the deletion of the chunks")


def test_status_that_is_not_utf8():
    """a directory name or an address that is not UTF-8 breaks no response"""
    with SqlCluster(1, start=False) as cluster:
        node = cluster.nodes[0]
        node.data += os.fsdecode(b"\xff")
        cluster.start()
        assert "\ufffd" in node.raft()["file"]
        assert node.order("/nodes/client-peers", "list=1=%ff:1")[0] in (200, 400)
        assert node.order("/nodes/add", "id=2&address=%ff:1")[0] in (200, 400)
        for path in ("/nodes", "/overview", "/overview.json", "/protection", "/metrics"):
            assert node.http("GET", path)[0] == 200, path


def test_export():
    """inspect export of a running node has all that it has acknowledged, and another cluster begins with it"""
    inspect, where = os.environ["KVD_INSPECT"], folder()
    with SqlCluster(1) as cluster:
        leader = cluster.leader()
        leader.execute("CREATE TABLE t(id INTEGER PRIMARY KEY, a)")
        fill(leader, 2000)
        done = subprocess.run("'%s' export '%s' - | '%s' import - '%s'" % (inspect, leader.data, inspect, where),
                              shell=True, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, timeout=DEADLINE)
        assert done.returncode == 0 and done.stderr == "", done
        # Its second file is opened long after others have taken its place in the store.
        slow = spawn([inspect, "export", leader.data, "-"], stdout=subprocess.PIPE)
        whole = slow.stdout.read(100000)
        for turn in range(4):
            leader.execute("INSERT INTO t(a) VALUES (%d)" % turn)
            assert leader.http("POST", "/db/snapshot", "")[0] == 200
        assert not os.path.exists(leader.data + "/snap/" + os.path.basename(done.stdout.split(":")[0]))
        whole += slow.stdout.read()
        assert slow.wait(DEADLINE) == 0
        late = subprocess.run([inspect, "import", "-", where + "/late"], input=whole, stdout=subprocess.PIPE,
                              timeout=DEADLINE)
        assert late.returncode == 0, late
    for state in (done.stdout, late.stdout.decode()):
        with SqlCluster(1, ["--begin-with", state.split(":")[0]]) as fresh:
            assert fresh.leader().rows("SELECT count(*) FROM t") == [[2000]]


@alone  # preexec_fn is not safe while other threads run.
def test_too_many_clients():
    """clients beyond those for whom there are descriptors get a 503 with the reason, and others are served on"""
    if SLOW > 1:
        raise NotRun("sanitizers look at memory through descriptors of their own")
    with SqlCluster(1, start=False) as cluster:
        node = cluster.nodes[0].start(preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_NOFILE, (100, 100)))
        cluster.leader()
        with socket.create_connection(("127.0.0.1", node.client)) as first:
            crowd = [socket.create_connection(("127.0.0.1", node.client)) for _ in range(150)]
            status, _, said = node.http("GET", "/status")
            while status == 200 and len(crowd) < 160:
                # The server may notice only now that an earlier client has left, which frees a descriptor.
                crowd.append(socket.create_connection(("127.0.0.1", node.client)))
                status, _, said = node.http("GET", "/status")
            assert (status, json.loads(said)) == (503, {"error": "max number of clients reached"}), (status, said)
            first.sendall(b"GET /readyz HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n")
            assert first.recv(1000).startswith(b"HTTP/1.1 200 ")
            for one in crowd:
                one.close()
        retry(transient.TOO_MANY_CLIENTS, node.request, "GET", "/status")


def test_levels():
    """followers send writes and sure reads to the leader, and answer for themselves if that is enough"""
    with SqlCluster(options=["--request-ms", 5000], election=TIMED) as cluster:
        leader, follower = cluster.leader(), cluster.followers()[0]
        leader.execute("CREATE TABLE t(a)")
        cluster.caught_up(follower)
        assert follower.rows("SELECT count(*) FROM t", "none") == [[0]]
        for path, body in (("/db/execute", '["INSERT INTO t VALUES(1)"]'), ("/db/query?level=weak", '["SELECT 1"]'),
                           ("/db/query", '["SELECT 1"]'), ("/db/load", "x" * 2000000)):
            status, headers, _ = follower.http("POST", path, body)
            assert status == 307, (path, status)
            assert headers["Location"] == "http://127.0.0.1:%d%s" % (leader.client, path), headers["Location"]
        assert leader.rows("SELECT count(*) FROM t", "weak") == [[0]]
        for sql in ("DELETE FROM t", "ATTACH '/etc/passwd' AS p", "PRAGMA query_only = 0", "BEGIN"):
            assert leader.post("/db/query", [sql])[0] == 400, sql
        assert [node["leader"] for node in json.loads(leader.http("GET", "/nodes")[2])].count(True) == 1
        for path, status in (("/db/backup?level=strong", 307), ("/db/backup?level=weak", 307), ("/db/backup", 200),
                             ("/db/backup?level=x", 400)):
            assert follower.http("GET", path)[0] == status, path
        leader.execute("CREATE TABLE newest(a)")
        assert b"newest" in leader.http("GET", "/db/backup?level=strong")[2]
        for node in cluster.followers():
            node.kill()
        wait_until(lambda: leader.http("GET", "/readyz")[0] == 503, what="a leader without a majority to say so")
        assert leader.http("POST", "/db/query", '["SELECT 1"]')[0] == 503
        assert leader.http("GET", "/db/backup?level=strong")[0] == 503
        assert leader.http("GET", "/db/backup")[0] == 200
        assert leader.rows("SELECT count(*) FROM t", "none") == [[0]]


def test_backup_and_load():
    """a backup is a database file, and one of any size can be loaded; what is none changes nothing"""
    where = folder()
    with SqlCluster() as cluster:
        leader = cluster.leader()
        leader.execute("CREATE TABLE t(id INTEGER PRIMARY KEY, a)")
        fill(leader, 5000)
        status, _, copy = leader.http("GET", "/db/backup")
        assert status == 200 and len(copy) > 5000000 and copy.startswith(b"SQLite format 3")
        with open(where + "/copy", "wb") as file:
            file.write(copy)
        with sqlite3.connect(where + "/copy") as here:
            assert here.execute("PRAGMA integrity_check").fetchall() == [("ok",)]
            assert here.execute("SELECT count(*), sum(length(a)) FROM t").fetchall() == [(5000, 5000000)]
            here.execute("CREATE TABLE more AS SELECT 'loaded' AS a")
        here.close()
        assert leader.http("POST", "/db/load", b"no database" * 100000)[0] == 400
        assert leader.http("POST", "/db/load", copy[:3000000])[0] == 400
        assert cluster.same_everywhere("SELECT count(*) FROM t") == [[5000]]
        with open(where + "/copy", "rb") as file:
            status, _, said = leader.http("POST", "/db/load", file.read())
        assert status == 200, said
        assert cluster.same_everywhere("SELECT * FROM more") == [["loaded"]]
        leader.execute("INSERT INTO more VALUES('and more')")
        assert cluster.same_everywhere("SELECT count(*) FROM more") == [[2]]


def share_one_cpu(nodes):
    """Gives the nodes equal CPU time on a busy host. Threads that start later inherit the affinity."""
    cpu = min(os.sched_getaffinity(0))
    for node in nodes:
        for thread in os.listdir(f"/proc/{node.process.pid}/task"):
            with contextlib.suppress(ProcessLookupError):  # The thread has ended.
                os.sched_setaffinity(int(thread), {cpu})


def test_slow_statement():
    """a statement that takes long costs nobody the leadership, and one without an end is refused"""
    with SqlCluster(2, ["--request-ms", 5000], TIMED) as cluster:
        leader = cluster.leader()
        share_one_cpu(cluster.nodes)  # A follower that finishes two timeouts earlier would rightly take over.
        term = leader.raft()["term"]
        endless = "WITH RECURSIVE n(k) AS (SELECT 1 UNION ALL SELECT k + 1 FROM n) SELECT max(k) FROM n"
        assert leader.http("POST", "/db/execute", json.dumps([endless]))[0] in (400, 504)
        wait_until(leader.serves, "the end of it", 3 * DEADLINE)
        assert leader.raft()["term"] == term and leader.raft()["role"] == "leader"


def test_costly_statement():
    """who waits for a costly statement is told in time, and a node that stops breaks it off"""
    endless = "WITH RECURSIVE n(k) AS (SELECT 1 UNION ALL SELECT k + 1 FROM n) "
    with SqlCluster(1) as cluster:
        node = cluster.leader()
        node.execute("CREATE TABLE t(a)")
        assert node.stop() == 0
        cluster.options += ["--request-ms", "500"]
        cluster.start()
        last = node.raft()["last_log_index"]
        answers = []

        def ask(path, *statements):
            answers.append((path, node.http("POST", path, json.dumps(statements))[0]))
        costly = ("/db/execute", "INSERT INTO t VALUES(1)", endless + "SELECT max(k) FROM n")
        askers = [threading.Thread(target=ask, args=each)
                  for each in (costly, ("/db/execute", "SELECT 1"), ("/db/query", "SELECT 1"))]
        for count, each in enumerate(askers[:2], 1):
            each.start()
            wait_until(lambda: node.raft()["commit_index"] == last + count, what="the statement to be committed")
        askers[2].start()
        for each in askers:
            each.join()
        assert node.raft()["applied_index"] <= last, "the answers waited for the statement"
        assert sorted(answers) == [("/db/execute", 504), ("/db/execute", 504), ("/db/query", 504)], answers
        assert node.stop() == 0, node.log_text()[-600:]
        node.start()
        wait_until(node.serves, "the end of the statement", 3 * DEADLINE)
        assert node.rows("SELECT count(*) FROM t") == [[0]]
        status, said = node.post("/db/query?level=none", [endless + "SELECT max(k) FROM n"])
        assert status == 504, (status, said)


def test_requests_that_would_exhaust_a_node():
    """a request that would overflow the stack or fill the memory gets a response, and the node keeps serving"""
    search = "SELECT * FROM docs('apple' || replace(hex(zeroblob(200000)), '00', ' NOT a'))"
    gather = ("WITH RECURSIVE n(k) AS (SELECT 1 UNION ALL SELECT k + 1 FROM n LIMIT 700) "
              "SELECT length(json_group_array(?)) FROM n")
    with SqlCluster(1) as cluster:
        node = cluster.leader()
        node.execute("CREATE VIRTUAL TABLE docs USING fts5(body)")
        for path in "/db/query", "/db/execute":
            for statement in search, [gather, "x" * 1_000_000]:
                status, reply = node.post(path, [statement])
                assert status == 400 and "too large" in reply["error"], (path, reply)
        assert node.memory("VmHWM") < 500 * SLOW
        # Each tokenizer calls the next one, which takes more than the usual 8 MiB of stack.
        node.execute("CREATE VIRTUAL TABLE deep USING fts5(a, tokenize = '%s ascii')" % ("porter " * 200_000))


def test_temporary_files():
    """a large statement needs no /tmp: in a container only the data directory may be writable"""
    read_only = ('for each in /var/tmp /usr/tmp /tmp "$0"; do [ ! -d $each ] || mount --bind $each $each; done && '
                 'for each in /var/tmp /usr/tmp /tmp; do [ ! -d $each ] || mount -o remount,ro,bind $each; done && '
                 'cd /proc && exec "$@"')
    with SqlCluster(1, start=False) as cluster:
        node = cluster.nodes[0]
        apart = ["unshare", "-m" if os.geteuid() == 0 else "-Urm", "sh", "-c", read_only, cluster.folder]
        if subprocess.run([*apart, "true"], capture_output=True).returncode != 0:
            raise NotRun("mounts of its own are not allowed here")
        words = node.words
        node.words = lambda *more: apart + words(*more)
        node.start(env={name: value for name, value in os.environ.items() if name not in ("TMPDIR", "SQLITE_TMPDIR")})
        cluster.leader().execute("CREATE TABLE t(id INTEGER PRIMARY KEY, a UNIQUE)")
        fill(node, 3000)
        node.execute("UPDATE t SET a = a || 'x'")  # to be undone as a whole, if the last row fails
        assert node.rows("SELECT count(*) FROM (SELECT a FROM t ORDER BY a DESC LIMIT 2999)") == [[2999]]


def test_full_btrfs():
    """queries continue on a full copy-on-write file system, where a store to a mapped file raises SIGBUS"""
    with SqlCluster(1, ["--segment-bytes", 1 << 20], start=False) as cluster:
        node, image = cluster.nodes[0], pathlib.Path(cluster.folder, "image")
        os.mkdir(node.data)
        with image.open("wb") as file:
            file.truncate(160 << 20)
        mounted = ["unshare", "-m", "sh", "-c", 'mount -o loop "$0" "$1" && shift && exec "$@"', str(image), node.data]
        if not shutil.which("mkfs.btrfs") or any(subprocess.run(each, capture_output=True).returncode != 0
                                                 for each in (["mkfs.btrfs", image], [*mounted, "true"])):
            raise NotRun("this needs root, a loop device and mkfs.btrfs (apt install btrfs-progs)")
        words = node.words
        node.words = lambda *more: mounted + words(*more)
        node.start()
        cluster.leader().execute("CREATE TABLE t(a)", "INSERT INTO t VALUES(1)")
        disk = "/proc/%d/root%s" % (node.process.pid, node.data)
        for number, size in enumerate(["1M", "4k"] * 3):  # btrfs frees some space after each sync.
            subprocess.run(["dd", "if=/dev/zero", "of=%s/foreign-%d" % (disk, number), "bs=" + size],
                           capture_output=True)
            subprocess.run(["sync", "-f", disk], check=True)
            assert node.rows("SELECT a FROM t", "none") == [[1]]


def test_directory_limit():
    """writes are rejected once the directory is near its limit, queries continue, and a higher limit helps"""
    limit = 64 << 20
    with SqlCluster(1, ["--directory-bytes-max", limit, "--segment-bytes", 64 << 20]) as cluster:
        node, rows = cluster.leader(), 0
        node.execute("CREATE TABLE t(a)")

        def try_to_add():
            body = json.dumps([["INSERT INTO t VALUES(?)", os.urandom(50_000).hex()]])
            return is_accepted(node.request("POST", "/db/execute", body), ["no space left", "lacks disk space"])
        with staying_within_limit(cluster.nodes, 1.05 * limit):  # The node notices SQLite's writes with a delay.
            while rows * 100_000 < 0.2 * limit:
                rows += wait_until(try_to_add, "space for a row")
            rejections = 0
            while rejections < 100:  # A save may be about to free some space.
                is_added = try_to_add()
                rows, rejections = rows + is_added, 0 if is_added else rejections + 1
                assert rows * 100_000 < limit
                time.sleep(0 if is_added else 0.01)
            node.kill()
            node.start()
            wait_until(node.serves, "queries")
            assert node.rows("SELECT count(*) FROM t") == [[rows]]
        node.stop()
        cluster.options[cluster.options.index("--directory-bytes-max") + 1] = str(4 * limit)
        node.start()
        wait_until(node.serves, "queries")
        wait_until(try_to_add, "space below the higher limit")


def test_upload_that_does_not_fit():
    """an upload that is rejected for lack of space is discarded, and a VACUUM frees its pages"""
    from raftctl import raftctl  # Other importers of this file have no raftctl.
    limit = 64 << 20
    with SqlCluster(1, options=["--directory-bytes-max", limit, "--segment-bytes", 1 << 20,
                                "--snapshot-free-min", 1 << 20]) as cluster:
        node = cluster.leader()
        node.execute("CREATE TABLE t(a)")
        path = os.path.join(cluster.folder, "large.sqlite")
        with contextlib.closing(sqlite3.connect(path)) as file:
            file.executescript("CREATE TABLE big AS SELECT randomblob(%d)" % limit)
        with contextlib.suppress(ConnectionError):  # The server may reply before it has read the body.
            assert node.http("POST", "/db/load", pathlib.Path(path).read_bytes())[0] == 503
        with contextlib.closing(sqlite3.connect(f"file:{node.raft()['file']}?mode=ro", uri=True)) as file:
            uploads = "SELECT name FROM sqlite_master WHERE name = 'raftkit_load'"
            wait_until(lambda: not file.execute(uploads).fetchall(), "the upload to be discarded")

        def executes(statement):
            reply = node.request("POST", "/db/execute", json.dumps([statement]))
            return is_accepted(reply, ["no space left", "lacks disk space"])
        raftctl([node], "admit", 4096)  # The free pages may leave no space for a snapshot.
        wait_until(lambda: executes("VACUUM"), "a VACUUM")
        raftctl([node], "admit", 0)
        wait_until(lambda: executes("INSERT INTO t VALUES(1)"), "a write")


def test_node_that_stops_by_itself():
    """a node whose database is damaged stops at once, whatever its clients still wait for"""
    with SqlCluster(1, options=["--request-ms", 600000]) as cluster:
        node = cluster.leader()
        node.execute("CREATE TABLE t(id INTEGER PRIMARY KEY, a)")
        fill(node, 5000)
        file = json.loads(node.http("GET", "/status")[2])["file"]
        for name in (file, file + "-wal"):
            with open(name, "r+b") as damaged:
                damaged.write(b"x" * os.path.getsize(name))
        try:
            node.post("/db/execute", ["SELECT sum(length(a)) FROM t"])
        except (ConnectionError, http.client.HTTPException):
            pass  # it hung up
        assert node.process.wait(DEADLINE) != 0, node.log_text()[-600:]


def test_loads_that_fail():
    """what is no database changes nothing, also when its sender leaves, and queries go on during a load"""
    with SqlCluster() as cluster:
        leader = cluster.leader()
        leader.execute("CREATE TABLE t(id INTEGER PRIMARY KEY, a)")
        fill(leader, 3000)
        assert leader.http("POST", "/db/load", b"")[0] == 400
        copy = leader.http("GET", "/db/backup")[2]
        with socket.create_connection(("127.0.0.1", leader.client), timeout=DEADLINE) as one:
            one.sendall(b"POST /db/load HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: 9000000\r\n\r\n" + copy[:2500000])
            pieces = "SELECT count(*) FROM sqlite_schema WHERE name = 'raftkit_load'"
            wait_until(lambda: leader.rows(pieces) == [[1]], what="the first piece")
        wait_until(lambda: leader.rows(pieces) == [[0]], what="the pieces to go")
        assert cluster.same_everywhere("SELECT count(*) FROM t") == [[3000]]

        failures, ending = [], threading.Event()

        def look():
            while not ending.wait(0.02):
                for node in cluster.nodes:
                    status, said = node.post("/db/query?level=none", ["SELECT count(*) FROM t"])
                    if status != 200:
                        failures.append(said)
        askers = [threading.Thread(target=look, daemon=True) for _ in range(4)]
        for each in askers:
            each.start()
        for _ in range(5):
            assert leader.http("POST", "/db/load", copy)[0] == 200
        ending.set()
        for each in askers:
            each.join()
        assert not failures, failures[:3]


def test_unknown_addresses():
    """a node that does not know where the leader's clients are says so, and names no other port"""
    with SqlCluster(start=False) as cluster:
        for node in cluster.nodes:
            hide_client_address(node)
            omit_client_peers(node)
        cluster.start()
        leader, follower = cluster.leader(), cluster.followers()[0]
        status, headers, said = follower.http("POST", "/db/execute", '["SELECT 1"]')
        assert status == 503 and "Location" not in headers and b"--client-peers" in said, (status, said)
        others = [node for node in cluster.nodes if node is not leader and node is not follower]
        others[0].kill()
        for node in (leader, follower):
            wait_until(lambda: [each["id"] for each in json.loads(node.http("GET", "/nodes")[2]) if each["silent"]] ==
                       [others[0].id], what="node %d to notice" % node.id)
        known = [node["address"] for node in json.loads(follower.http("GET", "/nodes")[2])]
        assert known.count("") == 2, known
        assert leader.http("POST", "/db/snapshot?trailing=abc")[0] == 400


def test_joined_member_leads():
    """a new member serves no stale read before it has caught up, and clients are redirected to it once it leads"""
    with SqlCluster(1) as cluster:
        first, new = cluster.leader(), SqlNode(cluster, 2)
        first.execute("CREATE TABLE t(a)")
        cluster.nodes.append(new)
        omit_client_peers(new)
        new.start("--join", first.raft()["cluster_id"])
        wait_until(lambda: not new.loads(), "the new node to open")
        status, said = new.post("/db/query?level=none", ["SELECT count(*) FROM t"])
        assert status == 503 and "has not caught up" in said["error"], (status, said)
        assert first.order("/nodes/add", "id=2&address=127.0.0.1:%d" % new.peer)[0] == 200
        retry(transient.PROMOTION, first.request, "POST", "/nodes/promote", "id=2")
        cluster.make_leader(new)
        assert new.rows("SELECT count(*) FROM t", "none") == [[0]]
        status, headers, _ = first.http("POST", "/db/execute", '["SELECT 1"]')
        assert (status, headers["Location"]) == (307, "http://127.0.0.1:%d/db/execute" % new.client)
        first.kill()
        new.kill()
        first.start()
        wait_until(lambda: not first.loads(), "the restart")
        assert first.rows("SELECT count(*) FROM t", "none") == [[0]]


def test_redirects():
    """redirects name where clients reach the leader, as --client-peers has it or as they found it"""
    for listed, told in (("10.1.2.3:80", "10.1.2.3:80"), ("[fd00::3]:80", "[fd00::3]:80"), ("0.0.0.0:80", "127.0.0.1:80")):
        with SqlCluster(start=False) as cluster:
            for node in cluster.nodes:
                words = node.words()
                words[words.index("--client-peers") + 1] = ",".join("%d=%s" % (n.id, listed) for n in cluster.nodes)
                node.words = lambda *more, said=words: said + list(more)
            cluster.start()
            for node in cluster.nodes:
                known = {each["address"] for each in json.loads(node.http("GET", "/nodes")[2])}
                assert known == {told}, (listed, known)
            status, headers, _ = cluster.followers()[0].http("POST", "/db/execute", '["SELECT 1"]')
            assert status == 307 and headers["Location"] == "http://%s/db/execute" % told, headers


def test_idle_clients_memory():
    """a client that had a large answer once costs next to nothing when it is idle"""
    if SLOW > 1:
        raise NotRun("sanitizers keep what was freed")
    with SqlCluster(1) as cluster:
        node = cluster.leader()
        before = node.memory()
        crowd = [http.client.HTTPConnection("127.0.0.1", node.client, timeout=DEADLINE) for _ in range(12)]
        for one in crowd:
            one.request("POST", "/db/query?level=none", '["SELECT hex(zeroblob(1500000))"]')
            assert len(one.getresponse().read()) > 3_000_000
        wait_until(lambda: node.memory() - before < 12, "the memory to come back")
        for one in crowd:
            one.request("GET", "/readyz")
            assert one.getresponse().read().startswith(b'{"leader":1')
            one.close()


def test_browsers():
    """a page of another site has its reader's browser do nothing here; programs pass by any name"""
    firefox = {"User-Agent": "Mozilla/5.0 (X11; Linux x86_64; rv:140.0) Gecko/20100101 Firefox/140.0",
               "Accept-Language": "en-US,en;q=0.5"}
    site = "Sec-Fetch-Site"
    with SqlCluster(1, options=["--allowed-hosts", "db.example.com,.Intern.example."]) as cluster:
        node = cluster.leader()
        node.execute("CREATE TABLE t(a)")
        here = "127.0.0.1:%d" % node.client
        port = here[9:]

        def write(**headers):
            """What a page's fetch() with mode no-cors sends, or a program."""
            named = {name.replace("_", "-"): value for name, value in headers.items()}
            status, _, said = node.http("POST", "/db/execute", '["INSERT INTO t VALUES(1)"]', headers=named)
            return status, json.loads(said).get("error", "")

        # From elsewhere: the same port of another host, a hidden origin, and hosts that only begin alike.
        for origin in ("http://example.org", "https://example.org", "http://example.org" + port, "null", "", "file://",
                       "http://127.0.0.1.example.org", "http://127.0.0.2" + port, "http://[::1]" + port,
                       "http://localhost" + port, "http://127.0.0.1@example.org", "x" * 60000):
            status, why = write(Host=here, Origin=origin, **firefox)
            assert status == 403 and "curl" in why, (origin[:50], status, why)
        for host in ("", "example.org"):
            assert write(Host=host, Origin="null")[0] in (400, 403), host
        # From here, also from another port of this host, as its names are written, with or without Fetch Metadata.
        for host, origin in ((here, "http://" + here), (here, "http://127.0.0.1"), (here, "https://127.0.0.1:8443"),
                             ("localhost" + port, "http://LOCALHOST:3000"), ("localhost.", "http://localhost"),
                             ("[::1]" + port, "http://[::1]"), ("db.example.com" + port, "http://db.example.com")):
            answer = write(Host=host, Origin=origin, **firefox)
            assert answer == (200, ""), (host, origin, answer)
            for said in ("same-origin", "same-site", "none"):
                assert write(Host=host, Origin=origin, **{site: said}) == (200, ""), (host, origin, said)
            assert write(Host=host, Origin=origin, **{site: "cross-site"})[0] == 403, (host, origin)
        # A link or an image of another site has no Origin. It may lead to the status page.
        for path, wanted in (("/status", 200), ("/status?x", 200), ("/overview", 200), ("/overview.json", 403),
                             ("/db/query?q=SELECT+1", 403), ("/db/backup", 403), ("/nodes", 403), ("/metrics", 403)):
            asked = {"Host": here, site: "cross-site", "Sec-Fetch-Mode": "navigate"}
            assert node.http("GET", path, headers=asked)[0] == wanted, path
        assert node.http("POST", "/status", headers={site: "cross-site"})[0] == 403
        status, headers, page = node.http("GET", "/overview", headers={"Host": here, **firefox})
        assert status == 200 and headers["Content-Type"].startswith("text/html") and b"sqlited node 1" in page, page
        assert json.loads(node.http("GET", "/overview.json")[2])["program"] == "sqlited"

        # A name that somebody else had lead here: a browser takes its page for one of ours, and says little.
        for host, known in (("example.org", False), ("EXAMPLE.org." + port, False), ("db.example.com.example.org", False),
                            ("xdb.example.com", False), ("intern.example.org", False), ("1.2.3.4.example.org", False),
                            ("DB.Example.com." + port, True), ("a.b.intern.example", True), ("intern.example", True),
                            ("10.0.0.1", True), ("[fe80::1]" + port, True), ("db1", True), ("db1.local", True),
                            ("db1.lan" + port, True), ("db1.internal", True), ("db1.ns.svc", True),
                            ("db1.ns.svc.cluster.local", True), (socket.getfqdn(), True)):
            page = [firefox, {"Accept-Language": "de"}, {"User-Agent": "Mozilla/5.0"}, {site: "same-origin"},
                    {"Origin": "http://" + host}]
            for shows in page:
                status, _, said = node.http("GET", "/db/query?q=SELECT+1", headers={"Host": host, **shows})
                assert status == (200 if known else 421), (host, shows, status, said)
                assert known or b"--allowed-hosts" in said, said
            # curl, client libraries, and what fetch() of Node.js sends.
            for shows in ({}, {"User-Agent": "curl/8.5.0", "Accept": "*/*"},
                          {"User-Agent": "node", "Accept-Language": "*", "Sec-Fetch-Mode": "cors"}):
                assert write(Host=host, **shows) == (200, ""), (host, shows)

        def say(raw):
            with socket.create_connection(("127.0.0.1", node.client), timeout=DEADLINE) as one:
                one.sendall(raw)
                answers = b""
                while True:
                    got = one.recv(1 << 16)
                    answers += got
                    if not got:
                        return answers
        count = node.rows("SELECT count(*) FROM t")[0][0]
        insert = b'["INSERT INTO t VALUES(1)"]'
        write_it = b"Content-Length: %d\r\n\r\n" % len(insert) + insert
        line, last = b"POST /db/execute HTTP/1.1\r\n", b"POST /db/execute HTTP/1.1\r\nConnection: close\r\n"
        evil, good = b"Origin: http://example.org\r\n", b"Host: 127.0.0.1\r\n"
        ours = b"oRIGIN:http://127.0.0.1 \r\n"
        assert say(last + good + ours + write_it).startswith(b"HTTP/1.1 200")
        # Lines that come twice or not at all, or behind the body; and what comes behind a refused request.
        for headers, status in ((good + b"Host: example.org\r\n" + ours, 400), (b"Accept-Language: de\r\n", 400),
                                (good + ours + evil, 403), (good + evil + ours, 403),
                                (good + evil + b"Expect: 100-continue\r\n", 403)):
            assert say(last + headers + write_it).startswith(b"HTTP/1.1 %d" % status), headers
        late = b"Transfer-Encoding: chunked\r\n\r\n2\r\n[]\r\n0\r\n"
        both = say(line + good + evil + late + good + ours + b"\r\n" + line + good + evil + write_it +
                   b"GET /readyz HTTP/1.1\r\n" + good + b"\r\n\x00garbage")
        assert [both.count(b"HTTP/1.1 %d" % status) for status in (403, 200, 400)] == [2, 1, 1], both
        assert say(line + good + evil + write_it + b"\x00garbage").count(b"HTTP/1.1") == 2
        load = b"POST /db/load HTTP/1.1\r\nConnection: close\r\nContent-Length: 3000000\r\n"
        assert say(load + good + evil + b"\r\n" + b"x" * 3000000).startswith(b"HTTP/1.1 403")
        assert node.rows("SELECT count(*) FROM t") == [[count + 1]]
        assert node.rows("SELECT count(*) FROM sqlite_schema WHERE name = 'raftkit_load'") == [[0]]


def test_inexact_functions():
    """a node can refuse functions whose last bit is its machine's, logs nothing then, and does what was logged before"""
    with SqlCluster(election=TIMED) as cluster:
        leader = cluster.leader()
        seen = [json.loads(node.http("GET", "/status")[2]) for node in cluster.nodes]
        assert all(one["results"] == seen[0]["results"] and one["sqlite"] == seen[0]["sqlite"] for one in seen), seen
        shown = ['%s="%s"' % each for each in [("sqlite", seen[0]["sqlite"]), *seen[0]["results"].items()]]
        metrics = leader.http("GET", "/metrics")[2].decode()
        line = next(one for one in metrics.split("\n") if one.startswith("sqlited_results_info{"))
        assert line.endswith("} 1") and all(one in line for one in shown), (line, shown)
        leader.execute("CREATE TABLE t(x, y)", "INSERT INTO t VALUES(0, 1)", "UPDATE t SET x = exp(y)",
                       "CREATE TABLE old(a, b DEFAULT (ln(2)))")
        for node in cluster.nodes:
            node.stop()
        cluster.options += ["--inexact-functions", "refuse"]
        cluster.start()
        leader = cluster.leader()
        assert [row[1] for row in cluster.same_everywhere("SELECT * FROM t")] == [1]
        last = leader.raft()["last_log_index"]
        for asked in (["UPDATE t SET x = exp(y)"], ["INSERT INTO old(a) VALUES(1)"],
                      ["CREATE TABLE new(a)", ["INSERT INTO new SELECT sin(?)", 1]]):
            status, said = leader.post("/db/execute", asked)
            assert status == 400 and said["statement"] == len(asked) - 1, said
            assert "--inexact-functions" in said["error"] and "parameter" in said["error"], said
            follower = cluster.followers()[0]
            assert follower.http("POST", "/db/execute", json.dumps(asked))[0] == 307
        assert leader.raft()["last_log_index"] == last
        endless = "WITH RECURSIVE n(k) AS (SELECT 1 UNION ALL SELECT k + 1 FROM n) SELECT max(k) FROM n"
        queries = [http.client.HTTPConnection("127.0.0.1", leader.client) for _ in range(8)]
        for each in queries:
            each.request("POST", "/db/query?level=none", json.dumps([endless]))
        leader.raft()  # The server has read the queries when it answers a later connection.
        leader.execute("CREATE TABLE log(a)", ["INSERT INTO log VALUES(?)", 0.1], "INSERT INTO old VALUES(1, sqrt(2))")
        answered = select.select([each.sock for each in queries], [], [], 0)[0]
        assert len(answered) < len(queries)  # no write waits for them
        leader.kill()  # The queries would use CPU time until --request-ms expires.
        leader.start()
        assert cluster.leader().rows("SELECT exp(0), a FROM log") == [[1.0, 0.1]]
        assert cluster.same_everywhere("SELECT a FROM log") == [[0.1]]


def test_emptied_volume():
    """a member that lost its data comes back by the requests that the log names, and can lead"""
    with SqlCluster(options=["--segment-bytes", 16384], election=TIMED) as cluster:
        leader, lost = cluster.leader(), cluster.followers()[0]
        leader.execute("CREATE TABLE t(id INTEGER PRIMARY KEY, a)")
        fill(leader, 100)
        assert leader.post("/db/snapshot?trailing=0", [])[0] == 200
        lost.kill()
        os.rename(lost.data, lost.data + "-unmounted")
        lost.start()
        advice = wait_until(lambda: re.search("to bring node .*", leader.log_text()), what="advice")[0]
        wait_until(lambda: advice in lost.log_text(), what="the same advice on the other side")
        remove, add, promote = re.findall("POST ([^ ]*[^ ,.])", advice)
        lost.kill()
        assert "restart it with its original --data" in advice
        lost.data += "-unmounted"
        leader.execute("CREATE TABLE meanwhile(a)")
        cluster.caught_up(lost.start())
        lost.kill()
        assert leader.order(remove)[0] == 200
        shutil.rmtree(lost.data)
        assert "--join " + leader.raft()["cluster_id"] in advice
        lost.start("--join", leader.raft()["cluster_id"])
        for path in (add, promote, "/nodes/transfer?id=%d" % lost.id):
            assert leader.order(path) == (200, ""), path
        assert cluster.leader() is lost and cluster.same_everywhere("SELECT count(*) FROM t") == [[100]]

        assert lost.order("/nodes/remove", "id=%d" % leader.id)[0] == 200
        advice = wait_until(lambda: re.search("was removed from .*", leader.log_text()), what="it to know")[0]
        assert advice in leader.post("/db/query?level=none", ["SELECT 1"])[1]["error"]
        assert leader.http("GET", "/readyz")[0] == 503 and leader.http("GET", "/db/backup")[0] == 200
        for path in re.findall("POST ([^ ,]+)", advice):
            assert lost.order(path) == (200, ""), path
        assert cluster.same_everywhere("SELECT count(*) FROM t") == [[100]]


def test_refused_changes_of_members():
    """mistakes and other sites' pages change no member; a change that would stop the cluster needs force"""
    with SqlCluster(options=["--segment-bytes", 16384, "--request-ms", 5000], election=TIMED) as cluster:
        leader, (dead, alive) = cluster.leader(), cluster.followers()
        members = lambda: [(one["id"], one["address"]) for one in json.loads(leader.http("GET", "/nodes")[2])]
        before = members()
        for path, form, wanted, words in (
                ("add", "id=4", 400, "HOST:PORT"), ("remove", "", 400, "id: expected"), ("remove", "id=0", 400, "id: expected"),
                ("add", "id=1&address=127.0.0.1:%d" % dead.peer, 409, "a member already"),
                ("remove?id=1", "id=2", 400, "each at most once"), ("remove", "id=1&force=no", 400, "true or false"),
                ("remove", "id=9", 409, "the members are 1,2,3"), ("promote", "id=1", 409, "already"),
                ("transfer", '{"id": 2}', 400, "accepts only id="), ("transfer", "id=", 400, "accepts only id="),
                ("transfer", "id=%ff", 400, "id: expected"), ("transfer", "&" * 40000, 400, "in at most"),
                ("transfer", "id=9", 409, "not a voter"), ("transfer", "id=%d" % leader.id, 409, "already the leader"),
                ("replace", "id=1", 400, "by: expected"), ("replace", "id=1&by=4", 400, "HOST:PORT"),
                ("replace", "id=9&by=4&address=127.0.0.1:%d" % dead.peer, 409, "9"), ("level", "level=1", 400, "level: expected"),
                ("client-peers", "list=1=nowhere", 400, "HOST:PORT")):
            status, said = leader.order("/nodes/" + path, form)
            assert status == wanted and words in said, (path, form[:50], status, said)
        paths = set(re.findall("/nodes/[a-z-]+", MANUAL_PAGE))
        assert len(paths) == 8, paths
        for path in paths:
            assert leader.http("POST", path, "id=%d" % alive.id, headers={"Origin": "http://other.example"})[0] == 403
            assert leader.http("GET", path + "?id=%d" % alive.id)[0] == 405
        assert members() == before
        for port, wanted in ((dead.client, 200), (dead.client, 409), (alive.client, 200)):  # repeated, then corrected
            assert leader.order("/nodes/add", "id=4&address=127.0.0.1:%d" % port)[0] == wanted
        assert json.loads(leader.http("GET", "/nodes")[2])[3]["peer_address"] == "127.0.0.1:%d" % alive.client
        assert leader.order("/nodes/remove", "id=4")[0] == 200
        assert alive.order("/nodes/client-peers", "list=%d=localhost:%d" % (leader.id, leader.client))[0] == 200
        status, headers, _ = alive.http("POST", "/nodes/remove?id=1")
        assert (status, headers["Location"]) == (307, "http://localhost:%d/nodes/remove?id=1" % leader.client)

        dead.kill()
        wait_until(lambda: b'"silent":true' in leader.http("GET", "/nodes")[2], what="the leader to miss it")
        status, said = leader.order("/nodes/remove", "id=%d" % alive.id)
        assert status == 409 and "force=true" in said, (status, said)
        assert leader.order("/nodes/remove", "id=%d&force=true" % alive.id)[0] == 504  # it needs the dead one


def test_replaced_and_promoted():
    """a dead member is replaced by one request, and at level 2 a learner is promoted without another"""
    with SqlCluster(election="1000-1500") as cluster:
        idempotent_write = ["CREATE TABLE IF NOT EXISTS t (n)", "DELETE FROM t", "INSERT INTO t VALUES (7)"]
        retry(transient.IDEMPOTENT,
              lambda: cluster.leader().request("POST", "/db/execute", json.dumps(idempotent_write)))
        leader = cluster.leader()
        dead = next(node for node in cluster.nodes if node is not leader)
        def done(path, form):  # by whoever leads now; an attempt whose outcome was unknown may have done it
            named = leader.raft()["leader"]
            if named == 0 or cluster.nodes[named - 1] not in cluster.alive():
                return False
            reply = cluster.nodes[named - 1].request("POST", "/nodes/" + path, form)
            allowed = {"level": transient.LEVEL, "replace": transient.REPLACEMENT, "add": transient.CHANGE}[path]
            return "is a member already" in reply or is_accepted(reply, allowed)
        wait_until(lambda: done("level", "level=2"), what="level 2")
        wait_until(lambda: leader.raft()["level"] == 2)
        dead.kill()
        cluster.nodes += [SqlNode(cluster, 4), SqlNode(cluster, 5)]
        for node, path, form in ((cluster.nodes[3], "replace", "id=%d&by=4" % dead.id), (cluster.nodes[4], "add", "id=5&voter=true")):
            node.start("--join", str(leader.raft()["cluster_id"]))
            wait_until(lambda: done(path, form + "&address=127.0.0.1:%d" % node.peer), what=path)
        wanted = [(node.id, True) for node in cluster.alive()]
        wait_until(lambda: [(one["id"], one["voter"]) for one in json.loads(leader.http("GET", "/nodes")[2])] == wanted)
        assert cluster.same_everywhere("SELECT n FROM t") == [[7]]


def test_snapshot_free_min():
    """a snapshot that lacks free space names an option, and that option lets it succeed"""
    with SqlCluster(1, start=False) as cluster:
        node = cluster.nodes[0].start("--snapshot-free-min", str(1 << 60))
        cluster.leader().execute("CREATE TABLE t(a)")
        status, said = node.post("/db/snapshot", [])
        assert status == 503, (status, said)
        assert node.stop() == 0
        node.start("--" + re.search("lower the ([a-z-]+) option", said["error"])[1], "0")
        assert cluster.leader().order("/db/snapshot")[0] == 200


def test_founding_on_request():
    """with --found on-request a node waits for POST /nodes/found, which works only once"""
    with SqlCluster(1, ["--found", "on-request"], start=False) as cluster:
        node = cluster.nodes[0].start()
        wait_until(lambda: b"POST /nodes/found" in node.http("GET", "/readyz")[2], what="it to wait")
        assert node.http("POST", "/nodes/found", "")[0] == 200
        assert cluster.leader().http("POST", "/nodes/found", "")[0] == 409


def test_readiness():
    """a joining node is told how to be added, and a learner that is meant to vote is not ready before it votes"""
    with SqlCluster(1, ["--segment-bytes", 16384], SHORT) as cluster:
        leader, joiner = cluster.leader(), SqlNode(cluster, 2)
        assert leader.order("/nodes/level", "level=2")[0] == 200
        cluster.nodes.append(joiner)
        joiner.start("--join", leader.raft()["cluster_id"])
        wait_until(lambda: b"not_added" in joiner.http("GET", "/readyz")[2], what="it to wait")
        status, _, body = joiner.http("GET", "/readyz")
        said = json.loads(body)
        assert (status, said["ready"], said["state"]) == (503, False, "not_added"), said
        assert "not a member yet" in joiner.post("/db/execute", ["SELECT 1"])[1]["error"]
        assert leader.order(re.search("POST (/nodes/add[^ ,]+)", said["reason"])[1] + "&voter=true")[0] == 200
        seen = set()

        def is_ready():
            status, _, body = joiner.http("GET", "/readyz")
            seen.add((status, json.loads(body)["state"]))
            return status == 200
        wait_until(is_ready, "the new voter to be ready")
        assert [one["voter"] for one in json.loads(leader.http("GET", "/nodes")[2])] == [True, True]
        assert (503, "not_voting") in seen, seen


def test_lost_majority():
    """what one member has becomes a new cluster, which others can join"""
    with SqlCluster(2, ["--segment-bytes", 16384]) as cluster:
        left, other = cluster.leader(), cluster.followers()[0]
        left.execute("CREATE TABLE t(id INTEGER PRIMARY KEY, a)")
        assert left.post("/db/snapshot", [])[0] == 200
        fill(left, 10)
        other.kill()
        left.kill()
        other.data = left.data + "/sqlite"
        assert other.start(wait=False).process.wait(DEADLINE) == 3 and "inside the data" in other.log_text()
        subprocess.run([os.environ["KVD_INSPECT"], "recover", left.data, left.data + "-new", "--yes"],
                       check=True, capture_output=True)
        left.data, other.data = left.data + "-new", left.data + "-other"
        left.start()
        assert "no other voter" in cluster.leader().order("/nodes/transfer")[1]
        other.start("--join", left.raft()["cluster_id"])
        assert left.order("/nodes/add", "id=%d&address=127.0.0.1:%d" % (other.id, other.peer))[0] == 200
        assert left.order("/nodes/promote", "id=%d" % other.id)[0] == 200
        assert cluster.same_everywhere("SELECT count(*) FROM t") == [[10]]


def test_files_of_other_programs():
    """spreadsheets, pasted statements and a database that was copied as text are refused with the cause"""
    with SqlCluster(1, ["--segment-bytes", 16384]) as cluster:
        node = cluster.leader()
        node.execute("CREATE TABLE t(a)", "INSERT INTO t VALUES (10)")
        whole = node.http("GET", "/db/backup")[2]
        for path, body, cause in (("load", whole.replace(b"\n", b"\r\n"), b"copied as text"),
                                  ("load", "a,b\n".encode("utf-16"), b"UTF-16"), ("load", b"PK\3\4\0", b"spreadsheet"),
                                  ("execute", '// one\n["SELECT 1"]', b"comment"), ("execute", '["SELECT\t1"]', b"a tab"),
                                  ("execute", '```\n["SELECT 1"]\n```', b"backtick")):
            status, _, said = node.http("POST", "/db/" + path, body)
            assert status == 400 and cause in said, said
        assert node.rows("SELECT a FROM t") == [[10]]


def test_options():
    """names that no browser would send are refused at the start, in words"""
    for names in ("http://db.example.com", "db.example.com:6101", "*", "a,,b", "a b", ""):
        done = subprocess.run([SqlNode.program, "--allowed-hosts", names], capture_output=True, text=True,
                              timeout=DEADLINE)
        assert done.returncode == 2 and "--allowed-hosts: expected host names" in done.stderr, (names, done)


def test_configuration_file():
    """a file as Windows saves it, with quotes, is the same as the command line; SIGHUP changes nothing"""
    with SqlCluster(1, start=False) as cluster:
        node = cluster.nodes[0]
        words = node.words()
        path = os.path.join(cluster.folder, "sqlited.conf")
        with open(path, "wb") as file:
            file.write(b"\xef\xbb\xbf" + b"".join(b'%s = "%s"  # why\r\n' % (name[2:].encode(), value.encode())
                                                  for name, value in zip(words[1::2], words[2::2])))
        with open(node.log, "wb") as log:
            node.process = spawn([node.program, "--config", path], stderr=log)
        cluster.leader()
        node.process.send_signal(signal.SIGHUP)
        node.execute("CREATE TABLE t(a)")
        assert os.path.isdir(os.path.join(node.data, "sqlite"))
        node.process.send_signal(signal.SIGQUIT)
        assert node.process.wait(DEADLINE) == 0


def test_bad_requests():
    """malformed requests and statements get an error, and requests may be pipelined"""
    with SqlCluster(1) as cluster:
        node = cluster.leader()

        def say(raw):
            with socket.create_connection(("127.0.0.1", node.client), timeout=DEADLINE) as one:
                one.sendall(raw)
                answers = b""
                while True:
                    got = one.recv(1 << 16)
                    answers += got
                    if not got:
                        return answers
        get = b"GET /readyz HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n"
        assert say(get * 3 + b"GET /nodes HTTP/1.0\r\n\r\n").count(b"HTTP/1.1 200 OK") == 4
        assert say(b"\x00\x01 no HTTP\r\n\r\n").startswith(b"HTTP/1.1 400")
        # An answer to HEAD ends with its headers, and an offer of HTTP/2 is no reason to refuse.
        head = b"HEAD /status HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n"
        assert say(head + get + b"\x00").split(b"\r\n\r\n")[1].startswith(b"HTTP/1.1 200")
        offer = {"Connection": "Upgrade, HTTP2-Settings", "Upgrade": "h2c", "HTTP2-Settings": "AAMAAABkAAQAAP__"}
        assert node.http("POST", "/db/execute", '["SELECT 1"]', headers=offer)[0] == 200
        assert node.http("GET", "/readyz", headers=offer)[0] == 200
        assert b"CONNECT" in say(b"CONNECT example.org:80 HTTP/1.1\r\nHost: example.org:80\r\n\r\n")
        status, _, said = node.http("POST", "/db/exec", "[]")
        assert status == 404 and b"POST /db/execute, " in said, said
        status, _, said = node.http("PUT", "/db/query", "[]")
        assert status == 405 and b"accepts POST and GET, not PUT" in said, said
        status, _, said = node.http("POST", "/db/execute", b'\xc2\xa0["SELECT \'\xc2\xa0\'"]\r\n')  # as it was pasted
        assert status == 200 and json.loads(said)["results"][0]["values"] == [["\xa0"]], said
        for path in ("/db/execute", "/db/query"):
            status, _, said = node.http("POST", path, '["SELECT\xa01"]'.encode())
            assert status == 400 and b"no-break space" in said, said
        status, _, said = node.http("POST", "/db/load", b"CREATE TABLE t(a);\n" * 100000)
        assert status == 400 and b"the body is text" in said, said
        for body in ("", "{", "{}", "[1]", "[[]]", "[[1]]", '["SELECT ?", 1]', "[" * 100000):
            assert node.http("POST", "/db/execute", body)[0] == 400, body[:20]
        for asked in (["SELECT ?", 1, 2], ["SELECT ?", [1]], ["SELECT ?", {"blob": "0g"}], ["SELECT 1; SELECT 2"]):
            assert node.post("/db/execute", [asked])[0] == 400, asked
        assert node.execute("SELECT 1")[0]["values"] == [[1]]
        with socket.create_connection(("127.0.0.1", node.client), timeout=DEADLINE) as one:
            one.sendall(b"GET /db/query?q=SELECT+zeroblob(7000000) HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n")
            one.shutdown(socket.SHUT_WR)  # it has no more to say, and reads slowly
            time.sleep(0.5)
            size = 0
            while got := len(one.recv(1 << 16)):
                size += got
            assert size > 14000000, size


def test_explain_of_a_write():
    """a query may ask for the plan of a write, and is told where to send the write itself"""
    with SqlCluster(1) as cluster:
        node = cluster.leader()
        node.execute("CREATE TABLE job(state)", "CREATE INDEX by_state ON job(state)", "INSERT INTO job VALUES (1)")
        for sql in ("UPDATE job SET state = 2 WHERE state = 1", "DELETE FROM job WHERE state = 1"):
            assert "by_state" in str(node.rows("EXPLAIN QUERY PLAN " + sql))
        for sql in ("DELETE FROM job", "DELETE FROM job RETURNING *", "DROP TABLE job", "COMMIT", "ATTACH '' AS a"):
            assert "/db/execute" in node.post("/db/query", [sql])[1]["error"], sql
        assert node.rows("SELECT state FROM job") == [[1]]


def test_slow_query_delays_no_other():
    """quick queries never wait behind a slow one, even if they outnumber the other readers"""
    endless = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT count(*) FROM n"
    with SqlCluster(1) as cluster:
        node = cluster.leader()
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", node.client)) as slow:
            slow.request("POST", "/db/query?level=none", json.dumps([endless]))
            quick = endless.replace("FROM n)", "FROM n WHERE i < 20000)")
            with concurrent.futures.ThreadPoolExecutor(8) as pool:
                assert list(pool.map(lambda _: node.rows(quick, "none"), range(40))) == [[[20000]]] * 40


def test_thread_limit():
    """without spare threads, a start fails with the cause, and a ready node keeps answering"""
    with SqlCluster(1) as cluster:
        node = cluster.leader()
        # The stack of another thread would exceed this limit.
        limit = (node.memory("VmSize") + 6) << 20
        resource.prlimit(node.process.pid, resource.RLIMIT_AS, (limit, limit))
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            assert list(pool.map(lambda _: node.rows("SELECT 1", "none"), range(16))) == [[[1]]] * 16
        node.kill()
        if resource.getrlimit(resource.RLIMIT_STACK)[1] != resource.RLIM_INFINITY:
            raise NotRun("the hard limit on the stack size is too low")
        node.start(wait=False, preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_STACK, (1 << 47, 1 << 47)))
        assert node.process.wait(DEADLINE) == 1 and "no thread to spare" in node.log_text(), node.log_text()


if __name__ == "__main__":
    run(tests_of(globals()), together=2)
