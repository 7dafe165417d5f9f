"""sqlited with HTTPS and users, as curl and other clients see it: roles, strangers, redirects and
forwarding. Each cluster is searched for secrets when its test ends (protection.py)."""

import collections
import concurrent.futures
import contextlib
import http.client
import http.server
import json
import os
import pathlib
import re
import shutil
import socket
import sqlite3
import ssl
import subprocess
import threading

import transient
from protection import (Authority, Guarded, GuardedNode, Watched, basic, canary, client_context,
                        heard, last_words, need_tls, new_password, new_token, new_user,
                        places_of_process, write)
from support import DEADLINE, NotRun, folder, free_port, http_reply, is_accepted, run, tests_of, wait_until

SQLITED = os.environ["SQLITED"]
ROLES = ("none", "read", "write", "admin")
NEEDS = {
    "none": {"GET /readyz"},
    "read": {"POST /db/query", "GET /db/query", "GET /status", "GET /nodes", "GET /metrics",
             "GET /overview", "GET /overview.json", "GET /protection"},
    "write": {"POST /db/execute"},
    "admin": {"POST /db/load", "GET /db/backup", "POST /db/snapshot", "POST /db/compare",
              "POST /nodes/add", "POST /nodes/promote", "POST /nodes/remove", "POST /nodes/replace",
              "POST /nodes/level", "POST /nodes/transfer", "POST /nodes/client-peers",
              "POST /nodes/found", "POST /protection/reload"},
}
INSERT = '["INSERT INTO t VALUES(1)"]'
LARGE = '["SELECT zeroblob(3000000)"]'
Answer = collections.namedtuple("Answer", "status headers text")


def exchange(over, request, login=None, body=None, headers=()):
    lines = ([login] if login else []) + list(headers)
    over.request(*request.split(), body, dict(line.split(": ", 1) for line in lines))
    got = over.getresponse()
    text = got.read().decode("latin-1")
    heard.append((str(got.headers) + text).encode("latin-1"))
    return Answer(got.status, got.headers, text)


class SqlNode(GuardedNode):
    program = SQLITED

    def dial(self, tls=True):
        if not tls:
            return http.client.HTTPConnection("127.0.0.1", self.client, timeout=DEADLINE)
        return http.client.HTTPSConnection("127.0.0.1", self.tls, timeout=DEADLINE,
                                           context=self.cluster.context)

    def http(self, request, role="admin", body=None, headers=(), tls=True):
        with contextlib.closing(self.dial(tls)) as over:
            return exchange(over, request, self.cluster.logins[role], body, headers)

    def sql(self, path, role, *statements):
        return self.http("POST /db/" + path, role, json.dumps(statements))

    def rows(self, sql):
        got = self.sql("query", "read", sql)
        assert got.status == 200, got
        return json.loads(got.text)["results"][0]["values"]

    def say(self, text):
        """The statuses of all answers, and the answers, until the node ends the connection."""
        with Watched(self.tls, self.cluster.context) as one:
            one.send(text.encode())
            assert one.closed_by_peer()
            said = one.data.decode("latin-1")
            return [int(each) for each in re.findall(r"HTTP/1.1 (\d+)", said)], said

    def is_told(self, leader, address):
        """Where it sends clients with TLS, and their requests."""
        form = "tls-client-peers=%d=%s" % (leader.id, address)
        assert self.http("POST /nodes/client-peers", body=form).status == 200

    def raft(self):
        made = json.loads(self.http("GET /status", tls=False).text)
        return dict(made, leader_id=made["leader"])

    def serves(self):
        got = self.http("POST /db/query", body='["SELECT 1"]', tls=False)
        return is_accepted(http_reply(got.status, got.text), transient.ELECTION)

    def transfer_to(self, other):
        got = self.http("POST /nodes/transfer", body="id=%d" % other.id, tls=False)
        is_accepted(http_reply(got.status, got.text), transient.TRANSFER)

    def reachable_members(self):
        return {each["id"] for each in json.loads(self.http("GET /nodes", tls=False).text) if not each["silent"]}

    def loads(self):
        return self.raft()["phase"] != "serving"

    def show_all(self):
        self.cluster.places += places_of_process(self.process.pid)
        for path in ("status", "nodes", "metrics", "overview", "overview.json", "protection"):
            assert self.http("GET /" + path).status == 200, path


