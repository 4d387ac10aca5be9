// Lets NodeDriver of drivers.py call the installed TypeScript client, in lines of JSON.
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createInterface } from "node:readline";

import { Client } from "cairn";
import { tlsFetch } from "cairn/node";

const handles = [{
  connect(urls, { tls, ...options }) {
    if (tls) {
      const files = Object.entries(tls).map(([name, path]) => [name, readFileSync(path)]);
      options.fetch = tlsFetch(Object.fromEntries(files));
    }
    return new Client(urls, options);
  },
  iterate: (iterable) => iterable[Symbol.asyncIterator](),
}];

// What the Python client has as a method, and this one as a signal.
const equivalents = {
  async waitLost() {
    if (!this.signal.aborted) await once(this.signal, "abort");
    return true;
  },
};

const callbacks = [];

function send(message) {
  console.log(JSON.stringify(message));
}

function encode(value) {
  if (value === undefined || value === null) return null;
  if (typeof value === "function") return { $method: true };
  if (typeof value === "bigint") return { $bigint: String(value) };
  if (typeof value !== "object") return value;
  if (value instanceof Uint8Array) return { $bytes: Buffer.from(value).toString("base64") };
  if (value instanceof Map) return { $map: encode([...value]) };
  if (Array.isArray(value)) return value.map(encode);
  if (!["Object", "Item", "Holder"].includes(value.constructor.name)) {
    return { $handle: handles.push(value) - 1 };
  }
  return Object.fromEntries(Object.entries(value).map(([name, each]) => [name, encode(each)]));
}

function decode(value) {
  if (value === null) return undefined;
  if (typeof value !== "object") return value;
  if (Array.isArray(value)) return value.map(decode);
  if ("$handle" in value) return handles[value.$handle];
  if ("$bytes" in value) return Buffer.from(value.$bytes, "base64");
  if ("$bigint" in value) return BigInt(value.$bigint);
  if ("$function" in value) {
    return (argument) => new Promise((resolve, reject) => {
      const id = callbacks.push({ resolve, reject }) - 1;
      send({ id, function: value.$function, argument: encode(argument) });
    });
  }
  return Object.fromEntries(Object.entries(value).map(([name, each]) => [name, decode(each)]));
}

async function answer({ id, target, name, arguments: given }) {
  try {
    const member = handles[target][name] ?? equivalents[name];
    const result = given ? await member.apply(handles[target], decode(given)) : member;
    send({ id, result: encode(result) });
  } catch (error) {
    const { name, message, code, committed, raised } = error;
    send({ id, error: { name, message, raised, problem: { ...error.problem, code, committed } } });
  }
}

for await (const line of createInterface({ input: process.stdin })) {
  const message = JSON.parse(line);
  if (!("returns" in message)) answer(message);
  else if (message.raised) callbacks[message.returns].reject({ raised: message.returns });
  else callbacks[message.returns].resolve(decode(message.result));
}
