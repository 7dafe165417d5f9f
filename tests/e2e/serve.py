"""Operates services that raftkit::serve() has started, as reference/serve.md describes."""

import http.client
import json
import os
import re
import shutil
import signal
import socket
import ssl
import subprocess
from pathlib import Path

from ledger import Ledger, command_line, parse_listing
from support import DEADLINE, FAULTS, NotRun, folder, free_port, run, spawn, tests_of, wait_until

RAFTCTL, LOCKS = os.environ["RAFTCTL"], os.environ["LOCKS"]
CERTIFICATES = Path(__file__).resolve().parents[2] / "examples/certificates.sh"
# A command, a query, and the query's reply after that command.
REQUESTS = {"locks": ("acquire printer 3600", "holder printer", r"held with token \d+"),
            "queue": ("push photo", "length", r"[1-9]\d*")}


def execute(*words, status=0, **options):
    done = subprocess.run(list(map(str, words)), text=True, capture_output=True, timeout=2 * DEADLINE, **options)
    assert done.returncode == status, done
    return done.stdout + done.stderr


def program_named(name):
    path = Path(LOCKS).with_name(name)
    if not path.exists():
        raise NotRun(f"{name} is not built")
    return path


def unshare(*flags):
    if subprocess.run(["unshare", *flags, "true"], capture_output=True).returncode != 0:
        raise NotRun("this user cannot create namespaces")
    return ["unshare", *flags]


class Member:
    def __init__(self, service, number):
        self.service, self.id, self.process = service, number, None
        self.peer, self.client, self.status = (f"127.0.0.1:{free_port()}" for _ in range(3))
        self.data, self.log = Path(service.folder, f"data-{number}"), Path(service.folder, f"{number}.log")

    def flags(self):
        members = ",".join(f"{each.id}={each.peer}" for each in self.service.members)
        return ["--id", str(self.id), "--cluster", members, "--data", self.data, "--client", self.client,
                "--status", self.status, "--segment-bytes", "1048576", *self.service.tls]

    def launch(self, *flags, prefix=(), **options):
        with open(self.log, "w") as log:
            self.process = spawn([*prefix, self.service.program, *self.flags(), *flags], stderr=log,
                                 stdin=subprocess.DEVNULL, **options)

    def start(self, *flags, **options):
        self.launch(*flags, **options)
        self.wait_for_log(f"ready id={self.id} client={self.client} peer={self.peer}")

    def wait_for_log(self, text):
        def has_logged():
            is_dead = self.process.poll() is not None
            assert text in self.log.read_text() or not is_dead, f"node {self.id} has exited"
            return text in self.log.read_text()
        wait_until(has_logged, f"node {self.id} to log '{text}'")

    def stop(self, number=signal.SIGTERM):
        self.process.send_signal(number)
        assert self.process.wait(DEADLINE) == 0

    def get(self, path, body=False):
        connection = http.client.HTTPConnection(self.status, timeout=DEADLINE)
        try:
            connection.request("GET", path)
            response = connection.getresponse()
            return response.read().decode() if body else response.status
        except ConnectionError:
            return None
        finally:
            connection.close()


class Service:
    def __init__(self, size, name="locks", tls=()):
        self.program, self.folder, self.tls = program_named(name), folder(), tls
        self.members = [Member(self, number) for number in range(1, size + 1)]
        self.command, self.query, self.reply = REQUESTS[name]

    def start(self, *flags):
        for member in self.members:
            member.start(*flags)

    def raftctl(self, *words, members=None, status=0):
        return execute(RAFTCTL, "-e", ",".join(str(each.data) for each in members or self.members), *words,
                       status=status)

    def found(self, *backup):
        assert "founded the cluster" in self.raftctl("found", *backup, *["--single"] * (len(self.members) == 1))
        self.wait_until_ready()

    def wait_until_ready(self):
        wait_until(lambda: all(each.get("/readyz") == 200 for each in self.members), "ready members")

    def ask(self, line):
        return execute(f"{self.program}_client", ",".join(each.client for each in self.members), *self.tls,
                       input=line + "\n").strip()

    def has_state(self):
        return re.fullmatch(self.reply, self.ask(self.query))

    def write(self):
        wait_until(lambda: self.ask(self.command) and self.has_state(), "a command")


