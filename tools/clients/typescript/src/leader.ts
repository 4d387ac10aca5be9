// Remembers which endpoint leads the sole partition, which saves a request a hop between nodes.
import { now } from "./timing.js";

const SHUNNED_MS = 30_000;
// Any replica answers these by itself, so they stay at the node that was chosen for them.
const LOCAL_READS: unknown[] = ["causal", "bounded", "eventual"];

function address(host: string, port: string): string {
  return `${["127.0.0.1", "[::1]"].includes(host) ? "localhost" : host.toLowerCase()}:${port}`;
}

export class Leader {
  readonly #endpoints = new Map<string, string>();
  readonly #failedAt = new Map<string, number>();
  #leader: string | undefined;

  constructor(endpoints: readonly string[]) {
    for (const endpoint of endpoints) {
      const { hostname, port, protocol } = new URL(endpoint);
      const usualPort = protocol === "https:" ? "443" : "80";
      this.#endpoints.set(address(hostname, port === "" ? usualPort : port), endpoint);
    }
  }

  /** Returns the leader if it is known and a request of this consistency needs it. */
  serving(consistency: unknown): string | undefined {
    return LOCAL_READS.includes(consistency) ? undefined : this.#leader;
  }

  /** Takes the Cairn-Leader of an answer. It has a partition if there are several. */
  heard(field: string | null): void {
    if (!field) return;
    const [, host = "", port = ""] = /http="(.+):(\d+)"/.exec(field) ?? [];
    const leader = this.#endpoints.get(address(host, port));
    // The other nodes may reach a leader that this client does not.
    const shunned = now() < (this.#failedAt.get(leader ?? "") ?? -Infinity) + SHUNNED_MS;
    this.#leader = shunned || field.includes("partition=") ? undefined : leader;
  }

  failed(endpoint: string): void {
    this.#failedAt.set(endpoint, now());
    if (this.#leader === endpoint) this.#leader = undefined;
  }
}
