// Reads and guarded writes of keys, with keys and values as bytes.
/** @import { Query } from "./api.js" */
/** @import { Bytes, Item, JsonItem, JsonUsage, NodeStatus } from "./types.js" */
import { ApiError, codeOf, messageOf, request } from "./api.js";
import { fromJson, fromText, percentEncode } from "./bytes.js";

/**
 * @typedef {object} Write
 * @property {Bytes} key
 * @property {Bytes | null} value Null deletes the key.
 * @property {number} guard The revision that the key must still have; 0 if it must be absent.
 * @property {string} [lease]
 * @property {string} [ttl] Seconds, or a duration such as "1h30m".
 * @property {boolean} [keep_ttl]
 */

const VISIBLE_TTL_LEVEL = 5;

/** @param {JsonItem} json @returns {Item} */
export const itemOf = json => ({
  key: fromJson(json.key, json.key_base64),
  value: fromJson(json.value, json.value_base64),
  created: json.create_revision,
  revision: json.mod_revision,
  version: json.version,
  lease: json.lease,
  expires: json.ttl === undefined ? undefined : Date.now() + 1000 * json.ttl,
});

/** A later page may be of a newer revision, unless the query names one.
 * @param {Query} query @param {AbortSignal} signal */
export async function list(query, signal) {
  const page = /** @type {{items: JsonItem[], next: string | null, revision: number,
    filtered?: boolean, prefixes?: string[], prefixes_base64?: string[]}} */ (
    await request("v1/kv", { query: { ...query, allow_changes: true }, signal }));
  const prefixes = [...(page.prefixes ?? []).map(fromText),
    ...(page.prefixes_base64 ?? []).map(prefix => atob(prefix))];
  return { ...page, items: page.items.map(itemOf), prefixes };
}

/** Like list(), but a range of which the user may read nothing is an empty, filtered page.
 * @param {Query} query @param {AbortSignal} signal @returns {ReturnType<typeof list>} */
export const listReadable = (query, signal) =>
  list(query, signal).catch((/** @type {unknown} */ error) => {
    if (codeOf(error) !== "forbidden") throw error;
    return { items: [], prefixes: [], next: null, revision: 0, filtered: true };
  });

/** @param {Bytes} key */
export const rangeOfKey = key => ({ start: key, end: `${key}\0` });

/** Returns null if the key is absent.
 * @param {Bytes} key @param {AbortSignal} signal @param {number} [revision] */
export async function get(key, signal, revision) {
  // A browser resolves these two in a path, however they are escaped.
  if (key === "." || key === "..") {
    return (await list({ ...rangeOfKey(key), revision, limit: 1 }, signal)).items[0] ?? null;
  }
  try {
    const path = `v1/kv/${percentEncode(key)}`;
    return itemOf(/** @type {JsonItem} */ (await request(path, { query: { revision }, signal })));
  } catch (error) {
    if (codeOf(error) === "key_not_found") return null;
    throw error;
  }
}

/** @param {Bytes} prefix @param {number} limit @param {AbortSignal} signal */
export async function usageOf(prefix, limit, signal) {
  const usage = /** @type {JsonUsage & {children: JsonUsage[], more: boolean}} */ (
    await request("v1/usage", { query: { prefix, limit }, signal }));
  /** @param {JsonUsage} json */
  const read = json => ({
    prefix: fromJson(json.prefix, json.prefix_base64),
    keys: Number(json.keys),
    bytes: Number(json.bytes),
  });
  return { ...read(usage), children: usage.children.map(read), more: usage.more };
}

/** Makes all writes, or returns false and makes none if a guard fails. @param {Write[]} writes */
export async function commit(writes) {
  const body = {
    if: writes.map(({ key, guard }) => ({ key_base64: btoa(key), mod_revision: guard })),
    then: writes.map(({ key, value, lease, ttl, keep_ttl }) => value === null
      ? { delete_base64: btoa(key) }
      : { put_base64: btoa(key), value_base64: btoa(value), lease, ttl, keep_ttl }),
  };
  try {
    return /** @type {{succeeded: boolean}} */ (await request("v1/txn", { body })).succeeded;
  } catch (error) {
    if (!(error instanceof ApiError) || writes.length > 1) throw error;
    if (error.code === "upgrade_pending" && writes[0]?.keep_ttl) {
      throw new ApiError(error.code, "nothing was written: the cluster cannot keep a key's " +
        "deadline until its upgrade is finished. Choose a new ttl, or try again then");
    }
    // The place in the request's body means nothing to somebody who has filled in a form.
    error.message = error.message.replace(/^(if|then)\[0\](\.\w+)?: /, "");
    throw error;
  }
}

/** Returns for how many milliseconds history keeps a deleted key, or undefined without an answer.
 * @param {AbortSignal} signal */
export const historyMs = signal => request("v1/history", { signal }).then(
  history => 1000 * /** @type {{window: number}} */ (history).window, () => undefined);

/** Returns the revision up to which items show no ttl even if they have one, since they were put
 * at an earlier feature level.
 * @param {AbortSignal} signal */
export async function ttlsUnknownUntil(signal) {
  try {
    const [status, history] = await Promise.all([
      /** @type {Promise<NodeStatus>} */ (request("v1/node", { signal })),
      /** @type {Promise<{ttls_unknown_until?: number}>} */ (request("v1/history", { signal })),
    ]);
    return status.feature_level < VISIBLE_TTL_LEVEL ? Infinity : history.ttls_unknown_until ?? 0;
  } catch (error) {
    if (codeOf(error) === "upgrade_pending") return Infinity;
    throw new Error(`${messageOf(error)} Nothing was written`, { cause: error });
  }
}
