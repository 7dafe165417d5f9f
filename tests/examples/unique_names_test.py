"""Checks that a file-local function of an example shares its name with no function in another file.

The test builds compile each example program as one translation unit. Two such functions would become
overloads there, and a call could silently select a different one than in a normal build.
"""

import collections
import pathlib
import re
import sys

EXAMPLES = pathlib.Path(__file__).resolve().parents[2] / "examples"
# The code is formatted by clang-format, so a function at namespace scope starts in the first column.
FUNCTION = re.compile(r"(?!using|namespace|template|static_assert)[a-zA-Z\[][^(=]*?[ &*](\w+)\(")


def clashes(sources):
    """Returns a message for each clash among `sources`, a dictionary from file name to text."""
    stems = collections.defaultdict(set)
    file_local = set()
    for name, text in sources.items():
        anonymous = False
        for line in text.splitlines():
            if line in ("namespace {", "}  // namespace"):
                anonymous = line == "namespace {"
            elif match := FUNCTION.match(line):
                stems[match[1]].add(pathlib.Path(name).stem)
                if anonymous or line.startswith("static "):
                    file_local.add(match[1])
    return [f"{function}() is declared in {' and '.join(sorted(stems[function]))}; rename one of them"
            for function in sorted(file_local) if len(stems[function]) > 1]


def main():
    assert clashes({"a.cpp": "namespace {\nint twice(int);\n}  // namespace\n", "b.hpp": "long twice(long);"})
    programs = [folder for folder in sorted(EXAMPLES.iterdir()) if len(list(folder.glob("*.cpp"))) > 1]
    failed = 0
    for folder in programs:
        if folder.name == "reasons":  # Each file there is a separate program.
            continue
        found = clashes({path.name: path.read_text(encoding="utf-8") for path in folder.rglob("*.?pp")})
        for message in found:
            print(f"examples/{folder.name}: {message}")
        failed += bool(found)
    sys.exit(failed > 0 or not programs)


if __name__ == "__main__":
    main()
