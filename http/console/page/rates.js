// Turns the counters of /metrics and the commit indexes of /v1/cluster into rates and percentiles.
/** @import { Cluster } from "./types.js" */

/** @typedef {Map<number, number>} Histogram How many requests took at most so many ms. */
/** @typedef {{time: number, commits: Map<number, number>, reads: Histogram,
 *   writes: Histogram, calls: Record<Kind, number>}} Counters */
/** @typedef {{time: number} & Record<Series, number | null>} Point */
/** @typedef {"reads" | "writes" | "others"} Kind */
/** @typedef {"commits" | Kind | `${"read" | "write"}${50 | 99}`} Series */

const CHART_MS = 120e3;
const PERCENTILE_MS = 5e3;

// Only the routes of data count, so that probes and the console's own polling do not.
const BUCKET = /^http_request_duration_seconds_bucket\{(.*)\} (\S+)$/gm;
const DATA_ROUTE = /endpoint="\/v1\/(?:kv|txn|leases|locks)/;
// The native protocol has one verb for leases, locks, watches and more, whether they read or write.
const CALLS =
  /^cairn_(?:client_requests|etcd_calls|calls)_total\{(?:verb|method|kind)="(\w+)".*\} (\S+)$/gm;
const EMBEDDED_BUCKET = /^cairn_call_seconds_bucket\{kind="(\w+)",(.*)\} (\S+)$/gm;
/** @type {[Kind, RegExp][]} */
const KINDS_OF_CALLS = [
  ["reads", /^(?:get|scan|range|leases|locks|Range|LeaseTimeToLive|LeaseLeases)$/],
  ["writes", /^(?:put|remove|write|remove_prefix|txn|range_txn)$/],
  ["writes", /^(?:Put|DeleteRange|Txn|LeaseGrant|LeaseRevoke|Lock|Unlock)$/],
  ["others", /^(?:request|lease|lock|events)$/],
];

/** @param {string} name */
const kindOf = name => KINDS_OF_CALLS.find(([, names]) => names.test(name))?.[0];

/** @param {Histogram} histogram @param {string} labels @param {string | undefined} value */
function addBucket(histogram, labels, value) {
  const bound = 1000 * Number(/le="([\d.e-]+)"/.exec(labels)?.[1] ?? Infinity);
  histogram.set(bound, (histogram.get(bound) ?? 0) + Number(value));
}

/** @param {string} metrics @param {Cluster} cluster @returns {Counters} */
function readCounters(metrics, cluster) {
  const led = cluster.partitions.filter(partition => partition.leader !== null);
  /** @type {Counters} */
  const counters = {
    time: Date.now(),
    commits: new Map(led.map(partition => [partition.id, Number(partition.commit)])),
    reads: new Map(),
    writes: new Map(),
    calls: { reads: 0, writes: 0, others: 0 },
  };
  for (const [, labels = "", value] of metrics.matchAll(BUCKET)) {
    if (!DATA_ROUTE.test(labels)) continue;
    const histogram = /method="(?:GET|HEAD)"/.test(labels) ? counters.reads : counters.writes;
    addBucket(histogram, labels, value);
  }
  for (const [, name = "", value] of metrics.matchAll(CALLS)) {
    const kind = kindOf(name);
    if (kind) counters.calls[kind] += Number(value);
  }
  counters.calls.reads += counters.reads.get(Infinity) ?? 0;
  counters.calls.writes += counters.writes.get(Infinity) ?? 0;
  // These are only a sample of the calls, so they add to the percentiles but not to the rates.
  for (const [, name = "", labels = "", value] of metrics.matchAll(EMBEDDED_BUCKET)) {
    const kind = kindOf(name);
    if (kind && kind !== "others") addBucket(counters[kind], labels, value);
  }
  return counters;
}

/** A counter that fell has begun anew, as after a restart, and so counts nothing.
 * @param {Histogram} now @param {Histogram} before @param {number} bound */
const growth = (now, before, bound) =>
  Math.max(0, (now.get(bound) ?? 0) - (before.get(bound) ?? 0));

/** Interpolates within a bucket. @param {Histogram} now @param {Histogram} before
 * @param {number} share */
function percentile(now, before, share) {
  const rank = share * growth(now, before, Infinity);
  let [low, below] = [0, 0];
  for (const bound of rank > 0 ? [...now.keys()].sort((a, b) => a - b) : []) {
    const upTo = growth(now, before, bound);
    if (bound === Infinity) return low;
    if (upTo >= rank) return low + (bound - low) * (rank - below) / (upTo - below);
    [low, below] = [bound, upTo];
  }
  return null;
}

export class Rates {
  /** @type {Point[]} */
  points = [];
  /** Commits a second, by partition. @type {Map<number, number>} */
  byPartition = new Map();
  /** @type {Counters[]} */
  #recent = [];

  /** @param {string} metrics @param {Cluster} cluster */
  add(metrics, cluster) {
    const now = readCounters(metrics, cluster);
    const last = this.#recent.at(-1);
    this.#recent = this.#recent.filter(old => old.time > now.time - PERCENTILE_MS);
    const first = this.#recent[0] ?? last;
    this.#recent.push(now);
    if (!last || !first || now.time <= last.time) return;
    const seconds = (now.time - last.time) / 1000;
    /** @param {Kind} kind */
    const rateOf = kind => Math.max(0, now.calls[kind] - last.calls[kind]) / seconds;
    this.byPartition = new Map([...now.commits].map(([id, commit]) =>
      [id, Math.max(0, commit - (last.commits.get(id) ?? commit)) / seconds]));
    this.points = this.points.filter(point => point.time > now.time - CHART_MS);
    this.points.push({
      time: now.time,
      commits: [...this.byPartition.values()].reduce((sum, rate) => sum + rate, 0),
      reads: rateOf("reads"),
      writes: rateOf("writes"),
      others: rateOf("others"),
      read50: percentile(now.reads, first.reads, 0.5),
      read99: percentile(now.reads, first.reads, 0.99),
      write50: percentile(now.writes, first.writes, 0.5),
      write99: percentile(now.writes, first.writes, 0.99),
    });
  }
}
