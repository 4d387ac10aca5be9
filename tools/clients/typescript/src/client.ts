import { Cluster, jsonOf, type Query, type Request, writeKey } from "./cluster.js";
import { BadRequestError, CairnError } from "./errors.js";
import { Lease, Lock, WAIT_MAX_MS } from "./leases.js";
import { Listing } from "./listing.js";
import { checkOptions, mustBeAwaited, withoutNull } from "./options.js";
import { sendTxn, Transaction } from "./transaction.js";
import type {
  Abortable, AddLifetime, CallOptions, ClientOptions, CountResult, Data, DeleteOptions,
  DeleteResult, LeaseOptions, ListOptions, LockOptions, PutOptions, PutResult, ReadOptions, Txn,
  TxnResult, WatchOptions, WriteOptions,
} from "./types.js";
import { Mirror, Watch } from "./watch.js";
import {
  Holder, type Item, itemOf, leaseId, optionalItem, pathOf, toBytes, valueOf, type WireItem,
} from "./wire.js";

interface WireWrite {
  revision: number;
  version?: string;
  created?: boolean;
  deleted: number;
  prev?: WireItem | null;
  next: string | null;
}

type WireLock = Pick<WireItem, "value" | "value_base64"> & { token: number | null };

function holderOf(lock: WireLock): Holder | undefined {
  return lock.token ? new Holder(lock.token, valueOf(lock)) : undefined;
}

/** A client of one cluster. */
export class Client implements AsyncDisposable {
  readonly #cluster: Cluster;

  /** @param endpoints The URLs of the nodes, as an array or separated by commas. */
  constructor(endpoints: string | readonly string[], options: ClientOptions = {}) {
    checkOptions("Client", options);
    this.#cluster = new Cluster(endpoints, options);
  }