def test_command_line():
    """a mistake in a flag or a variable is named, and gives the exit status 2"""
    place = folder()
    node = ["--id", "1", "--cluster", f"1=127.0.0.1:{free_port()}", "--data", f"{place}/data"]
    assert "(default: on-request)" in " ".join(execute(LOCKS, "--help").split())
    assert re.fullmatch(r"locks \(raftkit [\d.]+\)\n", execute(LOCKS, "--version"))
    for words, variables, text in [
            (["--id=1"], {}, "--cluster is missing"),
            ([], {"RAFTKIT_ID": "one"}, "RAFTKIT_ID: expected a whole number"),
            (node[:4], {"RAFTKIT_ID": "one", "RAFTKIT_DATA": ""}, "--data is missing"),
            (["--id=1"], {"RAFTKIT_TSL": "certificates"}, "the variable RAFTKIT_TSL is ignored"),
            (node, {"RAFTKIT_ELECTION_MS": "9"}, "RAFTKIT_ELECTION_MS: expected MIN-MAX"),
            ([*node, "--clinet", "x"], {}, "unknown option '--clinet'"),
            ([*node, "--client", "0.0.0.0:0"], {}, "--allow-plaintext yes"),
            (["restore", *node], {}, "restore needs one backup"),
            (["recover", "old", "new", "--yes"], {}, "either --replace")]:
        assert text in execute(LOCKS, *words, status=2, env=os.environ | variables, cwd=place)
    assert not os.listdir(place)


def test_ordinal():
    """the environment can replace every flag, and the id can follow from the host name"""
    place, peers = folder(), [f"127.0.0.1:{free_port()}" for _ in range(2)]
    variables = os.environ | {"RAFTKIT_ID": "ordinal", "RAFTKIT_CLUSTER": f"1={peers[0]},2={peers[1]}",
                              "RAFTKIT_DATA": f"{place}/data"}
    on_host = [*unshare("--user", "--map-root-user", "--uts"), "sh", "-c", 'hostname "$1" && exec "$0"', LOCKS]
    assert "does not end with -NUMBER" in execute(*on_host, "locks", status=2, env=variables)
    process = spawn([*on_host, "locks-1.example"], env=variables, stderr=subprocess.PIPE, text=True)
    assert f"ready id=2 client=none peer={peers[1]}\n" in process.stderr


def test_founding():
    """members wait for raftctl found, and wiped members start no second cluster"""
    service = Service(3)
    first, *others = service.members
    service.start()
    first.wait_for_log("run 'raftctl found'")
    assert (first.get("/livez"), first.get("/readyz")) == (200, 503)
    assert "waiting for the request to found a cluster" in first.get("/readyz", body=True)
    assert service.raftctl("status", status=1).count("awaits founding") == 3
    assert json.loads(service.raftctl("--json", "status", status=1))["nodes"][0]["groups"][0]["awaits_founding"]
    assert "founded" in service.raftctl("found", members=[first])
    service.write()
    service.wait_until_ready()
    assert "already exists" in service.raftctl("found")

    for member, number in zip(others, (signal.SIGTERM, signal.SIGINT)):
        member.stop(number)
        assert f"stopping by={number.name}" in member.log.read_text()
    wait_until(lambda: first.get("/readyz") == 503, "the loss of the quorum")
    assert first.get("/livez") == 200
    shutil.rmtree(others[0].data)
    others[0].start()
    assert "nothing was done" in service.raftctl("--timeout", 1, "found", members=[first], status=4)
    service.raftctl("--timeout", 1, "found", status=3)
    others[1].start()
    cluster = re.search(r"raftctl remove 2, .* --join (\w+)", service.raftctl("found", status=1))[1]
    wait_until(service.has_state, "the state")
    service.raftctl("remove", 2, members=[first, others[1]])
    others[0].stop()
    shutil.rmtree(others[0].data)
    others[0].start("--join", cluster)
    service.raftctl("add", 2, others[0].peer, "--voter", members=[first, others[1]])
    service.wait_until_ready()


