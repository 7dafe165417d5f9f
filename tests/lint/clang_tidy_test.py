"""Checks that the plugin of clang-tidy hides no finding in a reported file."""

import os
import re
import tempfile
from pathlib import Path

import clang_tidy

# A comment names the check that must report its line.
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


def main() -> None:
    os.chdir(Path(__file__).resolve().parents[2])
    errors = clang_tidy.build_plugin()
    assert not errors, errors
    with tempfile.TemporaryDirectory() as work:
        for name, text in FILES.items():
            Path(work, name).write_text(text)
        unit = clang_tidy.Unit(clang_tidy.Group("sample", ""), [f"{work}/source.cpp"])
        output = clang_tidy.run(unit, [f"{work}/new.hpp"], thorough=False)
    found = set(re.findall(r"(\w+\.[ch]pp):(\d+):\d+: error: .*\[([\w.-]+)", output))
    expected = {(name, str(number), line.partition("// ")[2]) for name, text in FILES.items()
                for number, line in enumerate(text.split("\n"), start=1) if "// " in line}
    assert found == expected, f"{output}\nThese findings are missing or unexpected: {found ^ expected}"


if __name__ == "__main__":
    main()
