"""TLS between the nodes of kvd and on its port for clients: what a wire shows, who is refused and
in what words, files that are wrong or new, floods, and what listens without any of it."""

import base64
import contextlib
import os
import pathlib
import re
import shlex
import signal
import socket
import ssl
import stat
import subprocess
import time

import transient
from protection import (DAY, NAME, Authority, Counting, Guarded, Leaf, Watched, client_context,
                        encrypted, joined, last_words, leaks, need_tls, new_password,
                        new_shared_secret, new_user, note_key, time_text, why_no_tls, write)
from support import (DEADLINE, HERE, SLOW, Closed, Error, NotRun, alone, encode, folder, free_port, retry, run,
                     tests_of, wait_until)
from wires import PROXY, lay_wires

YES = ("--tls-cluster", "yes")


def terms(cluster):
    return [node.raft()["term"] for node in cluster.alive()]


def answers(port, context, session=None):
    """In TLS 1.3 a client learns that it was refused when it reads."""
    try:
        with Watched(port, context, session=session) as one:
            return one.ask("PING") == "PONG"
    except (ssl.SSLError, ConnectionError, Closed):
        return False


def shown_by(node, context):
    with Watched(node.tls, context) as one:
        return one.socket.getpeercert(True)


def der_of(leaf):
    return ssl.PEM_cert_to_DER_cert(joined(leaf.pem).decode())


@alone  # the others would find what it plants
def test_the_search_finds():
    """a secret that is planted is found: in each form, and in each place that is searched"""
    secret = new_password("the planted one").encode()
    key = Authority().for_node(1).key if not why_no_tls() else None
    for shift in range(3):
        assert leaks([("text", base64.b64encode(b"x" * shift + secret + b"rest"))])
    assert leaks([("text", secret.hex().encode())]) and leaks([("text", secret[:14])])
    assert key is None or leaks([("text", joined(key))])
    try:
        with Guarded(1) as cluster:
            node = cluster.nodes[0]
            node.start("--allowed-hosts", secret.hex(), env=dict(os.environ, NOTE=secret.decode()))
            assert cluster.leader().ask("SET", "k", secret) == "OK"
            assert node.ask("GET", "k") == secret
            with open(node.log, "ab") as log:
                log.write(secret)
    except AssertionError as why:
        said = str(why)
    else:
        said = ""
    for place in ("cmdline: the planted one in hex", "environ: the", "1.log: the", "answers: the",
                  "data-1/"):
        assert place in said, (place, said)


def on_the_wire(mode):
    """What a recording shows of a value in the log, and of one in a snapshot."""
    values = {what: os.urandom(12).hex().encode() for what in ("entry", "snapshot")}
    with Guarded(3, ("--trailing", 0)) as cluster:
        if mode:
            cluster.certify(Authority(), "--tls-cluster", mode)
        wires, tape = lay_wires(cluster, 1), os.path.join(cluster.folder, "tape")
        cluster.start()
        late = cluster.followers()[0]
        late.kill()
        leader = cluster.leader()
        assert leader.ask("SET", "early", values["snapshot"]) == "OK"

        def out_of_reach():
            cluster.write(100, size=1000)
            retry(transient.SNAPSHOT, leader.ask, "SNAPSHOT")
            return leader.raft()["first_log_index"] > 20
        wait_until(out_of_reach, what="a compaction")
        assert wires.say("record", tape) == "ok"
        assert cluster.leader().ask("SET", "late", values["entry"]) == "OK"
        late.start()
        cluster.caught_up(late)
        assert late.raft()["snapshots_installed"] > 0
        with late.connect() as one:
            assert one.ask("READONLY") == "OK"
            assert [one.ask("GET", "late"), one.ask("GET", "early")] == list(values.values())
        assert cluster.leader().secured() == bool(mode)
        wires.end()
        seen = joined(tape)
        cluster.places.append(("the wire", seen))
    return [what for what, value in values.items() if value in seen]


def test_nothing_in_clear():
    """nodes on TLS elect, write and ship a snapshot; the wire shows none of it, a plain one all"""
    need_tls()
    if not PROXY:
        raise NotRun("no proxy in this build")
    assert on_the_wire("yes") == []
    assert on_the_wire(None) == ["entry", "snapshot"]


