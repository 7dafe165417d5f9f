"""Applies the defects of list.txt, one at a time, to a copy of the tree, and runs the tests that
should notice. README.md says what is in the list and what a result means."""

import argparse
import functools
import hashlib
import itertools
import multiprocessing
import os
import queue
import re
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path

import schemata
import watch

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
COPIED = ("include", "tests", "examples")
TEST_BYTES_MAX = 2 << 30
STANDARD = ("doctest/doctest.h", "algorithm", "array", "atomic", "charconv", "condition_variable",
            "cstring", "filesystem", "fstream", "functional", "map", "memory", "mutex", "optional",
            "set", "sstream", "string", "thread", "tuple", "variant", "vector")
FIELDS = ("file", "test", "why", "equivalent")


class Mutant:
    def __init__(self, name):
        self.name, self.fields, self.before, self.after = name, {}, [], []

    def text(self):
        return repr((sorted(self.fields.items()), self.before, self.after))


def parse(path):
    """The list as mutants, in order. A list that can't be read is a mistake of its author."""
    mutants, part = [], None
    for number, line in enumerate(open(path, encoding="utf-8"), 1):
        line = line.rstrip("\n")
        if line.startswith("== "):
            mutants.append(Mutant(line[3:].strip()))
            part = "fields"
        elif line.startswith("# "):  # between mutants; code has no such line
            part = "comment"
        elif line in ("---", "+++"):
            part = line
        elif part == "---":
            mutants[-1].before.append(line)
        elif part == "+++":
            mutants[-1].after.append(line)
        elif line:
            key, colon, value = line.partition(": ")
            if part != "fields" or not colon or key not in FIELDS:
                sys.exit(f"{path}:{number}: not understood: {line}")
            mutants[-1].fields[key] = value
    for each in mutants:
        for lines in (each.before, each.after):
            while lines and not lines[-1]:
                lines.pop()
        lacks = [key for key in FIELDS[:3] if key not in each.fields]
        if lacks or not each.before:
            sys.exit(f"{path}: {each.name} lacks {' and '.join(lacks) or 'the text'}")
    return mutants


class Test:
    """One of the tests of a mutant: `core/script_test`, perhaps with more sources of the tree
    (`+examples/kvd/resp.cpp`), libraries (`-lssl`), environment (`RAFTKIT_SEEDS=40`) and an
    optimization level (`-O1`)."""

    def __init__(self, words):
        words = words.split()
        self.words = " ".join(words)
        self.source = f"tests/{words[0]}.cpp"
        self.more = [word[1:] for word in words[1:] if word.startswith("+")]
        self.libraries = [word for word in words[1:] if word.startswith("-l")]
        self.optimization = [word for word in words[1:] if word.startswith("-O")]
        self.environment = dict(word.split("=", 1) for word in words[1:] if "=" in word)


