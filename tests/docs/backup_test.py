"""Runs the commands of servers/backup.md in an empty directory, and checks the states that they archive."""

import os
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from pages import MANUAL, blocks_of


def without_id_and_time(listing: str) -> str:
    return re.sub(r"cluster \w+|until \S+", "", listing)


def main() -> int:
    programs = Path(os.environ["RAFTKIT_BIN"]).resolve()
    if not (programs / "backup").exists():
        print("not run: the backup example was not built")
        return 77
    restore, listing, drill, encrypt = (block.code for block in blocks_of(MANUAL / "servers/backup.md"))
    with tempfile.TemporaryDirectory() as directory:

        def run(commands: str) -> str:
            return subprocess.run(["bash", "-e", "-o", "pipefail", "-c", commands], cwd=directory, check=True,
                                  stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True, errors="replace",
                                  env=dict(os.environ, PATH=f"{programs}:{os.environ['PATH']}"), timeout=600).stdout

        assert without_id_and_time(run(restore)) == without_id_and_time(listing)
        state = run("cat $(backup restore bucket newest)/section-*")
        assert "colour=red\nfruit=pear\n" in state, state
        assert "ok    restore the newest state" in run(drill)
        if shutil.which("openssl") and "built without libsodium" not in run("backup list . --key-file x 2>&1 || true"):
            assert run(encrypt).endswith(", encrypted with key 1\n")
        else:
            print("the encryption example was not run: it needs libsodium and openssl")
    return 0


if __name__ == "__main__":
    sys.exit(main())
