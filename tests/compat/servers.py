"""Data directories, an export and an archive that earlier releases wrote. Today's programs must open
them intact and continue from there."""

import hashlib
import json
import os
import re
import subprocess
import sys
import tempfile

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "..", "e2e"))
import transient  # noqa: E402
from sharding import Sharding, groups_of  # noqa: E402
from support import (DEADLINE, SHORT, Cluster, Error, Node, NotRun, folder, retry, run, tests_of,  # noqa: E402
                     wait_until)


def sha256(data):
    return hashlib.sha256(data).hexdigest()


def unpack(name, place):
    subprocess.run(["cmake", "-E", "tar", "xf", os.path.join(HERE, "data", name + ".tar.zst")],
                   cwd=place, check=True)
    return place


def output_of(program, *words, cwd, lines=""):
    """`program`: the variable of the environment that has its path."""
    if not os.environ.get(program):
        raise NotRun(program.lower() + " was not built")
    done = subprocess.run([os.environ[program], *words], cwd=cwd, input=lines, capture_output=True, text=True,
                          timeout=DEADLINE)
    assert done.returncode == 0, (words, done.stdout, done.stderr)
    return done.stdout.strip()


def on_kept_data(cluster, name, verified=()):
    """Starts the nodes on a copy of a stored archive, after `inspect verify` has checked the directories `verified`."""
    unpack(name, cluster.folder)
    for directory in verified:
        output_of("INSPECT", "verify", directory, cwd=cluster.folder)
    for node in cluster.nodes:
        node.data = os.path.join(cluster.folder, str(node.id))
    cluster.start()
    return cluster


def keys_of(node):
    """How many there are, and a digest of all keys and values."""
    with node.connect() as one:
        names, cursor = set(), b"0"
        while True:
            cursor, some = one.ask("SCAN", cursor, "COUNT", 1000)
            names.update(some)
            if cursor == b"0":
                break
        lines = sorted("%s %s" % (name.hex(), sha256(one.ask("GET", name))) for name in names)
    return len(lines), sha256("\n".join(lines).encode())


KEYS = 434, "7c61ede0a826cc90bc588690f239f016dda9c3490018b908678d6b2c382365d7"


def check_single_kvd(name, keys):
    with on_kept_data(Cluster(1, start=False), name) as cluster:
        node = cluster.leader()
        assert keys_of(node) == keys, keys_of(node)
        assert node.ask("SET", "written later", "yes") == "OK"
        assert node.ask("SNAPSHOT") > 0
        assert node.stop() == 0
        node.start()
        cluster.leader()
        assert node.ask("GET", "written later") == b"yes"
        assert node.ask("DEL", "written later") == 1
        assert keys_of(node) == keys, keys_of(node)


def test_kvd():
    """kvd: snapshot, the log after it, and a last write that a power cut tore"""
    check_single_kvd("kvd", KEYS)


def test_kvd_0_2_rotating():
    """kvd 0.2: a node that was killed while its next log segment was a placeholder (disk format 2)"""
    check_single_kvd("0.2-kvd-rotating", (355, "2d70f1cf00ad105ba2592bd3be800f090e89b6096866e99c253ecf1ad2809af2"))


SESSION_KEYS = 436, "e502ecc6989cdf375b80aa1b33ca1412e3c8fea960795b33371948bd298455ff"
# Each session incremented its key five times.
SESSIONS = {"f046e508-00000927c0-905000c28a614097a5b0aa101c7c759d": "in the snapshot",
            "f046e508-0000092bb6-058da11772a14639a23d10f84713e380": "in the log"}


def test_kvd_0_2_sessions():
    """kvd 0.2: three killed nodes at feature level 2 answer retries from the sessions in their snapshot and log"""
    with on_kept_data(Cluster(3, start=False), "0.2-kvd-sessions") as cluster:
        for node in cluster.nodes:
            cluster.make_leader(node)
            for session, key in SESSIONS.items():
                assert node.ask("ONCE", session, 5, "INCR", key) == 5
            assert keys_of(node) == SESSION_KEYS, keys_of(node)
            assert node.raft()["snapshots_installed"] == 0


