"""Gives the checks of the soak test known defects. It starts no cluster."""

import os
import subprocess
import sys
from pathlib import Path
from xml.etree import ElementTree

import fault_model
import soak
import soak_chart
from ledger import History, Listing, hash_of
from soak_resources import RESOURCES, compare_levels, disk_usage, process_usage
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


def check_state(expired, rows, length_before=None):
    history = history_of(", ".join(f"{10 + position} append 1, {10 + position} done {position}"
                                   for position in range(1, 6)))
    history.check_listing(1, Listing({1}, len(expired), hash_of(expired), rows), "a member", length_before)


def test_wrong_states():
    """a lost, repeated, reordered or corrupt row is rejected, even after it has expired"""
    check_state([11, 12], [13, 14, 15])
    check_state([11, 12, 13, 14, 15], [])
    for expired in [11, 13], [11, 11], [12, 11], [11, 0]:
        check_rejected("expired the wrong rows", check_state, expired, [13, 14, 15])
    for rows in [14, 15], [13, 14], [13, 15, 14]:
        check_rejected("lost or moved", check_state, [11, 12], rows)
    check_rejected("repeated", check_state, [11, 12], [13, 14, 15, 11])


def test_wrong_backups():
    """a restored backup must be a prefix of the history, with every row that was acknowledged before it began"""
    check_state([11], [12, 13], 3)
    check_state([11], [12, 13, 14], 3)
    for expired, rows in ([], []), ([11], [12]), ([11], [12, 13, 15]), ([11], [12, 13, 99]):
        check_rejected("lost or moved", check_state, expired, rows, 3)
    check_rejected("corrupt row", check_state, [11], [0, 13], 3)


def test_concurrent_calls():
    """concurrent calls may complete in any order, but not with stale, future or equal positions"""
    history_of("1 append 1, 2 append 1, 3 length 1, 2 done 2, 3 done 0, 1 done 1").check_rows(1, [1, 2], "a member")
    check_rejected("before it began", history_of, "1 append 1, 2 length 1, 2 done 1, 3 length 1, 3 done 0")
    check_rejected("before it began", history_of, "1 length 1, 1 done 1, 2 append 1, 2 done 1")
    check_rejected("lost or moved", history_of("1 append 1, 2 append 1, 1 done 1, 2 done 1").check_rows, 1, [2], "")


def samples_of_an_hour(resource, amount_at):
    return [{"seconds": second, "calls": 20 * second} | {name: {"member 3": 10} for name in RESOURCES}
            | {resource: {"member 3": 10 + amount_at(second)}} for second in range(0, 3601, 10)]


def test_leaks():
    """a slow leak of each resource is rejected, whereas a warm-up, a sawtooth and a late spike are accepted"""
    def growing(resource, amount_at):
        return compare_levels(samples_of_an_hour(resource, amount_at), ["member 3"])[1]
    for resource, per_hour in {"memory": 7, "heap": 4, "descriptors": 7, "threads": 4, "disk": 2}.items():
        (line,) = growing(resource, lambda second: per_hour * second / 3600)
        assert line.startswith(RESOURCES[resource].title)
        assert not growing(resource, lambda second: min(second, 1200))
        assert not growing(resource, lambda second: second % 300)
        assert not growing(resource, lambda second: 200 * (second > 3400))
    check_rejected("too few samples", compare_levels, samples_of_an_hour("disk", float), ["client"])


LEAKING_PROGRAM = """
import os, threading
input("started\\n")
kept = b"x" * (16 << 20), os.pipe(), threading.Thread(target=threading.Event().wait).start()
input("leaked\\n")
"""


def test_measurements():
    """the measurements show what a real process has leaked, and count a file with two hard links once"""
    child = spawn([sys.executable, "-uc", LEAKING_PROGRAM], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
    assert child.stdout.readline() == "started\n"
    before = process_usage(child.pid)
    print(file=child.stdin, flush=True)
    assert child.stdout.readline() == "leaked\n"
    growth = {name: amount - before[name] for name, amount in process_usage(child.pid).items()}
    assert growth["memory"] > 12 and (growth["descriptors"], growth["threads"]) == (2, 1), growth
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
    chart = ElementTree.fromstring(soak_chart.draw([
        {"configuration": "a", "verdict": "passed", "samples": samples_of_an_hour("disk", float), "events": events}]))
    assert len(chart.findall(".//{*}rect[@fill='#d55e00']")) == len(rows)
    assert len(chart.findall(".//{*}polyline")) == 1 + len(RESOURCES)


if __name__ == "__main__":
    run(tests_of(globals()))
