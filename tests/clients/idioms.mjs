// What only the TypeScript client has. The argument is the URL of a node.
import assert from "node:assert/strict";

import { Client, ClosedError } from "cairn";

const url = process.argv[2];
const client = new Client(url);

// Wrong settings are refused, and no message repeats a secret.
const refused = (error) => error instanceof TypeError && !error.message.includes("hush");
for (const endpoints of [[], "127.0.0.1:1", "http://a:hush@127.0.0.1", [url, "https://127.0.0.1"]]) {
  assert.throws(() => new Client(endpoints), refused);
}
await assert.rejects(new Client(url, { token: async () => "hush\nx: y" }).get("k"), refused);

// Input that could not be sent as it is, is refused.
await assert.rejects(client.delete(".."), TypeError);
await assert.rejects(client.put("k", "😀".slice(0, 1)), TypeError);
await assert.rejects(client.add("k", 2 ** 60), RangeError);
await assert.rejects(client.txn({ if: [], then: [{ delete: "k" }] }), TypeError);

// An add and a put can keep the ttl of its key.
for (const ttl of [600, 9000, undefined]) await client.add("window", 1, { ttl, keepTtl: true });
await client.add("window", 1);
await client.put("window", "5", { keepTtl: true });
await client.transact(async (t) => t.put("window", "6", { keepTtl: true }));
const { ttl: left } = await client.get("window");
assert.ok(left > 500 && left <= 600, String(left));

// Many calls share a client.
const sums = await Promise.all(Array.from({ length: 300 }, () => client.add("calls")));
assert.equal(new Set(sums).size, 300);

// A signal ends a wait and a watch with its reason.
const lock = await client.lock("held", { ttl: 600 });
const controller = new AbortController();
const { signal } = controller;
const waits = [client.lock("held", { signal }), (await client.watch("w/", { signal })).next()];
controller.abort(new Error("enough"));
await Promise.all(waits.map((wait) => assert.rejects(wait, /enough/)));
await lock.close();
assert.ok(lock.signal.reason instanceof ClosedError);

// Leaving a loop closes its watch, so that this process can end without closing the client.
const watch = await client.watch("w/");
await client.put("w/k", "[1]");
for await (const event of watch) {
  assert.deepEqual(event.item.json(), [1]);
  break;
}
assert.ok(watch.signal.aborted);

// Reads that a function starts together still see one moment.
const seen = [];
let reads = 0;
const disturbed = new Client(url, {
  async fetch(target, options) {
    const response = await fetch(target, options);
    if (++reads === 1) await client.txn({ then: [{ add: "a", by: 1 }, { add: "b", by: 1 }] });
    return response;
  },
});
await disturbed.transact(async (t) => seen.push(await Promise.all([t.number("a"), t.number("b")])));
assert.deepEqual(seen, [[1, 1]]);
