"""Decides whether results are fit to be published, and puts them into the pages' tables."""
from dataclasses import replace
from typing import NamedTuple

import page
from machine import OTHERS_MAX, STOLEN_MAX
from result import Results, Row
from sections import PUBLISHED, TABLES

SECONDS_MIN, ROUNDS_MIN = 5, 3
# The rows that the front page repeats, and their names there. Each part adds its worst row.
HEADLINES = {
    "mean of 17 workloads": "replicated: mean of 17 workloads",
    "YCSB A at each node, 8 threads": "replicated: YCSB A (half updates)",
    "YCSB B at each node, 8 threads": "replicated: YCSB B (5 % updates)",
    "puts, etcd's Go client": "cluster: durable puts, etcd's Go client",
    "YCSB's mixes, 500,000 keys": "embedded: YCSB's mixes (mean), 500,000 keys",
    "YCSB's mixes, 5,000,000 keys": "embedded: YCSB's mixes (mean), 5,000,000 keys",
    "durable puts": "embedded: durable puts",
    "disk space": "embedded: disk space",
}
# The tables that compare Cairn with a store of its own kind, and what the front page calls each.
KINDS = {"etcd": "cluster", "redis": "one node", "mixes": "embedded", "each-mix": "embedded",
         "embedded": "embedded", "replicated": "replicated"}


class Part(NamedTuple):
    """Tables that share a line of conditions, and so are published together."""
    conditions: str  # the mark of that line
    tables: frozenset[str]


PARTS = (Part("replicated-conditions", frozenset({"replicated"})),
         Part("conditions", frozenset(TABLES - {"replicated"})))


def objection(results: Results, name: str) -> str:
    """Returns why this section may not be published, or nothing."""
    conditions = results.sections.get(name)
    if conditions is None or not conditions.complete:
        return "it was not measured to its end"
    if conditions.seconds < SECONDS_MIN:
        return f"its rounds lasted {conditions.seconds} s, and need {SECONDS_MIN}"
    for row in results.rows:
        sides = (row.ours, row.theirs, *row.others.values()) if row.peer else (row.ours,)
        rounds = min(map(len, sides))
        if row.section == name and rounds < ROUNDS_MIN:
            return f'"{row.work}" has {rounds} of the {ROUNDS_MIN} rounds that a ratio needs'
    if conditions.busy > OTHERS_MAX:
        return f"the machine was busy: other programs took {conditions.busy:.0%} of its CPU time"
    if conditions.stolen > STOLEN_MAX:
        return f"the machine's host was busy: it withheld {conditions.stolen:.0%} of the CPU time"
    return ""


def of_other_versions(results: Results, names: list[str]) -> dict[str, str]:
    """Objects to the sections whose Cairn is not that of the one that was measured last."""
    versions = {name: f"{row.cairn} (build {conditions.build})"
                for name, conditions in results.sections.items() if name in names
                for row in results.rows if row.section == name}
    last = next(reversed(versions.values()), "")
    return {name: f"it measured Cairn {version}, and a later section {last}"
            for name, version in versions.items() if version != last}


def table_of(row: Row) -> str:
    return row.table or PUBLISHED[row.section].table


def merit(row: Row) -> float:
    """Is below 1 if Cairn loses, whether more or less is better."""
    ratio = row.ratio or 1
    return 1 / ratio if row.lower_is_better else ratio


def parts_of(names: list[str]) -> dict[Part, list[str]]:
    """Returns the parts that have any of these sections, each with its own."""
    found = {part: [name for name in names if PUBLISHED[name].table in part.tables]
             for part in PARTS}
    return {part: own for part, own in found.items() if own}


def headlines_of(results: Results, names: list[str]) -> list[list[str]]:
    rows = {row.work: row for row in results.measured() if row.section in names}
    shown = {title: rows[work] for work, title in HEADLINES.items() if work in rows}
    worst = min((row for row in rows.values() if table_of(row) in KINDS), key=merit, default=None)
    if worst and merit(worst) < 1 and worst.work not in HEADLINES:
        shown[f"{KINDS[table_of(worst)]}: {worst.work}"] = worst
    return [page.headline(title, row) for title, row in shown.items()]


def with_headlines(document: str, results: Results, names: list[str]) -> str:
    """Fills the front page's table from results that with_results() has accepted."""
    old, renewed = page.rows_of(page.around(document, "headlines")[1]), parts_of(names)
    rows = []
    for part in PARTS:
        if part in renewed:
            rows += headlines_of(results, renewed[part])
        else:
            kinds = {KINDS.get(table) for table in part.tables}
            rows += [cells for cells in old if cells[0].partition(":")[0] in kinds]
    return page.replaced(document, page.headlines(rows), "headlines")


def with_results(document: str, results: Results, names: list[str]) -> str:
    """Fills the parts that have any of the sections `names`, and leaves the others alone."""
    parts = parts_of(names)
    unfit: dict[str, str] = {}
    for own in parts.values():
        unfit |= of_other_versions(results, own)
    unfit |= {name: why for name in names if (why := objection(results, name))}
    if unfit:
        raise ValueError("".join(f"\n  {name}: {why}" for name, why in unfit.items())
                         + f"\nmeasure again: tools/bench-peers --add --only {','.join(unfit)}")
    for part, own in parts.items():
        document = with_part(document, part, results, own)
    return document


def with_part(document: str, part: Part, results: Results, names: list[str]) -> str:
    """Fills all its tables, so that no row of an older run remains under the new conditions."""
    shown = replace(results, rows=[row for row in results.measured() if row.section in names],
                    sections={name: results.sections[name] for name in names},
                    troubles=[text for text in results.troubles if text.split(":")[0] in names])
    for table in part.tables:
        rows = [row for row in shown.rows if table_of(row) == table]
        document = page.replaced(document, page.published(rows), table)
    conditions = page.conditions(shown)
    if shown.troubles:
        conditions += f" Rounds or turns that were repeated: {len(shown.troubles)}."
    return page.replaced(document, conditions + "\n", part.conditions)
