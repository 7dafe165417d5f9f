"""Compiles the examples in the comments of headers. tests/docs/check.py compiles those in Markdown pages.

check.py COMPILER PROJECT_DIRECTORY WORK_DIRECTORY

An example is a run of comment lines that are indented by three or more spaces, if one of them ends like a statement.
Each example is compiled at its place in surroundings.cpp.
"""

import pathlib
import re
import subprocess
import sys

INDENTED = re.compile(r"^\s*//   +\S")
STATEMENT = re.compile(r"([)}>];|; })\s*(//.*)?$|<<.*;$")


def blocks_of_header(text):
    block = []
    for line in text.splitlines() + [""]:
        if INDENTED.match(line):
            block.append(line.split("//", 1)[1])
            continue
        if any(STATEMENT.search(each) for each in block):
            yield "\n".join(block)
        block = []


def examples(project):
    """name -> code; the second one of a file ends with .2"""
    found = {}
    for path in sorted((project / "include").rglob("*.hpp")):
        for count, block in enumerate(blocks_of_header(path.read_text(encoding="utf-8")), 1):
            found[path.relative_to(project).as_posix() + (f".{count}" if count > 1 else "")] = block
    return found


def main(compiler, project, work):
    project, work = pathlib.Path(project), pathlib.Path(work)
    found = examples(project)
    for name, code in found.items():
        place = work / "example" / name
        place.parent.mkdir(parents=True, exist_ok=True)
        place.write_text(f'#line 1 "the example in {name}"\n{code}\n', encoding="utf-8")
    surroundings = pathlib.Path(__file__).with_name("surroundings.cpp")
    used = re.findall(r"^\s*#include <example/(.*)>", surroundings.read_text(encoding="utf-8"), re.MULTILINE)
    problems = [f"{name}: its example is not compiled. Include <example/{name}> in {surroundings}, where its names are "
                "known" for name in found if name not in used]
    problems += [f"{surroundings}: <example/{name}> is gone, remove the line" for name in used if name not in found]
    if problems:
        sys.exit("\n".join(problems))
    command = [compiler, "-std=c++20", "-fsyntax-only", "-w", f"-I{project}/include", f"-I{project}/tests", f"-I{work}"]
    sys.exit(subprocess.run([*command, surroundings], check=False).returncode)


if __name__ == "__main__":
    main(*sys.argv[1:])
