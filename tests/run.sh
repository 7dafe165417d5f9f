#!/usr/bin/env bash
# Installs what the tests need on Debian 12, then builds and runs them. The steps of each tier are fixed:
# nothing is skipped or cut off because of elapsed time. tests/README.md describes the steps.
#
#   tests/run.sh                  the library's unit tests, and a sample of the simulator, the crash points,
#                                 the end-to-end tests and the stored data of earlier releases
#   tests/run.sh --ci             also their exhaustive forms, the tests of the adapters and the examples,
#                                 lint, sanitizers, fuzzing and the upgrade from the previous release;
#                                 this is what .ci/run runs
#   tests/run.sh --long           everything, including the builds with g++, every way of packaging, and
#                                 the upgrades from older releases
#   tests/run.sh --layer NAME     rebuild and run the unit tests of one layer, such as core or node
#   tests/run.sh STEP...          only these steps
#   tests/run.sh --dry-run ...    print the steps and what would be installed, and change nothing
#
# The run ends with the minutes that each step took and a line `N passed, N failed`, which counts test
# cases. A build that fails counts as one failure.
set -uo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.." || exit 2

main_steps=(main)
ci_steps=("${main_steps[@]}" extended portable headers sources fuzz asan tsan lint)
long_steps=("${ci_steps[@]}" gcc release platforms seeds benches asan_all browser mutants)
layers=(base core io port concepts policy storage snapshot transport session node typed testing paper
        compiled groups remote adapters compat kvd sqlited inspect backup fuzz models exhaustive header_only project)

passed=0
failed=0
not_run=()
causes=()
logs=build/test-logs
jobs=$(nproc)
# Many tests mostly wait for timers, sockets or the disk, so more of them run than there are cores.
export CTEST_PARALLEL_LEVEL=${CTEST_PARALLEL_LEVEL:-$((jobs * 2 + 1))}
export CMAKE_BUILD_PARALLEL_LEVEL=$jobs CMAKE_GENERATOR=Ninja
export CXX=g++  # The preset `release` names no compiler.
# If ccache is installed, one cache serves every checkout.
export CCACHE_BASEDIR=$PWD CCACHE_NOHASHDIR=1
# Huge pages save the compilers page faults. run_ctest turns them off, because some tests measure memory.
export GLIBC_TUNABLES=glibc.malloc.hugetlb=1
# Every build must simulate the same runs. The first build stores their fingerprints here.
export RAFTKIT_RUNS=$PWD/build/runs
# This limit only ends a test that hangs. It is far above the time of any test on a busy machine.
hang_seconds=3600

say() { printf '%s\n' "$*"; }
minutes() { awk -v s="$1" 'BEGIN { printf "%.1f", s / 60 }'; }

source tests/install.sh

# ---- building and counting -------------------------------------------------------------------------

# Runs a build command of the current step, and shows its output only if it fails.
declare -A build_seconds
logged_build() { # command...
    local log=$logs/$step.build.log from=$SECONDS status=0
    "$@" >>"$log" 2>&1 || status=$?
    build_seconds[$step]=$((${build_seconds[$step]:-0} + SECONDS - from))
    ((status == 0)) && return 0
    tail -n 60 "$log"
    say "failed: $* (the whole output is in $log)"
    ((failed += 1))
    return 1
}

configure_options=()  # A step can override settings of its preset.
build() { # preset, targets...
    local preset=$1
    shift
    logged_build cmake --preset "$preset" "${configure_options[@]}" || return
    # If the directory was made with another compiler, CMake has just dropped the preset's other settings.
    if grep -q 'require your cache to be deleted' "$logs/$step.build.log"; then
        logged_build cmake --preset "$preset" "${configure_options[@]}" || return
    fi
    logged_build cmake --build "build/$preset" --target "${@:-all}"
}

# These lines of CTest, doctest, the sanitizers and the end-to-end tests are repeated at the end of the run.
failure_lines='\*\*\*(Failed|Timeout|Exception)|: (FATAL )?ERROR: |^SUMMARY: |^failed: '

# Runs CTest and adds its test cases to the totals (see count.awk).
run_ctest() { # preset, CTest arguments...
    local directory=build/$1 log=$logs/$step.ctest.log status=0 counts line ran failures
    shift
    local -x GLIBC_TUNABLES=
    local -x ASAN_OPTIONS=detect_stack_use_after_return=1:strict_string_checks=1
    local -x UBSAN_OPTIONS=print_stacktrace=1
    local -x TSAN_OPTIONS=halt_on_error=1:second_deadlock_stack=1
    rm -f "$directory/Testing/Temporary/LastTest.log"
    ctest --test-dir "$directory" --no-tests=error --output-on-failure --timeout "$hang_seconds" "$@" \
        >"$log" 2>&1 || status=$?
    if ((status != 0)); then
        grep -vE '^ *(Start +[0-9]+:|[0-9]+/[0-9]+ Test +#[0-9]+:.*Passed )' "$log" | tail -n 1000
        say "The whole output is in $log."
    fi
    mapfile -t -O "${#causes[@]}" causes < <(grep -E "$failure_lines" "$log" | head -n 12 | cut -c -600)
    counts=$(awk -f tests/count.awk "$log" "$directory/Testing/Temporary/LastTest.log")
    read -r ran failures <<<"${counts:-0 0}"
    while IFS= read -r line; do not_run+=("$step: $line"); done < <(tail -n +2 <<<"$counts")
    ((status != 0 && failures == 0)) && failures=1
    say "$step: $ran test cases passed, $failures failed"
    ((passed += ran, failed += failures))
    return "$status"
}