def test_strangers():
    """who has a member's id and data, but not its certificate, is refused, and both say why"""
    need_tls()
    ours, foreign = Authority(), Authority("foreign")
    with Guarded(3).certify(ours, *YES) as cluster:
        cluster.start()
        leader, (other, stranger) = cluster.leader(), cluster.followers()
        own, options, address = stranger.leaf, stranger.options, stranger.peer
        stranger.kill()
        before = terms(cluster)
        cluster.write(5)
        written = leader.raft()["commit_index"]
        name = "node-%d.%s" % (stranger.id, NAME)
        ended = ours.for_node(stranger.id, begins=-3 * DAY, ends=-DAY)
        unproven = "rejected this node's certificate or shared secret"

        def refused(leaf, by, why, here, there, dials=True):
            """Only one side reaches the other: each direction has checks of its own."""
            counted = by.metric("raftkit_tls_refused_total", why=why) or 0
            stranger.peer = free_port() if dials else address
            stranger.address_of = lambda node: "127.0.0.1:%d" % (
                node.peer if node is stranger or (node is by and dials) else free_port())
            stranger.options = options if leaf else []
            stranger.give(leaf or own)
            by.forget()
            stranger.forget()
            stranger.start()
            by.says("was rejected", here)
            stranger.says(there)
            assert by.metric("raftkit_tls_refused_total", why=why) > counted, why
            seen = stranger.raft()
            assert seen["leader_id"] == 0 and seen["last_log_index"] < written, (why, seen)
            stranger.kill()
        # A log holds back what has the same cause for some seconds, so those go to different nodes.
        refused(None, leader, "plain", "it uses plain TCP, but --tls-cluster yes requires TLS",
                "accepts connections, but does not respond as a raftkit node")
        refused(foreign.for_node(stranger.id), leader, "unknown_ca",
                'no CA in %s signed its certificate (issuer "CN=foreign")' % leader.ca,
                "rejected this node: unknown CA: its CA file does not contain the issuer of " + stranger.pem)
        refused(leader.leaf, other, "other_name",
                "its certificate is for node-%d.%s, localhost, not for %s. Check that the certificate belongs to that "
                "node and matches --tls-expected-peer-name" % (leader.id, NAME, name), unproven)
        refused(ours.for_client(), leader, "other_name", "is for app, not for " + name, unproven)
        refused(ended, leader, "ended", "its certificate expired at " + time_text(ended.not_after),
                "rejected this node: %s or its CA has expired" % stranger.pem)
        refused(ours.for_node(stranger.id, begins=DAY), leader, "not_begun", "Check the clocks",
                "is not valid yet according to the peer's clock")
        refused(ours.for_node(stranger.id, usage="serverAuth"), other, "other_usage",
                "is not valid for clients (extendedKeyUsage lacks clientAuth)", "lacks a required extendedKeyUsage")
        refused(ours.for_node(stranger.id, usage="clientAuth"), leader, "other_usage",
                "is not valid for servers (extendedKeyUsage lacks serverAuth)", "lacks a required extendedKeyUsage",
                dials=False)
        assert terms(cluster) == before
        del stranger.address_of
        stranger.give(own)
        stranger.start()
        cluster.caught_up(stranger)


