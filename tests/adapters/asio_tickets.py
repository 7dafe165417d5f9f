"""Three processes of examples/asio hand out rising numbers, also after their leader has gone."""

import socket
import subprocess
import sys
import tempfile
import time


def reserve():
    """Bound but not listening: no other test gets the port, and a server can still bind it."""
    held = socket.socket()
    held.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    held.bind(("127.0.0.1", 0))
    return held


def ticket(nodes):
    """The port of the leader, and its answer."""
    for _ in range(1200):
        for port, node in nodes.items():
            assert node.poll() is None, f"the node on port {port} has ended"
            try:
                with socket.create_connection(("127.0.0.1", port), 60) as connection:
                    line = connection.makefile().readline()
            except ConnectionRefusedError:
                continue
            if not line.startswith("error: "):
                return port, int(line)
        time.sleep(0.05)
    sys.exit("no node hands out a ticket")


def main(program):
    assert subprocess.run([program], capture_output=True).returncode == 2
    held = [reserve() for _ in range(6)]
    ports = [each.getsockname()[1] for each in held]
    peers = [f"127.0.0.1:{port}" for port in ports[3:]]
    with tempfile.TemporaryDirectory() as directory:
        nodes = {port: subprocess.Popen([program, str(at + 1), str(port), *peers], cwd=directory)
                 for at, port in enumerate(ports[:3])}
        try:
            _, first = ticket(nodes)
            leader, second = ticket(nodes)
            nodes[leader].terminate()
            assert nodes[leader].wait(60) == 0
            del nodes[leader]
            _, third = ticket(nodes)
            assert 0 < first < second < third, (first, second, third)
        finally:
            for node in nodes.values():
                node.kill()
                node.wait()


main(sys.argv[1])
