#!/usr/bin/env python3
"""Measures kvd on emulated networks, and compares each result with its physical limit.

The environment variable KVD names the kvd program. The benchmark needs root, /dev/net/tun and the ip command.
bench/methods.md describes the cases."""

import argparse
import contextlib
import os
import shutil
import signal
import statistics
import sys
import tempfile
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from pathlib import Path

sys.dont_write_bytecode = True  # The imports below would otherwise leave __pycache__ in the source tree.

from support.record import record, record_not_run  # noqa: E402
from wan import hosts  # noqa: E402
from wan.cases import CASES, THIN_RTT_MS, Case, Metric, Round, Settings  # noqa: E402


@dataclass
class Series:
    """Holds the rounds of one case, at one round-trip time, for one kvd program."""

    kind: type[Case]
    rtt_ms: float
    system: str
    settings: Settings
    rounds: list[Round] = field(default_factory=list)

    def name(self) -> str:
        return f"{self.kind.title} at {self.rtt_ms:g} ms" if self.kind.varies_rtt else self.kind.title

    @contextlib.contextmanager
    def named_in_errors(self) -> Iterator[None]:
        try:
            yield
        except (hosts.BenchmarkError, OSError) as error:
            raise hosts.BenchmarkError(f"{self.name()}, {self.system}: {error}") from error

    def prepare(self, cleanup: contextlib.ExitStack) -> None:
        with self.named_in_errors():
            self.case = self.kind(cleanup, self.settings, self.rtt_ms)

    def run_round(self) -> None:
        start = time.monotonic()
        with self.named_in_errors():
            self.rounds.append(self.case.run_round())
        values = ", ".join(
            f"{sample.value:.5g} {metric.name}" + (f" (limit {sample.limit:.5g})" if sample.limit else "")
            for metric, sample in self.rounds[-1].items())
        print(f"round {len(self.rounds)}, {self.name()}, {self.system}: {values}; "
              f"took {time.monotonic() - start:.1f} s\n", end="", flush=True)


def run_concurrently(all_series: list[Series], rounds: int) -> None:
    """Runs each series on its own thread. The rounds start when all clusters are ready."""
    def run_rounds(series: Series, cleanup: contextlib.ExitStack) -> None:
        with cleanup:
            for _ in range(rounds):
                series.run_round()

    # The clusters are stopped before the threads are joined, so that an error or a signal ends every thread.
    with ThreadPoolExecutor(max(1, len(all_series))) as pool, contextlib.ExitStack() as cleanup:
        cleanups = [cleanup.enter_context(contextlib.ExitStack()) for _ in all_series]
        list(pool.map(Series.prepare, all_series, cleanups))
        list(pool.map(run_rounds, all_series, cleanups))


def run_in_turn(all_series: list[Series], rounds: int) -> None:
    """Runs one round at a time. The other clusters are idle meanwhile."""
    with contextlib.ExitStack() as cleanup:
        for series in all_series:
            series.prepare(cleanup)
        for _ in range(rounds):
            for series in all_series:
                series.run_round()


def format_spread(values: list[float]) -> str:
    return f"{statistics.median(values):.3g} ({min(values):.3g} to {max(values):.3g})"


def report(series: Series, metric: Metric) -> None:
    values = [samples[metric].value for samples in series.rounds]
    limits = [limit for samples in series.rounds if (limit := samples[metric].limit)]
    record(series.name(), metric.name, metric.better, (series.system, values),
           (metric.limit_name, limits) if limits else None, metric.target)
    line = f"{series.name()}, {series.system}: {metric.name} "
    if limits:
        line += f"{statistics.median(values):.5g}, {metric.limit_name} {statistics.median(limits):.5g}, ratio "
        values = [value / limit for value, limit in zip(values, limits)]
    line += format_spread(values)
    if metric.target is not None:
        median = statistics.median(values)
        met = median >= metric.target if metric.better == "higher" else median <= metric.target
        line += f"; target {metric.target:g}: {'met' if met else 'MISSED'}"
    print(line, flush=True)


