// A stream of events that resumes on any node.
import type { Cluster, Query, Reply } from "./cluster.js";
import { CompactedError, type Problem, UnavailableError } from "./errors.js";
import { backoff, now, sleep } from "./timing.js";
import type { WatchEvent } from "./types.js";
import { itemOf, keyOf, optionalItem, type WireItem } from "./wire.js";

const SILENCE_MAX_MS = 60_000; // An idle stream has a comment every 15 seconds by default.

/** The events of one revision, or none for progress, and the position behind them. */
export interface Batch {
  events: WatchEvent[];
  revision: number;
  cursor: string;
  filtered: boolean;
}

type WireEvent = WireItem & {
  revision: number; reason?: string; prev?: WireItem | null; filtered?: boolean;
};

function eventOf(type: "put" | "delete", wire: WireEvent): WatchEvent {
  const common = {
    key: keyOf(wire), revision: wire.revision, prev: optionalItem(wire.prev),
    expired: wire.reason === "expired",
  };
  return type === "put"
    ? { type, ...common, item: itemOf(wire) }
    : { type, ...common, item: undefined };
}

/** Yields the lines of the body until it ends or breaks. */
async function* linesOf(cluster: Cluster, reply: Reply): AsyncGenerator<string[], void> {
  const reader = reply.response.body?.getReader();
  const decoder = new TextDecoder();
  let rest = "";
  while (reader) {
    const piece = await cluster
      .guard(reply, reader.read(), SILENCE_MAX_MS, cluster.attemptTimeoutMs).catch(() => null);
    if (!piece || piece.done) return;
    const lines = decoder.decode(piece.value, { stream: true }).split("\n");
    lines[0] = rest + (lines[0] ?? "");
    rest = lines.pop() ?? "";
    yield lines;
  }
}

/**
 * Reads Server-Sent Events. It holds events back until an id follows them, so that a broken stream
 * never delivers a part of a transaction.
 */
async function* batchesOf(cluster: Cluster, reply: Reply): AsyncGenerator<Batch, void> {
  let fields = new Map<string, string>();
  let events: WatchEvent[] = [];
  for await (const lines of linesOf(cluster, reply)) {
    for (const line of lines) {
      if (/^: (no_leader|timeout)\s*$/.test(line)) return; // The node reaches no quorum.
      const colon = line.indexOf(":");
      if (colon > 0) fields.set(line.slice(0, colon), line.slice(colon + 1).trim());
      if (line.trim() !== "") continue;
      const [type, data = "", cursor] = ["event", "data", "id"].map((name) => fields.get(name));
      fields = new Map();
      if (type === "compacted") {
        const problem = JSON.parse(data) as Problem;
        throw new CompactedError("events that the watch has missed are gone: list again", problem);
      }
      if (type !== "put" && type !== "delete" && type !== "progress") continue;
      const wire = JSON.parse(data) as WireEvent;
      if (type !== "progress") events.push(eventOf(type, wire));
      if (cursor === undefined) continue;
      yield { events, revision: wire.revision, cursor, filtered: wire.filtered ?? false };
      events = [];
    }
  }
}

/** Yields each batch once. After the first one, it outlasts any outage. */
export async function* follow(
  cluster: Cluster, query: Query, signal: AbortSignal,
): AsyncGenerator<Batch, never> {
  let deadline = now() + cluster.timeoutMs;
  for (let failures = 0; ; failures++) {
    let reply: Reply | undefined;
    try {
      reply = await cluster.send({ method: "GET", path: "/v1/watch", query, stream: true, signal });
      for await (const batch of batchesOf(cluster, reply)) {
        query = { ...query, after: undefined, cursor: batch.cursor };
        [deadline, failures] = [Infinity, 0];
        yield batch;
      }
      signal.throwIfAborted();
      cluster.avoid(reply.endpoint);
    } catch (error) {
      if (!(error instanceof UnavailableError) || deadline < Infinity) throw error;
    } finally {
      reply?.end();
    }
    if (now() > deadline) throw new UnavailableError("every stream ended before its first event");
    await sleep(backoff(failures, 50, 1000), signal);
  }
}
