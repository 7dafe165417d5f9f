"""Opens the ledgers of 0.5 with the program that wrote them, compiled against the current library."""

import os
import re
import shutil
from pathlib import Path

from line_program import LineProgram
from servers import expected_contents, output_of, unpack
from support import DEADLINE, NotRun, folder, free_port, run, tests_of, wait_until


class Ledger(LineProgram):
    def __init__(self, kind, place, directory, number, peers, backup=""):
        super().__init__(place, os.environ["LEDGERS"], kind, directory, backup, number, "127.0.0.1:0", *peers)

    def rows(self):
        return dict(row.split("=") for row in self.ask("rows").split(";")[:-1])

    def check_contained(self):
        wait_until(lambda: self.ask("obstacle") == "diverged", "the node to report its divergence")
        assert self.ask("try") == "failed"


def addresses(count):
    return [f"127.0.0.1:{free_port()}" for _ in range(count)]


def errors_in(place):
    return Path(place, "errors.log").read_text(errors="replace")


def check_foreign_state_is_rejected(place, expected):
    shutil.copytree(place + "/1", place + "/mixed", ignore=shutil.ignore_patterns("state"))
    shutil.copytree(os.path.join(place, expected["foreign"]), place + "/mixed/state")
    mixed = Ledger(expected["kind"], place, "mixed", 1, addresses(1))
    mixed.process.stdin.close()
    assert mixed.process.wait(DEADLINE) != 0 and "foreign: " in errors_in(place)


def check_ledger(name):
    expected, place = expected_contents(name), unpack(name, folder())
    kind, peers = expected["kind"], addresses(len(expected["nodes"]))
    for directory in ["backup"] + ([] if kind == "rows" else expected["nodes"]):
        output_of("INSPECT", "verify", directory, cwd=place)
    if "foreign" in expected:
        check_foreign_state_is_rejected(place, expected)

    def open_and_compare(rows):
        nodes = [Ledger(kind, place, number, number, peers) for number in expected["nodes"]
                 if int(number) != expected.get("diverged")]
        for node in nodes:
            assert node.rows() == rows
            assert (node.ask("history"), node.ask("divergences")) == (expected["history"], "0")
        return nodes

    diverged = None
    if "diverged" in expected:  # This node starts alone, so only its directory can hold the verdict.
        diverged = Ledger(kind, place, expected["diverged"], expected["diverged"], peers)
        diverged.check_contained()
        assert diverged.ask("diverged") == expected["diverged at"]
    # The replay compares the digests of 0.5 in the log with those of the current version.
    nodes = open_and_compare(expected["rows"])
    assert {node.ask("stored") for node in nodes} == {expected["stored"]}
    if "crashed at" in expected:
        assert re.search(rf"entr\w+ {expected['crashed at']}\b", errors_in(place))

    nodes[0].ask("post later 1")
    applied = int(nodes[0].ask("applied"))
    for node in nodes:
        wait_until(lambda: int(node.ask("confirmed")) >= applied - 2, "a majority to confirm the digest")
        assert node.ask("snapshot") == "ok"
    for node in nodes:
        node.stop()
    open_and_compare(expected["rows"] | {"later": "1"})
    if diverged:
        diverged.check_contained()
    assert Ledger(kind, place, "restored", 1, addresses(1), backup="backup").rows() == expected["backup"]


def test_memory():
    """ledger 0.5: digests in the log, a node that has diverged, and a node that crashed in its replay"""
    check_ledger("0.5-ledger-memory")


def test_rows():
    """ledger 0.5: a log in the rows of byte_log::adapter"""
    check_ledger("0.5-ledger-rows")


def test_rocksdb():
    """ledger 0.5: RocksDB with a digest, a schema and an owner record"""
    if os.environ["LEDGERS_HAVE_ROCKSDB"] != "1":
        raise NotRun("RocksDB was not found (apt install librocksdb-dev)")
    check_ledger("0.5-ledger-rocksdb")


if __name__ == "__main__":
    run(tests_of(globals()), together=3)
