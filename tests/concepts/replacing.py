"""Holds the tables of concepts/replacing.md against the code: replacing.py COMPILER INCLUDE_DIRECTORY

Types that are made of the page's signatures must satisfy the concepts, and the page must have every member
that the node calls on a storage or a transport, or that the suites report as optional.
"""

import collections
import pathlib
import re
import subprocess
import sys

CONCEPTS = {"Storage": "storage", "Transport": "transport", "writer": "snapshot_writer", "reader": "snapshot_reader",
            "SnapshotStore": "snapshot_store", "ObjectClient": "object_client", "Codec": "chunk_codec",
            "Policies": "executor"}
LISTS = {"Storage": "storage", "Transport": "transport", "SnapshotStore": "store", "writer": "writer", "reader": "reader"}
PRELUDE = """#include <raftkit/concepts/diagnose.hpp>
using namespace raftkit;
struct Scrubber { result<log_scrubbed> step(); };
template <class... Members>
constexpr bool lists(std::string_view text, int count, detail::optional_members<Members...>) {
    return count == sizeof...(Members) && ((text.find(Members::signature) != text.npos) && ...);
}
"""


def tables(page):
    """(part, "required" or "optional") -> [(signature, concept or "")]"""
    found = collections.defaultdict(list)
    for part, kind, rows in re.findall(r"^\| (\w+): (required|optional) .*\n((?:\|.*\n)+)", page, re.MULTILINE):
        found[part, kind] = re.findall(r"^\| `([^`]+)` \|(?: `([\w:]+)` \|)?", rows, re.MULTILINE)
    return found


def program(rows):
    lines = [PRELUDE]
    for part, concept in CONCEPTS.items():
        required, optional = ("".join(f"{each}; " for each, _ in rows[part, kind]) for kind in ("required", "optional"))
        if part == "SnapshotStore":
            required = "using writer = ::writer; using reader = ::reader; " + required
        lines += [f"struct {part} {{ {required} }};", f"struct full_{part} : {part} {{ {optional} }};",
                  f"static_assert({concept}<{part}>);"]
        lines += [f"static_assert({each}<{part}>);" for _, each in rows[part, "required"] if each]
        lines += [f"static_assert({each}<full_{part}> && !{each}<{part}>);" for _, each in rows[part, "optional"]]
        if part in LISTS:
            count = len(rows[part, "optional"])
            lines.append(f'static_assert(lists("{optional}", {count}, detail::optional_in_{LISTS[part]}::all{{}}));')
    return "\n".join(lines)


def main(compiler, include):
    kit = pathlib.Path(include) / "raftkit"
    rows = tables((kit / "concepts/replacing.md").read_text(encoding="utf-8"))
    node = "".join(path.read_text(encoding="utf-8") for path in (kit / "node").rglob("*.hpp"))
    for part in ("Storage", "Transport"):
        listed = " ".join(each for each, _ in rows[part, "required"] + rows[part, "optional"])
        for name in re.findall(rf"\b{part.lower()}(?:\(\))?\.(\w+)\(", node):
            if f" {name}(" not in listed:
                sys.exit(f"the node calls {part}::{name}, which concepts/replacing.md does not list: add a row")
    command = [compiler, "-std=c++20", "-fsyntax-only", f"-I{include}", "-xc++", "-"]
    sys.exit(subprocess.run(command, input=program(rows), text=True, check=False).returncode)


if __name__ == "__main__":
    main(*sys.argv[1:])
