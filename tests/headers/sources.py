#!/usr/bin/env python3
"""Checks that every source file of a unity build also compiles separately.

  tests/headers/sources.py BUILD_DIRECTORY     the last line is `N passed, N failed`

A unity build or a precompiled header hides a missing #include, the use of another file's helper, and a name that is
ambiguous outside the test's namespace. As in run.py, each file becomes a clang submodule, which sees only what it
includes. Function templates are not instantiated, because that would take as long as the build. Submodules
cause a few false errors, so every file with an error is then really compiled alone."""

import json
import re
import shlex
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from pathlib import Path

sys.dont_write_bytecode = True  # The import below would otherwise leave __pycache__ in the source tree.

from run import COMPILER, module_map  # noqa: E402

ROOT = Path(__file__).resolve().parents[2]
SUBMODULES = ["-fmodule-name=raftkit", "-Xclang", "-fmodules-local-submodule-visibility",
              "-fmodule-map-file=module.modulemap"]
# This header does not exist. Including it last stops clang before it instantiates the function templates.
END = "end-of-the-sources"
# Many files include these headers. As submodules, they are parsed only once.
LIBRARY_HEADERS = ["doctest/doctest.h", "nlohmann/**/*.hpp", "openssl/*.h"]


@dataclass
class Group:
    """Holds the source files that one run of the compiler checks."""

    sources: set[Path] = field(default_factory=set)
    flags: set[str] = field(default_factory=set)


def sources_of(unit: Path, command: str, build: Path) -> list[Path]:
    """Returns the source files that a translation unit does not compile separately."""
    if not unit.is_relative_to(build):
        return [unit] if "-include-pch" in command else []
    if not unit.exists():  # The build generates this file.
        return []
    return [(ROOT / "tests" / name).resolve() for name in re.findall(r'#include "(.*\.cpp)"', unit.read_text())]


def find_groups(build: Path) -> list[Group]:
    """Groups the source files by their top-level directory and their compilation mode."""
    groups: dict[tuple[str, bool], Group] = {}
    for entry in json.loads((build / "compile_commands.json").read_text()):
        words = shlex.split(entry["command"])
        sources = sources_of(Path(entry["file"]), entry["command"], build)
        if len(sources) == 1 and "-include-pch" not in words:
            continue
        for source in sources:
            group = groups.setdefault((source.relative_to(ROOT).parts[0], "-DRAFTKIT_COMPILED" in words), Group())
            group.sources.add(source)
            group.flags.update(word for word in words if word.startswith(("-D", "-I")))
    return sorted(groups.values(), key=lambda group: -len(group.sources))


def find_include(source: Path, name: str) -> Path | str:
    return source.parent / name if (source.parent / name).exists() else name


def write_wrapper(source: Path, number: int, work: Path) -> Path:
    """Writes a header with the code of `source`, and returns its path.

    clang makes an unnamed namespace visible only through the submodule that opened it first, so all wrappers include
    a common header for each such namespace. Its members remain private to each submodule."""
    code = source.read_text(encoding="utf-8")
    text = ""
    for name in ["", *re.findall(r"^namespace ([\w:]+) \{", code, re.M)]:
        opener = work / f"unnamed-in-{name}.hpp"
        opener.write_text(f"#pragma once\nnamespace {name} {{ namespace {{}} }}\n")
        text += f'#include "{opener}"\n'
    wrapper = work / f"{number}.hpp"
    code = re.sub(r'^#include "(.*)"', lambda line: f'#include "{find_include(source, line[1])}"', code, flags=re.M)
    code = code.replace("\nint main(", f"\nint main_{number}(")
    wrapper.write_text(f'{text}#line 1 "{source}"\n{code}', encoding="utf-8")
    return wrapper


def submodule_errors(group: Group, headers: list[Path]) -> str:
    """Returns the output of the compiler, or an empty string if all source files compile."""
    with tempfile.TemporaryDirectory() as name:
        work = Path(name)
        wrappers = [write_wrapper(source, number, work) for number, source in enumerate(sorted(group.sources))]
        submodules = module_map([*headers, *work.glob("*.hpp")])
        (work / "module.modulemap").write_text(submodules, encoding="utf-8")
        (work / "all.cpp").write_text("".join(f'#include "{path}"\n' for path in [*wrappers, END]), encoding="utf-8")
        done = subprocess.run([*COMPILER, *SUBMODULES, *sorted(group.flags), "-w", "-ferror-limit=0",
                               "-fsyntax-only", "all.cpp"], cwd=work, capture_output=True, text=True)
    if f"'{END}' file not found" not in done.stderr:
        sys.exit(f"{done.stderr}clang stopped with status {done.returncode} before it had checked all files.")
    return done.stderr


def failures_of(group: Group, headers: list[Path]) -> list[str]:
    """Returns the compiler's output for each source file that does not compile alone."""
    errors = submodule_errors(group, headers)
    failures = []
    for source in sorted(source for source in group.sources if f"{source}:" in errors):
        print(f"compiling {source} alone", flush=True)
        done = subprocess.run([*COMPILER, *sorted(group.flags), "-w", "-fsyntax-only", source],
                              capture_output=True, text=True)
        if done.returncode != 0:
            failures.append(done.stderr)
    return failures


def detects_hidden_errors() -> bool:
    """Tries the method on two files that need a header and a function of the file before them."""
    texts = ["#include <cstddef>\nnamespace { void helper() {} }", "std::byte value;", "void caller() { helper(); }"]
    with tempfile.TemporaryDirectory() as work:
        for number, text in enumerate(texts):
            Path(work, f"{number}.cpp").write_text(text)
        return len(failures_of(Group(set(Path(work).iterdir())), [])) == 2


def main() -> int:
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    groups = find_groups(Path(sys.argv[1]).resolve())
    if not groups:
        sys.exit(f"{sys.argv[1]} is not a unity build. Configure it with: cmake --preset tests")
    if not detects_hidden_errors():
        sys.exit("clang accepted a source file with a missing #include, so this check would prove nothing.")
    headers = [path for folder in ("include", "examples", "tests") for path in (ROOT / folder).rglob("*.hpp")]
    headers += [path for pattern in LIBRARY_HEADERS for path in Path("/usr/include").glob(pattern)]
    with ThreadPoolExecutor(2) as pool:
        failures = [text for texts in pool.map(lambda group: failures_of(group, headers), groups) for text in texts]
    passed = sum(len(group.sources) for group in groups) - len(failures)
    print(*failures, f"{passed} passed, {len(failures)} failed", sep="\n")
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main())
