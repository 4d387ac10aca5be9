// The tree of keys. Its open folders and their pages are bounded, and so are its rows.
/** @import { Entry, Listing } from "./folders.js" */
/** @import { Bytes } from "./types.js" */
import { messageOf } from "./api.js";
import { foldersOf, percentEncode, showKey } from "./bytes.js";
import { h } from "./dom.js";
import { listFolder } from "./folders.js";
import { count, short, size } from "./format.js";
import { icon, keyLabel, keysAddress, meter, prose } from "./widgets.js";

/** @typedef {{starts: Bytes[], listing?: Listing, error?: string, asked: number}} Folder */
/** @typedef {{id: string, depth: number, parent: string, content: import("./dom.js").Child[],
 *   folder?: Bytes, act?: () => void}} Row */

const OPEN_MAX = 12;

/** @param {"key" | "prefix"} kind @param {Bytes} name */
const rowId = (kind, name) => `${kind}:${percentEncode(name)}`;

export class Tree {
  /** The open folders; the one that was used last is last. @type {Map<Bytes, Folder>} */
  folders = new Map();
  #selected = "";
  #focused = "";
  #scrolledTo = "";
  /** The row of the folder whose page has just been turned. */
  #turned = "";

  /** @param {AbortSignal} signal @param {() => void} changed */
  constructor(signal, changed) {
    this.signal = signal;
    this.changed = changed;
  }

  /** Marks a row, and opens the folders that lead to it.
   * @param {"key" | "prefix"} kind @param {Bytes} name */
  reveal(kind, name) {
    this.#selected = this.#focused = rowId(kind, name);
    const path = ["", ...foldersOf(name)].slice(0, OPEN_MAX);
    path.forEach((prefix, depth) => { this.#open(prefix, path[depth + 1] ?? name); });
  }

  /** @param {Bytes} prefix @param {Bytes} [wanted] An entry that should be on its page. */
  #open(prefix, wanted = prefix) {
    const folder = this.folders.get(prefix) ?? { starts: [], asked: 0 };
    this.folders.delete(prefix);
    this.folders.set(prefix, folder);
    for (const other of this.folders.keys()) {
      if (this.folders.size > OPEN_MAX && !prefix.startsWith(other)) this.#close(other);
    }
    void this.#turnTo(wanted, prefix, folder);
  }

  /** Prefers the present page and then the first, to a page that begins with the entry.
   * @param {Bytes} wanted @param {Bytes} prefix @param {Folder} folder */
  async #turnTo(wanted, prefix, folder) {
    if (!folder.listing) await this.load(prefix);
    if (wanted === prefix) return;
    if (wanted < (folder.starts.at(-1) ?? prefix)) {
      folder.starts = [];
      await this.load(prefix);
    }
    if (folder.listing?.next === undefined || wanted < folder.listing.next) return;
    folder.starts = [...folder.starts, wanted];
    await this.load(prefix);
  }