class Workshop:
    """The copy of the tree, and what is compiled from it."""

    def __init__(self, directory, compiler, seconds_max):
        self.directory, self.seconds_max = directory, seconds_max
        self.tree = os.path.join(directory, "tree")
        define = lambda name, value: f'-DRAFTKIT_{name}="{value}"'
        self.compiler = compiler
        self.options = [
            "-std=c++20", "-O0", "-pthread", "-I" + self.path("include"), "-I" + self.path("tests"),
            "-I" + self.path("examples"), define("SOURCE_DIRECTORY", self.tree),
            define("BINARY_DIRECTORY", directory), define("CMAKE_VERSION", "0"),
            "-DDOCTEST_CONFIG_SUPER_FAST_ASSERTS", "-w"]
        has_lld = "clang" in compiler and shutil.which("ld.lld-16")
        self.linker = [compiler, "-fuse-ld=lld-16"] if has_lld else [compiler]
        self.sound = {}  # (test, test case) -> how it fails on the unchanged code, or None
        self.unchanged = None  # The test that the program `unchanged` was built from.

    def path(self, *parts):
        return os.path.join(self.tree, *parts)

    def refresh(self):
        """Makes the copy like the tree; what is alike keeps its time."""
        wanted = set()
        for top in COPIED:
            for folder, folders, names in os.walk(os.path.join(ROOT, top)):
                folders[:] = [name for name in folders if name not in ("node_modules", "build")]
                for name in names:
                    source = os.path.join(folder, name)
                    wanted.add(os.path.relpath(source, ROOT))
        for folder, _, names in os.walk(self.tree):
            for name in names:
                path = os.path.join(folder, name)
                if os.path.relpath(path, self.tree) not in wanted:
                    os.remove(path)
        for each in wanted:
            source, target = os.path.join(ROOT, each), self.path(each)
            if os.path.exists(target) and read(source) == read(target):
                continue
            os.makedirs(os.path.dirname(target), exist_ok=True)
            shutil.copyfile(source, target)

    def compile(self, source, target, extra=()):
        huge_pages = {**os.environ, "GLIBC_TUNABLES": "glibc.malloc.hugetlb=1"}
        done = subprocess.run([self.compiler, *self.options, *extra, "-c", source, "-o", target],
                              capture_output=True, text=True, errors="replace", env=huge_pages)
        return done.stderr if done.returncode else None

    def prepare(self):
        """The main of all tests, and the standard headers, read once for all mutants."""
        header = os.path.join(self.directory, "standard.hpp")
        with open(header, "w", encoding="utf-8") as file:
            file.writelines(f"#include <{name}>\n" for name in STANDARD)
        made = header + (".pch" if "clang" in self.compiler else ".gch")
        self.standard = ["-include-pch", made] if "clang" in self.compiler else ["-include", header]
        return (self.compile(self.path("tests/main.cpp"), os.path.join(self.directory, "main.o")) or
                self.compile(header, made, ["-x", "c++-header"]))

    def build(self, test, name="test"):
        """The test's program, or what the compiler says."""
        objects = [os.path.join(self.directory, "main.o")]
        for at, source in enumerate([test.source] + test.more):
            objects.append(os.path.join(self.directory, f"{at}.o"))
            # The precompiled header can only be used at -O0.
            wrong = self.compile(self.path(source), objects[-1], test.optimization or self.standard)
            if wrong:
                return wrong
        program = os.path.join(self.directory, name)
        done = subprocess.run([*self.linker, *objects, *test.libraries, "-pthread", "-o", program],
                              capture_output=True, text=True, errors="replace")
        return done.stderr if done.returncode else None

    def run(self, test, name="test", case="*", mutant=0):
        """How the test's program ended: `passed`, or how it noticed."""
        log = os.path.join(self.directory, "test.log")
        status, unending = watch.run(
            [os.path.join(self.directory, name), "--abort-after=1", "--test-case=" + case], log,
            self.seconds_max, TEST_BYTES_MAX, cwd=self.directory,
            env={**os.environ, **test.environment, schemata.VARIABLE: str(mutant)})
        said = read(log).decode(errors="replace")
        if unending:
            return unending
        if status != 0:
            how = f"ended by signal {-status}" if status < 0 else "failed"
            named = re.findall(r"TEST CASE: +(.*)", said)  # Earlier cases only printed messages.
            return f"{how}: {named[-1]}" if named and "ERROR" in said else how
        # A program in which nothing ran proves nothing.
        if re.search(r"test cases: +0 ", said):
            return "ran no test"
        return "passed"

    def check(self, test: Test, failure: str) -> str | None:
        """Runs the test case that `failure` names, or else the entire test, on the unchanged code.
        Returns None if it passes. Otherwise the failure says nothing about the mutant."""
        case = failed_case(failure)
        if (test.words, case) not in self.sound:
            error = None if self.unchanged == test.words else self.build(test, "unchanged")
            self.unchanged = None if error else test.words
            ended = first_error(error) if error else self.run(test, "unchanged", case)
            self.sound[test.words, case] = None if ended == "passed" else f"{test.words}: {ended}"
        return self.sound[test.words, case]


def failed_case(failure: str) -> str:
    """Returns doctest's filter for the test case that `failure` names, or else for all cases."""
    named = re.fullmatch(r"(?:failed|ended by signal \d+): (.+)", failure)
    return re.sub(r"[,\\]", "?", named.group(1)) if named else "*"


def first_error(output: str) -> str:
    return next((line for line in output.splitlines() if "error" in line), "see the compiler")


def read(path):
    with open(path, "rb") as file:
        return file.read()


def tests_of(mutant):
    return [Test(words) for words in mutant.fields["test"].split(", ")]


def fingerprint(mutant, tree):
    """What a verdict depends on first of all. Other headers count too: --again judges anew."""
    known = hashlib.sha256(mutant.text().encode())
    paths = [mutant.fields["file"]]
    for test in tests_of(mutant):
        paths += [test.source] + test.more
        scripts = os.path.join(tree, os.path.dirname(test.source), "scripts")
        if os.path.isdir(scripts):
            paths += [os.path.join(scripts, name) for name in sorted(os.listdir(scripts))]
    for path in paths:
        full = os.path.join(tree, path)
        known.update(read(full) if os.path.exists(full) else b"missing")
    return known.hexdigest()[:16]


