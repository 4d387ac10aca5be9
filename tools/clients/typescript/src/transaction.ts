// Optimistic transactions. Each read checks the reads before it, so that a function never sees two
// moments, and the commit checks them all. A run that writers keep from reading is repeated at a
// pinned revision.
import { type Cluster, type Query, writeKey } from "./cluster.js";
import {
  BadRequestError, CairnError, ClosedError, TooLargeError, TxnConflictError,
} from "./errors.js";
import { checkObject, checkOptions, isArray } from "./options.js";
import { backoff, sleep } from "./timing.js";
import type {
  CallOptions, Condition, Data, Lifetime, Operation, OperationResult, Txn, TxnResult, WriteOptions,
} from "./types.js";
import {
  encodeMembers, Item, itemOf, leaseId, optionalItem, pathOf, toBinary, toBytes, toJson, toKey,
  type WireItem,
} from "./wire.js";

// The server visits at most 10,000 keys in a transaction, and a list is guarded by two conditions.
const LIST_MAX = 5000;

interface WireResult {
  item?: WireItem | null;
  items?: WireItem[];
  more?: boolean;
  value?: string;
  version?: string;
  created?: boolean;
  deleted?: number;
  prev?: WireItem | null;
}

interface WirePage {
  items: WireItem[];
  next: string | null;
  filtered?: boolean;
}

function resultOf(wire: WireResult): OperationResult {
  return {
    item: optionalItem(wire.item), items: wire.items?.map(itemOf) ?? [], more: wire.more ?? false,
    value: wire.value === undefined ? undefined : BigInt(wire.value),
    version: wire.version === undefined ? undefined : Number(wire.version),
    created: wire.created ?? false, deleted: wire.deleted ?? 0, prev: optionalItem(wire.prev),
  };
}

/** JSON would drop a member without a value, and the condition would hold more often. */
function encodeCondition(condition: Condition): Record<string, unknown> {
  for (const [name, asked] of Object.entries(condition) as [string, unknown][]) {
    const compares = typeof asked === "object" && asked !== null && !ArrayBuffer.isView(asked);
    if ((compares ? Object.values(asked) : [asked]).some((operand) => (operand ?? null) === null)) {
      throw new BadRequestError(
        `a condition has undefined or null in ${name}: give a value, or leave it out`);
    }
  }
  return encodeMembers(condition);
}

export async function sendTxn(
  cluster: Cluster, txn: Txn, { fence, signal, idempotencyKey }: WriteOptions,
): Promise<TxnResult> {
  checkObject("a transaction", txn);
  const { when = [], then = [], otherwise = [], ...unknown } = txn;
  // Without its conditions a transaction would do harm, so a misspelt member is not ignored.
  const [misspelt] = Object.keys(unknown);
  if (misspelt) throw new TypeError(`a transaction has when, then and otherwise, not ${misspelt}`);
  for (const [name, members] of Object.entries({ when, then, otherwise })) {
    if (!isArray(members)) throw new TypeError(`${name} must be an array, even for one member`);
    for (const each of members) checkObject(`each member of ${name}`, each);
  }
  if ("when" in txn && txn.when === undefined) {
    throw new TypeError("when is undefined: give conditions, or leave it out");
  }
  for (const each of [...then, ...otherwise]) {
    if ("deletePrefix" in each && toBytes(each.deletePrefix).length === 0 && each.all !== true) {
      throw new BadRequestError("deletePrefix is empty: set all to true if you mean all keys");
    }
  }
  const body = {
    if: when.map(encodeCondition), then: then.map(encodeMembers),
    else: otherwise.map(encodeMembers),
  };
  // Without an idempotency key, a transaction that only reads needs no log entry.
  const writes = [...then, ...otherwise].some((each) => !("get" in each || "list" in each));
  const answer = await cluster.ask<Omit<TxnResult, "results"> & { results: WireResult[] }>({
    method: "POST", path: "/v1/txn", body: toBytes(toJson(body)), fence, signal,
    idempotencyKey: writes || idempotencyKey ? writeKey(idempotencyKey) : undefined,
  });
  const { succeeded, revision, results } = answer;
  return { succeeded, revision, results: results.map(resultOf) };
}