def positive_integer(text: str) -> int:
    if not text.isdecimal() or int(text) == 0:
        raise argparse.ArgumentTypeError(f"'{text}' is not a positive integer")
    return int(text)


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--cases", default=",".join(CASES), metavar="NAME,...", help="default: %(default)s")
    parser.add_argument("--rtt", default="1,10,50,150", metavar="MS,...",
                        type=lambda text: [positive_integer(word) for word in text.split(",")],
                        help="round-trip times for latency, throughput and catch-up (default: %(default)s)")
    parser.add_argument("--against", metavar="OTHER_KVD", help="also measure this kvd program, as 'baseline'")
    for name, default, description in (
            ("--rounds", 8, "number of rounds"),
            ("--in-flight", 1000, "number of concurrent writes in the throughput case"),
            ("--catch-up-mb", 500, "size of the state that a new member receives, at least 20"),
            ("--snapshot-keys", 2_000_000, "number of keys in the snapshots case")):
        parser.add_argument(name, type=positive_integer, default=default, metavar="N",
                            help=description + " (default: %(default)s)")
    parser.add_argument("--seconds", type=float, default=2,
                        help="length of a throughput round; other intervals scale with it (default: %(default)s)")
    parser.add_argument("--real-time", action="store_true",
                        help="in the snapshots case, do not speed up the writes between two snapshots")
    parser.add_argument("--kvd-option", action="append", default=[], metavar="NAME=VALUE",
                        help="pass --NAME VALUE to every node; may be repeated")
    parser.add_argument("--tools", type=Path, metavar="DIR",
                        help="directory of link_emulator and write_load (default: the directory of KVD)")
    parser.add_argument("--directory", type=Path, default=Path(tempfile.gettempdir()), metavar="DIR",
                        help="directory for the nodes' data (default: %(default)s)")
    options = parser.parse_args()

    options.cases = options.cases.split(",")
    options.kvd = os.environ.get("KVD", "build/release/bin/kvd")
    options.tools = options.tools or Path(options.kvd).parent
    if unknown := [name for name in options.cases if name not in CASES]:
        parser.error(f"--cases: there is no case '{unknown[0]}'; choose among {', '.join(CASES)}")
    if not 0 < options.seconds <= 3600:
        parser.error("--seconds must be above 0 and at most 3600")
    if options.catch_up_mb < 20:
        parser.error("--catch-up-mb must be at least 20, because a smaller state is sent as log entries")
    if not options.directory.is_dir():
        parser.error(f"--directory: {options.directory} is not a directory; create it first")
    for program, advice in ((options.kvd, "set KVD"), (options.against, "correct --against"),
                            (options.tools / "link_emulator", "build that target, or give --tools"),
                            (options.tools / "write_load", "build that target, or give --tools")):
        if program and not shutil.which(os.path.abspath(program)):
            parser.error(f"{program} is not an executable file; {advice}")
    return options


def plan_series(options: argparse.Namespace) -> list[Series]:
    node_options = [word for option in options.kvd_option for word in f"--{option}".split("=", 1)]
    settings = {system: Settings([os.path.abspath(program), *node_options], options.tools.resolve(), options.directory,
                                 options.seconds, options.in_flight, options.catch_up_mb, options.snapshot_keys,
                                 options.real_time)
                for system, program in (("kvd", options.kvd), ("baseline", options.against)) if program}
    return [Series(kind, rtt_ms, system, settings[system])
            for name, kind in CASES.items() if name in options.cases
            for rtt_ms in (options.rtt if kind.varies_rtt else [THIN_RTT_MS]) for system in settings]


def main() -> int:
    options = parse_arguments()
    if reason := hosts.unavailable_reason():
        record_not_run("network.py", reason)
        return 0 if "BENCH_RECORDS" in os.environ else 1
    signal.signal(signal.SIGTERM, lambda number, _: sys.exit(128 + number))
    all_series = plan_series(options)
    try:
        run_concurrently([series for series in all_series if series.kind.mostly_idle], options.rounds)
        run_in_turn([series for series in all_series if not series.kind.mostly_idle], options.rounds)
    except hosts.BenchmarkError as error:
        print(f"network.py: {error}", file=sys.stderr)
        return 1
    except KeyboardInterrupt:
        return 128 + signal.SIGINT
    finally:
        print("\nMedians of the rounds, with their ranges:")
        for series in all_series:
            for metric in series.rounds[0] if series.rounds else ():
                report(series, metric)
    return 0


if __name__ == "__main__":
    sys.exit(main())