def test_wrong_files():
    """each fault of the files has its line, at a start and at a reload, which changes nothing"""
    need_tls()
    ours = Authority()
    with Guarded(1).certify(ours, *YES, "--tls-auth-clients", "no", clients=True) as cluster:
        node = cluster.nodes[0]
        good, context = node.leaf, client_context(ours.pem)
        pem, key, ca = ("--tls-%s-file %s" % pair for pair in
                        (("cert", node.pem), ("key", node.key), ("ca-cert", node.ca)))
        ended = ours.for_node(1, begins=-3 * DAY, ends=-DAY)
        unusable = [
            (lambda: os.unlink(node.pem), ("--tls-cert-file", node.pem)),
            (lambda: write(node.pem, ""), (pem + ": no certificate found: the file is empty",)),
            (lambda: write(node.pem, joined(good.key)), (pem, "Check whether the files are swapped")),
            (lambda: write(node.pem, joined(good.pem)[:300]), (pem, "is truncated or corrupt")),
            (lambda: write(node.key, joined(good.key)[:150]), (key, "is truncated or corrupt")),
            (lambda: write(node.key, joined(ended.key)), (key + " is not the key of " + pem,)),
            (lambda: os.chmod(node.key, 0o644), ("--tls-key-file", node.key, "chmod 600")),
            (lambda: node.give(encrypted(good, new_password())),
             (key + ": the key is encrypted. Supply its passphrase with TLS_KEY_FILE_PASS",)),
            (lambda: write(node.ca, "nothing\n"), (ca + ": no certificate found",))]
        unwelcome = [
            (ended, node.pem + " expired at " + time_text(ended.not_after)),
            (ours.for_node(1, begins=DAY), "Check the clocks"),
            (ours.for_node(2), "is for node-2.orders, localhost, not for node-1.orders"),
            (ours.issue("*." + NAME), "is for *.orders, localhost, not for node-1.orders. A wildcard cannot"),
            (Authority("foreign").for_node(1), 'signed %s (issuer "CN=foreign")' % node.pem),
            (ours.for_node(1, usage="serverAuth"), "extendedKeyUsage lacks clientAuth")]

        def mend():
            node.give(good)
            node.trust(ours)
        for spoil, parts in unusable:
            spoil()
            said = node.refuses_to_start()
            assert said.count("\n") == 1 and all(part in said for part in parts), (said, parts)
            mend()
        soon = ours.for_node(1, begins=-77 * DAY, ends=13 * DAY + 3600)
        for leaf, parts in [(leaf, ("others will refuse", part)) for leaf, part in unwelcome] + [
                (soon, ("%s expires in 13 days (validity ends %s)" % (node.pem, time_text(soon.not_after)),)),
                (ours.for_node(1, hosts=()), ("clients are redirected to 127.0.0.1", "IP:127.0.0.1"))]:
            node.give(leaf)
            node.forget()
            node.start().says(*parts)
            node.kill()
        for hours_left, urgency in ((24, 0), (5, 1), (2, 2)):
            node.give(ours.for_node(1, begins=hours_left * 3600 - DAY, ends=hours_left * 3600))
            node.forget()
            node.start()
            assert node.metric("raftkit_certificate_renewal_urgency", file=node.pem) == urgency
            assert ("expires in" in node.news()) == (urgency > 0), node.news()
            node.kill()
        mend()
        node.forget()
        node.start()
        assert not re.search("refuse|rejected|reject the certificate", node.news()) and "expires in" not in node.news(), node.news()
        with Watched(node.tls, context) as open_all_along:
            for spoil, parts in unusable + [(lambda leaf=leaf: node.give(leaf), (part,))
                                            for leaf, part in unwelcome]:
                spoil()
                node.forget()
                said = node.ask("RAFT", "RELOAD")
                assert isinstance(said, Error) and all(part in said for part in parts), said
                node.says("reload refused", time_text(good.not_after), *parts)
                assert node.metric("raftkit_tls_reload_failed") == 1, parts
                assert shown_by(node, context) == der_of(good), parts
                mend()
                assert node.ask("RAFT", "RELOAD") == "OK"
                assert node.metric("raftkit_tls_reload_failed") == 0, parts
            assert open_all_along.ask("PING") == "PONG"


def test_wrong_flags():
    """flags that don't go together end with 2, and name what is missing"""
    need_tls()
    ours = Authority()
    with Guarded(1) as cluster:
        node = cluster.nodes[0]
        node.give(ours.for_node(1))
        node.trust(ours)
        files, port = node.files(), ["--tls-port", str(node.tls)]
        for words, part in ((port, "--tls-cert-file"), (list(YES), "cert-file"),
                            (port + files[:2], "--tls-key-file"),
                            (port + files[:4], "--tls-ca-cert-file"),
                            (files + ["--tls-cluster", "perhaps"], "both"),
                            (files + port + ["--tls-auth-clients", "perhaps"], "optional"),
                            (files + [*YES, "--tls-expected-peer-name", ".orders"], "peer-name")):
            said = node.refuses_to_start(*words)
            assert part in said, (words, said)
        del cluster.options[:2]
        assert "--cluster-name" in node.refuses_to_start(*files, *YES)
        assert "--cluster-name" in node.refuses_to_start(*files, *YES, "--cluster-name", "a_b")
        node.forget()
        node.start(*files, *YES, "--tls-expected-peer-name", "localhost").says("{id}")


