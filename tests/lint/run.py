#!/usr/bin/env python3
"""The layout of all C++ of the repository by clang-format, and what clang-tidy finds in the files that
are not in old_files.txt.

  tests/lint/run.py [--only PART_OF_A_PATH]    the last line is `N passed, N failed`
  tests/lint/run.py --quick                    clang-tidy leaves out the tests, and follows fewer paths
  tests/lint/run.py --list                     writes old_files.txt anew (needs the repository's history)

Most of what clang-tidy costs are the headers that a file includes, so files that fit together are looked
at together: the kit's headers, other headers by folder, and tests by folder, each in a namespace of its own."""

import argparse
import concurrent.futures
import os
import re
import subprocess
import sys
import tempfile

TOP = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
LIST = "tests/lint/old_files.txt"
FIRST = "ac834ba"  # the version whose files the list began with
FOLDERS = ("bench", "examples", "include", "tests")
AS_THEY_WERE = "tests/compat/programs/"  # programs that are never changed
TOGETHER = 12
FLAGS = ["-std=c++20", "-Iinclude", "-Itests", "-Iexamples", "-Wno-pragma-once-outside-header",
         '-DRAFTKIT_SOURCE_DIRECTORY="."', '-DRAFTKIT_BINARY_DIRECTORY="."',
         '-DRAFTKIT_CMAKE_VERSION="0.0.0"']


def sources():
    found = []
    for folder in FOLDERS:
        for place, _, names in os.walk(folder):
            found += [os.path.join(place, name) for name in names if name.endswith((".cpp", ".hpp"))]
    return sorted(path for path in found if not path.startswith(AS_THEY_WERE))


# ---- the list -------------------------------------------------------------------------------------

def git(*words):
    """What git says; None where it can't: sources without history, or a machine without git."""
    try:
        done = subprocess.run(["git", *words], capture_output=True, text=True)
    except OSError:
        return None
    return done.stdout.splitlines() if done.returncode == 0 else None


def first_files():
    """The C++ files of the first version, {name then: name now}; None without its history. Where a text
    went elsewhere and left a header that forwards to it, its name is the one of the text."""
    names = git("ls-tree", "-r", "--name-only", FIRST)
    changes = names and git("diff", "-B", "-M", "--diff-filter=RC", "--name-status", FIRST)
    if changes is None:
        return None
    moved = {old: new for _, old, new in (line.split("\t") for line in changes)}
    return {name: moved.get(name, name) for name in names if name.endswith((".cpp", ".hpp"))}


def listed():
    """The highest number of names, and the names."""
    with open(LIST) as file:
        lines = file.read().splitlines()
    most = re.match(r"# At most (\d+) files", lines[0])
    names = [line for line in lines if line and not line.startswith("#")]
    return int(most.group(1)) if most else 0, set(names)


def wrong_in_list(most, names):
    wrong = ["%s: there is no such file" % name for name in sorted(names) if not os.path.isfile(name)]
    if len(names) != most:
        wrong.append("%d names, and the first line says %d: it follows them, and only falls" % (len(names), most))
    first = first_files()
    if first is not None:
        wrong += ["%s: is new, and belongs not here" % name for name in sorted(names)
                  if name not in first and name not in first.values()]
    return wrong


def write_list(names):
    with open(LIST, "w") as file:
        file.write("# At most %d files that clang-tidy does not look at: they are older than its check.\n"
                   "# The number only falls. When a file moves: tests/lint/run.py --list\n" % len(names))
        file.writelines(name + "\n" for name in sorted(names))


# ---- clang-format, clang-tidy ----------------------------------------------------------------------

def formatted(paths):
    """The files whose layout differs, or why clang-format could not tell."""
    done = subprocess.run(["clang-format-16", "--dry-run", "--Werror", *paths], capture_output=True, text=True)
    if done.returncode == 0:
        return []
    wrong = sorted(set(re.findall(r"^([^:\s]+):\d+:\d+: error", done.stderr, re.M)))
    return wrong or ["clang-format-16 failed with exit code %d: %s" % (done.returncode, done.stderr.strip())]


