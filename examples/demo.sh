#!/usr/bin/env bash
# Three kvd servers on this machine, through everything that kills databases. On a fresh Debian 12,
# where bash and apt are all there is, it installs what it needs, builds, and then after each act
# reads every acknowledged key back. Exit code 0: nothing was lost.
#
#   examples/demo.sh
#
# It writes to build/demo and to a temporary directory that it removes, uses only 127.0.0.1, and
# ends only processes that it began.
set -uo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.." || exit 2

work=''
pids=('' '' '' '')
load_pid=''
if [[ -t 1 ]]; then bold=$'\e[1m' plain=$'\e[0m'; else bold='' plain=''; fi

say() { printf '%s\n' "$*"; }
# Said while the load draws its row: on a line of its own.
say_on_own_line() { if [[ -t 1 ]]; then printf '\n%s\n' "$*"; else say "$*"; fi; }
heading() { printf '\n%s== %s%s\n' "$bold" "$*" "$plain"; }
echo_and_run() { printf '$ %s\n' "$*"; "$@"; }

die() {
    say "demo: $*" >&2
    for id in 1 2 3; do
        [[ -s $work/$id.log ]] && printf -- '--- last log lines of node %s\n%s\n' "$id" "$(tail -n 8 "$work/$id.log")" >&2
    done
    exit 1
}

clean_up() {
    local pid
    trap - EXIT INT TERM
    for pid in "$load_pid" "${pids[@]}"; do
        [[ -n $pid ]] && kill -CONT "$pid" 2>/dev/null && kill -KILL "$pid" 2>/dev/null
    done
    wait 2>/dev/null
    [[ -n $work ]] && rm -rf "$work"
}

# ---- what it needs -------------------------------------------------------------------------------

as_root() { if ((EUID == 0)); then "$@"; else sudo "$@"; fi; }