def test_passphrase_and_reloads():
    """a key's passphrase leaves the environment; new files are taken on SIGHUP, and by time"""
    need_tls()
    ours, passphrase = Authority(), new_password("the passphrase")
    context = client_context(ours.pem)
    with Guarded(1).certify(ours, "--tls-auth-clients", "no", clients=True) as cluster:
        node = cluster.nodes[0]
        node.give(encrypted(node.leaf, passphrase))
        said = node.refuses_to_start(env=dict(os.environ, TLS_KEY_FILE_PASS=new_password()))
        assert "cannot be decrypted with the passphrase from TLS_KEY_FILE_PASS" in said, said
        for days, by_time in ((100, False), (110, True)):
            node.start("--reload-after", "1" if by_time else "3600",
                       env=dict(os.environ, TLS_KEY_FILE_PASS=passphrase))
            node.give(encrypted(ours.for_node(1, ends=days * DAY), passphrase))
            if not by_time:
                node.process.send_signal(signal.SIGHUP)
            wait_until(lambda: shown_by(node, context) == der_of(node.leaf), what="the new one")
            wait_until(lambda: node.metric("raftkit_certificate_not_after_seconds", file=node.pem)
                       == node.leaf.not_after, what="its end among the metrics")
            node.show_all()
            assert node.stop() == 0


def test_end_behind_a_request():
    """close_notify in one piece with a request: that is answered, and the connection ends"""
    need_tls()
    ours = Authority()
    with Guarded(1).certify(ours, "--tls-auth-clients", "no", clients=True) as cluster:
        cluster.start()
        said = last_words(cluster.nodes[0].tls, client_context(ours.pem), encode("SET", "k", "v"))
        assert said == b"+OK\r\n", said


def test_who_may_be_a_client():
    """--tls-auth-clients against no, a foreign and a right certificate, in TLS 1.2 and 1.3"""
    need_tls()
    ours = Authority()
    leaves = (None, Authority("foreign").for_client(), ours.for_client())
    with Guarded(1).certify(ours, clients=True) as cluster:
        node = cluster.nodes[0]
        for words, expected in (((), [False, False, True]),
                                (("--tls-auth-clients", "optional"), [True, False, True]),
                                (("--tls-auth-clients", "no"), [True, True, True])):
            node.start(*words)
            for version in (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3):
                contexts = [client_context(ours.pem, leaf) for leaf in leaves]
                for each in contexts:
                    each.maximum_version = version
                assert [answers(node.tls, each) for each in contexts] == expected, (words, version)
                with Watched(node.tls, contexts[2]) as one:
                    assert one.ask("PING") == "PONG"
                    session = one.socket.session
                with Watched(node.tls, contexts[2], session=session) as one:
                    assert one.ask("PING") == "PONG" and one.socket.session_reused, (words, version)
            node.kill()
        # One number for both: there is no plain port.
        node.options = node.files() + ["--tls-port", str(node.client)]
        node.start()
        with Watched(node.client) as plain:
            plain.send(encode("SET", "k", "in clear, and long enough"))
            assert plain.closed_by_peer() and b"+OK" not in plain.data, plain.data
        with Watched(node.client, contexts[2]) as one:
            assert retry(transient.ELECTION, one.ask, "GET", "k") is None
            value = os.urandom(700_000)  # many records, and more answers than a socket takes
            one.send(encode("SET", "k", value) + encode("GET", "k") * 12 + encode("QUIT"))
            assert [one.read() for _ in range(14)] == ["OK"] + [value] * 12 + ["OK"]
        node.kill()


