"""Runs the example `locks` of 0.5 and its client with TLS.

Usage: locks.py LOCKS LOCKS_CLIENT
"""

import os
import subprocess
import sys
from pathlib import Path

from line_program import LineProgram
from support import folder, free_port, run, tests_of, wait_until

SERVER, CLIENT = map(os.path.abspath, sys.argv[1:3])
CERTIFICATES = Path(__file__).resolve().parent / "programs/0.4/examples/certificates.sh"
NODES = (1, 2, 3)


def test_locks():
    """locks 0.5: a client waits for a lock until the lease of another client expires"""
    place = folder()
    subprocess.run(["bash", CERTIFICATES, "certs", "--name", "locks", "--nodes", "1,2,3", "--hosts", "127.0.0.1",
                    "--client", "client", "--admin", "admin"], cwd=place, check=True)
    peers, ports = ({node: f"127.0.0.1:{free_port()}" for node in NODES} for _ in range(2))
    for node in NODES:
        LineProgram(place, SERVER, node, *peers.values(), "--listen", ports[node], "--tls", "certs")
    first, second = (LineProgram(place, CLIENT, ports[node], "--tls", "certs") for node in (1, 2))
    wait_until(lambda: first.ask("holder door") == second.ask("holder door") == "free", "a leader")
    token = int(first.ask("acquire door 2").removeprefix("token "))
    later = int(second.ask("wait door 3600").removeprefix("token "))
    assert later > token
    assert first.ask("holder door") == f"held with token {later}"
    first.stop()
    second.stop()


if __name__ == "__main__":
    run(tests_of(globals()))
