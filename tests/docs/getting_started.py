"""Follows getting-started.md in an empty directory: builds its program, kills the leader and restarts the cluster.
Only the port numbers differ from the page."""

import contextlib
import os
import pathlib
import re
import signal
import subprocess
import sys
import tempfile
import time

sys.dont_write_bytecode = True
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "e2e"))
from pages import MANUAL, ROOT, blocks_of  # noqa: E402
from ports import Ports  # noqa: E402

PORTS = Ports()


def with_free_ports(program):
    return re.sub(r"(?<=127\.0\.0\.1:)\d+", lambda _: str(PORTS.take()), program)


def follow(work, start, shell):
    def type_in(line):
        print(line, file=shell.stdin, flush=True)

    def taken():
        return re.findall(r"^node (\d) took ticket (\d+)\n", (work / "said").read_text(), re.M)

    def wait_for(what, holds):
        deadline = time.monotonic() + 120
        while not holds():
            if time.monotonic() > deadline:
                sys.exit(f"no {what} within two minutes; the nodes took {taken()}")
            time.sleep(0.05)

    type_in(start)
    wait_for("ticket", taken)
    leader = taken()[-1][0]
    type_in(f"kill -9 %{leader}")
    wait_for("ticket of another node", lambda: taken()[-1][0] != leader)
    type_in("kill $(jobs -p); wait; touch stopped")
    wait_for("end of the nodes", (work / "stopped").exists)
    before = len(taken())
    type_in(start)
    wait_for("ticket after the restart", lambda: len(taken()) > before)
    numbers = [int(number) for _, number in taken()]
    if numbers != sorted(set(numbers)):
        sys.exit(f"the tickets don't rise: {taken()}")


def main():
    blocks = blocks_of(MANUAL / "start/getting-started.md")
    program, commands = (next(block.code for block in blocks if block.language == kind) for kind in ("cpp", "sh"))
    build, start = commands.splitlines()
    with tempfile.TemporaryDirectory() as name, open(f"{name}/said", "a") as said:
        work = pathlib.Path(name)
        (work / "raftkit").symlink_to(ROOT)
        (work / "tickets.cpp").write_text(with_free_ports(program))
        subprocess.run(build, shell=True, cwd=work, check=True)
        with subprocess.Popen("bash", cwd=work, stdin=subprocess.PIPE, stdout=said, text=True,
                              start_new_session=True) as shell:
            try:
                follow(work, start, shell)
                shell.communicate("kill $(jobs -p); wait\n", timeout=120)
            finally:
                with contextlib.suppress(ProcessLookupError):
                    os.killpg(shell.pid, signal.SIGKILL)


if __name__ == "__main__":
    main()
