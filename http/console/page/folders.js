// Lists one level of the tree with a bounded number of requests, however many keys are below it.
/** @import { Bytes, Item, Totals } from "./types.js" */
import { prefixEnd } from "./bytes.js";
import { grantedIn, may } from "./session.js";
import { list, usageOf } from "./store.js";

/** @typedef {{name: Bytes, item?: Item, totals?: Totals}} Entry A folder has no item. */
/** @typedef {{entries: Entry[], next?: Bytes, filtered: boolean,
 *   totals?: Awaited<ReturnType<typeof usageOf>>}} Listing */

const PAGE_ENTRIES = 50;
const LISTS_MAX = 16;
const SCAN_MS = 1500;
// A list reads up to its limit in every partition, so a leap to the next folder asks for few keys.
const [LIST_KEYS, LEAP_KEYS] = [100, 8];
const [SIZES_MIN, SIZES_MAX] = [200, 10000];

/**
 * The API lists keys and knows no folders, so this leaps over each folder that it meets. It stops
 * when the page is full, or when it has found all `ownKeys` that lie directly in the prefix.
 * @param {Bytes} prefix @param {Bytes} from @param {number} ownKeys @param {AbortSignal} signal
 */
async function scan(prefix, from, ownKeys, signal) {
  /** @type {Map<Bytes, Entry>} */
  const found = new Map();
  /** @type {Bytes | undefined} */
  let next = from;
  /** @type {string | null} */
  let cursor = null;
  let [filtered, keys, limit] = [false, 0, LIST_KEYS];
  const deadline = performance.now() + SCAN_MS;
  for (let lists = 0; next !== undefined && lists < LISTS_MAX; lists++) {
    const late = found.size > 0 && performance.now() > deadline;
    if (keys >= ownKeys || found.size > PAGE_ENTRIES || late) break;
    const page = await list({
      start: next || undefined, end: prefixEnd(prefix), keys_only: true, limit, cursor,
    }, signal);
    // A page can be empty and still not be the last.
    cursor = page.items.length === 0 ? page.next : null;
    filtered ||= page.filtered ?? false;
    const known = found.size;
    for (const item of page.items) {
      const slash = item.key.indexOf("/", prefix.length);
      const name = slash < 0 ? item.key : item.key.slice(0, slash + 1);
      found.set(name, slash < 0 ? { name, item } : { name });
      next = slash < 0 ? `${name}\0` : prefixEnd(name);
      if (slash < 0) keys++;
    }
    limit = found.size - known === 1 ? LEAP_KEYS : LIST_KEYS;
    if (page.next === null) next = undefined;
  }
  return { found, next: keys >= ownKeys ? undefined : next, filtered };
}

/** The folders that lead to the user's prefixes are shown even while they have no keys.
 * @param {Bytes} prefix @returns {Entry[]} */
const grantedFolders = prefix => grantedIn(prefix).flatMap(granted => {
  const slash = granted.indexOf("/", prefix.length);
  return slash < 0 ? [] : { name: granted.slice(0, slash + 1) };
});

/** @param {Totals[]} folders */
const keysIn = folders => folders.reduce((sum, { keys }) => sum + keys, 0);

/** Asks for all folders where they are large and not too many, since a scan is slow there.
 * @param {Bytes} prefix @param {number} limit @param {AbortSignal} signal */
async function sizesOf(prefix, limit, signal) {
  const usage = await usageOf(prefix, limit, signal);
  const average = keysIn(usage.children) / usage.children.length;
  const few = usage.more && average > LEAP_KEYS && usage.keys / average < SIZES_MAX / 2;
  return few ? usageOf(prefix, SIZES_MAX, signal).catch(() => usage) : usage;
}

/**
 * @param {Bytes} prefix @param {Bytes[]} starts Where each page after the first began.
 * @param {AbortSignal} signal @returns {Promise<Listing>}
 */
export async function listFolder(prefix, starts, signal) {
  const from = starts.at(-1) ?? prefix;
  const limit = Math.min(SIZES_MAX, SIZES_MIN + PAGE_ENTRIES * starts.length);
  // The names are of use without the sizes, which can take too long to count.
  const usage = may("read", prefix)
    ? await sizesOf(prefix, limit, signal).catch(() => undefined) : undefined;
  const ownKeys = !usage || usage.more ? Infinity : usage.keys - keysIn(usage.children);
  const { found, next, filtered } = await scan(prefix, from, ownKeys, signal);
  const counted = (usage?.children ?? []).map(totals => ({ name: totals.prefix, totals }));
  for (const entry of [...grantedFolders(prefix), ...counted]) {
    if (entry.name >= from && (next === undefined || entry.name < next)) {
      found.set(entry.name, entry);
    }
  }
  const entries = [...found.values()].sort((a, b) => a.name < b.name ? -1 : 1);
  return {
    entries: entries.slice(0, PAGE_ENTRIES),
    next: entries[PAGE_ENTRIES]?.name ?? next,
    totals: usage,
    filtered,
  };
}
