#!/usr/bin/env bash
# Installs what the tests need, builds and runs them on a fresh Debian 12, where bash and apt are all
# there is. No step is skipped or failed because of elapsed time. The run ends with a table of the
# minutes that each step took.
#
#   tests/run.sh              the steps in their order
#   tests/run.sh --long       the long run: also whole nodes under sanitizers and the browser, and
#                             every step with all that it has
#   tests/run.sh STEP...      only these: any of `steps` below, `nodes` or `browser`
#
# The last line is `N passed, N failed`: the test cases that really ran, over all steps. A build that
# breaks counts as one failure; what cannot run here is listed as `not run`, with the reason.
set -uo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.." || exit 2

steps=(clients release compat lint fuzz parts tsan headers benches mutants)
passed=0
failed=0
not_run=()
causes=()
logs=build/test-logs
mkdir -p "$logs"
jobs=$(nproc)
# A cache of compilations serves every checkout, wherever it lies.
export CCACHE_BASEDIR=$PWD CCACHE_NOHASHDIR=1
# Simulations must be the same in every build: the first one leaves its fingerprints there.
export RAFTKIT_RUNS=$PWD/build/runs
rm -rf "$RAFTKIT_RUNS" && mkdir -p "$RAFTKIT_RUNS"
export CTEST_PARALLEL_LEVEL=$jobs CMAKE_BUILD_PARALLEL_LEVEL=$jobs CXX=g++

say() { printf '%s\n' "$*"; }
minutes() { awk -v s="$1" 'BEGIN { printf "%.1f", s / 60 }'; }

# ---- packages ------------------------------------------------------------------------------------

packages=(g++ cmake ninja-build ccache doctest-dev libbenchmark-dev
          clang-16 libclang-rt-16-dev clang-format-16 clang-tidy-16
          redis-tools redis-server libraft-dev pkgconf python3 prometheus libcurl4-openssl-dev
          libsqlite3-dev libhttp-parser-dev nlohmann-json3-dev libzstd-dev libsodium-dev libasio-dev
          libboost-dev libuv1-dev python3-redis libssl-dev openssl curl)

missing_packages() {
    local package
    for package in "${packages[@]}"; do
        dpkg-query -W -f '${Status}\n' "$package" 2>/dev/null | grep -q '^install ok' ||
            say "$package"
    done
    # Node may come from elsewhere, and Debian's package would then be in conflict with it.
    command -v node >/dev/null || say nodejs
    command -v npm >/dev/null || say npm
}

# Packages start services when they are installed, unless this says no, and with every boot. Redis and
# Prometheus stay off: of the latter the tests need promtool.
as_root() { if ((EUID == 0)); then "$@"; else sudo "$@"; fi; }
apt_install() {
    as_root env DEBIAN_FRONTEND=noninteractive apt-get install -y -q --no-install-recommends "$@" \
        >>"$logs/install.log" 2>&1
}

