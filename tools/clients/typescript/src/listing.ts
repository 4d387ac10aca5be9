import type { Cluster, Query, Request } from "./cluster.js";
import { CompactedError } from "./errors.js";
import { fromBinary, type Item, itemOf, toBinary, toKey, type WireItem } from "./wire.js";

interface WirePage {
  items: WireItem[];
  prefixes?: string[];
  prefixes_base64?: string[];
  next: string | null;
  revision: number;
  filtered?: boolean;
}

/** Items in key order. Each iteration reads them anew, page by page. */
export class Listing implements AsyncIterable<Item> {
  /** The revision of the latest page. It rises only in a list that allows changes. */
  revision = 0;
  /** Whether the server reports that it left out keys which the user may not read. */
  filtered = false;
  /** With a delimiter, the folders of the pages that have been read so far. */
  prefixes: string[] = [];

  constructor(
    private readonly cluster: Cluster, private readonly request: Request,
    private readonly limit = Infinity, private readonly pageSize = 1000,
    private readonly allowChanges = true,
  ) {
    if (!(limit >= 0)) throw new RangeError("a limit must not be negative");
  }

  /** Yields the items of one answer at a time. */
  async *pages(): AsyncGenerator<Item[], void> {
    let cursor: string | undefined;
    this.filtered = false;
    this.prefixes = [];
    for (let left = this.limit; left > 0;) {
      const query = { ...this.request.query, limit: Math.min(left, this.pageSize), cursor };
      const page = await this.#ask(query);
      if (cursor !== undefined && page.revision !== this.revision && !this.allowChanges) {
        throw new CompactedError("the cluster no longer keeps the moment that this list reads: " +
          "start again, or set allowChanges");
      }
      this.revision = page.revision;
      this.filtered ||= page.filtered ?? false;
      const folders = [...(page.prefixes ?? []).map(toBinary),
        ...(page.prefixes_base64 ?? []).map((folder) => atob(folder))].sort();
      if (this.request.query?.reverse) folders.reverse();
      this.prefixes.push(...folders.map((folder) => toKey(fromBinary(folder))));
      yield page.items.map(itemOf);
      if (page.next === null) return;
      cursor = page.next;
      left -= page.items.length + folders.length;
    }
  }

  /** Nodes of 0.10.0 allow changes unasked and refuse the parameter, so it follows a refusal. */
  async #ask(query: Query): Promise<WirePage> {
    try {
      return await this.cluster.ask({ ...this.request, query });
    } catch (error) {
      const mayGoOn = this.allowChanges && query.cursor !== undefined && !query.revision;
      if (!(error instanceof CompactedError && mayGoOn)) throw error;
      return this.cluster.ask({ ...this.request, query: { ...query, allow_changes: "true" } });
    }
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Item, void> {
    for await (const page of this.pages()) yield* page;
  }

  async toArray(): Promise<Item[]> {
    const items: Item[] = [];
    for await (const page of this.pages()) items.push(...page);
    return items;
  }
}
