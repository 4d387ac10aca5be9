// The options that calls take, and their results. As in the HTTP API, `ttl`, `wait` and `maxAge`
// are in seconds.
import type { Data, Item } from "./wire.js";

export type { Data };

/** The part of `fetch` that the client uses. */
export type Fetch = (url: string, init: FetchOptions) => Promise<Response>;

export interface FetchOptions {
  method: string;
  headers: Record<string, string>;
  body: Uint8Array | undefined;
  signal: AbortSignal;
}

export interface ClientOptions {
  /** A token, or a function that returns the current one. */
  token?: string | (() => string | Promise<string>);
  /** Replaces the global `fetch`. `tlsFetch` of "cairn/node" makes one with certificates. */
  fetch?: Fetch;
  /** How long a call tries one node after another. The default is 30,000. */
  timeoutMs?: number;
  /** How long a call waits for a node before it also asks the next. The default is 6,000. */
  attemptTimeoutMs?: number;
}

/** Makes a call fail with StaleTokenError once the lock has had a newer holder. */
export interface Fence {
  readonly name: Data;
  readonly token: number;
}

export interface Abortable {
  /** Ends the call with the signal's reason. An aborted write may still take effect. */
  signal?: AbortSignal;
}

export interface CallOptions extends Abortable {
  /** A fence, or the lock that has it. */
  fence?: Fence | { readonly fence: Fence };
}

export interface ReadOptions extends CallOptions {
  consistency?: "linearizable" | "lease" | "causal" | "bounded" | "eventual";
  /** How many seconds old a bounded read may be. */
  maxAge?: number;
  /** Reads the past, which needs history. */
  revision?: number;
}

export interface Bounds {
  /** Lists from `start` up to but not including `end`. Both begin with the prefix, if any. */
  start?: Data;
  end?: Data;
  limit?: number;
}

export interface RangeOptions extends Bounds {
  reverse?: boolean;
}

export interface ListOptions extends ReadOptions, RangeOptions {
  /** Leaves the values empty. */
  keysOnly?: boolean;
  pageSize?: number;
  /** Lists one level. Keys that contain it after the prefix are folded into `Listing.prefixes`. */
  delimiter?: Data;
  /** Goes on at a newer revision if the cluster lost the first, instead of a CompactedError. */
  allowChanges?: boolean;
}

export interface WriteOptions extends CallOptions {
  /** By default each call has a fresh one. Your own lets you repeat a call safely. */
  idempotencyKey?: string;
}

export interface DeleteOptions extends WriteOptions {
  /** The mod revision that the key must have, or 0 if it must not exist. */
  ifRevision?: number;
  /** Also returns the item as it was before. */
  prev?: boolean;
}

export interface Lifetime {
  /** The key is deleted after so many seconds. */
  ttl?: number;
  /** The key is deleted when this lease ends. */
  lease?: string | { readonly id: string };
  /** A key that has a ttl or a lease keeps it, and `ttl` and `lease` apply only to other keys. */
  keepTtl?: boolean;
}

export type AddLifetime = Lifetime;

export type PutOptions = DeleteOptions & Lifetime;

export interface WatchOptions extends Abortable {
  /** Watches one key, in place of a prefix. */
  key?: Data;
  /** Begins behind this revision. */
  after?: number;
  /** Begins at the `cursor` of an earlier watch. */
  cursor?: string;
  /** Begins with a put for each present item, unless there is a `cursor`. */
  initial?: boolean;
  /** Events also have the item as it was before. */
  prev?: boolean;
}

export interface LeaseOptions extends Abortable {
  /** A hint: puts with the lease are fastest in this key's partition. */
  near?: Data;
}

export interface LockOptions extends Abortable {
  /** What others see of the holder. */
  value?: Data;
  /** In seconds. The default is 10. */
  ttl?: number;
  /** After so many seconds the call fails with LockHeldError. By default there is no limit. */
  wait?: number;
}

export interface PutResult {
  revision: number;
  version: number;
  created: boolean;
  prev: Item | undefined;
}

export interface DeleteResult {
  revision: number;
  deleted: boolean;
  prev: Item | undefined;
}

export interface CountResult {
  count: number;
  /** Whether the server reports that it left out keys which the user may not read. */
  filtered: boolean;
}

export type WatchEvent = {
  key: string;
  revision: number;
  /** The item before the change, if the watch asked for it. */
  prev: Item | undefined;
  /** Whether the key was deleted because its lease or ttl ended. */
  expired: boolean;
} & ({ type: "put"; item: Item } | { type: "delete"; item: undefined });

export type Comparison<T> = T | Partial<Record<"eq" | "ne" | "lt" | "le" | "gt" | "ge", T>>;

/** Names a key, a prefix or a range, and what must hold for it. */
export type Condition = ({ key: Data } | { prefix: Data } | { start: Data; end?: Data }) & {
  exists?: boolean;
  count?: Comparison<number | bigint>;
  value?: Comparison<Data> | Comparison<number | bigint>;
  version?: Comparison<number | bigint>;
  modRevision?: Comparison<number | bigint>;
  createRevision?: Comparison<number | bigint>;
};

export type Operation =
  | ({ put: Data; value: Data; prev?: boolean } & Lifetime)
  | { delete: Data; prev?: boolean }
  | { get: Data }
  | ({ list: Data } & RangeOptions)
  | ({ claim: Data; under: Data } & Bounds & Omit<Lifetime, "keepTtl">)
  | ({ add: Data; by: number | bigint } & AddLifetime)
  | { deletePrefix: Data; all?: boolean };

/** Runs `then` if all conditions hold, and `otherwise` if not. */
export interface Txn {
  when?: readonly Condition[];
  then?: readonly Operation[];
  otherwise?: readonly Operation[];
}

/** Only the members that belong to the operation are set. */
export interface OperationResult {
  item: Item | undefined;
  items: Item[];
  more: boolean;
  /** The sum of an add. */
  value: bigint | undefined;
  version: number | undefined;
  created: boolean;
  deleted: number;
  prev: Item | undefined;
  /** Set if a claim stopped early, after 10,000 keys or 4 MiB. Pass it as `start` to go on. */
  next?: string;
}

export interface TxnResult {
  succeeded: boolean;
  revision: number;
  results: OperationResult[];
}
