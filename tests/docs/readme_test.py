"""Installs raftkit, builds the program of README.md with the CMake lines beside it, and runs it twice."""

import os
import re
import subprocess
import tempfile
from pathlib import Path

from getting_started import with_free_ports
from installation_test import install
from pages import ROOT, blocks_of


def main():
    page = ROOT / "README.md"
    commands, program, project = (next(block.code for block in blocks_of(page) if block.language == language)
                                  for language in ("sh", "cpp", "cmake"))
    [build] = re.findall(r"`(cmake -B [^`]*)`", page.read_text(encoding="utf-8"))
    with tempfile.TemporaryDirectory() as name:
        home = Path(name)
        install(commands, home)
        (home / "tickets.cpp").write_text(with_free_ports(program))
        (home / "CMakeLists.txt").write_text(project)
        subprocess.run(["bash", "-ec", build], cwd=home, env=dict(os.environ, HOME=name), check=True)
        tickets = [subprocess.check_output(home / "build/tickets", cwd=home, text=True) for _ in range(2)]
        assert tickets == ["1\n", "2\n"], tickets


if __name__ == "__main__":
    main()