def test_wiped_sole_member():
    """a wiped member without peers waits, instead of serving an empty state"""
    service = Service(1)
    member, = service.members
    service.start()
    service.found()
    member.stop()
    member.start()
    service.wait_until_ready()
    member.stop()
    shutil.rmtree(member.data)
    member.start()
    member.wait_for_log("run 'raftctl found'")
    assert member.get("/readyz") == 503


def test_lone_replacement():
    """raftctl found rejects a replacement that lists only itself, which can then join the cluster"""
    service = Service(3)
    *others, lost = service.members
    service.start()
    service.found()
    service.write()
    lost.stop()
    shutil.rmtree(lost.data)
    service.members = [lost]
    lost.start()
    service.members = [*others, lost]
    assert "lists only itself" in service.raftctl("found", members=[lost], status=1)
    lost.wait_for_log("was rejected")
    assert "join that one" in service.raftctl("found", "--single", members=[lost], status=1)
    assert lost.get("/readyz") == 503
    lost.stop()
    cluster = json.loads(service.raftctl("--json", "found", members=others))["cluster"]
    assert len(cluster) == 16
    service.raftctl("remove", 3, members=others)
    shutil.rmtree(lost.data)
    lost.start("--join", cluster)
    service.raftctl("add", 3, lost.peer, "--voter", members=others)
    service.wait_until_ready()


def make_backup(name, jobs=100):
    service = Service(1, name)
    service.start()
    service.found()
    service.write()
    if name == "queue":  # The upload then needs several chunks.
        service.ask("\n".join("push " + os.urandom(2000).hex() for _ in range(jobs)))
    service.raftctl("backup", f"{service.folder}/backup")
    state = service.ask(service.query)
    service.members[0].stop()
    return Path(service.folder, "backup"), state


def test_found_from_backup():
    """raftctl found uploads a backup, and a member that rejects a corrupt one accepts the next"""
    backup, state = make_backup("queue")
    service = Service(2, "queue")
    first = service.members[0]
    service.start()
    assert "not the result of raftctl backup" in service.raftctl("found", service.folder, status=1)
    corrupt = Path(shutil.copytree(backup, f"{service.folder}/corrupt"))
    largest = max(corrupt.rglob("*"), key=lambda each: each.stat().st_size)
    assert largest.stat().st_size > 256 << 10
    largest.write_bytes(largest.read_bytes()[::-1])
    assert "has rejected the backup" in service.raftctl("found", corrupt, status=1)
    first.wait_for_log("cannot bootstrap from the backup")
    assert not list(first.data.glob("serve.*"))
    small, _ = make_backup("queue", jobs=0)
    service.raftctl("found", small, members=[first], status=1)
    assert "holds another backup" in service.raftctl("found", backup, status=1)
    first.stop()
    shutil.rmtree(first.data)
    first.start()
    backup = Path(shutil.copytree(backup, first.data / "monday"))
    service.found(backup)
    assert backup.exists()
    assert service.ask(service.query) == state
    assert "nothing was restored" in service.raftctl("found", backup, status=1)
    for request in b"upload file=manifest bytes=1\nx", b"restore\n":
        assert b"only%20a%20member%20without%20data" in ask_admin(first, request)
    for member in service.members:
        member.stop()
        assert not list(member.data.glob("serve.*"))
    service.start()
    service.wait_until_ready()
    assert service.ask(service.query) == state


def ask_admin(member, request):
    with socket.socket(socket.AF_UNIX) as admin:
        admin.settimeout(DEADLINE)
        admin.connect(f"{member.data}/node.sock")
        admin.sendall(request)
        return admin.recv(4096)


def mark_for_deletion(member):
    """Leaves what a crash leaves just before a member that starts over deletes its node's files."""
    lines = []
    for path in member.data.rglob("*"):
        stamp = "" if path.is_dir() else f"{path.stat().st_ino} {path.stat().st_mtime_ns} "
        lines.append(f"{stamp}{path.relative_to(member.data)}\n")
    (member.data / "serve.discard").write_text("".join(lines))


