"""The rows as Markdown, and as a picture: one bar a row, its length the ratio to the peer."""
from dataclasses import replace
from html import escape
from math import log2
from statistics import median

from machine import QUIET
from result import NO_PEER, Results, Row

# The headings of the published tables. Sections that are not named here come first, without one.
TOPICS = {
    "Puts, gets and mixes": ("puts", "gets", "mixes"),
    "Failover": ("failover",),
    "One node": ("one-node", "embedded"),
    "Transactions in one partition": ("txn-and-put", "txn-and-etcd"),
    "Several partitions": ("spanning-txn", "spanning-etcd", "spanning-watch", "split",
                           "sharding-partitions", "sharding-follower", "sharding-nodes"),
    "More data and more nodes": ("growth", "scans", "catch-up", "compaction", "size-and-start",
                                 "many-keys"),
    "The cost of optional features": ("history", "https", "native-tls", "peer-tls", "handshakes",
                                      "stalls", "rights", "audit-log", "tracing"),
    "Beside another build": ("baseline", "spanning-baseline"),
}


def figure(value, unit):
    if value is None:
        return "–"
    if unit == "us":
        return f"{value / 1000:.2f} ms"
    if unit == "1/s":
        return f"{value:,.0f}/s"
    if unit == "round trips":
        return f"{value:.2f} round trips"
    if unit == "s":
        return f"{value * 1000:.0f} ms" if value < 10 else f"{value:.1f} s"
    return f"{value:,.1f} {unit}"


def times(ratio: float) -> str:
    """A small ratio keeps one significant digit, so that it does not read as zero."""
    return f"{ratio:.1g}" if 0 < ratio < 0.01 else f"{ratio:.2f}"


def verdict(row):
    return {None: "", True: "met", False: "missed"}[row.met]


def aim(row):
    sign = "≤" if row.lower_is_better else "≥"
    if row.bounds:
        target = f"{sign} {figure(median(row.bounds), row.unit)}"
    else:
        target = f"{sign} {row.target:g}×" if row.target else ""
    return "; ".join(filter(None, (target, row.note)))


def quiet_or_not(busiest):
    if busiest < QUIET:
        return "The machine was quiet before each run."
    return (f"At the start of one run the machine was {busiest:.0%} busy, with other programs or "
            "with merging tables, so mind the spread.")


def span(values):
    least, most = min(values), max(values)
    return f"{least}" if least == most else f"{least} to {most}"


def conditions(results):
    rows = results.measured()
    commands = "`, `".join(dict.fromkeys(results.commands))
    commits = ", ".join(dict.fromkeys(row.cairn for row in rows))
    rounds = span([len(row.ours) for row in rows])
    return [f"Measured by `{commands}` in {sum(results.took.values()) / 60:.0f} minutes on "
            + "{date}: Cairn {}; etcd {etcd}, Redis {redis}, wrk {wrk}; {cpu}, {cores} cores, "
            "{memory_mib:,} MiB, Linux {kernel}, {filesystem}. Servers and load generator share "
            "the cores.".format(commits, **results.environment), "",
            "256-byte values, 16-byte keys, uniform over 100,000, durable, unless a row says "
            f"otherwise. Both sides in turn, {rounds} rounds of {results.seconds} s: medians, and "
            "the ratio of each round (median, least, most). " + quiet_or_not(results.busiest)]


def troubles(results):
    listed = [f"- {text}" for text in results.troubles]
    return ["", "What gave no figure:", "", *listed] if listed else []


def markdown(results):
    lines = conditions(results) + [
        "", "| work | Cairn | other side | | ratio | spread | aim | |",
        "| --- | --: | --: | --- | --: | --- | --- | --- |"]
    for row in results.measured():
        ratios = row.ratios()
        lines.append(
            f"| {row.work} | {figure(median(row.ours), row.unit)} | "
            f"{figure(median(row.theirs), row.unit)} | {row.peer} | {times(row.ratio)}× | "
            f"{times(min(ratios))}–{times(max(ratios))} | {aim(row)} | {verdict(row)} |")
    return "\n".join(lines + troubles(results)) + "\n"


def published_row(row: Row) -> str:
    """Only the sections "puts" and "gets" give those rates on three nodes: other sections measure
    them again, at another time, to get their ratios. An embedded store's rates have a table of
    their own too."""
    ratios = row.ratios()
    cells = [figure(median(row.ours), row.unit), figure(median(row.theirs), row.unit), row.peer,
             f"{times(row.ratio)}×", f"{times(min(ratios))}–{times(max(ratios))}"]
    if row.peer == NO_PEER:
        cells[1:] = [""] * 4
    elif (row.section not in ("puts", "gets") and row.unit == "1/s"
          and row.work.startswith(("puts", "gets", "linearizable gets", "embedded store"))):
        cells[:2] = [""] * 2
    elif row.value_size or row.peer.startswith("puts"):
        cells[1] = ""
    work = f"{row.work} ({row.note})" if row.note else row.work
    return "| " + " | ".join([work, *cells]) + " |"


