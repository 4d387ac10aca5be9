// The hash ring. Its outer band shows each partition's leader, and the inner ones its followers.
// All arcs of one colour are one path, so the elements grow with the nodes and not the partitions.
/** @import { Cluster, Interval, Partition } from "./types.js" */
import { h } from "./dom.js";
import { leaderOf, nodesUp } from "./health.js";

/** @typedef {{partition: Partition, from: number, to: number}} Arc It is measured in turns. */
/** @typedef {{cluster: Cluster, colourOf: (node: number) => string, selected: number | undefined,
 *   focus: number | undefined, elected: Map<number, number>}} Scene */

const OUTER = 214;
const LEADER_WIDTH = 36;
const FOLLOWERS_WIDTH = 36;
const HOLE = OUTER - LEADER_WIDTH - FOLLOWERS_WIDTH - 6;
const LABELS_MAX = 48;
const MOVES_MAX = 32;

/** @param {Interval} interval */
const turnsOf = ({ first, last }) =>
  ({ from: Number(first) / 2 ** 64, to: (Number(last) + 1) / 2 ** 64 });

/** @param {Cluster} cluster @returns {Arc[]} */
export const arcsOf = ({ partitions }) => partitions.flatMap((partition, i) =>
  partition.intervals?.map(interval => ({ partition, ...turnsOf(interval) })) ??
    { partition, from: i / partitions.length, to: (i + 1) / partitions.length });

/** @param {number} turn @param {number} radius */
const pointAt = (turn, radius) =>
  [Math.sin(2 * Math.PI * turn), -Math.cos(2 * Math.PI * turn)].map(x => (x * radius).toFixed(2));

/** Returns a part of a band, with a gap to its neighbours where there is room for one.
 * @param {{from: number, to: number}} arc @param {number} outer @param {number} width */
function band({ from, to }, outer, width) {
  const room = (to - from) * 2 * Math.PI * OUTER;
  /** @param {number} radius @param {boolean} back */
  const edge = (radius, back) => {
    const gap = (room < 4 ? 0 : Math.min(2, room / 12)) / (2 * Math.PI * radius);
    const [a, b] = back ? [to - gap, from + gap] : [from + gap, to - gap];
    const turn = `A${radius},${radius} 0 ${to - from > 0.5 + 2 * gap ? 1 : 0} ${back ? 0 : 1} `;
    return `${pointAt(a, radius).join()}${turn}${pointAt(b, radius).join()}`;
  };
  return `M${edge(outer, false)}L${edge(outer - width, true)}Z`;
}

/** @param {Scene} scene @param {Arc[]} arcs */
function replicaPaths({ cluster, colourOf, focus }, arcs) {
  const up = nodesUp(cluster);
  /** The outlines, by their classes. @type {Map<string, string>} */
  const paths = new Map();
  /** @param {string} kind @param {number | null} node @param {string} outline */
  const add = (kind, node, outline) => {
    const faded = focus !== undefined && node !== focus ? ".faded" : "";
    const classes = `${kind}${node === null ? "" : `.${colourOf(node)}`}${faded}`;
    paths.set(classes, (paths.get(classes) ?? "") + outline);
  };
  const lanes = Math.max(2, ...cluster.partitions.map(({ replicas }) => replicas.length - 1));
  for (const arc of arcs) {
    const leader = leaderOf(arc.partition, up);
    add(leader === null ? "leaderless" : "leader", leader, band(arc, OUTER, LEADER_WIDTH));
    const followers = arc.partition.replicas
      .filter(({ node }) => node !== (leader ?? arc.partition.leader))
      .sort((a, b) => Number(up.has(b.node)) - Number(up.has(a.node)));
    const step = FOLLOWERS_WIDTH / Math.max(lanes, followers.length);
    followers.forEach(({ node, role, diverged }, lane) => {
      const kind = !up.has(node) || diverged ? "down" : role === "voter" ? "follower" : "learner";
      add(kind, node, band(arc, OUTER - LEADER_WIDTH - 4 - lane * step, step * 0.76));
    });
  }
  return [...paths].map(([classes, d]) => h(`path.${classes}`, { d, "data-id": classes }));
}

/** Draws each interval that changes hands, with a line to the partition that gets it.
 * @param {Cluster} cluster @param {Arc[]} arcs */
function movePaths(cluster, arcs) {
  const handover = cluster.resharding?.move;
  const moves = handover?.intervals.map(interval => ({ interval, to: handover.to })) ?? [];
  const lines = moves.slice(0, MOVES_MAX).map(move => {
    const { from, to } = turnsOf(move.interval);
    const target = arcs.find(arc => arc.partition.id === move.to);
    if (!target) return "";
    const [a, b] = [(from + to) / 2, (target.from + target.to) / 2];
    const around = (b - a + 1.5) % 1 - 0.5;
    const radius = HOLE - 8;
    return `M${pointAt(a, HOLE).join()}L${pointAt(a, radius).join()}A${radius},${radius} 0 0 ` +
      `${around > 0 ? 1 : 0} ${pointAt(b, radius).join()}L${pointAt(b, HOLE).join()}`;
  });
  const outlines = moves.map(move => band(turnsOf(move.interval), OUTER + 3, OUTER + 1 - HOLE));
  return moves.length > 0 &&
    h("g", {}, h("path.moving", { d: outlines.join("") }), h("path.flow", { d: lines.join("") }));
}

/** Names the partition beside its arc, and the leader on it, so that colour is not the only sign.
 * @param {Arc} arc @param {Set<number>} up @param {number | undefined} focus */
function labels({ partition, from, to }, up, focus) {
  const leader = leaderOf(partition, up);
  const [x, y] = pointAt((from + to) / 2, OUTER + 26);
  const [onX, onY] = pointAt((from + to) / 2, OUTER - LEADER_WIDTH / 2);
  const named = leader !== null && leader < 100 && (focus ?? leader) === leader;
  return to - from > 0.018 && h("g", {},
    h("text", { x, y }, `p${partition.id}`), named && h("text.leads", { x: onX, y: onY }, leader));
}

/** Returns the partition under the pointer. @param {MouseEvent} event @param {Arc[]} arcs */
export function partitionAt(event, arcs) {
  const box = /** @type {Element} */ (event.currentTarget).getBoundingClientRect();
  const x = (event.clientX - box.left) / box.width * 500 - 250;
  const y = (event.clientY - box.top) / box.height * 500 - 250;
  const turn = (Math.atan2(x, -y) / (2 * Math.PI) + 1) % 1;
  if (Math.hypot(x, y) < HOLE || Math.hypot(x, y) > 250) return undefined;
  return arcs.find(arc => arc.from <= turn && turn < arc.to)?.partition.id;
}

/** @param {Scene} scene @param {Arc[]} arcs */
export function ring(scene, arcs) {
  /** @param {(id: number) => boolean} wanted @param {number} outer @param {number} width */
  const marks = (wanted, outer, width) =>
    arcs.filter(arc => wanted(arc.partition.id)).map(arc => band(arc, outer, width)).join("");
  return h("svg", {
    viewBox: "-250 -250 500 500", "aria-hidden": true, class: arcs.length > 128 && "dense",
  },
  h("g", {}, replicaPaths(scene, arcs)),
  h("path.elected", { d: marks(id => scene.elected.has(id), OUTER + 9, 5) }),
  movePaths(scene.cluster, arcs),
  h("path.selected", { d: marks(id => id === scene.selected, OUTER + 3, OUTER + 1 - HOLE) }),
  h("g", {}, arcs.length <= LABELS_MAX &&
    arcs.map(arc => labels(arc, nodesUp(scene.cluster), scene.focus))));
}
