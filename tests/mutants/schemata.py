"""Compiles many mutants into one program, which selects one of them when it starts.

The technique is known as mutant schemata. A mutated function gets one copy of its body for each
mutant, and keeps the original body for all other runs.
"""

import os
import re

VARIABLE = "RAFTKIT_MUTANT"
SELECTOR = """#ifndef RAFTKIT_MUTANT_SELECTOR
#define RAFTKIT_MUTANT_SELECTOR
#include <cstdlib>
inline int selected_mutant() noexcept {
    static const int number = std::atoi(std::getenv("VARIABLE") ?: "0");
    return number;
}
#endif
""".replace("VARIABLE", VARIABLE)

COMMENT_OR_LITERAL = re.compile(
    r"""//[^\n]*|/\*.*?\*/|R"(\w*)\(.*?\)\1"|"(?:\\.|[^"\\])*"|(?<!\w)'(?:\\.|[^'\\])+'""", re.S)
END_OF_SIGNATURE = re.compile(r"\)(?:\s|const|noexcept|override|&)*(?:->[^;{}]*)?\{")


def enclosing_body(source: str, start: int, end: int) -> tuple[int, int] | None:
    """Returns the range, with its braces, of the outermost function body around source[start:end]."""
    code = COMMENT_OR_LITERAL.sub(lambda found: " " * len(found[0]), source)
    body_starts = {found.end() - 1 for found in END_OF_SIGNATURE.finditer(code)}
    open_braces: list[int] = []
    outermost = None
    for brace in re.finditer(r"[{}]", code):
        if brace[0] == "{":
            open_braces.append(brace.start())
        elif open_braces:
            opening = open_braces.pop()
            if opening in body_starts and opening < start and end <= brace.start():
                outermost = (opening, brace.end())
    # A selection at run time would not reach the calls that the compiler evaluates.
    if outermost and "constexpr" in re.split(r"[;{}]", code[:outermost[0]])[-1]:
        return None
    return outermost


def combine(source: str, changes: dict[int, tuple[str, str]]) -> tuple[str, set[int]]:
    """Returns `source` with the numbered changes that lie inside a function, and their numbers."""
    branches: dict[tuple[int, int], str] = {}
    combined = set()
    for number, (before, after) in changes.items():
        if source.count(before) != 1 or before == after:
            continue
        mutated = source.replace(before, after)
        start = len(os.path.commonprefix([source, mutated]))
        end = len(source) - len(os.path.commonprefix([source[start:][::-1], mutated[start:][::-1]]))
        if body := enclosing_body(source, start, end):
            copy = mutated[body[0]:body[1] + len(after) - len(before)]
            branches[body] = branches.get(body, "") + f"if (::selected_mutant() == {number}) {copy} else "
            combined.add(number)
    for (start, end), alternatives in sorted(branches.items(), reverse=True):
        source = source[:start] + "{ " + alternatives + source[start:end] + " }" + source[end:]
    return SELECTOR + source, combined
