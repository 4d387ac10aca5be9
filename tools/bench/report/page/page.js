"use strict";
const run = JSON.parse(document.getElementById("run").textContent);
const byId = (id) => document.getElementById(id);
const css = (name) => `var(--${name})`;

function node(tag, attributes = {}, text = null, svg = true) {
  const made = svg ? document.createElementNS("http://www.w3.org/2000/svg", tag)
                   : document.createElement(tag);
  for (const [name, value] of Object.entries(attributes)) made.setAttribute(name, value);
  if (text !== null) made.textContent = text;
  return made;
}
const html = (tag, attributes, text) => node(tag, attributes, text, false);

function latency(us) {
  if (us < 1000) return `${us < 10 ? us.toFixed(1) : us.toFixed(0)} µs`;
  if (us < 1e6) return `${(us / 1e3).toFixed(us < 1e4 ? 2 : 1)} ms`;
  return `${(us / 1e6).toFixed(2)} s`;
}
function count(n) {
  if (n >= 1e6) return `${(n / 1e6).toFixed(n < 1e7 ? 2 : 1)} M`;
  return Math.round(n).toLocaleString("en");
}
function size(bytes) {
  const power = Math.min(4, Math.floor(Math.log2(Math.max(bytes, 1)) / 10));
  return `${+(bytes / 1024 ** power).toFixed(1)} ${["B", "KiB", "MiB", "GiB", "TiB"][power]}`;
}
// Round numbers that cut 0 .. top into a few parts.
function ticks(top, wanted = 4) {
  if (!(top > 0)) return [0, 1];
  const raw = top / wanted, power = 10 ** Math.floor(Math.log10(raw));
  const step = [1, 2, 5, 10].find((m) => m * power >= raw) * power;
  const all = [];
  for (let at = 0; at < top + step; at += step) all.push(at);
  return all;
}
// Powers of ten, with 2 and 5 between where there are few, around low .. high.
function logTicks(low, high) {
  const all = [];
  const few = Math.log10(high / low) < 1.7;
  for (let p = Math.floor(Math.log10(low)); p <= Math.ceil(Math.log10(high)); ++p) {
    for (const m of few ? [1, 2, 5] : [1]) all.push(m * 10 ** p);
  }
  const first = all.filter((t) => t <= low).pop() ?? all[0];
  const last = all.find((t) => t >= high) ?? all[all.length - 1];
  return all.filter((t) => t >= first && t <= last);
}

