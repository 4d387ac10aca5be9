// Judges the cluster: what needs doing, and what has changed between two looks.
/** @import { Cluster, Member, NodeStatus, Partition } from "./types.js" */
/** @import { Tone } from "./widgets.js" */
import { count, duration, partitionList, size } from "./format.js";

/** @typedef {{tone: Tone, title: string, advice?: string, command?: string}} Finding */
/** @typedef {{tone: Tone, text: string}} Change */

const CLOCK_OFFSET_MS_MAX = 1000;
const DISK_FREE_SHARE_MIN = 0.1;
const UNDECIDED_MS_MAX = 5000;

/** @param {Member} node */
export const isUp = node => node.state === "self" || node.state === "up";

/** @param {Cluster} cluster */
export const nodesUp = cluster => new Set(cluster.nodes.filter(isUp).map(node => node.id));

/** An emptied partition has no keys, but needs its majority for its leases and its past.
 * @param {Cluster} cluster */
export const neededPartitions = cluster => [...cluster.partitions, ...cluster.emptied ?? []];

/** A node goes on naming a dead leader until it hears of the next one.
 * @param {Partition} partition @param {Set<number>} up */
export const leaderOf = (partition, up) =>
  partition.leader !== null && up.has(partition.leader) ? partition.leader : null;

/** @param {Partition} partition */
const votersOf = partition => partition.replicas.filter(replica => replica.role !== "learner");

/** The leader says which replicas could not help to commit a write now.
 * @param {Partition["replicas"][number]} replica @param {Set<number>} up */
const takesWrites = (replica, up) =>
  up.has(replica.node) && replica.state !== "snapshot" && replica.state !== "stalled";

/** Returns how many more nodes may fail; it is negative without a majority.
 * @param {Partition} partition @param {Set<number>} up */
export function failuresTolerated(partition, up) {
  const voters = votersOf(partition);
  return voters.filter(voter => takesWrites(voter, up)).length - Math.floor(voters.length / 2) - 1;
}

/** @param {Partition} partition @param {Set<number>} up @returns {{tone: Tone, word: string}} */
export function stateOf(partition, up) {
  const { replicas } = partition;
  if (failuresTolerated(partition, up) < 0) return { tone: "bad", word: "No majority" };
  if (leaderOf(partition, up) === null) return { tone: "bad", word: "No leader" };
  if (replicas.some(replica => replica.diverged)) return { tone: "bad", word: "Diverged" };
  if (replicas.some(replica => !up.has(replica.node) || replica.state === "stalled")) {
    return { tone: "warn", word: "Degraded" };
  }
  if (replicas.some(replica => replica.state === "snapshot")) {
    return { tone: "info", word: "Catching up" };
  }
  return { tone: "good", word: "Healthy" };
}

/** @param {Cluster} cluster @returns {Generator<Finding>} */
function* partitionFindings(cluster) {
  const [up, partitions] = [nodesUp(cluster), neededPartitions(cluster)];
  /** @type {[string, Tone, string, string, string?][]} */
  const kinds = [
    ["No majority", "bad", "No majority for",
      "Writes and linearizable reads fail. Start the nodes again, or if they are lost, see",
      "kvctl recover --help"],
    ["No leader", "bad", "No leader for", "An election is under way, and requests wait for it."],
    ["Diverged", "bad", "A replica differs from its leader in", "Compare and repair it with",
      "kvctl heal"],
    ["Catching up", "info", "A replica is receiving a snapshot of", "It needs nothing from you."],
  ];
  const words = partitions.map(partition => stateOf(partition, up).word);
  for (const [word, tone, title, advice, command] of kinds) {
    const ids = partitions.filter((_, i) => words[i] === word).map(({ id }) => id);
    if (ids.length > 0) yield { tone, title: `${title} ${partitionList(ids)}`, advice, command };
  }
  const locked = partitions.filter(partition =>
    (partition.oldest_undecided_ms ?? 0) > UNDECIDED_MS_MAX).map(({ id }) => id);
  if (locked.length > 0) {
    yield { tone: "warn", title: `Undecided transactions lock keys in ${partitionList(locked)}`,
      advice: "They end once the partitions that decide them have a leader again." };
  }
  const exposed = partitions.filter((partition, i) =>
    ["Degraded", "Catching up"].includes(words[i] ?? "") && failuresTolerated(partition, up) === 0);
  if (exposed.length > 0) {
    yield { tone: "warn", advice: "Do not stop or restart another node now.",
      title: `One more failure would stop ${partitionList(exposed.map(({ id }) => id))}` };
  }
}

