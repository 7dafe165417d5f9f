"""Kills members whose state is in RocksDB at each step of a checkpoint, a transfer and an adoption.

  rocksdb_crashes.py MEMBER KILL_POINTS [TEST...]

No test depends on the timing of an election. The environment variable RAFTCTL names raftctl."""

import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time
import unittest
from pathlib import Path

from ports import Ports

PROGRAM, KILL_POINTS = sys.argv[1:3]
PORTS = Ports()


class Killed(Exception):
    """The member has reached its kill point, which the message names."""


class Member:
    def __init__(self, directory, number, *mode):
        self.directory, self.address = directory, f"127.0.0.1:{PORTS.take()}"
        self.command = [PROGRAM, directory, str(number), self.address, *mode]
        self.process = None

    def start(self, **kill_point):
        """Restarts the member, and returns the jobs that RocksDB held before the node was opened."""
        self.kill()
        self.process = subprocess.Popen(self.command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0,
                                        env={**os.environ, "LD_PRELOAD": KILL_POINTS, **kill_point})
        line = self.read()
        if line.startswith("cannot open"):
            raise RuntimeError(line)
        return line.split()

    def kill(self):
        if self.process:
            with self.process:
                self.process.kill()

    def read(self):
        line = self.process.stdout.readline().decode()
        assert line, f"{self.directory} exited with status {self.process.wait()}"
        if line.startswith("killed before"):
            assert self.process.wait() == -signal.SIGKILL
            raise Killed(line.strip())
        return line.strip()

    def request(self, line):
        try:
            self.process.stdin.write(f"{line}\n".encode())
        except BrokenPipeError:
            pass  # The output says why the member has exited.
        return self.read()

    def wait_for(self, jobs):
        deadline = time.monotonic() + 120
        while (found := self.request("list").split()) != jobs:
            assert time.monotonic() < deadline, f"{self.directory} has {found} instead of {jobs}"
            time.sleep(0.02)


class Crashes(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.jobs = []
        self.leader = self.member("leader", 1)
        self.leader.start()
        self.push()

    def member(self, name, number, *mode):
        member = Member(self.root / name, number, *mode)
        self.addCleanup(member.kill)
        return member

    def push(self):
        self.jobs.append(str(len(self.jobs)))
        self.leader.request(f"push {self.jobs[-1]}")

    def check_retries(self):
        """Repeats the oldest and the newest request, which must not add jobs."""
        for job in self.jobs[0], self.jobs[-1]:
            self.leader.request(f"push {job}")
        self.assertEqual(self.leader.request("list").split(), self.jobs)

    def crash_everywhere(self, member, attempt, recover, landmarks):
        """Kills `attempt` at each landmark, and then at each file operation from the first landmark on.

        Every attempt starts from the files that the member has now."""
        member.kill()
        subprocess.run(["cp", "-a", member.directory, self.root / "saved"], check=True)

        def crashes(landmark, step):
            member.kill()
            shutil.rmtree(member.directory)
            subprocess.run(["cp", "-a", self.root / "saved", member.directory], check=True)
            try:
                attempt(KILL_FROM=landmark, KILL_AT=str(step))
                return False
            except Killed as where:
                print(where, flush=True)
            recover()
            return True

        for landmark in landmarks:
            self.assertTrue(crashes(landmark, 1), f"the member never reached '{landmark}'")
        step = 2
        while crashes(landmarks[0], step):
            step += 1

    def test_checkpoint(self):
        def attempt(**kill_point):
            self.assertIn(self.leader.start(**kill_point), (self.jobs[:1], self.jobs))
            self.check_retries()
            self.leader.request("snapshot")
            self.assertEqual(list((self.leader.directory / "state/staging").iterdir()), [])

        self.leader.request("snapshot")
        self.push()
        self.crash_everywhere(self.leader, attempt, recover=attempt,
                              landmarks=["mkdir */state/staging/*", "link*/snap/*", "rename */snap/snap-*"])

    def test_transfer_and_adoption(self):
        def attempt(**kill_point):
            self.leader.kill()  # The leader must forget how far the learner was after the previous attempt.
            try:
                learner.start(**kill_point)
            finally:
                self.leader.start()
            learner.wait_for(self.jobs)

        def recover():
            self.assertIn(learner.start(), ([], self.jobs[:1], self.jobs))
            learner.wait_for(self.jobs)

        self.leader.request("snapshot")
        learner = self.member("learner", 2, "join", self.leader.request("cluster"))
        learner.start()
        self.leader.request(f"add {learner.address}")
        learner.wait_for(self.jobs)
        learner.kill()
        self.leader.start()  # The leader would otherwise keep its log for the transfer that it has just made.
        self.push()
        self.leader.request("snapshot")
        self.crash_everywhere(learner, attempt, recover, landmarks=[
            "mkdir */snap/staging-*", "pwritev */snap/*", "link*/db.work/*.sst", "rename */state/db"])

    def test_lost_database_is_rebuilt_from_the_snapshot_and_the_log(self):
        self.leader.request("snapshot")
        for _ in range(2):  # The second round shows that the adopted database has not altered the snapshot.
            self.push()
            self.leader.kill()
            shutil.rmtree(self.leader.directory / "state")
            self.assertEqual(self.leader.start(), [])
            self.check_retries()

    def test_backup_starts_a_cluster(self):
        backup = self.leader.request(f"export {self.root / 'backup'}")
        self.leader.kill()
        shutil.rmtree(self.leader.directory)
        self.leader = self.member("restored", 1, "begin-with", backup)
        self.leader.start()
        self.push()
        self.assertEqual(self.leader.start(), ["0"])
        self.leader.wait_for(["0", "1"])

    def test_hosted_group_is_recovered_and_restored(self):
        def raftctl(*words):
            return subprocess.check_output([os.environ["RAFTCTL"], *words], env={**os.environ, "RAFTCTL_ENDPOINTS": ""})

        def replace(command, member, *words):
            member.kill()
            done = json.loads(raftctl("--json", "--group", "7", "--yes", command, member.directory, *words))
            raftctl("inspect", "verify", done["kept"])
            if command != "recover-group":
                self.assertRaisesRegex(RuntimeError, "move the state machine's files aside", member.start)
                shutil.rmtree(member.directory / "state")
            member.start()
            return done["cluster"]

        one, two = self.member("one", 1, "hosted"), self.member("two", 2, "hosted")
        for member, peer in (one, two), (two, one):
            member.command.append(peer.address)
            member.start()
        self.leader, self.jobs = one, []
        for command in "recover-group", "restore-group":
            self.push()
            one.wait_for(self.jobs)
            backup = one.request(f"export {self.root / command}")
            self.push()
            for member in one, two:
                member.wait_for(self.jobs)
                member.request("snapshot")  # This also makes the state durable.
            two.kill()
            if command == "recover-group":
                cluster = replace(command, one)
            else:
                cluster = replace(command, one, backup)
                self.jobs.pop()
            self.check_retries()
            self.push()
            replace("rejoin-group", two, cluster, "--unchecked")
            one.request(f"add {two.address}")
            two.wait_for(self.jobs)


unittest.main(argv=[sys.argv[0], *sys.argv[3:]])
