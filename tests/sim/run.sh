#!/usr/bin/env bash
# The long run of the simulator: many seeds of whole clusters, on all cores, with progress. Each of
# its cases (of nodes, hosts, recovered groups and remote clients) runs as many, from N on.
#
#   tests/sim/run.sh [--first N] [--seeds N] [--jobs N] [--block N] [--state DIR] [--limit N]
#                    [--cores | --hosts | --nodes] [PROGRAM]
#
# --hosts runs only the simulation of hosts with many groups, and --nodes only the main case of
# single clusters, which generates every feature and fault.
# --cores runs the simulation of bare consensus cores instead.
# Without PROGRAM, the script first builds only the simulators that it needs, with the preset `sweep`.
# That build needs clang-16, lld-16 and doctest-dev, which tests/run.sh installs.
# PROGRAM is an existing build of raftkit_exhaustive_tests, which lacks the case of remote clients.
# A seed that runs for more than --limit seconds (default: 120) counts as a failure.
# Seeds are run in blocks; the blocks that are done are remembered in
# DIR (default: build/sim), so that a run that was stopped goes on where it was: give it the same
# numbers again. Failing seeds are listed in DIR/failures with what they violated; the run goes on.
# On a terminal it draws a bar, elsewhere it prints a line now and then. Ends with
# `N passed, N failed` (seeds); nonzero if one failed.
set -uo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.." || exit 2

first=1 seeds=100000 jobs=$(nproc) block=250 limit=120 state=build/sim program=
hosts_case='hosts keep every group*'
nodes_case='*real nodes*every seed*'
declare -A cases=([nodes]=$nodes_case [chains]='*whose snapshots are chains*'
    [rot]='*whose disks rot*' [replaced]='*whose state is replaced*' [keys]='*whose clients ask again*'
    [heals]='*whose disks are emptied*' [wipes]='*whose members are wiped in turn*'
    [hosts]=$hosts_case [recovered]='*recovered on several hosts*' [clients]='remote calls are linearizable*')
while (($#)); do
    case $1 in
        --first) first=$2; shift ;;
        --seeds) seeds=$2; shift ;;
        --jobs) jobs=$2; shift ;;
        --block) block=$2; shift ;;
        --limit) limit=$2; shift ;;
        --state) state=$2; shift ;;
        --cores) cases=([cores]='*bare cores*every seed*') ;;
        --nodes) cases=([nodes]=$nodes_case) ;;
        --hosts) cases=([hosts]=$hosts_case) ;;
        -*) sed -n '2,/^set/{/^#/s/^# \{0,1\}//p}' "${BASH_SOURCE[0]}"; exit 2 ;;
        *) program=$1 ;;
    esac
    shift
done

[[ -z $program ]] || unset 'cases[clients]'
declare -A programs targets
for case in "${!cases[@]}"; do
    target=raftkit_sweep_nodes
    [[ $case == hosts || $case == cores || $case == clients ]] && target=raftkit_sweep_$case
    [[ $case == recovered ]] && target=raftkit_sweep_hosts
    targets[$target]=yes
    programs[$case]=${program:-build/sweep/bin/$target}
done
if [[ -z $program ]]; then
    echo "Building ${!targets[*]}. The first build takes a few minutes."
    cmake --preset sweep && cmake --build build/sweep --parallel "$jobs" --target "${!targets[@]}" || exit 2
elif [[ ! -x $program ]]; then
    echo "$program is not an executable file. Omit it to build the simulators."
    exit 2
fi
mkdir -p "$state" || exit 2
touch "$state/done" "$state/failures"

# Every seed builds and frees a heap of many megabytes. These settings make glibc keep that memory
# and back it with huge pages. The caller's own settings come last, so they take precedence.
heap=glibc.malloc.hugetlb=1:glibc.malloc.top_pad=$((16 << 20))
heap+=:glibc.malloc.trim_threshold=$((256 << 20)):glibc.malloc.mmap_threshold=$((32 << 20))
export GLIBC_TUNABLES=$heap${GLIBC_TUNABLES:+:$GLIBC_TUNABLES}

