"""Opens the job queues of 0.4 and 0.5 with the program that wrote them, compiled against the current library."""

import os
import shutil

from line_program import LineProgram
from servers import expected_contents, is_expected_value, output_of, unpack
from support import NotRun, folder, free_port, run, tests_of, wait_until

CLOCK_ADVANCE_MAX_NS = 600 * 10**9


class Queue(LineProgram):
    def __init__(self, kind, place, directory, backup=""):
        super().__init__(place, os.environ["QUEUES"], kind, directory, backup, 1, "", f"127.0.0.1:{free_port()}")

    def rows(self):
        return dict(row.split("=") for row in self.ask("rows").split(";")[:-1])

    def compare_rows(self, expected):
        found = self.rows()
        assert found.keys() == expected.keys(), found.keys() ^ expected.keys()
        for name, value in found.items():
            assert is_expected_value(value.encode("latin-1"), expected[name]), (name, value)


def open_and_compare(place, directory, expected):
    queue = Queue(expected["kind"], place, directory)
    # The replicated clock stands still while the node is down, so no request id has expired.
    assert 0 <= int(queue.ask("clock")) - expected["clock"] < CLOCK_ADVANCE_MAX_NS
    wait_until(lambda: "held " + expected["pending"] not in queue.rows(), "the pending timer")
    for request, reply in expected["once"].items():
        assert queue.ask(request) == reply, request
    assert queue.ask("history") == expected["history"]
    queue.compare_rows(expected["rows"])
    return queue


def check_queue(name):
    expected, place = expected_contents(name), unpack(name, folder())
    for directory in ("1", "backup"):
        output_of("INSPECT", "verify", directory, cwd=place)
    if expected["kind"] != "deltas":
        # A node without its state directory rebuilds the state from its snapshot and its log.
        shutil.copytree(place + "/1", place + "/lost", ignore=shutil.ignore_patterns("state"))
        open_and_compare(place, "lost", expected).stop()

    queue = open_and_compare(place, "1", expected)
    number = queue.ask("push later")
    expected["rows"].update({"pushed": number, "ready " + number: "later"})
    assert queue.ask("snapshot") == "ok"
    queue.stop()
    open_and_compare(place, "1", expected).stop()

    restored = Queue(expected["kind"], place, "restored", backup="backup")
    restored.compare_rows(expected["backup"])
    restored.stop()


def test_deltas():
    """queue 0.4 and 0.5: deltas of copy-on-write containers, and their backup"""
    check_queue("0.4-queue-deltas")
    check_queue("0.5-queue-deltas")


def test_files():
    """queue 0.4 and 0.5: a transactional state machine with directory snapshots, and its backup"""
    check_queue("0.4-queue-files")
    check_queue("0.5-queue-files")


def test_rocksdb():
    """queue 0.4 and 0.5: a state machine in RocksDB, and its backup"""
    if os.environ["QUEUES_HAVE_ROCKSDB"] != "1":
        raise NotRun("RocksDB was not found (apt install librocksdb-dev)")
    check_queue("0.4-queue-rocksdb")
    check_queue("0.5-queue-rocksdb")


if __name__ == "__main__":
    run(tests_of(globals()), together=3)