def test_outdated_mark():
    """an interrupted start-over deletes no file that the operator has put into the directory since"""
    service = Service(1)
    member, = service.members
    service.start()
    service.found()
    service.write()
    state = service.ask(service.query)
    member.stop()
    volume = member.data.rename(Path(service.folder, "volume"))
    service.start()
    member.stop()
    (member.data / "serve.files").write_text("store\nemptied\n")
    for name in "store/kept", "store/blank", "emptied/inner/blank":
        (member.data / name).parent.mkdir(parents=True, exist_ok=True)
        (member.data / name).touch()
    mark_for_deletion(member)
    (member.data / "store/kept").write_text("the operator's")
    os.utime(member.data / "store/kept", (1, 1))
    shutil.rmtree(member.data / "snap")
    for path in volume.iterdir():
        path.replace(member.data / path.name)
    service.start()
    service.wait_until_ready()
    assert service.ask(service.query) == state
    assert os.listdir(member.data / "store") == ["kept"]
    assert not any((member.data / name).exists() for name in ("emptied", "serve.discard"))


def test_linked_snapshots():
    """starting over keeps a link to another snapshot directory, and the operator's files in it"""
    backup, state = make_backup("locks")
    service = Service(1)
    member, = service.members
    elsewhere = Path(service.folder, "elsewhere")
    backup = Path(shutil.copytree(backup, elsewhere / "monday"))
    member.data.mkdir()
    (member.data / "snap").symlink_to(elsewhere)
    service.start()
    assert b"upload%20has%20expired" in ask_admin(member, b"restore\n")
    service.found(backup)
    assert service.ask(service.query) == state
    assert (member.data / "snap").is_symlink() and backup.exists()


def test_interrupted_restore():
    """an upload is bounded, and a member that crashes before it has imported its upload does so at the next start"""
    backup, state = make_backup("locks")
    service = Service(1)
    member, = service.members
    service.start()
    assert ask_admin(member, b"upload file=../outside bytes=1\nx").startswith(b"error")
    assert ask_admin(member, b"upload file=large bytes=262145\n").startswith(b"refused")
    member.stop()
    mark_for_deletion(member)
    (member.data / "node.identity").unlink()
    shutil.copytree(backup, member.data / "serve.backup")
    service.start()
    service.found()
    assert service.ask(service.query) == state


def test_partial_upload():
    """a member deletes an upload when a chunk fails, when it stops, and when its cluster is founded"""
    service = Service(1)
    member, = service.members
    partial = member.data / "serve.upload"

    def begin_upload():
        ask_admin(member, b"upload file=a bytes=1\nx")
        assert partial.exists()
    service.start()
    begin_upload()
    assert ask_admin(member, b"upload file=a/b bytes=1\nx").startswith(b"error")
    assert not partial.exists()
    begin_upload()
    member.stop()
    assert not partial.exists()
    service.start()
    begin_upload()
    service.found()
    wait_until(lambda: not partial.exists(), "the deletion of the upload")


def test_backup_with_equal_index():
    """raftctl found tells two backups with the same index apart"""
    backups = []
    for name in "printer", "scanner":
        service = Service(1)
        service.start()
        service.found()
        service.ask(f"acquire {name} 3600")
        backups.append(f"{service.folder}/backup")
        service.raftctl("backup", backups[-1])
        service.members[0].stop()
    service = Service(1)
    execute(LOCKS, "restore", backups[0], *service.members[0].flags())
    service.start()
    assert "holds another backup" in service.raftctl("found", "--single", backups[1], status=1)
    service.found(backups[0])


def wipe(member, *flags):
    member.stop()
    shutil.rmtree(member.data)
    member.start(*flags)


def test_backup_beside_a_cluster():
    """a wiped member that has met its cluster gets no backup, whether or not that cluster was restored"""
    backup, _ = make_backup("locks")
    service = Service(3)
    *others, last = service.members
    service.start("--heal", "yes")
    service.found()
    for flags, has_met in [(("--heal", "yes"), lambda line: b"awaits_founding" not in line),
                           ((), lambda line: b"contacting_cluster" in line)]:
        wipe(last, *flags)
        wait_until(lambda: has_met(ask_admin(last, b"status\n")), "the contact")
        assert "has met an existing cluster" in service.raftctl("found", backup, members=[last], status=1)
        for member in others:
            member.stop()
            shutil.rmtree(member.data)
        wipe(last)
        for member in others:
            member.start()
        service.found(backup)