def test_kvd_0_2_new_commands():
    """kvd 0.2: an upgraded cluster at feature level 2 rejects the commands of 0.3 until the level is raised again"""
    with on_kept_data(Cluster(3, start=False), "0.2-kvd-sessions") as cluster:
        leader = cluster.leader()
        session = leader.ask("ONCE", "BEGIN")
        for command in (("SET", "lock", "me", "PX", 5000), ("SET", "lock", "me", "IFEQ", "you"), ("WATCH", "lock"),
                        ("EXPIRE", "lock", 5), ("ONCE", session, 1, "DELIFEQ", "lock", "me")):
            assert "send RAFT LEVEL 2" in leader.ask(*command), command
        with leader.connect() as one:
            assert [one.ask("MULTI"), one.ask("SET", "lock", "me", "EX", 5)] == ["OK", "QUEUED"]
            assert "send RAFT LEVEL 2" in one.ask("EXEC")
        assert leader.ask("SET", "plain", "v") == "OK"

        def snapshot_listing():
            leader.ask("SNAPSHOT")
            return output_of("INSPECT", "show", leader.data, cwd=cluster.folder)
        assert "expiries" not in snapshot_listing()
        assert retry(transient.LEVEL, leader.ask, "RAFT", "LEVEL", 2) == "OK"
        assert leader.ask("SET", "lock", "me", "NX", "EX", 1000) == "OK"
        assert "expiries" in snapshot_listing()


def expected_contents(name):
    """In these files, a character stands for one byte, and a long value is given by its length and digest."""
    with open(os.path.join(HERE, "data", name + ".json"), encoding="utf-8") as file:
        return json.load(file)


def is_expected_value(found, expected):
    """Compares bytes with a value of `expected_contents`."""
    return expected in (found.decode("latin-1"), {"bytes": len(found), "sha256": sha256(found)})


class RoutedCluster(Sharding, Cluster):
    """Follows redirects, with or without --groups, and leaves the feature level as it is."""

    def start(self):
        for node in self.nodes:
            node.start()
        self.wait_until_ready()
        # A ready follower may still lack the last entries, which local reads expect.
        for group in [[number] for number in groups_of(self.nodes[0])] if "--groups" in self.options else [[]]:
            wait_until(lambda: self.has_applied_all(*group), "every node to apply the whole log")

    def has_applied_all(self, *group):
        statuses = b"".join(node.ask("RAFT", *group, "STATUS") for node in self.nodes)
        return len(set(re.findall(rb"(?:applied|last_log)_index:(\d+)", statuses))) == 1


def compare_local_keys(node, expected):
    with node.connect() as one:
        one.ask("READONLY")

        def read(command, key):
            return retry(transient.ELECTION, one.ask, command, key.encode("latin-1"))
        for key in expected["about to expire"]:
            wait_until(lambda: read("GET", key) is None, "%r to expire" % key)
        for key in expected["absent"]:
            assert read("GET", key) is None, key
        for key, value in expected["keys"].items():
            found = read("GET", key)
            assert found is not None, key
            assert is_expected_value(found, value), (key, found)
            assert read("PEXPIRETIME", key) == expected["expiring"].get(key, [-1])[0], key


def compare_node(node, expected):
    compare_local_keys(node, expected)
    for group, history in enumerate(expected.get("histories", []), 1):
        status = node.ask("RAFT", *([group] if expected["groups"] else []), "STATUS").decode().split()
        assert "history_id:" + history in status, (history, status)
    if "identity" in expected:
        status = json.loads(subprocess.run([os.environ["RAFTCTL"], "--json", "-e", node.data, "status"],
                                           capture_output=True, timeout=DEADLINE).stdout)["nodes"][0]
        clusters = {"cluster %d" % each["group"]: each["cluster"] for each in status["groups"]}
        assert {"deployment": status["deployment"], **clusters} == expected["identity"], status


