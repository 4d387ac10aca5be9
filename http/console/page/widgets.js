// The small parts that several pages use.
/** @import { Children } from "./dom.js" */
/** @import { Bytes } from "./types.js" */
import { messageOf } from "./api.js";
import { percentEncode, showKey } from "./bytes.js";
import { find, h, render } from "./dom.js";
import { pause } from "./pace.js";

const KEY_END_CHARACTERS = 14;

/** @typedef {"good" | "info" | "warn" | "bad"} Tone */

const DOUBLE_CLICK_MS = 400;

const CIRCLE = "M10 2.5a7.5 7.5 0 1 0 0 15a7.5 7.5 0 1 0 0-15";
const ICONS = {
  good: `${CIRCLE}M6.8 10.2l2.2 2.2l4.2-4.6`,
  info: `${CIRCLE}M10 9.3v4.2M10 6.6v.1`,
  warn: "M10 3l7.6 13.5H2.4zM10 8.2v3.6M10 14.1v.1",
  bad: `${CIRCLE}M7.4 7.4l5.2 5.2M12.6 7.4l-5.2 5.2`,
  ring: `${CIRCLE}M10 6.5a3.5 3.5 0 1 0 0 7a3.5 3.5 0 1 0 0-7M10 3v3M4 13.5l3-2M13 11.5l3 2`,
  key: "M13 3a4 4 0 1 0 0 8a4 4 0 1 0 0-8M10.1 9.9L3 17M5 15l2 2M7.5 12.5l1.7 1.7",
  lock: "M4.5 9h11v8h-11zM7 9V6a3 3 0 0 1 6 0v3",
  slow: `${CIRCLE}M10 5.8V10l2.8 1.8`,
  folder: "M2.5 4.5h5l2 2h8v9.5h-15z",
  item: "M5 2.5h6.5L15 6v11.5H5zM8 10h4M8 13h4",
  chevron: "M8 5.5l4.5 4.5L8 14.5",
  search: "M9 3.5a5.5 5.5 0 1 0 0 11a5.5 5.5 0 1 0 0-11M13 13l4 4",
  theme: `${CIRCLE}M10 2.5v15M10 6.5l4.5-2.3M10 10.5l6.6-3.4M10 14.5l7.3-3.7`,
  plus: "M10 4.5v11M4.5 10h11",
  undo: "M7 4L3.5 7.5L7 11M3.5 7.5H12a4.25 4.25 0 0 1 0 8.5H8",
};

/** @param {keyof typeof ICONS} name */
export const icon = name =>
  h("svg.icon", { viewBox: "0 0 20 20", "aria-hidden": true }, h("path", { d: ICONS[name] }));

/** Shows as code what a message has between backticks. @param {string} text */
export const prose = text =>
  text.split(/`([^`]+)`/).map((part, i) => i % 2 === 0 ? part : h("code", {}, part));

/** @param {Tone} tone @param {Children[]} content */
export const notice = (tone, ...content) =>
  h(`div.notice.${tone}`, { role: tone === "bad" ? "alert" : null },
    icon(tone), h("div", {}, ...content.map(one => typeof one === "string" ? prose(one) : one)));

/** @param {Tone | "plain"} tone @param {string} text */
export const badge = (tone, text) => h(`span.badge.${tone}`, {}, text);

/** @param {string} title @param {Children[]} advice */
export const empty = (title, ...advice) =>
  h("div.empty", {}, h("strong", {}, title), h("p", {}, ...advice));

/** @param {string} title @param {Children} tools @param {Children[]} content */
export const card = (title, tools, ...content) =>
  h("section.card", {}, h("div.card-head", {}, h("h2", {}, title), tools), ...content);

/** @param {number} share from 0 to 1 */
export const meter = share => h("span.meter", { "aria-hidden": true },
  h("span", { style: `width:${(100 * Math.min(1, share || 0)).toFixed(1)}%` }));

/** @param {string} label @param {string[]} heads @param {Node[]} rows */
export const table = (label, heads, rows) =>
  h("div.scroll", { role: "group", "aria-label": label, tabindex: 0 }, h("table", {},
    h("thead", {}, h("tr", {}, heads.map(head => h("th", { scope: "col" }, head)))),
    h("tbody", {}, rows)));

/** @param {[string, Children][]} pairs */
export const facts = pairs => h("dl.facts", {}, pairs.map(([name, value]) =>
  h("div", {}, h("dt", {}, name), h("dd", {}, value))));

/**
 * @template {string} T
 * @param {string} label @param {T[]} options @param {T | undefined} chosen
 * @param {(option: T) => void} choose
 */
export const choice = (label, options, chosen, choose) =>
  h("div.choice", { role: "group", "aria-label": label }, options.map(option => h("button", {
    type: "button", "aria-pressed": option === chosen, click: () => { choose(option); },
  }, option)));

/** A button without an action keeps the focus, which a disabled one would lose.
 * @param {string} noun @param {(() => void) | false} back @param {(() => void) | false} on */
export const pager = (noun, back, on) => (back || on) && h("div.tools", {},
  Object.entries({ Previous: back, Next: on }).map(([word, click]) => h("button", {
    type: "button", click, "aria-disabled": !click, "aria-label": `${word} ${noun}`,
  }, word)));

/** @param {"key" | "prefix"} kind @param {Bytes} name */
export const keysAddress = (kind, name) =>
  `#/keys?${kind}=${percentEncode(name).replaceAll("%2f", "/")}`;

