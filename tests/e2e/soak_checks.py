"""Gives the checks of the soak test known defects. It starts no cluster."""

import os
import subprocess
import sys
from pathlib import Path
from typing import Optional
from xml.etree import ElementTree

import fault_model
import soak
import soak_chart
from ledger import History
from soak_load import Reports
from soak_resources import RESOURCES, compare_levels, disk_usage, grpc_usage, process_usage
from support import folder, run, spawn, tests_of


def check_rejected(reason, check, *arguments):
    try:
        check(*arguments)
    except AssertionError as why:
        assert reason in str(why), why
    else:
        raise AssertionError(f"{arguments} was accepted")


def history_of(text):
    history = History(Path(folder(), "history"))
    history.path.write_text(text.replace(", ", "\n") + "\n")
    return history.update()


def check_state(rows, length_before=None):
    history = history_of(", ".join(f"{10 + position} append 1, {10 + position} done {position}"
                                   for position in range(1, 6)))
    history.check_rows(1, rows, "a member", length_before)


def test_wrong_states():
    """a lost, repeated, reordered or corrupt row is rejected"""
    check_state([11, 12, 13, 14, 15])
    for rows in [11, 12, 14, 15], [11, 12, 13, 14], [11, 12, 13, 15, 14]:
        check_rejected("lost or moved", check_state, rows)
    check_rejected("repeated", check_state, [11, 12, 13, 14, 15, 11])
    check_rejected("corrupt row", check_state, [11, 0, 13, 14, 15])


def test_wrong_backups():
    """a restored backup must be a prefix of the history, with every row that was acknowledged before it began"""
    check_state([11, 12, 13], 3)
    check_state([11, 12, 13, 14], 3)
    for rows in [], [11, 12], [11, 12, 13, 15], [11, 12, 13, 99]:
        check_rejected("lost or moved", check_state, rows, 3)


def test_failed_calls() -> None:
    """only a call with a short timeout may fail, and its row may exist only if the outcome was unknown"""
    history = history_of("4 append 1, 5 append 1, 4 unknown late, 5 not_done busy")
    soak.check_only_short_timeouts_expired(history.failures)
    history.check_rows(1, [4], "a member")
    check_rejected("rejected or never sent", history.check_rows, 1, [5], "a member")
    failures = history_of("7 append 1, 7 not_done busy").failures
    check_rejected("long timeout", soak.check_only_short_timeouts_expired, failures)


def reports_of(goodputs: list[int]) -> Reports:
    """Two clients each start 50 calls per second, and share the given goodputs."""
    reports = Reports(Path(folder(), "reports"))
    reports.path.write_text("".join(f"{second} 50 40:{count // 2}\n{second} 50 80:{count - count // 2}\n"
                                    for second, count in enumerate(goodputs)))
    return reports.update()


def test_recovery() -> None:
    """the goodput must reach 90% of the base rate within 30 seconds, and stay there for ten seconds"""
    def recovery_time(goodputs: list[int]) -> Optional[float]:
        return reports_of(goodputs).recovery_time(0, len(goodputs) + 1, 100)
    assert recovery_time([0] * 30 + [90] * 10) == 30
    assert recovery_time([100] * 9 + [0] + [100] * 10) == 10
    assert recovery_time([100] * 9) is None
    for goodputs in [0] * 31 + [100] * 20, [89] * 50, ([200] * 9 + [0]) * 5:
        check_rejected("has not recovered", recovery_time, goodputs)


def test_reports() -> None:
    """the reports of all clients are added up, and clients that fall behind their rate are noticed"""
    reports = reports_of([100, 100])
    assert [reports.latency_ms(*each) for each in [(0, 0.5), (0, 0.99), (2, 0.5)]] == [1.02, 1048.58, None]
    reports.check_rate(range(2), 100)
    check_rejected("instead of 110", reports.check_rate, range(2), 110)


def test_concurrent_calls():
    """concurrent calls may complete in any order, but not with stale, future or equal positions"""
    history_of("1 append 1, 2 append 1, 3 length 1, 2 done 2, 3 done 0, 1 done 1").check_rows(1, [1, 2], "a member")
    check_rejected("before it began", history_of, "1 append 1, 2 length 1, 2 done 1, 3 length 1, 3 done 0")
    check_rejected("before it began", history_of, "1 length 1, 1 done 1, 2 append 1, 2 done 1")
    check_rejected("lost or moved", history_of("1 append 1, 2 append 1, 1 done 1, 2 done 1").check_rows, 1, [2], "")


