"""Reads the reports of the soak test's clients, and checks that their goodput recovers.

A second is one of the monotonic clock, which the clients share with the test."""

import math
from collections import Counter, defaultdict
from pathlib import Path
from typing import Optional

FIRST_LARGE_KEY, LARGE_VALUE_BYTES = 2000, 100_000  # As in ledger.hpp.
BASE_SHARE_OF_CAPACITY, BURST_FACTOR, BURST_S = 0.7, 3, 10
RECOVERY_S, RECOVERED_SHARE, STEADY_S = 30, 0.9, 10
REPORT_DELAY_S = 2  # All clients have reported a second this long after it began.


class Reports:
    """The sums of the lines that value_load in ledger_client.cpp appends to a file."""

    def __init__(self, path: Path) -> None:
        self.path, self.offset = path, 0
        path.touch()
        self.started: Counter[int] = Counter()
        self.latencies: defaultdict[int, Counter[int]] = defaultdict(Counter)

    def update(self) -> "Reports":
        with open(self.path, "rb") as file:
            file.seek(self.offset)
            lines = [line for line in file if line.endswith(b"\n")]
        self.offset += sum(map(len, lines))
        for second, started, *buckets in map(bytes.split, lines):
            self.started[int(second)] += int(started)
            self.latencies[int(second)].update(dict(map(int, word.split(b":")) for word in buckets))
        return self

    def goodput(self, second: int) -> int:
        return sum(self.latencies[second].values())

    def latency_ms(self, second: int, quantile: float) -> Optional[float]:
        """Returns None if no call has succeeded in that second."""
        left = quantile * self.goodput(second)
        for bucket, count in sorted(self.latencies[second].items()):
            left -= count
            if left <= 0:
                return round(2 ** (bucket / 4) / 1000, 2)
        return None

    def recovery_time(self, since: float, now: float, base_rate: float) -> Optional[float]:
        """Returns how long after `since` the goodput became steady, or None if that is still undecided.

        Fails if it took more than RECOVERY_S."""
        goal, reported_until = RECOVERED_SHARE * base_rate, now - REPORT_DELAY_S
        for start in range(math.ceil(since), math.floor(since + RECOVERY_S) + 1):
            if start + STEADY_S - 1 > reported_until:
                return None
            if all(self.goodput(second) >= goal for second in range(start, start + STEADY_S)):
                return start - since
        seen = [self.goodput(second) for second in range(math.ceil(since), math.floor(reported_until) + 1)]
        raise AssertionError(f"the goodput has not recovered to {goal:.0f} calls per second: {seen}")

    def check_rate(self, seconds: range, rate: float) -> None:
        """Fails if the clients have not kept up, so that the cluster had less load than the test claims."""
        actual = sum(self.started[second] for second in seconds) / len(seconds)
        assert actual >= 0.95 * rate, f"the clients have started {actual:.0f} calls per second instead of {rate:.0f}"