def test_adoption():
    """a blank member ignores a cluster with other members, follows each new id, and keeps the operator's files"""
    service = Service(3)
    first, second, last = service.members
    service.start("--heal", "yes")
    service.found()
    last.stop()
    shutil.rmtree(last.data)
    service.members = [second, last, Member(service, 5)]
    last.start("--heal", "yes")
    wait_until(lambda: b"contacting_cluster" in ask_admin(last, b"status\n"), "the contact")
    last.wait_for_log("first start: waiting for nodes 2, 5")
    assert "starting over" not in last.log.read_text()

    service.members = [first, second, last]
    second.stop()
    wipe(last, "--heal", "yes")
    wait_until(lambda: b"awaits_founding" not in ask_admin(last, b"status\n"), "the contact")
    own = [last.data / name for name in ("wal-notes.log", "node.key")]
    for path in own:
        path.write_text("the operator's")
    for recovered in Path(service.folder, "recovered"), Path(service.folder, "again"):
        first.stop()
        cluster = re.search(r"--join (\w+)", execute(LOCKS, "recover", first.data, recovered, "--yes", "--replace"))[1]
        first.data = recovered
        first.start()
        wait_until(lambda: first.get("/readyz") == 200, "the recovered node")
        if recovered.name == "again":  # The second recovery does not know the address of node 3.
            service.raftctl("add", 3, last.peer, "--voter", members=[first])
        last.wait_for_log(f"starting over to join the cluster {cluster}")
    wait_until(lambda: last.get("/readyz") == 200, "the new member")
    assert all(path.exists() for path in own)


def test_restored_cluster_heals():
    """a member that has missed the backup can still get it, and --heal takes back a wiped member without --join"""
    backup, state = make_backup("locks")
    service = Service(3)
    *others, last = service.members
    flags = "--heal", "yes", "--election-ms", "200-400"
    service.start(*flags)
    assert "node 3 has other members, another backup or none" in service.raftctl(
        "found", backup, members=others, status=1)
    last.stop()
    shutil.rmtree(last.data)
    last.start(*flags)  # It has now met only members that hold the backup.
    for member in service.members:
        member.wait_for_log("If the cluster starts from a backup")
        assert "To join its cluster" not in member.log.read_text()
    assert "starting over" not in last.log.read_text()
    assert "founded the cluster" in service.raftctl("found", backup, members=[last])
    service.wait_until_ready()
    wait_until(lambda: all(" level=2 " in each.log.read_text() for each in service.members), "level 2")
    last.stop()
    shutil.rmtree(last.data)
    last.start(*flags)
    last.wait_for_log("starting over to join")
    service.wait_until_ready()
    last.stop()
    last.start(*flags)
    service.wait_until_ready()
    assert service.ask(service.query) == state


def test_kvd():
    """kvd reads the environment before its file, and raftctl found works for its nodes and for its hosts"""
    backup, _ = make_backup("locks")
    for sharding in [], ["--groups", "2"]:
        place = folder()
        Path(place, "kvd.conf").write_text(f"id = 1\ndata = {place}/unused\nfound = automatic\n")
        process = spawn([os.environ["KVD"], "--config", f"{place}/kvd.conf", "--client", f"127.0.0.1:{free_port()}",
                         "--cluster", f"1=127.0.0.1:{free_port()}", "--log", "nothing", *sharding],
                        env=os.environ | {"RAFTKIT_DATA": f"{place}/data", "RAFTKIT_FOUND": "on-request",
                                          "RAFTKIT_CLIENT": "overridden"}, stderr=subprocess.DEVNULL)
        found = RAFTCTL, "-e", f"{place}/data", "found", "--single"
        assert "--begin-with" in execute(*found, backup, status=1)
        assert "founded the cluster" in execute(*found)
        assert sharding or json.loads(execute(*found[:3], "--json", "level"))["groups"][0]["level"] == 2
        process.terminate()
        assert process.wait(DEADLINE) == 0


