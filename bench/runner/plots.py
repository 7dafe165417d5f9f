"""The two kinds of plot as inline SVG. Colours come from the page's style sheet, by class."""

import math
import statistics
from html import escape

from . import curves, figures

# Shapes differ as colours do, for who cannot tell those apart.
MARKS = ("M-4 0a4 4 0 1 0 8 0a4 4 0 1 0-8 0", "M-3.5-3.5h7v7h-7z", "M0-5l5 5-5 5-5-5z", "M0-4.5l4.5 8h-9z",
         "M0 4.5l4.5-8h-9z", "M-1.5-5h3v10h-3z")


def scale(low, high, begin, end):
    return lambda value: begin + (end - begin) * ((value - low) / (high - low) if high > low else 0.5)


def strip(figure, earlier=None):
    """Each round as a dot, the median as a bar, what is wanted as a shaded range; the axis begins at 0.

    Positions are percentages, so that the strip stretches and its text does not."""
    rounds, wanted = figures.ratios(figure), figure["wanted"]
    marks = [each for each in (wanted, 1 if figure["beside"] else None) if each is not None]
    high = 1.08 * max(rounds + marks + [earlier or 0]) or 1
    x = scale(min(0, *rounds), high, 2, 98)
    parts = []
    if wanted is not None:
        begin, end = (x(wanted), 98) if figure["better"] == "higher" else (2, x(wanted))
        parts.append('<rect class="wanted" x="%.1f%%" width="%.1f%%" y="2" height="24"/>' % (begin, end - begin))
    parts.append('<line class="grid" x1="2%" x2="98%" y1="26" y2="26"/>')
    labelled = []
    for each in marks + [0, float("%.2g" % (high / 1.08))]:
        parts.append('<line class="tick" x1="{0:.1f}%" x2="{0:.1f}%" y1="{1}" y2="29"/>'
                     .format(x(each), 2 if each in marks else 26))
        if all(abs(x(each) - other) > 9 for other in labelled):
            labelled.append(x(each))
            parts.append('<text x="%.1f%%" y="41" text-anchor="middle">%s</text>' % (x(each), figures.short(each)))
    parts += ['<circle class="round" cx="%.1f%%" cy="%d" r="3"/>' % (x(each), 10 + k % 3 * 4)
              for k, each in enumerate(rounds)]
    for name, value in (("earlier", earlier), ("median", statistics.median(rounds))):
        if value is not None:
            parts.append('<line class="{0}" x1="{1:.1f}%" x2="{1:.1f}%" y1="3" y2="25"/>'.format(name, x(value)))
    return '<svg class="strip" role="img" aria-label="%s">%s</svg>' % (escape(figures.title(figure)), "".join(parts))


def log_ticks(low, high):
    """Round values that enclose the range, seven at most."""
    powers = range(math.floor(math.log10(low)) - 1, math.ceil(math.log10(high)) + 2)
    for steps in ((1, 1.5, 2, 3, 5, 7), (1, 2, 5), (1, 3), (1,)):
        ticks = [step * 10.0 ** power for power in powers for step in steps]
        ticks = [each for each in ticks if max(t for t in ticks if t <= low) <= each <= min(t for t in ticks if t >= high)]
        if len(ticks) <= 7:
            break
    return ticks


def mark(style, x, y):
    return '<path class="mark" transform="translate(%.1f %.1f)" d="%s"/>' % (x, y, MARKS[style % len(MARKS)])


def swatch(style):
    return '<svg class="swatch s%d" viewBox="0 0 12 12" aria-hidden="true">%s</svg>' % (style % len(MARKS), mark(style, 6, 6))


def lines(chart, styles, name):
    """Medians joined by lines, each with a bar from its lowest round to its highest."""
    position = (lambda x: -math.log10(1 - x)) if chart.axis == curves.QUANTILE else math.log10
    xs = chart.xs()
    rounds = [each for points in chart.lines.values() for some in points.values() for each in some]
    ticks = log_ticks(min(rounds), max(rounds))
    across, up = scale(position(xs[0]), position(xs[-1]), 58, 316), scale(math.log10(ticks[0]), math.log10(ticks[-1]), 180, 10)
    x, y = (lambda value: across(position(value))), (lambda value: up(math.log10(value)))
    parts = ['<line class="grid" x1="44" x2="332" y1="{0:.1f}" y2="{0:.1f}"/><text x="39" y="{1:.1f}" text-anchor="end">{2}</text>'
             .format(y(each), y(each) + 4, figures.short(each)) for each in ticks]
    parts += ['<text x="%.1f" y="198" text-anchor="middle">%s</text>' % (x(each), curves.label(chart.axis, each)) for each in xs]
    parts.append('<text x="187" y="215" text-anchor="middle">%s</text>' % escape(chart.axis))
    for k, (system, points) in enumerate(chart.lines.items()):
        shift = 3 * (k - (len(chart.lines) - 1) / 2)  # so that bars don't hide each other
        placed = [(x(at) + shift, some) for at, some in sorted(points.items())]
        parts.append('<g class="s%d"><title>%s</title><polyline points="%s"/>' % (
            styles[system] % len(MARKS), escape(system),
            " ".join("%.1f,%.1f" % (at, y(statistics.median(some))) for at, some in placed)))
        for at, some in placed:
            parts.append('<path class="spread" d="M%.1f %.1fV%.1f"/>' % (at, y(min(some)), y(max(some))))
            parts.append(mark(styles[system], at, y(statistics.median(some))))
        parts.append("</g>")
    return '<svg class="lines" viewBox="0 0 340 220" role="img" aria-label="%s">%s</svg>' % (escape(name), "".join(parts))