/** @param {Cluster} cluster @returns {Generator<Finding>} */
function* zoneFindings(cluster) {
  const zones = new Set(cluster.nodes.map(node => node.zone).filter(zone => zone));
  // With fewer than three zones no placement survives the loss of each.
  for (const zone of zones.size < 3 ? [] : zones) {
    const others = new Set(cluster.nodes.filter(node => node.zone !== zone).map(({ id }) => id));
    const lost = neededPartitions(cluster).filter(partition =>
      votersOf(partition).length > 2 && failuresTolerated(partition, others) < 0);
    if (lost.length === 0) continue;
    yield { tone: "warn", advice: "That zone holds too many of their replicas.",
      title: `Losing zone ${zone ?? ""} would stop ${partitionList(lost.map(({ id }) => id))}` };
  }
}

/** @param {Cluster} cluster @param {NodeStatus} status @returns {Generator<Finding>} */
function* memberFindings(cluster, status) {
  for (const { id, state } of cluster.nodes.filter(node => !isUp(node))) {
    const trouble = status.peers.find(peer => peer.node === id)?.trouble ?? "";
    yield state === "refused"
      ? { tone: "warn", title: `Node ${id} is refused`, advice: trouble || "Read its log." }
      : { tone: "warn", title: `Node ${id} is down`, command: `kvctl member replace ${id} ID=PEER`,
        advice: "Start it again. If it is lost for good, run" };
  }
  if (cluster.change_under_way) {
    yield { tone: "info", title: "The members are changing", advice: "Follow it here, or with",
      command: "kvctl member list" };
  }
}

/** @param {NodeStatus} status @returns {Generator<Finding>} */
function* ownFindings(status) {
  const node = `Node ${status.node}`;
  const free = Number(status.disk.free_bytes);
  if (status.disk.full || free < DISK_FREE_SHARE_MIN * Number(status.disk.total_bytes)) {
    yield { tone: status.disk.full ? "bad" : "warn", command: "kvctl compact",
      title: `${node} has ${status.disk.full ? "a full disk" : `only ${size(free)} of disk left`}`,
      advice: "Enlarge the disk, or delete keys and run" };
  }
  if (status.draining) {
    yield { tone: "warn", title: `${node} is draining`, advice: "Restart it, or run",
      command: `kvctl drain ${status.node} --undo` };
  } else if (!status.ready) {
    yield { tone: "bad", title: `${node} is not ready`, advice: status.reasons.join("; ") };
  }
  if (Math.abs(status.clock_offset_ms) > CLOCK_OFFSET_MS_MAX) {
    yield { tone: "warn", advice: "Check the time service of each machine.",
      title: `${node}'s clock is off by ${duration(Math.abs(status.clock_offset_ms))}` };
  }
  for (const { text, urgent } of status.warnings ?? []) {
    yield { tone: urgent ? "bad" : "warn", title: `${node} warns`, advice: text };
  }
  if (status.feature_level < status.feature_level_offered) {
    yield { tone: "info", title: "An upgrade is not finished",
      advice: `The cluster works at feature level ${status.feature_level}, and this node offers ` +
        `${status.feature_level_offered}.` };
  }
  if (status.under_way.length > 0) {
    yield { tone: "info", title: `${node} has ${count(status.under_way.length, "job")} under way`,
      advice: status.under_way.slice(0, 3).join("; ") };
  }
}

/** @param {Cluster} cluster @returns {Generator<Finding>} */
function* reshardingFindings({ resharding }) {
  if (!resharding?.obstacle) return;
  yield { tone: resharding.move ? "warn" : "info", advice: resharding.obstacle,
    title: `The change to ${count(resharding.to, "partition")} waits` };
}

/** @param {Tone} tone */
export const urgency = tone => ["good", "info", "warn", "bad"].indexOf(tone);

/** Returns the most urgent first. @param {Cluster} cluster @param {NodeStatus} status */
export const findingsOf = (cluster, status) => [
  ...memberFindings(cluster, status), ...partitionFindings(cluster), ...zoneFindings(cluster),
  ...reshardingFindings(cluster), ...ownFindings(status),
].sort((a, b) => urgency(b.tone) - urgency(a.tone));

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
