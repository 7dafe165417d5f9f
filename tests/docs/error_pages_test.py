#!/usr/bin/env python3
"""Checks reference/errors.md and operations/troubleshooting.md against the code."""

import re
import sys

from error_sources import HEADERS, code_of, literals_in
from pages import MANUAL, ROOT

ERRORS = (MANUAL / "reference/errors.md").read_text(encoding="utf-8")
TROUBLESHOOTING = (MANUAL / "operations/troubleshooting.md").read_text(encoding="utf-8")
GOLDEN = (ROOT / "tests/docs/error_messages.txt").read_text(encoding="utf-8")

# These headers print text that does not come from to_string(error).
PRINTING_HEADERS = ("adapters/**/tls_*.hpp", "base/assert.hpp", "base/result.hpp", "node/impl/first_start.hpp",
                    "policy/impl/log_lines.hpp", "port/detail/machine_call.hpp")


def outcome_problems():
    """The tables list each code once, with the outcome that outcome_of() returns."""
    header = code_of(HEADERS / "base/error.hpp")
    groups = re.findall(r"((?:case errc::\w+:\s*)+)return outcome::(\w+)", header)
    expected = sorted((code, outcome) for cases, outcome in groups for code in re.findall(r"errc::(\w+)", cases))
    listed = sorted(re.findall(r"^\| `(\w+)` \| `(done|not_done|unknown)` \|", ERRORS, re.MULTILINE))
    if listed != expected:
        yield f"errors.md and outcome_of() disagree: {sorted(set(listed) ^ set(expected)) or 'a code is listed twice'}"


def reply_lost_problems():
    """The section on reply_lost lists each `where` with which the library returns that code."""
    section = ERRORS.split("\n## `reply_lost`\n")[1].split("\n## ")[0]
    listed = set(re.findall(r"^\| `([^`]+)` \|", section, re.MULTILINE)) - {"where"}
    expected = set(re.findall(r'^reply_lost "(.+)"', GOLDEN, re.MULTILINE))
    if listed != expected:
        yield f"errors.md and the code disagree on the causes of reply_lost: {sorted(listed ^ expected)}"


def quotation_problems():
    """Each message in a block quote or in the first column of a table is one that the library prints."""
    messages = [line.strip() for line in GOLDEN.splitlines() if line.startswith(" ")]
    printed = [text for pattern in PRINTING_HEADERS for header in HEADERS.glob(pattern)
               for text in literals_in(code_of(header))]
    quotations = re.findall(r"^[>|] `([^`]+)`", TROUBLESHOOTING, re.MULTILINE)
    if not quotations:
        yield "troubleshooting.md quotes no message"
    for quotation in quotations:
        pieces = [piece.strip() for piece in re.split(r"\b(?:N|PATH|NODE)\b", quotation)]
        pattern = re.compile(".*".join(map(re.escape, pieces)))
        is_printed = all(any(piece in text for text in printed) for piece in pieces)
        if not is_printed and not any(map(pattern.search, messages)):
            yield f"troubleshooting.md quotes a message that the library does not print: {quotation}"


if __name__ == "__main__":
    sys.exit("\n".join([*outcome_problems(), *reply_lost_problems(), *quotation_problems()]) or 0)
