// This view shows a summary of the cluster.
/** @import { Listing } from "./folders.js" */
/** @import { Monitor } from "./monitor.js" */
/** @import { Cluster, Health, Member, NodeStatus, Partition } from "./types.js" */
import { rateTiles } from "./charts.js";
import { h, render } from "./dom.js";
import { clock, count, duration, number, short, size } from "./format.js";
import { isUp, leaderOf, nodesUp, statesOf } from "./health.js";
import { repeat } from "./pace.js";
import { nodeChip, partitionTable, replicaTable, showPartition } from "./partitions.js";
import { arcsOf, partitionAt, ring } from "./ring.js";
import { may } from "./session.js";
import { sizeCard } from "./sizes.js";
import { usageOf } from "./store.js";
import { badge, card, choice, facts, icon, meter, notice, prose } from "./widgets.js";

const COLOURS = 9;
const FINDINGS_MAX = 8;
const FOLDERS_MAX = 200;
const ROUND_TRIPS_MAX = 6;

/** @param {Cluster} cluster */
const zonesOf = cluster => [...new Set(cluster.nodes.map(node => node.zone ?? ""))].sort();

/** Shows the longest ones. @param {NodeStatus["peers"]} peers */
function roundTrips(peers) {
  const known = peers.flatMap(({ node, up, round_trip_ms: ms }) => up && ms ? [{ node, ms }] : []);
  const longest = known.sort((a, b) => b.ms - a.ms).slice(0, ROUND_TRIPS_MAX);
  return known.length > 0 && facts(longest.sort((a, b) => a.node - b.node)
    .map(({ node, ms }) => [`Round trip to ${node}`, `${ms.toFixed(1)} ms`]));
}

/** The other nodes tell such things only in their own consoles. @param {NodeStatus} status */
function ownCard({ node, running_ms: running, disk, peers }) {
  const [free, total] = [Number(disk.free_bytes), Number(disk.total_bytes)];
  return card("This node", h("span.muted.small", {}, `node ${node}, up for ${duration(running)}`),
    facts([["Database", size(Number(disk.database_bytes))], ["Log", size(Number(disk.log_bytes))],
      ["Disk free", size(free)]]),
    meter(1 - free / total), roundTrips(peers));
}

/** A ring of one partition would say nothing. @param {Cluster} cluster */
const onlyPartition = ({ partitions, resharding }) =>
  partitions.length === 1 && !resharding ? partitions[0] : undefined;

/** @param {number} spare How many more nodes may fail. */
const toleranceBadge = spare => spare > 0 ? badge("good", `Tolerates ${count(spare, "failure")}`)
  : badge(spare < 0 ? "bad" : "warn", spare < 0 ? "Writes fail" : "Tolerates no failure");

/** @param {Partition} partition @param {Cluster} cluster @param {Health} health
 * @param {(node: number) => string} colourOf */
const replicasCard = (partition, cluster, health, colourOf) =>
  card("Replication", toleranceBadge(health.failures_tolerated),
    replicaTable(partition, colourOf, nodesUp(cluster)));

export class ClusterView {
  /** @type {"Nodes" | "Zones"} */
  #colourBy = "Nodes";
  /** The partition that the pointer or the arrow keys are on. @type {number | undefined} */
  #selected;
  /** The node whose replicas stand out. @type {number | undefined} */
  #focus;
  #firstRow = 0;
  /** @type {Listing["totals"]} */
  #totals;

  /** @param {HTMLElement} root @param {AbortSignal} signal @param {Monitor} monitor */
  constructor(root, signal, monitor) {
    this.root = root;
    this.monitor = monitor;
    monitor.closely = true;
    signal.addEventListener("abort", () => { monitor.closely = false; });
    monitor.addEventListener("change", () => { this.show(); }, { signal });
    if (!may("read", "")) return;
    void repeat(signal, () => 10e3, async () => {
      const folders = (monitor.latest?.cluster.partitions.length ?? 1) === 1 ? FOLDERS_MAX : 1;
      this.#totals = await usageOf("", folders, signal).catch(() => undefined);
      if (!signal.aborted) this.show();
    });
  }

