"""Loads one cluster at 70% of its capacity, and subjects it to faults, bursts and a state that fills its disks."""

import argparse
import contextlib
import json
import math
import os
import random
import re
import shutil
import statistics
import sys
import threading
import time
from collections import Counter
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

import fault_model as table
import ledger_faults as faults
import soak_chart
import soak_load
from ledger import LONG_TIMEOUT_MS, Ledger, Member, parse_listing
from mounts import enter_mount_namespace
from protection import DAY, Authority, openssl
from soak_load import FIRST_LARGE_KEY, LARGE_VALUE_BYTES
from soak_resources import RESOURCES, compare_levels, disk_usage, grpc_usage, process_usage, table_usage
from support import print_line, spawn

CLIENTS, ROWS_PER_SECOND, ROW_LIFETIME_S = 3, 20, 10
TIMEOUTS_MS = 500, 2000, 10_000, LONG_TIMEOUT_MS
CAPACITY_S, CAPACITY_CALLS = 30, 600  # The measurement is long enough to include flushes and compactions.
CASES_PER_ROUND = 4
DISK_PER_STATE = 4  # The manual advises this ratio for RocksDB.
FULL_S, FULL_GROWTH = 30, 0.02  # A state that grows by less than this share of its smallest size is full.
TRAILING_ENTRIES = 10_000  # The default compaction policy keeps these entries.
LANES = {table.CRASH: "crash", table.PAUSE: "pause", table.STUCK_APPLY: "stuck apply", table.NETWORK: "network",
         table.SLOW_LINKS: "network", table.CLOCKS: "clock", table.DESCRIPTORS: "descriptors",
         table.FULL_DISK: "full disk", table.STALLED_DISK: "stalled disk", table.IO_ERROR: "I/O error",
         table.BAD_SECTOR: "bad sector", table.EMPTY_DISK: "empty disk", table.DELETED_FILE: "deleted file"}
# Soak.grow_and_shrink() covers a growing state, and a lost last sector is only detected without load.
ROWS_NOT_RUN = {table.GROWING_STATE, table.LARGE_SECTOR}
ROWS_THAT_RESTART = table.CRASH, table.IO_ERROR, table.BAD_SECTOR, table.EMPTY_DISK


def issue_certificates():
    """Returns a directory of certificates that remain valid when a clock jumps by a year in either direction."""
    authority, validity = Authority(), 400 * DAY
    directory = Path(authority.folder)
    openssl("req", "-new", "-key", authority.key, "-subj", "/CN=soak CA", "-out", "ca.csr", "-addext",
            "basicConstraints=critical,CA:TRUE", "-addext", "keyUsage=critical,keyCertSign", cwd=directory)
    openssl("ca", "-batch", "-notext", "-config", "signing", "-selfsign", "-keyfile", authority.key, "-in", "ca.csr",
            "-out", authority.pem, "-startdate", "200101000000Z", "-days", "400", cwd=directory)
    for name in "node-1", "node-2", "node-3", "client":
        leaf = authority.issue(name + ".ledger", begins=-validity, ends=validity)
        os.rename(leaf.pem, directory / f"{name}.pem")
        os.rename(leaf.key, directory / f"{name}.key")
    return directory


# ---- variants of the cases that kill every member, or need a lighter load or a growing state or log ----

def power_cut(soak):
    members = [soak.victim, soak.others[0]]
    with faults.crash(*members):
        soak.can_lose_power = True  # This mode keeps every deleted file, so it cannot stay on.
    soak.can_lose_power = False
    soak.wait_for_service(soak.random.randrange(20))  # The kept files would soon fill the disks.
    with faults.power_cut(*members):
        soak.check_unready(soak.survivor)
    soak.check_recovery()


def full_leader(soak):
    """The state does not grow, so the member may keep up by reusing the space of its own files."""
    with soak.surviving(faults.full_disk(soak.victim)):
        soak.check_logs(soak.victim, "space")
        soak.wait_for_service(200)


def all_disks_full(soak):
    with faults.full_disk(*soak.nodes):
        soak.check_logs(soak.victim, "space")
        soak.wait_for_writes(may_stop=lambda: True)  # They may continue in reused space.
    soak.check_recovery()


