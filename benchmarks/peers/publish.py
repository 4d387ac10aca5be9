"""Decides whether results are fit for benchmarks/README.md, and puts them into its tables."""
from dataclasses import replace

import page
from machine import OTHERS_MAX, STOLEN_MAX
from result import Conditions, Results
from sections import PUBLISHED

SECONDS_MIN = 10


def objection(conditions: Conditions | None) -> str:
    """Returns why a section that was measured so may not be published, or nothing."""
    if conditions is None or not conditions.complete:
        return "it was not measured to its end"
    if conditions.seconds < SECONDS_MIN:
        return f"its rounds lasted {conditions.seconds} s, and need {SECONDS_MIN}"
    if conditions.busy > OTHERS_MAX:
        return f"the machine was busy: other programs took {conditions.busy:.0%} of its CPU time"
    if conditions.stolen > STOLEN_MAX:
        return f"the machine's host was busy: it withheld {conditions.stolen:.0%} of the CPU time"
    return ""


def with_results(document: str, results: Results, names: list[str]) -> str:
    """Fills all tables from the sections `names`, so that no row of an older run remains."""
    unfit = {name: why for name in names if (why := objection(results.sections.get(name)))}
    if unfit:
        raise ValueError("".join(f"\n  {name}: {why}" for name, why in unfit.items())
                         + f"\nmeasure again: tools/bench-peers --add --only {','.join(unfit)}")
    shown = replace(results, rows=[row for row in results.measured() if row.section in names],
                    sections={name: results.sections[name] for name in names},
                    troubles=[text for text in results.troubles if text.split(":")[0] in names])
    for table in {section.table for section in PUBLISHED.values()}:
        rows = [row for row in shown.rows if PUBLISHED[row.section].table == table]
        document = page.replaced(document, page.published(rows), table)
    conditions = page.conditions(shown)
    if shown.troubles:
        conditions += f" Rounds that failed and were repeated: {len(shown.troubles)}."
    return page.replaced(document, conditions + "\n", "conditions")
