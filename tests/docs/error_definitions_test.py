#!/usr/bin/env python3
"""Checks that the library raises its errors by the names in base/detail/errors, and that each definition is in use."""

import re
import sys

from error_sources import HEADERS, NAMED, STRING, code_of, definitions, is_where, library_code, literals_in


def literal_problems():
    """No header repeats a defined `where` as a literal, which could be reworded without its message."""
    names = {each.where: each.name for each in reversed(definitions())}
    for header, text in library_code().items():
        for found in re.finditer(STRING, text):
            where = literals_in(found[0])[0]
            if where in names and is_where(where, text[:found.start()]):
                yield f"{header}: write detail::{names[where]} instead of {found[0]}"


def unused_problems():
    """A header names each definition, or another definition that has the same `where`."""
    named = {found[1] for text in library_code().values() for found in NAMED.finditer(text)}
    used = {each.where for each in definitions() if each.name in named or each.array in named}
    for each in definitions():
        if each.where not in used:
            yield f"{each.header}: no header uses {each.name}"


def group_problems():
    """to_string() searches every group."""
    lookup = code_of(HEADERS / "base/impl/error_text.hpp")
    for group in sorted({each.name.partition(".")[0] for each in definitions()}):
        if not re.search(rf"\b{group}\b", lookup):
            yield f"base/impl/error_text.hpp: error_lookup does not search {group}"


if __name__ == "__main__":
    sys.exit("\n".join([*literal_problems(), *unused_problems(), *group_problems()]) or 0)
