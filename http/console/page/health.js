// Puts the node's account of the cluster's health into words, and tells what has changed between
// two looks. The node does the judging (kv/command/requests/health.h).
/** @import { Cluster, Health, Member, Partition } from "./types.js" */
/** @import { Tone } from "./widgets.js" */
import { count, partitionList } from "./format.js";

/** @typedef {{tone: Tone, title: string, advice?: string, command?: string}} Finding */
/** @typedef {{tone: Tone, text: string}} Change */
/** @typedef {{tone: Tone, word: string, spare: number}} PartitionState */

/** @type {Record<string, Tone>} */
const TONES = { notice: "info", problem: "warn", failure: "bad" };
/** @type {Record<string, {tone: Tone, word: string}>} */
const STATES = {
  healthy: { tone: "good", word: "Healthy" },
  catching_up: { tone: "info", word: "Catching up" },
  degraded: { tone: "warn", word: "Degraded" },
  diverged: { tone: "bad", word: "Diverged" },
  no_leader: { tone: "bad", word: "No leader" },
  no_majority: { tone: "bad", word: "No majority" },
};

/** @param {Member} node */
export const isUp = node => node.state === "self" || node.state === "up";

/** @param {Cluster} cluster */
export const nodesUp = cluster => new Set(cluster.nodes.filter(isUp).map(node => node.id));

/** A node goes on naming a dead leader until it hears of the next one.
 * @param {Partition} partition @param {Set<number>} up */
export const leaderOf = (partition, up) =>
  partition.leader !== null && up.has(partition.leader) ? partition.leader : null;

/** A partition that came into being between the two answers of a look has no state yet.
 * @param {Health} health @returns {(partition: Partition) => PartitionState} */
export function statesOf(health) {
  const known = new Map(health.partitions.map(one => [one.id, one]));
  return ({ id }) => ({ ...STATES[known.get(id)?.state ?? ""] ?? { tone: "info", word: "New" },
    spare: known.get(id)?.failures_tolerated ?? 0 });
}

/** @param {Tone} tone */
export const urgency = tone => ["good", "info", "warn", "bad"].indexOf(tone);

/** Returns the causes first. @param {Health} health @returns {Finding[]} */
export const findingsOf = health => health.findings.map(({ severity, text, advice, command }) =>
  ({ tone: TONES[severity] ?? "warn", title: text.replace(/^./, c => c.toUpperCase()), advice,
    command }));

/** Returns the partitions that have another leader now, by that leader.
 * @param {Cluster} before @param {Cluster} now */
export function newLeaders(before, now) {
  const [wasUp, up] = [nodesUp(before), nodesUp(now)];
  const old = new Map(before.partitions.map(one => [one.id, leaderOf(one, wasUp)]));
  /** @type {Map<number | null, number[]>} */
  const moved = new Map();
  for (const partition of now.partitions) {
    const leader = leaderOf(partition, up);
    if (!old.has(partition.id) || old.get(partition.id) === leader) continue;
    moved.set(leader, [...moved.get(leader) ?? [], partition.id]);
  }
  return moved;
}

/** @param {Cluster} before @param {Cluster} now @returns {Generator<Change>} */
export function* changesBetween(before, now) {
  for (const node of now.nodes) {
    const old = before.nodes.find(({ id }) => id === node.id);
    if (!old) yield { tone: "info", text: `Node ${node.id} joined` };
    else if (isUp(old) && !isUp(node)) yield { tone: "bad", text: `Node ${node.id} went down` };
    else if (!isUp(old) && isUp(node)) yield { tone: "good", text: `Node ${node.id} is back` };
  }
  for (const { id } of before.nodes) {
    if (!now.nodes.some(node => node.id === id)) yield { tone: "info", text: `Node ${id} left` };
  }
  for (const [leader, ids] of newLeaders(before, now)) {
    yield leader === null
      ? { tone: "warn", text: `No leader for ${partitionList(ids)}` }
      : { tone: "info", text: `Node ${leader} now leads ${partitionList(ids)}` };
  }
  if (now.resharding && !before.resharding) {
    yield { tone: "info", text: `Resharding to ${count(now.resharding.to, "partition")} began` };
  } else if (before.resharding && !now.resharding) {
    const partitions = count(now.partitions.length, "partition");
    yield { tone: "good", text: `Resharding ended with ${partitions}` };
  }
}