def check_kvd_contents(name):
    """Checks the data of 0.3 or later. If the data is a backup, a new cluster begins with it."""
    expected = expected_contents(name)
    cluster = RoutedCluster(0, expected["options"], SHORT, start=False)
    cluster.nodes = [Node(cluster, int(number)) for number in expected["nodes"]]
    if "backup" in expected:
        cluster.options += ["--begin-with", os.path.join(cluster.folder, "backup")]
    with on_kept_data(cluster, name, verified=["backup"] if "backup" in expected else expected["nodes"]):
        for request in expected["once"]:
            reply = retry(transient.ONCE, cluster.ask, *request["words"])
            assert reply == request["reply"], (request, reply)
        for node in cluster.nodes:
            compare_node(node, expected)
        cluster.put("written later", "yes")
        for node in cluster.nodes:
            assert not isinstance(node.ask("SNAPSHOT"), Error)
        for node in cluster.nodes:
            assert node.stop() == 0
        cluster.start()
        assert cluster.ask("GET", "written later") == b"yes"
        for node in cluster.nodes:
            compare_node(node, expected)


def test_kvd_0_3_expiry():
    """kvd 0.3: three killed nodes with expiry, compare-and-set, WATCH and ONCE in their snapshot and log"""
    check_kvd_contents("0.3-kvd-expiry")


def test_kvd_0_3_incremental():
    """kvd 0.3: three killed nodes whose newest snapshot is a delta"""
    check_kvd_contents("0.3-kvd-incremental")


def test_kvd_0_3_groups():
    """kvd 0.3: three killed hosts with eight groups"""
    check_kvd_contents("0.3-kvd-groups")


def test_kvd_0_4_history():
    """kvd 0.4: three killed nodes that have replaced a member keep their history id"""
    check_kvd_contents("0.4-kvd-history")


def test_kvd_0_4_preallocated():
    """kvd 0.4: a node that was killed in a log segment that fallocate had reserved"""
    check_kvd_contents("0.4-kvd-preallocated")


def test_kvd_0_4_host():
    """kvd 0.4: three killed hosts with a recovered group and a restored group keep their history ids"""
    check_kvd_contents("0.4-kvd-host")


def test_kvd_0_4_node_backup():
    """kvd 0.4: a new cluster begins with raftctl's backup of a chain of snapshots"""
    check_kvd_contents("0.4-backup-node")


def test_kvd_0_4_host_backup():
    """kvd 0.4: a new host begins with raftctl's backup of three groups"""
    check_kvd_contents("0.4-backup-host")


def test_kvd_0_5_history():
    """kvd 0.5: three killed nodes that have replaced a member keep their history id"""
    check_kvd_contents("0.5-kvd-history")


def test_kvd_0_5_direct():
    """kvd 0.5: a node that was killed in a log segment that it wrote with direct I/O"""
    check_kvd_contents("0.5-kvd-direct")


def test_kvd_0_5_disputed():
    """kvd 0.5: a wiped founder that has stored the claim of its first cluster"""
    check_kvd_contents("0.5-kvd-disputed")


def test_kvd_0_5_host():
    """kvd 0.5: three killed hosts with a recovered group and a restored group keep their history ids"""
    check_kvd_contents("0.5-kvd-host")


def test_kvd_0_5_lineage():
    """kvd 0.5: three hosts with a recovered group keep their deployment id and their cluster ids"""
    check_kvd_contents("0.5-kvd-lineage")


def test_kvd_0_5_recovered():
    """kvd 0.5: a host starts for the first time on the output of inspect recover"""
    check_kvd_contents("0.5-kvd-recovered")


def test_kvd_0_5_node_backup():
    """kvd 0.5: a new cluster begins with raftctl's backup of a chain of snapshots"""
    check_kvd_contents("0.5-backup-node")


def test_kvd_0_5_host_backup():
    """kvd 0.5: a new host begins with raftctl's backup of three groups"""
    check_kvd_contents("0.5-backup-host")


def test_kvd_0_5_outdated():
    """kvd 0.5: the old replicas of a recovered group know or learn that they are outdated, and can be resumed"""
    expected = expected_contents("0.5-kvd-outdated")
    with RoutedCluster(3, expected["options"], SHORT, start=False) as cluster:
        unpack("0.5-kvd-outdated", cluster.folder)
        for node in cluster.nodes:
            node.data = os.path.join(cluster.folder, str(node.id))
            output_of("INSPECT", "verify", node.data, cwd=cluster.folder)
        recovered, informed, uninformed = cluster.nodes

        def check_outdated(node):
            node.start(wait=False)
            wait_until(lambda: re.search("outdated.*" + expected["cluster"], node.log_text()), "an outdated replica")
            node.kill()

        def compare_keys(keys):
            for key, value in keys.items():
                found = retry(transient.IDEMPOTENT, cluster.ask, "GET", key.encode("latin-1"))
                assert is_expected_value(found or b"", value), (key, found)
        check_outdated(informed)
        recovered.start()
        check_outdated(uninformed)
        compare_keys(expected["keys"])
        assert recovered.stop() == 0
        for node in informed, uninformed:
            node.start("--resume-superseded", "yes")
        compare_keys(expected["keys before"])


