// Watches, and local copies that follow them.
import type { Cluster, Query } from "./cluster.js";
import { CairnError, ClosedError, CompactedError, UnavailableError } from "./errors.js";
import { type Batch, follow } from "./events.js";
import { Listing } from "./listing.js";
import { checkOptions, warn } from "./options.js";
import { Resource } from "./resource.js";
import { backoff, onAbort, sleep, waitAmong } from "./timing.js";
import type { Abortable, Data, WatchEvent, WatchOptions } from "./types.js";
import { type Item, toKey } from "./wire.js";

const RIGHTS_CHECK_PAUSE_MS = 5000;

/** Events in revision order, of which none is lost or repeated. Leaving a loop closes it. */
export class Watch extends Resource implements AsyncIterableIterator<WatchEvent> {
  /** Where a later watch resumes: behind the last revision that was returned completely. */
  cursor: string | undefined;
  /** Whether the server has reported that the user may not read all the watched keys. */
  filtered = false;
  readonly #batches: AsyncGenerator<Batch, never>;
  #batch: Batch | undefined;
  #fetching: Promise<void> | undefined;
  #left = false;

  private constructor(cluster: Cluster, query: Query, signal: AbortSignal | undefined) {
    super(cluster);
    onAbort(this.signal, onAbort(signal, () => { this.end(signal?.reason); }));
    this.#batches = follow(cluster, query, this.signal);
  }

  static async open(cluster: Cluster, prefix: Data | undefined, options: WatchOptions) {
    checkOptions("watch", options);
    const { key, after, cursor, prev, initial, signal } = options;
    const watch = new Watch(cluster, { prefix, key, after, cursor, prev, initial }, signal);
    watch.cursor = cursor;
    await watch.#fetch();
    watch.signal.throwIfAborted();
    return watch;
  }

  async #fetch(): Promise<void> {
    try {
      this.#batch = (await this.#batches.next()).value;
      this.filtered ||= this.#batch.filtered;
      if (this.#batch.events.length === 0) this.cursor = this.#batch.cursor;
    } catch (error) {
      this.end(error);
    }
    this.#fetching = undefined;
  }