/** One run of a transaction function. It reads at one moment, and sees its own writes. */
export class Transaction {
  readonly #guards = new Map<string, Condition>();
  readonly #seen = new Map<string, Item | undefined>();
  readonly #writes = new Map<string, Operation>();
  #reading: Promise<unknown> = Promise.resolve();
  #conflicted = false;
  #ended = false;
  #pinned = 0;

  private constructor(
    private readonly cluster: Cluster, private readonly options: CallOptions,
    private readonly pins: boolean,
  ) {}

  static async run<T>(
    cluster: Cluster, body: (transaction: Transaction) => T | Promise<T>,
    { attempts = 100, fence, signal }: CallOptions & { attempts?: number },
  ): Promise<T> {
    if (!(attempts >= 1)) throw new RangeError("attempts must be at least 1");
    let [pins, hasWritten] = [false, false];
    for (let conflicts = 0; conflicts < attempts; conflicts++) {
      const transaction = new Transaction(cluster, { fence, signal }, pins);
      try {
        const result = await body(transaction);
        if (await transaction.#commit()) return result;
      } catch (error) {
        if (!transaction.#conflicted || transaction.#ended) throw error;
      }
      hasWritten ||= transaction.#writes.size > 0; // A commit needs the present.
      pins = !hasWritten && !pins;
      await sleep(backoff(conflicts, 2, 100), signal);
    }
    const message = `other writes were in the way of ${attempts} attempts`;
    throw new TxnConflictError(message, { committed: "no" });
  }

  /** An item that this run has written has no revisions yet. */
  get(key: Data): Promise<Item | undefined> {
    return this.#inTurn(async () => {
      const name = toBinary(key);
      if (!this.#seen.has(name)) {
        const item = await this.#get(key);
        this.#guards.set("key " + name, { key, modRevision: item?.modRevision ?? 0 });
        if (!this.#seen.has(name)) this.#seen.set(name, item);
      }
      return this.#seen.get(name);
    });
  }

  /** Returns the value as a decimal integer, or 0 if the key does not exist. */
  async number(key: Data): Promise<number> {
    const text = toBinary((await this.get(key))?.value ?? "0");
    if (!/^-?\d+$/.test(text)) {
      const message = `the value of "${toKey(key)}" is not a decimal integer`;
      throw new BadRequestError(message, { code: "not_a_number" });
    }
    if (Number.isSafeInteger(Number(text))) return Number(text);
    throw new RangeError(`${text} does not fit a number: use get() and BigInt()`);
  }

  /** Returns the items in key order. The run commits only if none came, changed or went. */
  list(prefix: Data): Promise<Item[]> {
    return this.#inTurn(async () => {
      const start = toBinary(prefix);
      const found = await this.#list(prefix);
      if (found.more) {
        throw new TooLargeError("the list is too long for a transaction: use a longer prefix");
      }
      const modRevision = { le: found.revision };
      this.#guards.set("prefix " + start, { prefix, count: found.items.length, modRevision });
      const items = new Map<string, Item | undefined>(
        found.items.map((item) => [toBinary(item.key), item]));
      for (const name of this.#writes.keys()) {
        if (name.startsWith(start)) items.set(name, this.#seen.get(name));
      }
      return [...items.keys()].sort().flatMap((name) => items.get(name) ?? []);
    });
  }