install() {
    local missing package policy=/usr/sbin/policy-rc.d ours=no
    mapfile -t missing < <(missing_packages)
    ((${#missing[@]})) || return 0
    if ((EUID != 0)) && ! command -v sudo >/dev/null; then
        say "Not root and no sudo. As root: apt-get install ${missing[*]}"
        return 1
    fi
    say "installing ${missing[*]}"
    if [[ ! -e $policy ]]; then
        printf '#!/bin/sh\nexit 101\n' | as_root tee "$policy" >/dev/null
        as_root chmod +x "$policy"
        ours=yes
        trap 'as_root rm -f /usr/sbin/policy-rc.d' EXIT
    fi
    as_root apt-get update -q >"$logs/install.log" 2>&1
    # One package that cannot be had must not keep the others away.
    apt_install "${missing[@]}" || for package in "${missing[@]}"; do apt_install "$package"; done
    [[ $ours == yes ]] && as_root rm -f "$policy" && trap - EXIT
    for package in redis-server prometheus; do
        [[ " ${missing[*]} " == *" $package "* ]] && command -v systemctl >/dev/null &&
            as_root systemctl disable "$package" >>"$logs/install.log" 2>&1
    done
    mapfile -t missing < <(missing_packages)
    for package in "${missing[@]}"; do
        not_run+=("what needs $package: apt could not install it ($logs/install.log)")
    done
    return 0
}

# Debian has no Conan; conda-forge has one, for whom has micromamba. Behind everything else on the PATH,
# for it brings a Python along.
install_conan() {
    command -v conan >/dev/null && return 0
    command -v micromamba >/dev/null || return 0
    [[ -x build/tools/bin/conan ]] ||
        micromamba create -y -q -p build/tools -c conda-forge conan >>"$logs/install.log" 2>&1
    PATH+=:$PWD/build/tools/bin
}

# ---- steps ---------------------------------------------------------------------------------------

# A build; its output is shown when it fails. What it takes is told apart from what its tests take.
declare -A built_in
build() {
    local step=$1 log=$logs/$1.build.log from=$SECONDS status=0
    # Huge pages spare the compilers page faults. Not for tests, which measure memory.
    local -x GLIBC_TUNABLES=glibc.malloc.hugetlb=1
    shift
    "$@" >>"$log" 2>&1 || status=$?
    built_in[$step]=$((${built_in[$step]:-0} + SECONDS - from))
    ((status == 0)) && return 0
    tail -n 60 "$log"
    say "failed: $* (all of it: $log)"
    return 1
}

# The end of a step whose build did not come to its end.
not_built() {
    ((failed += 1))
    return 1
}

configure_and_build() { # step, preset, extra configure arguments... -- build arguments...
    local step=$1 preset=$2 directory=build/$2 configure=()
    shift 2
    while (($#)) && [[ $1 != -- ]]; do
        [[ $1 == -B ]] && directory=$2
        configure+=("$1")
        shift
    done
    shift
    : >"$logs/$step.build.log"
    build "$step" cmake --preset "$preset" "${configure[@]}" &&
        build "$step" cmake --build "$directory" "$@"
}

# Lines of ctest, of doctest, of sanitizers and of the end-to-end tests. They are repeated at the end of
# the run, where they are looked for.
tells_a_failure='\*\*\*(Failed|Timeout|Exception)|: (FATAL )?ERROR: |^SUMMARY: |^failed: '

# Runs ctest and adds its test cases to the totals: those that doctest counts, a line of the form
# `N passed, N failed` of any other program, else the test itself.
run_ctest() { # step, directory, ctest arguments...
    local step=$1 directory=$2 log=$logs/$1.ctest.log status=0 counts line ran failures
    shift 2
    local -x ASAN_OPTIONS=detect_stack_use_after_return=1:strict_string_checks=1
    local -x UBSAN_OPTIONS=print_stacktrace=1
    local -x TSAN_OPTIONS=halt_on_error=1:second_deadlock_stack=1
    rm -f "$directory/Testing/Temporary/LastTest.log"
    ctest --test-dir "$directory" --no-tests=error --output-on-failure "$@" >"$log" 2>&1 ||
        status=$?
    grep -vE '^ *(Start +[0-9]+:|[0-9]+/[0-9]+ Test +#[0-9]+:.*Passed )' "$log" | tail -n 200
    mapfile -t -O "${#causes[@]}" causes < <(grep -E "$tells_a_failure" "$log" | head -n 12 | cut -c -600)
    counts=$(awk -f tests/count.awk "$log" "$directory/Testing/Temporary/LastTest.log")
    read -r ran failures <<<"${counts:-0 0}"
    while IFS= read -r line; do not_run+=("$step: $line"); done < <(tail -n +2 <<<"$counts")
    # Any complaint of ctest counts as at least one failure.
    ((status != 0 && failures == 0)) && failures=1
    say "$step: $ran test cases passed, $failures failed"
    ((passed += ran, failed += failures))
    return "$status"
}

# Runs a program whose last line is `N passed, N failed`, and adds that to the totals.
run_counted() { # step, command...
    local log=$logs/$1.log status=0 ran failures
    shift
    "$@" >"$log" 2>&1 || status=$?
    tail -n 200 "$log"
    read -r ran failures <<<"$(sed -n 's/^\([0-9]*\) passed, \([0-9]*\) failed$/\1 \2/p' "$log" | tail -n 1)"
    ((passed += ${ran:-0}, failed += ${failures:-1}))
    return "$status"
}

step_release() {
    configure_and_build release tests -- || { not_built; return; }
    [[ " ${steps[*]} " == *" release "*"lint "* ]] && start_lint
    run_ctest release build/tests -LE '^(compat|browser)$'
}

# What users of earlier releases have. The long run compiles all of their programs.
step_compat() {
    local all=()
    [[ $long ]] && all=(-C Long)
    configure_and_build compat tests -- || { not_built; return; }
    run_ctest compat build/tests -L '^compat$' "${all[@]}"
}

# Layout, and what clang-tidy finds; the long run looks at tests, too. It needs no build, so it begins
# beside the release's tests at the lowest priority: many of those mostly wait.
lint_job=
start_lint() {
    local quick=(--quick)
    [[ $long ]] && quick=()
    command -v clang-format-16 >/dev/null && command -v clang-tidy-16 >/dev/null || return 0
    : >"$logs/lint.job.log"
    nice -n 19 tests/lint/run.py "${quick[@]}" >>"$logs/lint.job.log" 2>&1 &
    lint_job=$!
    trap '[[ $lint_job ]] && kill "$lint_job" 2>/dev/null' EXIT
}
step_lint() {
    [[ $lint_job ]] || start_lint
    if [[ ! $lint_job ]]; then
        not_run+=("lint: a tool was not found (apt install clang-format-16 clang-tidy-16)")
        return 0
    fi
    run_counted lint tail -n +1 -f --pid="$lint_job" "$logs/lint.job.log"
    local status=0
    wait "$lint_job" || status=$?
    lint_job=
    return "$status"
}

# Whether the defects of tests/mutants/list.txt still have their places. One that has not is a warning.
step_mutants() { tests/mutants/run.sh --moved && ((passed += 1)); }

# They are measured by hand; here they only have to run.
step_benches() {
    configure_and_build benches tests -D RAFTKIT_BUILD_BENCHMARKS=ON -D RAFTKIT_BENCHES_SMOKE=ON -- ||
        { not_built; return; }
    run_counted benches bench/run.sh --smoke --bin build/tests/bin
}

# Clang makes instrumented code in half the time that g++ takes, and so it sees every test once.
clang=()
find_clang() { command -v clang++-16 >/dev/null && clang=(-D CMAKE_CXX_COMPILER=clang++-16); }

# Both sanitizers, in two steps: the parts by themselves, where bytes are read and written; then what
# has whole nodes, which takes five times as long to build and to run. What only compiles, looks at
# object files or builds projects of its own gains nothing from sanitizers, which add types of their
# own; thousands of bare cores less than whole nodes do. Of the end-to-end tests those run that send a
# server garbage and every command; the others would take minutes more.
parts=(base core io policy storage snapshot transport session paper fuzz kvd)
under_asan() { # step, arguments of ctest... -- build arguments...
    find_clang
    local step=$1 filter=()
    shift
    while [[ $1 != -- ]]; do filter+=("$1"); shift; done
    configure_and_build "$step" asan-ubsan "${clang[@]}" "$@" || { not_built; return; }
    run_ctest "$step" build/asan-ubsan "${filter[@]}" \
        -E '^(prometheus|node/object.*|core/sim.*|e2e/(command_line|beside_redis|failover|snapshots|tools|clients))$'
}
any_part() { local IFS='|'; echo "${parts[*]}"; }
step_parts() {
    local targets=("${parts[@]/#/raftkit_}")
    under_asan parts -L "^($(any_part))\$" -- --target "${targets[@]/%/_tests}"
}
step_nodes() { under_asan nodes -LE "^($(any_part)|packaging|compile_fail|clients|browser)\$" --; }

# What servers show in a browser, which no other step needs.
step_browser() {
    local missing
    mapfile -t missing < <(packages=(chromium chromium-driver); missing_packages)
    ((${#missing[@]})) && say "installing ${missing[*]}" && apt_install "${missing[@]}"
    configure_and_build browser tests -- --target kvd kvload kvd_proxy || { not_built; return; }
    run_ctest browser build/tests -L '^browser$'
}

# Each header alone under clang; what it does not include itself, nobody includes for it.
step_headers() {
    if ! find_clang; then
        not_run+=("headers: clang++-16 was not found (apt install clang-16)")
        return 0
    fi
    run_counted headers tests/headers/run.py
}

# What has threads, by ThreadSanitizer.
step_tsan() {
    find_clang
    configure_and_build tsan tsan "${clang[@]}" -- --target raftkit_threaded_tests || { not_built; return; }
    run_ctest tsan build/tsan -L '^threads$'
}

# A short run of each; `tests/fuzz/run.sh SECONDS` is the long one.
step_fuzz() {
    if ! find_clang; then
        not_run+=("fuzz: clang++-16 was not found (apt install clang-16)")
        return 0
    fi
    local status=0
    run_counted fuzz tests/fuzz/run.sh 5 || status=$?
    built_in[fuzz]=$(sed -n 's/^built .* in \([0-9]*\) s.*/\1/p' "$logs/fuzz.log")
    return "$status"
}

npm_is_cut_off='E(NOTFOUND|AI_AGAIN|CONN(REFUSED|RESET)|TIMEDOUT|HOSTUNREACH|40.|50.)|network'

# The libraries of other languages, fetched at the versions of the lock file.
step_clients() {
    local folder=tests/e2e/clients
    [[ -f $folder/package-lock.json ]] || return 0
    if ! (cd "$folder" && npm ci --ignore-scripts --no-audit --no-fund) >"$logs/clients.log" 2>&1; then
        if grep -qE "$npm_is_cut_off" "$logs/clients.log"; then
            not_run+=("clients: npm cannot reach its packages; transcripts are replayed instead")
            return 0
        fi
        tail -n 20 "$logs/clients.log"
        ((failed += 1))
        return 1
    fi
}

# ---- the run -------------------------------------------------------------------------------------

begin=$SECONDS
problems=()
declare -A took
# A bar on a terminal: how far the build, then the tests of a step are, as their logs say.
show_progress() { # step
    local done all bar='########################################'
    while sleep 1; do
        read -r done all < <(cat "$logs/$1.build.log" "$logs/$1.ctest.log" 2>/dev/null |
            sed -nE 's/^\[? *([0-9]+)\/([0-9]+)(\]| Test).*/\1 \2/p' | tail -n 1)
        ((all > 0)) && printf '\r%-10s [%-40s] %d/%d ' "$1" "${bar:0:40 * done / all}" "$done" "$all"
    done
}
run_step() {
    local from=$SECONDS watcher=
    say "== $1"
    rm -f "$logs/$1".{build,ctest}.log
    if [[ -t 1 ]]; then
        show_progress "$1" &
        watcher=$!
    fi
    "$2" || problems+=("$1")
    if [[ $watcher ]]; then
        kill "$watcher"
        wait "$watcher" 2>/dev/null
        printf '\r\033[K'
    fi
    took[$1]=$((SECONDS - from))
    say "== $1: $(minutes "${took[$1]}") minutes"
}

# The clients come first: the tests of the release build use what they bring.
long=
[[ ${1-} == --long ]] && long=yes steps+=(nodes browser) && shift
(($#)) && steps=("$@")

run_step install install
install_conan
command -v ninja >/dev/null && export CMAKE_GENERATOR=Ninja
for tool in cmake g++; do
    command -v "$tool" >/dev/null || { say "$tool was not found (apt install $tool)"; exit 2; }
done
for step in "${steps[@]}"; do
    declare -F "step_$step" >/dev/null || { say "there is no step $step"; exit 2; }
    run_step "$step" "step_$step"
done

total=$((SECONDS - begin))
printf '\n%-10s %7s %7s %7s\n' minutes build run all
for step in install "${steps[@]}"; do
    [[ ${took[$step]:-} ]] || continue
    compiled=${built_in[$step]:-0}
    printf '%-10s %7s %7s %7s\n' "$step" "$(minutes "$compiled")" \
        "$(minutes $((took[$step] - compiled)))" "$(minutes "${took[$step]}")"
done
printf '%-10s %23s\n\n' total "$(minutes $total)"
for line in "${not_run[@]}"; do say "not run: $line"; done
((${#causes[@]})) && printf '%s\n' "${causes[@]}"
((${#problems[@]})) && say "failed steps: ${problems[*]}"
status=0
((failed > 0 || passed == 0 || ${#problems[@]} > 0)) && status=1
say "$passed passed, $failed failed"
exit $status