class SqlCluster(Guarded):
    """A user for each role, named after it: a-read, a-write, a-admin. Clients show certificates."""
    node_type = SqlNode

    def __init__(self, count=3, more_users=""):
        need_tls(SQLITED)
        super().__init__(count, ("--request-ms", min(int(1000 * DEADLINE), 600000)))
        self.authority = Authority()
        self.leaf = self.authority.for_client()
        self.context = client_context(self.authority.pem, self.leaf)
        self.passwords, self.lines, self.logins = {}, {}, {"none": None}
        for role in ROLES[1:]:
            self.passwords[role], self.lines[role] = new_user("a-" + role, role, SQLITED)
            self.logins[role] = basic("a-" + role, self.passwords[role])
        self.certify(self.authority, "--tls-cluster", "yes", clients=True)
        self.admit("".join(self.lines.values()) + more_users, ())

    def begin(self):
        """The leader, which has a table."""
        self.start()
        leader = self.leader()
        assert leader.sql("execute", "write", "CREATE TABLE t(a)").status == 200
        return leader

    def curl(self, url, *words, role=None, ca=None):
        """(exit code, status, what it printed)"""
        if not shutil.which("curl"):
            raise NotRun("curl was not found (apt install curl)")
        login = ["-u", "a-%s:%s" % (role, self.passwords[role])] if role else []
        done = subprocess.run(
            ["curl", "-q", "-sS", "--noproxy", "*", "-m", str(DEADLINE), "-w", "%{http_code}",
             "--cacert", ca or self.authority.pem, "--cert", self.leaf.pem, "--key", self.leaf.key,
             url, *login, *words], capture_output=True, text=True)
        heard.append(done.stdout.encode())
        return done.returncode, int(done.stdout[-3:]), done.stdout[:-3] + done.stderr


def database_with(thousands):
    """(file, its blob). No two pages are alike."""
    path = os.path.join(folder(), "sent.sqlite")
    blob = b"".join(place.to_bytes(1000, "big") for place in range(thousands))
    with contextlib.closing(sqlite3.connect(path)) as file, file:
        file.execute("CREATE TABLE t(a)").execute("INSERT INTO t VALUES(?)", [blob])
    return path, blob


def blob_in(path):
    with contextlib.closing(sqlite3.connect(path)) as file:
        return file.execute("SELECT a FROM t").fetchone()[0]


# The first: its data is searched for each secret of the tests before it, too.
def test_large_files():
    """a database that is larger than a request and a socket's buffer comes and goes with TLS"""
    with SqlCluster(1) as cluster:
        url = "https://127.0.0.1:%d/db/" % cluster.begin().tls
        sent, blob = database_with(6000)
        assert cluster.curl(url + "load", "--data-binary", "@" + sent, role="admin")[:2] == (0, 200)
        back = os.path.join(folder(), "back.sqlite")
        assert cluster.curl(url + "backup", "--limit-rate", "20M", "-o", back,
                            role="admin")[:2] == (0, 200)
        assert blob_in(back) == blob


