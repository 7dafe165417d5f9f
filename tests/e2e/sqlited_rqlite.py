"""sqlited with --api rqlite: the dialect's requests and responses, forwarding, and the client library rqlite-js."""

import contextlib
import http.client
import json
import os
import shutil
import socket
import sqlite3
import subprocess
import threading

from protection import basic, new_user
from sqlited import SqlCluster, SqlNode
from support import DEADLINE, HERE, NotRun, folder, run, tests_of, wait_until

RQLITE = ["--api", "rqlite"]


class RqliteNode(SqlNode):
    def reachable_members(self):
        nodes = json.loads(self.http("GET", "/nodes?nonvoters")[2])
        return {int(name) for name, fields in nodes.items() if fields["reachable"]}

    def results(self, path, *statements):
        status, body = self.post(path, statements)
        assert status == 200, (status, body)
        return body["results"]


class RqliteCluster(SqlCluster):
    node_type = RqliteNode


def test_statements():
    """statements commit one by one unless the URL asks for a transaction, and SQL errors have status 200"""
    with RqliteCluster(1, RQLITE) as cluster:
        node = cluster.leader()
        assert node.results("/db/execute", "CREATE TABLE t(a INTEGER UNIQUE, b BLOB)") == [{}]
        insert, error = "INSERT INTO t(a) VALUES(%d)", {"error": "UNIQUE constraint failed: t.a"}
        assert node.results("/db/execute", insert % 1, insert % 1, ["INSERT INTO t VALUES(2, ?)", [0, 255]]) == [
            {"last_insert_id": 1, "rows_affected": 1}, error, {"last_insert_id": 2, "rows_affected": 1}]
        assert node.results("/db/execute?transaction", insert % 3, insert % 1, insert % 4) == [{}, error]
        assert node.results("/db/query", "SELECT * FROM missing", "SELECT * FROM t") == [
            {"error": "no such table: missing"},
            {"columns": ["a", "b"], "types": ["integer", "blob"], "values": [[1, None], [2, "AP8="]]}]
        assert node.results("/db/request?associative&blob_array", "DELETE FROM t WHERE a = 1", "SELECT * FROM t") == [
            {"rows_affected": 1, "rows": None},
            {"types": {"a": "integer", "b": "blob"}, "rows": [{"a": 2, "b": [0, 255]}]}]

        status, _, body = node.http("POST", "/db/load", "BEGIN; %s; %s; COMMIT;" % (insert % 5, insert % 6))
        assert (status, json.loads(body)["results"][0]["rows_affected"]) == (200, 1), body
        assert node.rows("SELECT a FROM t ORDER BY a") == [[2], [5], [6]]
        assert node.rows("SELECT name FROM sqlite_master WHERE type = 'table'") == [["t"]]
        assert node.http("POST", "/db/load", "SELECT 1;" * 400000)[0] == 413
        assert node.http("GET", "/db/backup?fmt=sql")[0] == 400
        status, headers, _ = node.http("GET", "/db/request")
        assert (status, headers.get("Allow")) == (405, "POST")
        assert node.http("GET", "/db/query?q=SELECT+'%ff'")[0] == 400


def test_dump_ignores_foreign_keys():
    """a dump can fill a table before it creates the referenced one, and foreign keys are on again afterwards"""
    with RqliteCluster(1, RQLITE) as cluster:
        node = cluster.leader()
        node.results("/db/execute", "CREATE TABLE earlier(a)")
        status, _, body = node.http("POST", "/db/load", """PRAGMA foreign_keys=OFF; BEGIN TRANSACTION;
            CREATE TABLE sale(shop REFERENCES shop); INSERT INTO sale VALUES(1);
            CREATE TABLE shop(id INTEGER PRIMARY KEY); INSERT INTO shop VALUES(1); COMMIT;""")
        assert status == 200 and node.rows("SELECT * FROM sale") == [[1]], body
        assert node.http("POST", "/db/load", "PRAGMA foreign_keys=OFF; INSERT INTO sale VALUES(2)")[0] == 200
        assert node.results("/db/execute", "INSERT INTO sale VALUES(3)") == [{"error": "FOREIGN KEY constraint failed"}]
        assert node.rows("SELECT * FROM sale") == [[1], [2]]


def test_dump_of_backup():
    """a dump of a backup can be loaded, although it contains sqlited's own tables"""
    with RqliteCluster(1, RQLITE) as cluster:
        node, path = cluster.leader(), os.path.join(folder(), "backup.sqlite")
        node.results("/db/execute", "CREATE TABLE t(a)", "INSERT INTO t VALUES(7)")
        with open(path, "wb") as file:
            file.write(node.http("GET", "/db/backup")[2])
        with contextlib.closing(sqlite3.connect(path)) as backup:
            dump = "\n".join(backup.iterdump())
        node.results("/db/execute", "DROP TABLE t")
        body = node.http("POST", "/db/load", dump)[2]
        assert "raftkit_position" in dump and b"error" not in body, body
        assert node.rows("SELECT a FROM t") == [[7]]


def test_unread_error():
    """a client that leaves an error's body unread, as pyrqlite does, can send its next request"""
    with RqliteCluster(1, RQLITE) as cluster:
        connection = http.client.HTTPConnection("127.0.0.1", cluster.leader().client, timeout=DEADLINE)
        with contextlib.closing(connection):
            connection.request("POST", "/db/execute", "{")
            unread = connection.getresponse()
            connection.request("POST", "/db/execute", "CREATE TABLE t(a)")
            assert (unread.status, connection.getresponse().status) == (400, 200)


