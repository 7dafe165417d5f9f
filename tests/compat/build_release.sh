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
rm -f examples/serving/**/{certificates,handshakes,*beast_parser}.cpp

# One unoptimized translation unit parses and instantiates raftkit's headers only once. Before 0.3, a few
# file-local names would clash in it, so they are renamed or qualified.
if [[ $commit == ac834ba || $commit == c5f929ca ]]; then
    sed -i 's/parse_integer/&_local/' examples/kvd/resp.cpp
    sed -E -i 's/\bsyntax( =|\))/syntax_local\1/' examples/kvd/local_commands.cpp
fi
if [[ $commit == c5f929ca ]]; then
    sed -E -i 's/([^._[:alnum:]](number|time_text))\(/\1_local(/g' examples/serving/overview_page.cpp
    sed -i '/^using .*::trimmed;/d; s/\btrimmed(/raftkit::detail::&/g' examples/serving/users.cpp
fi
printf '#include "%s"\n' examples/kvd/*.cpp examples/serving/**/*.cpp >kvd.cpp
export GLIBC_TUNABLES=glibc.malloc.hugetlb=1  # Huge pages save the compiler page faults.
"$@" -std=c++20 -O0 -w -DNDEBUG -Iinclude -Iexamples -c kvd.cpp -o kvd.o
"${@: -1}" kvd.o -pthread -lcrypt -o kvd
