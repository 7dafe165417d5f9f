"""A figure as support/record.hpp writes it, and what follows from its rounds."""

import json
import math
import statistics

FORMAT = 1


def is_number(value):
    return isinstance(value, (int, float)) and math.isfinite(value)


def checked(figure):
    """The figure, or ValueError. A round that gave no finite number is null."""
    try:
        sides = [figure["of"]] + ([figure["beside"]] if figure["beside"] else [])
        good = (all(isinstance(each, str) for each in [figure["name"], figure["metric"], *(s["system"] for s in sides)])
                and figure["better"] in ("higher", "lower")
                and (figure["wanted"] is None or is_number(figure["wanted"]))
                and all(map(is_number, figure["at"].values()))
                and all(each is None or is_number(each) for side in sides for each in side["rounds"]))
    except (KeyError, TypeError, AttributeError):
        good = False
    if not good:
        raise ValueError("a field of a figure is missing or of another type")
    return figure


def load_run(path):
    """The JSON of a run, or ValueError."""
    try:
        with open(path, encoding="utf-8") as file:
            run = json.load(file)
        if run["format"] != FORMAT:
            raise ValueError("its format is %r, not %d" % (run["format"], FORMAT))
        for part, fields in [(run, {"date", "commit", "machine"})] + [(b, {"name", "calls"}) for b in run["benches"]]:
            if fields - part.keys():
                raise KeyError(min(fields - part.keys()))
        for bench in run["benches"]:
            for each in bench["figures"]:
                checked(each)
        return run
    except (OSError, ValueError, KeyError, TypeError, AttributeError) as why:
        reason = "it lacks %s" % why if isinstance(why, KeyError) else why
        raise ValueError("cannot read %s as a run (%s); give the figures.json of an earlier one" % (path, reason)) from why


def values(side):
    return [each for each in side["rounds"] if each is not None]


def ratios(figure):
    """The quotient of each round, or the plain values if nothing is beside them."""
    if not figure["beside"]:
        return values(figure["of"])
    pairs = zip(figure["of"]["rounds"], figure["beside"]["rounds"])
    return [one / other for one, other in pairs if one is not None and other is not None and other > 0]


def compares(figure):
    """Whether it gets a row: the others are only points of curves."""
    return bool((figure["beside"] or figure["wanted"] is not None) and ratios(figure))


def verdict(figure):
    """'met', 'missed', or '' if nothing is wanted. The median counts."""
    if figure["wanted"] is None:
        return ""
    middle = statistics.median(ratios(figure))
    met = middle >= figure["wanted"] if figure["better"] == "higher" else middle <= figure["wanted"]
    return "met" if met else "missed"


def systems(figure):
    return figure["of"]["system"] + (" / " + figure["beside"]["system"] if figure["beside"] else "")


def title(figure):
    """Also what identifies it within its bench, from run to run."""
    return "%s: %s, %s" % (figure["name"], systems(figure), figure["metric"])


def wanted_text(figure):
    if figure["wanted"] is None:
        return "%s is better" % figure["better"]
    return "wanted at %s %s" % ("least" if figure["better"] == "higher" else "most", short(figure["wanted"]))


def short(value):
    """Three digits."""
    value = float("%.3g" % value)
    for unit, size in (("G", 1e9), ("M", 1e6), ("k", 1e3)):
        if abs(value) >= size:
            return "%g%s" % (value / size, unit)
    return "%g" % value
