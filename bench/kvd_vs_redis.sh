#!/usr/bin/env bash
# Three kvd nodes with fsync against one redis-server that syncs each write, on one file system, in
# turn: redis-benchmark -t set -d 128 -n 200000 -r 100000 with 50 clients, alone and with a pipeline
# of 16. Also checks that commit_index rose by at least one entry a request: nothing was batched away.
#
#   bench/kvd_vs_redis.sh [ROUNDS] [REQUESTS]      KVD=path/to/kvd  DIR=where/the/data/goes
#
# NODES sets the number of kvd nodes (default: 3), and REPLICAS the number of Redis replicas (default: 0).
set -euo pipefail

rounds=${1:-8}
requests=${2:-200000}
nodes=${NODES:-3}
replicas=${REPLICAS:-0}
here=$(cd "$(dirname "$0")/.." && pwd)
kvd=${KVD:-$(find "$here"/build* -type f -name kvd -perm -u+x 2>/dev/null | head -n 1)}
for program in "$kvd" redis-server redis-benchmark redis-cli; do
    if ! command -v "$program" >/dev/null; then
        echo "missing: ${program:-kvd} (apt install redis; build kvd with the release preset, or set KVD)" >&2
        exit 1
    fi
done
data=$(mktemp -d "${DIR:-$PWD}/raftkit-bench-XXXXXX")
children=()
finish() {
    for pid in "${children[@]}"; do kill "$pid" 2>/dev/null || true; done
    wait || true
    rm -rf "$data"
}
trap finish EXIT

base=$((20000 + RANDOM % 10000))
redis_port=$base
cluster= clients=
for id in $(seq "$nodes"); do
    cluster+=${cluster:+,}$id=127.0.0.1:$((base + id))
    clients+=${clients:+,}$id=127.0.0.1:$((base + 10 + id))
done
mkdir "$data/redis"
redis-server --port "$redis_port" --bind 127.0.0.1 --dir "$data/redis" --appendonly yes \
    --appendfsync always --save '' >"$data/redis.log" &
children+=($!)
for id in $(seq "$nodes"); do
    "$kvd" --id $id --cluster "$cluster" --client-peers "$clients" \
        --client 127.0.0.1:$((base + 10 + id)) --data "$data/kvd$id" 2>"$data/kvd$id.log" &
    children+=($!)
done
for id in $(seq "$replicas"); do
    mkdir "$data/replica$id"
    redis-server --port $((base + 20 + id)) --bind 127.0.0.1 --dir "$data/replica$id" --appendonly yes \
        --appendfsync always --save '' --replicaof 127.0.0.1 "$redis_port" >"$data/replica$id.log" &
    children+=($!)
done

cli() { redis-cli -p "$1" "${@:2}" 2>/dev/null | tr -d '\r'; }
leader=0
find_leader() {
    for _ in $(seq 300); do
        for id in $(seq "$nodes"); do
            if cli $((base + 10 + id)) info raft | grep -q '^role:leader'; then
                leader=$((base + 10 + id))
                return
            fi
        done
        sleep 0.1
    done
    echo "no kvd leads" >&2
    cat "$data"/kvd*.log >&2
    exit 1
}
field() { cli "$leader" info raft | sed -n "s/^$1://p"; }
# A spare that is being filled, or a rewrite of redis's file, would take the disk from the other one.
wait_until_quiet() {
    for _ in $(seq 150); do
        if [ -z "$(find "$data" -name 'spare-*.tmp' -o -name 'temp-rewriteaof-*' 2>/dev/null)" ]; then return; fi
        sleep 0.1
    done
    echo "files in $data still change after 15 s: the next figure may be too low" >&2
}
# requests a second
measure() {
    wait_until_quiet
    redis-benchmark -p "$1" -t set -d 128 -n "$requests" -r 100000 -q "${@:2}" 2>"$data/errors" |
        tr '\r' '\n' | sed -n 's/^SET: \([0-9.]*\) requests per second.*/\1/p' | tail -n 1
}
spread() { # min median max of the lines
    sort -g | awk '{v[NR] = $1} END {m = (NR % 2) ? v[(NR + 1) / 2] : (v[NR / 2] + v[NR / 2 + 1]) / 2
                    printf "%.3f %.3f %.3f\n", v[1], m, v[NR]}'
}
# cpu_seconds PID...
cpu() { awk '{s += $14 + $15} END {print s}' $(printf '/proc/%s/stat ' "$@"); }