def published(results: Results) -> str:
    """Returns the tables for users: one for each topic, without aims."""
    topic_of = {section: topic for topic, sections in TOPICS.items() for section in sections}
    tables: dict[str, list[str]] = {}
    for row in results.measured():
        tables.setdefault(topic_of.get(row.section, ""), []).append(published_row(row))
    lines = conditions(results)
    for topic in filter(tables.get, ["", *TOPICS]):
        lines += ["", f"### {topic}"] if topic else [""]
        lines += ["| work | Cairn | other side | | ratio | spread |",
                  "| --- | --: | --: | --- | --: | --- |", *tables[topic]]
    return "\n".join(lines + troubles(results)) + "\n"


def without_aims(results):
    """The rows that have another side, with nothing that judges them."""
    return replace(results, rows=[replace(row, target=None, bounds=[])
                                  for row in results.rows if row.peer != NO_PEER])


def replaced(document, text, table="this"):
    """The document with this text between its two marks."""
    begin, end = f"<!-- bench-peers --readme writes {table} -->\n", "<!-- up to here -->\n"
    before, found, rest = document.partition(begin)
    _, also_found, after = rest.partition(end)
    if not found or not also_found:
        raise ValueError(f"no place for the table: {begin.strip()} … {end.strip()}")
    return before + begin + text + end + after


STYLE = """
text { font: 13px system-ui, sans-serif; fill: #1f2933 } .faint { fill: #7b8794; font-size: 11px }
.title { font-size: 17px; font-weight: 600 } .met { fill: #2f9e6e } .missed { fill: #d9822b }
.told { fill: #5b8def } .aim { stroke: #1f2933; stroke-width: 2 } .paper { fill: #ffffff }
.curve { fill: none; stroke: #5b8def; stroke-width: 2 }
.spread { stroke: #1f2933; stroke-opacity: .45; stroke-width: 1.5 }
@media (prefers-color-scheme: dark) {
  text { fill: #e4e7eb } .faint { fill: #9aa5b1 } .aim, .spread { stroke: #e4e7eb }
  .paper { fill: #16191d } }
"""


def curve(points, left, top, width, height):
    """MiB/s over the size of a value, both on scales of powers of two."""
    sizes, rates = ([log2(value) for value in values] for values in zip(*points))

    def place(value, of, start, length):
        return start + length * (value - min(of)) / (max(of) - min(of) or 1)
    spots = [(place(x, sizes, left, width), place(y, rates, top + height, -height))
             for x, y in zip(sizes, rates)]
    line = " ".join(f"{x:.1f},{y:.1f}" for x, y in spots)
    out = [f'<text x="{left - 12}" y="{top + 13}" text-anchor="end">puts by size of value</text>',
           f'<polyline class="curve" points="{line}"/>']
    for number, ((x, y), (size, rate)) in enumerate(zip(spots, points)):
        below = 14 + 14 * (number % 2)  # neighbours stand close
        name = f"{size} B" if size < 1024 else f"{size // 1024} KiB"
        out += [f'<circle class="told" cx="{x:.1f}" cy="{y:.1f}" r="4"/>',
                f'<text class="faint" x="{x + 7:.1f}" y="{y + below:.1f}">{name}: {rate:.1f} MiB/s'
                "</text>"]
    return out


def svg(results):
    """Ratios on a scale of their own a row: the bar is full at the better of ratio and aim."""
    rows, environment = results.measured(), results.environment
    width, left, bar, line, top = 980, 430, 360, 30, 64
    points = [(row.value_size, median(row.ours)) for row in rows if row.value_size]
    below = top + line * len(rows) + 34
    height = below + (160 if points else 0)
    mark = ", mark: the aim" if any(row.aimed_ratio is not None for row in rows) else ""
    out = [f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {width} {height}">',
           f"<style>{STYLE}</style>", '<rect class="paper" width="100%" height="100%"/>',
           '<text class="title" x="20" y="28">Cairn beside its peers: ratio of each row</text>',
           f'<text class="faint" x="20" y="46">{escape(environment["cpu"])}, '
           f'{environment["cores"]} cores; bar: median of the rounds, whisker: least and most'
           f"{mark}</text>"]
    for number, row in enumerate(rows):
        ratios, y = row.ratios(), top + line * number
        longest = max([max(ratios), row.aimed_ratio or 0]) * 1.05

        def at(ratio):
            return left + bar * ratio / longest
        kind = {None: "told", True: "met", False: "missed"}[row.met]
        out += [f'<text x="{left - 12}" y="{y + 13}" text-anchor="end">{escape(row.work)}</text>',
                f'<text class="faint" x="{left - 12}" y="{y + 24}" text-anchor="end">against '
                f"{escape(row.peer)}</text>",
                f'<rect class="{kind}" x="{left}" y="{y + 4}" width="{at(row.ratio) - left:.1f}" '
                'height="16" rx="3"/>',
                f'<line class="spread" x1="{at(min(ratios)):.1f}" x2="{at(max(ratios)):.1f}" '
                f'y1="{y + 12}" y2="{y + 12}"/>']
        if row.aimed_ratio is not None:
            aimed = at(row.aimed_ratio)
            out.append(f'<line class="aim" x1="{aimed:.1f}" x2="{aimed:.1f}" '
                       f'y1="{y + 1}" y2="{y + 23}"/>')
        better = " (less is better)" if row.lower_is_better else ""
        out.append(f'<text x="{left + bar + 14}" y="{y + 16}">{times(row.ratio)}×'
                   f'<tspan class="faint"> {better}</tspan></text>')
    if points:
        out += curve(points, left, below, bar, 110)
    out.append("</svg>")
    return "\n".join(out) + "\n"
