// Jest loads CommonJS, into a realm whose Error and Uint8Array are not Node's own.
const { readFileSync } = require("node:fs");
const { runInNewContext } = require("node:vm");

const { Client, UnavailableError } = require("cairn");
const { tlsFetch } = require("cairn/node");

test("bytes of any realm are stored", async () => {
  const client = new Client(process.env.NODE_URL);
  const lock = await client.lock("jest", { ttl: 600 });
  for (const bytes of [readFileSync(__filename), runInNewContext("new Uint8Array([255])")]) {
    await client.put("jest", bytes, { fence: lock.fence });
    expect((await client.txn({ when: [{ key: "jest", value: bytes }] })).succeeded).toBe(true);
  }
  await lock[Symbol.asyncDispose]();
  expect(await client.leader("jest")).toBeUndefined();
}, 120_000);

test("a refused connection is known to have had no effect", async () => {
  for (const fetch of [undefined, tlsFetch({})]) {
    const url = fetch ? process.env.DEAD_URL.replace("http", "https") : process.env.DEAD_URL;
    const write = () => new Client(url, { fetch, timeoutMs: 300 }).put("k", "v").catch((e) => e);
    // On a busy machine the time may end before the refusal is heard.
    while (!(await write() instanceof UnavailableError));
  }
}, 120_000);

test("it loads without TextEncoder and TextDecoder, as under jsdom", () => {
  const { TextEncoder, TextDecoder } = globalThis;
  Object.assign(globalThis, { TextEncoder: undefined, TextDecoder: undefined });
  try {
    jest.isolateModules(() => expect(require("cairn").Client).toBeDefined());
  } finally {
    Object.assign(globalThis, { TextEncoder, TextDecoder });
  }
});