def test_curl():
    """curl gets through to the leader of three nodes with TLS, by redirects and without"""
    token, line = new_token("ci", "write", SQLITED)
    with SqlCluster(3, line) as cluster:
        leader = cluster.begin()
        follower, curl = cluster.followers()[0], cluster.curl
        there, here = ("https://127.0.0.1:%d" % each.tls for each in (leader, follower))
        facts = json.loads(leader.http("GET /protection").text)
        assert facts["tls_cluster"] == "yes", facts
        assert facts["peer%d" % follower.id].startswith("secured=1"), facts

        assert curl(there + "/db/execute", "-d", INSERT, role="write")[:2] == (0, 200)
        assert curl(there + "/db/execute", "-d", INSERT, "--oauth2-bearer", token)[:2] == (0, 200)
        assert curl(there + "/status", "--anyauth", role="read")[:2] == (0, 200)
        assert curl(there + "/readyz", ca=Authority("other CA").pem)[:2] == (60, 0)
        code, status, said = curl(there.replace("https", "http") + "/status")
        assert (code, status) == (0, 400) and "use https://" in json.loads(said)["error"], said
        for headers, status in ((["Origin: " + there], 200), (["Origin: https://example.org"], 403),
                                (["Origin: http://127.0.0.1"], 403), (["Host: example.org"], 200),
                                (["Sec-Fetch-Site: same-site"], 403),
                                (["Host: example.org", "User-Agent: Mozilla/5.0"], 421)):
            words = [word for each in headers for word in ("-H", each)]
            assert curl(there + "/nodes", *words, role="read")[:2] == (0, status), headers
        assert there[8:] in curl(here + "/nodes", role="read")[2]
        assert 'href="%s' % there in curl(here + "/overview", role="read")[2]
        # An end without close_notify is an error for this client.
        strict = client_context(cluster.authority.pem, cluster.leaf)
        strict.options &= ~getattr(ssl, "OP_IGNORE_UNEXPECTED_EOF", 0)
        with strict.wrap_socket(socket.create_connection(("127.0.0.1", leader.tls), DEADLINE),
                                server_hostname="127.0.0.1", suppress_ragged_eofs=False) as one:
            one.sendall(b"GET /readyz HTTP/1.0\r\n\r\n")
            assert one.makefile("rb").read().startswith(b"HTTP/1.1 200")

        code, status, said = curl(here + "/db/execute", "-i", "-d", INSERT, role="write")
        assert status == 200 and "Sqlited-Answered-By: %d" % leader.id in said, said
        assert follower.rows("SELECT count(*) FROM t") == [[3]]
        got = follower.http("GET /db/query?q=SELECT+nothing_like_it", "read")
        assert got.status == 400 and "no such column" in got.text, got
        assert follower.http("POST /nodes/promote", body="id=9").status == 409
        got = follower.http("POST /db/execute", "write", INSERT, tls=False)
        assert got.headers["Location"] == "http://127.0.0.1:%d/db/execute" % leader.client, got
        got = follower.sql("execute", "write", ["INSERT INTO t VALUES(?)", "x" * 300000])
        assert got.headers["Location"] == there + "/db/execute" and "256 KiB" in got.text, got

        sent, blob = database_with(1100)  # it is refused while it is on its way
        assert curl(here + "/db/load", "--location-trusted", "--data-binary", "@" + sent,
                    role="admin")[:2] == (0, 200)
        got = follower.sql("query", "read", "SELECT substr(a, 1, 100000) FROM t")
        assert got.status == 200 and blob[:100000].hex() in got.text
        back = os.path.join(folder(), "back.sqlite")
        status = curl(here + "/db/backup?level=weak", "-L", "-o", back, role="admin")[1]
        # Before 7.83 curl kept the login for another port.
        assert status == 200 or (status == 401 and
                                 "--location-trusted" in pathlib.Path(back).read_text())
        assert curl(here + "/db/backup?level=weak", "--location-trusted", "-o", back,
                    role="admin")[:2] == (0, 200)
        assert blob_in(back) == blob

        write(leader.users, cluster.lines["read"] + cluster.lines["admin"])
        assert leader.http("POST /protection/reload").status == 200
        got = follower.http("POST /db/execute", "write", INSERT)
        assert got.status == 401 and "--users-file of node %d" % leader.id in got.text, got
        assert "WWW-Authenticate" in got.headers


