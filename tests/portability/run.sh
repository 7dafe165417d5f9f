#!/usr/bin/env bash
# Builds examples/hello.cpp and the simulator for other platforms and with newer compilers, and runs
# them where that is possible. Every run of the simulator must give the same fingerprints.
#
#   tests/portability/run.sh [CHECK...]     checks: macos freebsd narrow aarch64 gcc clang (default: all)
#
# TOOLS names the conda-forge environment that has zig and the compilers. `tests/run.sh platforms`
# installs it. The last line of the output is `N passed, N failed`.
set -uo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.." || exit 2

tools=${TOOLS:-$PWD/build/platform-tools}
out=$PWD/build/platforms
flags=(-std=c++20 -O0 -Wall -Wextra -Wpedantic -Wconversion -Wshadow -Werror -Iinclude -pthread)
zig=("$tools/bin/zig" c++ -g0 -fno-sanitize=undefined -Wno-nullability-completeness)

# Builds both programs into $out/NAME.
build() { # name, compiler command...
    local place=$out/$1
    shift
    rm -rf "$place" && mkdir -p "$place" &&
        "$@" "${flags[@]}" examples/hello.cpp -o "$place/hello" &&
        "$@" "${flags[@]}" tests/portability/simulate.cpp -o "$place/simulate"
}

# Starts hello twice, so that it reads the log that it has written, and runs the simulator.
run() { # name, emulator...
    local place=$out/$1 address=127.0.0.1:$((12000 + RANDOM % 20000)) reply
    shift
    reply=$(cd "$place" && "$@" ./hello 1 "$address" <<<"to be" >/dev/null &&
        "$@" ./hello 1 "$address" <<<"or not") || return
    [[ $reply == "to be or not " ]] || { echo "hello replied '$reply'" && return 1; }
    "$@" "$place/simulate" >"$place/fingerprints" && diff "$out/fingerprints" "$place/fingerprints"
}

# For a system that cannot be run here, also compiles impl.cpp and all public headers except the adapters.
cross_compile() { # name, target, more options...
    local compiler=("${zig[@]}" -target "${@:2}") place=$out/$1
    build "$1" "${compiler[@]}" || return
    grep -o '<raftkit/[a-z0-9_/]*\.hpp>' include/raftkit/docs/reference/headers.md |
        grep -v adapters/ | sed 's/^/#include /' >"$place/headers.cpp"
    "${compiler[@]}" "${flags[@]}" -c "$place/headers.cpp" -o "$place/headers.o" &&
        "${compiler[@]}" "${flags[@]}" -DRAFTKIT_COMPILED -c include/raftkit/impl.cpp -o "$place/impl.o"
}

check_macos() { cross_compile macos aarch64-macos.11.0; }
# Nothing is linked, because zig's runtime libraries for FreeBSD lack __cpu_model and std::atomic::wait.
check_freebsd() { cross_compile freebsd x86_64-freebsd -c; }
check_aarch64() { build aarch64 "${zig[@]}" -target aarch64-linux-musl && run aarch64 qemu-aarch64; }
check_gcc() { build gcc "$tools/bin/x86_64-conda-linux-gnu-g++" "-Wl,-rpath,$tools/lib" && run gcc; }
check_clang() {
    build clang "$tools/bin/clang++" -stdlib=libc++ "-L$tools/lib" "-Wl,-rpath,$tools/lib" && run clang
}
check_narrow() { # A 32-bit target gets exactly one error.
    local errors
    errors=$("${zig[@]}" -target x86-linux-gnu "${flags[@]}" -c examples/hello.cpp -o "$out/narrow.o" 2>&1 |
        grep 'error: ')
    [[ $errors == *"raftkit needs a 64-bit target"* && $errors != *$'\n'* ]] || { echo "$errors" && return 1; }
}

if [[ ! -x $tools/bin/zig ]]; then
    echo "$tools/bin/zig was not found. Run tests/run.sh platforms, which installs it with micromamba." >&2
    exit 2
fi
mkdir -p "$out"
clang++-16 "${flags[@]}" tests/portability/simulate.cpp -o "$out/simulate" &&
    "$out/simulate" >"$out/fingerprints" || exit 1

checks=("$@")
(($#)) || checks=(macos freebsd narrow aarch64 gcc clang)
passed=0 failed=0
for check in "${checks[@]}"; do
    if "check_$check"; then
        echo "ok      $check" && ((passed += 1))
    else
        echo "FAILED  $check" && ((failed += 1))
    fi
done
echo "$passed passed, $failed failed"
((failed == 0))
