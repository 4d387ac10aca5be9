// Locks, leases, elections, watches and mirrors when they are reused, shared, aborted, and left
// over at exit. The argument is the URL of a node.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";

import { Client, ClosedError } from "cairn";

const url = process.argv[2];
const client = new Client(url);
const ttl = 600; // What has this ttl ends within the test only if it is given back.
const openers = [
  (from, signal) => from.lock("it", { ttl, signal }),
  (from, signal) => from.campaign("it", "me", { ttl, signal }),
  (from, signal) => from.lease(ttl, { signal }),
  (from, signal) => from.watch("it/", { signal }),
  (from, signal) => from.mirror("it/", { signal }),
];
const warnings = [];
process.emitWarning = (message) => warnings.push(message);

async function held() {
  const { leases } = await (await fetch(url + "/v1/leases")).json();
  return leases.length + Number(await client.leader("it") !== undefined);
}
const before = await held();

// `await using` reads the method as its block begins. A block that shares the object with another
// is warned, and one that comes after another does not begin.
for (const open of openers) {
  const it = await open(client);
  {
    await using first = it;
    await using _ = first;
  }
  await assert.rejects(async () => {
    await using _ = it;
    assert.fail("the block began");
  }, ClosedError);
  assert.equal(await held(), before);
}
assert.match(warnings.splice(0).join(), /acquires nothing/);

// Readers that share a watch get each event once. A loop after a loop is warned.
const watch = await client.watch("it/");
const steps = [watch.next(), watch.next()];
await client.txn({ then: ["a", "b", "c"].map((name) => ({ put: "it/" + name, value: "" })) });
assert.deepEqual((await Promise.all(steps)).map(({ value }) => value.key), ["it/a", "it/b"]);
for (let loops = 0; loops < 2; loops++) for await (const _ of watch) break;
assert.match(warnings.splice(0).join(), /open another/);

// Whoever closes second, the lock or its client, waits for the release too.
for (const second of ["lock", "owner"]) {
  let released = false;
  const owner = new Client(url, {
    async fetch(target, options) {
      const response = await fetch(target, options);
      released ||= options.method === "DELETE";
      return response;
    },
  });
  const lock = await owner.lock("it", { ttl });
  const first = lock.close().catch(() => undefined);
  await { lock, owner }[second].close();
  assert.ok(released);
  await first;
}

// An abort, or the end of the client, before the request, before its answer or before its body
// leaves nothing behind, and the call fails.
for (const open of openers) {
  for (const ends of ["signal", "client"]) {
    for (const moment of ["token", "request", "answer", "body"]) {
      const controller = new AbortController();
      let closing;
      const reach = (now) => {
        if (now !== moment) return;
        if (ends === "signal") controller.abort(new ClosedError("enough"));
        else closing ??= owner.close();
      };
      const owner = new Client(url, {
        token: async () => void reach("token"),
        async fetch(target, options) {
          reach("request");
          const response = await fetch(target, options);
          if (target.includes("/v1/watch")) return reach(moment), response;
          const text = await response.text();
          reach("answer");
          options.signal.throwIfAborted();
          reach("body");
          return new Response(text, response);
        },
      });
      await assert.rejects(open(owner, controller.signal), ClosedError, `${open} ${moment}`);
      await (closing ?? owner.close());
      assert.equal(await held(), before, `${open}, ${ends}, ${moment}`);
    }
  }
}

// An aborted observer ends with the signal's reason.
const controller = new AbortController();
const leaders = client.observe("it", { signal: controller.signal });
await leaders.next();
const change = leaders.next();
controller.abort(new Error("enough"));
await assert.rejects(change, /enough/);

// A child process shares nothing. What it leaves over at its exit is left to its ttl.
const lease = await client.lease(ttl);
const printed = execFileSync(process.execPath, ["--input-type=module", "--eval", `
  import { Client } from "cairn";
  const client = new Client("${url}");
  await Promise.all([client.watch(""), client.mirror(""), client.lock("it", { ttl: ${ttl} })]);
  await client.put("it/child", "", { lease: "${lease.id}" });
  console.log("done");
  process.exit();`], { cwd: new URL(".", import.meta.url), encoding: "utf8" });
assert.deepEqual([printed, lease.held, await held()], ["done\n", true, before + 2]);
await client.close();
assert.deepEqual(warnings, []);
