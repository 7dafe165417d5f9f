#!/usr/bin/env bash
# build_release.sh COMMIT FOLDER COMPILER...: makes FOLDER/kvd of an earlier release, once.
set -euo pipefail
commit=$1 into=$2
shift 2
kit=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
[[ -x $into/kvd ]] && exit 0
if ! git -C "$kit" cat-file -e "$commit^{commit}" 2>/dev/null; then
    echo "this checkout lacks commit $commit, whose kvd the test builds. Fetch it: git fetch --unshallow"
    exit 1
fi
mkdir -p "$into"
cd "$into"
git -C "$kit" archive "$commit" include examples/kvd examples/serving | tar -x
rm -f examples/serving/{certificates,handshakes}.cpp # The kvd of 0.2 is built without TLS.

# One unoptimized translation unit builds in a fraction of the time. A few files are compiled separately,
# because their file-local names clash with those of others.
sources=(together.cpp examples/kvd/resp.cpp examples/kvd/local_commands.cpp)
for source in examples/serving/{overview_page,users}.cpp; do
    if [[ -e $source ]]; then sources+=("$source"); fi
done
for source in examples/kvd/*.cpp examples/serving/*.cpp; do
    [[ " ${sources[*]} " == *" $source "* ]] || echo "#include \"$source\""
done >together.cpp
objects=()
for source in "${sources[@]}"; do
    objects+=("${source//\//_}.o")
    "$@" -std=c++20 -DNDEBUG -Iinclude -Iexamples -c "$source" -o "${objects[-1]}"
done
"${@: -1}" "${objects[@]}" -pthread -lcrypt -o kvd
