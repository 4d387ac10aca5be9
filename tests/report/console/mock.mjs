// Stands in for the API of a cluster that is too large to start in a test, or has zones and moves.

/** Returns the hashes from one sixty-fourth of the ring up to another. */
export const interval = (from, to) =>
  ({ first: String(BigInt(from) << 58n), last: String((BigInt(to) << 58n) - 1n) });

export function clusterOf(nodes, partitions) {
  return {
    cluster_id: "00c0ffee00c0ffee", node: 1, change_under_way: false, resharding: null,
    nodes: Array.from({ length: nodes }, (_, i) => ({
      id: i + 1, http: `10.0.0.${i + 1}:8001`, peer: "", state: i === 0 ? "self" : "up",
      membership: "active", learner: false,
    })),
    partitions: Array.from({ length: partitions }, (_, id) => ({
      id, leader: id % nodes + 1, term: "1", commit: "7",
      replicas: [0, 1, 2].map(i => ({
        node: (id + i) % nodes + 1, match: "7", state: i === 0 ? "leader" : "follower",
        role: "voter", diverged: false,
      })),
    })),
  };
}

/** 900,000 keys in one folder, and 100,000 in 1,000 folders. They are computed, not stored. */
export const KEYS = 1_000_000;

function keyAt(i) {
  if (i < 900_000) return `flat/${String(i).padStart(6, "0")}`;
  const digits = String(i - 900_000).padStart(5, "0");
  return `tenants/${digits.slice(0, 3)}/${digits.slice(3)}`;
}

function firstAtOrAfter(key) {
  let [low, high] = [0, KEYS];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (keyAt(middle) < key) low = middle + 1;
    else high = middle;
  }
  return low;
}

const itemOf = key => ({ key, create_revision: 1, mod_revision: 1, version: "1" });

function listLevel(query) {
  const prefix = query.get("prefix") ?? "";
  const page = { items: [], prefixes: [], revision: 1 };
  const end = firstAtOrAfter(`${prefix}~`);
  let at = firstAtOrAfter(query.get("start") ?? prefix);
  for (let left = Number(query.get("limit")); left > 0 && at < end; left--) {
    const folder = keyAt(at).slice(0, keyAt(at).indexOf("/", prefix.length) + 1);
    if (folder) page.prefixes.push(folder);
    else page.items.push(itemOf(keyAt(at)));
    at = folder ? firstAtOrAfter(`${folder}~`) : at + 1;
  }
  return { ...page, next: at < end ? "more" : null };
}

function list(query) {
  if (query.has("delimiter")) return listLevel(query);
  const prefix = query.get("prefix");
  const first = firstAtOrAfter(prefix ?? query.get("start") ?? "");
  const end = firstAtOrAfter(prefix === null ? query.get("end") ?? "~" : `${prefix}~`);
  const length = Math.min(end - first, Number(query.get("limit")));
  const items = Array.from({ length }, (_, i) => itemOf(keyAt(first + i)));
  return { items, next: first + length < end ? "more" : null, revision: 1 };
}

function usage(query) {
  const totals = prefix => {
    const keys = firstAtOrAfter(`${prefix}~`) - firstAtOrAfter(prefix);
    return { prefix, keys: String(keys), bytes: String(100 * keys) };
  };
  const [prefix, limit] = [query.get("prefix"), Number(query.get("limit"))];
  const folders = {
    "": ["flat/", "tenants/"],
    "tenants/": Array.from({ length: 1000 }, (_, i) => `tenants/${String(i).padStart(3, "0")}/`),
  }[prefix] ?? [];
  return { ...totals(prefix), children: folders.slice(0, limit).map(totals),
    more: folders.length > limit };
}

const STATUS = {
  node: 1, version: "0.3.0", running_ms: 1000,
  disk: { free_bytes: "9", total_bytes: "10", database_bytes: "1", log_bytes: "0" },
  peers: [{ node: 2, up: true, round_trip_ms: 60.24 }, { node: 3, up: true }],
};

/** Answers the page's requests from `cluster` and `health`, which the test may change meanwhile.
 * A watch stays silent. Returns the list that the requests are noted in. */
export async function mockApi(page, cluster, health = {}) {
  const asked = [];
  await page.route(/\/(v1\/|metrics$)/, route => {
    const { pathname, searchParams: query } = new URL(route.request().url());
    const answer = {
      "/v1/auth/whoami": () => ({ enabled: false }),
      "/v1/cluster": () => cluster,
      "/v1/cluster/health": () => ({ failures_tolerated: 1, findings: [], ...health,
        partitions: cluster.partitions.map(({ id }) =>
          ({ id, state: "healthy", failures_tolerated: 1 })) }),
      "/v1/node": () => STATUS,
      "/v1/kv": () => list(query),
      "/v1/usage": () => usage(query),
    }[pathname]?.();
    asked.push({ pathname, items: answer?.items?.length ?? 0 });
    if (answer) return route.fulfill({ json: answer });
    if (pathname === "/metrics") return route.fulfill({ body: "" });
    if (pathname.startsWith("/v1/kv/")) {
      const key = decodeURIComponent(pathname.slice("/v1/kv/".length));
      return route.fulfill({ json: { ...itemOf(key), value: `the value of ${key}` } });
    }
    return pathname === "/v1/watch" ? undefined : route.abort();
  });
  return asked;
}