def test_roles():
    """a user with the role read can query through /db/request, but cannot write through it"""
    accounts = {role: new_user(role, role, SqlNode.program) for role in ("read", "admin")}
    users = os.path.join(folder(), "users")
    with open(os.open(users, os.O_WRONLY | os.O_CREAT, 0o600), "w") as file:
        file.writelines(line for _, line in accounts.values())

    class UserNode(RqliteNode):
        def http(self, method, path, body=None, headers=()):
            role = "read" if path == "/db/request" else "admin"
            return super().http(method, path, body, [basic(role, accounts[role][0]).split(": ", 1)])

    class UserCluster(SqlCluster):
        node_type = UserNode

    with UserCluster(2, RQLITE + ["--users-file", users]) as cluster:
        for node in (cluster.leader(), cluster.followers()[0]):
            assert node.results("/db/request", "SELECT 1")[0]["values"] == [[1]]
            assert node.post("/db/request", ["SELECT 1", "CREATE TABLE t(a)"])[0] == 403
            assert "error" in node.results("/db/request", "PRAGMA user_version(7)")[0]
            assert node.rows("PRAGMA user_version") == [[0]]


def test_forwarding():
    """a follower forwards requests, and reports an unknown outcome so that clients do not repeat the write"""
    with RqliteCluster(2, RQLITE) as cluster:
        leader, follower = cluster.leader(), cluster.followers()[0]
        follower.results("/db/execute", "CREATE TABLE t(a)")
        follower.results("/db/execute", ["INSERT INTO t VALUES(?), (?)", [1, 2], "x" * 300000])
        assert follower.rows("SELECT typeof(a), length(a) FROM t") == [["blob", 2], ["text", 300000]]
        status, headers, _ = follower.http("GET", "/db/query?level=none&freshness=1s&q=SELECT+1")
        assert (status, headers["Sqlited-Answered-By"]) == (200, str(leader.id))
        address = "http://127.0.0.1:%d" % leader.client
        status, headers, body = follower.http("POST", "/db/execute?redirect", "DELETE FROM t")
        assert (status, headers["Location"]) == (301, address + "/db/execute?redirect") and b"--post301" in body
        assert follower.raft()["store"]["leader"]["node_id"] == str(leader.id)
        listed = json.loads(follower.http("GET", "/nodes?ver=2")[2])["nodes"]
        assert [node["api_addr"] for node in listed if node["leader"]] == [address]

        with socket.create_server(("127.0.0.1", 0)) as dying_leader:
            def accept_one_request():
                with dying_leader.accept()[0] as link:
                    link.recv(4096)  # the follower's probe
                    link.sendall(b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n")
                    link.recv(4096)
            threading.Thread(target=accept_one_request, daemon=True).start()
            form = "list=%d=127.0.0.1:%d" % (leader.id, dying_leader.getsockname()[1])
            assert follower.order("/nodes/client-peers", form) == (200, "")
            status, body = follower.post("/db/execute", ["DELETE FROM t"])
        assert status == 200 and body["error"].startswith("unknown outcome"), body
        assert body["results"] == [{"error": body["error"]}]


def test_forwarded_transaction_of_queries():
    """queries in /db/request?transaction have the same results through a follower as on the leader"""
    with RqliteCluster(2, RQLITE) as cluster:
        for node in (cluster.leader(), cluster.followers()[0]):
            results = node.results("/db/request?transaction&level=weak", "SELECT 1; SELECT 2", "SELECT 3")
            assert [each.get("values") for each in results] == [[[2]], [[3]]], results


def test_forwarding_to_unready_node():
    """a follower forwards a request even if the other node's /readyz responds with 503"""
    with RqliteCluster(2, RQLITE) as cluster, RqliteCluster(2, RQLITE, start=False) as incomplete:
        leader, follower, unready = cluster.leader(), cluster.followers()[0], incomplete.nodes[0].start()
        assert unready.http("GET", "/readyz")[0] == 503
        assert follower.order("/nodes/client-peers", "list=%d=127.0.0.1:%d" % (leader.id, unready.client)) == (200, "")
        status, headers, body = follower.http("POST", "/db/execute", "CREATE TABLE t(a)")
        assert (status, headers.get("Sqlited-Answered-By")) == (503, str(leader.id)), body


def test_rqlite_js():
    """rqlite-js creates, inserts, selects, backs up and restores through a follower"""
    if not shutil.which("node") or not os.path.isdir(os.path.join(HERE, "clients", "node_modules", "rqlite-js")):
        raise NotRun("rqlite-js is not installed (npm ci --ignore-scripts in tests/e2e/clients)")
    with RqliteCluster(2, RQLITE) as cluster:
        cluster.leader()
        follower = cluster.followers()[0]
        wait_until(lambda: follower.http("GET", "/readyz")[0] == 200, what="a ready follower")
        subprocess.run(["node", os.path.join(HERE, "clients", "rqlite.js"), "http://127.0.0.1:%d" % follower.client],
                       env=dict(os.environ, no_proxy="127.0.0.1"), timeout=DEADLINE, check=True)


if __name__ == "__main__":
    run(tests_of(globals()), together=2)