def group_of(path):
    """Files of one group are looked at together: a header with its source, or what fits into one unit."""
    stem, kind = os.path.splitext(path)
    if kind == ".cpp" and not path.endswith("_test.cpp") or os.path.isfile(stem + ".cpp"):
        return stem
    if path.startswith("include/raftkit/") and "/adapters/" not in path:
        return "include"
    if kind == ".hpp" and not path.startswith("tests/"):
        return os.path.dirname(path)
    if path.endswith("_test.cpp") and path.count("/") > 1:
        with open(path) as file:
            alone = re.search(r"operator new|^#define|^#if __has_include|^RAFTKIT_NAMESPACE_BEGIN|^namespace raftkit", file.read(), re.M)
        return path if alone else "/".join(path.split("/")[:2])
    return path


def units_of(paths):
    """Lists of files that one run looks at."""
    groups = {}
    for path in paths:
        groups.setdefault(group_of(path), []).append(path)
    units = []
    for group, files in groups.items():
        size = len(files) if group == "include" else TOGETHER
        units += [files[at:at + size] for at in range(0, len(files), size)]
    return units


def text_of(unit):
    """A translation unit with these files. Tests get a namespace each, so their headers come before."""
    includes, bodies = [], []
    for path in unit:
        if not path.endswith("_test.cpp") or len(unit) == 1:
            bodies.append('#include "%s"\n' % path)
            continue
        with open(path) as file:
            for line in re.findall(r"^#include .*$", file.read(), re.M):
                beside = re.match(r'#include "(.*)"', line)
                if beside and os.path.isfile(os.path.join(os.path.dirname(path), beside.group(1))):
                    line = '#include "%s"' % os.path.join(os.path.dirname(path), beside.group(1))
                includes.append(line + "\n")
        bodies.append('namespace in_%s {\n#include "%s"\n}\n' % (re.sub(r"\W", "_", path), path))
    return "".join(dict.fromkeys(includes)) + "".join(bodies)


def findings(unit, quick):
    with tempfile.TemporaryDirectory() as place:
        source = unit[0]  # with its header, if there are two
        if not source.endswith(".cpp") or unit[1:] not in ([], [source[:-3] + "hpp"]):
            source = os.path.join(place, "unit.cpp")
            with open(source, "w") as file:
                file.write(text_of(unit))
        mine = "(^|/)(%s)$" % "|".join(map(re.escape, unit))
        less = ["--checks=-performance-*"] if unit[0].startswith("tests/") else []
        mode = ["-DRAFTKIT_COMPILED"] if unit[0].startswith("tests/compiled/") else []
        mode += [] if "no_certificates" in unit[0] else ["-DSERVING_TLS"]
        # Two thirds of the time go into the analyzer's longest paths.
        mode += ["-Xclang", "-analyzer-config", "-Xclang", "max-nodes=20000"] if quick else []
        done = subprocess.run(["clang-tidy-16", "--quiet", "--config-file=.clang-tidy", "--warnings-as-errors=*",
                               "--header-filter=" + mine, *less, source, "--", "-I.", *FLAGS, *mode],
                              capture_output=True, text=True)
    if done.returncode == 0:
        return ""
    return (done.stdout + done.stderr).replace(TOP + "/", "") or "it ended with status %d" % done.returncode


def main():
    words = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    words.add_argument("--only", default="", metavar="PART_OF_A_PATH")
    words.add_argument("--quick", action="store_true")
    words.add_argument("--list", action="store_true")
    asked = words.parse_args()
    os.chdir(TOP)
    paths = sources()
    if asked.list:
        first = first_files()
        if first is None:
            sys.exit("lint: there is no commit %s: git fetch --unshallow" % FIRST)
        write_list(set(paths) & set(first.values()))
        return

    passed = failed = 0

    def judge(what, wrong):
        nonlocal passed, failed
        passed, failed = passed + (not wrong), failed + bool(wrong)
        if wrong:
            print("%s:\n%s" % (what, wrong), flush=True)

    most, old = listed()
    judge("old_files.txt (a file moved? tests/lint/run.py --list)", "\n".join(wrong_in_list(most, old)))
    mine = [path for path in paths if asked.only in path]
    judge("not as clang-format-16 has it (clang-format-16 -i FILE)", "\n".join(formatted(mine)))
    units = units_of(path for path in mine if path not in old and not
                     (asked.quick and path.startswith("tests/")))
    with concurrent.futures.ThreadPoolExecutor(int(os.environ.get("JOBS", len(os.sched_getaffinity(0))))) as pool:
        for unit, wrong in zip(units, pool.map(findings, units, [asked.quick] * len(units))):
            judge("clang-tidy-16 in " + ", ".join(unit), wrong)
    print("%d passed, %d failed" % (passed, failed))
    sys.exit(failed > 0)


if __name__ == "__main__":
    main()
