"""Compiles the examples in the comments of headers and in all documents.

check.py COMPILER PROJECT_DIRECTORY WORK_DIRECTORY

What counts: in a document, a block that is marked ```cpp; in a header, lines of a comment that are indented by
three or more, up to the next other line, if one of them ends like a statement. A block with main() is compiled
by itself, as its reader would; the others each at its place in surroundings.cpp.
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


def blocks_of_readme(text):
    return re.findall(r"^```cpp\n(.*?)^```$", text, re.MULTILINE | re.DOTALL)


def examples(project):
    """name -> code; the second one of a file ends with .2"""
    found = {}
    include = project / "include"
    documents = [path for folder in ("bench", "examples", "include", "tests")
                 for path in (project / folder).rglob("*.md") if "node_modules" not in path.parts]
    for path in sorted([*project.glob("*.md"), *documents, *include.rglob("*.hpp")]):
        text = path.read_text(encoding="utf-8")
        blocks = blocks_of_header(text) if path.suffix == ".hpp" else blocks_of_readme(text)
        for count, block in enumerate(blocks, 1):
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
    programs = [name for name, code in found.items() if "int main(" in code]
    problems = [f"{name}: its example is not compiled. Include <example/{name}> in {surroundings}, where its names are "
                "known" for name in found if name not in used + programs]
    problems += [f"{surroundings}: <example/{name}> is gone, remove the line" for name in used if name not in found]
    if problems:
        sys.exit("\n".join(problems))
    command = [compiler, "-std=c++20", "-fsyntax-only", f"-I{project}/include", "-xc++"]
    if subprocess.run(command + ["-"], input=b"#include <openssl/core.h>", capture_output=True).returncode:
        print("left out: the programs that need OpenSSL 3 (apt install libssl-dev)")
        programs = [name for name in programs if "adapters/tls_" not in found[name]]
    if subprocess.run(command + ["-"], input=b"#include <asio/version.hpp>", capture_output=True).returncode:
        print("left out: the programs that need Asio (apt install libasio-dev)")
        programs = [name for name in programs if "asio" not in found[name]]
    if subprocess.run(command + ["-"], input=b"#include <sodium/version.h>", capture_output=True).returncode:
        print("left out: the programs that need libsodium (apt install libsodium-dev)")
        programs = [name for name in programs if "sodium" not in found[name]]
    units = [["-w", f"-I{project}/tests", f"-I{work}", surroundings]]
    units += [["-Wall", "-Wextra", "-Werror", "-DRAFTKIT_COMPILED", work / "example" / name] for name in programs]
    failed = sum(subprocess.run(command + unit, check=False).returncode != 0 for unit in units)
    print(f"{len(units) - failed} passed, {failed} failed")
    sys.exit(failed > 0)


if __name__ == "__main__":
    main(*sys.argv[1:])
