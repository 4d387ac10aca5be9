// Converts between JavaScript's values and the URLs and JSON of the HTTP API.
import { checkValue, warn } from "./options.js";

/** A key or a value. Text is stored as UTF-8. */
export type Data = string | Uint8Array;

export type LeaseOrId = string | { readonly id: string };

export interface WireItem {
  key?: string;
  key_base64?: string;
  value?: string | null;
  value_base64?: string;
  create_revision: number;
  mod_revision: number;
  version: string;
  lease?: string;
  ttl?: number;
}

// They are made at their first use, so that the package also loads where they are missing.
let encoder: InstanceType<typeof TextEncoder> | undefined;
let decoder: InstanceType<typeof TextDecoder> | undefined;
const LONE_SURROGATE = /(\p{Surrogate})/u;
const ESCAPED_BYTES = 0xdc00;
const DATA_MEMBERS = new Set([
  "key", "prefix", "start", "end", "value", "put", "delete", "get", "list", "add", "delete_prefix",
  "claim", "under", "near",
]);

function encode(text: string): Uint8Array {
  return (encoder ??= new TextEncoder()).encode(text);
}

function decode(bytes: Uint8Array): string {
  return (decoder ??= new TextDecoder("utf-8", { fatal: true, ignoreBOM: true })).decode(bytes);
}

/** `instanceof` would miss the bytes of another realm, such as a Buffer under Jest. */
function isBytes(data: unknown): data is Uint8Array {
  return Object.prototype.toString.call(data) === "[object Uint8Array]";
}

/** Returns a string with one character for each byte. Such strings sort as the server sorts. */
export function toBinary(data: Data): string {
  let binary = "";
  const bytes = toBytes(data);
  for (let at = 0; at < bytes.length; at += 8192) {
    binary += String.fromCharCode(...bytes.subarray(at, at + 8192));
  }
  return binary;
}

export function fromBinary(binary: string): Uint8Array {
  const bytes = new Uint8Array(binary.length);
  for (let at = 0; at < bytes.length; at++) bytes[at] = binary.charCodeAt(at);
  return bytes;
}

/** Returns a copy, so that a retry sends the same bytes whatever the caller does with its own. */
export function toBytes(data: Data): Uint8Array {
  if (isBytes(data)) return new Uint8Array(data);
  if (typeof data !== "string") {
    throw new TypeError(`a key or a value is a string or a Uint8Array, not ${typeof data}: ` +
      "convert it with String() or JSON.stringify()");
  }
  if (!LONE_SURROGATE.test(data)) return encode(data);
  return fromBinary(data.split(LONE_SURROGATE).map((part, index) => {
    if (index % 2 === 0) return toBinary(part);
    const byte = part.charCodeAt(0) - ESCAPED_BYTES;
    if (byte < 0x80 || byte > 0xff) throw new TypeError("the text has half of a surrogate pair");
    return String.fromCharCode(byte);
  }).join(""));
}

/** In a key that is not UTF-8, each byte above 0x7f becomes a lone surrogate, as toBytes reads. */
export function toKey(data: Data): string {
  const bytes = toBytes(data);
  try {
    return decode(bytes);
  } catch {
    return toBinary(bytes).replace(/[\x80-\xff]/g,
      (byte) => String.fromCharCode(ESCAPED_BYTES + byte.charCodeAt(0)));
  }
}

/** Escapes slashes too, so that nothing takes a part of a key for a path segment. */
export function escape(data: Data): string {
  return toBinary(data).replace(/[^\w.~-]/g,
    (byte) => "%" + byte.charCodeAt(0).toString(16).padStart(2, "0"));
}

export function pathOf(route: "kv" | "locks", name: Data): string {
  const segment = escape(name);
  if (segment === "." || segment === "..") {
    throw new TypeError(`fetch cannot send "${segment}" in a path: use another name, or txn()`);
  }
  return `/v1/${route}/${segment}`;
}

export function leaseId(lease: LeaseOrId | null | undefined): string | undefined {
  if (typeof lease !== "object" || lease === null) return lease ?? undefined;
  if (!("id" in lease) || !lease.id) throw new TypeError("lease must be a lease or its id");
  return lease.id;
}

