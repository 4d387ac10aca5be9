// Makes keys what they were at an earlier moment, by the rules of `kvctl undo`.
/** @import { Query } from "./api.js" */
/** @import { KeyChange } from "./live.js" */
/** @import { Write } from "./store.js" */
/** @import { Bytes, Item } from "./types.js" */
/** @import { Tone } from "./widgets.js" */
import { codeOf, messageOf } from "./api.js";
import { preview, showKey } from "./bytes.js";
import { diffView } from "./diff.js";
import { fieldValue, h } from "./dom.js";
import { clock, count, number, parseClock, timeOf } from "./format.js";
import { changesAfter } from "./live.js";
import { commit, historyMs, list, ttlsUnknownUntil } from "./store.js";
import { Dialog, badge, keyLabel, notice, pager, table } from "./widgets.js";

/** @typedef {{key: Bytes, now?: Item, past?: Item, action: string}} Difference */

const [KEYS_MAX, BYTES_MAX, CHANGES_MAX] = [10000, 32 << 20, 2000];
const [STEP_KEYS_MAX, STEP_BYTES_MAX] = [512, 1 << 20];
const PAGE_ROWS = 50;
const UNIT_WORDS = /(?:sec(?:ond)?|min(?:ute)?|h(?:ou)?r|day)s?/g;
const [DROPS_TTL, MAY_DROP_TTL] = [" (drops ttl)", " (may drop ttl)"];
/** @type {Map<string, Tone>} */
const TONES = new Map([["delete", "bad"], ["restore", "good"], ["revert", "info"]]);
const TOO_MUCH = "this is too much for the console: choose a longer prefix, or use kvctl undo";

/** @param {string} typed @returns {Query} */
function momentOf(typed) {
  if (/^\d+$/.test(typed)) return { revision: typed };
  const shown = parseClock(typed);
  if (shown) return { at: new Date(shown).toISOString() };
  if (/^\d{4}-[\w:.+-]+$/.test(typed)) return { at: typed };
  const ago = typed.toLowerCase().replace(/^-|\s+ago$/g, "")
    .replace(UNIT_WORDS, word => word.charAt(0));
  if (/^(?:\d[\d.]*\s*(?:ms|[smhd])\s*)+$/.test(ago)) return { at: `-${ago.replace(/\s/g, "")}` };
  throw new Error("name a time ago such as 1h30m, a time such as 2026-12-20 10:00:00, " +
    "or a revision");
}

/** Says whether the console's Undo can bring back a folder of this size.
 * @param {{keys: number, bytes: number}} usage */
export const fitsUndo = ({ keys, bytes }) => keys <= CHANGES_MAX && bytes <= BYTES_MAX;

/** @param {Query} range @param {Query} moment @param {AbortSignal} signal */
async function readAll(range, moment, signal) {
  /** @type {Map<Bytes, Item>} */
  const items = new Map();
  let bytes = 0;
  let page = await list({ ...range, ...moment, limit: 1000 }, signal);
  // "Ten minutes ago" moves on, so later pages name the revision of the first.
  const revision = moment.at ? page.revision : moment.revision;
  for (;;) {
    if (page.filtered) throw new Error("your rights hide some of these keys: narrow the prefix");
    for (const item of page.items) {
      items.set(item.key, item);
      bytes += item.value.length;
    }
    if (items.size > KEYS_MAX || bytes > BYTES_MAX) throw new Error(TOO_MUCH);
    if (page.next === null) return { items, revision: Number(revision) };
    page = await list({ ...range, revision, limit: 1000, cursor: page.next }, signal);
  }
}

/** A key that was to expire must not come back for ever, so those are left alone.
 * @param {Item | undefined} now @param {Item | undefined} past
 * @param {number} unknownUntil Items up to this revision do not show their ttl. */
