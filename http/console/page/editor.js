// The dialogs that change one key. Each write holds only if the key is as the user last saw it.
/** @import { Write } from "./store.js" */
/** @import { Bytes, Item } from "./types.js" */
import { ApiError } from "./api.js";
import { fromText, parseKey, showKey } from "./bytes.js";
import { finality, keyPromise } from "./deletion.js";
import { diffView } from "./diff.js";
import { fieldValue, find, h } from "./dom.js";
import { Lifetime } from "./lifetime.js";
import { commit, get, historyMs } from "./store.js";
import { hexRows, indent, jsonText, lineEndOf, plainText } from "./value.js";
import { Dialog, choice, notice } from "./widgets.js";

/** @param {string} text @returns {Bytes} */
function parseHex(text) {
  const digits = text.replace(/\s+/g, "");
  if (digits.length % 2 !== 0 || /[^\da-f]/i.test(digits)) {
    throw new Error("write each byte as two hexadecimal digits");
  }
  return digits.replace(/../g, pair => String.fromCharCode(parseInt(pair, 16)));
}

/** Makes the writes of a dialog, and knows them again if their answers were lost. */
class Writer {
  /** @type {Omit<Write, "guard">[]} */
  #unconfirmed = [];

  /** Returns undefined once it is written, or else what somebody else has made of the key.
   * @param {Omit<Write, "guard">} write @param {Item | null} base @param {Dialog} dialog
   * @returns {Promise<Item | null | undefined>} */
  async write(write, base, dialog) {
    dialog.beforeWrite();
    try {
      if (await commit([{ ...write, guard: base?.revision ?? 0 }])) return undefined;
    } catch (error) {
      if (!(error instanceof ApiError) || error.mayHaveWritten) this.#unconfirmed.push(write);
      throw error;
    }
    const present = await get(write.key, dialog.signal);
    const own = this.#unconfirmed.splice(0)
      .findLast(({ key, value }) => key === write.key && value === (present?.value ?? null));
    if (!own) return present;
    const isDone = own.value !== base?.value && JSON.stringify(own) === JSON.stringify(write);
    return isDone ? undefined : this.write(write, present, dialog);
  }
}

class Editor {
  #writer = new Writer();
  /** What the key was before somebody else changed it. @type {Item | null | undefined} */
  #overtaken;
  #warnedOfJson = false;

  /** @param {Bytes} key For a new key, its beginning. @param {Item | null} base
   * @param {(key: Bytes) => void} done */
  constructor(key, base, done) {
    this.key = key;
    this.base = base;
    this.done = done;
    this.isNew = base === null;
    this.original = base?.value ?? "";
    this.draft = this.original;
    /** @type {Lifetime} */
    this.lifetime = new Lifetime(base, null, () => { this.dialog.draw(); });
    /** @type {"Text" | "Hex"} */
    this.form = plainText(this.draft) === null ? "Hex" : "Text";
    /** @type {Dialog} */
    this.dialog = new Dialog(this.isNew ? "New key" : "Edit value", () => this.#describe(),
      () => this.#isEdited());
  }

  #isEdited() {
    if (this.isNew && fieldValue(this.dialog.element, "key") !== showKey(this.key)) return true;
    try {
      return this.lifetime.isEdited() || this.#typed() !== this.original;
    } catch {
      return true; // Only an edit makes the digits unreadable.
    }
  }