function isNumber(value: unknown): value is number | bigint {
  return typeof value === "number" || typeof value === "bigint";
}

function encodeMember(name: string, value: unknown): [string, unknown] {
  const encoded = (data: unknown) => toBytes(data as Data).toBase64();
  checkValue(name, value);
  if (name === "lease") return [name, leaseId(value as LeaseOrId | undefined)];
  if (name === "by" && typeof value === "number" && !Number.isSafeInteger(value)) {
    throw new RangeError("add takes an integer, and beyond 2 ** 53 a bigint");
  }
  if (!DATA_MEMBERS.has(name) || (name === "value" && isNumber(value))) return [name, value];
  if (name !== "value" || typeof value !== "object" || !value || isBytes(value)) {
    return [name + "_base64", encoded(value)];
  }
  const operands = Object.entries(value);
  if (operands.every(([, operand]) => isNumber(operand))) return [name, value];
  return ["value_base64", Object.fromEntries(operands.map(([how, data]) => [how, encoded(data)]))];
}

/** Gives the members the API's names, and sends keys and values as base64. */
export function encodeMembers(members: object): Record<string, unknown> {
  return Object.fromEntries(Object.entries(members)
    .filter(([, value]) => value !== undefined)
    .map(([name, value]) => encodeMember(name.replace(/[A-Z]/g, "_$&").toLowerCase(), value)));
}

/**
 * Unlike JSON.stringify it writes all digits of a bigint, and it leaves a member out only for
 * an infinity that means the same.
 */
export function toJson(value: unknown, name = ""): string {
  checkValue(name, value);
  if (typeof value === "bigint") return String(value);
  if (value === Infinity || value === -Infinity) {
    if (!(value > 0 ? ["ttl", "limit", "lt", "le", "ne"] : ["gt", "ge", "ne"]).includes(name)) {
      throw new RangeError(`${name} must be a finite number`);
    }
    warn(`an infinite ${name} counts as none: leave it out`);
  }
  if (Array.isArray(value)) return `[${value.map((each) => toJson(each, name)).join(",")}]`;
  if (typeof value !== "object" || value === null || "toJSON" in value) {
    return JSON.stringify(value);
  }
  const members = Object.entries(value).filter(([, each]) => each !== undefined)
    .map(([key, each]) => [JSON.stringify(key), toJson(each, key)])
    .filter(([, json]) => json !== "null");
  return `{${members.map((member) => member.join(":")).join()}}`;
}

export function keyOf(wire: Pick<WireItem, "key" | "key_base64">): string {
  return wire.key ?? toKey(Uint8Array.fromBase64(wire.key_base64 ?? ""));
}

export function valueOf(wire: Pick<WireItem, "value" | "value_base64">): Uint8Array {
  return wire.value_base64 ? Uint8Array.fromBase64(wire.value_base64) : encode(wire.value ?? "");
}

class Valued {
  constructor(readonly value: Uint8Array) {}

  /** The value as text. Throws a TypeError if it is not UTF-8. */
  get text(): string {
    return decode(this.value);
  }

  /** Parses the value as JSON. */
  json(): unknown {
    return JSON.parse(this.text);
  }
}

/** A key and its value. */
export class Item extends Valued {
  readonly createRevision: number;
  readonly modRevision: number;
  readonly version: number;
  readonly lease: string | undefined;
  /** The seconds that remain, if the key has a ttl and the server reports it. */
  readonly ttl: number | undefined;

  constructor(readonly key: string, value: Uint8Array, wire: Partial<WireItem>) {
    super(value);
    this.createRevision = wire.create_revision ?? 0;
    this.modRevision = wire.mod_revision ?? 0;
    this.version = Number(wire.version ?? 0);
    this.lease = wire.lease;
    this.ttl = wire.ttl;
  }
}

/** The holder of a lock, or the leader of an election. */
export class Holder extends Valued {
  constructor(readonly token: number, value: Uint8Array) {
    super(value);
  }
}

export function itemOf(wire: WireItem): Item {
  return new Item(keyOf(wire), valueOf(wire), wire);
}

export function optionalItem(wire: WireItem | null | undefined): Item | undefined {
  return wire ? itemOf(wire) : undefined;
}
