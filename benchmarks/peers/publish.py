"""Decides whether results are fit to be published, and puts them into the pages' tables."""
from dataclasses import replace

import page
from machine import OTHERS_MAX, STOLEN_MAX
from result import Results, Row
from sections import PUBLISHED, TABLES

SECONDS_MIN, ROUNDS_MIN = 5, 3
# The rows that the front page repeats, and their names there. Cairn's worst row joins them.
HEADLINES = {
    "puts, etcd's Go client": "cluster: durable puts, etcd's Go client",
    "YCSB's mixes, 500,000 keys": "embedded: YCSB's mixes (mean), 500,000 keys",
    "YCSB's mixes, 5,000,000 keys": "embedded: YCSB's mixes (mean), 5,000,000 keys",
    "durable puts": "embedded: durable puts",
    "disk space": "embedded: disk space",
}
# The tables that compare Cairn with a store of its own kind, and what the front page calls each.
KINDS = {"etcd": "cluster", "redis": "one node", "mixes": "embedded", "each-mix": "embedded",
         "embedded": "embedded"}


def objection(results: Results, name: str) -> str:
    """Returns why this section may not be published, or nothing."""
    conditions = results.sections.get(name)
    if conditions is None or not conditions.complete:
        return "it was not measured to its end"
    if conditions.seconds < SECONDS_MIN:
        return f"its rounds lasted {conditions.seconds} s, and need {SECONDS_MIN}"
    for row in results.rows:
        rounds = min(map(len, (row.ours, row.theirs, *row.others.values())))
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


def with_headlines(document: str, results: Results, names: list[str]) -> str:
    """Fills the front page's table from results that with_results() has accepted."""
    rows = {row.work: row for row in results.measured() if row.section in names}
    shown = {title: rows[work] for work, title in HEADLINES.items() if work in rows}
    worst = min((row for row in rows.values() if table_of(row) in KINDS), key=merit, default=None)
    if worst and merit(worst) < 1 and worst.work not in HEADLINES:
        shown[f"{KINDS[table_of(worst)]}: {worst.work}"] = worst
    return page.replaced(document, page.headlines(shown), "headlines")


def with_results(document: str, results: Results, names: list[str]) -> str:
    """Fills all tables from the sections `names`, so that no row of an older run remains."""
    unfit = {name: why for name in names if (why := objection(results, name))}
    unfit = of_other_versions(results, names) | unfit
    if unfit:
        raise ValueError("".join(f"\n  {name}: {why}" for name, why in unfit.items())
                         + f"\nmeasure again: tools/bench-peers --add --only {','.join(unfit)}")
    shown = replace(results, rows=[row for row in results.measured() if row.section in names],
                    sections={name: results.sections[name] for name in names},
                    troubles=[text for text in results.troubles if text.split(":")[0] in names])
    for table in TABLES:
        rows = [row for row in shown.rows if table_of(row) == table]
        document = page.replaced(document, page.published(rows), table)
    conditions = page.conditions(shown)
    if shown.troubles:
        conditions += f" Rounds that failed and were repeated: {len(shown.troubles)}."
    return page.replaced(document, conditions + "\n", "conditions")
