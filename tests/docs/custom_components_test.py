"""Builds one program from the examples of custom-components.md, and runs each of their conformance suites."""

import os
import re
import subprocess
import tempfile
from pathlib import Path

from pages import MANUAL, ROOT, blocks_of

PAGE = MANUAL / "guides/custom-components.md"


def main() -> None:
    code = "".join(f'#line {block.line} "{PAGE}"\n{block.code}' for block in blocks_of(PAGE)
                   if block.language == "cpp" and block.marker != "excerpt of")
    checks = re.findall(r"^void (check_my_\w+)\(\)", code, re.MULTILINE)
    assert checks == ["check_my_storage", "check_my_network", "check_my_transport", "check_my_client"], checks
    calls = "".join(f"{name}(); " for name in checks)
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "guide.cpp").write_text(f"{code}int main() {{ {calls}return failures != 0; }}\n", encoding="utf-8")
        subprocess.run([os.environ.get("CXX", "clang++-16"), "-std=c++20", "-Wall", "-Wextra", "-Werror", "-pthread",
                        f"-I{ROOT}/include", f"-I{ROOT}/examples/custom_policies", "guide.cpp", "-o", "guide"],
                       cwd=folder, check=True)
        subprocess.run(["./guide"], cwd=folder, check=True)


if __name__ == "__main__":
    main()
