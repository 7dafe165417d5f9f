"""Compares reference/metrics.md, reference/status.md and reference/events.md with the sources.

The metric tables are generated; RAFTKIT_REWRITE=1 updates them. The other tables are written by hand, and must list
exactly the fields, enumerators, events and alerts of the sources. A comment before each table says what it lists."""

import re
import sys
from collections import defaultdict
from collections.abc import Iterable, Iterator

from pages import MANUAL, ROOT, check_generated

STRING = r'"(?:[^"\\\n]|\\.)*"'
MARKED_TABLE = re.compile(r"^<!-- (?P<marker>.*) -->\n(?P<table>(?:\|.*\n)*)", re.MULTILINE)
Row = list[str]


def source(*paths: str) -> str:
    """Returns C++ files without comments, and with adjacent string literals joined."""
    text = "".join((ROOT / path).read_text(encoding="utf-8") for path in paths)
    text = re.sub(rf"('(?:[^'\\\n]|\\.)'|{STRING})|//.*", lambda found: found[1] or "", text)
    return re.sub(r'(?<!\\)"\s*\n\s*"', "", text)


def headers(*names: str) -> str:
    return source(*(f"include/raftkit/{name}.hpp" for name in names))


def first_match(pattern: str, text: str) -> str:
    found = re.search(pattern, text, re.DOTALL)
    if not found:
        sys.exit(f"No declaration matches {pattern}. Update the page or this test.")
    return found[1]


def code_spans(names: Iterable[str]) -> str:
    return ", ".join(f"`{name}`" for name in dict.fromkeys(names))


def table(heading: Row, rows: Iterable[Row]) -> str:
    lines = ["| " + " | ".join(row) + " |\n" for row in (heading, *rows)]
    return "".join([lines[0], "|---" * len(heading) + "|\n", *lines[1:]])


def library_metrics() -> Iterator[tuple[Row, list[str]]]:
    """Yields the table row and the aliases of each metric."""
    text = headers("policy/observe/metric_table")
    entries = re.split(r'\n    \{(?=")', first_match(r"metric metrics\[\] = \{(.*?)\n\};", text))[1:]
    for entry in entries:
        name, help_text = (literal[1:-1] for literal in re.findall(STRING, entry)[:2])
        kind = first_match(r"\b(gauge|counter|buckets),\s+unit::", entry).replace("buckets", "histogram")
        code = entry.partition("unit::")[2]
        for helper in ("each_peer", "write_saves"):
            if helper in code:
                code = first_match(rf"void {helper}\((.*?)\n\}}", text) + code
        labels = re.findall(r'\{"(\w+)",', code) + re.findall(r'"(\w+)", out\)', code)
        aliases = re.findall(r',\s+"([\w ]+)"\},\s*$', code)
        yield [f"`raftkit_{name}`", kind, code_spans(labels), help_text], " ".join(aliases).split()


def server_metrics() -> Iterator[Row]:
    body = first_match(r"protection::metrics\((.*?)\n\}", source("examples/serving/security/protection.cpp"))
    for entry in re.split(r'\bbegin\((?=")', body)[1:]:
        name, kind, help_text = (literal[1:-1] for literal in re.findall(STRING, entry)[:3])
        yield [f"`raftkit_{name}`", kind, code_spans(re.findall(r'label\("(\w+)"', entry)), help_text]


def check_metric_tables() -> None:
    page = MANUAL / "reference/metrics.md"
    text = page.read_text(encoding="utf-8")
    metrics = list(library_metrics())
    rows = [row for row, _ in metrics]
    heading = ["Metric", "Type", "Labels", "Meaning"]
    tables = {"server metrics": table(heading, server_metrics()),
              "aliases": table(["Metric", "Aliases"], ([row[0], code_spans(names)] for row, names in metrics if names))}
    # Each table runs from the metric that its marker names up to the first metric of the next table.
    firsts = re.findall(r"<!-- metrics from: (\w+) -->", text)
    names = [row[0] for row in rows]
    bounds = [0, *(names.index(f"`raftkit_{name}`") for name in firsts[1:]), len(rows)]
    for name, start, end in zip(firsts, bounds, bounds[1:]):
        tables[f"metrics from: {name}"] = table(heading, rows[start:end])
    check_generated(page, MARKED_TABLE.sub(
        lambda found: f"<!-- {found['marker']} -->\n{tables.get(found['marker'], found['table'])}", text))