def repaired_log(soak):
    """A snapshot may make the corrupt entry obsolete, so the member does not always have to notice it."""
    table.kill_and_corrupt_log(soak, soak.random.choice(faults.SECTOR_CONTENTS))
    soak.check_quorum_serves()
    assert soak.victim.start()
    soak.check_recovery()


def repaired_state(soak):
    """A compaction reads the corrupt table file, or a restart reads the corrupt snapshot."""
    soak.make_leader(soak.others[0])  # A query fails if it is the first to find the corruption.
    row = soak.newest_row()
    soak.wait_for_service()
    soak.operate("snapshot", members=[soak.victim])
    with contextlib.nullcontext() if soak.in_rocksdb else faults.crash(soak.victim):
        path = faults.corrupt_row(soak.victim, soak.state_files, row)
    if path is None:
        raise table.Disturbed("no file has the row")
    soak.wait(lambda: table.has_logged_corruption(soak) or not path.exists() or soak.flush_victim(),
              f"{path} to be read or deleted")
    if not table.has_logged_corruption(soak):
        raise table.Disturbed(f"nothing has read {path.name}")
    soak.check_recovery()


VARIANTS = {scenario.__name__: table.Case(row, scenario, None, {}) for row, scenario in [
    (table.CRASH, power_cut), (table.FULL_DISK, full_leader), (table.FULL_DISK, all_disks_full),
    (table.BAD_SECTOR, repaired_log), (table.BAD_SECTOR, repaired_state)]}
CASES = list(({case.scenario.__name__: case for case in table.CASES if not case.options} | VARIANTS).values())


def shuffled_forever(items, generator):
    """Yields every item once before it repeats any, so that all parts of a run have a similar mix."""
    while True:
        yield from generator.sample(items, len(items))


def check_only_short_timeouts_expired(failures: dict[int, tuple[str, str]]) -> None:
    failed = [(call, why) for call, why in failures.items() if TIMEOUTS_MS[call % len(TIMEOUTS_MS)] == LONG_TIMEOUT_MS]
    assert not failed, f"calls with the long timeout have failed: {failed[:5]}"