# A seed whose assertion fails takes the process with it: it is noted, and the block goes on behind
# it. A process that ended otherwise (somebody killed it) leaves the block undone. A block that
# does not end is repeated seed by seed, which names the seed that hangs.
run_block() {
    local case=$1 from=$2 next=$2 end=$(($2 + $3)) log=$state/$1-$2.log status seed keep=no count step=$3
    while ((next < end)); do
        status=0
        count=$((end - next < step ? end - next : step))
        RAFTKIT_FIRST_SEED=$next RAFTKIT_SEEDS=$count timeout --foreground $((limit + count - 1)) \
            "${programs[$case]}" --test-case="${cases[$case]}" >"$log.part" 2>&1 || status=$?
        if ((status == 124)); then
            if ((count == 1)); then
                echo "$case: seed $next: has not ended after $limit seconds" >>"$state/failures"
                next=$((next + 1))
            fi
            step=1
            continue
        fi
        cat "$log.part" >>"$log"
        if grep -q 'ERROR: seed [0-9]*:' "$log.part"; then
            grep -oE 'ERROR: seed [0-9]+: .*' "$log.part" | sed "s/^ERROR:/$case:/" >>"$state/failures"
            keep=yes
        elif ((status != 0 && status < 128)); then
            echo "$case: seeds $next..$((next + count - 1)): $(grep -m 1 ERROR "$log.part")" >>"$state/failures"
            keep=yes
        fi
        if ((status < 128)); then
            next=$((next + count))
            continue
        fi
        grep -q 'raftkit: assertion failed' "$log.part" || return 1
        seed=$(grep -oE 'replay: RAFTKIT_SEED=[0-9]+' "$log.part" | tail -n 1 | grep -oE '[0-9]+$')
        echo "$case: seed $seed: $(grep 'raftkit: assertion failed' "$log.part")" >>"$state/failures"
        keep=yes
        next=$((seed + 1))
    done
    rm -f "$log.part"
    [[ $keep == yes ]] || rm -f "$log"
    echo "$case $from $3" >>"$state/done"
}

all=$((seeds * ${#cases[@]}))
seeds_done() {
    awk -v a="$first" -v b=$((first + seeds)) -v of=" ${!cases[*]} " \
        'index(of, " " $1 " ") && $2 >= a && $2 < b { n += $3 } END { print n + 0 }' "$state/done"
}

show() {
    local ready=$1 passed_since=$((SECONDS - begin)) width=40 filled rate=0 left='?'
    ((passed_since > 0)) && rate=$(((ready - ready_at_start) / passed_since))
    ((rate > 0)) && left=$(((all - ready) / rate / 60))
    filled=$((ready * width / all))
    local bad
    bad=$(wc -l <"$state/failures")
    if [[ -t 1 ]]; then
        printf '\r[%-*s] %d/%d seeds, %d a second, %s minutes left, %d failures ' "$width" \
            "$(printf '%*s' "$filled" '' | tr ' ' '#')" "$ready" "$all" "$rate" "$left" "$bad"
    else
        printf '%d/%d seeds, %d a second, %d failures\n' "$ready" "$all" "$rate" "$bad"
    fi
}

begin=$SECONDS
ready_at_start=$(seeds_done)
children=()
trap 'kill "${children[@]}" 2>/dev/null; exit 130' INT TERM

# Each worker takes every jobs-th block.
for ((worker = 0; worker < jobs; ++worker)); do
    (
        running=
        trap '[[ -n $running ]] && kill "$running" 2>/dev/null; exit 130' INT TERM
        number=0
        for ((from = first; from < first + seeds; from += block)); do
            count=$((first + seeds - from < block ? first + seeds - from : block))
            for case in "${!cases[@]}"; do
                ((number++ % jobs == worker)) || continue
                grep -qx "$case $from $count" "$state/done" && continue
                run_block "$case" "$from" "$count" &
                running=$!
                wait "$running" || exit 1
            done
        done
    ) &
    children+=($!)
done

interval=30
[[ -t 1 ]] && interval=1
while [[ -n $(jobs -r) ]]; do
    for ((waited = 0; waited < interval; ++waited)); do
        sleep 1
        [[ -n $(jobs -r) ]] || break
    done
    show "$(seeds_done)"
done
[[ -t 1 ]] && echo

ready=$(seeds_done)
failed=$(wc -l <"$state/failures")
((failed > 0)) && cat "$state/failures"
((ready == all)) || { echo "$((all - ready)) seeds were not run"; failed=$((failed + 1)); }
echo "$((ready - failed)) passed, $failed failed"
((failed == 0))