def judge(workshop, mutant):
    """(verdict, how): killed, survived, does not apply, does not compile or not judged."""
    path = workshop.path(mutant.fields["file"])
    before, after = "\n".join(mutant.before), "\n".join(mutant.after)
    original = read(path).decode() if os.path.exists(path) else ""
    if original.count(before) != 1 or before == after:
        return "does not apply", f"{original.count(before)} places in {mutant.fields['file']}"
    tests = tests_of(mutant)
    for test in tests:  # those behind the one that notices need not even be built
        try:
            with open(path, "w", encoding="utf-8") as file:
                file.write(original.replace(before, after))
            wrong = workshop.build(test)
            if wrong:
                return "does not compile", first_error(wrong)
            ended = workshop.run(test)
        finally:
            with open(path, "w", encoding="utf-8") as file:
                file.write(original)
        if ended != "passed":
            if unsound := workshop.check(test, ended):
                return "not judged", "without the change: " + unsound
            return "killed", f"{test.source}: {ended}"
    return "survived", ", ".join(test.source for test in tests)


def build_together(workshop: Workshop, test: Test, mutants: dict[int, Mutant]) -> set[int]:
    """Builds the program `together`, and returns the numbers of the mutants that it can select."""
    changes: dict[Path, dict[int, tuple[str, str]]] = {}
    for number, each in mutants.items():
        path = Path(workshop.path(each.fields["file"]))
        changes.setdefault(path, {})[number] = ("\n".join(each.before), "\n".join(each.after))
    originals = {path: path.read_bytes() for path in changes if path.exists()}
    selectable: set[int] = set()
    try:
        for path, original in originals.items():
            source, numbers = schemata.combine(original.decode(), changes[path])
            path.write_bytes(source.encode())
            selectable |= numbers
        return selectable if selectable and not workshop.build(test, "together") else set()
    finally:
        for path, original in originals.items():
            path.write_bytes(original)


def judge_batch(workshop: Workshop, batch: list[Mutant]) -> Iterator[tuple[Mutant, tuple[str, str]]]:
    """Tests mutants that have the same first test. Only a kill is accepted from their common
    program. Every other mutant is then compiled separately."""
    test, mutants = tests_of(batch[0])[0], dict(enumerate(batch, 1))
    selectable = build_together(workshop, test, mutants)
    run_unchanged = functools.cache(lambda case: workshop.run(test, "together", case))
    for number, each in mutants.items():
        ended = workshop.run(test, "together", mutant=number) if number in selectable else "passed"
        if ended != "passed" and run_unchanged(failed_case(ended)) == "passed":
            yield each, ("killed", f"{test.source}: {ended}")
        else:
            yield each, judge(workshop, each)


def run_worker(workshop: Workshop, batches: "multiprocessing.Queue[list[Mutant]]",
               verdicts: "multiprocessing.Queue[tuple[Mutant, tuple[str, str, str]]]") -> None:
    """Tests batches of mutants until it receives an empty batch."""
    for number in (signal.SIGINT, signal.SIGTERM):  # The exception also kills the running test.
        signal.signal(number, lambda *_: sys.exit(1))
    workshop.refresh()
    if error := workshop.prepare():
        sys.exit(error)
    while batch := batches.get():
        for each, verdict in judge_batch(workshop, batch):
            verdicts.put((each, (fingerprint(each, workshop.tree), *verdict)))


def run_in_parallel(mutants: list[Mutant],
                    asked: argparse.Namespace) -> Iterator[tuple[Mutant, tuple[str, str, str]]]:
    """Yields each mutant with its fingerprint, its result and the reason for that result."""
    # One worker gets all mutants of a test, so that it can compile them into one program.
    by_test: dict[str, list[Mutant]] = {}
    for each in mutants:
        by_test.setdefault(tests_of(each)[0].words, []).append(each)
    batches, verdicts = multiprocessing.Queue(), multiprocessing.Queue()
    batches.cancel_join_thread()  # An interrupted run leaves batches in the queue.
    workers = []
    for number in range(min(max(asked.jobs, 1), len(by_test))):
        directory = os.path.abspath(os.path.join(asked.build, str(number)))
        workshop = Workshop(directory, asked.compiler, asked.seconds)
        workers.append(multiprocessing.Process(
            target=run_worker, args=(workshop, batches, verdicts), daemon=True))
        workers[-1].start()
    for batch in [*by_test.values(), *([] for _ in workers)]:
        batches.put(batch)
    remaining = len(mutants)
    while remaining:
        try:
            yield verdicts.get(timeout=1)
            remaining -= 1
        except queue.Empty:
            if any(worker.exitcode for worker in workers):
                sys.exit("A worker has failed. Run the command again to test the other mutants.")


def load_results(path):
    known = {}
    if os.path.exists(path):
        for line in open(path, encoding="utf-8"):
            name, print_of, verdict, how = line.rstrip("\n").split("\t")
            known[name] = (print_of, verdict, how)
    return known


def files_with(text):
    for top in ("include", "examples"):
        for folder, _, names in os.walk(os.path.join(ROOT, top)):
            for name in names:
                path = os.path.join(folder, name)
                if name.endswith((".hpp", ".cpp")) and text in read(path):
                    yield os.path.relpath(path, ROOT)