EXPORTED_KEYS = 434, "c6c6d85a4c96aed0566a04848b10d87f22dd12575da6e0f0389d123f6794341a"


def test_export():
    """inspect: an export of kvd is imported, and a new cluster begins with it"""
    place = unpack("kvd-export", folder())
    snapshot = output_of("INSPECT", "import", "export", os.path.join(place, "store"), cwd=place).split(":")[0]
    with Cluster(1, ["--begin-with", snapshot]) as cluster:
        found = keys_of(cluster.leader())
        assert found == EXPORTED_KEYS, found


# A time or an index as `backup restore` takes it, and the digest of the sorted rows then. The time lies in the
# node's first life; the indexes are of a cluster that began with the state of that time.
MOMENTS = {"2026-12-24T05:55:25Z": "233728cbe7355bca1a0951c8206083257ad5b484a8c42d85e05fbee2156f5251",
           "1305": "233728cbe7355bca1a0951c8206083257ad5b484a8c42d85e05fbee2156f5251",
           "1314": "10ce15722ca2b115b532ad7f1a9a7d009f72765c3046a0ac61605ea485452898",
           "1323": "4d56a52ae85939f2e28bfb541a605b22de87980b2876f136d1d8d95ce16c390f",
           "1332": "62bb0f90c008ffcdd5241ed4dad7c4450448e6a3cb2a404199b9077b863cad66"}
NEWEST = "8dd08447cb9db288560e374d5ce1d6cf6c02f25908e423236ecbeb9c54135892"


def test_archive():
    """backup: a bucket with two pasts gives the state of a time or an index, and its node goes on archiving"""
    place = unpack("archive", folder())

    def rows_at(*when):
        into = tempfile.mkdtemp(dir=place)
        snapshot = output_of("BACKUP", "restore", "bucket", into, *when, cwd=place)
        output_of("INSPECT", "extract", snapshot, os.path.join(into, "out"), cwd=place)
        (section,) = os.listdir(os.path.join(into, "out"))
        with open(os.path.join(into, "out", section), "rb") as file:
            return sorted(file)

    def compare_past():
        assert len(output_of("BACKUP", "list", "bucket", cwd=place).splitlines()) == 2
        for when, digest in MOMENTS.items():
            assert sha256(b"".join(rows_at(when))) == digest, when
    compare_past()
    newest = rows_at()
    assert sha256(b"".join(newest)) == NEWEST
    output_of("BACKUP", "serve", "bucket", "again", cwd=place, lines="later=yes\n")
    compare_past()
    assert rows_at() == sorted(newest + [b"later=yes\n"])


# A query, how many rows it has, and their digest.
TABLES = (
    ("SELECT id, name, typeof(score), quote(score), hex(photo) FROM people ORDER BY id", 270,
     "940e86bc829ecfc9c683df86d60540e2b271cb35b53b92de157a53e5746a4c16"),
    ("SELECT rowid, person, text, at FROM notes ORDER BY rowid", 121,
     "1ed45c1afd80b4fe19db40d3b6223d63aeedb6ed59d6b9591038c81b60ee3199"),
    ("SELECT * FROM best ORDER BY 1", 86,
     "fee9ec1ccd14e152ed1b65c749d2c84519dc702c1da022ee95e2b85aa2a998ac"),
    ("SELECT type, name, tbl_name, sql FROM sqlite_master WHERE name NOT LIKE 'raftkit_%' "
     "AND name NOT LIKE 'sqlite_%' ORDER BY type, name", 5,
     "ec111c6cf88d826c5bf31f2163b0d4c08aebc1c53ac71d94bcaefc501a9444fb"))


