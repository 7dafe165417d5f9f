"""Runs the example `shards` of 0.4 and its client with TLS.

Usage: shards.py SHARDS SHARDS_CLIENT RAFTCTL
"""

import json
import os
import subprocess
import sys
import urllib.request
from pathlib import Path

from line_program import LineProgram
from support import DEADLINE, folder, free_port, run, tests_of, wait_until

SERVER, CLIENT, RAFTCTL = map(os.path.abspath, sys.argv[1:4])
PROGRAMS = Path(__file__).resolve().parent / "programs/0.4"
HOSTS = (1, 2, 3, 4)
VALUES = {f"key{number}": f"value{number}" for number in range(18)}
UNREACHABLE = 3


def json_paths(value, path=""):
    if isinstance(value, dict):
        return {each for key in value for each in json_paths(value[key], f"{path}.{key}")}
    elements = value if isinstance(value, list) else []
    return {path}.union(*(json_paths(each, path + "[]") for each in elements))


def status_names(address):
    """Returns the names of a status server's metrics, and the paths of its JSON fields."""
    def get(path):
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://{address}{path}") as page:
            return page.read().decode()
    metrics = {line.split()[2] for line in get("/metrics").splitlines() if line.startswith("# TYPE")}
    return metrics | json_paths(json.loads(get("/overview.json")))


def test_shards():
    """shards 0.4: the hosts keep their metric names and JSON fields, and raftctl moves their replicas over TLS"""
    place = folder()
    subprocess.run(["bash", PROGRAMS / "examples/certificates.sh", "certs", "--name", "shards", "--nodes", "1,2,3,4",
                    "--hosts", "127.0.0.1", "--client", "client", "--admin", "admin"], cwd=place, check=True)
    peers, ports, pages, admin = ({host: f"127.0.0.1:{free_port()}" for host in HOSTS} for _ in range(4))

    def raftctl(line, status=0, **environment):
        command = [RAFTCTL, "-e", ",".join(admin.values()), *line.split()]
        wait_until(lambda: subprocess.call(command, cwd=place, env=os.environ | environment,
                                           timeout=DEADLINE) == status, "raftctl " + line)

    hosts = [LineProgram(place, SERVER, host, *peers.values(), "--listen", ports[host], "--status", pages[host],
                         "--admin", admin[host], "--tls", "certs") for host in HOSTS]
    for host in hosts[:3]:
        assert host.ask("create") == "ok"
    client = LineProgram(place, CLIENT, ports[1], "--tls", "certs")
    for key, value in VALUES.items():
        wait_until(lambda: client.ask(f"set {key} {value}") == "ok", "a write of " + key)
    missing = set((PROGRAMS / "host-status.txt").read_text().split()) - status_names(pages[2])
    assert not missing, missing

    raftctl("--cert certs/client.pem --key certs/client.key --ca certs/ca.pem status", UNREACHABLE)
    raftctl("--cert certs/admin.pem --key certs/admin.key --ca certs/ca.pem add-host 4 " + peers[4])
    raftctl("drain 1", RAFTCTL_CERT="certs/admin.pem", RAFTCTL_KEY="certs/admin.key", RAFTCTL_CA="certs/ca.pem")
    wait_until(lambda: [host.ask("leaders").count(":") for host in hosts] == [0, 6, 6, 6],
               "host 1 to delete its replicas")
    for key, value in VALUES.items():
        wait_until(lambda: client.ask("get " + key) == value, "a read of " + key)
    client.stop()


if __name__ == "__main__":
    run(tests_of(globals()))
