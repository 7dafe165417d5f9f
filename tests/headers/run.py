#!/usr/bin/env python3
"""Compiles every header of the kit alone with clang: it must include all that it needs.

  tests/headers/run.py [INCLUDE_DIRECTORY]     the last line is `N passed, N failed`

Most of what a header costs are the headers below it. So each one is precompiled on top of the largest one
that it includes before its own first line of code: it sees nothing that it would not see alone. Adapters
are left out: they need the libraries that they adapt."""

import concurrent.futures
import os
import pathlib
import re
import subprocess
import sys
import tempfile

COMPILE = ["clang++-16", "-std=c++20", "-pthread", "-Wall", "-Wextra", "-Wpedantic", "-Wconversion", "-Wshadow",
           "-Werror", "-fpch-instantiate-templates", "-fno-crash-diagnostics"]
INCLUDE = re.compile(r"^#include <(raftkit/.*)>", re.M)
# The opening of a header ends with its first condition or line of code. The bodies are there by default.
OPENING = re.compile(r"(?:(?:#pragma once|#include .*|#if RAFTKIT_BODIES|//.*|)\n)*")


def compiled(*arguments):
    return subprocess.run([*COMPILE, *arguments], capture_output=True, text=True,
                          env={**os.environ, "LLVM_DISABLE_SYMBOLIZATION": "1"})


def reached(name, includes):
    seen, left = set(), [name]
    while left:
        new = includes.get(left.pop(), set()) - seen
        seen |= new
        left += new
    return seen


def bases_of(texts):
    """{header: the one that it is compiled on top of, or None}, each after its base."""
    anywhere = {name: set(INCLUDE.findall(text)) for name, text in texts.items()}
    opening = {name: set(INCLUDE.findall(OPENING.match(text).group())) for name, text in texts.items()}
    below = {name: reached(name, anywhere) | {name} for name in texts}

    def weight(name):
        return len(below[name]), name

    return {name: max((each for each in reached(name, opening) & texts.keys() if name not in below[each]),
                      key=weight, default=None) for name in sorted(texts, key=weight)}


def main(include=pathlib.Path(__file__).resolve().parents[2] / "include"):
    include = pathlib.Path(include)
    bases = bases_of({path.relative_to(include).as_posix(): path.read_text(encoding="utf-8")
                      for path in include.rglob("*.hpp") if path.parent.name != "adapters"})
    errors = {}  # header -> future of the compiler's complaints

    def compile_alone(name, work):
        unit, base = pathlib.Path(work, name), bases[name]
        unit.parent.mkdir(parents=True, exist_ok=True)
        unit.write_text(f"#include <{name}>\n", encoding="utf-8")
        reads = ["-include-pch", f"{work}/{base}.pch"] if base and not errors[base].result() else []
        writes = ["-xc++-header", "-o", f"{unit}.pch"] if name in bases.values() else ["-xc++", "-fsyntax-only"]
        done = compiled(f"-I{include}", *reads, *writes, unit)
        if done.returncode and reads:  # clang 16 crashes on some chains of precompiled headers
            done = compiled(f"-I{include}", *writes, unit)
        return f"{name} does not compile alone:\n{done.stderr}" if done.returncode else ""

    with tempfile.TemporaryDirectory() as work, \
            concurrent.futures.ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
        for name in bases:
            errors[name] = pool.submit(compile_alone, name, work)
    failed = [each.result() for each in errors.values() if each.result()]
    print(*failed, f"{len(errors) - len(failed)} passed, {len(failed)} failed", sep="\n")
    sys.exit(bool(failed) or not errors)


if __name__ == "__main__":
    main(*sys.argv[1:])
