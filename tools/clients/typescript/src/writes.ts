// The writes of a transaction function, which its reads see before they are committed.
import { BadRequestError } from "./errors.js";
import { withoutNull } from "./options.js";
import type { Data, Lifetime, Operation } from "./types.js";
import { Item, leaseId, toBinary, toBytes, toKey } from "./wire.js";

/** All that a run does to one key: it puts `value`, adds `by`, or with neither deletes. */
export interface Write {
  key: string;
  value?: Uint8Array;
  by?: bigint;
  ttl?: number;
  lease?: string;
  keepTtl?: boolean;
}

export function writeOf(key: Data, { ttl, lease, keepTtl }: Lifetime): Write {
  return { key: toKey(key), ttl: withoutNull(ttl), lease: leaseId(lease), keepTtl };
}

export function numberOf(item: Item | undefined): bigint {
  if (!item) return 0n;
  const text = toBinary(item.value);
  if (/^-?\d+$/.test(text)) return BigInt(text);
  const message = `the value of "${item.key}" is not a decimal integer`;
  throw new BadRequestError(message, { code: "not_a_number" });
}

function sum(a: bigint, b: bigint): bigint {
  if (BigInt.asIntN(64, a + b) === a + b) return a + b;
  throw new BadRequestError("the sum of an add does not fit 64 bits", { code: "out_of_range" });
}

function added(item: Item | undefined, by: bigint): Uint8Array {
  return toBytes(String(sum(numberOf(item), by)));
}

function expires({ ttl, lease }: Item | Write): boolean {
  return ttl !== undefined || lease !== undefined;
}

function keepsLifetime(write: Write): boolean {
  return write.keepTtl === true || (write.by !== undefined && !expires(write));
}

/** Returns what the key holds after the write, if there is one. */
export function applied(write: Write | undefined, before: Item | undefined): Item | undefined {
  if (!write) return before;
  const value = write.by === undefined ? write.value : added(before, write.by);
  const { ttl, lease } = before && expires(before) && keepsLifetime(write) ? before : write;
  return value && new Item(write.key, value, { ttl, lease });
}

/** Returns one write with the effect of both, since a commit writes each key once. */
export function combined(earlier: Write, later: Write): Write {
  let both = later;
  if (keepsLifetime(later)) {
    const { ttl, lease } = expires(earlier) ? earlier : later;
    const keepTtl = earlier.keepTtl === true || (later.keepTtl && keepsLifetime(earlier));
    both = { ...later, ttl, lease, keepTtl };
  }
  if (later.by === undefined) return both;
  if (earlier.by !== undefined) return { ...both, by: sum(earlier.by, later.by) };
  return { ...both, by: undefined, value: added(applied(earlier, undefined), later.by) };
}

export function operationOf({ key, value, by, ttl, lease, keepTtl }: Write): Operation {
  // An older server refuses `keep_ttl` even if it is false.
  const lifetime = { ttl, lease, keepTtl: keepTtl === false ? undefined : keepTtl };
  if (by !== undefined) return { add: key, by, ...lifetime };
  return value ? { put: key, value, ...lifetime } : { delete: key };
}
