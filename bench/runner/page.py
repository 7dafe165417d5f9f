"""A run as one HTML page that needs nothing else: no script, no request. All text passes through `tag`."""

import html
import os
import re
import statistics

from . import curves, figures, plan, plots, regression

GUIDE = ("A row is raftkit divided by its limit or its peer, measured in turn. Dots are rounds, the bar is their median, "
         "thin lines mark 1 and the edge of the shaded range, which is what is wanted. Curves join medians, with a bar "
         "from the lowest round to the highest; their axes are logarithmic.")


class Markup(str):
    """What is HTML already."""


def tag(name, *children, **attributes):
    opening = "".join(' %s="%s"' % (key.rstrip("_"), html.escape(value)) for key, value in attributes.items())
    inner = "".join(each if isinstance(each, Markup) else html.escape(str(each)) for each in children if each is not None)
    return Markup("<%s%s>%s</%s>" % (name, opening, inner, name))


def badge(word):
    kind = {"met": "good", "rose": "good", "missed": "bad", "fell": "bad", "failed": "bad", "warning": "bad"}.get(word, "plain")
    return tag("span", word, class_="badge " + kind) if word else None


def spread_text(rounds):
    if len(rounds) == 1:
        return "one value"
    return "%s to %s, %d rounds" % (figures.short(min(rounds)), figures.short(max(rounds)), len(rounds))


def row(figure, change):
    rounds, beside = figures.ratios(figure), figure["beside"]
    metric = figure["metric"]
    if beside:
        metric += ": %s / %s" % tuple(figures.short(statistics.median(figures.values(each))) for each in (figure["of"], beside))
    return tag("div",
               tag("div", tag("b", figures.systems(figure)), tag("small", metric)),
               Markup(plots.strip(figure, change and change["earlier"])),
               tag("div", tag("b", figures.short(statistics.median(rounds)), " ×" if beside else ""), " ",
                   badge(figures.verdict(figure)), tag("small", figures.wanted_text(figure)),
                   tag("small", spread_text(rounds), " (few)" if beside and len(rounds) < plan.ROUNDS else ""),
                   change and tag("small", "was %s " % figures.short(change["earlier"]), badge(change["change"]))),
               class_="row")


def chart_table(chart):
    head = tag("tr", tag("th", chart.axis), *(tag("th", each) for each in chart.lines))
    rows = [tag("tr", tag("th", curves.label(chart.axis, x)),
                *(tag("td", figures.short(statistics.median(points[x])) if x in points else "") for points in chart.lines.values()))
            for x in chart.xs()]
    return tag("details", tag("summary", "Medians"), tag("table", head, *rows))


def chart_figure(chart, styles):
    fixed = dict(chart.fixed)
    quantile = fixed.pop(curves.QUANTILE, None)
    name = "%s%s by %s" % (curves.label(curves.QUANTILE, quantile) + " " if quantile else "", chart.metric, chart.axis)
    return tag("figure",
               tag("figcaption", tag("b", name), tag("small", ", ".join("%s: %g" % each for each in fixed.items()))),
               Markup(plots.lines(chart, styles, name)),
               tag("div", *(tag("span", Markup(plots.swatch(styles[each])), each) for each in chart.lines), class_="legend"),
               chart_table(chart))


def case_order(figure):
    """What is judged comes first; numbers in names sort as numbers."""
    return figure["wanted"] is None, re.sub(r"\d+", lambda digits: digits[0].zfill(12), figure["name"])


def section(bench, changes):
    parts = [tag("h2", bench["name"]), tag("p", bench["about"])]
    if bench["status"] != "ran":
        parts.append(tag("p", badge(bench["status"]), " ", bench["why"]))
    parts += [tag("p", badge("not run"), " %s: %s" % (each["not_run"], each["why"])) for each in bench["not_run"]]
    parts += [tag("p", badge("warning"), " ", each["warning"]) for each in bench["warnings"]]
    cases = {}
    for each in sorted(filter(figures.compares, bench["figures"]), key=case_order):
        cases.setdefault(each["name"], []).append(row(each, changes.get((bench["name"], figures.title(each)))))
    for name, rows in cases.items():
        parts += [tag("h3", name), *rows]
    charts = curves.charts(bench["figures"])
    # A system has one colour throughout its bench, and the kit has the first.
    systems = sorted(dict.fromkeys(each for chart in charts for each in chart.lines), key=lambda each: each != "raftkit")
    styles = {each: k for k, each in enumerate(systems)}
    parts.append(tag("div", *(chart_figure(each, styles) for each in charts), class_="charts"))
    if bench["seconds"]:
        parts.append(tag("small", "%.0f s; load average %.2f before it." % (bench["seconds"], bench["load"])))
    return tag("section", *parts, id=bench["name"])


def overview(run):
    rows = []
    for bench in run["benches"]:
        verdicts = [figures.verdict(each) for each in bench["figures"] if figures.compares(each)]
        verdicts += ["fell" for each in regression.fallen(run) if each["bench"] == bench["name"]]
        verdicts += ["not run"] * len(bench["not_run"]) + ["warning"] * len(bench["warnings"])
        counts = [tag("span", verdicts.count(word), " ", badge(word), " ")
                  for word in ("met", "missed", "fell", "not run", "warning") if word in verdicts]
        if bench["status"] != "ran":
            counts.insert(0, badge(bench["status"]))
        rows.append(tag("li", tag("a", bench["name"], href="#" + bench["name"]), tag("div", *counts or ["no target"])))
    return tag("ul", *rows, class_="overview")


def against(run):
    if "against" not in run:
        return None
    earlier = run["against"]
    fallen = [tag("li", badge("fell"), " %s, %s: worse, from %s to %s" % (
        each["bench"], each["title"], figures.short(each["earlier"]), figures.short(each["now"]))) for each in regression.fallen(run)]
    return tag("section", tag("h2", "Against %s of %s" % (earlier["commit"], earlier["date"])),
               tag("p", earlier["rule"], " The dashed bar of a row is the earlier median."),
               tag("ul", *fallen or [tag("li", "Nothing fell.")], *(tag("li", each) for each in earlier["notes"])))


def render(run):
    with open(os.path.join(os.path.dirname(__file__), "page.css"), encoding="utf-8") as file:
        style = Markup(file.read())
    changes = {(each["bench"], each["title"]): each for each in run.get("against", {}).get("changes", [])}
    head = tag("head", Markup('<meta charset="utf-8"><meta name="viewport" content="width=device-width, initial-scale=1">'
                              '<link rel="icon" href="data:,">'), tag("title", "raftkit benches, ", run["commit"]), tag("style", style))
    body = tag("body", tag("h1", "raftkit benches"),
               tag("p", "%s, %s, on %s." % (run["commit"], run["date"], run["machine"])),
               tag("p", badge("smoke run"), " It shows that the benches run. Its figures mean nothing.") if run["smoke"] else None,
               overview(run), tag("p", GUIDE), against(run), *(section(each, changes) for each in run["benches"]))
    return "<!doctype html>\n%s\n" % tag("html", head, body, lang="en")
