"""bench/run.sh as its users call it, with a script in the place of a bench."""

import json
import os
import subprocess
import tempfile
import unittest

import synthetic
from runner import plan

RECORD = os.path.join(synthetic.BENCH, "support", "record.py")


def recording(rate):
    return '"%s" case entries/s higher 0.85 raftkit "%s" probe "%s"' % (RECORD, "%d " % rate * 8, "100 " * 8)


class Run(unittest.TestCase):
    def setUp(self):
        place = tempfile.TemporaryDirectory()
        self.addCleanup(place.cleanup)
        self.place = place.name
        self.figures = os.path.join(self.place, "figures.json")

    def run_sh(self, body, *words, only="log_growth"):
        program = os.path.join(self.place, "log_growth")
        with open(program, "w") as file:
            file.write("#!/bin/sh\n%s\n" % body)
        os.chmod(program, 0o755)
        done = subprocess.run([os.path.join(synthetic.BENCH, "run.sh"), "--bin", self.place, "--out", self.place,
                               "--only", only, *words], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        self.printed = done.stdout
        return done.returncode, done.stdout.splitlines()[-1]

    def test_every_bench_that_compares_is_in_the_plan(self):
        here = {name for name, ending in map(os.path.splitext, os.listdir(synthetic.BENCH)) if ending in (".cpp", ".py", ".sh")}
        self.assertEqual(here - {"run", "charts", "sim_bench", "build_cost"}, {each.name for each in plan.BENCHES})

    def test_a_slow_bench_passes_and_its_rounds_are_kept(self):
        self.assertEqual(self.run_sh(recording(10), "--smoke"), (0, "1 passed, 0 failed"))
        with open(self.figures) as file:
            self.assertEqual(json.load(file)["benches"][0]["figures"][0]["of"]["rounds"], [10] * 8)

    def test_a_bench_that_no_longer_runs_fails(self):
        for body in (recording(90) + "; exit 1", "true", 'echo "{}" >>"$BENCH_RECORDS"'):
            self.assertEqual(self.run_sh(body, "--smoke"), (1, "0 passed, 1 failed"))

    def test_a_missing_program_fails_unless_its_libraries_are_optional(self):
        self.assertEqual(self.run_sh("", only="execute_cost,sqlited_snapshot.py"), (1, "0 passed, 1 failed"))
        self.assertIn("sqlited_snapshot: not run", self.printed)

    def test_a_fall_changes_the_exit_status_only_on_request(self):
        for words, status in (([], 0), (["--fail-if-fell"], 3)):
            self.run_sh(recording(90))
            self.assertEqual(self.run_sh(recording(50), "--against", self.figures, *words)[0], status)
            self.assertIn("FELL: log_growth", self.printed)

    def test_wrong_arguments_are_refused_before_anything_runs(self):
        with open(self.figures, "w") as file:
            file.write("[]")
        for words, named in ((["--only", "nothing"], "nothing"), (["--against", self.figures], self.figures)):
            status, line = self.run_sh("", *words)
            self.assertEqual(status, 2)
            self.assertIn(named, line)


if __name__ == "__main__":
    unittest.main()
