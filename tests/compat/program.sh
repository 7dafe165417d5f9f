#!/usr/bin/env bash
# Compiles a user's program against today's headers and runs it in an empty folder:
#   program.sh SOURCE FOLDER COMPILER... [-- COMMAND EXPECTED]
# It must say what stands in its `// expect:` lines, or EXPECTED. Exit code 77: a library is missing.
# Precompiled mode is used if the program defines RAFTKIT_COMPILED, or if PRECOMPILED is set.
set -u
source=$1 place=$2
shift 2
compiler=()
while (($#)) && [[ $1 != -- ]]; do compiler+=("$1"); shift; done
command=${2-../program}
expected=${3-$(sed -n 's,^// expect: ,,p' "$source")}
include=$(cd "$(dirname "${BASH_SOURCE[0]}")/../../include" && pwd)
libraries=()
for name in zstd curl; do
    grep -q "adapters/\(${name}_codec\|s3_client\)" "$source" || continue
    if ! printf 'int main() {}' | "${compiler[-1]}" -x c++ - -l$name -o /dev/null 2>/dev/null; then
        echo "raftkit: not run: lib$name was not found (apt install libzstd-dev libcurl4-openssl-dev)"
        exit 77
    fi
    libraries+=("-l$name")
done
definitions=()
if grep -q tls_directory.hpp "$source"; then
    definitions+=(-DEXAMPLES_TLS)
    libraries+=(-lssl -lcrypto)
fi
rm -rf "$place"
mkdir -p "$place/run"
if [[ ${PRECOMPILED:-} ]] || grep -q '^#define RAFTKIT_COMPILED' "$source"; then
    definitions+=(-DRAFTKIT_COMPILED=)
    for name in impl impl_groups; do
        "${compiler[@]}" -std=c++20 -DRAFTKIT_COMPILED -I "$include" -c "$include/raftkit/$name.cpp" \
            -o "$place/$name.o" || exit 1
        libraries=("$place/$name.o" "${libraries[@]}")
    done
fi
"${compiler[@]}" -std=c++20 "${definitions[@]}" -I "$include" -c "$source" -o "$place/program.o" &&
    "${compiler[-1]}" "$place/program.o" -o "$place/program" -pthread "${libraries[@]}" || exit 1
# Some programs have fixed ports, so only one of them runs on a host at a time. The lock is on a
# directory, because a lock file in /tmp could be opened only by the user who created it.
(cd "$place/run" && flock -o /tmp timeout -k 5 1200 bash -c "$command" </dev/null >../said)
status=$?
if diff <(printf '%b\n' "$expected") "$place/said" && ((status == 0)); then
    rm -rf "$place/run"  # logs of 64 MiB
    exit 0
fi
echo "exit code $status; above: < what it said in its release, > what it says now"
exit 1