# Runs a program whose last line is `N passed, N failed`, and adds those numbers to the totals.
run_counted() { # command...
    local log=$logs/$step.log status=0 ran failures
    "$@" >"$log" 2>&1 || status=$?
    ((status == 0)) || tail -n 200 "$log"
    read -r ran failures <<<"$(sed -n 's/^\([0-9]*\) passed, \([0-9]*\) failed$/\1 \2/p' "$log" | tail -n 1)"
    say "$step: ${ran:-0} passed, ${failures:-1} failed"
    ((passed += ${ran:-0}, failed += ${failures:-1}))
    return "$status"
}

# Runs a command that starts before the first step, in the CPU time that waiting tests and serial builds leave.
in_idle_time() { exec env --default-signal=INT nice -n 19 "$@"; } # command...

# ---- the steps -------------------------------------------------------------------------------------

extended_labels='extended|examples|packaging|compile_fail'

step_main() {
    build tests raftkit_main_tests && run_ctest tests -LE "^($extended_labels|browser)\$"
}

step_extended() { build tests && run_ctest tests -L "^($extended_labels)\$"; }

step_layer() {
    build tests "raftkit_layer_$layer" && run_ctest tests -L "^$layer\$" -L '^unit$'
}

# The other steps use clang, but users build the example servers with g++. Like the lint, this build
# starts early. The step repeats it, which reports any error and otherwise finds nothing to do.
# Some warnings of g++ appear only with optimization, so call_cost compiles header-only nodes with -O2.
gcc_targets=(kvd kvload sqlited inspect raftctl)
start_gcc() {
    in_idle_time sh -c 'cmake --preset gcc && cmake --build build/gcc --target "$@" &&
        cmake --preset release && cmake --build build/release --target call_cost' sh "${gcc_targets[@]}" \
        >"$logs/gcc.output" 2>&1 &
    gcc_process=$!
}
step_gcc() {
    wait "$gcc_process"
    build gcc "${gcc_targets[@]}" && build release call_cost && ((passed += 1))
}

# Runs the code that macOS and FreeBSD use instead of epoll, eventfd and timerfd.
step_portable() {
    local more=(raftkit_layer_{storage,node,compiled,header_only,exhaustive})
    build portable raftkit_layer_io raftkit_layer_transport \
        ${long:+"${more[@]}" kvd kvload inspect kvd_faults} &&
        run_ctest portable -R "^(io/|transport/${long:+|storage/|node/(drive/|open)|e2e/failover\$})"
}

step_platforms() {
    if [[ -x build/platform-tools/bin/zig ]]; then
        run_counted tests/portability/run.sh
    else
        not_run+=("platforms: micromamba is needed to install zig and newer compilers")
    fi
}

start_lint() {
    in_idle_time tests/lint/run.py ${long:+--thorough} >"$logs/lint.output" 2>&1 &
    lint_process=$!
}
wait_for_lint() {
    local status=0
    wait "$lint_process" || status=$?
    cat "$logs/lint.output"
    return "$status"
}
step_lint() { run_counted wait_for_lint; }

step_headers() { run_counted tests/headers/run.py; }

step_sources() { logged_build cmake --preset tests && run_counted tests/headers/sources.py build/tests; }

step_fuzz() {
    local status=0
    run_counted tests/fuzz/run.sh "$([[ $long ]] && say 60 || say --smoke)" || status=$?
    build_seconds[fuzz]=$(sed -n 's/^built .* in \([0-9]*\) s.*/\1/p' "$logs/fuzz.log")
    return "$status"
}

# AddressSanitizer and UndefinedBehaviorSanitizer check the components and remote/ in `asan`. The step
# `asan_all` adds whole nodes and the exhaustive tests, which take five times as long under sanitizers.
step_asan() {
    local components=(base core io policy storage snapshot transport session paper kvd remote)
    build asan-ubsan "${components[@]/#/raftkit_layer_}" &&
        run_ctest asan-ubsan -L "^($(IFS='|' && say "${components[*]}"))\$" -L '^unit$'
}

# The simulations are optimized here, because they run for much longer than they compile.
step_asan_all() {
    local configure_options=(-DRAFTKIT_LONG_TESTS_OPTIONS=-O1)
    build asan-ubsan &&
        run_ctest asan-ubsan -LE '^(project|packaging|compile_fail|browser)$' \
            -E '^(node/object.*|e2e/(command_line|beside_redis|failover|snapshots|tools|clients))$'
}