def test_roles():
    """each route is open to the roles that the table says, and SQL is no way around them"""
    with SqlCluster(1) as cluster:
        node = cluster.begin()
        listed = set(re.findall(r"((?:GET|POST) /[\w/.-]*\w)", node.http("GET /none").text))
        assert listed == set().union(*NEEDS.values()), listed ^ set().union(*NEEDS.values())
        expected = [(request, needs) for needs in ROLES for request in sorted(NEEDS[needs])]
        expected += [("GET /none", "read"), ("PUT /db/load", "read"), ("POST /readyz", "read")]
        for tls in (True, False):
            # One connection: no request has anything of the login before it.
            with contextlib.closing(node.dial(tls)) as over:
                for request, needs in expected:
                    for role in reversed(ROLES):
                        got = exchange(over, request + "?id=x", cluster.logins[role])
                        if ROLES.index(role) >= ROLES.index(needs):
                            assert got.status in (200, 400, 404, 405, 409), (request, role, got)
                        elif role == "none":
                            assert got.status == 401, (request, got)
                            assert got.headers["WWW-Authenticate"].startswith("Basic realm=")
                        else:
                            words = "user a-%s has the role %s, and %s needs %s" % (
                                role, role, request, needs)
                            assert got.status == 403 and words in got.text, (request, role, got)

        outside = os.path.join(folder(), "outside.sqlite")
        nobody = ["ATTACH '%s' AS other" % outside, "VACUUM INTO '%s'" % outside, "COMMIT",
                  "PRAGMA journal_mode = DELETE", "PRAGMA writable_schema = ON",
                  "PRAGMA temp_store_directory = '%s'" % os.path.dirname(outside),
                  "SELECT load_extension('%s')" % outside, "CREATE TEMP TABLE u(a)",
                  "SELECT fts3_tokenizer('same', fts3_tokenizer('simple'))",
                  "SELECT [FTS3_tokenizer]('same', x'00')",
                  "DELETE FROM raftkit_position", "CREATE TABLE raftkit_load(at, load, bytes)"]
        writers = ["INSERT INTO t VALUES(1) RETURNING a", "PRAGMA user_version = 7",
                   "WITH n AS (SELECT 1) INSERT INTO t SELECT * FROM n", "ANALYZE", "DROP TABLE t"]
        for path, role, statements in (("query", "read", nobody + writers),
                                       ("execute", "write", nobody)):
            for sql in statements:
                assert node.sql(path, role, sql).status == 400, (role, sql)
        assert os.listdir(os.path.dirname(outside)) == []
        assert node.rows("SELECT count(*) FROM t") == node.rows("PRAGMA user_version") == [[0]]
        assert node.sql("execute", "write", *writers).status == 200  # they are good SQL


def test_strangers():
    """who has not logged in reads why, is not asked for a body, and gets nothing carried out"""
    long = canary("a long password", new_password().ljust(499, "x") + new_password()[:12])
    line = subprocess.run([SQLITED, "--new-user", "long:read"], input=long + "\n", text=True,
                          capture_output=True).stdout
    with SqlCluster(1, line) as cluster:
        node = cluster.begin()
        for login, status, words in (
                (basic("long", long), 200, "cluster_id"),
                (basic("long", long[:-1]), 401, "no user with this name and password"),
                (basic(cluster.passwords["read"], "a-read"), 401, "no user with this name"),
                # Without the mark a drawn password may be base64 of something with a colon.
                ("Authorization: Basic !" + cluster.passwords["read"], 401, "is malformed"),
                ("Authorization: Bearer a-read." + "x" * 5000, 401, "no user with this name")):
            got = node.http("GET /status", "none", headers=[login])
            assert got.status == status and words in got.text, got

        large = b"x" * (8 << 20)
        for tls in (True, False):
            for role, status in (("none", 401), ("write", 403)):
                with contextlib.closing(node.dial(tls)) as over:
                    got = exchange(over, "POST /db/load", cluster.logins[role], large)
                    assert got.status == status, got
                    assert exchange(over, "GET /status", cluster.logins["read"]).status == 200
        # A body that was kept would be too large.
        assert node.http("GET /readyz", "none", large).status == 200

        ready = "GET /readyz HTTP/1.1\r\nHost: a\r\n"
        last = ready + "Connection: close\r\n\r\n"
        writer, admin = cluster.logins["write"] + "\r\n", cluster.logins["admin"] + "\r\n"
        execute = "POST /db/execute HTTP/1.1\r\nHost: a\r\n"
        body = "Content-Length: %d\r\n\r\n%s" % (len(INSERT), INSERT)
        expect = "Expect: 100-continue\r\n"
        chunks = "Transfer-Encoding: chunked\r\n\r\n2\r\n[]\r\n0\r\n"
        for text, statuses in (
                (execute + expect + body + last, [401]),
                (ready + expect + body + last, [100, 200, 200]),
                (execute + writer + writer + body + last, [401, 200]),
                (execute + chunks + writer + "\r\n" + last, [401, 200]),
                (execute + writer + expect + body + execute + body + last, [100, 200, 401, 200])):
            assert node.say(text)[0] == statuses, (text[:60], statuses)
        # An empty line behind a request is no reason to carry it out, be it refused or done.
        for text in ("GET /db/backup HTTP/1.1\r\nHost: a\r\n\r\n", execute + writer + body,
                     execute + admin + "Origin: https://b\r\n" + body):
            with Watched(node.tls, cluster.context) as one:
                one.send(text.encode() + b"\r\n")
                one.fill()
                one.send(last.encode())
                assert one.closed_by_peer() and one.data.count(b"HTTP/1.1") == 2, one.data[:300]
        assert node.rows("SELECT count(*) FROM t") == [[2]]
        said = last_words(node.tls, cluster.context, (execute + writer + body).encode())
        assert said.startswith(b"HTTP/1.1 200"), said

        probe = ready + "%sFilling: " + "x" * 50000 + "\r\n\r\n"
        for login, served in (("", 5), (writer, 8)):
            with Watched(node.tls, cluster.context) as one:
                for count in range(1, served + 1):
                    one.send((probe % login).encode())
                    while one.data.count(b"HTTP/1.1 200") < count:
                        one.fill()
                if not login:
                    with contextlib.suppress(OSError):
                        one.send((probe % login).encode())
                        assert one.closed_by_peer()
                    assert one.data.count(b"HTTP/1.1") == served


