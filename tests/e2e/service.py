"""What a service manager sees of kvd and sqlited: exit codes that decide about a restart, and notifications."""

import os
import pathlib
import re
import socket
import subprocess

from support import DEADLINE, HERE, KVD, SHORT, SLOW, Cluster, NotRun, run, tests_of

UNIT = (pathlib.Path(HERE).parents[1] / "examples/systemd/kvd.service").read_text(encoding="utf-8")
PROGRAMS = [KVD] + ([os.environ["SQLITED"]] if "SQLITED" in os.environ else [])


def test_too_few_descriptors():
    """wherever a start runs out of file descriptors, the exit code lets the systemd unit restart the server"""
    if SLOW > 1:
        raise NotRun("sanitizers need file descriptors of their own")
    final_codes = [int(code) for code in re.search("RestartPreventExitStatus=(.*)", UNIT)[1].split()]
    for program in PROGRAMS:
        with Cluster(1, start=False) as cluster:
            node = cluster.nodes[0]
            node.program = program
            for limit in range(4, 17):
                done = subprocess.run(["sh", "-c", 'ulimit -n %d && exec "$@"' % limit, "sh"] + node.words(),
                                      capture_output=True, text=True, timeout=DEADLINE)
                assert "Too many open files" in done.stderr, (program, limit, done.stderr)
                assert done.returncode not in [0] + final_codes, (program, limit, done.returncode, done.stderr)


def check_notifications(program, name_of_socket):
    manager = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
    with manager, Cluster(2, election=SHORT, start=False) as cluster:
        def receive_until(wanted):
            lines = []
            while wanted not in lines:
                lines += manager.recv(4096).decode().split("\n")
            return lines
        name = name_of_socket(cluster.folder + "/notify")
        manager.bind(re.sub("^@", "\0", name))
        first, second = cluster.nodes
        first.program = second.program = program
        first.start(wait=False, env={**os.environ, "NOTIFY_SOCKET": name})
        assert receive_until("READY=1")[1].startswith("STATUS=not ready: ")
        first.connect().close()
        second.start()
        assert "READY=1" not in receive_until("STATUS=ready")
        assert first.stop() == 0
        receive_until("STOPPING=1")


def test_notifications():
    """a server tells systemd that it has started before there is a quorum, then that it is ready, and that it stops"""
    assert "\nType=notify\n" in UNIT
    check_notifications(PROGRAMS[0], lambda path: path)
    check_notifications(PROGRAMS[-1], lambda path: "@" + path)


if __name__ == "__main__":
    run(tests_of(globals()))
