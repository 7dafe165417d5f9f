"""Checks that the plugin of clang-tidy hides no finding in a reported file, and skips only the library's code."""

import os
import re
import tempfile
from pathlib import Path

import clang_tidy

# A comment names the check that must report its line. A line that ends in `thorough` is reported only in that mode.
FILES = {
    "old.hpp": """
inline int NotReported = 0;
namespace old { struct record {}; }
template <class T> struct holder { double half(T value); };
template <class T> struct traits;
template <class T> void measure(T&& value) { (void)sizeof(++value); }
""",
    "new.hpp": """#pragma once
inline int Reported = 0;  // readability-identifier-naming
struct record;  // bugprone-forward-declaration-namespace
template <class T> double holder<T>::half(T value) { return 1.0 * (value / 2); }  // bugprone-integer-division
template <class T> struct traits<T*> {
    double half(T value) { return 1.0 * (value / 2); }  // bugprone-integer-division
};
""",
    "source.cpp": """
#include "old.hpp"
#include "new.hpp"
#define lower_case 1  // readability-identifier-naming
double instantiate() { return holder<int>().half(1) + traits<int*>().half(1); }
int divide(int value) { return value == 0 ? 1 / value : 0; }  // clang-analyzer-core.DivideZero
struct large { large(const large&); int operator++(); };
void copy(large value) { measure(value); }  // performance-unnecessary-value-param
""",
}
# The analyzer finds the second division by zero only if it sees the body of the library's function.
TEST_FILES = {
    "include/raftkit/library.hpp": """#pragma once
inline int zero() { return 0; }
template <class T> double half(T value) { return 1.0 * (value / 2); }  // bugprone-integer-division thorough
""",
    "fixture.hpp": """#pragma once
template <class T> double third(T value) { return 1.0 * (value / 3); }  // bugprone-integer-division
""",
    "source.cpp": """
#include "include/raftkit/library.hpp"
#include "fixture.hpp"
double instantiate() { return half(1) + third(1); }
int divide(int value) { return value == 0 ? 1 / value : 0; }  // clang-analyzer-core.DivideZero
int divide_by_result() { return 1 / zero(); }  // clang-analyzer-core.DivideZero thorough
""",
}


def check(files, group_pattern, thorough):
    with tempfile.TemporaryDirectory() as work:
        for name, text in files.items():
            Path(work, name).parent.mkdir(parents=True, exist_ok=True)
            Path(work, name).write_text(text)
        unit = clang_tidy.Unit(clang_tidy.Group("sample", group_pattern), [f"{work}/source.cpp"])
        headers = [f"{work}/{name}" for name in files if name.endswith(".hpp") and name != "old.hpp"]
        output = clang_tidy.run(unit, headers, thorough)
    found = set(re.findall(r"(\w+\.[ch]pp):(\d+):\d+: error: .*\[([\w.-]+)", output))
    expected = {(Path(name).name, str(number), line.partition("// ")[2].split()[0]) for name, text in files.items()
                for number, line in enumerate(text.split("\n"), start=1)
                if "// " in line and (thorough or not line.endswith(" thorough"))}
    assert found == expected, f"{output}\nThese findings are missing or unexpected: {found ^ expected}"


def main() -> None:
    os.chdir(Path(__file__).resolve().parents[2])
    errors = clang_tidy.build_plugin()
    assert not errors, errors
    check(FILES, "", thorough=False)
    check(TEST_FILES, "tests/", thorough=False)
    check(TEST_FILES, "tests/", thorough=True)


if __name__ == "__main__":
    main()
