"""Checks that the remote client's commands and queries are linearizable while leaders fail and connections break.

The members and the clients are in remote_texts.cpp. All of their connections pass through proxies."""

import json
import os
import subprocess
from types import SimpleNamespace
from typing import Any

from support import DEADLINE, case_seed, folder, free_port, run, spawn, tests_of, wait_until
from wires import Wires

PROGRAM = os.environ["REMOTE_TEXTS"]
MEMBERS, CLIENT = (1, 2, 3), 4


def address(port: int) -> str:
    return f"127.0.0.1:{port}"


class Service:
    """Three members under the load of three clients."""

    def __init__(self, mode: str) -> None:
        self.mode, self.folder, seed = mode, folder(), case_seed()
        self.peers, self.clients = (Wires([SimpleNamespace(id=each, peer=free_port()) for each in ids], seed)
                                    for ids in (MEMBERS, (*MEMBERS, CLIENT)))
        self.members = {member: self.start(member) for member in MEMBERS}
        self.history = self.folder + "/history.jsonl"
        addresses = ",".join(address(self.clients.ports[CLIENT, member]) for member in MEMBERS)
        with open(self.history, "w") as history:
            self.load = spawn([PROGRAM, "load", str(seed), addresses], stdin=subprocess.PIPE, stdout=history)

    def start(self, member: int) -> Any:
        peers = [self.peers.ports.get((member, other), self.peers.real[member]) for other in MEMBERS]
        ports = [self.clients.real[member], self.clients.ports[CLIENT, member], *peers]
        with open(f"{self.folder}/log-{member}", "a") as log:
            return spawn([PROGRAM, self.mode, f"{self.folder}/data-{member}", str(member), *map(address, ports)],
                         stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, text=True)

    def leader(self) -> int:
        def leading_term(member: int) -> int:
            print(file=self.members[member].stdin, flush=True)
            return int(self.members[member].stdout.readline())
        return max(wait_until(lambda: [(term, each) for each in MEMBERS if (term := leading_term(each))],
                              "a leader"))[1]

    def wait_for(self, text: str, count: int) -> None:
        """Waits until the history has `count` more occurrences of `text`."""
        start = os.path.getsize(self.history)

        def is_reached() -> bool:
            assert self.load.poll() is None, "the clients have crashed"
            with open(self.history) as history:
                history.seek(start)
                return history.read().count(text) >= count
        wait_until(is_reached, f"{count} times {text}")

    def wait_for_commands(self) -> None:
        self.wait_for('"got":":', 30)

    def kill_leader(self) -> None:
        leader = self.leader()
        self.members[leader].kill()
        self.members[leader].wait()
        self.wait_for_commands()
        self.members[leader] = self.start(leader)

    def lose_replies(self) -> None:
        dropped = self.clients.counts().get("dropped", 0)
        self.clients.rule("*", CLIENT, "drop")
        wait_until(lambda: self.clients.counts().get("dropped", 0) > dropped + 200, "lost replies")

    def reset_connections(self) -> None:
        resets = self.clients.counts().get("resets", 0)
        self.clients.rule(CLIENT, "*", "reset", 10, 100)
        self.clients.rule("*", CLIENT, "delay", 5, 10)
        wait_until(lambda: self.clients.counts().get("resets", 0) > resets + 15, "reset connections")

    def isolate_leader(self) -> None:
        """Cuts the leader off from its peers. The clients can still reach it, and its state becomes stale."""
        leader = self.leader()
        self.peers.cut([(leader, "*"), ("*", leader)], "drop")
        wait_until(lambda: self.leader() != leader, "another leader")
        self.wait_for_commands()

    def silence_leader(self) -> None:
        """Stalls all of the leader's connections without closing them. Their requests arrive late."""
        leader = self.leader()
        for wires in (self.peers, self.clients):
            wires.cut([(leader, "*"), ("*", leader)], "stall")
        self.wait_for_commands()


def failures_under_faults(mode: str) -> list[dict[str, Any]]:
    """Checks the history of a run, and returns the calls that failed although they had a long timeout."""
    service = Service(mode)
    service.wait_for_commands()
    for fault in [service.kill_leader, service.lose_replies, service.reset_connections] * 2 + [
            service.isolate_leader, service.silence_leader]:
        fault()
        service.peers.heal()
        service.clients.heal()
        service.wait_for_commands()
    service.load.stdin.close()
    assert service.load.wait(DEADLINE) == 0
    assert all(member.poll() is None for member in service.members.values())

    verdict = subprocess.run([os.environ["KVD_JUDGE"], service.history], capture_output=True, text=True)
    assert verdict.returncode == 0, verdict.stdout + verdict.stderr
    print(mode, verdict.stdout, end="")
    calls: dict[tuple[int, int], dict[str, Any]] = {}
    with open(service.history) as history:
        for event in map(json.loads, history):
            calls.setdefault((event["c"], event["n"]), {}).update(event)
    return [call for call in calls.values() if call["timeout"] > 1e9 and "got" not in call]


def test_with_exactly_once() -> None:
    """with exactly_once, the history is linearizable, and a call fails only at its timeout"""
    failures = failures_under_faults("once")
    assert not failures, failures[:5]


def test_without_exactly_once() -> None:
    """without exactly_once, the history is linearizable, and only commands in doubt fail before their timeout"""
    failures = failures_under_faults("plain")
    assert failures, "no fault interrupted a command"
    for call in failures:
        assert call["call"][0] == "APPEND" and "unknown" in call, call


run(tests_of(globals()), together=2)