class Chart {
  // A unit of the drawing is a pixel, so that its text has the same size on every screen.
  constructor(id, height, {top = 10, left = 62} = {}) {
    const width = Math.max(byId(id).clientWidth, 240);
    Object.assign(this, {width, height, top, left, right: 14, bottom: 24});
    this.svg = node("svg", {viewBox: `0 0 ${width} ${height}`, role: "img"});
    byId(id).replaceChildren(this.svg);
  }
  xScale(from, to, log = false) {
    const f = log ? Math.log : (v) => v, span = f(to) - f(from) || 1;
    this.x = (v) => this.left + (this.width - this.left - this.right) * (f(v) - f(from)) / span;
  }
  yScale(marks, log, format) {
    const f = log ? Math.log : (v) => v;
    const low = f(marks[0]), high = f(marks[marks.length - 1]);
    const room = this.height - this.top - this.bottom;
    this.y = (v) => this.height - this.bottom -
        room * (f(Math.max(v, log ? marks[0] : v)) - low) / (high - low || 1);
    for (const mark of marks) {
      const y = this.y(mark);
      this.add("line", {class: "grid", x1: this.left, x2: this.width - this.right, y1: y, y2: y});
      this.add("text", {x: this.left - 8, y: y + 4, "text-anchor": "end"}, format(mark));
    }
  }
  // From left to right. A label that would touch the one before it is left out.
  xTick(at, text) {
    const half = 3.6 * text.length, x = Math.min(this.x(at), this.width - half);
    if (x - half < (this.labelsEnd ?? 0)) return;
    this.labelsEnd = x + half + 4;
    this.add("text", {class: "axis", x, y: this.height - 6, "text-anchor": "middle"}, text);
  }
  add(tag, attributes, text) {
    const made = node(tag, attributes, text);
    this.svg.append(made);
    return made;
  }
  // A null among the points leaves a gap in the line.
  line(points, colour, area = false) {
    if (!points.some(Boolean)) return;
    const path = points.map((point, i) => point
        ? `${points[i - 1] ? "L" : "M"}${this.x(point[0]).toFixed(1)},${this.y(point[1]).toFixed(1)}`
        : "").join("");
    if (area) {
      const base = this.height - this.bottom;
      this.add("path", {class: "area", fill: colour,
        d: `${path}L${this.x(points[points.length - 1][0])},${base}L${this.x(points[0][0])},` +
           `${base}Z`});
    }
    this.add("path", {class: "line", stroke: colour, d: path});
    for (const [x, y] of points.filter((point, i) => point && !points[i - 1] && !points[i + 1])) {
      this.add("circle", {cx: this.x(x), cy: this.y(y), r: 3, fill: colour});
    }
  }
  // What the nearest point says, beside the pointer.
  hover(points, words) {
    const guide = this.add("line", {class: "hover", y1: this.top, y2: this.height - this.bottom});
    guide.style.display = "none";
    const tip = byId("tip");
    this.svg.addEventListener("pointermove", (event) => {
      const box = this.svg.getBoundingClientRect();
      const at = (event.clientX - box.left) * this.width / box.width;
      let best = null;
      for (const p of points) {
        if (best === null || Math.abs(this.x(p.x) - at) < Math.abs(this.x(best.x) - at)) best = p;
      }
      if (best === null) return;
      guide.setAttribute("x1", this.x(best.x));
      guide.setAttribute("x2", this.x(best.x));
      guide.style.display = "";
      tip.textContent = words(best);
      tip.hidden = false;
      tip.style.left = `${Math.min(event.clientX + 14, innerWidth - tip.offsetWidth - 8)}px`;
      tip.style.top = `${event.clientY + 14}px`;
    });
    this.svg.addEventListener("pointerleave", () => {
      guide.style.display = "none";
      tip.hidden = true;
    });
  }
}

function legend(id, entries) {
  byId(id).replaceChildren();
  for (const [colour, text] of entries) {
    const swatch = html("i");
    swatch.style.background = colour;
    byId(id).append(swatch, text);
  }
}

// --- over time ----------------------------------------------------------------------------------

// With only a few operations in each, the finer slots would show chance, and not the rate.
const isFine = run.fine_series !== undefined && run.ops + run.errors >= 3 * run.fine_series.length;
const width = isFine ? run.fine_series_seconds : run.series_seconds;
const series = isFine ? run.fine_series : run.series;
const end = Math.max(run.seconds, width);
// The last slot is as long as it lasted, so that its rate is not too low.
const slots = series.map((slot) => {
  const lasted = Math.min(width, Math.max(run.seconds - slot.second, 0.001));
  return {...slot, x: slot.second + lasted / 2, lasted};
}).filter((slot) => slot.lasted > 0.25 * width || series.length < 3);

function timeAxis(chart) {
  chart.xScale(0, end);
  const [unit, name] = end > 10800 ? [3600, "h"] : end > 300 ? [60, "min"] : [1, "s"];
  for (const t of ticks(end / unit, chart.width / 90)) {
    if (t * unit <= end) chart.xTick(t * unit, `${+t.toFixed(2)} ${name}`);
  }
}

const LANE = 13, LANES = 4;
// Compactions are left out where they would push the rarer events aside.
const notable = run.marks.filter((m) => m.kind !== "flush");
const events = notable.length > 40 ? notable.filter((m) => m.kind !== "compaction") : notable;
const shown = events.slice(0, 60);
const markTop = shown.length ? 10 + LANE * Math.min(LANES, shown.length) : 10;

