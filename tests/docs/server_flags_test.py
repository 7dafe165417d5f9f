"""Checks that reference/server-flags.md matches the --help output of kvd, sqlited and kvload."""

import os
import re
import subprocess
import sys
from pathlib import Path

from pages import MANUAL, check_generated

PAGE = MANUAL / "reference/server-flags.md"
SQLITED_HEADING = "Options specific to sqlited"
WIDTH_MAX = 100

INTRODUCTION = """# Server flags

This page lists the command-line options of the example servers `kvd` and `sqlited`, and of the load generator `kvload`.
The tables are generated from each program's `--help` output.

## kvd and sqlited

Both servers accept the same options, except for those in the two program-specific tables. Write an option as
`--name value` or `--name=value`, or put it in a [configuration file](../servers/running.md). For worked examples, see
the [runbook](../operations/runbook.md) and [Securing servers](../operations/securing-servers.md). The
[glossary](../start/concepts.md) defines terms such as learner, feature level and autopilot.
"""

KVLOAD_INTRODUCTION = """
## kvload

[`kvload`](../servers/kvd.md) writes keys to a `kvd` cluster and verifies that no acknowledged write was lost. Write an
option as `--name value`. Each run needs `--nodes` and at least one of `--seconds`, `--keys` and `--verify`.
"""

# Parts of a description that the page shows as code: quoted values, options, address formats, paths and calls.
CODE = re.compile(r"(?<!\w)'([a-z][a-z =-]*)'|(--[a-z-]+[a-z]|\b[A-Z]+(?:[=:][A-Z]+)+(?:,\.\.\.)?|(?<!\w)/[a-z]+"
                  r"|\w+\(\)|\{id\}|\bTLS_\w+|\b(?:FILE|DIR|SECONDS|BYTES|KEY|ROLE|N|ONCE|READONLY)\b)")

Sections = dict[str, list[tuple[str, str]]]  # For each heading, the terms and their descriptions.


def read_help(program: Path) -> Sections:
    text = subprocess.run([program, "--help"], check=True, capture_output=True, text=True, timeout=60).stdout
    for line in text.splitlines():
        if len(line) > WIDTH_MAX:
            sys.exit(f"{program.name} --help has a line of more than {WIDTH_MAX} columns: {line}")
    sections: Sections = {}
    for paragraph in text.split("\n\n")[2:]:  # The first two are the summary and the usage.
        heading, body = paragraph.split(":\n", 1)
        entries = [re.split(r"\s{2,}", entry.strip()) for entry in re.split(r"\n(?=  \S)", body)]
        sections[heading] = [(term, " ".join(lines)) for term, *lines in entries]
    return sections


def with_code_spans(text: str) -> str:
    return CODE.sub(lambda found: f"`{found[1] or found[2]}`", text)


def table(heading: str, entries: list[tuple[str, str]]) -> str:
    has_defaults = any("(default: " in description for _, description in entries)
    columns = ["Code", "Meaning"] if heading == "Exit codes" else ["Option", "Description"]
    rows = [columns + ["Default"] * has_defaults, ["---"] * (2 + has_defaults)]
    for term, description in entries:
        description, _, default = description.partition(" (default: ")
        default = default.removesuffix(")")
        default = f"`{default}`" if default and " " not in default else with_code_spans(default)
        description = with_code_spans(description)
        row = ["`" + term.replace("|", "\\|") + "`", description[0].upper() + description[1:] + "."]
        rows.append(row + [default] * has_defaults)
    return f"\n### {heading}\n\n" + "".join("| " + " | ".join(row) + " |\n" for row in rows)


def sqlited_table(sqlited: Path, shared: Sections) -> str:
    """Returns the table of sqlited's own options. If sqlited is not built, returns the page's table unchecked."""
    if not sqlited.exists():
        print("sqlited is not built, so its table is not checked")
        found = re.search(rf"\n### {SQLITED_HEADING}\n\n(\|.*\n)+", PAGE.read_text(encoding="utf-8"))
        return found[0] if found else ""
    sections = read_help(sqlited)
    own = sections.pop(SQLITED_HEADING)
    if sections != shared:
        sys.exit("kvd and sqlited describe their shared options differently")
    return table(SQLITED_HEADING, own)


def main() -> None:
    programs = Path(os.environ["RAFTKIT_BIN"])
    if not (programs / "kvd").exists() or not (programs / "kvload").exists():
        print("raftkit: not run: kvd and kvload are not built")
        sys.exit(77)
    kvd = read_help(programs / "kvd")
    kvd_heading = "Options specific to kvd"
    shared = {heading: entries for heading, entries in kvd.items() if heading != kvd_heading}
    text = INTRODUCTION
    for heading, entries in kvd.items():
        text += table(heading, entries)
        if heading == kvd_heading:
            text += sqlited_table(programs / "sqlited", shared)
    text += KVLOAD_INTRODUCTION
    text += "".join(table(heading, entries) for heading, entries in read_help(programs / "kvload").items())
    check_generated(PAGE, text)


if __name__ == "__main__":
    main()
