#!/usr/bin/env python3
"""Checks the format of all C++ files, and lints the C++ and Python files that are not listed as old.

  clang-format   checks all C++ files
  clang-tidy     checks the C++ files that are not in old_files.txt
  flake8         checks the Python files that are not in old_python_files.txt
  mypy           checks the Python files that are not in old_python_files.txt, except for tests

The environment variable JOBS limits the number of parallel clang-tidy processes.
The last line of the output is `N passed, N failed`."""

import argparse
import os
import re
import shutil
import subprocess
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.dont_write_bytecode = True  # The imports below would otherwise leave __pycache__ in the source tree.

import clang_tidy  # noqa: E402
import python_files  # noqa: E402
from old_lists import OldList  # noqa: E402

OLD_CPP = OldList("tests/lint/old_files.txt", "ac834ba", "clang-tidy")
OLD_PYTHON = OldList("tests/lint/old_python_files.txt", "29b686ec", "flake8 and mypy")
DIRECTORIES = (".ci", "bench", "examples", "include", "tests")
FROZEN = "tests/compat/programs/"  # These programs were written for earlier releases and never change.
CLANG_FORMAT = "clang-format-16"

# A result is the name of a check and its findings, which are empty if the check passed.
Result = tuple[str, str]


def find_files(*suffixes: str) -> list[str]:
    """Returns the project's files that have one of the suffixes."""
    paths = [*Path().iterdir(), *(path for directory in DIRECTORIES for path in Path(directory).rglob("*"))]
    return sorted(str(path) for path in paths
                  if path.suffix in suffixes and "node_modules" not in path.parts and not path.is_relative_to(FROZEN))


def check_format(paths: list[str]) -> str:
    """Returns the names of the files that clang-format would change, or the reason why it failed."""
    if shutil.which(CLANG_FORMAT) is None:
        return f"{CLANG_FORMAT} was not found (apt install {CLANG_FORMAT})"
    done = subprocess.run([CLANG_FORMAT, "--dry-run", "--Werror", *paths], capture_output=True, text=True)
    if done.returncode == 0:
        return ""
    misformatted = sorted(set(re.findall(r"^([^:\s]+):\d+:\d+: error", done.stderr, re.M)))
    return "\n".join(misformatted) or f"{CLANG_FORMAT} exited with status {done.returncode}: {done.stderr.strip()}"


def check_with_clang_tidy(paths: list[str], thorough: bool) -> Iterator[Result]:
    """Yields one result for the plugin, and one for each translation unit."""
    if shutil.which(clang_tidy.PROGRAM) is None:
        yield clang_tidy.PROGRAM, f"{clang_tidy.PROGRAM} was not found (apt install {clang_tidy.PROGRAM})"
        return
    if errors := clang_tidy.build_plugin():
        yield clang_tidy.PLUGIN_SOURCE, errors
        return
    yield clang_tidy.PLUGIN_SOURCE, python_files.run_tool(sys.executable, "-B", "tests/lint/clang_tidy_test.py")
    # Units also report findings in other units' headers, because some appear only in a template's instantiation.
    headers = [path for path in paths if path.endswith(".hpp")]
    units = clang_tidy.make_units(paths)
    with ThreadPoolExecutor(int(os.environ.get("JOBS", len(os.sched_getaffinity(0))))) as pool:
        outputs = pool.map(lambda unit: clang_tidy.check(unit, headers, thorough), units)
        for unit, output in zip(units, outputs):
            yield f"{clang_tidy.PROGRAM} on {unit.name()}", output


def run_checks(only: str, thorough: bool) -> Iterator[Result]:
    """Yields the results of all checks, the fast ones first."""
    for old_list in (OLD_CPP, OLD_PYTHON):
        yield old_list.path, old_list.check()
    if python := [path for path in find_files(".py") if only in path]:
        yield "flake8", python_files.check_style(python, OLD_PYTHON.entries())
        yield "mypy", python_files.check_types(python, OLD_PYTHON.entries())
    if cpp := [path for path in find_files(".cpp", ".hpp") if only in path]:
        yield f"formatting (fix with {CLANG_FORMAT} -i FILE)", check_format(cpp)
        yield from check_with_clang_tidy(sorted(set(cpp) - OLD_CPP.entries()), thorough)
    if not python and not cpp:
        yield "--only", f"no C++ or Python file has {only!r} in its path"


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--only", default="", metavar="TEXT", help="check only the files whose path contains TEXT")
    parser.add_argument("--thorough", action="store_true",
                        help="run the static analyzer at full depth, apply the slowest checks to tests as well, "
                             "and check the library's code as the tests instantiate it")
    parser.add_argument("--list", action="store_true",
                        help="update the lists of old files after a move or deletion (requires git history)")
    options = parser.parse_args()
    os.chdir(Path(__file__).resolve().parents[2])
    if options.list:
        OLD_CPP.update(find_files(".cpp", ".hpp"))
        OLD_PYTHON.update(find_files(".py"))
        return 0

    passed = failed = 0
    for name, findings in run_checks(options.only, options.thorough):
        if findings:
            failed += 1
            print(f"{name}:\n{findings.rstrip()}", flush=True)
        else:
            passed += 1
    print(f"{passed} passed, {failed} failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