function drawMarks(chart, withText) {
  const free = new Array(LANES).fill(-Infinity);
  for (const m of shown) {
    const x = chart.x(Math.min(m.second, end)), harmed = m.kind === "chaos" ? " chaos" : "";
    chart.add("line", {class: `mark${harmed}`, x1: x, x2: x, y1: chart.top,
                       y2: chart.height - chart.bottom}).append(node("title", {}, m.text));
    if (!withText) continue;
    const length = m.text.length * (harmed ? 6.7 : 5.9) + 10;
    const back = x + length > chart.width;
    const from = back ? x - length : x;
    const lane = free.findIndex((until) => until < from);
    if (lane < 0 || from < 0) continue;
    free[lane] = from + length;
    chart.add("text", {class: `mark-text${harmed}`, x: back ? x - 4 : x + 2,
                       y: 12 + lane * LANE, "text-anchor": back ? "end" : "start"}, m.text);
  }
}

function drawRate() {
  const chart = new Chart("rate", 220 + markTop, {top: markTop + 6});
  const rate = (slot) => slot.ops / slot.lasted;
  const errors = (slot) => slot.errors / slot.lasted;
  const offered = run.offered_per_second ?? 0;
  chart.yScale(ticks(Math.max(1, offered, ...slots.map((s) => Math.max(rate(s), errors(s))))), false,
               count);
  timeAxis(chart);
  drawMarks(chart, true);
  const wide = Math.max(1, 0.8 * (chart.x(width) - chart.x(0)));
  for (const slot of slots.filter((s) => s.errors > 0)) {
    const top = Math.min(chart.y(errors(slot)), chart.height - chart.bottom - 2);
    chart.add("rect", {class: "bar error", x: chart.x(slot.x) - wide / 2, width: wide, y: top,
                       height: chart.height - chart.bottom - top, fill: css("bad")});
  }
  chart.line(slots.map((s) => [s.x, rate(s)]), css("main"), true);
  if (offered) {
    chart.add("line", {class: "offered", stroke: css("second"), "stroke-dasharray": "6 4",
                       x1: chart.x(0), x2: chart.x(Math.min(end, run.settings.duration_seconds || end)),
                       y1: chart.y(offered), y2: chart.y(offered)});
  }
  if (run.fill) chart.line(slots.map((s) => [s.x, s.writes / s.lasted]), css("third"));
  legend("rate-legend", [[css("main"), "done"], ...(offered ? [[css("second"), "offered"]] : []),
                         ...(run.fill ? [[css("third"), "writes"]] : []), [css("bad"), "failed"]]);
  chart.hover(slots, (s) => `${s.second} s: ${count(rate(s))} a second` +
                            (s.errors ? `, ${count(s.errors)} errors` : ""));
}

function drawLatency() {
  const chart = new Chart("latency", 230);
  const some = slots.filter((s) => s.ops > 0);
  const all = some.flatMap((s) => [s.p50_us, s.max_us]).filter((v) => v > 0);
  chart.yScale(all.length ? logTicks(Math.min(...all), Math.max(...all)) : [1, 10], true, latency);
  timeAxis(chart);
  drawMarks(chart, false);
  for (const [field, colour] of [["max_us", "third"], ["p99_us", "second"], ["p50_us", "main"]]) {
    chart.line(slots.map((s) => s.ops > 0 ? [s.x, s[field]] : null), css(colour));
  }
  legend("latency-legend", [[css("main"), "p50"], [css("second"), "p99"], [css("third"), "max"]]);
  chart.hover(some, (s) => `${s.second} s\np50 ${latency(s.p50_us)}\np99 ${latency(s.p99_us)}\n` +
                           `max ${latency(s.max_us)}`);
}

