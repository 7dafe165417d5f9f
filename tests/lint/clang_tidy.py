"""Runs clang-tidy on a few large translation units, each generated from many files.

Nearly all of clang-tidy's time goes into the headers and template instantiations that every source
file shares, so one run per file would repeat that work hundreds of times.

The text of each source file is copied into the generated file instead of being included by it,
because the static analyzer and some other checks examine only the main file. Locations in the output
are mapped back to the original files. The analyzer reaches a function in a header only through a call
from one of the source files; the other checks examine headers directly. Only a thorough run checks the
library's functions again as the tests instantiate and call them."""

import json
import os
import re
import subprocess
import tempfile
from dataclasses import dataclass
from pathlib import Path

PROGRAM = "clang-tidy-16"
PLUGIN_SOURCE = "tests/lint/skip_unreported.cpp"
PLUGIN = Path("build/lint/skip_unreported.so")
PLUGIN_FLAGS = ("-std=c++17", "-DNDEBUG", "-isystem", "/usr/lib/llvm-16/include")

# These macros enable the optional code, and FIXED selects the valid variant of a compile_fail case.
FLAGS = ["-std=c++20", "-w", "-I.", "-Iinclude", "-Itests", "-Iexamples",
         "-DFIXED", "-DSERVING_TLS", "-DRAFTKIT_FUZZ_OPENSSL", "-DRAFTKIT_FUZZ_SQLITE",
         "-DDOCTEST_CONFIG_SUPER_FAST_ASSERTS",
         '-DRAFTKIT_SOURCE_DIRECTORY="."', '-DRAFTKIT_BINARY_DIRECTORY="."', '-DRAFTKIT_CMAKE_VERSION="0.0.0"',
         "-Xclang", "-fno-cxx-modules"]  # With modules, clang-tidy preprocesses everything twice.

# This file is a frame for code samples that tests/examples/check.py extracts from the documentation.
# It does not compile without them, and the samples are fragments that leave their variables unused.
EXCLUDED = {"tests/examples/surroundings.cpp"}

# These limit the program states that the analyzer explores per function. A thorough run uses clang's 225,000.
ANALYZER_BUDGET = 10_000
TEST_ANALYZER_BUDGET = 3_000

# Only a thorough run applies these checks to tests. They take about a third of the time of all AST checks.
SLOW_CHECKS = ["bugprone-assert-side-effect", "bugprone-infinite-loop", "bugprone-multiple-statement-macro",
               "bugprone-not-null-terminated-result", "bugprone-reserved-identifier", "bugprone-standalone-empty",
               "bugprone-stringview-nullptr", "bugprone-suspicious-semicolon", "bugprone-suspicious-string-compare",
               "readability-redundant-control-flow", "readability-redundant-declaration"]


@dataclass(frozen=True)
class Group:
    """Describes files that are checked together, and the settings to check them with."""

    name: str
    pattern: str  # A regular expression that matches the start of a path.
    flags: tuple[str, ...] = ()

    def holds_tests(self) -> bool:
        return self.pattern.startswith("tests/")


PRECOMPILED = ("-DRAFTKIT_COMPILED",)  # In precompiled mode, a call of open() instantiates no node.

# A file belongs to the first group that matches it.
GROUPS = [
    Group("library", r"include/|tests/node/compiled_parts/part\.cpp", (*PRECOMPILED, "-DRAFTKIT_IMPL=")),
    Group("examples without TLS", r"examples/serving/security/no_certificates", ("-USERVING_TLS",)),
    Group("servers", r"examples/(kvd|serving|sqlited)/", PRECOMPILED),
    Group("examples and benchmarks", r"examples/|bench/", PRECOMPILED),
    Group("tests in precompiled mode",
          r"tests/(compiled/|examples/|groups/|packaging/|node/compiled_parts/"
          r"|node/(first_start|fixed_state_machine)|remote/(?!simulated|server_budget|http|support/simulated)"
          r"|compile_fail/open_(custom|immovable|typed)|e2e/(ledger|remote|rocksdb)"
          r"|adapters/(grpc|tls_open|tls_host|asio|rocksdb_nodes|.*precompiled))",
          PRECOMPILED),
    Group("tests of the node", r"tests/(node|remote)/", ("-DRAFTKIT_TESTS_SHARE_NODE",)),
    Group("tests of the examples", r"tests/(backup|fuzz|inspect|kvd|serving|sqlited)/"),
    Group("plugin", PLUGIN_SOURCE, PLUGIN_FLAGS),
    Group("other tests", r"tests/"),
]

