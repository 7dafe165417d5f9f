#!/usr/bin/env bash
# Runs the soak test with the programs of a build: soak.sh BUILD_DIRECTORY CONFIGURATION [OPTION...]
set -eu
if [[ ! -d ${1:-} ]]; then
    echo "usage: soak.sh BUILD_DIRECTORY CONFIGURATION [OPTION...]; add --help after the directory for details" >&2
    exit 2
fi
build=$(realpath "$1")
export LEDGER=$build/bin/ledger RAFTCTL=$build/bin/raftctl KVD_PROXY=$build/bin/kvd_proxy
export KVD_FAULTS_LIBRARY=$build/tests/e2e/libkvd_faults.so KVD= KVLOAD= PYTHONDONTWRITEBYTECODE=1
for file in "$LEDGER" "$RAFTCTL" "$KVD_PROXY" "$KVD_FAULTS_LIBRARY"; do
    if [[ ! -e $file ]]; then
        echo "soak.sh: $file is missing. Build the targets ledger, raftctl, kvd_proxy and kvd_faults." >&2
        exit 2
    fi
done
exec python3 "$(dirname "${BASH_SOURCE[0]}")/soak.py" --output "$build/soak" "${@:2}"