const RESOURCES = [["memory_bytes", "Memory"], ["database_bytes", "Database on disk"],
                   ["merge_backlog_bytes", "Compaction backlog"],
                   ["log_written_bytes", "Written to the log"]];
const COLOURS = ["main", "second", "third", "good", "bad", "mark", "ink"];

function drawServers() {
  // An empty database has a few bytes.
  const told = RESOURCES.filter(([field]) => run.servers.some((s) => s.series.some((p) => p[field] >= 1024)));
  byId("servers").replaceChildren(...told.map(([field, title]) => {
    const panel = html("section", {class: "panel"}), heading = html("h2", {}, `${title} `);
    heading.append(html("span", {class: "legend", id: `${field}-legend`}));
    panel.append(heading, html("div", {class: "chart", id: field}));
    return panel;
  }));
  for (const [field] of told) {
    const chart = new Chart(field, 190, {left: 68});
    const lines = run.servers.map((server) => server.series.filter((p) => field in p).map(
        (p) => ({x: Math.min(p.second, end), bytes: p[field], node: server.node,
                 followsGap: p.follows_gap})));
    const top = Math.max(1024, ...lines.flat().map((p) => p.bytes));
    const unit = 1024 ** Math.floor(Math.log2(top) / 10);
    chart.yScale(ticks(top / unit).map((t) => t * unit), false, size);
    timeAxis(chart);
    const colour = (i) => css(COLOURS[i % COLOURS.length]);
    lines.forEach((line, i) => chart.line(
        line.flatMap((p) => [...(p.followsGap ? [null] : []), [p.x, p.bytes]]), colour(i)));
    legend(`${field}-legend`, run.servers.map((server, i) => [colour(i), server.node]));
    chart.hover(lines.flat(), ({x}) => [`${x.toFixed(0)} s`, ...lines.map(
        (line) => line.find((p) => p.x >= x)).filter(Boolean).map(
        (p) => `${p.node}: ${size(p.bytes)}`)].join("\n"));
  }
}

// --- of all -------------------------------------------------------------------------------------

function drawPercentiles() {
  const chart = new Chart("percentiles", 250);
  const curve = (list) => (list ?? []).filter((p) => p.us > 0)
      .map((p) => ({x: 1 / (1 - p.percent / 100), ...p}));
  const response = curve(run.percentiles_us), service = curve(run.service_percentiles_us);
  const all = [...response, ...service].map((p) => p.us);
  chart.yScale(all.length ? logTicks(Math.min(...all), Math.max(...all)) : [1, 10], true, latency);
  chart.xScale(1, 1e5, true);
  for (const [x, text] of [[1, "0"], [2, "50"], [10, "90"], [100, "99"], [1e3, "99.9"],
                           [1e4, "99.99"], [1e5, "99.999 %"]]) chart.xTick(x, text);
  chart.line(service.map((p) => [p.x, p.us]), css("second"));
  chart.line(response.map((p) => [p.x, p.us]), css("main"));
  legend("percentile-legend", service.length
      ? [[css("main"), "response"], [css("second"), "service"]] : [[css("main"), "latency"]]);
  chart.hover(response, (p) => `${p.percent} % within ${latency(p.us)}`);
}

function drawHistogram() {
  const chart = new Chart("histogram", 250);
  const bars = run.histogram_us;
  const total = bars.reduce((sum, b) => sum + b.ops, 0) || 1;
  const most = Math.max(...bars.map((b) => b.ops / total), 0.01);
  chart.yScale(ticks(100 * most), false, (v) => `${+v.toFixed(1)} %`);
  if (bars.length === 0) return;
  const low = bars[0].to / Math.SQRT2, high = bars[bars.length - 1].to;
  chart.xScale(low, high, true);
  const inside = logTicks(low, high).filter((t) => t >= low && t <= high);
  for (const t of inside.length > 1 ? inside : [low, high]) chart.xTick(t, latency(t));
  for (const b of bars) {
    const x = chart.x(b.to / Math.SQRT2), y = chart.y(100 * b.ops / total);
    const bar = chart.add("rect", {class: "bar", x: x + 1, width: chart.x(b.to) - x - 2, y,
                                   height: chart.height - chart.bottom - y, fill: css("main")});
    bar.append(node("title", {}, `up to ${latency(b.to)}: ${count(b.ops)} ` +
                                 `(${(100 * b.ops / total).toFixed(2)} %)`));
  }
}