# Source files with these constructs cannot be put into a namespace, or would affect the files after them.
NEEDS_OWN_UNIT = re.compile(r"operator new|RTLD_NEXT|^#define (?!RAFTKIT_(IMPL|COMPILED|INLINE))"
                            r"|^RAFTKIT_NAMESPACE_BEGIN|^namespace (raftkit|std|doctest|bench::overload)\b", re.M)
INCLUDE = re.compile(r"#\s*include\b")
CONDITIONAL = re.compile(r"#\s*(if|ifdef|ifndef|elif|else|endif)\b")


@dataclass(frozen=True)
class Unit:
    """Holds the files that one run of clang-tidy checks."""

    group: Group
    paths: list[str]

    def name(self) -> str:
        return self.paths[0] if len(self.paths) == 1 else f"{self.group.name} ({len(self.paths)} files)"


@dataclass(frozen=True)
class Line:
    """Holds a line of a generated file and, if the line was copied, its origin as `path:number`."""

    text: str
    origin: str = ""


def make_units(paths: list[str]) -> list[Unit]:
    """Distributes the files over translation units, and returns the largest unit first."""
    shared: dict[Group, list[str]] = {}
    units = []
    for path in sorted(set(paths) - EXCLUDED):
        group = next(group for group in GROUPS if re.match(group.pattern, path))
        if path.endswith(".cpp") and NEEDS_OWN_UNIT.search(Path(path).read_text()):
            units.append(Unit(group, [path]))
        else:
            shared.setdefault(group, []).append(path)
    units += [Unit(group, members) for group, members in shared.items()]
    return sorted(units, key=lambda unit: sum(map(os.path.getsize, unit.paths)), reverse=True)


def read_lines(path: str) -> list[Line]:
    """Reads a source file, and rewrites includes of neighboring files to work from any directory."""
    lines = []
    for number, text in enumerate(Path(path).read_text().split("\n"), start=1):
        if quoted := re.match(r'#include "(.*?)"', text):
            neighbor = os.path.normpath(os.path.join(os.path.dirname(path), quoted[1]))
            if os.path.isfile(neighbor):
                text = f'#include "{neighbor}"'
        lines.append(Line(text, f"{path}:{number}"))
    return lines


def needs_namespace(path: str) -> bool:
    """Returns true for tests and main programs, whose global names would clash with each other."""
    text = Path(path).read_text()
    if "\ntemplate class raftkit::" in text:  # An explicit instantiation must be in the global namespace.
        return False
    return path.startswith("tests/") or "\nint main(" in text


def generate(unit: Unit) -> list[Line]:
    """Returns the lines of a translation unit: first all includes, then the rest of each source file."""
    sources = [path for path in unit.paths if path.endswith(".cpp")]
    includes: list[Line] = []
    bodies: list[Line] = []
    for index, path in enumerate(sources):
        lines = read_lines(path)
        if len(sources) == 1:
            includes += lines
            continue
        includes += [Line(line.text) for line in lines if INCLUDE.match(line.text) or CONDITIONAL.match(line.text)]
        body = [line for line in lines if not INCLUDE.match(line.text)]
        bodies += [Line(f"namespace file_{index} {{"), *body, Line("}")] if needs_namespace(path) else body
    headers = [Line(f'#include "{path}"') for path in unit.paths if path not in sources]
    return includes + headers + bodies


