// The tiles with live rates and latencies.
/** @import { Point, Series } from "./rates.js" */
import { h } from "./dom.js";
import { duration, short } from "./format.js";

const [WIDTH, HEIGHT] = [300, 48];

/** Returns the stretches that have values, as the points of a path.
 * @param {Point[]} points @param {Series} series @param {number} top */
function stretchesOf(points, series, top) {
  const end = points.at(-1)?.time ?? 0;
  const span = Math.max(1, end - (points[0]?.time ?? 0));
  /** @type {[string, string][][]} */
  const stretches = [[]];
  for (const point of points) {
    const value = point[series];
    if (value === null) stretches.push([]);
    else {
      stretches.at(-1)?.push([(WIDTH * (1 - (end - point.time) / span)).toFixed(1),
        (HEIGHT - 1 - (HEIGHT - 6) * value / top).toFixed(1)]);
    }
  }
  return stretches.filter(stretch => stretch.length > 0);
}

/** @param {Point[]} points @param {Series} series @param {number} top @param {number} index */
function curve(points, series, top, index) {
  const stretches = stretchesOf(points, series, top);
  const lines = stretches.map(stretch => `M${stretch.join("L")}h0`);
  const areas = stretches.map(stretch =>
    `M${stretch.join("L")}V${HEIGHT}H${stretch[0]?.[0] ?? 0}Z`);
  return h(`g.series${index}`, {},
    h("path.area", { d: areas.join("") }), h("path.line", { d: lines.join("") }));
}

/**
 * @param {string} title @param {string} scope @param {Point[]} points
 * @param {[Series, string][]} shown @param {(value: number) => string} format
 */
function tile(title, scope, points, shown, format) {
  const top = Math.max(0, ...points.flatMap(point => shown.map(([series]) => point[series] ?? 0)));
  return h("section.card.tile", {},
    h("div.card-head", {}, h("h2", {}, title),
      h("span.muted.small", {}, scope, top > 0 && h("span.peak", {}, ` · peak ${format(top)}`))),
    h("p.figures", {}, shown.map(([series, label], i) => {
      const value = points.at(-1)?.[series] ?? null;
      return h(`span.series${i}`, {},
        value === null ? h("strong.muted", {}, "–") : h("strong", {}, format(value)),
        h("span", {}, ` ${label}`));
    })),
    h("svg.chart", {
      viewBox: `0 0 ${WIDTH} ${HEIGHT}`, preserveAspectRatio: "none", "aria-hidden": true,
    }, top === 0 && h("path.idle", { d: `M0,${HEIGHT - 12}H${WIDTH}` }),
    top > 0 && shown.map(([series], i) => curve(points, series, top, i))));
}

/** @param {Point[]} points @param {number} node The one whose requests they count. */
export function rateTiles(points, node) {
  /** @type {[Series, string][]} */
  const requests = [["reads", "reads/s"], ["writes", "writes/s"]];
  if (points.some(point => point.others !== 0)) requests.push(["others", "others/s"]);
  const here = `node ${node}`;
  return h("div.tiles", {},
    tile("Commits", "cluster", points, [["commits", "entries/s"]], short),
    tile("Requests", here, points, requests, short),
    tile("Read latency", here, points, [["read50", "p50"], ["read99", "p99"]], duration),
    tile("Write latency", here, points, [["write50", "p50"], ["write99", "p99"]], duration));
}
