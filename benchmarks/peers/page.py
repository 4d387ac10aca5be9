"""The rows as Markdown, and as a picture: one bar a row, its length the ratio to the peer."""
from collections.abc import Iterable
from html import escape
from math import floor, log2, log10
from statistics import median

from result import Results, Row, rounded

HEAD = ("| work | Cairn | other side | | ratio | spread (rounds) |",
        "| --- | --: | --: | --- | --: | --- |")
NOT_MEASURED = "These rows have not been measured.\n"
USUAL_PEERS = "etcd {etcd}, Redis {redis}, LevelDB {leveldb}, RocksDB {rocksdb}, LMDB {lmdb}"


def significant(value: float, digits: int = 3) -> str:
    """Has so many significant digits."""
    value = rounded(value, digits)
    return f"{value:,.{max(0, digits - 1 - floor(log10(value)))}f}" if value else "0"


def figure(value: float, unit: str) -> str:
    value = rounded(value)
    if unit in ("us", "s"):
        micros = value * 1e6 if unit == "s" else value
        size, unit = (1, "µs") if micros < 1e3 else (1e3, "ms") if micros < 1e6 else (1e6, "s")
        value = micros / size
    return significant(value) + ("/s" if unit == "1/s" else f" {unit}")


def median_figure(rounds: list[float], unit: str) -> str:
    return figure(median(rounds), unit) if rounds else "–"


def times(ratio: float | None) -> str:
    return "–" if ratio is None else significant(ratio, 2 if rounded(ratio, 2) < 1 else 3)


def verdict(row):
    return {None: "", True: "met", False: "missed"}[row.met]


def aim(row):
    sign = "≤" if row.lower_is_better else "≥"
    if row.bounds:
        target = f"{sign} {figure(median(row.bounds), row.unit)}"
    else:
        target = f"{sign} {row.target:g}×" if row.target else ""
    return "; ".join(filter(None, (target, row.note)))


def span(values):
    least, most = min(values), max(values)
    return f"{least}" if least == most else f"{least} to {most}"


def conditions(results: Results) -> str:
    sections = results.sections.values()
    peers = dict.fromkeys(one.peers or USUAL_PEERS.format(**results.environment)
                          for one in sections)
    return ("`tools/bench-peers` took {minutes:.0f} min on {date}, with `--rounds` {rounds} and "
            "`--seconds` {seconds}: Cairn {commits}, {peers}; "
            "{cpu}, {cores} cores, {gib:.0f} GiB, Linux {kernel}, {filesystem}. Other "
            "programs took at most {busy:.1%} of the CPU time in a section, and the host withheld "
            "at most {stolen:.0%} (steal time).").format(
        peers=", ".join(peers), stolen=max(one.stolen for one in sections),
        minutes=sum(one.took for one in sections) / 60, busy=max(one.busy for one in sections),
        rounds=span([one.rounds for one in sections]),
        seconds=span([one.seconds for one in sections]),
        commits=" and ".join(dict.fromkeys(row.cairn for row in results.measured())),
        gib=results.environment["memory_mib"] / 1024, **results.environment)


def troubles(results):
    listed = [f"- {text}" for text in results.troubles]
    return ["", "What gave no figure:", "", *listed] if listed else []


def cells(row: Row) -> list[str]:
    ratios = row.ratios()
    spread = f"{times(min(ratios))}–{times(max(ratios))} " if len(ratios) > 1 else ""
    return [row.work, median_figure(row.ours, row.unit), median_figure(row.theirs, row.unit),
            row.peer, f"{times(row.ratio)}×" if row.theirs else "–", f"{spread}({len(row.ours)})"]


def markdown(results):
    lines = [conditions(results), "", HEAD[0] + " aim | |", HEAD[1] + " --- | --- |"]
    lines += [f"| {' | '.join(cells(row))} | {aim(row)} | {verdict(row)} |"
              for row in results.measured()]
    return "\n".join(lines + troubles(results)) + "\n"


def published(rows: list[Row]) -> str:
    """Returns a table for users, which has no aims."""
    if not rows:
        return NOT_MEASURED
    further = list(dict.fromkeys(name for row in rows for name in row.others))
    if not further:
        return table_of(HEAD, map(cells, rows))
    stores = [rows[0].peer, *further]
    head = (f"| work | Cairn | {' | '.join(stores)} | ratio to {stores[0]} | spread (rounds) |",
            "| --- |" + " --: |" * (len(stores) + 2) + " --- |")
    return table_of(head, (cells_by_store(row, further) for row in rows))


def cells_by_store(row: Row, further: list[str]) -> list[str]:
    work, ours, theirs, _, *ratio = cells(row)
    others = [median_figure(row.others.get(name, []), row.unit) for name in further]
    return [work, ours, theirs, *others, *ratio]


def headline(title: str, row: Row) -> list[str]:
    """Returns the cells of a row in the short table of the front page."""
    def rough(rounds: list[float], unit: str) -> str:
        return significant(median(rounds), 2) + ("/s" if unit == "1/s" else f" {unit}")
    return [title, rough(row.ours, row.unit), f"{rough(row.theirs, row.unit)}, {row.peer}"]


def headlines(rows: list[list[str]]) -> str:
    head = ("| work | Cairn | compared with |", "| --- | --: | --- |")
    return table_of(head, rows) if rows else NOT_MEASURED


def rows_of(table: str) -> list[list[str]]:
    """Is the reverse of table_of(), without the head."""
    return [line[2:-2].split(" | ") for line in table.splitlines()[2:]]


def table_of(head: Iterable[str], rows: Iterable[list[str]]) -> str:
    return "\n".join([*head, *(f"| {' | '.join(row)} |" for row in rows)]) + "\n"


def around(document: str, table: str) -> tuple[str, str, str]:
    """Returns what stands before, between and after the two marks. These are in the outer parts."""
    begin, end = f"<!-- bench-peers --readme writes {table} -->\n", "<!-- up to here -->\n"
    before, found, rest = document.partition(begin)
    between, also_found, after = rest.partition(end)
    if not found or not also_found:
        raise ValueError(f"no place for the table: {begin.strip()} … {end.strip()}")
    return before + begin, between, end + after


def replaced(document, text, table):
    """The document with this text between its two marks."""
    before, _, after = around(document, table)
    return before + text + after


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
    rows, environment = [row for row in results.measured() if row.theirs], results.environment
    width, left, bar, line, top = 980, 430, 360, 30, 64
    points = [(row.value_size, median(row.ours)) for row in rows if row.value_size]
    below = top + line * len(rows) + 34
    height = below + (160 if points else 0)
    mark = ", mark: the aim" if any(row.aimed_ratio is not None for row in rows) else ""
    out = [f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {width} {height}">',
           f"<style>{STYLE}</style>", '<rect class="paper" width="100%" height="100%"/>',
           '<text class="title" x="20" y="28">Cairn beside its peers: ratio of each row</text>',
           f'<text class="faint" x="20" y="46">{escape(environment["cpu"])}, '
           f'{environment["cores"]} cores; bar: ratio of the medians, whisker: least and most'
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
