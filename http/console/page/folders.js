// Lists one level of the tree, with the sizes of its folders.
/** @import { Bytes, Item, Totals } from "./types.js" */
import { prefixEnd } from "./bytes.js";
import { grantedIn, may } from "./session.js";
import { listReadable, usageOf } from "./store.js";

/** @typedef {{name: Bytes, item?: Item, totals?: Totals}} Entry A folder has no item. */
/** @typedef {{entries: Entry[], next?: Bytes, filtered: boolean,
 *   totals?: Awaited<ReturnType<typeof usageOf>>}} Listing */

const PAGE_ENTRIES = 50;
const [SIZES_MIN, SIZES_MAX] = [200, 10000];

/** Returns one page of a folder, and the key at which the next one begins.
 * @param {Bytes} prefix @param {Bytes} from @param {AbortSignal} signal */
async function readLevel(prefix, from, signal) {
  const page = await listReadable({
    prefix, delimiter: "/", start: from || undefined, keys_only: true, limit: PAGE_ENTRIES + 1,
  }, signal);
  /** @type {Map<Bytes, Entry>} */
  const found = new Map(page.prefixes.map(name => [name, { name }]));
  for (const item of page.items) found.set(item.key, { name: item.key, item });
  const last = [...found.keys()].sort().at(-1) ?? from;
  const next = page.prefixes.includes(last) ? prefixEnd(last) : `${last}\0`;
  return { found, next: page.next === null ? undefined : next, filtered: page.filtered ?? false };
}

/** The folders that lead to the user's prefixes are shown even while they have no keys.
 * @param {Bytes} prefix @returns {Entry[]} */
const grantedFolders = prefix => grantedIn(prefix).flatMap(granted => {
  const slash = granted.indexOf("/", prefix.length);
  return slash < 0 ? [] : { name: granted.slice(0, slash + 1) };
});

/**
 * @param {Bytes} prefix @param {Bytes[]} starts Where each page after the first began.
 * @param {AbortSignal} signal @returns {Promise<Listing>}
 */
export async function listFolder(prefix, starts, signal) {
  const from = starts.at(-1) ?? prefix;
  const limit = Math.min(SIZES_MAX, SIZES_MIN + PAGE_ENTRIES * starts.length);
  // The names are of use without the sizes, which can take too long to count.
  const [usage, { found, next, filtered }] = await Promise.all([
    may("read", prefix) ? usageOf(prefix, limit, signal).catch(() => undefined) : undefined,
    readLevel(prefix, from, signal),
  ]);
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