class Soak(table.Cell):
    """The `survivor` and the first client are never restarted, so that their leaks accumulate."""

    bytes_between_bit_flips = 3_000_000

    def __init__(self, options):
        state_bytes = options.state_mb * 10**6
        segment_bytes = 1 << int(math.log2(state_bytes / 100))  # The faults of files need a few new segments.
        shared = table.CONFIGURATIONS[options.configuration] | {
            "tls": issue_certificates(), "snapshot_entries": 0, "segment_bytes": segment_bytes,
            "memtable_bytes": 8 * segment_bytes, "page_bytes": 64 << 10}
        if "components" in shared:  # SQLite stores and deletes snapshots of this size too slowly for a recovery.
            shared["objects"] = "files"
        super().__init__(repair="yes", **shared)
        for member in self.nodes:
            self.mount(member, DISK_PER_STATE * options.state_mb, ext4=True)
        self.restored = Ledger(**shared)
        del self.restored.nodes[1:]  # A backup is restored into a cluster of one member.
        self.options, self.survivor, self.random = options, self.nodes[2], random.Random(self.seed)
        self.operations = shuffled_forever([self.take_snapshot, self.check_backup, self.replace_client], self.random)
        self.lasting_keys = range(FIRST_LARGE_KEY, FIRST_LARGE_KEY + state_bytes // LARGE_VALUE_BYTES)
        self.reports, self.base_rate = soak_load.Reports(Path(self.folder, "reports")), 0
        self.began, self.samples, self.events, self.recovery_times = time.monotonic(), [], [], []

    def seconds(self):
        return round(time.monotonic() - self.began, 2)

    def pass_time(self, seconds: float) -> None:
        end = time.monotonic() + seconds
        self.wait(lambda: time.monotonic() >= end, "the time to pass")

    # ---- the load ----

    def start_load(self):
        super().start_load(interval_ms=1000 * CLIENTS * len(self.groups) // ROWS_PER_SECOND, lifetime_s=ROW_LIFETIME_S,
                           timeouts_ms=",".join(map(str, TIMEOUTS_MS)), report=self.reports.path)
        self.set_pace(self.base_rate)

    def set_pace(self, rate: int, in_flight_min: int = 0) -> None:
        for load in self.loads:
            print(math.ceil(rate / CLIENTS), in_flight_min // CLIENTS, file=load.stdin, flush=True)

    def hold_pace(self, seconds: int, rate: int, in_flight_min: int = 0) -> range:
        """Returns to the base rate afterwards. The result has the whole seconds that had the given pace."""
        self.set_pace(rate, in_flight_min)
        first = math.ceil(time.monotonic() + 0.1)
        self.pass_time(first + seconds - time.monotonic())
        self.set_pace(self.base_rate)
        return range(first, first + seconds)

    def measure_capacity(self) -> None:
        """The capacity is the mean goodput of clients that keep a fixed number of calls in flight."""
        with self.event("capacity", ""):
            seconds = self.hold_pace(CAPACITY_S, 0, CAPACITY_CALLS)
            self.pass_time(soak_load.REPORT_DELAY_S)
        capacity = statistics.mean(map(self.reports.update().goodput, seconds))
        self.base_rate = round(soak_load.BASE_SHARE_OF_CAPACITY * capacity)
        assert self.base_rate > 0, "no call has succeeded"
        print_line(f"The capacity is {capacity:.0f} calls per second, and the base rate is {self.base_rate}.")
        self.set_pace(self.base_rate)

    def check_recovery(self):
        """The cases call this as soon as their fault has ended."""
        since = time.monotonic()

        def recovery_time() -> list[float]:
            found = self.reports.update().recovery_time(since, time.monotonic(), self.base_rate)
            return [] if found is None else [found]
        self.recovery_times += self.wait(recovery_time, "the goodput to recover")
        print_line(f"{'':16}recovered after {self.recovery_times[-1]:.0f} s")
        super().check_recovery()

    def burst(self) -> None:
        rate = soak_load.BURST_FACTOR * self.base_rate
        with self.event("burst", ""):
            seconds = self.hold_pace(soak_load.BURST_S, rate)
        self.check_recovery()
        self.reports.check_rate(seconds, rate)

    # ---- the size of the state ----

    def grow_until_full(self) -> int:
        """Stores large values until the state has all but stopped growing. Returns their number.

        Each save frees the log of the base load, so a full cluster still accepts a few values from time to time."""
        progress = Path(self.folder, "stored-keys")
        with open(progress, "w") as output:
            filler = spawn(self.client_command("fill", first=self.lasting_keys.stop, end=2**63), stdout=output)
        counts = [0]  # One for each second.
        while len(counts) <= FULL_S or counts[-1] - counts[-1 - FULL_S] > FULL_GROWTH * len(self.lasting_keys):
            self.pass_time(1)
            assert filler.poll() is None, "a command that grows the state has failed"
            counts.append(progress.read_text().count("\n"))
        filler.kill()
        filler.wait()
        return progress.read_text().count("\n")

    def grow_and_shrink(self) -> None:
        with self.event("growth", "") as event:
            stored = self.grow_until_full()
            event["state_mb"] = (len(self.lasting_keys) + stored) * LARGE_VALUE_BYTES // 10**6
            share = event["state_mb"] * 10**6 / shutil.disk_usage(self.survivor.data).total
            print_line(f"{'':16}full with {event['state_mb']} MB of values, which is {share:.2f} of a disk")
            self.wait(lambda: "no_space" in self.raftctl("status").stdout, "a report of the lack of space")
            assert share >= 1 / 3, "the cluster rejects commands although the state is far from filling its disks"
        with self.event("shrinking", ""):
            first = self.lasting_keys.stop
            end = first + stored + 100  # The commands that were in flight may have stored further keys.
            self.run_clients(self.client_command("shrink", first=first, end=end))
        self.check_recovery()
        self.measure_after_shrinking()

    def check_values(self, cluster: Ledger, member: Member, group: int, keys: range) -> None:
        found = cluster.listing_of(member, group, first=keys.start, end=keys.stop).rows
        wrong = set(found) ^ {key for key in keys if key % len(self.groups) + 1 == group}
        assert not wrong, f"group {group} on {member} has wrong values for the keys {sorted(wrong)[:10]}"

    def sample_of_keys(self) -> range:
        return self.lasting_keys[self.random.randrange(len(self.lasting_keys)):][:100]

    # ---- differences from the fault table ----

    def check_snapshots_continue(self) -> None:
        """Each snapshot needs new files here, so the writes may stop once a quorum has failed to save one."""
        def has_quorum_failed() -> bool:
            failed_save = re.compile(r"snapshot failed index=\d+ why=.*Too many open")
            return sum(bool(failed_save.search(each.recent_log())) for each in self.nodes) >= 2
        self.wait_for_writes(may_stop=has_quorum_failed)

    def wait_for_writes(self, may_stop: Callable[[], bool]) -> None:
        goal = len(self.history.update().positions) + 200 * len(self.groups)
        self.wait(lambda: (self.writes_within(table.LONGER_THAN_AN_ELECTION) == 0 and may_stop())
                  or len(self.history.positions) > goal, "the writes to continue, or to stop for the expected cause")

    def compact_logs_without(self, absent: Member) -> None:
        present = [member for member in self.nodes if member is not absent]
        goals = {group: each["commit_index"] + TRAILING_ENTRIES for group, each in present[0].replicas().items()}
        self.operate("snapshot", members=present)
        self.wait(lambda: all(each["commit_index"] > goals[group] for group, each in present[0].replicas().items()),
                  "more entries than a log keeps")
        self.operate("snapshot", members=present)

    def flush_victim(self) -> None:
        """A memtable takes long to fill, so a snapshot makes RocksDB write a table. The snapshot may fail."""
        if self.in_rocksdb:
            self.raftctl("--timeout", 5, "snapshot", members=[self.victim])

    def check_stops(self, pattern: str) -> None:
        self.flush_victim()
        super().check_stops(pattern)

    def check_leader_steps_down(self, cause):
        """The table checks the logged cause, because it can start over after an election that had another one."""
        self.check_leader_is_replaced()

    def check_quorum_serves(self):
        """The cases call this while their fault lasts, so it also runs an operation on the healthy members."""
        super().check_quorum_serves()
        next(self.operations)(self.random.choice(self.others))

    @contextlib.contextmanager
    def event(self, lane, name):
        event = {"lane": lane, "name": name, "start": self.seconds()}
        self.events.append(event)
        yield event
        event["end"] = self.seconds()

    # ---- operations ----

    def take_snapshot(self, member):
        with self.event("snapshot", str(member)):
            self.operate("snapshot", members=[member])

    def check_backup(self, member):
        """Starts a new cluster from a backup, which must have every row that was acknowledged before it began."""
        with self.event("backup", str(member)):
            backup, (restored,) = Path(self.folder, "backup"), self.restored.nodes
            lengths_before = self.history.update().length.copy()
            self.operate("backup", backup, members=[member])
            assert restored.start(backup=backup), restored.recent_log()
            self.restored.found()
            for group in self.groups:
                listing = parse_listing(self.restored.list_rows(group))
                self.check_listing(group, listing, f"the restored backup of {member}", lengths_before[group])
                self.check_values(self.restored, restored, group, self.sample_of_keys())
            restored.kill()
            shutil.rmtree(restored.data)
            shutil.rmtree(backup)

    def replace_client(self, _):
        with self.event("new client", ""):
            self.stop_newest_load()
            self.start_load()

    def replace_victim(self):
        with self.event("replacement", str(self.victim)):
            super().replace_victim()

    # ---- the run ----

    def choose_victim(self, restarts):
        """A case may restart the victim and the first of the others."""
        order = self.random.sample(self.nodes[:2], 2) + [self.survivor]
        self.victim, *self.others = order if restarts else self.random.sample(order, 3)

    def run_case(self, case):
        self.choose_victim(case.row in ROWS_THAT_RESTART)
        self.make_leader(self.victim)
        self.announce(f"{case.scenario.__name__} on {self.victim}")
        with self.event(LANES[case.row], case.scenario.__name__) as event:
            try:
                case.scenario(self)
            except table.Disturbed as why:
                print_line(f"the fault has missed: {why}")
                event["lane"] = "missed"
                assert not self.victim.dead() or self.victim.start()
                self.check_recovery()
        for member in self.victim, self.others[0]:  # A later snapshot or replacement would hide a wrong state.
            group = self.random.choice(self.groups)
            self.check_state_of(member, group)
            self.check_values(self, member, group, self.sample_of_keys())
        self.run_operations()

    def run_operations(self):
        self.wait_until_ready()
        next(self.operations)(self.random.choice(self.nodes))
        if self.random.random() < 0.15:
            self.choose_victim(restarts=True)
            with faults.network_rules(self, ("*", "*", "delay", 0, self.random.randint(1, 40))):
                self.replace_victim()
            self.check_recovery()

    def run_step(self, step: Callable[[], None]) -> None:
        self.announce(step.__name__)
        step()

    def steps(self, cases: list[table.Case]) -> Iterator[Callable[[], None]]:
        order = shuffled_forever(cases, random.Random(self.seed))
        while True:
            yield from (partial(self.run_step, step) for step in (self.grow_and_shrink, self.burst)
                        if re.search(self.options.only, step.__name__))
            yield from (partial(self.run_case, next(order)) for _ in range(CASES_PER_ROUND if cases else 0))

    def run(self, cases):
        self.start()
        while len(self.loads) < CLIENTS:
            self.start_load()
        first_process = self.survivor.process
        with self.sampling():
            with self.event("growth", "first"):
                self.run_clients(self.client_command("fill", first=self.lasting_keys.start, end=self.lasting_keys.stop))
                self.operate("snapshot")  # The measurement then does not depend on a save that the filling has caused.
            self.measure_capacity()
            steps = self.steps(cases)
            while self.seconds() < 60 * self.options.minutes:
                next(steps)()
                check_only_short_timeouts_expired(self.history.update().failures)
        assert self.survivor.process is first_process, "a case has restarted the survivor: see ROWS_THAT_RESTART"
        self.check_states()
        check_only_short_timeouts_expired(self.history.failures)
        for group in self.groups:
            self.wait(lambda: (listing := parse_listing(self.list_rows(group))).expired == len(listing.rows),
                      "the timers to expire every row")
            self.check_state_of(self.survivor, group)
            for member in self.nodes:
                self.check_values(self, member, group, self.lasting_keys)
        lines, growing = compare_levels(self.samples, [str(self.survivor), "client"])
        print_line("\n".join(lines))
        assert not growing, f"these resources do not level off: {growing}"

    # ---- measuring and reporting ----

    def measure_heap(self):
        """A member must answer this request, so the samples repeat the value until the next measurement."""
        self.heap = {str(member): int(member.tell("measure heap")) / 2**20 for member in self.nodes}

    def measure_after_shrinking(self) -> None:
        """Takes a sample in which the survivor's state, snapshots and log have the same size in every round."""
        self.set_pace(0)  # Under load, a few seconds of entries and memtables would outweigh a leak.
        self.take_snapshot(self.survivor)
        self.take_snapshot(self.survivor)
        self.pass_time(2)  # The member deletes files in the background.
        self.measure_heap()
        self.take_sample(after_shrinking=True)
        tables_mib = table_usage(self.survivor.data)
        assert tables_mib < 2 * self.options.state_mb, f"{self.survivor} has kept {tables_mib:.0f} MiB of tables"
        self.set_pace(self.base_rate)

    def take_sample(self, after_shrinking=False):
        sample = {"seconds": self.seconds(), "after_shrinking": after_shrinking} | {name: {} for name in RESOURCES}
        for name, process in [("client", self.loads[0]), *((str(member), member.process) for member in self.nodes)]:
            for resource, amount in process_usage(process.pid).items() if process else ():
                sample[resource][name] = amount
        sample["disk"] = {str(member): disk_usage(member.data) for member in self.nodes}
        sample["tables"] = {str(member): table_usage(member.data) for member in self.nodes}
        has_grpc = "components" in table.CONFIGURATIONS[self.options.configuration]
        sample["grpc"] = {str(self.survivor): grpc_usage(self.survivor.process.pid)} if has_grpc else {}
        sample["heap"] = self.heap
        self.samples.append(sample)

    @contextlib.contextmanager
    def sampling(self):
        def sample_until_stopped():
            while not stopped.wait(1):
                self.take_sample()
        stopped = threading.Event()
        self.measure_heap()
        with ThreadPoolExecutor(1) as thread:
            self.take_sample()
            sampler = thread.submit(sample_until_stopped)
            try:
                yield
            finally:
                stopped.set()
                sampler.result()

    def announce(self, title):
        for member in self.nodes:
            member.mark_log(title)
        sample = self.samples[-1] | {"heap": self.heap}
        usage = "{:.0f} MiB, {:.0f} MiB heap, {} descriptors, {} threads, {:.0f} MiB on disk".format(
            *(sample[name][str(self.survivor)] for name in RESOURCES))
        print_line(f"{self.seconds() / 60:5.1f} of {self.options.minutes:g} min  {self.survivor}: {usage}  {title}")
        self.save("running")

    def save(self, verdict):
        reports = self.reports.update()
        load = [{"seconds": round(second - self.began, 2), "started": reports.started[second],
                 "goodput": reports.goodput(second), "median": reports.latency_ms(second, 0.5),
                 "p99": reports.latency_ms(second, 0.99)}
                for second in range(math.ceil(self.began), int(time.monotonic() - soak_load.REPORT_DELAY_S))]
        run = {"configuration": self.options.configuration, "seed": self.seed, "verdict": verdict,
               "base_rate": self.base_rate, "recovery_times": self.recovery_times, "load": load,
               "samples": self.samples.copy(), "events": self.events}
        stem = self.options.output / self.options.configuration
        stem.with_suffix(".json").write_text(json.dumps(run))
        if self.samples:
            stem.with_suffix(".svg").write_text(soak_chart.draw([run]))

    def keep_evidence(self):
        kept = self.options.output / f"{self.options.configuration}-failed-{self.seed}"
        shutil.rmtree(kept, ignore_errors=True)
        shutil.move(self.folder, kept)
        shutil.move(self.restored.folder, kept / "restored")
        print_line(f"The logs, the history and the images of the disks are in {kept}.")

    def __exit__(self, kind, *rest):
        verdict = "passed" if kind is None else "failed"
        try:
            self.save(verdict)
            self.history.update()
        finally:
            self.restored.nodes[0].kill()
            super().__exit__(kind, *rest)
            if kind is not None:
                self.keep_evidence()
        counts = Counter("fault" if each["lane"] in soak_chart.FAULT_LANES else each["lane"] for each in self.events)
        calls, checked = sum(map(self.reports.goodput, self.reports.started)), sum(self.history.completed.values())
        print_line(f"{verdict} after {self.seconds() / 60:.1f} min: {calls} calls of values, {checked} of rows, "
                   f"slowest recovery: {max(self.recovery_times, default=0):.0f} s, "
                   + ", ".join(f"{name}: {count}" for name, count in sorted(counts.items())))


def main():
    parser = argparse.ArgumentParser(prog="soak.sh BUILD_DIRECTORY", description=__doc__)
    parser.add_argument("configuration", choices=table.CONFIGURATIONS)
    parser.add_argument("--minutes", type=float, default=60, help="start no step after this time (default: 60)")
    parser.add_argument("--state-mb", type=int, default=500, metavar="N",
                        help=f"the smallest state; a disk is {DISK_PER_STATE} times as large (default: 500)")
    parser.add_argument("--only", default="", metavar="REGEX",
                        help="run only the steps whose names match: grow_and_shrink, burst and the cases")
    parser.add_argument("--output", type=Path, metavar="DIRECTORY",
                        help="where to write the chart and the samples (default: BUILD_DIRECTORY/soak)")
    options = parser.parse_args()
    cases = [case for case in CASES if re.search(options.only, case.scenario.__name__)
             and case.applies_to(options.configuration)]
    if not cases and not any(re.search(options.only, name) for name in ("grow_and_shrink", "burst")):
        parser.error(f"no step matches '{options.only}'")
    if options.minutes < 1 or options.state_mb < 50:
        parser.error("--minutes must be at least 1, and --state-mb at least 50")
    # With an arena for each thread, resident memory would creep towards the sum of all threads' peaks.
    os.environ.update(MALLOC_ARENA_MAX="1", GLIBC_TUNABLES="")
    if os.geteuid() != 0 or not os.path.exists("/dev/loop-control") or not enter_mount_namespace():
        print_line("raftkit: not run: the soak test needs root, a mount namespace and loop devices")
        sys.exit(77)
    options.output.mkdir(parents=True, exist_ok=True)
    with Soak(options) as soak:
        print_line(f"KVD_SEED={soak.seed}, logs: {soak.folder}, chart: {options.output / options.configuration}.svg")
        soak.run(cases)


if __name__ == "__main__":
    main()