def test_reload():
    """a reload lets new users in and ends the connections of removed ones; a bad file is refused"""
    with SqlCluster(1) as cluster:
        node = cluster.begin()
        token, line = new_token("ci", "read", SQLITED)
        bearer = ["Authorization: Bearer " + token]
        with contextlib.closing(node.dial()) as goes, contextlib.closing(node.dial()) as stays:
            assert exchange(goes, "GET /status", cluster.logins["write"]).status == 200
            assert exchange(stays, "GET /status", cluster.logins["read"]).status == 200
            write(node.users, "app:%s:admin\n" % new_password())
            got = node.http("POST /protection/reload")
            assert got.status == 409 and "keeping the old users" in got.text, got
            assert json.loads(node.http("GET /protection").text)["reload"].startswith("refused")
            assert node.http("GET /status", "none", headers=bearer).status == 401

            write(node.users, cluster.lines["read"] + cluster.lines["admin"] + line)
            assert node.http("POST /protection/reload").status == 200
            assert goes.sock.recv(1) == b""
            assert exchange(stays, "GET /status", cluster.logins["read"]).status == 200
        assert node.http("GET /status", "write").status == 401
        assert node.http("GET /status", "none", headers=bearer).status == 200
        assert json.loads(node.http("GET /protection").text)["reload"] == "ok"