/** @param {Bytes} key */
export const keyLink = key =>
  h("a.mono", { href: keysAddress("key", key) }, keyLabel(showKey(key)));

/** Shows a key on one line. If it does not fit, the middle gives way, since similar keys mostly
 * differ at the end. @param {string} text */
export function keyLabel(text) {
  const characters = Array.from(text);
  if (characters.length <= KEY_END_CHARACTERS) return text;
  const end = characters.splice(-KEY_END_CHARACTERS).join("");
  // The two halves would be read and copied as two words, so they are drawn by the style sheet.
  return h("span.shortened", { title: text }, h("span.unseen", {}, text),
    h("span.halves", { "aria-hidden": true, "data-start": characters.join(""), "data-end": end }));
}

let toastTimer = 0;

/** Says something briefly, also to a screen reader. @param {string} text */
export function toast(text) {
  const element = find(document, ".toast");
  render(element, prose(text));
  clearTimeout(toastTimer);
  toastTimer = setTimeout(() => { element.textContent = ""; }, 4000);
}

/** A modal form. It shows what its action throws, and stays open then. */
export class Dialog {
  /** Those that have been opened and not yet closed. @type {Set<Dialog>} */
  static all = new Set();
  element = /** @type {HTMLDialogElement} */ (h("dialog", { "aria-labelledby": "dialog-title" }));
  #controller = new AbortController();
  signal = this.#controller.signal;
  #error = "";
  #busy = false;
  #suspended = false;
  /** Whether the action that runs has begun to write, and whether it is to stop. */
  #writing = false;
  #cancelled = false;

  /**
   * @param {string} title
   * @param {() => {content: Children[], verb?: string, action?: () => Promise<unknown>,
   *   danger?: boolean}} describe It is asked at each draw(). Without an action it only informs.
   * @param {() => boolean} isEdited Whether closing would lose what the user has entered.
   */
  constructor(title, describe, isEdited = () => false) {
    this.title = title;
    this.describe = describe;
    this.isEdited = isEdited;
    const { element, signal } = this;
    element.addEventListener("cancel", event => {
      if (!event.cancelable) return;
      event.preventDefault();
      this.dismiss();
    }, { signal });
    // A browser lets a page refuse Escape only once in a row, and then closes the dialog itself.
    element.addEventListener("close", () => {
      if (this.#suspended || element.open) return;
      element.showModal();
      this.dismiss();
    }, { signal });
    addEventListener("beforeunload", event => {
      if (this.#writing || this.isEdited()) event.preventDefault();
    }, { signal });
  }

  open() {
    Dialog.all.add(this);
    [this.#suspended, this.#error] = [false, ""];
    this.draw();
    document.body.append(this.element);
    this.element.showModal();
  }

  /** @param {string} [outcome] */
  close(outcome) {
    Dialog.all.delete(this);
    this.#controller.abort();
    this.element.close();
    this.element.remove();
    if (outcome) toast(this.#cancelled ? `It was too late to cancel. ${outcome}` : outcome);
  }

  /** An action calls this before each write. It throws if the user has cancelled. */
  beforeWrite() {
    if (this.#cancelled || this.signal.aborted) throw new Error("cancelled");
    this.#writing = true;
    this.draw();
  }

  /** Closes it, unless the user wants to keep an edit. A write that was sent cannot be called back,
   * so the dialog then stays until it can say what was done. */
  dismiss() {
    if (this.#writing) {
      this.#cancelled = true;
      this.draw();
    } else if (!this.isEdited() || confirm("Discard your unsaved edit?")) this.close();
  }

  /** Hides it with its edit until open() is called again. Without an edit it closes. */
  suspend() {
    this.#suspended = true;
    this.element.close();
    this.element.remove();
    if (!this.isEdited()) this.close();
  }

  /** Runs one action at a time. @param {() => unknown} action */
  async run(action) {
    if (this.#busy) return;
    this.#busy = true;
    this.#error = "";
    this.draw();
    const { verb } = this.describe();
    try {
      await action();
    } catch (error) {
      this.#error = messageOf(error);
      if (this.#writing && this.signal.aborted) toast(this.#error);
    }
    this.#writing = this.#cancelled = false;
    // The second half of a double click must not confirm what has only just appeared.
    if (this.#error || verb !== this.describe().verb) {
      this.draw();
      await pause(DOUBLE_CLICK_MS, this.signal);
    }
    this.#busy = false;
    this.draw();
  }

  draw() {
    const { content, verb, action, danger } = this.describe();
    /** @param {Event} event */
    const submit = event => {
      event.preventDefault();
      if (action) void this.run(action);
    };
    /** @param {KeyboardEvent} event */
    const keydown = event => {
      if (event.key !== "Enter") return;
      if (event.repeat && !(event.target instanceof HTMLTextAreaElement)) event.preventDefault();
      else if (!event.repeat && (event.ctrlKey || event.metaKey)) submit(event);
    };
    render(this.element, h("form", { submit, keydown },
      h("h2", { id: "dialog-title" }, this.title),
      h("div.stack", {}, ...content),
      this.#error && notice("bad", this.#error),
      this.#cancelled && notice("warn", "Waiting for the answer to a write that is already sent."),
      h("div.tools", {},
        h("button", { type: "button", click: () => { this.dismiss(); } },
          action ? "Cancel" : "Close"),
        action &&
          h(danger ? "button.danger" : "button.primary", { "aria-disabled": this.#busy }, verb))));
  }
}
