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
# No test needs TLS or Boost. From 0.4 on, examples/serving has subfolders, which ** also matches.
shopt -s globstar
rm -f examples/serving/**/{certificates,handshakes,http_beast_parser}.cpp

include() { printf '#include "%s"\n' "$@"; }

# Large unoptimized translation units build in a fraction of the time. From 0.3 on, file-local names are
# unique within a folder. Before 0.3, the names of a few files clash, so those are compiled separately.
if [[ $commit == ac834ba || $commit == c5f929ca ]]; then
    sources=(together.cpp examples/kvd/resp.cpp examples/kvd/local_commands.cpp)
    for source in examples/serving/{overview_page,users}.cpp; do
        if [[ -e $source ]]; then sources+=("$source"); fi
    done
    for source in examples/kvd/*.cpp examples/serving/*.cpp; do
        [[ " ${sources[*]} " == *" $source "* ]] || include "$source"
    done >together.cpp
else
    sources=(kvd.cpp serving.cpp)
    include examples/kvd/*.cpp >kvd.cpp
    include examples/serving/**/*.cpp >serving.cpp
fi
objects=()
for source in "${sources[@]}"; do
    objects+=("${source//\//_}.o")
    "$@" -std=c++20 -DNDEBUG -Iinclude -Iexamples -c "$source" -o "${objects[-1]}"
done
"${@: -1}" "${objects[@]}" -pthread -lcrypt -o kvd
