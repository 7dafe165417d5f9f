#!/usr/bin/env python3
"""The scripts' side of record.hpp: a line of JSON a figure, appended to the file that BENCH_RECORDS names.

From a shell:  record.py NAME METRIC higher|lower WANTED SYSTEM 'ROUND ...' BESIDE 'ROUND ...'"""

import json
import os
import sys


def record(name, metric, better, of, beside=None, wanted=None):
    """`of` and `beside` are (system, its value in each round). `wanted` is of their ratio, or of the value alone."""
    path = os.environ.get("BENCH_RECORDS")
    if not path:
        return
    of, beside = (each and {"system": each[0], "rounds": list(each[1])} for each in (of, beside))
    with open(path, "a", encoding="utf-8") as file:
        print(json.dumps({"name": name, "metric": metric, "better": better, "of": of, "beside": beside,
                          "wanted": wanted, "at": {}}), file=file)


def record_not_run(system: str, why: str) -> None:
    """Reports that a system was not measured, so that readers do not assume that it was slower."""
    print("%s is not run: %s" % (system, why))
    path = os.environ.get("BENCH_RECORDS")
    if path:
        with open(path, "a", encoding="utf-8") as file:
            print(json.dumps({"not_run": system, "why": why}), file=file)


def main(words):
    if len(words) != 8:
        sys.exit(__doc__)
    of, beside = ((words[at], map(float, words[at + 1].split())) for at in (4, 6))
    record(*words[:3], of, beside, float(words[3]))


if __name__ == "__main__":
    main(sys.argv[1:])