# Under ThreadSanitizer the tests are limited by the CPU, so fewer of them run at a time.
step_tsan() { build tsan raftkit_threaded_tests && run_ctest tsan -L '^threads$' -j $((jobs + 1)); }

# Every test once more, built by g++ with -O2, with more seeds and the tests of the configuration Long.
step_release() {
    build release all all_verify_interface_header_sets && run_ctest release -C Long -LE '^browser$'
}

step_seeds() {
    rm -rf build/sim-long
    build release raftkit_exhaustive_tests &&
        run_counted tests/sim/run.sh --first 10000001 --seeds 2000 --state build/sim-long \
            build/release/bin/raftkit_exhaustive_tests &&
        RAFTKIT_FULL_SCALE=1 run_ctest release -R '^testing/host_scenarios$'
}

# The benchmarks only have to run here. bench/methods.md says how to measure with them.
step_benches() { build release && run_counted bench/run.sh --smoke --bin build/release/bin; }

step_browser() { build tests kvd kvload kvd_proxy && run_ctest tests -L '^browser$'; }

step_mutants() {
    tests/mutants/run.sh --again --compiler clang++-16 && ((passed += 1)) && return
    ((failed += 1))
    return 1
}

# ---- the run ---------------------------------------------------------------------------------------

# Draws a bar that follows the build log of the current step, and then its CTest log.
show_progress() {
    local done all bar='########################################'
    while sleep 1; do
        read -r done all < <(cat "$logs/$step.build.log" "$logs/$step.ctest.log" 2>/dev/null |
            sed -nE 's/^\[? *([0-9]+)\/([0-9]+)(\]| Test).*/\1 \2/p' | tail -n 1)
        ((all > 0)) && printf '\r%-10s [%-40s] %d/%d ' "$step" "${bar:0:40 * done / all}" "$done" "$all"
    done
}

failed_steps=()
declare -A step_seconds
run_step() { # name, command...
    local step=$1 from=$SECONDS watcher=
    shift
    say "== $step"
    rm -f "$logs/$step".{build,ctest}.log
    if [[ -t 1 ]]; then
        show_progress &
        watcher=$!
    fi
    "$@" || failed_steps+=("$step")
    if [[ $watcher ]]; then
        kill "$watcher"
        wait "$watcher" 2>/dev/null
        printf '\r\033[K'
    fi
    step_seconds[$step]=$((SECONDS - from))
}

print_summary() {
    local step built line
    printf '\n%-10s %7s %7s %7s\n' minutes build run all
    for step in install "${steps[@]}"; do
        [[ ${step_seconds[$step]:-} ]] || continue
        built=${build_seconds[$step]:-0}
        printf '%-10s %7s %7s %7s\n' "$step" "$(minutes "${built:-0}")" \
            "$(minutes $((step_seconds[$step] - ${built:-0})))" "$(minutes "${step_seconds[$step]}")"
    done
    printf '%-10s %23s\n\n' total "$(minutes $SECONDS)"
    for line in "${not_run[@]}"; do say "not run: $line"; done
    ((${#causes[@]})) && printf '%s\n' "${causes[@]}"
    ((${#failed_steps[@]})) && say "failed steps: ${failed_steps[*]}"
    say "$passed passed, $failed failed"
}

usage() { sed -n '2,/^set/{/^#/s/^# \{0,1\}//p}' tests/run.sh; }
reject() {
    say "tests/run.sh: $* See tests/run.sh --help." >&2
    exit 2
}

steps=("${main_steps[@]}")
named_steps=() long= layer= dry_run=
while (($#)); do
    case $1 in
        --ci) steps=("${ci_steps[@]}") ;;
        --long) steps=("${long_steps[@]}") long=yes ;;
        --layer)
            [[ " ${layers[*]} " == *" ${2-} "* ]] || reject "--layer needs one of: ${layers[*]}."
            steps=(layer) layer=$2
            shift
            ;;
        --dry-run) dry_run=yes ;;
        -h | --help) usage && exit ;;
        *)
            [[ " ${long_steps[*]} " == *" $1 "* ]] ||
                reject "'$1' is neither an option nor a step. The steps are: ${long_steps[*]}."
            named_steps+=("$1")
            ;;
    esac
    shift
done
[[ $layer && "${steps[*]}${named_steps[*]}" != layer ]] && reject "--layer cannot be combined with tiers or steps."
((${#named_steps[@]})) && steps=("${named_steps[@]}")

say "Steps: ${steps[*]}"
if [[ $dry_run ]]; then
    announce_installs "${steps[@]}"
    exit
fi
rm -rf "$RAFTKIT_RUNS"
mkdir -p "$logs" "$RAFTKIT_RUNS"
run_step install install_for "${steps[@]}"
if ((${#failed_steps[@]})); then
    failed=1
else
    [[ " ${steps[*]} " == *" lint "* ]] && start_lint
    [[ " ${steps[*]} " == *" gcc "* ]] && start_gcc
    for each in "${steps[@]}"; do run_step "$each" "step_$each"; done
fi
print_summary
((failed == 0 && passed > 0 && ${#failed_steps[@]} == 0))
