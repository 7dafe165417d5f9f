"""Seeded runs in the form of figures.json. Importing this also makes bench/runner importable."""

import os
import random
import sys

BENCH = os.path.join(os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__)))), "bench")
sys.path.insert(0, BENCH)


def noisy(dice, middle, noise=0.05, rounds=8):
    return [middle * dice.lognormvariate(0, noise) for _ in range(rounds)]


def figure(of, beside=None, wanted=None, better="higher", at=None, name="case", metric="entries/s", system="raftkit"):
    return {"name": name, "metric": metric, "better": better, "of": {"system": system, "rounds": of},
            "beside": beside and {"system": "probe", "rounds": beside}, "wanted": wanted, "at": at or {}}


def run_of(figures, text="cluster"):
    """`text` stands wherever a run has words."""
    bench = {"name": text, "about": text, "calls": ["--seconds 1"], "status": "ran", "why": text, "seconds": 1, "load": 0,
             "figures": figures, "not_run": [], "warnings": []}
    return {"format": 1, "commit": text, "date": text, "machine": text, "smoke": False, "benches": [bench]}


def run(seed, ratio=0.9, machine_speed=1):
    dice = random.Random(seed)
    rate = 1e6 * machine_speed
    return run_of([figure(noisy(dice, rate * ratio), noisy(dice, rate), wanted=0.85)])