def test_process_1():
    """SIGTERM stops a service that runs as process 1, and systemd learns of the start and the stop"""
    service = Service(1)
    member, = service.members
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.bind(f"{service.folder}/notify")
        manager.settimeout(DEADLINE)
        member.start(prefix=unshare("--user", "--map-root-user", "--pid", "--fork", "--kill-child"),
                     env=os.environ | {"NOTIFY_SOCKET": f"{service.folder}/notify"})
        assert manager.recv(999).startswith(b"READY=1\nSTATUS=not ready")
        outer = member.process.pid
        os.kill(int(Path(f"/proc/{outer}/task/{outer}/children").read_text()), signal.SIGTERM)
        wait_until(lambda: manager.recv(999) == b"STOPPING=1", "the report of the stop")
    assert member.process.wait(DEADLINE) == 0


def test_live_while_opening():
    """/livez answers and SIGTERM works while the data directory is being opened"""
    member, = Service(1).members
    member.data.mkdir()
    os.mkfifo(member.data / "node.identity")  # Opening this file blocks.
    member.launch()
    wait_until(lambda: member.get("/livez") == 200, "/livez")
    assert [member.get(path) for path in ("/readyz", "/metrics", "/overview", "/overview.json")] == [503, 200, 200, 200]
    assert "ready id" not in member.log.read_text()
    member.stop()


def test_failures():
    """a failed node and a busy port give the exit status 1, and another node's directory gives 3"""
    service, other = Service(1), Service(2)
    member, = service.members
    service.start()
    service.found()
    second = other.members[1]
    second.client = member.client
    assert f"--client {member.client}" in execute(LOCKS, *second.flags(), status=1)
    for segment in member.data.glob("wal-*"):
        segment.unlink()
    wait_until(lambda: service.ask(service.command) and member.process.poll() is not None, "the node to fail")
    assert member.process.returncode == 1 and "locks: stopped: " in member.log.read_text()
    second.data = member.data
    execute(LOCKS, *second.flags(), status=3)


def test_io_error_at_start():
    """an I/O error during the start gives the exit status 1, and a restart succeeds once the error has cleared"""
    if not FAULTS:
        raise NotRun("a build with sanitizers cannot preload the library that injects faults")
    service = Service(1)
    member, = service.members
    service.start()
    service.found()
    member.stop()
    switch = Path(service.folder, "faults")
    switch.write_text("fdatasync 5")
    environment = os.environ | {"LD_PRELOAD": FAULTS, "KVD_FAULTS": str(switch)}
    assert "Input/output error" in execute(LOCKS, *member.flags(), status=1, env=environment)
    switch.unlink()
    member.start(env=environment)


def test_tls():
    """TLS secures the peer, command and admin ports, and SIGHUP loads a renewed certificate"""
    if "--tls" not in execute(LOCKS, "--help") or not shutil.which("openssl"):
        raise NotRun("it needs OpenSSL 3")
    keys, admin = Path(folder()), f"127.0.0.1:{free_port()}"
    issue = ["bash", CERTIFICATES, keys, "--name", "locks", "--nodes", "1,2", "--hosts", "127.0.0.1",
             "--client", "client", "--admin", "admin"]
    execute(*issue)
    service = Service(2, tls=["--tls", keys])
    first, second = service.members
    first.start("--admin", admin, "--administrators", "admin")
    second.start("--tls-cluster", "no")
    as_admin = [RAFTCTL, "-e", admin, "--cert", keys / "admin.pem", "--key", keys / "admin.key",
                "--ca", keys / "ca.pem"]
    assert "no leader yet" in execute(*as_admin, "--timeout", 3, "found", status=5)
    second.stop()
    second.start()
    service.write()
    assert second.peer in execute(*as_admin, "members")

    def reload(expected):
        first.process.send_signal(signal.SIGHUP)
        first.wait_for_log(expected)
    (keys / "node-1.pem").write_text("")
    reload("keeping the old certificate")
    assert service.has_state()
    execute(*issue)
    reload("reloaded the certificates")
    host, port = first.client.split(":")
    assert ssl.get_server_certificate((host, int(port))) == (keys / "node-1.pem").read_text()