  /** @param {Bytes} prefix */
  #close(prefix) {
    for (const other of this.folders.keys()) {
      if (other.startsWith(prefix)) this.folders.delete(other);
    }
  }

  /** Reads an open folder again. @param {Bytes} prefix */
  async load(prefix) {
    const folder = this.folders.get(prefix);
    if (!folder) return;
    const [asked, starts] = [performance.now(), folder.starts];
    const outcome = await listFolder(prefix, starts, this.signal).then(
      listing => ({ listing, error: undefined }),
      (/** @type {unknown} */ error) => ({ error: messageOf(error) }));
    if (starts !== folder.starts || asked < folder.asked) return;
    Object.assign(folder, outcome, { asked });
    this.changed();
  }

  /** @param {Bytes} prefix */
  #toggle(prefix) {
    if (!this.folders.has(prefix)) this.#open(prefix);
    else if (prefix !== "") this.#close(prefix);
    this.changed();
  }

  /** @param {Entry} entry @param {Bytes} prefix @param {number} depth @returns {Row} */
  #entryRow({ name, item, totals }, prefix, depth) {
    const kind = item ? "key" : "prefix";
    const known = totals ?? (item ? undefined : this.folders.get(name)?.listing?.totals);
    const whole = this.folders.get(prefix)?.listing?.totals?.bytes;
    const label = name === "" ? "All keys" : showKey(name.slice(prefix.length)) || "(this prefix)";
    const click = (/** @type {Event} */ event) => {
      event.stopPropagation();
      this.#toggle(name);
    };
    return {
      id: rowId(kind, name), depth, parent: rowId("prefix", prefix),
      folder: item ? undefined : name,
      act: () => {
        if (!item && this.#selected === rowId(kind, name)) this.#toggle(name);
        location.hash = keysAddress(kind, name);
      },
      content: [
        h("span.twist", { click: !item && click }, !item && icon("chevron")),
        icon(item ? "item" : "folder"),
        h("span.label", { class: name && "mono", title: label }, keyLabel(label)),
        item && (item.lease ?? item.expires) && h("span.amount", {}, item.lease ? "lease" : "ttl"),
        known && h("span.amount", { title: count(known.keys, "key") }, short(known.keys),
          h("span.unseen", {}, " keys, ")),
        known && h("span.amount.bytes", {}, size(known.bytes)),
        known && meter(known.bytes / (whole ?? Infinity)),
      ],
    };
  }

  /** @param {Bytes} prefix @param {number} depth @returns {Generator<Row>} */
  *#rowsBelow(prefix, depth) {
    const folder = this.folders.get(prefix);
    if (!folder) return;
    const { listing, starts, error } = folder;
    const parent = rowId("prefix", prefix);
    /** @param {string} name @param {string} text @param {Bytes[]} [turnTo] @returns {Row} */
    const note = (name, text, turnTo) => ({
      id: `${name}:${parent}`, depth, parent,
      content: [h(turnTo ? "span.turn" : "span.remark", {}, prose(text))],
      act: turnTo && (() => {
        folder.starts = turnTo;
        void this.load(prefix).then(() => { this.#turned = parent; });
      }),
    });
    if (error) yield note("error", error);
    else if (!listing) yield note("loading", "Loading…");
    else if (listing.entries.length === 0) {
      yield note("empty", listing.filtered ? "No keys that you may read" : "No keys");
    }
    if (starts.length > 0) yield note("previous", "Previous keys", starts.slice(0, -1));
    for (const entry of listing?.entries ?? []) {
      yield this.#entryRow(entry, prefix, depth);
      if (!entry.item) yield* this.#rowsBelow(entry.name, depth + 1);
    }
    if (listing?.next !== undefined) yield note("next", "Next keys", [...starts, listing.next]);
  }

  /** @param {KeyboardEvent} event @param {Row[]} rows @param {number} at */
  #onKey(event, rows, at) {
    const row = rows[at];
    if (!row || event.altKey || event.ctrlKey || event.metaKey) return;
    const open = row.folder !== undefined && this.folders.has(row.folder);
    const to = new Map([
      ["ArrowDown", at + 1], ["ArrowUp", at - 1], ["Home", 0], ["End", rows.length - 1],
      ["ArrowRight", open ? at + 1 : at], ["ArrowLeft", rows.findIndex(r => r.id === row.parent)],
    ]).get(event.key);
    const tree = /** @type {Element} */ (event.currentTarget).parentElement;
    if (row.folder && event.key === (open ? "ArrowLeft" : "ArrowRight")) this.#toggle(row.folder);
    else if (event.key === "Enter" || event.key === " ") row.act?.();
    else if (to === undefined) return;
    else /** @type {HTMLElement | undefined} */ (tree?.children[to])?.focus();
    event.preventDefault();
  }

  /** Scrolls to the top of a new page, and once to the selected row as soon as it is there.
   * @param {Element} root */
  scroll(root) {
    const turned = root.querySelector(`.tree > [data-id="${this.#turned}"]`);
    this.#turned = "";
    if (turned instanceof HTMLElement && turned.parentElement) {
      turned.focus({ preventScroll: true });
      turned.parentElement.scrollTop = turned.offsetTop;
    }
    const row = root.querySelector(".tree > [aria-selected=true]");
    if (this.#scrolledTo === this.#selected || !row?.parentElement) return;
    this.#scrolledTo = this.#selected;
    const [box, view] = [row.getBoundingClientRect(), row.parentElement.getBoundingClientRect()];
    if (box.top >= view.top && box.bottom <= view.bottom) return;
    row.parentElement.scrollTop += box.top - view.top - view.height / 2;
  }

  draw() {
    const rows = [this.#entryRow({ name: "" }, "", 1), ...this.#rowsBelow("", 2)];
    const stop = rows.some(row => row.id === this.#focused) ? this.#focused : rows[0]?.id;
    return h("div.tree", { role: "tree", "aria-label": "Keys" }, rows.map((row, at) => h("div", {
      role: "treeitem", "data-id": row.id, tabindex: row.id === stop ? 0 : -1,
      style: `--depth:${row.depth - 1}`, "aria-level": row.depth,
      "aria-selected": row.id === this.#selected,
      "aria-expanded": row.folder === undefined ? null : this.folders.has(row.folder),
      click: row.act,
      focus: () => {
        this.#focused = row.id;
        this.changed();
      },
      keydown: (/** @type {KeyboardEvent} */ event) => { this.#onKey(event, rows, at); },
    }, row.content)));
  }
}