// The latencies that are shown of each step: the median, and those that the targets name. A step
// in which most operations have failed has none, since a refusal may be quick.
function stepLatencies() {
  const named = run.targets.flatMap(
      (t, i) => t.us > 0 ? [[t.clause.split(/[<=>]/)[0], (s) => s.targets_us[i]]] : []);
  if (!named.length) named.push(["p99", (s) => s.latency_us.p99]);
  return [...new Map([["p50", (s) => s.latency_us.p50], ...named])].map(([name, read], i) => ({
    name, colour: css(["main", "second", "third"][i] ?? "mark"),
    of: (s) => 2 * s.errors < s.ops ? read(s) : null}));
}

function drawRamp() {
  if (!run.ramp) return;
  const chart = new Chart("ramp", 280);
  // Of the steps at one rate, the last has decided.
  const steps = [...new Map(run.ramp.map((s) => [s.offered, {x: s.offered, ...s}])).values()]
      .sort((a, b) => a.x - b.x);
  const targets = run.targets.filter((t) => t.us > 0);
  const lines = stepLatencies();
  const all = [...lines.flatMap((line) => steps.map(line.of)),
               ...targets.map((t) => 1.3 * t.us)].filter((v) => v > 0);
  chart.yScale(all.length ? logTicks(Math.min(...all) / 1.3, Math.max(...all)) : [1, 10], true, latency);
  const last = 1.03 * steps[steps.length - 1].x;
  chart.xScale(0, last);
  for (const t of ticks(last, chart.width / 110)) {
    if (t <= last && Number.isInteger(t)) chart.xTick(t, count(t));
  }
  for (const target of targets) {
    const y = chart.y(target.us);
    chart.add("line", {class: "target", stroke: css("bad"), "stroke-dasharray": "6 4",
                       x1: chart.x(0), x2: chart.x(last), y1: y, y2: y});
    chart.add("text", {class: "mark-text chaos", x: chart.x(0) + 4, y: y - 5}, target.clause);
  }
  for (const line of lines) chart.line(steps.map((s) => line.of(s) && [s.x, line.of(s)]), line.colour);
  for (const s of steps) {
    const us = lines[lines.length - 1].of(s);
    chart.add("circle", {class: "step", cx: chart.x(s.x), cy: us ? chart.y(us) : chart.top, r: 4,
                         fill: css(s.met ? "good" : "bad")});
  }
  if (run.knee_found) {
    const x = chart.x(run.knee);
    chart.add("line", {class: "mark", x1: x, x2: x, y1: 10, y2: chart.height - 24});
    chart.add("text", {class: "mark-text", x: x + 4, y: 22}, count(run.knee));
  }
  legend("ramp-legend", [...lines.map((line) => [line.colour, line.name]),
                         [css("good"), "held"], [css("bad"), "failed"]]);
  chart.hover(steps, (s) => `${count(s.x)} offered, ${count(s.ops_per_second)} done\n${s.outcome}`);
}

// --- words --------------------------------------------------------------------------------------

function table(id, titles, rows) {
  const made = html("table"), head = html("tr");
  titles.forEach((title, i) => head.append(html("th", {class: rows[0]?.[i].className ?? ""}, title)));
  made.append(head);
  for (const row of rows) {
    const line = html("tr");
    for (const cell of row) {
      if (cell instanceof Node) line.append(cell);
      else line.append(html("td", {}, cell));
    }
    made.append(line);
  }
  byId(id).append(made);
}
const none = (id, text) => byId(id).append(html("p", {class: "none"}, text));

