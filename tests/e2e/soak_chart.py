"""Draws soak runs side by side: soak_chart.py RUN.json... >CHART.svg"""

import json
import math
import statistics
import sys
from collections.abc import Iterator
from html import escape
from pathlib import Path

from soak_resources import RESOURCES

LEFT, WIDTH, RIGHT = 92, 440, 18  # The margins and the plotting area of one run.
LANE, PANEL, GAP = 12, 70, 30  # The heights of a row of marks, of a panel, and of the space for its title.
POINTS_MAX = 450
FAULT_LANES = ("crash", "pause", "stuck apply", "network", "clock", "descriptors", "full disk", "stalled disk",
               "I/O error", "bad sector", "empty disk", "deleted file")
LOAD_LANES = ("burst", "growth", "shrinking")
OPERATION_LANES = ("capacity", "snapshot", "backup", "replacement", "new client")
COLOURS = {"member 1": "#a9c7e0", "member 2": "#bdbdbd", "client": "#009e73", "member 3": "#0b5394"}
FAULT_COLOUR, LOAD_COLOUR = "#d55e00", "#7b3294"
LATENCY_TICKS = {0: "1 ms", 2: "100 ms", 4: "10 s"}  # The keys are decimal logarithms of milliseconds.

Lines = dict[str, list[tuple[float, float]]]  # The points of each colour.


def text(x, y, content, attributes=""):
    return f'<text x="{x:.0f}" y="{y:.0f}" {attributes}>{escape(content)}</text>'


def box(x, y, width, height, colour):
    return f'<rect x="{x:.1f}" y="{y:.0f}" width="{width:.1f}" height="{height}" fill="{colour}"/>'


def round_up(value, factors):
    power = 10 ** math.floor(math.log10(max(value, 1)))
    return next(factor * power for factor in (*factors, 10) if factor * power >= value)


def slices_of(samples: list[dict]) -> list[list[dict]]:
    step = max(math.ceil(len(samples) / POINTS_MAX), 1)
    return [samples[start:start + step] for start in range(0, len(samples), step)]


def linear_ticks(lines: Lines) -> dict[float, str]:
    top = round_up(1.05 * max((value for line in lines.values() for _, value in line), default=1), (1, 2, 3, 4, 6))
    return {share * top: f"{share * top:g}" for share in (0, 0.5, 1)}


def load_panels(load: list[dict]) -> Iterator[tuple[str, Lines, dict[float, str]]]:
    """Yields the title, the lines and the ticks. A point covers a few seconds, and shows their worst latency."""
    slices = slices_of(load)
    lines = {colour: [(part[-1]["seconds"], statistics.mean(each[name] for each in part)) for part in slices]
             for name, colour in [("started", "#aaa"), ("goodput", "#222")]}
    yield "Calls per second: started (grey) and successful (black)", lines, linear_ticks(lines)
    lines = {colour: [(part[-1]["seconds"], min(max(math.log10(max(values)), 0), max(LATENCY_TICKS)))
                      for part in slices if (values := [each[name] for each in part if each[name]])]
             for name, colour in [("p99", "#aaa"), ("median", "#222")]}
    yield "Latency with retries: 99th percentile (grey) and median (black)", lines, LATENCY_TICKS


def resource_panels(samples):
    """Yields the title, the lines and the ticks. A point is the median of a few samples."""
    slices = slices_of(samples)
    for name, resource in RESOURCES.items():
        lines = {}
        for process, colour in COLOURS.items():
            for part in slices:
                if values := [sample[name][process] for sample in part if process in sample[name]]:
                    lines.setdefault(colour, []).append((part[-1]["seconds"], statistics.median_low(values)))
        yield resource.title, lines, linear_ticks(lines)


def draw_run(run):
    """Returns the SVG elements of one run, and their height."""
    seconds = max(run["samples"][-1]["seconds"], 1)
    scale = WIDTH / seconds
    minutes = range(0, int(seconds / 60) + 1, round_up(seconds / 60 / 8, (1, 2, 5)))
    parts = [text(0, 20, f"{run['configuration']}: {run['verdict']}", 'font-size="14" font-weight="bold"')]
    colours = dict.fromkeys(FAULT_LANES, FAULT_COLOUR) | dict.fromkeys(LOAD_LANES, LOAD_COLOUR)

    def marks(lane: str, y: int, height: int) -> list[str]:
        return [box(event["start"] * scale, y, max((event.get("end", seconds) - event["start"]) * scale, 0.8),
                    height, colours.get(lane, "#555")) for event in run["events"] if event["lane"] == lane]
    y = 32
    for lane in FAULT_LANES + LOAD_LANES + OPERATION_LANES:
        parts += [text(-6, y + 9, lane, 'text-anchor="end"'), box(0, y, WIDTH, LANE - 2, "#f4f4f4")]
        parts += marks(lane, y, LANE - 2)
        y += LANE
    for place, (title, lines, ticks) in enumerate([*load_panels(run["load"]), *resource_panels(run["samples"])]):
        y += GAP + PANEL
        top = max(ticks)
        parts.append(text(0, y - PANEL - 7, title, 'font-weight="bold"'))
        if place < 2:  # The goodput and the latency.
            shading = [mark for lane in colours for mark in marks(lane, y - PANEL, PANEL)]
            parts += ['<g opacity="0.15">', *shading, "</g>"]
        parts += [box(minute * 60 * scale, y - PANEL, 1, PANEL, "#eee") for minute in minutes]
        for value, label in ticks.items():
            parts += [box(0, y - value / top * PANEL, WIDTH, 1, "#e2e2e2"),
                      text(-6, y - value / top * PANEL + 4, label, 'text-anchor="end"')]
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
