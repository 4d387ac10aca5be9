// Deletes a folder, and says whether a delete can be undone.
/** @import { Bytes, Item } from "./types.js" */
import { messageOf, request } from "./api.js";
import { showKey } from "./bytes.js";
import { h } from "./dom.js";
import { count, exactDuration, number } from "./format.js";
import { historyMs, usageOf } from "./store.js";
import { fitsUndo } from "./undo.js";
import { Dialog, meter, notice } from "./widgets.js";

const STEP_KEYS = 1000;

/** @typedef {(time: string) => Element} Promised What Undo can do while history has the keys. */

/** @param {Item | null} item @returns {Promised} */
export const keyPromise = item => time => item?.lease ?? item?.expires
  ? notice("warn", "Undo does not bring back a key with a ttl or a lease.")
  : notice("info", `Undo can bring it back for up to ${time}.`);

/** @param {{keys: number, bytes: number}} usage @returns {Promised} */
const folderPromise = usage => time => notice(fitsUndo(usage) ? "info" : "warn",
  fitsUndo(usage) ? "Undo can bring these keys back" : "Only `kvctl undo` can bring so much back,",
  ` for up to ${time}, except keys with a ttl or a lease.`);

/** @param {number | undefined} keptMs How long history keeps a deleted key, if that is known.
 * @param {Promised} promise */
export const finality = (keptMs, promise) => keptMs ? promise(exactDuration(keptMs))
  : notice("warn", keptMs === 0 ? "History is off, so" : "Unless history is on,",
    " the delete is final.");

/** @param {Bytes} prefix It is not empty. @param {() => void} done */
export function deleteFolder(prefix, done) {
  /** What the user is asked about.
   * @type {{keys: number, bytes: number, keptMs?: number} | undefined} */
  let asked;
  /** It is undefined until the delete begins. @type {number | undefined} */
  let deleted;
  const look = async () => {
    const [{ keys, bytes }, keptMs] =
      await Promise.all([usageOf(prefix, 0, dialog.signal), historyMs(dialog.signal)]);
    asked = { keys, bytes, keptMs };
  };
  const remove = async () => {
    deleted = 0;
    try {
      for (let cursor = /** @type {string | null | undefined} */ (undefined); cursor !== null;) {
        dialog.beforeWrite();
        const query = { prefix, limit: STEP_KEYS, cursor };
        const step = /** @type {{deleted: number, next: string | null}} */ (
          await request("v1/kv", { method: "DELETE", query }));
        [deleted, cursor] = [deleted + step.deleted, step.next];
      }
      dialog.close(`Deleted ${count(deleted, "key")}.`);
    } catch (error) {
      throw new Error(`${messageOf(error)} Deleted so far: ${number(deleted)} of ` +
        `${number(asked?.keys ?? 0)}. Count again to see what is left`, { cause: error });
    } finally {
      asked = deleted = undefined;
      done();
    }
  };
  /** @type {Dialog} */
  const dialog = new Dialog("Delete folder", () => {
    const subject = h("p.mono", {}, `${showKey(prefix)}…`);
    if (!asked) return { content: [subject], verb: "Count the keys", action: look };
    if (asked.keys === 0) return { content: [subject, h("p", {}, "This folder has no keys.")] };
    const content = [subject, h("p", { role: "status" }, deleted === undefined
      ? `This deletes ${count(asked.keys, "key")}, and any that are added meanwhile.`
      : `Deleted ${number(deleted)} of ${number(asked.keys)}…`),
    deleted !== undefined && meter(deleted / asked.keys),
    finality(asked.keptMs, folderPromise(asked))];
    return { content, verb: `Delete ${count(asked.keys, "key")}`, danger: true, action: remove };
  });
  dialog.open();
  void dialog.run(look);
}