for _ in $(seq 100); do cli "$redis_port" ping | grep -q PONG && break || sleep 0.1; done
online_replicas() { cli "$redis_port" info replication | grep -c state=online || true; }
for _ in $(seq 300); do (($(online_replicas) == replicas)) && break || sleep 0.1; done
if (($(online_replicas) != replicas)); then
    echo "Redis's replicas did not connect within 30 s; their logs follow" >&2
    cat "$data"/replica*.log >&2
    exit 1
fi
find_leader
# Segments are filled ahead of need; a log that runs for long has its spares.
for _ in $(seq 200); do
    [ "$(find "$data" -name 'spare-*.log' | wc -l)" -ge $((2 * nodes)) ] && break || sleep 0.1
done

failed=0
target=1
echo "machine: $(nproc) x $(sed -n 's/^model name.*: //p' /proc/cpuinfo | head -n 1), $(uname -sr)"
echo "$(redis-server --version | cut -d' ' -f1-3); $("$kvd" --version); $requests requests a round"
echo "load average before: $(cat /proc/loadavg)"
for shape in "-c 50" "-c 50 -P 16"; do
    read -ra words <<<"$shape"
    : >"$data/kvd" && : >"$data/redis_rates" && : >"$data/ratios"
    spent=0
    for round in $(seq "$rounds"); do
        find_leader
        # The order turns, so that neither always runs after the other.
        if ((round % 2)); then theirs=$(measure "$redis_port" "${words[@]}"); fi
        before=$(field commit_index)
        ticks=$(cpu "${children[@]:1:nodes}")
        ours=$(measure "$leader" "${words[@]}")
        spent=$((spent + $(cpu "${children[@]:1:nodes}") - ticks))
        rose=$(($(field commit_index) - before))
        if ! ((round % 2)); then theirs=$(measure "$redis_port" "${words[@]}"); fi
        note=""
        if [ "$rose" -lt "$requests" ]; then
            note="  FAILED: commit_index rose by $rose only"
            failed=1
        fi
        awk -v a="$ours" -v b="$theirs" 'BEGIN {printf "%.4f\n", a / b}' >>"$data/ratios"
        echo "$ours" >>"$data/kvd"
        echo "$theirs" >>"$data/redis_rates"
        echo "$shape round $round: kvd $ours/s, redis $theirs/s, ratio $(tail -n 1 "$data/ratios")$note"
    done
    if [ -n "${BENCH_RECORDS:-}" ]; then
        "$here/bench/support/record.py" "SET $shape" requests/s higher "$target" \
            kvd "$(cat "$data/kvd")" redis "$(cat "$data/redis_rates")"
    fi
    read -r low middle high < <(spread <"$data/kvd")
    echo "$shape: kvd   $low / $middle / $high requests a second (min / median / max)"
    read -r low middle high < <(spread <"$data/redis_rates")
    echo "$shape: redis $low / $middle / $high"
    read -r low middle high < <(spread <"$data/ratios")
    verdict=met
    awk -v m="$middle" -v t="$target" 'BEGIN {exit !(m < t)}' && verdict=MISSED
    echo "$shape: kvd / redis $low / $middle / $high, at least $target: $verdict;" \
        "CPU of all kvd nodes $(awk -v t="$spent" -v h="$(getconf CLK_TCK)" -v n=$((requests * rounds)) \
            'BEGIN {printf "%.1f", t / h / n * 1e6}') us a request"
done
echo "load average after: $(cat /proc/loadavg)"
exit $failed