  show() {
    const { latest, error, rates } = this.monitor;
    const trouble = error && notice("bad", error,
      latest && ` This is the cluster as it was at ${clock(latest.time)}.`,
      latest && ` Other nodes have a console too: ${latest.cluster.nodes
        .filter(node => node.state === "up" && node.http).map(node => node.http).join(", ") ||
        "none was up"}.`);
    if (!latest) {
      render(this.root, h("div.page-head", {}, h("h1", {}, "Cluster")), trouble);
      return;
    }
    const { cluster, status, health } = latest;
    const colourOf = this.#colours(cluster);
    const only = onlyPartition(cluster);
    render(this.root,
      h("div.page-head", {}, h("h1", {}, "Cluster"), h("p.summary", {}, [
        count(cluster.nodes.length, "node"), count(cluster.partitions.length, "partition"),
        ...this.#totals ? [count(this.#totals.keys, "key"), size(this.#totals.bytes)] : [],
        `version ${status.version}`,
      ].map(text => h("span", {}, text))),
      h("span.cluster-id.mono.muted", { title: "The cluster's id" }, cluster.cluster_id)),
      trouble,
      h("div.stack", { class: error && "stale" },
        rateTiles(rates.points, status.node),
        h("div.overview", {},
          only ? h("div.stack.single", {}, replicasCard(only, cluster, health, colourOf),
            sizeCard("", this.#totals)) : this.#ringCard(cluster, health, colourOf),
          h("div.stack.members", {}, this.#nodesCard(cluster, colourOf), ownCard(status)),
          h("div.stack.news", {}, this.#findingsCard(), this.#activityCard())),
        partitionTable(this.monitor, colourOf, this.#firstRow, first => {
          this.#firstRow = first;
          this.show();
        })));
  }

  /** @param {Cluster} cluster @returns {(node: number) => string} */
  #colours(cluster) {
    const zones = zonesOf(cluster);
    const places = new Map(cluster.nodes.map((node, i) =>
      [node.id, this.#colourBy === "Zones" ? zones.indexOf(node.zone ?? "") : i]));
    return node => `colour${(places.get(node) ?? node) % COLOURS}`;
  }

  /** @param {number | undefined} id */
  #select(id) {
    if (id === this.#selected) return;
    this.#selected = id;
    this.show();
  }

  /** @param {KeyboardEvent} event @param {Cluster} cluster */
  #onRingKey(event, cluster) {
    const ids = cluster.partitions.map(({ id }) => id);
    const at = Math.max(0, ids.indexOf(this.#selected ?? -1));
    const leap = Math.ceil(ids.length / 16);
    const to = new Map([
      ["ArrowRight", at + 1], ["ArrowUp", at + 1], ["ArrowLeft", at - 1], ["ArrowDown", at - 1],
      ["PageUp", at + leap], ["PageDown", at - leap], ["Home", 0], ["End", -1],
    ]).get(event.key);
    if (to !== undefined) this.#select(ids.at(to % ids.length));
    else if (event.key !== "Enter") return;
    else showPartition(this.monitor, ids[at] ?? 0, this.#colours(cluster));
    event.preventDefault();
  }

  /** @param {Cluster} cluster @param {Health} health
   * @param {(node: number) => string} colourOf */
  #ringCard(cluster, health, colourOf) {
    const arcs = arcsOf(cluster);
    const selected = cluster.partitions.find(({ id }) => id === this.#selected);
    const leader = selected && leaderOf(selected, nodesUp(cluster));
    const scene = { cluster, colourOf, selected: this.#selected, focus: this.#focus,
      elected: this.monitor.elections };
    const zoned = zonesOf(cluster).some(zone => zone);
    return card("Hash ring",
      zoned && choice("Colour by", ["Nodes", "Zones"], this.#colourBy, by => {
        this.#colourBy = by;
        this.show();
      }),
      h("div.ring", {
        role: "slider", tabindex: 0, "aria-label": "Partition on the hash ring",
        "aria-valuemin": 0, "aria-valuemax": cluster.partitions.at(-1)?.id ?? 0,
        "aria-valuenow": selected?.id ?? 0,
        "aria-valuetext": selected &&
          `Partition ${selected.id}, ${leader ? `led by node ${leader}` : "without a leader"}`,
        focus: () => { this.#select(this.#selected ?? cluster.partitions[0]?.id); },
        blur: () => { this.#select(undefined); },
        pointerleave: () => { this.#select(undefined); },
        pointermove: (/** @type {MouseEvent} */ event) => {
          this.#select(partitionAt(event, arcs));
        },
        click: (/** @type {MouseEvent} */ event) => {
          const id = partitionAt(event, arcs);
          if (id !== undefined) showPartition(this.monitor, id, colourOf);
        },
        keydown: (/** @type {KeyboardEvent} */ event) => { this.#onRingKey(event, cluster); },
      }, ring(scene, arcs), h("div.hub", {}, this.#hub(cluster, health, colourOf))),
      h("ul.legend", {},
        ["Leader", "Follower", "Down", "Elected", ...cluster.resharding ? ["Moving"] : []]
          .map(name => h(`li.${name.toLowerCase()}`, {}, name.replace("Elected", "New leader")))));
  }

  /** What stands in the middle of the ring.
   * @param {Cluster} cluster @param {Health} health @param {(node: number) => string} colourOf */
  #hub(cluster, health, colourOf) {
    const [up, stateOf] = [nodesUp(cluster), statesOf(health)];
    const partition = cluster.partitions.find(({ id }) => id === this.#selected);
    if (partition) {
      const { tone, word } = stateOf(partition);
      const leader = leaderOf(partition, up);
      const rate = this.monitor.rates.byPartition.get(partition.id) ?? 0;
      return [badge(tone, word), h("strong.name", {}, `Partition ${partition.id}`),
        h("span", {}, leader ? ["Led by ", nodeChip(leader, colourOf, up)] : "No leader"),
        h("span", {}, `term ${partition.term} · ${short(rate)} commits/s`)];
    }
    if (cluster.resharding) {
      const { percent, to } = cluster.resharding;
      return [badge("info", "Resharding"), h("strong", {}, `${percent}%`),
        meter(percent / 100), h("span", {}, `to ${count(to, "partition")}`)];
    }
    const serving = cluster.partitions.filter(one => stateOf(one).spare >= 0).length;
    return [
      h("strong", {}, number(serving)),
      h("span", {}, `of ${count(cluster.partitions.length, "partition")} serving`),
      toleranceBadge(Math.min(health.failures_tolerated, serving > 0 ? Infinity : 0)),
    ];
  }

  /** @param {Cluster} cluster @param {(node: number) => string} colourOf */
  #nodesCard(cluster, colourOf) {
    const [up, only] = [nodesUp(cluster), onlyPartition(cluster)];
    /** @param {Member} node */
    const row = node => {
      const leads = cluster.partitions.filter(one => leaderOf(one, up) === node.id).length;
      const holds = cluster.partitions.filter(({ replicas }) =>
        replicas.some(replica => replica.node === node.id)).length;
      const click = () => {
        this.#focus = this.#focus === node.id ? undefined : node.id;
        this.show();
      };
      return h("li", { "data-id": node.id }, h(`button.node.${colourOf(node.id)}`, only ? {
        click: () => { showPartition(this.monitor, only.id, colourOf); },
        title: "Show the replicas",
      } : {
        click, "aria-pressed": this.#focus === node.id, title: "Show its replicas on the ring",
      },
      nodeChip(node.id, colourOf, up),
      h("span.mono.address", {}, node.http || node.peer),
      h("span.tools", {}, node.learner && badge("info", "learner"),
        node.membership !== "active" && badge("info", node.membership),
        node.state === "self" && badge("plain", "this node"),
        node.stalled && badge("bad", "stalled"),
        !isUp(node) && badge("bad", node.state)),
      h("span.load", {}, meter(leads / cluster.partitions.length),
        `leads ${number(leads)} of ${number(holds)}`)));
    };
    return card("Nodes", h("span.muted.small", {}, `${up.size} of ${cluster.nodes.length} up`),
      h("div.nodes", {}, zonesOf(cluster).map((zone, _, all) => h("div", { "data-id": zone },
        (zone || all.length > 1) && h("h3.zone", {}, zone || "No zone"),
        h("ul", {}, cluster.nodes.filter(node => (node.zone ?? "") === zone).map(row))))));
  }

  #findingsCard() {
    const { findings } = this.monitor;
    return card("What needs doing", null, h("div.findings", {},
      findings.slice(0, FINDINGS_MAX).map(({ tone, title, advice, command }) =>
        h(`div.notice.${tone}`, { "data-id": title }, icon(tone), h("div", {},
          h("strong", {}, prose(title)),
          h("p", {}, prose(advice ?? ""), " ", command && h("code", {}, command))))),
      findings.length > FINDINGS_MAX &&
        h("p.muted", {}, "There is more. Run ", h("code", {}, "kvctl status"), "."),
      findings.every(({ tone }) => tone === "info") && notice("good", h("strong", {}, "Nothing"),
        h("p", {}, "All replicas are up, and every partition has a leader."))));
  }

  #activityCard() {
    const { activity } = this.monitor;
    return card("Activity", null,
      h("div.feed", { role: "log", "aria-label": "Activity", tabindex: 0 },
        activity.map(({ id, tone, text, time }) =>
          h(`p.${tone}`, { "data-id": id }, h("span", {}, text), h("time", {}, clock(time))))));
  }
}