install() {
    local missing=()
    command -v g++ >/dev/null || missing+=(g++)
    command -v cmake >/dev/null || missing+=(cmake)
    command -v ninja >/dev/null || command -v make >/dev/null || missing+=(ninja-build)
    command -v redis-cli >/dev/null && command -v redis-benchmark >/dev/null || missing+=(redis-tools)
    ((${#missing[@]})) || return 0
    if ((EUID != 0)) && ! command -v sudo >/dev/null; then
        say "Installing packages needs root or sudo. Run this as root: apt-get install ${missing[*]}"
        return 1
    fi
    say "installing ${missing[*]}"
    as_root apt-get update -q >"$work/apt.log" 2>&1
    as_root env DEBIAN_FRONTEND=noninteractive \
        apt-get install -y -q --no-install-recommends "${missing[@]}" >>"$work/apt.log" 2>&1 && return 0
    tail -n 20 "$work/apt.log"
    say "apt could not install ${missing[*]}"
    return 1
}

# Reads the output of Ninja or Make. Prints each step, and reports the elapsed time while a step runs.
show_build_progress() {
    local from=$SECONDS line='' part status
    while true; do
        IFS= read -r -t 15 part
        status=$? line+=$part
        if ((status > 128)); then
            printf '%4d s  still compiling\n' $((SECONDS - from))
            continue
        fi
        ((status == 0)) || return 0
        if [[ $line =~ ^(\[[0-9/%\ ]+\])\ (Building|Linking).*(CMakeFiles|bin)/([a-z_]+) ]]; then
            printf '%4d s  %s %s %s\n' $((SECONDS - from)) "${BASH_REMATCH[@]:1:2}" "${BASH_REMATCH[4]}"
        fi
        line=''
    done
}

build() {
    local directory=build/demo
    # A source tree that can't be written to is built elsewhere.
    if ! mkdir -p "$directory" 2>/dev/null || [[ ! -w $directory ]]; then
        directory=${XDG_CACHE_HOME:-$HOME/.cache}/raftkit/demo
    fi
    local -x GLIBC_TUNABLES=glibc.malloc.hugetlb=1  # Huge pages save the compiler page faults.
    command -v ninja >/dev/null && export CMAKE_GENERATOR=Ninja
    say "building kvd and kvload in $directory (the first build takes about two minutes on two cores)"
    if ! { cmake --preset demo -B "$directory" &&
        cmake --build "$directory" --parallel "$(nproc)" --target kvd kvload; } 2>&1 |
        tee "$work/build.log" | show_build_progress; then
        tail -n 40 "$work/build.log"
        return 1
    fi
    bin=$PWD/$directory/bin
    [[ $directory == /* ]] && bin=$directory/bin
    return 0
}

# ---- the cluster ---------------------------------------------------------------------------------

# Fills `ports` with ports of 127.0.0.1 on which nobody answers, below the range that the system takes
# for outgoing connections. They stay ours while nodes are down: a port that programs like is no good.
free_ports() { # count
    local port
    ports=()
    for ((port = 20000 + RANDOM % 8000; port < 32000 && ${#ports[@]} < $1; ++port)); do
        (: <"/dev/tcp/127.0.0.1/$port") 2>/dev/null || ports+=("$port")
    done
    ((${#ports[@]} == $1))
}

start() { # id, more options...
    local id=$1
    "$bin/kvd" --id "$id" --cluster "$cluster" --client "127.0.0.1:${client[$id]}" \
        --client-peers "$clients" --data "$work/data-$id" \
        --snapshot-entries 5000 --trailing 500 --segment-bytes 262144 "${@:2}" >>"$work/$id.log" 2>&1 &
    pids[$id]=$!
}

# Ends a node; bash would otherwise print its obituary.
kill_node() { # id, signal
    kill -"$2" "${pids[$1]}" 2>/dev/null
    wait "${pids[$1]}" 2>/dev/null
    pids[$1]=''
}

cli() { timeout 5 redis-cli -p "${client[$1]}" "${@:2}" 2>/dev/null; }
field() { cli "$1" INFO raft | awk -F: -v name="$2" '$1 == name { sub(/\r$/, "", $2); print $2 }'; }

# The id of the leader that a running node names and that says so itself.
find_leader() {
    local id seen
    for ((tries = 0; tries < 300; ++tries)); do
        for id in 1 2 3; do
            [[ -n ${pids[$id]} ]] || continue
            kill -0 "${pids[$id]}" 2>/dev/null || die "node $id exited unexpectedly"
            seen=$(field "$id" leader_id)
            if [[ $seen == [123] && -n ${pids[$seen]} && $(field "$seen" role) == leader ]]; then
                leader=$seen
                return 0
            fi
        done
        sleep 0.1
    done
    die "no leader after 30 seconds"
}

first_id_except() { # ids...: the first id that is none of them
    local id
    for id in 1 2 3; do [[ " $* " == *" $id "* ]] || { echo "$id"; return; }; done
}

wait_caught_up() { # id: it applied what the leader had committed
    local goal
    find_leader
    goal=$(field "$leader" commit_index)
    for ((tries = 0; tries < 300; ++tries)); do
        (($(field "$1" applied_index || echo 0) + 0 >= goal)) && return 0
        sleep 0.1
    done
    die "node $1 did not catch up to entry $goal within 30 seconds"
}

show_groups() { echo_and_run redis-cli -p "${client[1]}" RAFT STATUS | grep -E '^\$|slots='; }

wait_until_spread() { # Waits until each of the three nodes leads two groups.
    for ((tries = 0; tries < 1200; ++tries)); do
        [[ $(for id in 1 2 3; do field "$id" groups_led; done | xargs) == '2 2 2' ]] && return 0
        sleep 0.1
    done
    die "the leaders did not spread evenly within two minutes"
}

start_load() { # prefix, seconds
    "$bin/kvload" --nodes "$nodes" --prefix "$1" --seconds "$2" --clients 8 --value-bytes 100 \
        --acknowledged "$work/acknowledged" &
    load_pid=$!
}
wait_for_load() {
    wait "$load_pid" || die "kvload failed"
    load_pid=''
}

read_back() {
    say "reading every acknowledged key back:"
    "$bin/kvload" --nodes "$nodes" --verify "$work/acknowledged" --clients 16 ||
        die "acknowledged keys were lost"
}

# ---- the acts ------------------------------------------------------------------------------------

work=$(mktemp -d "${TMPDIR:-/tmp}/kvd-demo.XXXXXX") || exit 2
trap clean_up EXIT
trap 'exit 130' INT TERM
install || exit 1
build || exit 1
began=$SECONDS

free_ports 6 || die "could not find six free ports between 20000 and 32000"
client=('' "${ports[@]:3:3}")
cluster="1=127.0.0.1:${ports[0]},2=127.0.0.1:${ports[1]},3=127.0.0.1:${ports[2]}"
clients="1=127.0.0.1:${client[1]},2=127.0.0.1:${client[2]},3=127.0.0.1:${client[3]}"
nodes="127.0.0.1:${client[1]},127.0.0.1:${client[2]},127.0.0.1:${client[3]}"

heading "Start three nodes"
for id in 1 2 3; do start "$id"; done
find_leader
follower=$(first_id_except "$leader")
say "node $leader is the leader; the client ports are ${client[1]}, ${client[2]}, ${client[3]}"
echo_and_run redis-cli -p "${client[$follower]}" SET planet mars
echo_and_run redis-cli -c -p "${client[$follower]}" SET planet mars
echo_and_run redis-cli -c -p "${client[$follower]}" GET planet

heading "Measure throughput (each write is on two nodes' disks before it is acknowledged)"
for pipeline in 1 16; do
    # Its progress comes on one line with carriage returns; only the last of them is the result.
    echo_and_run timeout 60 redis-benchmark -p "${client[$leader]}" -t set -d 128 -n $((pipeline * 4000)) \
        -r 100000 -c 50 -P "$pipeline" -q | tr '\r' '\n' | grep -E '^\$|requests per second' ||
        die "redis-benchmark failed"
done

heading "Kill the leader (SIGKILL) under load"
start_load killed 8
sleep 2
find_leader
killed=$leader
say_on_own_line "killing the leader, node $killed"
kill_node "$killed" KILL
find_leader
say_on_own_line "node $leader is the new leader"
wait_for_load
read_back
start "$killed"
wait_caught_up "$killed"
say "node $killed has restarted and caught up"

heading "Take a snapshot under load"
start_load snapshot 4
sleep 1
find_leader
say_on_own_line "on node $leader, the leader:"
echo_and_run redis-cli -p "${client[$leader]}" SNAPSHOT
wait_for_load
say "the log starts at index $(field "$leader" first_log_index); the snapshot is at index $(field "$leader" snapshot_index)"
(($(field "$leader" snapshot_index) > 0)) || die "there is no snapshot"
read_back

heading "Stop a follower until the leader has compacted the entries that it needs"
find_leader
away=$(first_id_except "$leader")
last=$(field "$away" last_log_index)
kill_node "$away" TERM
say "node $away is stopped; its log ends at entry $last"
for ((round = 1; round <= 10; ++round)); do
    start_load "away$round" 3
    wait_for_load
    find_leader
    cli "$leader" SNAPSHOT >/dev/null
    first=$(field "$leader" first_log_index)
    ((first > last + 1)) && break
done
((first > last + 1)) || die "the leader's log still begins at entry $first"
say "the leader's log begins at entry $first, so node $away needs a snapshot"
start "$away"
wait_caught_up "$away"
installed=$(field "$away" snapshots_installed)
say "node $away has caught up; snapshots installed: $installed"
((installed > 0)) || die "node $away caught up without a snapshot"
read_back

heading "Kill all nodes at once (SIGKILL) and restart them"
start_load all 3
sleep 2
for id in 1 2 3; do kill -KILL "${pids[$id]}"; done
for id in 1 2 3; do kill_node "$id" KILL; done
for id in 1 2 3; do start "$id"; done
find_leader
wait_for_load
read_back

heading "Stop all nodes cleanly (SIGTERM) and restart them"
for id in 1 2 3; do kill -TERM "${pids[$id]}"; done
for id in 1 2 3; do
    wait "${pids[$id]}" || die "node $id exited with code $?"
    start "$id"
done
find_leader
read_back
keys=$(wc -l <"$work/acknowledged")

heading "Start a new cluster with six Raft groups (--groups 6), and kill a node under load"
for id in 1 2 3; do kill_node "$id" KILL; done
rm -rf "$work"/data-? "$work/acknowledged"
for id in 1 2 3; do start "$id" --groups 6 --election-ms 500-1000; done
wait_until_spread
show_groups
start_load sharded 4
sleep 2
say_on_own_line "killing node 3, which leads two groups"
kill_node 3 KILL
wait_for_load
show_groups
read_back
((keys += $(wc -l <"$work/acknowledged")))

say
say "No acknowledged write was lost: $keys keys, $((SECONDS - began)) seconds."
say "Next, read the manual: include/raftkit/docs/README.md"