def moved(mutants):
    """Those whose text or test is not where the list says, and what is wrong with each."""
    for each in mutants:
        path, text = os.path.join(ROOT, each.fields["file"]), "\n".join(each.before).encode()
        places = read(path).count(text) if os.path.exists(path) else 0
        if places != 1:
            now = ", ".join(sorted(files_with(text))) or "nowhere"
            yield each.name, f"{places} places in {each.fields['file']}; its text stands in: {now}"
        for test in tests_of(each):
            if not os.path.exists(os.path.join(ROOT, test.source)):
                yield each.name, f"there is no {test.source}"


class Progress:
    """A bar on a terminal, a line for each mutant in a pipe."""

    def __init__(self, total):
        self.total, self.done, self.bar = total, 0, sys.stdout.isatty()

    def begin(self, name):
        if self.bar:
            full = 30 * self.done // max(self.total, 1)
            print(f"\r\033[K[{'#' * full}{'.' * (30 - full)}] {self.done}/{self.total} {name}",
                  end="", flush=True)

    def end(self, name, verdict, how, fine):
        self.done += 1
        if self.bar and fine:
            return
        clear = "\r\033[K" if self.bar else ""
        print(f"{clear}{self.done}/{self.total} {name}: {verdict} ({how})", flush=True)

    def close(self):
        if self.bar:
            print("\r\033[K", end="")


def main():
    options = argparse.ArgumentParser(
        prog="tests/mutants/run.sh", description="Runs the mutants of list.txt, or those named.")
    options.add_argument("names", nargs="*", help="only these; a name that ends in * is a prefix")
    options.add_argument("--list", action="store_true", help="name them and what they are about")
    options.add_argument("--moved", action="store_true",
                         help="name those whose place in the code, or test, has moved; runs nothing")
    options.add_argument("--again", action="store_true", help="forget what is known of them")
    options.add_argument("--build", default=os.path.join(ROOT, "build", "mutants"),
                         help="where the copy and the results are (default: build/mutants)")
    # It takes half the time of g++ for this.
    fast = "clang++-16" if shutil.which("clang++-16") else "g++"
    options.add_argument("--compiler", default=os.environ.get("CXX", fast))
    options.add_argument("--jobs", type=int, default=len(os.sched_getaffinity(0)),
                         help="number of mutants to test at once (default: one per core)")
    options.add_argument("--seconds", type=float, default=240,
                         help="of the processor for a test, and of waiting for nothing")
    asked = options.parse_args()

    mutants = parse(os.path.join(ROOT, "tests", "mutants", "list.txt"))
    chosen = [each for each in mutants if not asked.names or any(
        each.name == name or (name.endswith("*") and each.name.startswith(name[:-1]))
        for name in asked.names)]
    if not chosen:
        sys.exit("no mutant has such a name")
    if asked.list:
        for each in chosen:
            print(f"{each.name}: {each.fields['why']}")
        return 0
    if asked.moved:
        stale = list(moved(chosen))
        for name, why in stale:
            print(f"tests/mutants/list.txt: update {name}: {why}")
        return 1 if stale else 0

    os.makedirs(asked.build, exist_ok=True)
    results = os.path.join(asked.build, "results.txt")
    known = load_results(results)
    pending = [each for each in chosen
               if asked.again or known.get(each.name, ("",))[0] != fingerprint(each, ROOT)]
    saved = [(each, None) for each in chosen if each not in pending]

    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))  # A normal exit stops the workers.
    begun, counts, unfit, judged = time.monotonic(), {}, [], len(pending)
    progress = Progress(len(chosen))
    for each, result in itertools.chain(saved, run_in_parallel(pending, asked)):
        progress.begin(each.name)
        if result:
            known[each.name] = result
            # After every one: an interrupted run goes on where it was.
            with open(results + ".tmp", "w", encoding="utf-8") as file:
                for name, row in known.items():
                    file.write("\t".join((name,) + row).replace("\n", " ") + "\n")
            os.replace(results + ".tmp", results)
        _, verdict, how = known[each.name]
        argued = each.fields.get("equivalent")
        fine = verdict == ("survived" if argued else "killed")
        if argued and fine:
            verdict, how = "equivalent", argued
        counts[verdict] = counts.get(verdict, 0) + 1
        if not fine:
            unfit.append(each.name)
        progress.end(each.name, verdict, how, fine)
    progress.close()
    said = ", ".join(f"{count} {verdict}" for verdict, count in sorted(counts.items()))
    print(f"{len(chosen)} mutants, {judged} judged now in {time.monotonic() - begun:.0f} s: {said}")
    if unfit:
        print("not as they should be: " + " ".join(unfit))
    return 1 if unfit else 0


if __name__ == "__main__":
    sys.exit(main())