def samples_of_an_hour(resource, amount_at):
    return [{"seconds": second, "after_shrinking": second % 300 == 0, "tables": {"member 3": 0}, "grpc": {}}
            | {name: {"member 3": 10} for name in RESOURCES}
            | {resource: {"member 3": 10 + amount_at(second)}} for second in range(0, 3601, 10)]


def test_leaks():
    """a slow leak of each resource is rejected, whereas a warm-up, a sawtooth and a late spike are accepted"""
    def growing(resource, amount_at):
        return compare_levels(samples_of_an_hour(resource, amount_at), ["member 3"])[1]
    for resource, (_, tolerance) in RESOURCES.items():
        (line,) = growing(resource, lambda second: 3.5 * tolerance * second / 3600)
        assert line.startswith(RESOURCES[resource].title)
        assert not growing(resource, lambda second: min(second, 1200))
        assert not growing(resource, lambda second: second % 300)
        assert not growing(resource, lambda second: 200 * (second > 3400))
    check_rejected("too few samples", compare_levels, samples_of_an_hour("disk", float)[:20], ["member 3"])


def test_grpc_connections():
    """a gRPC connection that opens late is accepted, whereas more connections than the peers need are rejected"""
    def growing(connections):
        program = f"import socket; kept = [socket.socketpair() for _ in range({connections})]; print(); input()"
        child = spawn([sys.executable, "-uc", program], stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        child.stdout.readline()
        samples = samples_of_an_hour("descriptors", lambda second: 3 * connections * (second > 2400))
        usage = {"descriptors": grpc_usage(child.pid)["descriptors"]}
        for sample in samples:
            sample["grpc"] = {"member 3": usage} if sample["seconds"] > 2400 else {}
        return compare_levels(samples, ["member 3"])[1]
    assert not growing(8)
    assert len(growing(9)) == 1


LEAKING_PROGRAM = """
import os, sys, threading
input("started\\n")
kept = b"x" * (16 << 20), os.pipe(), threading.Thread(target=threading.Event().wait).start()
tables = [open(f"{sys.argv[1]}/{number}.sst", "w") for number in range(2)]
os.unlink(tables[0].name)
input("leaked\\n")
"""


def test_measurements():
    """the measurements show what a real process has leaked, and count a file with two hard links once"""
    child = spawn([sys.executable, "-uc", LEAKING_PROGRAM, folder()], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                  text=True)
    assert child.stdout.readline() == "started\n"
    before = process_usage(child.pid)
    print(file=child.stdin, flush=True)
    assert child.stdout.readline() == "leaked\n"
    growth = {name: amount - before[name] for name, amount in process_usage(child.pid).items()}
    assert growth["memory"] > 12 and (growth["descriptors"], growth["threads"]) == (3, 1), growth
    file = Path(folder(), "state", "table")
    file.parent.mkdir()
    file.write_bytes(os.urandom(1 << 20))
    os.link(file, file.with_name("link"))
    assert 1 <= disk_usage(file.parent.parent) < 2


def test_every_fault_is_run_and_drawn():
    """the soak test has a case for every row of the fault model that suits it, and the chart marks each one"""
    rows = {case.row for case in fault_model.CASES} - soak.ROWS_NOT_RUN
    assert {case.row for case in soak.CASES if case.applies_to("memory_node")} == rows
    events = [{"lane": soak.LANES[row], "start": 60, "end": 70} for row in rows]
    load = [{"seconds": second, "started": 9, "goodput": 8, "median": 1.5, "p99": None} for second in range(3600)]
    load[0]["p99"] = 20000
    chart = ElementTree.fromstring(soak_chart.draw([{"configuration": "a", "verdict": "passed", "events": events,
                                                     "samples": samples_of_an_hour("disk", float), "load": load}]))
    # A fault is marked in its lane, and behind the goodput and the latency.
    assert len(chart.findall(f".//{{*}}rect[@fill='{soak_chart.FAULT_COLOUR}']")) == 3 * len(rows)
    assert len(chart.findall(".//{*}polyline")) == 4 + len(RESOURCES)


if __name__ == "__main__":
    run(tests_of(globals()))
