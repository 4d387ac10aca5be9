// The table of partitions, and the dialog of one partition with its replicas.
/** @import { Monitor } from "./monitor.js" */
/** @import { Partition } from "./types.js" */
import { request } from "./api.js";
import { fieldValue, h } from "./dom.js";
import { count, number, short } from "./format.js";
import { leaderOf, nodesUp, statesOf, urgency } from "./health.js";
import { may } from "./session.js";
import { Dialog, badge, card, facts, pager, table } from "./widgets.js";

/** @typedef {(node: number) => string} ColourOf */

const PAGE_ROWS = 16;

/** @param {number} node @param {ColourOf} colourOf @param {Set<number>} up */
export const nodeChip = (node, colourOf, up) =>
  h(`span.chip.${colourOf(node)}`, { class: !up.has(node) && "off" },
    h("span.unseen", {}, "node "), node, h("span.unseen", {}, up.has(node) ? " " : " (down) "));

/** @param {Partition} partition @param {ColourOf} colourOf @param {Set<number>} up */
export function replicaTable(partition, colourOf, up) {
  return table("Replicas", ["Node", "Role", "State", "Behind"], partition.replicas.map(replica => {
    const known = up.has(replica.node) && leaderOf(partition, up) !== null;
    const behind = Math.max(0, Number(partition.commit) - Number(replica.match));
    const state = replica.diverged ? "diverged" : up.has(replica.node) ? replica.state : "down";
    return h("tr", {}, h("td", {}, nodeChip(replica.node, colourOf, up)),
      h("td", {}, replica.role), h("td", {}, state), h("td", {}, known ? number(behind) : "–"));
  }));
}

/** @param {Monitor} monitor @param {number} id @param {ColourOf} colourOf */
export function showPartition(monitor, id, colourOf) {
  const move = async () => {
    const to = Number(fieldValue(dialog.element, "to"));
    dialog.beforeWrite();
    await request(`v1/cluster/partitions/${id}/leader`, { body: { to } });
    dialog.close(`Node ${to} leads partition ${id}.`);
  };
  const dialog = new Dialog(`Partition ${id}`, () => {
    const { cluster, health } = monitor.latest ?? {};
    const partition = cluster?.partitions.find(one => one.id === id);
    if (!cluster || !health || !partition) return { content: ["This partition no longer exists."] };
    const up = nodesUp(cluster);
    const state = statesOf(health)(partition);
    const candidates = partition.replicas.filter(({ node, role }) =>
      role === "voter" && up.has(node) && node !== partition.leader);
    const movable = may("admin", "") && candidates.length > 0 && leaderOf(partition, up) !== null;
    const content = [
      facts([
        ["State", badge(state.tone, state.word)],
        ["Tolerates", count(Math.max(0, state.spare), "failure")],
        ["Term", number(partition.term)],
        ["Commit index", number(partition.commit)],
        ["Undecided", count(partition.undecided ?? 0, "transaction")],
      ]),
      replicaTable(partition, colourOf, up),
      movable && h("label", {}, "New leader", h("select", { name: "to" }, candidates.map(
        ({ node }) => h("option", { value: node, "data-id": node }, `Node ${node}`)))),
    ];
    return movable ? { content, verb: "Move the leadership", action: move } : { content };
  });
  monitor.addEventListener("change", () => { dialog.draw(); }, { signal: dialog.signal });
  dialog.open();
}

/**
 * Those in trouble come first.
 * @param {Monitor} monitor @param {ColourOf} colourOf
 * @param {number} wanted The first row. @param {(first: number) => void} turnTo
 */
export function partitionTable(monitor, colourOf, wanted, turnTo) {
  if (!monitor.latest) return null;
  const { cluster, health } = monitor.latest;
  const [up, stateOf] = [nodesUp(cluster), statesOf(health)];
  const all = cluster.partitions.map(partition => ({ partition, ...stateOf(partition) }))
    .sort((a, b) => urgency(b.tone) - urgency(a.tone));
  const first = wanted < all.length ? wanted : 0;
  const end = Math.min(all.length, first + PAGE_ROWS);
  const rows = all.slice(first, end).map(({ partition, tone, word }) => {
    const leader = leaderOf(partition, up);
    const followers = partition.replicas.filter(({ node }) => node !== leader);
    const click = () => { showPartition(monitor, partition.id, colourOf); };
    return h("tr", { "data-id": partition.id },
      h("td", {}, h("button.link", { click }, `Partition ${partition.id}`)),
      h("td", {}, badge(tone, word)),
      h("td", {}, leader === null ? "–" : nodeChip(leader, colourOf, up)),
      h("td", {}, followers.map(({ node }) => nodeChip(node, colourOf, up))),
      h("td", {}, number(partition.term)),
      h("td", {}, number(partition.commit)),
      h("td", {}, short(monitor.rates.byPartition.get(partition.id) ?? 0)));
  });
  const tools = all.length > PAGE_ROWS && h("div.tools", {},
    h("span.muted.small", {}, `${first + 1}–${end} of ${number(all.length)}`),
    pager("partitions", first > 0 && (() => { turnTo(first - PAGE_ROWS); }),
      end < all.length && (() => { turnTo(end); })));
  return card("Partitions", tools, table("Partitions",
    ["Partition", "State", "Leader", "Followers", "Term", "Commit index", "Commits/s"], rows));
}
