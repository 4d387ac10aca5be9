// Options and values that plain JavaScript can pass. The argument is the URL of a node.
import assert from "node:assert/strict";

import { Client } from "cairn";

const url = process.argv[2];
const client = new Client(url);
let warnings = [];
process.emitWarning = (message) => warnings.push(message);

// Each way to write with a lifetime refuses what would make the key permanent.
const writes = [
  (options) => client.put("o/k", "1", options),
  (options) => client.add("o/k", 1, options),
  (options) => client.txn({ then: [{ put: "o/k", value: "1", ...options }] }),
  (options) => client.transact((t) => t.put("o/k", "1", options)),
];
const [lease, lock] = [client.lease(600), client.lock("o", { ttl: 600 })];
for (const write of writes) {
  await assert.rejects(write({ ttl: NaN }), /ttl is NaN/);
  await assert.rejects(write({ ttl: 0 }), /ttl/);
  await assert.rejects(write({ ttl: -Infinity }), /ttl/);
  await assert.rejects(write({ ttl: () => 60 }), /function/);
  await assert.rejects(write({ lease }), /await it/);
  await assert.rejects(write({ lease: await lock }), /must be a lease/);
  for (const name of ["tll", "ttlMs", "ttl_seconds", "leaseId", "laese"]) {
    await assert.rejects(write({ [name]: 60 }), /ttl|lease/);
  }
}
assert.throws(() => lease.id, /await it/);
assert.throws(() => lock.fence, /await it/);
await assert.rejects(client.put("o/k", "1", 60), /must be an object/);
await assert.rejects(client.txn(Promise.resolve({})), /await it/);
await assert.rejects(client.lease(NaN), RangeError);
await assert.rejects(client.lock("other", { ttl: "10s" }), RangeError);
await assert.rejects((await client.mirror("o/")).waitFor(undefined), RangeError);
for (const value of [NaN, Infinity, { ge: NaN, le: 9 }, { ge: Infinity, le: 9 }]) {
  await assert.rejects(client.txn({ when: [{ key: "o/k", exists: false, value }] }), RangeError);
}

// A misspelt option throws, and the message has the right name.
for (const [meant, call] of Object.entries({
  ifRevision: () => client.put("o/k", "1", { if_revision: 0 }),
  idempotencyKey: () => client.delete("o/k", { idempotenceKey: "a" }),
  fence: () => client.deletePrefix("o/", { fense: {} }),
  maxAge: () => client.get("o/k", { max_age: 1 }),
  keysOnly: () => client.list("o/", { keyOnly: true }),
  consistency: () => client.count("o/", { Consistency: "lease" }),
  attempts: () => client.transact(() => 0, { attempt: 1 }),
  initial: () => client.watch("o/", { inital: true }),
  wait: () => client.lock("o", { waitMs: 0 }),
  ttl: () => client.campaign("o", "me", { TTL: 5 }),
  signal: () => client.observe("o", { singal: undefined }).next(),
  timeoutMs: () => new Client(url, { timeout: 5 }),
})) {
  await assert.rejects(async () => call(), new RegExp(`TypeError.*did you mean "${meant}"`));
}

// Other mistakes are told what to pass.
for (const [advice, call] of [
  [/did you mean "wait"/, () => client.lock("free", { timeoutMs: 5 })],
  [/did you mean "wait"/, () => client.campaign("free", "me", { maxWait: 5 })],
  [/did you mean "signal"/, async () => (await client.mirror("o/")).waitFor(0, { timeout: 5 })],
  [/URLs of the nodes first/, () => new Client({ endpoints: [url] })],
  [/URLs of the nodes first/, () => new Client([undefined])],
  [/then must be an array/, () => client.txn({ then: { put: "o/k", value: "1" } })],
  [/when must be an object/, () => client.txn({ when: ["o/k"] })],
  [/ifRevision is undefined/, () => client.put("o/k", "1", { ifRevision: undefined })],
  [/ifRevision is null/, () => client.put("o/k", "1", { ifRevision: null })],
  [/limit is null/, () => client.list("o/", { limit: null })],
  [/ttl is null/, () => client.lock("free", { ttl: null })],
]) {
  await assert.rejects(async () => call(), { name: "TypeError", message: advice });
}
assert.deepEqual([await client.get("o/k"), warnings], [undefined, []]);

// No call that writes ignores a bound, a limit, a condition or a dry run.
await client.put("o/kept", "1");
for (const write of [
  (options) => client.put("o/kept", "2", options),
  (options) => client.add("o/kept", 1, options),
  (options) => client.delete("o/kept", options),
  (options) => client.deletePrefix("o/", options),
  (options) => client.txn({ then: [{ delete: "o/kept" }] }, options),
  (options) => client.transact((t) => t.delete("o/kept"), options),
  (options) => client.transact((t) => t.put("o/kept", "2", options)),
  (options) => client.transact((t) => t.delete("o/kept", options)),
  (options) => client.lease(600, options),
  (options) => client.lock("free", options),
]) {
  for (const [name, value] of Object.entries({
    start: "o/l", end: "o/a", range_end: "o/a", startAfter: "o/l", lt: "o/a", delimiter: "/",
    limit: 0, maxKeys: 1, filter: () => false, exclude: ["o/kept"], olderThan: 60, revision: 1,
    ifAbsent: true, prevExist: false, expectedVersion: 7, when: [], NX: true, overwrite: false,
    recursive: false, dryRun: true, "dry-run": 1,
  })) {
    await assert.rejects(write({ [name]: value }), new RegExp(`TypeError.*no option "${name}"`));
  }
}
await assert.rejects(client.add("o/kept", 1, { ifRevision: 1 }), TypeError);
assert.equal((await client.get("o/kept")).text, "1");
const harmless = { dryRun: false, recursive: true, maxAge: 1, maxRetries: 1, startTime: 1 };
assert.equal(await client.deletePrefix("o/kept", { ...harmless, end: undefined }), 1);
assert.equal(warnings.splice(0).length, Object.keys(harmless).length);

// Null means none, where there can be none.
for (const write of writes) {
  await client.put("o/k", "1", { ttl: 600 });
  await write({ ttl: null, lease: null });
  // A put without a lifetime makes its key permanent, and an add leaves the ttl alone.
  assert.equal((await client.get("o/k")).ttl === undefined, write !== writes[1]);
}
const plain = new Client(url, { token: null, timeoutMs: null });
const none = { idempotencyKey: null, fence: null, signal: null };
assert.deepEqual([await plain.add("o/n", 1, none), await plain.add("o/n", 1, none)], [1n, 2n]);

// What only looks like a mistake keeps its meaning, and is told once.
for (const [told, call] of Object.entries({
  "ignores \"traceId\"": () => client.put("o/k", "1", { traceId: 7 }),
  "get() ignores \"ttl\"": () => client.get("o/k", { ttl: 60 }),
  "ignores \"max_age\"": () => client.get("o/k", { maxAge: undefined, max_age: 1 }),
  "infinite ttl": () => client.add("o/k", 1, { ttl: Infinity }),
})) {
  await call();
  await call();
  assert.deepEqual(warnings.map((message) => message.includes(told)), [true], told);
  warnings = [];
}
await client.put("o/k", "1", { ttl: "600", fence: (await lock).fence });
assert.ok((await client.txn({ when: [{ key: "o/k", version: { ge: 1n } }] })).succeeded);
assert.deepEqual(warnings, []);
await assert.rejects(
  client.txn({ when: [{ key: "o/k", exists: true, version: undefined }] }), /in version/);
await assert.rejects(client.txn({ when: undefined, then: [{ delete: "o/k" }] }), /when/);
await client.close();