  #typed() {
    const text = fieldValue(this.dialog.element, "value");
    return this.form === "Hex" ? parseHex(text)
      : fromText(text.replaceAll("\n", lineEndOf(this.draft)));
  }

  /** @param {"Text" | "Hex"} form */
  #switchTo(form) {
    const value = this.#typed();
    if (form === "Text" && plainText(value) === null) {
      throw new Error("a text field would change these bytes, so edit them in hexadecimal");
    }
    [this.draft, this.form] = [value, form];
  }

  #indent() {
    const json = jsonText(this.#typed());
    if (json === null) throw new Error("this is no JSON object or array of at most 64 KiB");
    /** @type {HTMLTextAreaElement} */ (find(this.dialog.element, "textarea")).value =
      indent(json).join("");
  }

  async #save() {
    const value = this.#typed();
    const key = this.isNew ? parseKey(fieldValue(this.dialog.element, "key")) : this.key;
    const breaksJson = this.base && jsonText(this.base.value) !== null && jsonText(value) === null;
    if (breaksJson && !this.#warnedOfJson) {
      this.#warnedOfJson = true;
      throw new Error("the value was JSON, and this may not be. Save again if you mean that");
    }
    const end = await this.lifetime.ofPut(this.dialog.signal);
    const theirs = await this.#writer.write({ key, value, ...end }, this.base, this.dialog);
    if (theirs === undefined) {
      this.dialog.close("Saved.");
      this.done(key);
    } else if (this.isNew) {
      throw new Error("this key exists already: open it to edit it, or choose another name");
    } else {
      [this.#overtaken, this.base] = [this.base, theirs];
      this.lifetime.update(this.base);
    }
  }

  #describe() {
    const text = this.form === "Hex" ? hexRows(this.draft).join("\n") : plainText(this.draft);
    const overtaken = this.#overtaken !== undefined;
    const content = [
      this.isNew ? h("label", {}, "Key", h("input.mono", {
        name: "key", value: showKey(this.key), required: true, spellcheck: "false",
        autocomplete: "off", autocapitalize: "off", autofocus: true,
        focus: (/** @type {Event} */ event) => {
          const field = /** @type {HTMLInputElement} */ (event.target);
          field.setSelectionRange(field.value.length, field.value.length);
        },
      })) : h("p.mono", {}, showKey(this.key)),
      h("div.card-head", {}, h("label", { for: "value" }, "Value"), h("div.tools", {},
        this.form === "Text" && h("button", {
          type: "button", click: () => this.dialog.run(() => { this.#indent(); }),
        }, "Indent JSON"),
        choice("Edit as", ["Text", "Hex"], this.form, form => {
          void this.dialog.run(() => { this.#switchTo(form); });
        }))),
      h("textarea.mono", { id: "value", name: "value", "data-id": this.form, rows: 10,
        spellcheck: "false", autofocus: !this.isNew }, text),
      this.form === "Text" && lineEndOf(this.draft) !== "\n" &&
        h("p.muted.small", {}, "The lines end with CRLF, and new ones will too."),
      this.lifetime.draw(this.key),
      overtaken && notice("bad", h("strong", {}, "Nothing was saved. "),
        this.base ? "Somebody changed this key" : "This key was deleted or has expired",
        " while you were editing:"),
      overtaken && diffView(this.#overtaken?.value ?? null, this.base?.value ?? null),
    ];
    return { content, verb: overtaken ? "Overwrite their change" : "Save", danger: overtaken,
      action: () => this.#save() };
  }
}

/** @param {Item} item @param {() => void} done */
export function editKey(item, done) {
  new Editor(item.key, item, done).dialog.open();
}

/** @param {Bytes} prefix @param {(key: Bytes) => void} done */
export function createKey(prefix, done) {
  new Editor(prefix, null, done).dialog.open();
}

/**
 * Shows what deleting the key or restoring a value would change, and does it on request.
 * @param {Bytes} key @param {Item | null} seen @param {Item | null} wanted @param {() => void} done
 */
export function confirmChange(key, seen, wanted, done) {
  let present = seen;
  const lifetime = new Lifetime(seen, wanted, () => { dialog.draw(); });
  /** @type {number | undefined} */
  let keptMs;
  const writer = new Writer();
  const action = async () => {
    const end = wanted && await lifetime.ofPut(dialog.signal);
    const write = { key, value: wanted?.value ?? null, ...end };
    const theirs = await writer.write(write, present, dialog);
    if (theirs !== undefined) {
      present = theirs;
      lifetime.update(present);
      throw new Error("nothing was written, because the key has changed. Check the new preview");
    }
    dialog.close(wanted ? "Restored." : "Deleted.");
    done();
  };
  /** @type {Dialog} */
  const dialog = new Dialog(wanted ? `Restore version ${wanted.version}` : "Delete key", () => ({
    content: [
      h("p.mono", {}, showKey(key)),
      diffView(present?.value ?? null, wanted?.value ?? null),
      wanted ? lifetime.draw(key) : finality(keptMs, keyPromise(present)),
    ],
    verb: wanted ? "Restore" : "Delete", danger: !wanted, action,
  }));
  dialog.open();
  if (wanted) return;
  void historyMs(dialog.signal).then(ms => {
    keptMs = ms;
    dialog.draw();
  });
}
