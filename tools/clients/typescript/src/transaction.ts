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
  CallOptions, Condition, Data, Lifetime, Operation, OperationResult, RangeOptions, Txn, TxnResult,
  WriteOptions,
} from "./types.js";
import {
  encodeMembers, fromBinary, type Item, itemOf, keyOf, optionalItem, pathOf, toBinary, toBytes,
  toJson, toKey, type WireItem,
} from "./wire.js";
import { applied, combined, numberOf, operationOf, type Write, writeOf } from "./writes.js";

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
  next?: string;
  next_base64?: string;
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
    next: keyOf({ key: wire.next, key_base64: wire.next_base64 }) || undefined,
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

/** Takes and returns what toBinary() makes. An empty end is open. */
function prefixEnd(prefix: string): string {
  return prefix.replace(/([^\xff]?)\xff*$/,
    (_, last: string) => last && String.fromCharCode(last.charCodeAt(0) + 1));
}

/** One run of a transaction function. It reads at one moment, and sees its own writes. */
export class Transaction {
  readonly #guards = new Map<string, Condition>();
  readonly #stored = new Map<string, Item | undefined>();
  readonly #writes = new Map<string, Write>();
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
  async get(key: Data): Promise<Item | undefined> {
    return (await this.getMany([key]))[0];
  }

  /** Returns the item or undefined for each key, in one round trip. */
  getMany(keys: readonly Data[]): Promise<(Item | undefined)[]> {
    return this.#inTurn(async () => {
      if (!isArray(keys)) throw new TypeError("keys must be an array, even for one key");
      const names = keys.map(toBinary);
      const unknown = [...new Set(names)].filter((name) => !this.#knows(name));
      const items = await this.#get(unknown.map(fromBinary));
      for (const [at, name] of unknown.entries()) {
        const modRevision = items[at]?.modRevision ?? 0;
        this.#guards.set("key " + name, { key: fromBinary(name), modRevision });
        this.#stored.set(name, items[at]);
      }
      return names.map((name) => applied(this.#writes.get(name), this.#stored.get(name)));
    });
  }

  /** Returns the value as a decimal integer, or 0 if the key does not exist. */
  async number(key: Data): Promise<number> {
    const number = numberOf(await this.get(key));
    if (Number.isSafeInteger(Number(number))) return Number(number);
    throw new RangeError(`${String(number)} does not fit a number: use get() and BigInt()`);
  }

  /**
   * Returns the items in key order. The run commits only if none came, changed or went. Keys
   * beyond the `limit` cause no conflict.
   */
  list(prefix: Data, options: RangeOptions = {}): Promise<Item[]> {
    return this.#inTurn(async () => {
      checkOptions("Transaction.list", options);
      const { start, end, limit = Infinity, reverse } = options;
      if (limit < 0) throw new RangeError("a limit must not be negative");
      if (limit === 0) return [];
      let from = toBinary(start ?? "") || toBinary(prefix);
      let to = toBinary(end ?? "") || prefixEnd(toBinary(prefix));
      const isInside = (name: string) => from <= name && (!to || name < to);
      const own = new Map([...this.#writes].filter(([name]) => isInside(name)));
      // Each key that this run deletes may hide one of the stored items.
      const wanted = limit + [...own.values()].filter((w) => !w.value && w.by === undefined).length;
      // An older server refuses `reverse` even if it is false.
      const { items, more, revision } = await this.#list(prefix, Math.min(wanted, LIST_MAX),
        { start, end, reverse: reverse === false ? undefined : reverse });
      if (more && items.length < wanted) {
        throw new TooLargeError("the list is too long for a transaction: give a lower limit");
      }
      const last = toBinary(items.at(-1)?.key ?? "");
      if (more) [from, to] = reverse ? [last, to] : [from, last + "\0"];
      if (isInside(from)) {
        this.#guards.set(JSON.stringify([from, to]), {
          start: fromBinary(from), end: fromBinary(to), count: items.length,
          modRevision: { le: revision },
        });
      }
      const stored = new Map(items.map((item) => [toBinary(item.key), item]));
      for (const [name, item] of stored) this.#stored.set(name, item);
      const names = [...new Set([...stored.keys(), ...own.keys()])].filter(isInside).sort();
      if (reverse) names.reverse();
      const merged = names.flatMap((name) => applied(own.get(name), stored.get(name)) ?? []);
      return merged.slice(0, limit);
    });
  }

  /** Stores the value when the transaction commits. */
  put(key: Data, value: Data, options: Lifetime = {}): void {
    checkOptions("Transaction.put", options);
    this.#write({ ...writeOf(key, options), value: toBytes(value) });
  }

  /** Adds to a number without reading it, so that its other writers cause no conflict. */
  add(key: Data, by: number | bigint = 1, options: Lifetime = {}): void {
    checkOptions("Transaction.add", options);
    if (typeof by !== "bigint" && !Number.isSafeInteger(by)) {
      throw new RangeError("add takes an integer, and beyond 2 ** 53 a bigint");
    }
    this.#write({ ...writeOf(key, options), by: BigInt(by) });
  }

  /** Deletes the key when the transaction commits. */
  delete(key: Data): void;
  delete(key: Data, options?: unknown): void {
    if (options && typeof options === "object") checkOptions("Transaction.delete", options);
    this.#write({ key: toKey(key) });
  }

  #write(write: Write): void {
    if (this.#ended) {
      throw new ClosedError("the transaction has ended: write before its function returns");
    }
    const name = toBinary(write.key);
    const earlier = this.#writes.get(name);
    this.#writes.set(name, earlier ? combined(earlier, write) : write);
  }

  #knows(name: string): boolean {
    const write = this.#writes.get(name);
    return this.#stored.has(name) || (!!write && write.by === undefined && !write.keepTtl);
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

  async #get(keys: Data[]): Promise<(Item | undefined)[]> {
    if (keys.length > 0 && !this.pins) {
      return (await this.#read(keys.map((get) => ({ get })))).results.map(({ item }) => item);
    }
    const items = [];
    for (const key of keys) items.push(await this.#readPinned<WireItem>(pathOf("kv", key), {}));
    return items.map(optionalItem);
  }

  async #list(
    prefix: Data, limit: number, range: Omit<RangeOptions, "limit">,
  ): Promise<{ items: Item[]; more: boolean; revision: number }> {
    if (!this.pins) {
      const { results: [found], revision } = await this.#read([{ list: prefix, limit, ...range }]);
      return { items: found?.items ?? [], more: found?.more ?? true, revision };
    }
    const items: Item[] = [];
    for (const query: Query = { prefix: toBytes(prefix), limit: limit + 1, ...range }; ;) {
      const page = await this.#readPinned<WirePage>("/v1/kv", query);
      if (!page || page.filtered) throw this.#conflict();
      items.push(...page.items.map(itemOf));
      const more = items.length > limit;
      if (page.next === null || more) {
        return { items: items.slice(0, limit), more, revision: this.#pinned };
      }
      query.cursor = page.next;
    }
  }

  async #read(operations: Operation[]): Promise<TxnResult> {
    const answer = await this.#send(operations);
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
    return (await this.#send([...this.#writes.values()].map(operationOf))).succeeded;
  }
}
