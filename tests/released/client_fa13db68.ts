// What the TypeScript client of fa13db68 adds to that of 63f4cf4a. This file must go on compiling
// as it is.
import type * as cairn from "cairn";

export async function released(client: cairn.Client) {
  await client.add("hits", 1, { keepTtl: true });
  await client.txn({ then: [{ add: "hits", by: 1, keepTtl: true }] });
}
