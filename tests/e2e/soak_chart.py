"""Draws soak runs side by side: soak_chart.py RUN.json... >CHART.svg"""

import json
import math
import statistics
import sys
from html import escape
from pathlib import Path

from soak_resources import RESOURCES

LEFT, WIDTH, RIGHT = 92, 440, 18  # The margins and the plotting area of one run.
LANE, PANEL, GAP = 12, 70, 30  # The heights of a row of marks, of a panel, and of the space for its title.
POINTS_MAX = 300
FAULT_LANES = ("crash", "pause", "stuck apply", "network", "clock", "descriptors", "full disk", "stalled disk",
               "I/O error", "bad sector", "empty disk", "deleted file")
OPERATION_LANES = ("snapshot", "backup", "replacement", "new client")
COLOURS = {"member 1": "#a9c7e0", "member 2": "#bdbdbd", "client": "#009e73", "member 3": "#0b5394"}


def text(x, y, content, attributes=""):
    return f'<text x="{x:.0f}" y="{y:.0f}" {attributes}>{escape(content)}</text>'


def box(x, y, width, height, colour):
    return f'<rect x="{x:.1f}" y="{y:.0f}" width="{width:.1f}" height="{height}" fill="{colour}"/>'


def round_up(value, factors):
    power = 10 ** math.floor(math.log10(max(value, 1)))
    return next(factor * power for factor in (*factors, 10) if factor * power >= value)


def panels_of(samples):
    """Yields the title and the points of each colour. A point of a resource is the median of a few samples."""
    step = math.ceil(len(samples) / POINTS_MAX)
    slices = [samples[start:start + step + 1] for start in range(0, len(samples) - step, step)]
    yield "Successful calls per second", {"#333": [
        (last["seconds"], (last["calls"] - first["calls"]) / (last["seconds"] - first["seconds"]))
        for first, *_, last in slices]}
    for name, resource in RESOURCES.items():
        lines = {}
        for process, colour in COLOURS.items():
            for part in slices:
                if values := [sample[name][process] for sample in part if process in sample[name]]:
                    lines.setdefault(colour, []).append((part[-1]["seconds"], statistics.median_low(values)))
        yield resource.title, lines


def draw_run(run):
    """Returns the SVG elements of one run, and their height."""
    seconds = max(run["samples"][-1]["seconds"], 1)
    scale = WIDTH / seconds
    minutes = range(0, int(seconds / 60) + 1, round_up(seconds / 60 / 8, (1, 2, 5)))
    parts = [text(0, 20, f"{run['configuration']}: {run['verdict']}", 'font-size="14" font-weight="bold"')]
    y = 32
    for lane in FAULT_LANES + OPERATION_LANES:
        parts += [text(-6, y + 9, lane, 'text-anchor="end"'), box(0, y, WIDTH, LANE - 2, "#f4f4f4")]
        parts += [box(event["start"] * scale, y, max((event.get("end", seconds) - event["start"]) * scale, 0.8),
                      LANE - 2, "#d55e00" if lane in FAULT_LANES else "#555")
                  for event in run["events"] if event["lane"] == lane]
        y += LANE
    for title, lines in panels_of(run["samples"]):
        y += GAP + PANEL
        top = round_up(1.05 * max((value for line in lines.values() for _, value in line), default=1), (1, 2, 3, 4, 6))
        parts.append(text(0, y - PANEL - 7, title, 'font-weight="bold"'))
        parts += [box(minute * 60 * scale, y - PANEL, 1, PANEL, "#eee") for minute in minutes]
        for share in 0, 0.5, 1:
            parts += [box(0, y - share * PANEL, WIDTH, 1, "#e2e2e2"),
                      text(-6, y - share * PANEL + 4, f"{share * top:g}", 'text-anchor="end"')]
        for colour, line in lines.items():
            points = " ".join(f"{at * scale:.1f},{y - value / top * PANEL:.1f}" for at, value in line)
            parts.append(f'<polyline fill="none" stroke="{colour}" stroke-linejoin="round" points="{points}"/>')
    parts += [text(minute * 60 * scale, y + 16, f"{minute} min", 'text-anchor="middle"') for minute in minutes]
    for place, (process, colour) in enumerate(sorted(COLOURS.items())):
        label = process + (" (never restarted)" if process == "member 3" else "")
        parts += [box(place * 88, y + 33, 14, 3, colour), text(place * 88 + 18, y + 38, label)]
    return parts, y + 50


def draw(runs):
    column, body = LEFT + WIDTH + RIGHT, []
    for place, run in enumerate(runs):
        parts, height = draw_run(run)
        body += [f'<g transform="translate({place * column + LEFT})">', *parts, "</g>"]
    width = column * len(runs)
    return "\n".join([f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}" '
                      f'viewBox="0 0 {width} {height}" font-family="sans-serif" font-size="11" fill="#222">',
                      box(0, 0, width, height, "#fff"), *body, "</svg>\n"])


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    sys.stdout.write(draw([json.loads(Path(path).read_text()) for path in sys.argv[1:]]))
