"""Runs the shell commands of the manual's operations pages and of its kvd page, each page in one shell.

"Free a full disk" runs against a node whose files cannot grow (faults.cpp). "Upgrade" restarts the same binary one node
at a time, which tests only the commands; upgrade.py runs two versions in one cluster."""

import os
import re
import shlex
import shutil
import subprocess
import sys

import transient
from support import (DEADLINE, FAULTS, HERE, KVD, KVLOAD, SHORT, SLOW, TIMED, Error, folder, is_accepted, port_block,
                     run, spawn, tests_of)

PAGES = os.path.join(HERE, "../../include/raftkit/docs/operations")

# The title of each section that has commands, and the voters after those commands.
RUNBOOK = {"Set up a practice cluster": "1 2 3", "Check a node's health": "1 2 3",
           "Add a member": "1 2 3 4", "Remove a member": "1 2 3",
           "Replace a member": "1 2 3", "Upgrade": "1 2 3", "Free a full disk": "1 2 3", "Back up": "1 2 3",
           "Recover from a lost quorum": "1 2 3", "Restore a backup": "1 2 3"}
# These steps use the runbook's practice cluster, but are on the page upgrading.md.
UPGRADING = ["Back up", "Restore a backup", "Upgrade"]
GROWING = {"Start one node": "1", "Grow to three nodes": "1 2 3", "Grow to five nodes": "1 2 3 4 5",
           "Restart a crashed node": "1 2 3 4 5", "Restart a wiped node": "1 2 3 4 5",
           "Replace a lost host": "1 2 3 4 6", "Keep a standby learner": "1 2 3 6 7"}

ERROR_REPLY = re.compile(r"^(?:ERR|CLUSTERDOWN|TRYAGAIN|UNKNOWN|OOM|NOAUTH|NOPERM|NEVER|FORGOTTEN) .*", re.M)
MEMBERSHIP = (*transient.PROMOTION, *transient.REPLACEMENT, *transient.LEVEL, *transient.NOT_MEMBER,
              "is a member already", "needs feature level 2")

# Only time-outs and the size of files differ from what a reader gets.
BEFORE = r"""
set -e
RAFTCTL_FAILURES=$PWD/raftctl-failures; : > "$RAFTCTL_FAILURES"
kvd() {  # as start() calls it: $4 is the id. A directory that was moved to the larger disk is a link.
    [[ $1 != --new-* ]] || { "$KVD" "$@"; return; }
    [ -L data$4 ] || export LD_PRELOAD=$KVD_FAULTS_LIBRARY KVD_FAULTS=$PWD/full$4
    exec "$KVD" --election-ms $ELECTION --request-ms 30000 --segment-bytes 65536 --replace-after %d "$@"
}
raftctl() { "$RAFTCTL" "$@" || { local code=$?; echo $code >> "$RAFTCTL_FAILURES"; return $code; }; }
logged() { while read -r line; do echo "$line" >&2; echo "$line"; done; }  # Copies a pipe's data to the log.
inspect() { "$KVD_INSPECT" "$@"; }
kvload() { "$KVLOAD" "$@"; }
has_voters() { [ "$(cli $1 RAFT MEMBERS | grep -v learner | cut -d' ' -f1 | xargs)" = "$2" ]; }
has_value() { [ "$(printf 'READONLY\nGET done\n' | cli $1 | logged | tail -1)" = "$2" ]; }
check() { for member in $1; do retry has_voters $member "$1"; retry has_value $member "$2"; done; }
""" % (3 * SLOW)

# The pages that use raftctl apply to any application, so only the test's checks use kvd's clients.
CLIENTS = r"""
cli() { redis-cli -c -e -p 610$1 "${@:2}"; }
healthy() { curl -s 127.0.0.1:610$1/overview.json | grep -q '"state":"ok"'; }
"""

# Node 2 leads when its disk fills up, and hands over, as the guide says.
FILL = r"""
leads() { [ "$(cli 1 RAFT LEADER)" = $1 ]; }
has_handed_over() { leads 1 || leads 3; }
is_refused() { cli 2 SET filler $(printf %020000d 0) 2>&1 | logged | grep -q 'ERR no space for the log'; }
finds_no_room() { "$@" 2>&1 | grep -E '^raftctl: .*space'; }
leads 2 || retry cli 1 RAFT TRANSFER 2
retry leads 2
echo 'extend 28' > full2
retry is_refused
retry has_handed_over
retry cli 1 GET greeting
"""


