#!/usr/bin/env python3
"""Measures what key expiry costs in a cluster of three kvd nodes.

The benchmark compares the p99 latency of other requests before and during the expiry of many keys. With --against, it
instead compares SET without an expiry time with another kvd. The environment variable KVD names the kvd program."""

import argparse
import csv
import subprocess
import sys
import time
from pathlib import Path

sys.dont_write_bytecode = True  # The import below would otherwise leave __pycache__ in the source tree.

from availability import Cluster, ask, compare  # noqa: E402

# A snapshot in only one of two rounds would distort their ratio.
NO_SNAPSHOTS = ("--snapshot-entries", "0")


def send_for_each_key(cluster: Cluster, keys: int, command: bytes, argument: bytes) -> None:
    lines = b"".join(b"%s key:%012d %s\r\n" % (command, key, argument) for key in range(keys))
    subprocess.run(["redis-cli", "-p", str(cluster.clients[cluster.leader()]), "--pipe"], input=lines,
                   stdout=subprocess.DEVNULL, check=True)


def run_clients(cluster: Cluster, requests: int, *arguments: str) -> list[dict[str, str]]:
    """Runs redis-benchmark with 50 clients, and returns its row for each command."""
    port = cluster.clients[cluster.leader()]
    output = subprocess.run(["redis-benchmark", "-p", str(port), "-n", str(requests), "--csv", *arguments],
                            capture_output=True, text=True, check=True).stdout
    return list(csv.DictReader(output.splitlines()))


def freed_keys(cluster: Cluster) -> int:
    stats = ask(cluster.clients[cluster.leader()], b"INFO stats")
    return int(stats.partition(b"expired_keys:")[2].split()[0])


def measure_mass_expiry(options: argparse.Namespace) -> None:
    with Cluster(options.directory, *NO_SNAPSHOTS) as cluster:
        def p99_ms() -> dict[str, float]:
            return {row["test"]: float(row["p99_latency_ms"])
                    for row in run_clients(cluster, options.requests, "-t", "set,get", "-d", "128")}

        start = time.time()
        send_for_each_key(cluster, options.keys, b"SET", b"value")
        fill_seconds = time.time() - start
        before = [p99_ms() for _ in range(options.rounds)]
        deadline = time.time() + 3 * fill_seconds + 1
        send_for_each_key(cluster, options.keys, b"PEXPIREAT", b"%d" % (deadline * 1000))
        if time.time() > deadline:
            sys.exit("kvd_expiry.py: the keys expired before all had their expiry time; run on an idle host")
        time.sleep(max(0, deadline - time.time() - 0.05))  # The first round includes the moment of expiry.
        during = [p99_ms()]
        while len(during) < options.rounds and freed_keys(cluster) < options.keys:
            during.append(p99_ms())
        print(f"{freed_keys(cluster)} keys were freed in {time.time() - deadline:.1f} s and {len(during)} rounds")
    for command in ("SET", "GET"):
        compare(f"{options.keys} keys expire at once", f"p99 ms of {command}", "lower",
                ("during the expiry", [each[command] for each in during]),
                ("before", [each[command] for each in before[:len(during)]]), 2)


def resident_bytes(cluster: Cluster) -> int:
    """Returns the leader's anonymous resident memory."""
    status = Path(f"/proc/{cluster.processes[cluster.leader()].pid}/status").read_text()
    return int(status.partition("RssAnon:")[2].split()[0]) * 1024


def measure_plain_set(options: argparse.Namespace) -> None:
    with Cluster(options.directory, *NO_SNAPSHOTS) as kvd, \
            Cluster(options.directory, *NO_SNAPSHOTS, program=options.against) as baseline:
        def bytes_per_key(cluster: Cluster) -> list[float]:
            # The first half of the keys fills the buffers, so only the second half is counted.
            half = options.keys // 2
            send_for_each_key(cluster, half, b"SET", b"value")
            before = resident_bytes(cluster)
            send_for_each_key(cluster, 2 * half, b"SET", b"value")
            return [max(1, resident_bytes(cluster) - before) / half]

        compare("SET without expiry", "bytes per key", "lower", ("kvd", bytes_per_key(kvd)),
                ("baseline", bytes_per_key(baseline)), None)
        for pipeline, requests in ((1, options.requests), (16, 8 * options.requests)):
            rates: dict[Cluster, list[float]] = {kvd: [], baseline: []}
            for number in range(options.rounds):
                for cluster in (kvd, baseline) if number % 2 else (baseline, kvd):
                    (row,) = run_clients(cluster, requests, "-t", "set", "-d", "128", "-r", "100000",
                                         "-P", str(pipeline))
                    rates[cluster].append(float(row["rps"]))
            compare(f"SET without expiry, pipelines of {pipeline}", "requests/s", "higher", ("kvd", rates[kvd]),
                    ("baseline", rates[baseline]), 1)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    for name, default, description in (("--keys", 1_000_000, "number of keys that expire"),
                                       ("--rounds", 8, "number of rounds"),
                                       ("--requests", 20_000, "number of requests of each command in a round")):
        parser.add_argument(name, type=int, default=default, metavar="N", help=description + " (default: %(default)s)")
    parser.add_argument("--against", metavar="OTHER_KVD", help="compare SET with this kvd program, and skip the expiry")
    parser.add_argument("--directory", metavar="DIR", help="directory for the nodes' data")
    options = parser.parse_args()
    if options.keys < 2 or options.rounds < 1 or options.requests < 1:
        parser.error("--keys must be at least 2, and --rounds and --requests must be at least 1")
    if options.against:
        measure_plain_set(options)
    else:
        measure_mass_expiry(options)


if __name__ == "__main__":
    main()
