// Looks at the cluster again and again, for the top bar and the cluster page.
/** @import { Change, Finding } from "./health.js" */
/** @import { Cluster, Health, NodeStatus } from "./types.js" */
/** @import { Tone } from "./widgets.js" */
import { messageOf, request, requestText } from "./api.js";
import { duration } from "./format.js";
import { changesBetween, findingsOf, newLeaders } from "./health.js";
import { repeat } from "./pace.js";
import { Rates } from "./rates.js";

const ACTIVITY_MAX = 50;
const HIGHLIGHT_MS = 8000;
const OVERDUE_MS = 3000;

/** It fires "change" after each look, and every second while one is overdue. */
export class Monitor extends EventTarget {
  /** @type {{cluster: Cluster, status: NodeStatus, health: Health, time: number} | undefined} */
  latest;
  /** Why the last look failed or has not ended. `latest` is then out of date. */
  error = "";
  /** @type {Finding[]} */
  findings = [];
  /** The newest is first. @type {(Change & {time: number, id: number})[]} */
  activity = [];
  /** When the partitions that have a new leader got it. @type {Map<number, number>} */
  elections = new Map();
  rates = new Rates();
  /** Set while the cluster page is shown, which makes the looks more frequent. */
  closely = false;
  #changes = 0;

  /** @param {AbortSignal} signal */
  constructor(signal) {
    super();
    let lastLook = 0;
    // The steps are short, so that a change of `closely` takes effect at once.
    void repeat(signal, () => 250, async () => {
      if (performance.now() < lastLook + this.#pauseMs()) return;
      const ticks = setInterval(() => { this.#checkAge(); }, 1000);
      await this.#look(signal);
      clearInterval(ticks);
      lastLook = performance.now();
      if (!signal.aborted) this.dispatchEvent(new Event("change"));
    });
  }

  /** The answers grow with the partitions, so a large cluster is asked less often. */
  #pauseMs() {
    if (!this.latest && !this.error) return 0;
    return Math.max(this.closely ? 1000 : 5000, 3 * (this.latest?.cluster.partitions.length ?? 0));
  }

  /** A frozen node keeps its connections, so a request fails only at its deadline. */
  #checkAge() {
    if (this.latest && Date.now() < this.latest.time + this.#pauseMs() + OVERDUE_MS) return;
    if (this.latest) this.error ||= "The node does not answer.";
    this.dispatchEvent(new Event("change"));
  }

  /** Returns how old `latest` is, as text. */
  age() {
    return this.latest && duration(1000 * Math.ceil((Date.now() - this.latest.time) / 1000));
  }

  /** Says whether the node may be missing changes, or hiding them from the page. */
  mayBeBehind() {
    return this.error !== "" || (this.latest?.health.partitions ?? [])
      .some(({ state }) => state === "no_leader" || state === "no_majority");
  }

  /** @returns {{tone: Tone, word: string}} */
  verdict() {
    if (this.error) return { tone: "bad", word: "No answer" };
    if (!this.latest) return { tone: "info", word: "Connecting" };
    const tones = this.findings.map(({ tone }) => tone);
    if (tones.includes("bad")) return { tone: "bad", word: "Needs help" };
    if (tones.includes("warn")) return { tone: "warn", word: "Needs attention" };
    return { tone: "good", word: "Healthy" };
  }

  /** @param {AbortSignal} signal */
  async #look(signal) {
    try {
      const [cluster, status, health, metrics] = await Promise.all([
        /** @type {Promise<Cluster>} */ (request("v1/cluster", { signal })),
        /** @type {Promise<NodeStatus>} */ (request("v1/node", { signal })),
        /** @type {Promise<Health>} */ (request("v1/cluster/health", { signal })),
        requestText("metrics", { signal }),
      ]);
      if (this.latest) this.#compare(this.latest.cluster, cluster);
      else this.#note({ tone: "good", text: "Watching for failovers and changes" });
      // Behind a load balancer the counters may be another node's than before.
      if (this.latest?.status.node !== status.node) this.rates = new Rates();
      this.rates.add(metrics, cluster);
      this.findings = findingsOf(health);
      this.latest = { cluster, status, health, time: Date.now() };
      this.error = "";
    } catch (error) {
      this.error = messageOf(error);
    }
  }

  /** @param {Change} change */
  #note(change) {
    this.activity.unshift({ ...change, time: Date.now(), id: this.#changes++ });
    this.activity.splice(ACTIVITY_MAX);
  }

  /** @param {Cluster} before @param {Cluster} now */
  #compare(before, now) {
    const time = Date.now();
    for (const change of changesBetween(before, now)) this.#note(change);
    for (const [id, then] of this.elections) {
      if (then < time - HIGHLIGHT_MS) this.elections.delete(id);
    }
    for (const [leader, ids] of newLeaders(before, now)) {
      for (const id of leader === null ? [] : ids) this.elections.set(id, time);
    }
  }
}