  /** Releases the client's locks, revokes its leases, and ends its watches and calls. */
  close(): Promise<void> {
    return this.#cluster.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /** Returns the item, or undefined if the key does not exist. */
  async get(key: Data, options: ReadOptions = {}): Promise<Item | undefined> {
    checkOptions("get", options);
    try {
      return itemOf(await this.#cluster.ask(this.#read(pathOf("kv", key), {}, options)));
    } catch (error) {
      if (error instanceof CairnError && error.code === "key_not_found") return undefined;
      throw error;
    }
  }

  async put(key: Data, value: Data, options: PutOptions = {}): Promise<PutResult> {
    checkOptions("put", options);
    const query = {
      ttl: withoutNull(options.ttl), lease: leaseId(options.lease), keep_ttl: options.keepTtl,
    };
    const answer = await this.#write(key, { method: "PUT", query, body: toBytes(value) }, options);
    const { revision, version, created = false, prev } = answer;
    return { revision, version: Number(version), created, prev: optionalItem(prev) };
  }

  /** Deletes the key if it exists. */
  async delete(key: Data, options: DeleteOptions = {}): Promise<DeleteResult> {
    checkOptions("delete", options);
    const { revision, deleted, prev } = await this.#write(key, { method: "DELETE" }, options);
    return { revision, deleted: deleted > 0, prev: optionalItem(prev) };
  }

  /** Deletes all keys with the prefix, in steps, and returns their number. "" needs `all`. */
  async deletePrefix(prefix: Data, options: CallOptions & { all?: boolean } = {}): Promise<number> {
    checkOptions("deletePrefix", options);
    const { fence, signal } = options;
    const query: Query = { prefix: toBytes(prefix), limit: 1000 };
    if (toBytes(prefix).length === 0) {
      if (options.all !== true) {
        throw new BadRequestError("the prefix is empty: set all to true if you mean all keys");
      }
      query.all = "true";
    }
    let deleted = 0;
    try {
      for (;;) {
        const step = await this.#cluster.ask<WireWrite>(
          { method: "DELETE", path: "/v1/kv", query, fence, signal, idempotencyKey: writeKey() });
        deleted += step.deleted;
        if (step.next === null) return deleted;
        query.cursor = step.next;
      }
    } catch (error) {
      if (error instanceof CairnError && deleted > 0) error.committed = "partial";
      throw error;
    }
  }

  /** Adds to a decimal 64-bit number, and returns the sum. An absent key counts as 0. */
  async add(
    key: Data, by: number | bigint = 1, options: WriteOptions & AddLifetime = {},
  ): Promise<bigint> {
    checkOptions("add", options);
    const { ttl, lease, keepTtl } = options;
    // An older server refuses `keep_ttl` even if it is false.
    const then = [{ add: key, by, ttl, lease, keepTtl: keepTtl === false ? undefined : keepTtl }];
    const { results } = await sendTxn(this.#cluster, { then }, options);
    return results[0]?.value ?? 0n;
  }

  /** Iterates over the items with the prefix, and fetches pages as they are needed. */
  list(prefix?: Data, options: ListOptions = {}): Listing {
    checkOptions("list", options);
    const { start, end, reverse, keysOnly, limit, pageSize, delimiter } = options;
    const query = { prefix, start, end, reverse, keys_only: keysOnly, delimiter };
    const isWeak = !["linearizable", "lease"].includes(options.consistency ?? "linearizable");
    return new Listing(this.#cluster, this.#read("/v1/kv", query, options), limit, pageSize,
      isWeak || options.allowChanges === true);
  }

  async count(prefix: Data = "", options: ReadOptions = {}): Promise<CountResult> {
    checkOptions("count", options);
    const { count, filtered = false } = await this.#cluster.ask<{
      count: string; filtered?: boolean;
    }>(this.#read("/v1/kv", { prefix, count_only: true }, options));
    return { count: Number(count), filtered };
  }

  /** Checks the conditions and runs one of two branches, in one round trip. */
  async txn(txn: Txn, options: WriteOptions = {}): Promise<TxnResult> {
    checkOptions("txn", options);
    return sendTxn(this.#cluster, txn, options);
  }

  /**
   * Runs the function, commits its writes, and returns its result. After a conflict it runs again,
   * up to `attempts` times, so it should have no other effects. If it throws, nothing is written.
   */
  async transact<T>(
    body: (transaction: Transaction) => T | Promise<T>,
    options: CallOptions & { attempts?: number } = {},
  ): Promise<T> {
    checkOptions("transact", options);
    return Transaction.run(this.#cluster, body, options);
  }

  /** Watches a prefix. Every write that begins after the promise resolves is seen. */
  watch(prefix?: Data, options: WatchOptions = {}): Promise<Watch> {
    return Watch.open(this.#cluster, prefix, options);
  }

  /** Loads the items with the prefix into a local copy, which then follows the cluster. */
  mirror(prefix: Data, options: Abortable = {}): Promise<Mirror> {
    return Mirror.open(this.#cluster, prefix, options);
  }

  /** Grants a lease of `ttl` seconds that renews itself. */
  lease(ttl = 10, options: LeaseOptions = {}): Promise<Lease> {
    return mustBeAwaited(Lease.grant(this.#cluster, ttl, options), "id");
  }

  /** Acquires a lock that renews itself. */
  lock(name: Data, options: LockOptions = {}): Promise<Lock> {
    return mustBeAwaited(Lock.acquire(this.#cluster, name, options), "fence", "token");
  }

  /** Waits until this client leads the election. Closing the result resigns. */
  campaign(name: Data, value: Data, options: Abortable & { ttl?: number } = {}): Promise<Lock> {
    return mustBeAwaited(Lock.acquire(this.#cluster, name, options, { value }), "fence", "token");
  }

  /** Returns who leads the election or holds the lock, if anybody does. */
  async leader(name: Data, options: Abortable = {}): Promise<Holder | undefined> {
    checkOptions("leader", options);
    const path = pathOf("locks", name);
    return holderOf(await this.#cluster.ask({ method: "GET", path, signal: options.signal }));
  }

  /** Yields the leader, and again when it has changed. Short terms may be left out. */
  async *observe(name: Data, options: Abortable = {}): AsyncGenerator<Holder | undefined> {
    checkOptions("observe", options);
    const { signal } = options;
    let holder = await this.leader(name, { signal });
    yield holder;
    for (;;) {
      const reply = await this.#cluster.send({
        method: "GET", path: pathOf("locks", name), waitMs: WAIT_MAX_MS, signal,
        headers: { "If-None-Match": `"${holder?.token ?? 0}"` },
      });
      if (reply.response.status !== 304) yield (holder = holderOf(jsonOf(reply) as WireLock));
    }
  }

  #read(path: string, query: Query, options: ReadOptions): Request {
    const { consistency, maxAge, revision, fence, signal } = options;
    return {
      method: "GET", path, query: { ...query, consistency, max_age: maxAge, revision }, fence,
      signal, causal: consistency === "causal",
    };
  }

  #write(key: Data, request: Omit<Request, "path">, options: DeleteOptions): Promise<WireWrite> {
    const { ifRevision, prev, fence, signal, idempotencyKey } = options;
    return this.#cluster.ask({
      ...request, path: pathOf("kv", key), query: { ...request.query, prev }, fence, signal,
      headers: ifRevision === undefined ? {} : { "If-Match": `"${ifRevision}"` },
      idempotencyKey: writeKey(idempotencyKey),
    });
  }
}
