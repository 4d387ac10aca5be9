#!/usr/bin/env python3
"""Draws a run of kvbench in Chromium and looks at what is drawn.

usage: kvbench_report_test.py KVBENCH [--picture OUT.png] [--dark OUT.png]

Ends with 77 (skipped) where there is no Chromium that can run.
"""

import argparse
import collections
import html
import json
import pathlib
import re
import sys

import browser

sys.path.append(str(pathlib.Path(__file__).resolve().parent.parent / "tools"))

from fake_door import Door  # noqa: E402

SIZE = (1320, 1800)
CHARTS = ("rate", "latency", "percentiles", "histogram", "memory_bytes", "log_written_bytes")
# Chromium opens no window as narrow as a phone, so the page is measured in a frame.
PHONE = """<iframe style="width: 390px; height: 800px; border: 0" srcdoc="{}" onload="
  const page = this.contentDocument;
  const labels = [...page.querySelectorAll('svg text')];
  const heights = labels.map(label => label.getBoundingClientRect().height);
  const width = page.documentElement.scrollWidth;
  document.body.append(`${{width}} wide, ${{Math.min(...heights)}} high`);
"></iframe><svg></svg>"""
# Lists the verdicts that one sees without scrolling, and says which are red.
VERDICTS = """<iframe style="width: 1280px; height: 400px" srcdoc="{}" onload="
  for (const verdict of this.contentDocument.querySelectorAll('#verdicts li')) {{
    const {{top, bottom, height}} = verdict.getBoundingClientRect();
    const [red, green] = getComputedStyle(verdict).color.match(/[0-9]+/g);
    if (top >= 0 && bottom <= 400 && height >= 16)
      document.body.append(`${{verdict.textContent}}${{red > 2 * green ? ' in red' : ''}};`);
  }}
"></iframe><svg></svg>"""


class Drawing(browser.Drawing):
    """Counts by chart, too."""

    def __init__(self, text):
        self.by_chart = collections.Counter()
        self.paths = collections.defaultdict(list)  # of the lines, by chart
        self._chart = None
        super().__init__(text)

    def element(self, attributes, names):
        if names == ["chart"]:
            self._chart = attributes["id"]
        if names == ["line"]:
            self.paths[self._chart].append(attributes["d"])
        for name in names:
            self.by_chart[self._chart, name] += 1

    def handle_endtag(self, tag):
        super().handle_endtag(tag)
        if tag == "section":
            self._chart = None


def check(drawing, page):
    words = re.sub(r"\s+", " ", " ".join(drawing.text))
    run = json.loads(re.search(r'id="run">\n(.*?)\n?</script>', page, re.S).group(1))
    wrong = []

    def need(holds, what):
        if not holds:
            wrong.append(what)

    for chart in CHARTS:
        need(drawing.by_chart[chart, "axis"] >= 2, f"{chart}: no axis")
        need(drawing.by_chart[chart, "grid"] >= 2, f"{chart}: no grid")
    need(drawing.by_chart["rate", "line"] == 1, "no line of throughput")
    need(drawing.by_chart["rate", "area"] == 1, "no area below it")
    need(drawing.by_chart["latency", "line"] == 3, "not three lines of latency")
    need(drawing.by_chart["percentiles", "line"] == 2, "not response and service")
    need(drawing.by_chart["histogram", "bar"] >= 5, "no histogram")
    need(drawing.paths["rate"][0].count("L") > 90, "a short run has no finer points")
    need(any(path.count("M") > 1 for path in drawing.paths["memory_bytes"]),
         "the killed node's line has no gap")
    need(drawing.by_chart["merge_backlog_bytes", "grid"] == 0, "a chart without data is drawn")
    chaos = sum(mark["kind"] == "chaos" for mark in run["marks"])
    need(chaos == 2, f"{chaos} marks of chaos in the run")
    for chart in ("rate", "latency"):
        need(drawing.by_chart[chart, "chaos"] >= chaos, f"{chart}: marks are missing")
    need(drawing.classes["tile"] >= 7, f"{drawing.classes['tile']} tiles")
    need(drawing.classes["met"] >= 3, "the verdicts are missing")
    need(drawing.classes["use"] >= 1, "no stage is drawn")
    for text in ("ycsb-a on a cluster of 3", "linearizable", "nothing lost", "started again",
                 "fdatasync", "seed 7", "offered a second", run["date"][:10], run["bottleneck"]):
        need(text in words, f"the page lacks '{text}'")
    need("NaN" not in page.split("<script>")[0] and "undefined" not in words, "NaN or undefined")
    need(not re.search(r"""(?:src|href)\s*=\s*["']?(?!#)""", page), "it loads something")
    return wrong


