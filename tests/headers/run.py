#!/usr/bin/env python3
"""Checks that every header of raftkit includes all that it needs.

  tests/headers/run.py [INCLUDE_DIRECTORY]     the last line is `N passed, N failed`

Compiling each header separately would parse the same dependencies hundreds of times. Instead, clang compiles
one module in which each header is a submodule. With local submodule visibility, a header sees only the
declarations and macros of the headers that it includes, as if it were compiled alone. Adapters are left out,
because they need the libraries that they adapt.

The CMake target all_verify_interface_header_sets does compile each header separately; it takes far longer.
"""

import pathlib
import re
import subprocess
import sys
import tempfile

COMPILER = ["clang++-16", "-std=c++20", "-pthread", "-xc++"]
WARNINGS = ["-Wall", "-Wextra", "-Wpedantic", "-Wconversion", "-Wshadow", "-Werror", "-ferror-limit=0",
            # Each submodule has its own copy of the unnamed enumerations of the C library.
            "-Wno-modules-ambiguous-internal-linkage"]
AS_MODULE = ["-fmodules", "-fno-implicit-modules", "-fno-implicit-module-maps", "-fmodule-name=raftkit",
             "-Xclang", "-fmodules-local-submodule-visibility", "-Xclang", "-emit-module"]


def standard_library_directory() -> pathlib.Path:
    dependencies = subprocess.run([*COMPILER, "-M", "-"], input="#include <cstddef>", check=True,
                                  capture_output=True, text=True).stdout
    return next(pathlib.Path(word).parent for word in dependencies.split() if word.endswith("/cstddef"))


def module_map(headers: list[pathlib.Path]) -> str:
    """The C++ standard headers are submodules too, so that each of them is parsed only once."""
    names = {name for path in headers
             for name in re.findall(r"^#include <([a-z_]+)>", path.read_text(encoding="utf-8"), re.M)}
    library = standard_library_directory()
    lines = [f'module "{name}" [system] {{ header "{library / name}" export * }}'
             for name in sorted(names - {"cassert"}) if (library / name).exists()]
    lines += [f'module "{path}" {{ header "{path}" export * }}' for path in headers]
    return "module raftkit {\n" + "\n".join(lines) + "\n}\n"


def compiler_errors(include: pathlib.Path, headers: list[pathlib.Path]) -> str:
    """Returns the output of the compiler, or an empty string if all headers are self-contained."""
    with tempfile.TemporaryDirectory() as work:
        pathlib.Path(work, "module.modulemap").write_text(module_map(headers), encoding="utf-8")
        done = subprocess.run([*COMPILER, *WARNINGS, *AS_MODULE, f"-I{include}", "-c", "module.modulemap",
                               "-o", "module.pcm"], cwd=work, capture_output=True, text=True)
    return "" if done.returncode == 0 else done.stderr or f"clang exited with status {done.returncode}"


def detects_missing_include() -> bool:
    """Tries the method on a header that compiles only after another one."""
    with tempfile.TemporaryDirectory() as work:
        first, second = pathlib.Path(work, "first.hpp"), pathlib.Path(work, "second.hpp")
        first.write_text("#pragma once\nstruct first {};\n")
        second.write_text("#pragma once\nstruct second { first member; };\n")
        return "second.hpp:2:" in compiler_errors(pathlib.Path(work), [first, second])


def main() -> int:
    default = pathlib.Path(__file__).resolve().parents[2] / "include"
    include = pathlib.Path(sys.argv[1]).resolve() if len(sys.argv) > 1 else default
    # The headers of RocksDB and gRPC do not compile in a module.
    headers = sorted(path for path in include.rglob("*.hpp")
                     if path.parent.name != "adapters" and not path.name.startswith(("rocksdb_", "grpc_")))
    if not headers:
        sys.exit(f"There are no headers in {include}.")
    if not detects_missing_include():
        sys.exit("clang accepted a header with a missing #include, so this check would prove nothing.")
    errors = compiler_errors(include, headers)
    failed = max(len(set(re.findall(r"^([^:\n]+):\d+:\d+: (?:fatal )?error", errors, re.M))), bool(errors))
    print(f"{errors}{len(headers) - failed} passed, {failed} failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
