"""The guide examples/kvd/operating.md: its commands, run from top to bottom in one shell."""

import contextlib
import itertools
import os
import re
import shlex
import shutil
import signal
import subprocess
import sys

from support import HERE, KVD, SLOW, folder, free_port, run, spawn, tests_of

# Each section, and the voters after it.
SECTIONS = {"A cluster to practise on": "1 2 3", "Add a member": "1 2 3 4", "Remove a member": "1 2 3",
            "Replace a member": "1 2 3", "Upgrade": "1 2 3", "Disk full": "1 2 3", "Back up": "1 2 3",
            "Lost majority": "1 2 3", "Restore": "1 2 3"}

# Only time-outs and the size of files differ from what a reader gets.
BEFORE = r"""
set -e
kvd() { exec "$KVD" --election-ms %d-%d --segment-bytes 65536 "$@"; }
inspect() { "$KVD_INSPECT" "$@"; }
has_voters() { [ "$(ask $1 RAFT MEMBERS | grep -v learner | cut -d' ' -f1 | xargs)" = "$2" ]; }
has_value() { [ "$(printf 'READONLY\nGET done\n' | ask $1 | tail -1)" = "$2" ]; }
check() { for member in $1; do retry has_voters $member "$1"; retry has_value $member "$2"; done; }
""" % (300 * SLOW, 600 * SLOW)


def port_prefix():
    """With a node's id as its last digit it is a free port."""
    while True:
        first = free_port()
        if first % 10 == 1 and [free_port() for _ in range(3)][-1] == first + 3:
            return str(first // 10)


def script():
    with open(os.path.join(HERE, "../../examples/kvd/operating.md")) as guide:
        sections = {text.split("\n")[0]: "".join(re.findall("```sh\n(.*?)```", text, re.S))
                    for text in guide.read().split("\n## ")}
    assert [title for title in sections if sections[title]] == list(SECTIONS)
    ports = {"610": port_prefix(), "710": port_prefix()}
    lines, written, backed_up = [BEFORE], "", None
    for title, voters in SECTIONS.items():
        if title == "Back up":
            backed_up = written
        lines += ["echo '## %s'" % title, re.sub("[67]10", lambda found: ports[found[0]], sections[title]),
                  shlex.join(["check", voters, backed_up if title == "Restore" else written]),
                  "for member in %s; do retry healthy $member; done" % voters,
                  shlex.join(["retry", "ask", "1", "SET", "done", title]), shlex.join(["check", voters, title])]
        written = title
    return "\n".join(lines + ["stop 1; stop 2; stop 3"])


def test_guide():
    """after each section of the guide every member has the right voters and data, and the cluster takes writes"""
    place = folder()
    with open(os.path.join(place, "output"), "w+") as output:
        shell = spawn(["bash", "-c", script()], cwd=place, stdin=subprocess.DEVNULL, stdout=output, stderr=output,
                      env=dict(os.environ, KVD=os.path.abspath(KVD), no_proxy="127.0.0.1"), start_new_session=True)
        try:
            shell.wait(150 * SLOW)
        finally:
            if shell.returncode != 0:
                output.seek(0)
                print("".join(line for line, _ in itertools.groupby(output))[-3000:], flush=True)
                subprocess.run("tail -n 15 log?", shell=True, cwd=place)
                with contextlib.suppress(ProcessLookupError):
                    os.killpg(shell.pid, signal.SIGKILL)  # with the nodes that it started
    assert shell.returncode == 0


if __name__ == "__main__":
    if not shutil.which("redis-cli") or not shutil.which("curl"):
        print("raftkit: not run: redis-cli or curl was not found (apt install redis-tools curl)")
        sys.exit(77)
    run(tests_of(globals()))