function head() {
  const s = run.settings, e = run.environment;
  byId("title").textContent = `${run.workload} on ${s.target}`;
  byId("when").textContent = run.date.replace("T", " ").replace("Z", " UTC") +
      (s.endpoints ? `, at ${s.endpoints.replaceAll(",", ", ")}` : "");
  byId("facts").textContent =
      `${run.clients} ${run.clients === 1 ? "client" : "clients"}` +
      (run.fill ? ` and ${s.readers} ${s.readers === 1 ? "reader" : "readers"}` : "") +
      `${s.pipeline > 1 ? ` × ${s.pipeline}` : ""}, ` +
      `${s.open_loop ? "open" : "closed"} loop, ${count(s.keys)} keys of ${s.key_size} B, values ` +
      `of ${s.value_size} B, ${s.distribution}, ` +
      (run.fill ? "" : `${s.reads_percent} % `) +
      `${s.consistency} reads, seed ${s.seed}` + (s.node_flags ? `, nodes with ${s.node_flags}` : "") +
      (s.chaos ? `, chaos ${s.chaos}` : "") + `. Applied: ${run.applied.text}.`;
  const verdict = (met, text) => byId("verdicts")
      .append(html("li", {class: met ? "met" : "failed"}, (met ? "✓ " : "✗ ") + text));
  if (run.cut_short) verdict(false, "cut short");
  if (run.failure) byId("warnings").append(html("li", {class: "failed"}, `Failed: ${run.failure}`));
  for (const warning of run.warnings) byId("warnings").append(html("li", {}, warning));
  if (run.check) {
    const level = "serializable" in run.check ? "serializable" : "linearizable";
    verdict(run.check[level], level);
  }
  if (run.verify) {
    const missing = run.verify.lost + run.verify.unreadable;
    verdict(missing === 0, missing === 0 ? "nothing lost" : `${missing} lost or unreadable`);
  }
  for (const c of run.slo ?? []) {
    if (!["linearizable", "verified"].includes(c.clause)) verdict(c.met, c.clause);
  }
  byId("environment").textContent =
      `${e.cpu}, ${e.cores} cores, ${e.kernel}; kvbench ${e.version}, ${e.build}, ${e.compiler}; ` +
      `${e.filesystem}, fdatasync in ${e.fdatasync_of} p50 ${latency(e.fdatasync_p50_us)}, p99 ` +
      latency(e.fdatasync_p99_us);
}

function answer() {
  if (!run.ramp) return;
  byId("ramp-panel").hidden = false;
  const [name, rate] = "capacity" in run ? ["Capacity", run.capacity]
                                         : ["Knee", run.knee_found && run.knee];
  byId("answer").textContent = `${name}: ${rate ? `${count(rate)} a second` : "not found"}`;
  byId("limit").textContent = `The targets are ${run.targets.map((t) => t.clause).join(", ")}. ` +
      (run.lowest_failed ? `They were missed at ${count(run.lowest_failed)} a second. ` +
                           `Limit: ${run.bottleneck}.`
                         : "No step has failed.");
  const lines = stepLatencies();
  table("steps", ["offered", "done", "clients", ...lines.map((line) => line.name), ""],
        run.ramp.map((s) => [
          count(s.offered), count(s.ops_per_second), count(s.clients),
          ...lines.map((line) => line.of(s) ? latency(line.of(s)) : "none"),
          html("td", {class: `left ${s.met ? "good" : "bad"}`},
               !s.met ? s.outcome : s.confirms ? "confirmed" : "held")]));
}

