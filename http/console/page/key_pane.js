// One key: its value, and its earlier versions.
/** @import { Bytes, Item } from "./types.js" */
/** @import { Form } from "./value.js" */
import { codeOf, messageOf } from "./api.js";
import { showKey } from "./bytes.js";
import { diffView } from "./diff.js";
import { h } from "./dom.js";
import { confirmChange, editKey } from "./editor.js";
import { clock, number, size, timeOf } from "./format.js";
import { may, mayEdit } from "./session.js";
import { get, historyMs, rangeOfKey } from "./store.js";
import { undoChanges } from "./undo.js";
import { download, formsOf, valueView } from "./value.js";
import { badge, card, choice, empty, facts, icon, notice } from "./widgets.js";

const VERSIONS_OF_A_STEP = 8;
const VERSIONS_MAX = 64;

export class KeyPane {
  /** Null if the key is absent, undefined until that is known. @type {Item | null | undefined} */
  #item;
  /** The newest is first. They stay when the key is deleted. @type {Item[]} */
  #versions = [];
  #versionsWanted = VERSIONS_OF_A_STEP;
  /** Why no older version is shown: "created", "compacted", a failure, or "" if there are more. */
  #end = "";
  /** @type {number | undefined} */
  #chosen;
  /** @type {Form | undefined} */
  #form;
  #error = "";
  #loads = 0;
  #historyIsOff = false;

  /** @param {Bytes} key @param {AbortSignal} signal
   * @param {() => void} changed @param {() => void} written */
  constructor(key, signal, changed, written) {
    this.key = key;
    this.signal = signal;
    this.changed = changed;
    this.written = written;
  }

  async load() {
    const load = ++this.#loads;
    try {
      const item = await get(this.key, this.signal);
      const keptMs = item ? undefined : await historyMs(this.signal);
      if (load !== this.#loads) return;
      [this.#item, this.#historyIsOff, this.#error] = [item, keptMs === 0, ""];
      this.changed();
      const { versions, end } = await this.#walkBack(item ?? this.#versions[0]);
      if (load === this.#loads) [this.#versions, this.#end] = [versions, end];
    } catch (error) {
      if (load !== this.#loads) return;
      this.#error = messageOf(error);
      if (codeOf(error) === "forbidden") [this.#item, this.#versions] = [undefined, []];
    }
    this.changed();
  }

  /** No event tells that a failed read would work now, or that the right to read has gone. */
  needsLoad() {
    return may("read", this.key) ? this.#error !== "" : this.#item !== undefined;
  }

  /** The version before one is what the key was one revision earlier.
   * @param {Item | undefined} newest */
  async #walkBack(newest) {
    const before = new Map(this.#versions.map((one, i) => [one.revision, this.#versions[i + 1]]));
    /** @type {Item[]} */
    const versions = [];
    try {
      for (let item = newest ?? null; item;) {
        versions.push(item);
        if (item.version === "1") break;
        // One more than is listed is read, for the difference of the last.
        if (versions.length > this.#versionsWanted) return { versions, end: "" };
        item = before.get(item.revision) ?? await get(this.key, this.signal, item.revision - 1);
      }
      return { versions, end: "created" };
    } catch (error) {
      return { versions, end: codeOf(error) === "compacted" ? "compacted" : messageOf(error) };
    }
  }

  tools() {
    const item = this.#item;
    if (item === undefined || !mayEdit(this.key)) return item ? badge("plain", "Read only") : null;
    const undo = () => { undoChanges(showKey(this.key), rangeOfKey(this.key), this.written); };
    if (!item) return !this.#historyIsOff && h("button", { click: undo }, icon("undo"), "Undo…");
    return [
      h("button", { click: () => { confirmChange(this.key, item, null, this.written); } },
        "Delete…"),
      h("button.primary", { click: () => { editKey(item, this.written); } }, "Edit…"),
    ];
  }

  /** @param {Item} item */
  #valueCard(item) {
    const forms = formsOf(item.value);
    const form = forms.find(one => one === this.#form) ?? forms[0] ?? "Hex";
    const tools = h("div.tools", {},
      choice("Show as", forms, form, chosen => {
        this.#form = chosen;
        this.changed();
      }),
      h("button", { click: () => { download(item.key, item.value); } }, "Download"));
    /** @type {[string, string][]} */
    const lifetime = item.lease ? [["Lease", item.lease]]
      : item.expires ? [["Expires", clock(item.expires)]] : [];
    return card("Value", tools, valueView(item.value, form), facts([
      ["Size", size(item.value.length)], ["Version", number(item.version)],
      ["Changed", clock(timeOf(item.revision))], ["Created", clock(timeOf(item.created))],
      ["Revision", String(item.revision)], ...lifetime,
    ]));
  }

  #versionsFooter() {
    if (this.#end === "created") return null;
    if (this.#end === "compacted") {
      return h("p.muted.small", {}, "Earlier versions are not kept. ",
        h("code", {}, "kvctl history 1h"), " keeps those of an hour from then on.");
    }
    if (this.#end) return notice("bad", this.#end);
    if (this.#versionsWanted >= VERSIONS_MAX) {
      return h("p.muted.small", {}, `The console lists the last ${VERSIONS_MAX} versions.`);
    }
    const click = () => {
      this.#versionsWanted += VERSIONS_OF_A_STEP;
      void this.load();
    };
    return h("div", {}, h("button", { click }, "Earlier versions"));
  }

  #versionsCard() {
    const listed = this.#versions.slice(0, this.#versionsWanted);
    const at = Math.max(0, listed.findIndex(({ revision }) => revision === this.#chosen));
    const [chosen, before] = [this.#versions[at], this.#versions[at + 1]];
    if (!chosen) return null;
    const restore = () => { confirmChange(this.key, this.#item ?? null, chosen, this.written); };
    const comparable = before !== undefined || chosen.version === "1";
    return card("Versions", null, h("div.versions", {},
      h("ol", {}, listed.map(one => h("li", { "data-id": one.revision }, h("button", {
        "aria-pressed": one === chosen,
        click: () => {
          this.#chosen = one.revision;
          this.changed();
        },
      }, h("strong", {}, `v${one.version}`), " ", h("time", {}, clock(timeOf(one.revision))), " ",
      h("span.amount", {}, size(one.value.length)))))),
      h("div.stack", {},
        h("div.card-head", {},
          h("h3", {}, before ? `From v${before.version} to v${chosen.version}`
            : `Version ${chosen.version}`),
          chosen.revision !== this.#item?.revision && mayEdit(this.key) &&
            h("button", { click: restore }, icon("undo"), "Restore this version…")),
        comparable ? diffView(before?.value ?? null, chosen.value)
          : h("p.muted", {}, "There is no earlier version to compare it with."))),
    this.#versionsFooter());
  }

  #absence() {
    const final = this.#historyIsOff && "History is off, so a delete is final. ";
    if (this.#versions.length === 0) {
      return empty("There is no such key",
        final || "If it was deleted while history was on, Undo may bring it back.");
    }
    return empty("This key was deleted", final, final
      ? "Only this page still has the versions below, until you leave it."
      : "You can restore one of its versions below.");
  }

  content() {
    return [
      this.#error && notice("bad", this.#error),
      this.#item && this.#valueCard(this.#item),
      this.#item === null && h("div.card", {}, this.#absence()),
      this.#versionsCard(),
    ];
  }
}