function actionFor(now, past, unknownUntil) {
  const skipped = now?.lease ?? past?.lease ? "skip (leased)"
    : (past ?? now)?.expires ? "skip (ttl)" : null;
  if (now && now.value === past?.value && (skipped !== null || !now.expires)) return null;
  if (skipped !== null || !past) return skipped ?? "delete";
  const warning = now?.expires ? DROPS_TTL : past.revision <= unknownUntil ? MAY_DROP_TTL : "";
  return (now ? "revert" : "restore") + warning;
}

/** The keys may be on a later page of the preview. @param {Difference[]} differences */
function ttlWarning(differences) {
  const [sure = 0, unsure = 0] = [DROPS_TTL, MAY_DROP_TTL].map(warning =>
    differences.filter(({ action }) => action.endsWith(warning)).length);
  return sure + unsure > 0 && notice("warn",
    sure > 0 && `This drops the ttl of ${count(sure, "key")}. `,
    unsure > 0 && `The cluster cannot tell whether ${count(unsure, "key")} had a ttl. `,
    "What Undo writes does not expire.");
}

/** @param {KeyChange[]} changes Those of keys that are now as they were. */
const passingChanges = changes => changes.length > 0 && [
  h("p", {}, "These keys changed in between, but are as they were then, so Undo leaves them " +
    "alone. To get one of these values back, go back to its revision."),
  table("Changes in between", ["Time", "Event", "Key", "Value", "Revision"], changes.map(one =>
    h("tr", {}, h("td.muted", {}, clock(timeOf(one.revision))), h("td", {}, one.kind),
      h("td.cut.mono", {}, keyLabel(showKey(one.key))), h("td.cut.mono", {}, one.preview),
      h("td.mono", {}, one.revision)))),
];

/** @param {Query} range @param {string} typed @param {AbortSignal} signal */
async function plan(range, typed, signal) {
  const moment = momentOf(typed);
  const past = await readAll(range, moment, signal).catch(async (/** @type {unknown} */ error) => {
    if (codeOf(error) !== "compacted") throw error;
    const cause = await historyMs(signal) === 0 ? "history is off, so changes are final"
      : "the history does not go back so far: choose a later time";
    throw new Error(`${cause}. \`kvctl history\` shows and sets how much is kept`);
  });
  const changes = await changesAfter(range, past.revision, signal);
  const present = await readAll(range, {}, signal);
  const unknownUntil = await ttlsUnknownUntil(signal);
  /** @type {Difference[]} */
  const differences = [...new Set([...past.items.keys(), ...present.items.keys()])].sort()
    .flatMap(key => {
      const sides = { now: present.items.get(key), past: past.items.get(key) };
      const action = actionFor(sides.now, sides.past, unknownUntil);
      return action === null ? [] : { key, ...sides, action };
    });
  /** @param {Difference} one */
  const grows = ({ now, past }) => Number((past?.value.length ?? -1) > (now?.value.length ?? -1));
  // What makes room goes first, so that a quota which holds the result is never in the way.
  const writes = differences.filter(({ action }) => !action.startsWith("skip"))
    .sort((a, b) => grows(a) - grows(b))
    .map(({ key, now, past }) => ({ key, value: past?.value ?? null, guard: now?.revision ?? 0 }));
  if (writes.length > CHANGES_MAX) throw new Error(TOO_MUCH);
  const differing = new Set(differences.map(({ key }) => key));
  const passing = changes.filter(({ key }) => !differing.has(key)).slice(-PAGE_ROWS);
  return { differences, writes, passing, revision: past.revision };
}

/** Writes them in as few transactions as the cluster takes.
 * @param {Write[]} writes @param {Dialog} dialog */
async function apply(writes, dialog) {
  let [done, keysMax] = [0, STEP_KEYS_MAX];
  while (done < writes.length) {
    let bytes = 0;
    const step = writes.slice(done, done + keysMax).filter(({ key, value }, i) =>
      (bytes += 2 * key.length + (value?.length ?? 0)) <= STEP_BYTES_MAX || i === 0);
    try {
      dialog.beforeWrite();
      if (!await commit(step)) throw new Error("a key has changed since the preview");
      done += step.length;
    } catch (error) {
      if (step.length === 1 || codeOf(error) !== "too_large") {
        throw new Error(`${messageOf(error)} Written so far: ${number(done)} of ` +
          `${number(writes.length)}. Preview again to see what is left`, { cause: error });
      }
      keysMax = 1;
    }
  }
}