  async next(): Promise<IteratorResult<WatchEvent, undefined>> {
    while (!this.signal.aborted) {
      const value = this.#batch?.events.shift();
      if (value) {
        if (this.#batch?.events.length === 0) this.cursor = this.#batch.cursor;
        return { done: false, value };
      }
      await (this.#fetching ??= this.#fetch());
    }
    if (this.signal.reason instanceof ClosedError) return { done: true, value: undefined };
    throw this.signal.reason;
  }

  async return(): Promise<IteratorResult<WatchEvent, undefined>> {
    this.#left = true;
    await this.close();
    return { done: true, value: undefined };
  }

  [Symbol.asyncIterator](): this {
    if (this.#left) warn("leaving a loop has closed the watch: open another for the next loop");
    return this;
  }
}

/**
 * Returns what changes whenever the user's rights may have, or undefined without access control.
 * Comparing the grants would miss a right that was taken and given back between two calls.
 */
async function rightsOf(cluster: Cluster, signal: AbortSignal): Promise<string | undefined> {
  try {
    const caller = await cluster.ask<{ enabled?: boolean; auth_revision: unknown; users: unknown }>(
      { method: "GET", path: "/v1/auth/whoami", signal });
    return caller.enabled ? JSON.stringify([caller.auth_revision, caller.users]) : undefined;
  } catch (error) {
    // An old release or a proxy may not serve the route.
    if (error instanceof CairnError && [403, 404].includes(error.status ?? 0)) return undefined;
    throw error;
  }
}

/** Resolves when the rights are no longer these, and rejects only when the signal aborts. */
async function changeOf(cluster: Cluster, rights: string, signal: AbortSignal): Promise<void> {
  do await sleep(RIGHTS_CHECK_PAUSE_MS, signal);
  // The stream decides which failures end the mirror.
  while ((await rightsOf(cluster, signal).catch(() => rights)) === rights);
}

/** A local copy of a prefix. Reading it throws once it has stopped following the cluster. */
export class Mirror extends Resource implements Iterable<[string, Item]> {
  /** Whether the copy leaves out keys which the user may not read. */
  filtered = false;
  #begun = false;
  #revision = 0;
  #items = new Map<string, Item>();
  readonly #waiters = new Set<() => void>();

  static async open(cluster: Cluster, prefix: Data, options: Abortable): Promise<Mirror> {
    checkOptions("mirror", options);
    const { signal } = options;
    const mirror = new Mirror(cluster);
    onAbort(mirror.signal, onAbort(signal, () => { mirror.end(signal?.reason); }));
    await new Promise<void>((resolve) => {
      onAbort(mirror.signal, resolve);
      mirror.#run(prefix, resolve).catch((error: unknown) => { mirror.end(error); });
    });
    mirror.signal.throwIfAborted();
    return mirror;
  }

  /** The copy shows the prefix as it was at this revision. */
  get revision(): number {
    return this.#revision;
  }

  get size(): number {
    return this.#current().size;
  }

  get(key: Data): Item | undefined {
    return this.#current().get(toKey(key));
  }

  has(key: Data): boolean {
    return this.get(key) !== undefined;
  }

  /** Returns all items of one moment. */
  snapshot(): Map<string, Item> {
    return new Map(this.#current());
  }

  [Symbol.iterator](): Iterator<[string, Item]> {
    return this.snapshot().entries();
  }

  /** Waits until the copy has reached the revision. */
  async waitFor(revision: number, options: Abortable = {}): Promise<void> {
    checkOptions("waitFor", options);
    if (!(revision >= 0)) throw new RangeError("waitFor() takes the revision of a write");
    while (this.#revision < revision) {
      this.signal.throwIfAborted();
      await waitAmong(this.#waiters, undefined, options.signal);
    }
  }

  protected override end(reason: unknown): void {
    super.end(reason);
    this.#reach(this.#revision);
  }

  #current(): Map<string, Item> {
    this.signal.throwIfAborted();
    return this.#items;
  }

  #reach(revision: number): void {
    this.#revision = revision;
    for (const wake of this.#waiters) wake();
  }

  async #run(prefix: Data, ready: () => void): Promise<never> {
    for (let loads = 0; ; loads++) {
      if (loads > 0) await sleep(backoff(0, 200, 200), this.signal);
      try {
        // A change during the load must show later, so the rights are asked for first.
        const rights = await rightsOf(this.cluster, this.signal);
        if (!(await this.#load(prefix))) continue;
        await this.#followWhile(rights, prefix, ready);
      } catch (error) {
        const passes = error instanceof CompactedError || error instanceof UnavailableError;
        if (!this.#begun || !passes) throw error;
      }
    }
  }

  /**
   * Applies events, and returns when the rights are no longer these. No event brings the keys that
   * new rights show, or removes those that they hide.
   */
  async #followWhile(rights: string | undefined, prefix: Data, ready: () => void): Promise<void> {
    const following = new AbortController();
    const { signal } = following;
    const stop = () => { following.abort(); };
    const unlink = onAbort(this.signal, stop);
    if (rights !== undefined) changeOf(this.cluster, rights, signal).then(stop, stop);
    try {
      const batches = follow(this.cluster, { prefix, after: this.#revision }, signal);
      for await (const { events, revision, filtered } of batches) {
        if (events.length === 0 && filtered !== this.filtered) return; // Only progress has it.
        for (const { key, item } of events) {
          if (item) this.#items.set(key, item);
          else this.#items.delete(key);
        }
        this.#reach(Math.max(this.#revision, revision));
        if (!this.#begun) ready();
        this.#begun = true;
      }
    } catch (error) {
      if (!signal.aborted) throw error;
    } finally {
      unlink();
      stop();
    }
  }

  /** Returns false if the pages were not all of one moment. */
  async #load(prefix: Data): Promise<boolean> {
    const listing = new Listing(
      this.cluster, { method: "GET", path: "/v1/kv", query: { prefix }, signal: this.signal });
    const items = new Map<string, Item>();
    let revision: number | undefined;
    for await (const page of listing.pages()) {
      if ((revision ??= listing.revision) !== listing.revision) return false;
      for (const item of page) items.set(item.key, item);
    }
    this.#items = items;
    this.filtered = listing.filtered;
    this.#reach(listing.revision);
    return true;
  }
}