def links_of(cluster):
    """The connections between the nodes, as the system lists them: {its ports: who has an end}."""
    owners = {}
    for node in cluster.alive():
        for each in pathlib.Path("/proc/%d/fd" % node.process.pid).iterdir():
            with contextlib.suppress(OSError):
                owners[os.readlink(each)] = node.id
    # A read of /proc/net/tcp can skip rows while other processes open sockets, so rows are remembered.
    rows = vars(cluster).setdefault("socket_ports", {})
    made, peers = {}, {node.peer for node in cluster.nodes}
    for row in (line.split() for line in joined("/proc/net/tcp").decode().splitlines()[1:]):
        if row[3] == "01" and "socket:[%s]" % row[9] in owners:
            rows["socket:[%s]" % row[9]] = frozenset(int(address.split(":")[1], 16) for address in row[1:3])
    for name, ports in rows.items():
        if ports & peers and name in owners:
            made.setdefault(ports, set()).add(owners[name])
    return made


def all_links(cluster):
    """Once each pair is secured; a dial that is under way has one end only."""
    wait_until(lambda: all(node.secured() for node in cluster.nodes), what="TLS between all")

    def complete():
        links = {ports: ends for ports, ends in links_of(cluster).items() if len(ends) == 2}
        return len({frozenset(ends) for ends in links.values()}) == 3 and links
    return wait_until(complete, what="a connection between each pair")


def reload_all(cluster, change):
    for node in cluster.nodes:
        change(node)
        assert node.ask("RAFT", "RELOAD") == "OK"


def test_new_leaves_and_new_ca():
    """new leaves and a new CA under load end no connection; dropping the old CA ends only its"""
    need_tls()
    old, new = Authority("old"), Authority("new")
    both = write(os.path.join(folder(), "both.pem"), joined(old.pem, new.pem))
    by_old, by_new = (client_context(both, each.for_client()) for each in (old, new))
    with Guarded(3).certify(old, *YES, clients=True) as cluster:
        cluster.start()
        leader, (fresh, stale) = cluster.leader(), cluster.followers()
        before, links = terms(cluster), all_links(cluster)
        assert len(links) >= 3, links
        client_of_old = Watched(leader.tls, by_old)
        assert client_of_old.ask("PING") == "PONG"
        ticket = client_of_old.socket.session
        with Counting(leader.connect()) as load:
            for change in (lambda node: node.give(old.for_node(node.id)),
                           lambda node: node.trust(old, new),
                           lambda node: node.give(new.for_node(node.id, ends=200 * DAY))):
                reload_all(cluster, change)
                load.goes_on()
                assert shown_by(leader, by_old) == der_of(leader.leaf)
                assert links.keys() <= links_of(cluster).keys()
                assert client_of_old.ask("PING") == "PONG"
            fresh.stop()  # so that there are links of the new CA
            fresh.start()
            cluster.caught_up(fresh)
            links = all_links(cluster)
            staying = {ports for ports, ends in links.items() if fresh.id in ends}
            assert staying and staying != links.keys(), links
            client_of_new = Watched(leader.tls, by_new)
            assert client_of_new.ask("PING") == "PONG"
            reload_all(cluster, lambda node: node.trust(new))
            wait_until(lambda: links.keys() & links_of(cluster).keys() == staying,
                       what="the links of the old CA to end, and no others")
            assert client_of_old.closed_by_peer() and client_of_new.ask("PING") == "PONG"
            assert not answers(leader.tls, by_old)
            assert not answers(leader.tls, by_old, ticket), "a session of the old CA was resumed"
            cluster.caught_up(stale)
            wait_until(lambda: leader.metric("raftkit_certificate_not_after_seconds", peer=stale.id)
                       == stale.leaf.not_after, what="the peer's new end among the metrics")
        assert terms(cluster) == before


def client_hello():
    written = ssl.MemoryBIO()
    shaking = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).wrap_bio(ssl.MemoryBIO(), written,
                                                               server_hostname="localhost")
    with contextlib.suppress(ssl.SSLWantReadError):
        shaking.do_handshake()
    return written.read()


