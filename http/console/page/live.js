// Follows the changes of a prefix. It reads the stream itself, because an EventSource cannot show
// a token.
/** @import { Query } from "./api.js" */
/** @import { Bytes, JsonItem } from "./types.js" */
import { ApiError, codeOf, messageOf, send } from "./api.js";
import { fromJson, preview } from "./bytes.js";
import { pause, whenVisible } from "./pace.js";

/** @typedef {{key: Bytes, revision: number, kind: string, preview: string}} KeyChange */
/**
 * @typedef {object} Follower
 * @property {(change: KeyChange, value: Bytes) => void} changed
 * @property {() => void} refresh Changes may have been missed.
 * @property {(reason: string) => void} polling The reason is empty while the watch works.
 */

const [POLL_MS, REPLAY_MS] = [2000, 1000];
// A page cannot show more, and a node should not spend its time on sending it.
const [EVENTS_PER_SECOND_MAX, BYTES_PER_SECOND_MAX] = [2000, 8 << 20];

/** Why the console polls, and for how many rounds before it tries to watch again.
 * @type {Map<string, [string, number]>} */
const FALLBACKS = new Map([
  ["too_busy", ["These keys change too often to show each change.", 15]],
]);

/** @param {Response} response @returns {AsyncGenerator<{name: string, data: string}>} */
async function* eventsOf(response) {
  const reader = response.body?.pipeThrough(new TextDecoderStream()).getReader();
  let rest = "";
  let second = { began: 0, events: 0, bytes: 0 };
  for (let piece = await reader?.read(); piece?.value; piece = await reader?.read()) {
    const blocks = (rest + piece.value).split("\n\n");
    rest = blocks.pop() ?? "";
    const now = performance.now();
    if (now > second.began + 1000) second = { began: now, events: 0, bytes: 0 };
    second.events += blocks.length;
    second.bytes += piece.value.length;
    if (second.events > EVENTS_PER_SECOND_MAX || second.bytes > BYTES_PER_SECOND_MAX) {
      throw new ApiError("too_busy", "too many changes");
    }
    for (const lines of blocks.map(block => block.split("\n"))) {
      /** @param {string} name */
      const field = name => lines.find(line => line.startsWith(name))?.slice(name.length).trim();
      yield { name: field("event:") ?? "", data: field("data:") ?? "" };
    }
  }
}

/** @param {string} name @param {string} data @returns {[KeyChange, Bytes]} */
function changeOf(name, data) {
  /** @type {unknown} */
  const parsed = JSON.parse(data);
  const event = /** @type {JsonItem & {revision: number, reason?: string}} */ (parsed);
  const [key, value] =
    [fromJson(event.key, event.key_base64), fromJson(event.value, event.value_base64)];
  const kind = event.reason ?? name;
  return [{ key, revision: event.revision, kind, preview: preview(value) }, value];
}

/** Returns those changes after a revision that the node still has and sends within a second, since
 * a stream does not say when it has reached the present.
 * @param {Query} range @param {number} revision @param {AbortSignal} parent */
export async function changesAfter(range, revision, parent) {
  const own = new AbortController();
  /** @type {KeyChange[]} */
  const changes = [];
  const signal = AbortSignal.any([parent, own.signal, AbortSignal.timeout(10 * REPLAY_MS)]);
  /** @param {number} after */
  const replay = async after => {
    const response = await send("v1/watch", { query: { ...range, after }, signal });
    setTimeout(() => { own.abort(); }, REPLAY_MS);
    for await (const { name, data } of eventsOf(response)) {
      if (name === "compacted") throw new ApiError(name, "the events are no longer kept");
      if (name === "put" || name === "delete") changes.push(changeOf(name, data)[0]);
    }
  };
  await replay(revision)
    .catch((/** @type {unknown} */ error) => codeOf(error) === "compacted" ? replay(0) : undefined)
    .catch(() => undefined);
  own.abort();
  return changes.filter(change => change.revision > revision);
}

/** It ends when the stream does or the tab is hidden, since a browser has few connections.
 * @param {Bytes} prefix @param {Follower} follower @param {AbortSignal} parent */
async function watch(prefix, follower, parent) {
  const own = new AbortController();
  const signal = AbortSignal.any([parent, own.signal]);
  document.addEventListener("visibilitychange", () => { own.abort(); }, { signal });
  try {
    let begun = false;
    for await (const { name, data } of eventsOf(
      await send("v1/watch", { query: { prefix }, signal }))) {
      if (!begun) {
        begun = true;
        follower.polling("");
        follower.refresh();
      }
      if (name === "put" || name === "delete") follower.changed(...changeOf(name, data));
    }
  } catch (error) {
    if (!signal.aborted) throw error;
  } finally {
    own.abort();
  }
}

/** @param {Bytes} prefix @param {Follower} follower @param {AbortSignal} signal */
export async function follow(prefix, follower, signal) {
  while (await whenVisible(signal)) {
    try {
      await watch(prefix, follower, signal);
      await pause(POLL_MS / 4, signal);
    } catch (error) {
      const [reason, rounds] = FALLBACKS.get(codeOf(error)) ??
        [`The watch failed. ${messageOf(error)}`, codeOf(error) === "forbidden" ? 30 : 1];
      follower.polling(reason);
      for (let round = 0; round < rounds && await whenVisible(signal); round++) {
        await pause(POLL_MS, signal);
        if (!signal.aborted) follower.refresh();
      }
    }
  }
}
