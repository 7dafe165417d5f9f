"""TCP ports for test servers, reserved across all test processes on this host.

A port must stay reserved while its server is down, so binding it is not enough. Instead, a process reserves a block
of ten ports by binding an abstract Unix socket that is named after the block. The kernel releases the name when the
process exits, however it exits."""

import random
import socket
import threading

# Other tests and the demo choose ports from 12000 up, and the examples have fixed ports below 8000.
BLOCKS = range(10000, 12000, 10)


def _candidate_blocks():
    """Returns the blocks in random order, those that overlap the kernel's ephemeral range last."""
    with open("/proc/sys/net/ipv4/ip_local_port_range") as file:
        low, high = map(int, file.read().split())
    shuffled = random.SystemRandom().sample(BLOCKS, len(BLOCKS))
    return sorted(shuffled, key=lambda base: base + 9 >= low and base <= high)


def _can_listen(port):
    """The probe only binds. A child that another thread is starting holds a copy of each socket until its exec,
    and a copy of a listening socket would keep the server from binding the port."""
    try:
        with socket.socket() as probe:
            probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            probe.bind(("127.0.0.1", port))
        return True
    except OSError:
        return False


class Ports:
    """Hands out each port once, and keeps it reserved until `release`. Thread-safe."""

    def __init__(self):
        self._lock = threading.RLock()
        self._claims = []
        self._unused = []

    def take_block(self):
        """Returns a multiple of ten. The nine ports that follow it are free and reserved."""
        for base in _candidate_blocks():
            claim = socket.socket(socket.AF_UNIX)
            try:
                claim.bind("\0raftkit-test-ports-%d" % base)
            except OSError:
                claim.close()
                continue
            if all(_can_listen(port) for port in range(base + 1, base + 10)):
                with self._lock:
                    self._claims.append(claim)
                return base
            claim.close()
        raise RuntimeError("all ports from %d to %d are reserved or in use" % (BLOCKS.start, BLOCKS.stop - 1))

    def take(self):
        """Returns one free port."""
        with self._lock:
            if not self._unused:
                base = self.take_block()
                self._unused = list(range(base + 1, base + 10))
            return self._unused.pop(0)

    def release(self):
        """Gives up all ports. The servers that used them, and their peers, must have exited."""
        with self._lock:
            for claim in self._claims:
                claim.close()
            self._claims, self._unused = [], []