def check_backup_and_recovery(name):
    service = Service(2, name)
    service.start()
    service.found()
    service.write()
    backup = Path(service.folder, "backup")
    service.raftctl("backup", backup)

    restored = Service(2, name)
    for member in restored.members:
        assert "the backup" in execute(service.program, "restore", service.folder, *member.flags(), status=3)
        assert "run raftctl found" in execute(service.program, "restore", backup, *member.flags())
        assert "already holds data" in execute(service.program, "restore", backup, *member.flags(), status=3)
    restored.start()
    restored.members[0].wait_for_log("run 'raftctl found'")
    restored.found()
    wait_until(restored.has_state, "the restored state")

    survivor, lost = service.members
    lost.stop()
    recover = [service.program, "recover", survivor.data, f"{service.folder}/recovered"]
    execute(*recover, status=3)  # The survivor is still running.
    survivor.stop()
    assert "Nothing was done" in execute(*recover) and not os.path.exists(recover[-1])
    cluster = re.search(r"--join (\w+)", execute(*recover, "--yes", "--replace"))[1]
    survivor.data, lost.data = Path(recover[-1]), Path(service.folder, "new")
    survivor.start()
    lost.start("--join", cluster)
    service.raftctl("add", 2, lost.peer, "--voter")
    service.wait_until_ready()
    wait_until(service.has_state, "the recovered state")


def test_recovery_intent():
    """a member of the old cluster stops serving after recover --replace, but not after recover --copy"""
    for intent in "--copy", "--replace":
        service = Service(3)
        survivor, *others = service.members
        service.start()
        service.found()
        service.write()
        survivor.stop()
        execute(LOCKS, "recover", survivor.data, f"{service.folder}/recovered", "--yes", intent)
        survivor.data = Path(service.folder, "recovered")
        survivor.start()
        wait_until(lambda: survivor.get("/readyz") == 200, "the recovered node")
        for member in others:
            member.wait_for_log("outdated" if intent == "--replace" else "rejected")
        wanted = 503 if intent == "--replace" else 200
        wait_until(lambda: all(each.get("/readyz") == wanted for each in others), f"the old members to answer {wanted}")


def test_backup_and_recovery_in_memory():
    """restore and raftctl found start a cluster from a backup, and recover starts one from a survivor"""
    check_backup_and_recovery("locks")


def test_backup_and_recovery_in_rocksdb():
    """restore and recover work for a state in RocksDB"""
    check_backup_and_recovery("queue")


def test_custom_components():
    """restore, recover and an upload use the application's Storage and SnapshotStore"""
    program_named("ledger")
    with Ledger(state="memory", groups=0, components="custom") as ledger:
        ledger.start()
        ledger.start_load()
        ledger.wait_for_service(60)
        ledger.stop_load()
        backup, recovered, restored = (f"{ledger.folder}/{name}" for name in ("backup", "recovered", "restored"))
        ledger.operate("backup", backup)
        cluster = json.loads(ledger.raftctl("--json", "found").stdout)
        assert cluster["founded"] is False, cluster
        for member in ledger.nodes:
            member.shut_down()
        member = ledger.nodes[0]
        del ledger.nodes[1:]

        def act(action, directory):
            execute(*command_line(mode="serve", id=1, directory=directory, peers=member.address_of(member),
                                  action=action, **ledger.arguments))
        act(f"recover,{member.data},{recovered}", member.data)
        assert not os.path.exists(recovered)
        act(f"recover,{member.data},{recovered},--yes,--copy", member.data)
        act(f"restore,{backup}", restored)
        for member.data in recovered, restored:
            ledger.start()
            ledger.history.check_rows(1, parse_listing(ledger.list_rows(1)).rows, member.data)
            member.shut_down()
        member.data = f"{ledger.folder}/uploaded"
        assert member.start()
        backup = shutil.copytree(backup, f"{member.data}/monday")
        ledger.operate("found", backup, "--single")
        assert os.path.exists(backup)
        ledger.wait_until_ready()
        ledger.history.check_rows(1, parse_listing(ledger.list_rows(1)).rows, member.data)


if __name__ == "__main__":
    run(tests_of(globals()), together=4)