function tiles() {
  const tile = (name, value, failed = false) => {
    const made = html("div", {class: failed ? "tile failed" : "tile"});
    made.append(html("span", {}, name), html("b", {}, value));
    byId("tiles").append(made);
  };
  tile("operations a second", count(run.ops_per_second));
  if (run.offered_per_second) {
    tile("offered a second", count(run.offered_per_second),
         run.ops_per_second < 0.95 * run.offered_per_second);
  }
  if (run.not_sent) tile("never sent", count(run.not_sent), true);
  if (run.fill) {
    tile(`filled, of ${size(run.fill.bytes_wanted)}`, size(run.fill.bytes),
         run.fill.bytes < run.fill.bytes_wanted);
    tile("filled a second", size(run.fill.bytes_per_second));
    if (run.by_operation.get) tile("slowest get", latency(run.by_operation.get.latency_us.max));
  }
  tile("p50", latency(run.latency_us.p50));
  tile("p99", latency(run.latency_us.p99));
  tile("p99.9", latency(run.latency_us.p999));
  tile("slowest", latency(run.latency_us.max));
  tile("errors", count(run.errors), run.errors > 0);
  if (run.conflicts) tile("conflicts tried again", count(run.conflicts));
  if (run.settings.writes) {
    tile("longest without a write", latency(1000 * run.longest_write_gap.ms));
  }
  tile("client's CPU", `${run.client_cpu_percent.toFixed(0)} %`, run.client_cpu_percent >= 80);
}

function words() {
  byId("bottleneck").textContent = run.bottleneck;
  const stages = run.stages.filter((s) => s.busy_percent >= 1).slice(0, 12);
  if (stages.length) {
    table("stages", ["node", "stage", "busy", "", ""], stages.map((s) => {
      const cell = html("td"), use = html("span", {class: s.busy_percent >= 80 ? "use full" : "use"});
      const inside = html("i");
      inside.style.width = `${Math.min(100, s.busy_percent)}%`;
      use.append(inside);
      cell.append(use);
      return [s.node, html("td", {class: "left"}, s.stage), `${s.busy_percent.toFixed(0)} %`, cell,
              html("td", {class: "left"}, s.detail)];
    }));
  }
  const marks = events.slice(0, 40);
  if (marks.length) {
    table("events", ["at", ""], marks.map(
        (m) => [`${m.second.toFixed(1)} s`, html("td", {class: "left"}, m.text)]));
  }
  if (notable.length > marks.length) {
    none("events", `${notable.length - marks.length} more are in the output of --output json`);
  }
  if (!notable.length) none("events", "no election, snapshot, compaction or stall was seen");
  const row = (name, ops, l) => [name, ops, latency(l.p50), latency(l.p99), latency(l.max)];
  table("runs", ["", "ops", "p50", "p99", "max"], [
    ...Object.entries(run.by_operation).map(([name, o]) => row(name, count(o.ops), o.latency_us)),
    ...(run.settings.open_loop ? [row("service time", "", run.service_us)] : []),
    ...(run.runs.length > 1 ? run.runs.map(
        (r, i) => row(`run ${i + 1}`, `${count(r.ops_per_second)}/s`, r.latency_us)) : [])]);
  const codes = Object.entries(run.errors_by_code);
  if (codes.length) table("errors", ["error", "times"], codes.map(([c, n]) => [c, count(n)]));
  else none("errors", "no operation failed");
  if (run.slo) {
    table("errors", ["clause", "found", ""], run.slo.map((c) => [c.clause, html("td", {class: "left"}, c.found),
        html("td", {class: c.met ? "good" : "bad"}, c.met ? "met" : "not met")]));
  }
}

function draw() {
  drawRate();
  drawServers();
  drawRamp();
  // Only an operation that succeeds has a latency.
  for (const [id, drawChart] of [["latency", drawLatency], ["percentiles", drawPercentiles],
                                 ["histogram", drawHistogram]]) {
    if (run.histogram_us.length > 0) drawChart();
    else byId(id)?.closest("section").remove();
  }
}

head();
answer();
tiles();
words();
draw();
addEventListener("resize", draw);
