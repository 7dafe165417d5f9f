"""Finds the curves among a bench's figures: those that differ in one parameter alone."""

import dataclasses

from . import figures

POINTS_MIN = 3
QUANTILE = "quantile"
QUANTILE_OF_GROWTH = 0.99  # one is enough to show how latency grows


@dataclasses.dataclass
class Chart:
    metric: str
    axis: str
    fixed: tuple  # (parameter, value) of the others
    lines: dict  # {system: {x: its rounds}}

    def xs(self):
        return sorted({x for points in self.lines.values() for x in points})


def charts(of):
    found = {}
    for figure in of:
        for axis, x in figure["at"].items():
            fixed = tuple(each for each in figure["at"].items() if each[0] != axis)
            if dict(fixed).get(QUANTILE, QUANTILE_OF_GROWTH) != QUANTILE_OF_GROWTH:
                continue
            chart = found.setdefault((figure["metric"], axis, fixed), Chart(figure["metric"], axis, fixed, {}))
            for side in filter(None, (figure["of"], figure["beside"])):
                # Both axes are logarithmic.
                rounds = [each for each in figures.values(side) if each > 0]
                if rounds and x > 0 and (axis != QUANTILE or x < 1):
                    chart.lines.setdefault(side["system"], {})[x] = rounds
    kept = [each for each in found.values() if len(each.xs()) >= POINTS_MIN]
    return sorted(kept, key=lambda each: (each.axis, each.fixed if each.axis == QUANTILE else ()))


def label(axis, x):
    return "p%g" % (100 * x) if axis == QUANTILE else "%g" % x
