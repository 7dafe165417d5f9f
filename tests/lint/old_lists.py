"""Reads, checks and writes the lists of files that predate a lint check and are exempt from it.

A list may only shrink. Its first line states the number of entries, and each entry must be a file that
already existed at the list's baseline commit, possibly under another name."""

import os
import re
import subprocess
from dataclasses import dataclass
from pathlib import Path


def git(*arguments: str) -> list[str] | None:
    """Returns the lines that git prints, or None if git fails or is not installed."""
    try:
        done = subprocess.run(["git", *arguments], capture_output=True, text=True)
    except OSError:
        return None
    return done.stdout.splitlines() if done.returncode == 0 else None


@dataclass(frozen=True)
class OldList:
    """Describes one list: its file, its baseline commit, and the tools that its entries are exempt from."""

    path: str
    baseline: str
    tools: str

    def entries(self) -> set[str]:
        return {line for line in Path(self.path).read_text().splitlines() if line and not line.startswith("#")}

    def baseline_files(self) -> dict[str, str] | None:
        """Maps each file of the baseline commit to its current name. Returns None without git history.

        If a header moved and left a forwarding header behind, the current name is that of the moved text."""
        names = git("ls-tree", "-r", "--name-only", self.baseline)
        changes = git("diff", "-B", "-M", "--diff-filter=RC", "--name-status", self.baseline)
        if names is None or changes is None:
            return None
        moved = {old: new for _, old, new in (line.split("\t") for line in changes)}
        return {name: moved.get(name, name) for name in names}

    def check(self) -> str:
        """Returns the errors in the list, one per line, or an empty string if there are none."""
        entries = self.entries()
        errors = [f"{name}: no such file; remove the entry, or run tests/lint/run.py --list if the file moved"
                  for name in sorted(entries) if not os.path.isfile(name)]
        stated = re.match(r"# At most (\d+) files", Path(self.path).read_text())
        if stated is None or int(stated[1]) != len(entries):
            errors.append(f"the first line must state the number of entries ({len(entries)}), which may only decrease")
        baseline = self.baseline_files()
        if baseline is not None:
            errors += [f"{name}: new files may not be added to the list. A moved file counts as new once half of it "
                       "has changed. Remove the entry and fix the file's findings"
                       for name in sorted(entries - set(baseline) - set(baseline.values()))]
        return "\n".join(errors)

    def update(self, existing: list[str]) -> None:
        """Renames the entries of moved files and drops those that are not in `existing`. Requires git history."""
        baseline = self.baseline_files()
        if baseline is None:
            raise SystemExit(f"lint: commit {self.baseline} was not found; run git fetch --unshallow")
        entries = self.entries()
        # A file that was taken off the list stays off it, unless it has moved since the baseline.
        names = sorted({new for old, new in baseline.items() if old in entries or old != new} & set(existing))
        Path(self.path).write_text(
            f"# At most {len(names)} files are exempt from {self.tools}, because they are older than the check.\n"
            "# The number may only decrease. After moving a listed file, run tests/lint/run.py --list.\n"
            + "".join(name + "\n" for name in names))
