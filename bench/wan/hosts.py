"""Emulated hosts, which are unnamed network namespaces that link_emulator connects.

The namespaces have no route to the real network, and they disappear with this process and its children."""

import contextlib
import ctypes
import fcntl
import os
import shutil
import socket
import struct
import subprocess
import threading
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

CLONE_NEWNET = 0x40000000
TUNSETIFF, TUNSETOFFLOAD = 0x400454CA, 0x400454D0
IFF_TUN, IFF_NO_PI, IFF_VNET_HDR = 0x0001, 0x1000, 0x4000
TUN_F_CSUM, TUN_F_TSO4 = 0x01, 0x02
TUN_DEVICE = "/dev/net/tun"
SUBNET = "192.0.2"  # This range is reserved for documentation.
BYTES_PER_MBIT = 125_000

LIBC = ctypes.CDLL(None, use_errno=True)


class BenchmarkError(Exception):
    """Means that a measurement cannot be completed."""


def address_of(host: int) -> str:
    return f"{SUBNET}.{host}"


def open_current_namespace() -> int:
    return os.open("/proc/thread-self/ns/net", os.O_RDONLY)


def check_libc(status: int) -> None:
    if status != 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))


@contextlib.contextmanager
def entered_namespace(descriptor: int | None) -> Iterator[None]:
    """Moves the calling thread into a network namespace, or into a new one if `descriptor` is None."""
    previous = open_current_namespace()
    try:
        check_libc(LIBC.unshare(CLONE_NEWNET) if descriptor is None else LIBC.setns(descriptor, CLONE_NEWNET))
        try:
            yield
        finally:
            check_libc(LIBC.setns(previous, CLONE_NEWNET))
    finally:
        os.close(previous)


def unavailable_reason() -> str | None:
    """Returns why this process cannot create emulated hosts, or None if it can."""
    try:
        with entered_namespace(None):
            pass
    except OSError as error:
        return (f"cannot create a network namespace ({error.strerror}); run as root, and give a container the "
                "capabilities SYS_ADMIN and NET_ADMIN")
    try:
        with entered_namespace(None):
            os.close(create_tun(large_packets=False))
    except OSError as error:
        return (f"cannot create a device with {TUN_DEVICE} ({error.strerror}); run `modprobe tun`, and give a "
                "container that device and the capability NET_ADMIN")
    return None if shutil.which("ip") else "the ip command is not installed; apt install iproute2"


def create_tun(large_packets: bool) -> int:
    tun = os.open(TUN_DEVICE, os.O_RDWR | os.O_NONBLOCK)
    fcntl.ioctl(tun, TUNSETIFF, struct.pack("16sH22x", b"wan", IFF_TUN | IFF_NO_PI | IFF_VNET_HDR))
    fcntl.ioctl(tun, TUNSETOFFLOAD, TUN_F_CSUM | (TUN_F_TSO4 if large_packets else 0))
    return tun


def configure_current_namespace(host: int) -> None:
    commands = ["link set lo up", "link set wan up txqueuelen 20000", f"addr add {address_of(host)}/32 dev wan",
                f"route add {SUBNET}.0/24 dev wan congctl cubic"]
    subprocess.run(["ip", "-batch", "-"], input="\n".join(commands) + "\n", text=True, check=True)
    # Otherwise a new connection would inherit the congestion state of the previous round. Containers may mount
    # /proc/sys read-only, which costs only that independence.
    with contextlib.suppress(OSError):
        Path("/proc/sys/net/ipv4/tcp_no_metrics_save").write_text("1")


def stop_process(process: "subprocess.Popen[bytes]") -> None:
    process.kill()
    process.wait()


class Network:
    """Holds hosts that are numbered from 1. Each direction between two hosts is a separate link."""

    def __init__(self, cleanup: contextlib.ExitStack, tools: Path, hosts: int, rtt_ms: float, mbit: float) -> None:
        """Creates the hosts. Closing `cleanup` kills their processes and deletes the hosts."""
        self.tools = tools
        self._cleanup = cleanup
        self._namespaces: dict[int, int] = {}
        tuns = []
        for host in range(1, hosts + 1):
            with entered_namespace(None):
                self._namespaces[host] = open_current_namespace()
                cleanup.callback(os.close, self._namespaces[host])
                # Packets of 64 KiB save CPU time, but one of them would occupy a slow link for many milliseconds.
                tuns.append(create_tun(large_packets=mbit >= 1000))
                cleanup.callback(os.close, tuns[-1])
                configure_current_namespace(host)
        self._emulator = self.start(1, [tools / "link_emulator", *tuns], stdin=subprocess.PIPE, pass_fds=tuns)
        self.set_links(rtt_ms, mbit)

    def set_links(self, rtt_ms: float, mbit: float) -> None:
        """Sets the round-trip time and the bandwidth of all links. A bandwidth of 0 is unlimited."""
        assert self._emulator.stdin
        setting = f"{int(rtt_ms * 1e6 / 2)} {int(mbit * BYTES_PER_MBIT)}"
        for source in self._namespaces:
            for target in self._namespaces:
                self._emulator.stdin.write(f"{source} {target} {setting}\n".encode())

    def start(self, host: int, command: list[object], **options: Any) -> "subprocess.Popen[bytes]":
        with entered_namespace(self._namespaces[host]):
            process = subprocess.Popen([str(word) for word in command], bufsize=0, **options)
        self._cleanup.callback(stop_process, process)
        return process

    def connect(self, host: int, address: tuple[str, int], timeout: float) -> socket.socket:
        with entered_namespace(self._namespaces[host]):
            return socket.create_connection(address, timeout)

    def measure_tcp(self, source: int, target: int, warm_up: float, seconds: float) -> float:
        """Returns the bytes per second that one plain TCP connection carries after `warm_up` seconds."""
        with entered_namespace(self._namespaces[target]):
            listener = socket.create_server((address_of(target), 0))
        with listener, self.connect(source, listener.getsockname(), 10) as sender, listener.accept()[0] as receiver:
            receiver.settimeout(10)
            # Closing the sender must discard its buffered data, which would otherwise occupy the link.
            sender.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            thread = threading.Thread(target=send_until_shutdown, args=(sender,), daemon=True)
            thread.start()
            receive_for(receiver, warm_up)
            rate = receive_for(receiver, seconds)
            sender.shutdown(socket.SHUT_RDWR)
            thread.join()
        return rate


def send_until_shutdown(sender: socket.socket) -> None:
    block = bytes(1 << 20)
    with contextlib.suppress(OSError):
        while True:
            sender.sendall(block)


def receive_for(receiver: socket.socket, seconds: float) -> float:
    """Receives for at least `seconds`, and returns the rate in bytes per second."""
    buffer = bytearray(1 << 20)
    start, received = time.monotonic(), 0
    while time.monotonic() - start < seconds:
        received += receiver.recv_into(buffer)
    return received / (time.monotonic() - start)