class StandIn(http.server.ThreadingHTTPServer):
    """In the leader's place. It notes what is passed on to it, and answers, hangs up or waits."""
    request_queue_size = 128

    class Handler(http.server.BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"

        def setup(self):
            self.request = self.server.context.wrap_socket(self.request, server_side=True)
            super().setup()

        def do_GET(self):
            self.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Length: 3\r\n\r\n{}\n")

        def do_POST(self):
            body = self.rfile.read(int(self.headers["Content-Length"])).decode()
            self.server.seen.append((self.client_address, self.request.getpeercert(),
                                     "Authorization: " + self.headers["Authorization"], body))
            self.server.awake.wait()
            self.close_connection = self.server.hangs_up
            if body == LARGE:
                self.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Length: 6000000\r\n\r\n")
            elif not self.close_connection:
                self.do_GET()

        def finish(self):
            self.request.close()
            super().finish()

    def __init__(self, leaf, trusts):
        super().__init__(("127.0.0.1", free_port()), self.Handler)
        self.context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self.context.load_cert_chain(leaf.pem, leaf.key)
        self.context.load_verify_locations(trusts.pem)
        self.context.verify_mode = ssl.CERT_REQUIRED
        self.address = "127.0.0.1:%d" % self.server_port
        self.seen, self.hangs_up, self.awake = [], False, threading.Event()
        self.awake.set()
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()

    def handle_error(self, *_):
        """Handshakes that fail are what some are there for."""

    def __exit__(self, *_):
        self.awake.set()
        self.shutdown()
        self.server_close()


def test_forwarding():
    """a login goes to a verified leader alone; a write in doubt is not redirected or repeated"""
    with SqlCluster(3) as cluster:
        leader = cluster.begin()
        follower, other = cluster.followers()
        ours, foreign = cluster.authority, Authority("other CA")

        def written(status, words=""):
            got = follower.http("POST /db/execute", "write", INSERT)
            assert got.status == status and words in got.text, got
            assert ("Location" in got.headers) == (status == 307), got
            return got

        for leaf, trusts, words in ((foreign.for_node(leader.id), ours, "no CA in"),
                                    (ours.for_node(leader.id, hosts=()), ours, "not valid for 127.0.0.1"),
                                    (leader.leaf, foreign, "could not forward")):
            with StandIn(leaf, trusts) as stand_in:
                follower.is_told(leader, stand_in.address)
                written(307, words)
                assert stand_in.seen == []
        follower.says("forwarding to node %d" % leader.id, "no CA in")
        for port, words in ((free_port(), "refused"), (leader.client, "could not forward"),
                            (other.tls, "has already forwarded it"),
                            (follower.tls, "has already forwarded it")):
            follower.is_told(leader, "127.0.0.1:%d" % port)
            written(307, words)
        follower.is_told(leader, "localhost:%d" % leader.tls)
        written(200)
        assert leader.rows("SELECT count(*) FROM t") == [[1]]

        with StandIn(leader.leaf, ours) as stand_in:
            follower.is_told(leader, stand_in.address)
            written(200), written(200)
            first, second = stand_in.seen
            assert first == second and first[2:] == (cluster.logins["write"], INSERT)
            assert ("DNS", "node-%d.orders" % follower.id) in first[1]["subjectAltName"]
            stand_in.hangs_up = True
            written(504, "unknown outcome")
            assert follower.sql("query", "read", "SELECT 1").status == 307
            assert [each[3] for each in stand_in.seen] == [INSERT] * 3 + ['["SELECT 1"]']

            stand_in.hangs_up = False
            got = follower.http("POST /db/query", "read", LARGE)
            assert got.status == 307 and "5 MiB" in got.text, got

            stand_in.seen.clear()
            stand_in.awake.clear()
            with concurrent.futures.ThreadPoolExecutor(64) as pool:
                try:
                    waiting = []
                    # One handshake at a time, because the server limits how long a handshake and login may take.
                    for count in range(1, 65):
                        waiting.append(pool.submit(written, 200))
                        wait_until(lambda: len(stand_in.seen) == count or waiting[-1].done(), what="the request")
                        assert not waiting[-1].done(), waiting[-1].result()
                    written(307, "64 other requests")
                finally:
                    stand_in.awake.set()
                for each in waiting:
                    each.result()

            def restart(*more):
                follower.kill()
                follower.start(*more)
                wait_until(lambda: follower.raft()["leader"] == leader.id, what="the leader")
                follower.is_told(leader, stand_in.address)

            stand_in.awake.clear()
            cluster.options[cluster.options.index("--request-ms") + 1] = "400"
            restart()

            def reached():  # on a busy machine not each time
                got = follower.http("POST /db/execute", "write", INSERT)
                return "not reached in time" not in got.text and got
            got = wait_until(reached, what="a request to get there")
            assert got.status == 504 and "did not answer in time" in got.text, got

            # Between nodes it still has a CA.
            follower.options[follower.options.index("--tls-ca-cert-file")] = (
                "--tls-cluster-ca-cert-file")
            restart("--tls-auth-clients", "no")
            written(307, "without --tls-ca-cert-file")


run(tests_of(globals()), together=3)