def on_a_full_disk(commands):
    """There is no room for the snapshot either, so the guide's second remedy has to help."""
    save = "raftctl -e data2 snapshot"
    assert save in commands
    return FILL + commands.replace(save, "finds_no_room " + save) + "retry leads 2; rm full2"


def port_prefix():
    """With a node's id as its last digit it is a free port."""
    return str(port_block() // 10)


def sections_of(page, titles):
    with open(os.path.join(PAGES, page)) as guide:
        block = re.compile("(?<!application_bugs.py -->\n)```sh\n(.*?)```", re.S)
        sections = {text.split("\n")[0]: "".join(block.findall(text))
                    for text in guide.read().split("\n## ")}
    assert [title for title in sections if sections[title]] == list(titles)
    return sections


def runbook_sections():
    own = sections_of("runbook.md", [title for title in RUNBOOK if title not in UPGRADING])
    return own | {title: text for title, text in sections_of("upgrading.md", UPGRADING).items() if text}


def script(sections, voters_after):
    ports = {"610": port_prefix(), "710": port_prefix()}
    lines, written, backed_up = [BEFORE, CLIENTS.replace("610", ports["610"])], "", None
    for title, voters in voters_after.items():
        if title == "Back up":
            backed_up = written
        lines += ['echo "## %s"' % title, re.sub("[67]10", lambda found: ports[found[0]], sections[title]),
                  shlex.join(["check", voters, backed_up if title == "Restore a backup" else written]),
                  "for member in %s; do retry healthy $member; done" % voters,
                  shlex.join(["retry", "cli", "1", "SET", "done", title]), shlex.join(["check", voters, title])]
        written = title
    return "\n".join(lines + ["for member in %s; do stop $member; done" % voters])


def follow(commands, election=TIMED, allowed=()):
    """The pages repeat a command after any error, so this function checks afterwards which errors occurred."""
    # The guides' `retry` polls less often here, and for as long as any other wait.
    commands, count = re.subn(r'\{1\.\.\d+\}(; do "\$@" && return; sleep) 0\.1', r"{1..%d}\1 0.25" % (4 * DEADLINE),
                              commands)
    assert count == commands.count("retry() {")
    place = folder()
    with open(os.path.join(place, "shell.log"), "w") as output:
        shell = spawn(["bash", "-c", commands], cwd=place, stdin=subprocess.DEVNULL, stdout=output, stderr=output,
                      env=dict(os.environ, KVD=os.path.abspath(KVD), KVLOAD=os.path.abspath(KVLOAD), ELECTION=election,
                               KVD_FAULTS_LIBRARY=FAULTS and os.path.abspath(FAULTS), no_proxy="127.0.0.1"),
                      start_new_session=True)
    assert shell.wait(4 * DEADLINE) == 0
    with open(output.name, errors="replace") as log:
        for error in ERROR_REPLY.findall(log.read()):
            is_accepted(Error(error), transient.IDEMPOTENT + transient.STOPPING + allowed)
    # The pages repeat only raftctl's queries, while a node is not ready (1), not running (3) or without a leader (4).
    # `grep -q` can close its pipe early (141).
    with open(os.path.join(place, "raftctl-failures")) as failures:
        codes = set(failures.read().split())
    assert codes <= {"1", "3", "4", "141"}, "raftctl exited with %s" % sorted(codes)


def test_guide():
    """after each section of the runbook every member has the right voters and data, and the cluster takes writes"""
    sections = runbook_sections()
    if FAULTS:
        sections["Free a full disk"] = on_a_full_disk(sections["Free a full disk"])
    else:
        print("this build has no fault injection library, so 'Free a full disk' runs on a disk with free space")
    follow(script(sections, RUNBOOK),
           allowed=(*MEMBERSHIP, *transient.TRANSFER, "is already the leader", "ERR no space ", "has no space left"))


def test_one_to_five():
    """a cluster grows from one node to five, and recovers from a crash, a wiped disk and lost hosts"""
    # The autopilot waits for many election timeouts at each step.
    follow(script(sections_of("growing-a-cluster.md", GROWING), GROWING), "%d-%d" % (300 * SLOW, 600 * SLOW),
           MEMBERSHIP)


def test_group_page():
    """one group is recovered and grows again, and all groups keep their data"""
    ports = {"610": port_prefix(), "710": port_prefix()}
    steps = ["echo 'groups = 3' > kvd.conf", CLIENTS, runbook_sections()["Set up a practice cluster"],
             """has() { [ "$(printf 'READONLY\\nGET %s\\n' $2 | cli $1 | logged | tail -1)" = kept ]; }""",
             "for key in a b c; do retry cli 1 SET $key kept; retry has 1 $key; done",  # One key in each group.
             *sections_of("recovering-a-group.md", ["Recover the group", "Grow the group again"]).values(),
             "retry raftctl status; for key in a b c; do retry has 3 $key; done; stop 1; stop 2; stop 3"]
    follow(BEFORE + re.sub("[67]10", lambda found: ports[found[0]], "\n".join(steps)), SHORT, MEMBERSHIP)


def test_protecting():
    """the secured cluster keeps its data through every change of certificates and of --tls-cluster"""
    if "built without OpenSSL" in subprocess.run(
            [KVD, "--id", "1", "--cluster", "1=127.0.0.1:1", "--client", "127.0.0.1:2", "--data", folder(),
             "--tls-port", "2"], capture_output=True, text=True).stderr:
        return print("raftkit: not run: kvd was built without OpenSSL (apt install libssl-dev)")
    ports = {"610": port_prefix(), "710": port_prefix()}
    titles = ["Start a secured cluster", "Renew certificates", "Add users", "Enable TLS in a running cluster",
              "Use a shared secret"]
    lines = [BEFORE, "PATH+=:" + shlex.quote(os.path.join(HERE, "../../examples"))]
    for title, commands in sections_of("securing-servers.md", titles).items():
        if commands:
            lines += ["echo '## %s'" % title, re.sub("[67]10", lambda found: ports[found[0]], commands),
                      'check "1 2 3" "%s"' % (titles[titles.index(title) - 1] if title != titles[0] else ""),
                      shlex.join(["retry", "cli", "1", "SET", "done", title])]
    follow("\n".join(lines + ["stop 1; stop 2; stop 3"]))


def test_kvd_page():
    """the commands of the kvd page start a cluster, and kvload finds every acknowledged write"""
    ports = {"610": port_prefix(), "710": port_prefix()}
    commands = "".join(sections_of("../servers/kvd.md", ["Starting a cluster", "kvload"]).values())
    commands = re.sub("[67]10", lambda found: ports[found[0]], commands.replace("--seconds 10", "--keys 200"))
    follow(BEFORE + commands + "kill $(jobs -p); wait")


def test_sharding_page():
    """the commands of the sharding page start a cluster, add a node, restore a backup, and recover a lost quorum"""
    ports = {"610": port_prefix(), "710": port_prefix()}
    sections = sections_of("../servers/kvd-sharding.md", ["Starting a cluster", "Adding a node", "Backup and restore",
                                                          "Recovering from a lost quorum"])
    start, add, restore, recover = (re.sub("[67]10", lambda found: ports[found[0]], text)
                                    for text in sections.values() if text)
    # A read fails while its group has no leader. The first read that succeeds must return the value.
    check = """
        until value=$(redis-cli -c -e -p %s1 GET greeting); do sleep 0.25; done
        [ "$value" = hello ]
        """ % ports["610"]
    follow(BEFORE + start + add + check + restore + check + "rm -r data4\n" + add + recover + check +
           "kill $(jobs -p); wait", SHORT, MEMBERSHIP)


if __name__ == "__main__":
    if not shutil.which("redis-cli") or not shutil.which("curl"):
        print("raftkit: not run: redis-cli or curl was not found (apt install redis-tools curl)")
        sys.exit(77)
    run(tests_of(globals()), together=4)