def fields_of(name: str, text: str) -> set[str]:
    """Returns "name type" for each data member of a struct, including inherited members."""
    namespace, _, bare = name.rpartition("::")
    scope = text.partition(f"namespace {namespace} {{")[2] if namespace else text
    base, _, body = first_match(rf"struct {bare}\b([^;{{]*\{{.*?)\n\}};", scope).partition("{")
    fields = fields_of(base.strip(" :"), text) if base.strip() else set()
    for declaration in re.sub(r".*\(.*", "", body).split(";")[:-1]:
        kind, declarators = re.findall(r"((?:const )?\S+) (.*)", " ".join(declaration.split()))[0]
        for declarator in declarators.split(","):
            fields.add(first_match(r"(\w+)", declarator) + " " + kind + "[]" * ("[" in declarator))
    return fields


def values_of(name: str, text: str) -> set[str]:
    """Returns the enumerators of an enumeration, except for `none`."""
    space, _, enum = name.rpartition("::")
    scope = text[text.index(f"namespace {space} {{"):] if f"namespace {space} {{" in text else text
    body = first_match(rf"enum class {enum} : u8 \{{(.*?)\}}", scope)
    return set(re.findall(r"\w+", body)) - {"none"}


def overview_fields() -> Iterator[str]:
    body = first_match(r"void write_node\((.*)", source("include/raftkit/remote/monitoring/json.hpp"))
    path: list[str] = []
    for call, name, array in re.findall(r"""\.(open|close|add|add_string)\((?:"(\w+)")?(, '\[')?""", body):
        if call == "open":
            path.append(name + "[]" * bool(array))
        elif call == "close":
            path.pop()
        else:
            yield ".".join(filter(None, [*path, name]))


def events_with_log_levels(events: list[str]) -> Iterator[str]:
    text = headers("policy/impl/log_lines")
    for event in events:
        bodies = re.findall(rf"log_lines::\w+\(const {event}&.*?\n\}}", text, re.DOTALL)
        levels = [level for level in ("problems", "all") if f"level::{level}" in "".join(bodies)]
        yield f"{event} {', '.join(levels) or 'not logged'}"


def marked_tables() -> dict[str, list[Row]]:
    """Returns the rows of the three pages by marker, without Markdown formatting."""
    tables = defaultdict(list)
    for name in ("metrics", "status", "events"):
        for found in MARKED_TABLE.finditer((MANUAL / f"reference/{name}.md").read_text(encoding="utf-8")):
            for line in found["table"].splitlines()[2:]:
                plain = re.sub(r"\[(`[^`]*`)\]\([^)]*\)", r"\1", line).replace("`", "")
                tables[found["marker"]].append([cell.strip() for cell in plain.split("|")[1:-1]])
    return tables


def comparisons() -> Iterator[tuple[str, Iterable[str], Iterable[str]]]:
    """Yields the marker of each hand-written table, the items in the table, and the items in the sources."""
    tables = marked_tables()
    text = headers("node/status", "node/health", "node/readiness", "core/status", "core/types", "concepts/observer",
                   "concepts/policies", "node/load", "port/damage", "port/limitations", "adapters/tls_judge")
    events = re.findall(r"[\w:]+", first_match(r"using observed_events =\s*event_list<(.*?)>", text))
    for marker in sorted({*tables, *(f"fields of: {name}" for name in ("node_status", *events))}):
        kind, _, name = marker.partition(": ")
        if kind == "fields of":
            yield marker, (f"{row[0]} {row[1]}" for row in tables[marker]), fields_of(name, text)
        elif kind == "values of":
            yield marker, (row[0] for row in tables[marker]), values_of(name, text)
    yield "events", (f"{row[0]} {row[2]}" for row in tables["events"]), events_with_log_levels(events)
    yield "overview fields", (row[0] for row in tables["overview fields"]), overview_fields()
    rules = (ROOT / "examples/prometheus/alerts.yml").read_text(encoding="utf-8")
    alerts = re.findall(r"- alert: (\w+).*?severity: (\w+)", rules, re.DOTALL)
    yield "alerts", (f"{row[0]} {row[1]}" for row in tables["alerts"]), map(" ".join, alerts)


def main() -> None:
    check_metric_tables()
    problems = []
    for marker, in_page, in_code in comparisons():
        listed, actual = set(in_page), set(in_code)
        problems += [f"<!-- {marker} -->: add a row for `{item}`" for item in sorted(actual - listed)]
        problems += [f"<!-- {marker} -->: `{item}` is not in the sources" for item in sorted(listed - actual)]
    if problems:
        sys.exit("\n".join(problems))


if __name__ == "__main__":
    main()
