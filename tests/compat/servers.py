"""Data directories that servers of ac834ba left: today's open them whole, and go on from there."""

import hashlib
import json
import os
import subprocess
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "..", "e2e"))
from support import Cluster, NotRun, run, tests_of  # noqa: E402


def sha256(data):
    return hashlib.sha256(data).hexdigest()


def on_kept_data(cluster, name):
    """The nodes begin with a copy of what lies in data/."""
    subprocess.run(["cmake", "-E", "tar", "xf", os.path.join(HERE, "data", name + ".tar.zst")],
                   cwd=cluster.folder, check=True)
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


def test_kvd():
    """kvd: snapshot, the log after it, and a last write that a power cut tore"""
    with on_kept_data(Cluster(1, start=False), "kvd") as cluster:
        node = cluster.leader()
        assert keys_of(node) == KEYS, keys_of(node)
        assert node.ask("SET", "written later", "yes") == "OK"
        assert node.ask("SNAPSHOT") > 0
        assert node.stop() == 0
        node.start()
        cluster.leader()
        assert node.ask("GET", "written later") == b"yes"
        assert node.ask("DEL", "written later") == 1
        assert keys_of(node) == KEYS, keys_of(node)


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


def test_sqlited():
    """sqlited: three nodes, one of which was killed, with snapshots and the log after them"""
    if not os.environ.get("SQLITED"):
        raise NotRun("sqlited was not built")
    from sqlited import SqlCluster

    def compare(cluster):
        for sql, count, digest in TABLES:
            rows = cluster.same_everywhere(sql)
            assert (len(rows), sha256(json.dumps(rows).encode())) == (count, digest), (sql, rows[:3])
    with on_kept_data(SqlCluster(3, start=False), "sqlited") as cluster:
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


if __name__ == "__main__":
    run(tests_of(globals()))