def crowd_at(port, count, first_bytes):
    crowd = [socket.create_connection(("127.0.0.1", port), DEADLINE) for _ in range(count)]
    for one in crowd:
        with contextlib.suppress(ConnectionError):  # it has had to make room already
            one.sendall(first_bytes)
    return crowd


def test_floods():
    """200 callers that are silent, or stop within or after their ClientHello, stop no write"""
    need_tls()
    ours, hello = Authority(), client_hello()
    with Guarded(3).certify(ours, *YES, clients=True) as cluster:
        cluster.start()
        leader, follower = cluster.leader(), cluster.followers()[0]
        context = client_context(ours.pem, ours.for_client())
        before = terms(cluster)
        with Counting(Watched(leader.tls, context)) as load:
            load.goes_on()
            memory, files = leader.memory(), len(os.listdir("/proc/%d/fd" % leader.process.pid))
            for first_bytes in (b"", hello[:len(hello) // 2], hello):
                peers, clients = (crowd_at(port, 200, first_bytes)
                                  for port in (leader.peer, leader.tls))
                load.goes_on()
                assert sum(leader.id in ends for ends in links_of(cluster).values()) <= 64 + 8
                assert answers(leader.tls, context)
                if not first_bytes:
                    follower.kill()
                    follower.start()
                    cluster.caught_up(follower)
                # Sanitizers keep what is freed.
                assert SLOW > 1 or leader.memory() < memory + 30, (memory, leader.memory())
                for one in peers + clients:
                    one.close()
                wait_until(lambda: len(os.listdir("/proc/%d/fd" % leader.process.pid)) < files + 20,
                           what="their descriptors to be closed")
        assert terms(cluster) == before
        assert len(leader.log_text().splitlines()) < 100, "a line for each caller"


def test_slow_crowd():
    """who answers late in a handshake keeps a place for a while, though others wait for it"""
    need_tls()
    ours = Authority()
    context = client_context(ours.pem)
    with Guarded(1).certify(ours, "--tls-auth-clients", "no", clients=True) as cluster:
        cluster.start()
        port, begun = cluster.nodes[0].tls, time.monotonic()
        slow = context.wrap_socket(socket.create_connection(("127.0.0.1", port)),
                                   server_hostname="127.0.0.1", do_handshake_on_connect=False)
        crowd = crowd_at(port, 300, b"")
        time.sleep(max(0, begun + 1.5 - time.monotonic()))
        try:
            slow.settimeout(DEADLINE)
            slow.do_handshake()
            slow.sendall(encode("PING"))
            assert slow.recv(100) == b"+PONG\r\n"
        except (OSError, AssertionError):
            assert time.monotonic() >= begun + 3, "the server closed the connection before its three seconds were over"
        for one in crowd:
            one.close()


def test_shared_secret():
    """a shared secret: who has another is refused, and it is changed under load"""
    need_tls()
    first, second, other = (new_shared_secret(name) for name in ("2026a", "2026b", "2026a"))
    with Guarded(3) as cluster:
        for node in cluster.nodes:
            node.options += [*YES, "--tls-cluster-secret-file", node.secrets]
        for text, mode, part in ((first[:40], 0o600, "line 1: a secret must be 32 to 64 random bytes"),
                                 (first[6:], 0o600, "line 1: expected NAME:HEX"),
                                 (first + other, 0o600, "line 2: the name is already used"),
                                 (first, 0o644, "chmod 600")):
            write(node.secrets, text, mode)
            assert part in node.refuses_to_start(), node.news()
        for node in cluster.nodes:
            write(node.secrets, first)
        cluster.start()
        leader, stranger = cluster.leader(), cluster.followers()[0]
        before = terms(cluster)
        with Counting(leader.connect()) as load:
            stranger.kill()
            load.goes_on()
            write(stranger.secrets, other)
            stranger.start()
            leader.says("was rejected", "its shared secret is not in " + leader.secrets)
            stranger.says("rejected this node", "does not have the first secret")
            assert stranger.raft()["leader_id"] == 0
            write(stranger.secrets, first)
            assert stranger.ask("RAFT", "RELOAD") == "OK"
            cluster.caught_up(stranger)
            links = all_links(cluster)
            for lines in (first + second, second + first):
                reload_all(cluster, lambda node: write(node.secrets, lines))
                load.goes_on()
                assert links.keys() <= links_of(cluster).keys()
            reload_all(cluster, lambda node: write(node.secrets, second))
            wait_until(lambda: not links.keys() & links_of(cluster).keys(), what="new links")
            assert len(all_links(cluster)) >= 3
        assert terms(cluster) == before


def test_the_script():
    """the flags that certificates.sh prints start a cluster, and its second run renews it"""
    need_tls()
    place = os.path.join(folder(), "made here")
    script = ["bash", os.path.join(HERE, "../../examples/certificates.sh"), place, "--name", NAME,
              "--nodes", "1,2,3", "--hosts", "127.0.0.1,localhost", "--client", "app"]
    ca, app = place + "/ca.pem", Leaf(place + "/app.pem", place + "/app.key", None)

    def make(*more):
        said = subprocess.run(script + list(more), capture_output=True, text=True, check=True)
        for key in pathlib.Path(place).glob("*.key"):
            assert stat.S_IMODE(key.stat().st_mode) == 0o600, key
            note_key(key)
        cluster.places.append(("the script's output", (said.stdout + said.stderr).encode()))
        return [shlex.split(line) for line in said.stdout.splitlines() if "--tls-cluster" in line]
    with Guarded(3) as cluster:
        del cluster.options[:2]  # the name is among what it prints
        for node, flags in zip(cluster.nodes, make()):
            node.options = flags + ["--tls-port", str(node.tls)]
        cluster.start()
        node, authority = cluster.nodes[0], joined(ca)
        assert all_links(cluster) and answers(node.tls, client_context(ca, app))
        assert not re.search("refuse|rejected|reject the certificate", node.log_text()), node.log_text()
        make("--days", "100")
        assert joined(ca) == authority and node.ask("RAFT", "RELOAD") == "OK"
        renewed = Leaf(place + "/node-1.pem", None, None)
        assert shown_by(node, client_context(ca, app)) == der_of(renewed)


def test_open_ports():
    """loopback is silent; a port that is open to all warns, and --protected-mode yes refuses it"""
    (password, line), ours = new_user("root", "admin"), None if why_no_tls() else Authority()
    with Guarded(1) as cluster:
        node = cluster.nodes[0]
        usual, protected = node.words, ("--protected-mode", "yes")

        def is_open(*words, client="127.0.0.1"):
            """The ways out that it names."""
            node.words = lambda *more: [each.replace("127.0.0.1:%d" % node.client, "%s:%d" % (
                client, node.client)) for each in usual(*more)]
            node.forget()
            node.start(*words)
            shown = node.metric("raftkit_port_open_to_all")
            assert node.stop() == 0  # The log is complete once the node has exited.
            said = node.news()
            ways = [way for way in ("--tls-cluster", "--users-file") if way in said]
            assert bool(shown) == bool(ways) and shown is not None, (shown, said)
            if ways:
                said = node.refuses_to_start(*words, *protected)
                assert ways[0] in said or ways[-1] in said, said
            else:
                node.start(*words, *protected).kill()
            return ways
        everywhere = ("--listen", "0.0.0.0:%d" % node.peer)
        assert is_open() == []
        assert is_open(*everywhere) == ["--tls-cluster"]
        assert is_open(client="0.0.0.0") == ["--users-file"]
        if ours:
            node.give(ours.for_node(1))
            node.trust(ours)
            assert is_open(*everywhere, *node.files(), *YES) == []
            node.forget()
            node.start(*everywhere, *node.files(), "--tls-cluster", "both")
            assert node.says("still accepts plain TCP") and node.metric("raftkit_tls_cluster_both")
            node.kill()
            # Certificates at one port don't guard the plain one beside it.
            beside = ("--tls-port", str(node.tls), *node.files())
            assert is_open(*beside, client="0.0.0.0") == ["--users-file"]
        cluster.admit(line, ("root", password))
        assert is_open(client="0.0.0.0") == []


if __name__ == "__main__":
    run(tests_of(globals()), together=3)
