// What the TypeScript client of 63f4cf4a adds to that of 7eaad2bf. It has no new names, but its
// calls take more kinds of arguments. This file must go on compiling as it is.
import type * as cairn from "cairn";

export async function released(client: cairn.Client, lease: cairn.Lease, lock: cairn.Lock) {
  await client.add("count", 1n, { lease });
  await client.put("key", "value", { fence: lock });
  await client.txn({
    when: [
      { prefix: "p/", count: { lt: 5n } },
      { key: "key", value: { ge: 1n }, version: { eq: 1n } },
      { key: "key", modRevision: { gt: 0n }, createRevision: { ne: 0n } },
    ],
  });
}