def check_on_a_phone(page):
    page.path.write_text(PHONE.format(html.escape(page.source)))
    width, height = re.search(r"(\d+) wide, ([\d.]+) high", page.drawn()).groups()
    if int(width) <= 390 and float(height) >= 11:
        return []
    return [f"at 390 pixels the page is {width} wide, and the charts' text is {height} high"]


def check_capacity(kvbench):
    command = [kvbench, "--cluster", "1", "--node-flags", "--address-requests-per-second 200",
               "--no-load", "--warmup", "0", "--capacity", "--slo", "p95<5s", "--duration", "1s",
               "--report"]
    with browser.Page(command, SIZE) as page:
        drawing = Drawing(page.drawn())
    parts = r"(?s)Capacity: [\d,]+ a second.*Limit: .*p50p95held.*Steps.*confirmed.*Latency over"
    if (re.search(parts, "".join(drawing.text))
            and drawing.by_chart["ramp", "target"] == 1 and drawing.by_chart["ramp", "step"] > 2):
        return []
    return ["the report of --capacity does not lead with its answer and its chart"]


def check_failure(kvbench, script, flags, wanted):
    """The server answers by `script`, and so gives a check something to find."""
    door = Door(aside=("/metrics", "/v1/cluster"))
    door.script = script
    command = [kvbench, "--endpoints", door.url, "--overwrite", "--keys", "1", "--clients", "1",
               "--ops", "100", "--warmup", "0", "--seed", "4", *flags, "--report"]
    try:
        with browser.Page(command, SIZE, status=1) as page:
            page.path.write_text(VERDICTS.format(html.escape(page.source)))
            seen = "".join(browser.Drawing(page.drawn()).text).strip()
    finally:
        door.stop()
    return [] if seen == wanted else [f"the report begins with '{seen}', not '{wanted}'"]


def check_failures(kvbench):
    return (check_failure(kvbench, ["ok"] * 30 + ["stale"],
                          ["--workload", "mixed", "--check", "linearizable", "--verify"],
                          "✗ linearizable in red;✓ nothing lost;") +
            check_failure(kvbench, ["ok"] * 100 + ["forget"], ["--verify"],
                          "✗ 1 lost or unreadable in red;"))


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("kvbench")
    parser.add_argument("--picture", type=pathlib.Path)
    parser.add_argument("--dark", type=pathlib.Path)
    options = parser.parse_args()
    command = [options.kvbench, "--cluster", "3", "--workload", "ycsb-a", "--keys", "1000",
               "--rate", "2000", "--clients", "16", "--duration", "10s", "--warmup", "1s",
               "--chaos", "kill-leader@3s:3s", "--check", "linearizable", "--verify", "--seed", "7",
               "--slo", "error-rate<50%,linearizable,verified", "--report"]

    def test():
        with browser.Page(command, SIZE) as page:
            return (check(Drawing(page.drawn()), page.source) +
                    page.picture(options.picture or page.folder / "light.png") +
                    page.picture(options.dark or page.folder / "dark.png",
                                 "--blink-settings=preferredColorScheme=0") +
                    check_on_a_phone(page) + check_capacity(options.kvbench) +
                    check_failures(options.kvbench))

    return browser.exit_status(test)


if __name__ == "__main__":
    sys.exit(main())