  /** Stores the value when the transaction commits. */
  put(key: Data, value: Data, options: Lifetime = {}): void {
    checkOptions("Transaction.put", options);
    let { ttl, lease } = options;
    let keepTtl: boolean | undefined = options.keepTtl === false ? undefined : options.keepTtl;
    // The key's present lifetime is that of this transaction's earlier write, if there is one.
    const earlier = this.#writes.get(toBinary(key)) as Lifetime | undefined;
    if (keepTtl && earlier) {
      if (earlier.ttl ?? earlier.lease) ({ ttl, lease } = earlier);
      keepTtl = earlier.keepTtl;
    }
    const item = new Item(toKey(key), toBytes(value), { ttl, lease: leaseId(lease) });
    this.#write(key, { put: item.key, value: item.value, ttl, lease, keepTtl }, item);
  }

  /** Deletes the key when the transaction commits. */
  delete(key: Data): void;
  delete(key: Data, options?: unknown): void {
    if (options && typeof options === "object") checkOptions("Transaction.delete", options);
    this.#write(key, { delete: toKey(key) }, undefined);
  }

  #write(key: Data, operation: Operation, item: Item | undefined): void {
    if (this.#ended) {
      throw new ClosedError("the transaction has ended: write before its function returns");
    }
    this.#writes.set(toBinary(key), operation);
    this.#seen.set(toBinary(key), item);
  }

  /** Reads that overlapped would not check each other. */
  #inTurn<T>(read: () => Promise<T>): Promise<T> {
    const result = this.#reading.then(read);
    this.#reading = result.catch(() => undefined);
    return result;
  }

  #send(then: Operation[]): Promise<TxnResult> {
    return sendTxn(this.cluster, { when: [...this.#guards.values()], then }, this.options);
  }

  async #get(key: Data): Promise<Item | undefined> {
    if (!this.pins) return (await this.#read({ get: key })).results[0]?.item;
    return optionalItem(await this.#readPinned<WireItem>(pathOf("kv", key), {}));
  }

  async #list(prefix: Data): Promise<{ items: Item[]; more: boolean; revision: number }> {
    if (!this.pins) {
      const { results: [found], revision } = await this.#read({ list: prefix, limit: LIST_MAX });
      return { items: found?.items ?? [], more: found?.more ?? true, revision };
    }
    const items: Item[] = [];
    for (const query: Query = { prefix: toBytes(prefix), limit: LIST_MAX + 1 }; ;) {
      const page = await this.#readPinned<WirePage>("/v1/kv", query);
      if (!page || page.filtered) throw this.#conflict();
      items.push(...page.items.map(itemOf));
      const more = items.length > LIST_MAX;
      if (page.next === null || more) return { items, more, revision: this.#pinned };
      query.cursor = page.next;
    }
  }

  async #read(operation: Operation): Promise<TxnResult> {
    const answer = await this.#send([operation]);
    if (answer.succeeded) return answer;
    throw this.#conflict();
  }

  /**
   * A list of all keys pins its revision for about a minute, also without history. After a failure
   * the next run reads the present, and meets the error itself if that lasts.
   */
  async #readPinned<T>(path: string, query: Query): Promise<T | undefined> {
    const get = { method: "GET", ...this.options } as const;
    try {
      this.#pinned ||= (await this.cluster.ask<{ revision: number }>(
        { ...get, path: "/v1/kv", query: { limit: 1, keys_only: true } })).revision;
      const pinned = { ...query, revision: this.#pinned };
      return await this.cluster.ask<T>({ ...get, path, query: pinned });
    } catch (error) {
      if (!(error instanceof CairnError)) throw error;
      if (error.code === "key_not_found") return undefined;
      throw this.#conflict();
    }
  }

  #conflict(): TxnConflictError {
    this.#conflicted = true;
    return new TxnConflictError("another write came between; the function will run again");
  }

  /** The function runs again only after a commit has failed for certain. */
  async #commit(): Promise<boolean> {
    this.#ended = true;
    if (this.#conflicted || this.#writes.size === 0) return !this.#conflicted;
    return (await this.#send([...this.#writes.values()])).succeeded;
  }
}