class Undo {
  /** @type {Awaited<ReturnType<typeof plan>> | undefined} */
  #plan;
  /** @type {Difference | undefined} */
  #opened;
  #firstRow = 0;

  /** @param {string} subject @param {Query} range @param {() => void} done */
  constructor(subject, range, done) {
    this.subject = subject;
    this.range = range;
    this.done = done;
    /** @type {Dialog} */
    this.dialog = new Dialog("Undo changes", () => this.#describe());
  }

  async #preview() {
    const typed = () => fieldValue(this.dialog.element, "to").trim();
    const asked = typed();
    const made = await plan(this.range, asked, this.dialog.signal);
    if (typed() !== asked) return;
    [this.#plan, this.#opened, this.#firstRow] = [made, made.differences[0], 0];
  }

  /** @param {Write[]} writes */
  async #write(writes) {
    try {
      await apply(writes, this.dialog);
      this.dialog.close(`Undid ${count(writes.length, "change")}.`);
    } finally {
      this.#plan = undefined;
      this.done();
    }
  }

  /** @param {Difference[]} differences */
  #table(differences) {
    /** @param {number} first */
    const turnTo = first => first >= 0 && first < differences.length && (() => {
      this.#firstRow = first;
      this.dialog.draw();
    });
    const rows = differences.slice(this.#firstRow, this.#firstRow + PAGE_ROWS).map(one => {
      const click = () => {
        this.#opened = one;
        this.dialog.draw();
      };
      const tone = TONES.get(one.action) ?? (one.action.startsWith("skip") ? "plain" : "warn");
      return h("tr", { class: one === this.#opened && "chosen" },
        h("td", {}, badge(tone, one.action)),
        h("td.cut", {}, h("button.link.mono", {
          type: "button", click, "aria-pressed": one === this.#opened,
        }, keyLabel(showKey(one.key)))),
        [one.now, one.past].map(item =>
          item ? h("td.cut.mono", {}, preview(item.value)) : h("td.muted", {}, "absent")));
    });
    return [
      table("Changes", ["Action", "Key", "Now", "Then"], rows),
      pager("changes", turnTo(this.#firstRow - PAGE_ROWS), turnTo(this.#firstRow + PAGE_ROWS)),
      diffView(this.#opened?.now?.value ?? null, this.#opened?.past?.value ?? null),
    ];
  }

  #describe() {
    const made = this.#plan;
    const input = () => {
      this.#plan = undefined;
      this.dialog.draw();
    };
    const content = [
      h("p.mono", {}, this.subject),
      h("label", {}, "Go back to",
        h("input.mono", { name: "to", value: "10m", required: true, autocomplete: "off", input })),
      !made && h("p.muted.small", {}, "A time ago such as 90s or 2h, a time such as 10:00:00 or " +
        "2026-12-20T10:00:00Z, or a revision. You see a preview before anything is written."),
      made && notice("info", made.differences.length === 0
        ? "Undo would write nothing, because the keys and values are the same as at "
        : `${count(made.writes.length, "key")} will go back to how things were at `,
      clock(timeOf(made.revision)), ".", made.writes.length > 1 &&
        " If that takes several transactions, readers can see the states between them."),
      made && ttlWarning(made.differences),
      made && made.differences.length > 0 && this.#table(made.differences),
      made && passingChanges(made.passing),
    ];
    if (!made?.writes.length) return { content, verb: "Preview", action: () => this.#preview() };
    return { content, verb: `Undo ${count(made.writes.length, "change")}`, danger: true,
      action: () => this.#write(made.writes) };
  }
}

/** @param {string} subject @param {Query} range @param {() => void} done */
export function undoChanges(subject, range, done) {
  new Undo(subject, range, done).dialog.open();
}
