"""Checks that each tolerated fault on guarantees.md has a case in tests/e2e/fault_model.py, and that the simulator
tests which that table names exist. Also checks that the docs explain the cells that cannot apply."""

import importlib
import os
import re
import sys

from pages import MANUAL, ROOT

sys.path.append(str(ROOT / "tests/e2e"))
os.environ.update(KVD="", KVLOAD="")  # The end-to-end fixtures require these variables.
table = importlib.import_module("fault_model")

page = (MANUAL / "start/guarantees.md").read_text(encoding="utf-8")
tolerated = page.split("raftkit tolerates the following faults:")[1].split("raftkit does not protect against")[0]
rows = re.findall(r"^\| *(.+?) *\|", tolerated, re.MULTILINE)[2:]
tested = {case.row for case in table.CASES}

problems = [f"guarantees.md: '{row}' has no case for CI in tests/e2e/fault_model.py" for row in rows
            if not any(case.row == row and case.in_ci for case in table.CASES)]
problems += [f"fault_model.py: '{row}' is not a row of guarantees.md"
             for row in tested.union(each[0] for each in table.SIMULATED).difference(rows)]
problems += [f"fault_model.py: CI would not run {case.scenario.__name__}, because its configuration is unknown"
             for case in table.CASES if case.in_ci not in (None, *table.CONFIGURATIONS)]
for _, _, file, name in table.SIMULATED:
    if f'"{name}"' not in (ROOT / "tests" / file).read_text(encoding="utf-8"):
        problems.append(f"fault_model.py: tests/{file} has no test case '{name}'")
readme = (ROOT / "tests/e2e/README.md").read_text(encoding="utf-8").split("cases cannot apply to it:")[1]
if dict(re.findall(r"^\| `(\w+)` \| (.+) \|$", readme.split("\n#")[0], re.MULTILINE)) != table.NOT_FOR_CUSTOM_NODE:
    problems.append("tests/e2e/README.md: the cases that cannot apply differ from NOT_FOR_CUSTOM_NODE")
problems += [f"guarantees.md: '{reason}' is missing" for reason in set(table.NOT_FOR_CUSTOM_NODE.values())
             if reason not in page]
names = {case.scenario.__name__ for case in table.CASES}
problems += [f"fault_model.py: {name} is not a case"
             for name in {*table.NOT_FOR_CUSTOM_NODE, *table.CUSTOM_NODE_IN_CI} - names]
sys.exit("\n".join(problems) or None)
