"""What fell against an earlier run. Only ratios are compared: plain rates change with the machine's mood."""

import functools
import math
import statistics

from . import figures

# A run has some fifty ratios, so the chance of each must be small for a flag to mean something.
CHANCE_MAX = 0.001
CHANGE_MIN = 0.05
RULE = ("A ratio fell if its median is worse by more than %g %% and its rounds rank below the earlier rounds so clearly "
        "that chance would do that at most once in %d times (one-sided exact Mann-Whitney test; it takes about 7 "
        "rounds in each run)." % (CHANGE_MIN * 100, 1 / CHANCE_MAX))


@functools.lru_cache(maxsize=None)
def orders(few, many):
    """Of all orders of two groups, how many have 0, 1, 2 ... pairs in which the first group wins.

    These are the coefficients of the Gaussian binomial, the product of (1 - q^(many + k)) / (1 - q^k)."""
    counts = [1] + [0] * (few * many)
    for k in range(1, few + 1):
        for at in range(len(counts) - 1, many + k - 1, -1):
            counts[at] -= counts[at - many - k]
        for at in range(k, len(counts)):
            counts[at] += counts[at - k]
    return counts


def chance_below(these, those):
    """How often `these` would rank so far below `those` if both were alike. A tie counts against the finding."""
    wins = sum(one >= other for one in these for other in those)
    counts = orders(*sorted((len(these), len(those))))
    return sum(counts[:wins + 1]) / sum(counts)


def change(now, earlier, better):
    """'fell', 'rose', 'within noise' or 'too few rounds', of two lists of ratios. To fall is to get worse."""
    if math.comb(len(now) + len(earlier), len(now)) * CHANCE_MAX < 1:
        return "too few rounds"
    sign = 1 if better == "higher" else -1
    now, earlier = [sign * each for each in now], [sign * each for each in earlier]
    gain = statistics.median(now) - statistics.median(earlier)
    if abs(gain) > CHANGE_MIN * abs(statistics.median(earlier)):
        if gain < 0 and chance_below(now, earlier) <= CHANCE_MAX:
            return "fell"
        if gain > 0 and chance_below(earlier, now) <= CHANCE_MAX:
            return "rose"
    return "within noise"


def ratios_by_title(bench):
    return {figures.title(each): each for each in bench["figures"] if each["beside"] and figures.compares(each)}


def compare(run, earlier):
    """The part `against` of the run's JSON."""
    changes, notes = [], []
    if run["machine"] != earlier["machine"]:
        notes.append("The earlier run was made on another machine or kernel (%s)." % earlier["machine"])
    before = {each["name"]: each for each in earlier["benches"]}
    for bench in run["benches"]:
        name, old = bench["name"], before.get(bench["name"])
        if old is None or old["calls"] != bench["calls"]:
            notes.append("%s is not compared: the earlier run %s." % (name, "had other sizes" if old else "lacks it"))
            continue
        now = ratios_by_title(bench)
        for title, figure in ratios_by_title(old).items():
            if title not in now:
                notes.append("%s, %s: only the earlier run has it." % (name, title))
                continue
            was, has = figures.ratios(figure), figures.ratios(now[title])
            changes.append({"bench": name, "title": title, "change": change(has, was, figure["better"]),
                            "earlier": statistics.median(was), "now": statistics.median(has)})
    return {"date": earlier["date"], "commit": earlier["commit"], "rule": RULE, "changes": changes, "notes": notes}


def fallen(run):
    return [each for each in run.get("against", {}).get("changes", []) if each["change"] == "fell"]
