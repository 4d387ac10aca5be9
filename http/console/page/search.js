// Finds keys in a folder. The store finds a prefix at once; anything else takes a scan, which goes
// in steps.
/** @import { KeyChange } from "./live.js" */
/** @import { Bytes } from "./types.js" */
import { messageOf } from "./api.js";
import { foldCase, parseKey, prefixEnd, showKey } from "./bytes.js";
import { h } from "./dom.js";
import { count, number } from "./format.js";
import { Latest, ended, pause } from "./pace.js";
import { listReadable } from "./store.js";
import { icon, keysAddress, notice } from "./widgets.js";

const RESULTS_MAX = 100;
const [PAGES_OF_A_STEP, STEP_MS] = [10, 2000];
const [PAGE_KEYS, PAGE_VALUES] = [1000, 100];
const TYPING_MS = 250;

export class Search {
  text = "";
  /** The folder that the page shows, and the one that is searched. */
  #open = "";
  #folder = "";
  #inValues = false;
  /** @type {Set<Bytes>} */
  #found = new Set();
  /** The keys that changed during this run, so its pages may be too old. @type {Set<Bytes>} */
  #overtaken = new Set();
  /** Where the scan goes on, or undefined at its end. @type {Bytes | undefined} */
  #next;
  #scanned = 0;
  #busy = false;
  #error = "";

  /** @param {AbortSignal} signal @param {() => void} changed */
  constructor(signal, changed) {
    this.runs = new Latest(signal);
    this.changed = changed;
  }

  /** Opening one of the results leaves the search where it is, though the key may lie deeper.
   * @param {Bytes} folder @param {boolean} forKey */
  moveTo(folder, forKey) {
    this.#open = folder;
    if (this.text && forKey && folder.startsWith(this.#folder)) return;
    const moves = folder !== this.#folder;
    this.#folder = folder;
    if (moves) this.restart();
  }

  /** The results follow the changes of this folder. */
  get folder() {
    return this.#folder;
  }

  restart() {
    if (this.text) void this.#run(true);
  }

  /** @param {KeyChange} change @param {Bytes} value */
  follow({ key, kind }, value) {
    if (!this.text || !key.startsWith(this.#folder)) return;
    if (this.#busy) this.#overtaken.add(key);
    if (kind !== "put" || !this.#matcher()(key, value)) this.#found.delete(key);
    else if (this.#found.size < RESULTS_MAX) this.#found.add(key);
    else if (!this.#found.has(key)) this.#next ??= key;
  }

  /** @returns {(key: Bytes, value: Bytes) => boolean} */
  #matcher() {
    const [typed, beginning] = [parseKey(this.text), this.#beginning()];
    const wanted = foldCase(typed);
    // All keys have the folder's name, so a match has to reach beyond that.
    const from = foldCase(this.#folder).length - wanted.length + 1;
    /** @param {Bytes} bytes @param {number} at */
    const has = (bytes, at) => bytes.includes(typed, at) || foldCase(bytes).includes(wanted, at);
    return (key, value) =>
      key.startsWith(beginning) || has(key, from) || (this.#inValues && has(value, 0));
  }

  /** Returns the prefix that the text stands for, which may name the folder too. */
  #beginning() {
    const typed = parseKey(this.text);
    return typed.startsWith(this.#folder) ? typed : this.#folder + typed;
  }

  /** @param {boolean} anew */
  async #run(anew) {
    const signal = this.runs.next();
    if (anew) [this.#next, this.#scanned] = [this.#folder, 0];
    if (anew || this.#found.size >= RESULTS_MAX) this.#found = new Set();
    [this.#busy, this.#error, this.#overtaken] = [true, "", new Set()];
    this.changed();
    if (anew) await pause(TYPING_MS, signal);
    if (signal.aborted || this.text === "") return;
    try {
      if (anew) {
        const query = { prefix: this.#beginning(), keys_only: true, limit: RESULTS_MAX / 2 };
        const { items } = await listReadable(query, signal);
        for (const { key } of items) if (!this.#overtaken.has(key)) this.#found.add(key);
      }
      await this.#scan(signal);
    } catch (error) {
      if (ended(signal)) return;
      this.#error = messageOf(error);
    }
    this.#busy = false;
    this.changed();
  }

  /** @param {AbortSignal} signal */
  async #scan(signal) {
    const matches = this.#matcher();
    /** @type {string | null} */
    let cursor = null;
    const deadline = performance.now() + STEP_MS;
    for (let pages = 0; pages < PAGES_OF_A_STEP && this.#next !== undefined; pages++) {
      this.changed();
      const page = await listReadable({
        start: this.#next || undefined, end: prefixEnd(this.#folder), keys_only: !this.#inValues,
        limit: this.#inValues ? PAGE_VALUES : PAGE_KEYS, cursor,
      }, signal);
      // A page can be empty and still not be the last.
      cursor = page.items.length === 0 ? page.next : null;
      for (const { key, value } of page.items) {
        if (this.#found.size >= RESULTS_MAX) return;
        if (!this.#overtaken.has(key) && matches(key, value)) this.#found.add(key);
        this.#scanned++;
        this.#next = `${key}\0`;
      }
      if (page.next === null) this.#next = undefined;
      if (page.items.length > 0 && performance.now() > deadline) return;
    }
  }

  field() {
    const input = (/** @type {Event} */ event) => {
      this.text = /** @type {HTMLInputElement} */ (event.target).value;
      if (this.text === "") this.#folder = this.#open;
      void this.#run(true);
    };
    const placeholder = this.#folder ? `Search in ${showKey(this.#folder)}` : "Search keys";
    return h("div.search", { role: "search" }, icon("search"),
      h("input", { type: "search", "aria-label": "Search keys", placeholder, input,
        spellcheck: "false", autocapitalize: "off", "aria-keyshortcuts": "/" }),
      !this.text && h("kbd", { "aria-hidden": true }, "/"));
  }

  /** @param {Bytes | undefined} selected @param {boolean} polling */
  results(selected, polling) {
    const change = () => {
      this.#inValues = !this.#inValues;
      void this.#run(true);
    };
    const extent = this.#next === undefined ? "all" : "the first";
    return h("div.results", { "data-id": "results" },
      this.#folder && h("p.muted.small", {}, "In ", h("span.mono", {}, showKey(this.#folder)), " ",
        h("a", { href: keysAddress("prefix", "") }, "Search all keys")),
      h("label.check", {}, h("input", { type: "checkbox", checked: this.#inValues, change }),
        "Search values too"),
      this.#error && notice("bad", this.#error),
      polling && h("p.muted.small", {}, "These results do not follow changes."),
      h("ul", {}, [...this.#found].map(key => h("li", {},
        h("a.mono", { href: keysAddress("key", key), "aria-current": key === selected },
          showKey(key))))),
      h("p.muted.small", { role: "status" }, this.#busy ? "Searching…"
        : `${number(this.#found.size)} found. Searched ${extent} ${count(this.#scanned, "key")}.`),
      this.#next !== undefined && h("button", {
        click: !this.#busy && (() => this.#run(false)), "aria-disabled": this.#busy,
      }, "Search further"));
  }
}