def build_plugin() -> str:
    """Builds the plugin unless it is up to date, and returns the errors, or an empty string if there are none."""
    if PLUGIN.exists() and PLUGIN.stat().st_mtime > os.path.getmtime(PLUGIN_SOURCE):
        return ""
    PLUGIN.parent.mkdir(parents=True, exist_ok=True)
    done = subprocess.run(["clang++-16", *PLUGIN_FLAGS, "-shared", "-fPIC", PLUGIN_SOURCE, "-o", PLUGIN],
                          capture_output=True, text=True)
    return f"{done.stderr}The plugin needs libclang-16-dev and llvm-16-dev." if done.returncode else ""


def run(unit: Unit, reported_headers: list[str], thorough: bool) -> str:
    """Runs clang-tidy once, and returns its findings, or an empty string if there are none."""
    lines = generate(unit)
    # The library and the examples have their own units, which check the library's instantiations.
    skips_library = unit.group.holds_tests() and not thorough
    if skips_library:
        reported_headers = [name for name in reported_headers if "include/raftkit/" not in name]
    # The line filter selects the files, because a header filter with so many alternatives is very slow.
    line_filter = json.dumps([{"name": name} for name in ["/unit.cpp", *reported_headers]], separators=(",", ":"))
    checks = ["raftkit-skip-unreported"]
    if unit.group.holds_tests():
        disabled = ["performance-*"] if thorough else ["performance-*", *SLOW_CHECKS]
        checks += ["-" + check for check in disabled]
    options = ["--quiet", "--config-file=.clang-tidy", "--warnings-as-errors=*", "--header-filter=.*",
               f"--line-filter={line_filter}", f"--load={PLUGIN}", "--checks=" + ",".join(checks)]
    flags = [*FLAGS, *unit.group.flags, *(["-DRAFTKIT_LINT_SKIP_LIBRARY"] if skips_library else [])]
    if not thorough:
        budget = TEST_ANALYZER_BUDGET if unit.group.holds_tests() else ANALYZER_BUDGET
        flags += ["-Xclang", "-analyzer-config", "-Xclang", f"max-nodes={budget}"]
    with tempfile.TemporaryDirectory() as directory:
        source = Path(directory, "unit.cpp")
        source.write_text("".join(line.text + "\n" for line in lines))
        for path in unit.paths:
            if (schema := Path(path).with_suffix(".proto")).exists():  # The source includes the generated header.
                subprocess.run(["protoc", f"-I{schema.parent}", f"--cpp_out={directory}", schema], check=True)
                flags += ["-isystem", directory]
        done = subprocess.run([PROGRAM, *options, str(source), "--", *flags], capture_output=True, text=True)
    if done.returncode == 0:
        return ""
    output = re.sub(re.escape(str(source)) + r":(\d+)",
                    lambda location: lines[int(location[1]) - 1].origin or location[0], done.stdout + done.stderr)
    return output.replace(os.getcwd() + "/", "") or f"{PROGRAM} exited with status {done.returncode}"


def check(unit: Unit, reported_headers: list[str], thorough: bool) -> str:
    """Returns the findings in a unit, or an empty string if there are none.

    Files that compile separately may not compile together, for example if two of them define the same
    file-local name. Such a unit is split until its parts compile or the faulty file is isolated."""
    output = run(unit, reported_headers, thorough)
    error = re.search(r"^.*\[clang-diagnostic-error\]$", output, re.M)
    if error is None or len(unit.paths) == 1:
        return output
    print(f"note: splitting {unit.name()}, which is slow, because of this error:\n  {error[0]}", flush=True)
    middle = len(unit.paths) // 2
    first, second = (Unit(unit.group, paths) for paths in (unit.paths[:middle], unit.paths[middle:]))
    first_output = check(first, reported_headers, thorough)
    if "[clang-diagnostic-error]" in first_output:
        return first_output  # A broken header would otherwise cause one run for every file.
    return first_output + check(second, reported_headers, thorough)