# The data of 0.2 differs only in the table `notes`.
TABLES_0_2 = (TABLES[0], (*TABLES[1][:2], "9eda375b7be6dcbf1e9320aa0de713ae45cae39f1154005999fb01b9e1814f62"),
              *TABLES[2:])


def check_sqlited(name, tables):
    if not os.environ.get("SQLITED"):
        raise NotRun("sqlited was not built")
    from sqlited import SqlCluster

    def compare(cluster):
        for sql, count, digest in tables:
            rows = cluster.same_everywhere(sql)
            assert (len(rows), sha256(json.dumps(rows).encode())) == (count, digest), (sql, rows[:3])
    with on_kept_data(SqlCluster(3, start=False), name) as cluster:
        compare(cluster)
        for node in cluster.nodes:
            assert node.raft()["snapshots_installed"] == 0  # each had all of it
        cluster.leader().execute("CREATE TABLE later(a)", "INSERT INTO later VALUES(1)", "DROP TABLE later")
        for node in cluster.nodes:
            cluster.caught_up(node)
        for node in cluster.nodes:
            assert node.stop() == 0
        cluster.start()
        compare(cluster)


def test_sqlited():
    """sqlited: three nodes, one of which was killed, with snapshots and the log after them"""
    check_sqlited("sqlited", TABLES)


def test_sqlited_0_2():
    """sqlited 0.2: three nodes, one of which was killed, with snapshots and the log after them"""
    check_sqlited("0.2-sqlited", TABLES_0_2)


def test_sqlited_0_2_feature_level():
    """sqlited 0.2: an upgraded cluster keeps its settings, and accepts new SQL after the request that its error names"""
    if not os.environ.get("SQLITED"):
        raise NotRun("sqlited was not built")
    from sqlited import SqlCluster
    new_sql = ("PRAGMA foreign_keys = OFF", "VACUUM", "CREATE VIRTUAL TABLE words USING fts5(body)")
    with on_kept_data(SqlCluster(3, start=False), "0.2-sqlited") as cluster:
        leader = cluster.leader()
        replies = [leader.post("/db/execute", [sql]) for sql in new_sql]
        status, _, body = leader.http("POST", "/db/load", "BEGIN; CREATE TABLE t(a); COMMIT;")
        for status, reply in replies + [(status, json.loads(body))]:
            assert status == 400 and "send POST /nodes/level?level=2." in reply["error"], reply
        assert cluster.same_everywhere("PRAGMA foreign_keys") == [[1]]
        cluster.wait_until_connected()
        assert leader.order("/nodes/level?level=2") == (200, "")
        for sql in new_sql:
            leader.execute(sql)
        assert cluster.same_everywhere("SELECT * FROM pragma_foreign_keys, pragma_recursive_triggers") == [[0, 1]]
        assert set(cluster.compare().values()) == {"equal"}


def check_sqlited_contents(name):
    tables = expected_contents(name)["tables"].values()
    check_sqlited(name, [
        (each["sql"], len(each["rows"]), sha256(json.dumps(list(each["rows"].values())).encode())) for each in tables])


def test_sqlited_0_3():
    """sqlited 0.3: replicated settings, FTS5, an R-tree and a JSON index, in a snapshot and in the log after it"""
    check_sqlited_contents("0.3-sqlited-settings")


def test_sqlited_0_4():
    """sqlited 0.4: replicated settings, FTS5, an R-tree and a JSON index, with command version 2"""
    check_sqlited_contents("0.4-sqlited-settings")


def test_sqlited_0_5():
    """sqlited 0.5: replicated settings, FTS5, an R-tree and a JSON index, with command version 3"""
    check_sqlited_contents("0.5-sqlited-settings")


def test_sqlited_0_5_loads():
    """sqlited 0.5: the log loads a file or a dump with a row that fails a CHECK"""
    check_sqlited_contents("0.5-sqlited-file")
    check_sqlited_contents("0.5-sqlited-dump")


# servers_sample.py runs these tests, and this file runs all others.
SAMPLE = (test_kvd, test_kvd_0_2_rotating, test_kvd_0_3_incremental, test_kvd_0_4_history, test_kvd_0_5_history)

if __name__ == "__main__":
    run([test for test in tests_of(globals()) if test not in SAMPLE])
