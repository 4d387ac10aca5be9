// The difference between two values, line by line.
/** @import { Bytes } from "./types.js" */
import { showText, toText } from "./bytes.js";
import { h } from "./dom.js";
import { count } from "./format.js";
import { hexDump, indent, jsonText } from "./value.js";

/** @typedef {{sign: " " | "+" | "-", text: string}} Line */

const CELLS_MAX = 1e6;
const [CONTEXT_LINES, CONTEXT_COLUMNS] = [3, 40];
const [LINES_SHOWN_MAX, COLUMNS_SHOWN_MAX] = [300, 1000];

/** Returns the lines of both in the most readable form in which they differ.
 * @param {(Bytes | null)[]} values Null stands for an absent key. */
function linesOf(values) {
  const present = values.filter(value => value !== null);
  /** @param {Bytes} value */
  const asJson = value => indent(jsonText(value) ?? "").join("");
  const json = present.every(value => jsonText(value) !== null) &&
    new Set(present.map(asJson)).size === new Set(present).size;
  const text = present.every(value => toText(value) !== null);
  return values.map(value => {
    if (value === null) return [];
    if (!text) return hexDump(value);
    return (json ? asJson(value) : toText(value) ?? "").split("\n");
  });
}

/** @param {Line["sign"]} sign @param {string[]} texts @returns {Line[]} */
const signed = (sign, texts) => texts.map(text => ({ sign, text }));

/** Keeps a longest common subsequence, unless finding one would take too long.
 * @param {string[]} a @param {string[]} b */
function align(a, b) {
  if (a.length * b.length > CELLS_MAX) return [...signed("-", a), ...signed("+", b)];
  const common = new Uint16Array((a.length + 1) * (b.length + 1));
  /** @param {number} i @param {number} j */
  const at = (i, j) => common[i * (b.length + 1) + j] ?? 0;
  for (let i = a.length - 1; i >= 0; i--) {
    for (let j = b.length - 1; j >= 0; j--) {
      common[i * (b.length + 1) + j] =
        a[i] === b[j] ? at(i + 1, j + 1) + 1 : Math.max(at(i + 1, j), at(i, j + 1));
    }
  }
  /** @type {Line[]} */
  const lines = [];
  for (let i = 0, j = 0; i < a.length || j < b.length;) {
    const sign = a[i] === b[j] ? " "
      : j === b.length || (i < a.length && at(i + 1, j) >= at(i, j + 1)) ? "-" : "+";
    lines.push({ sign, text: (sign === "+" ? b[j] : a[i]) ?? "" });
    if (sign !== "+") i++;
    if (sign !== "-") j++;
  }
  return lines;
}

/** @param {Bytes | null} before @param {Bytes | null} after */
function compare(before, after) {
  const [a = [], b = []] = linesOf([before, after]);
  const shorter = Math.min(a.length, b.length);
  let [head, tail] = [0, 0];
  while (head < shorter && a[head] === b[head]) head++;
  while (head + tail < shorter && a.at(-1 - tail) === b.at(-1 - tail)) tail++;
  return [
    ...signed(" ", a.slice(0, head)),
    ...align(a.slice(head, a.length - tail), b.slice(head, b.length - tail)),
    ...signed(" ", a.slice(a.length - tail)),
  ];
}

/** A changed line that begins like one of the other side is shown from where the two part.
 * @param {Line} line @param {Line[]} lines */
function firstColumn({ sign, text }, lines) {
  if (sign === " " || text.length < COLUMNS_SHOWN_MAX) return 0;
  let equal = 0;
  for (const other of lines) {
    if (other.sign === sign || other.sign === " ") continue;
    let at = 0;
    while (at < text.length && text[at] === other.text[at]) at++;
    equal = Math.max(equal, at);
  }
  return equal > COLUMNS_SHOWN_MAX - CONTEXT_COLUMNS ? equal - CONTEXT_COLUMNS : 0;
}

/** @param {Line} line @param {number} first */
function lineView({ sign, text }, first) {
  const more = text.length - first - COLUMNS_SHOWN_MAX;
  const tag = { "+": "ins", "-": "del", " ": "span" }[sign];
  return h(tag, {}, `${sign} `, first > 0 && h("em", {}, `${count(first, "equal character")} … `),
    showText(text.slice(first, first + COLUMNS_SHOWN_MAX)),
    more > 0 && h("em", {}, ` … ${count(more, "more character")}`));
}

/** @param {Bytes | null} before @param {Bytes | null} after */
function build(before, after) {
  const lines = compare(before, after);
  const rows = [];
  let [at, skipped] = [0, 0];
  for (; at < lines.length && rows.length < LINES_SHOWN_MAX; at++) {
    const near = lines.slice(Math.max(0, at - CONTEXT_LINES), at + CONTEXT_LINES + 1);
    const line = lines[at];
    if (!line || near.every(({ sign }) => sign === " ")) {
      skipped++;
      continue;
    }
    if (skipped > 0) rows.push(h("span.gap", {}, count(skipped, "equal line")));
    rows.push(lineView(line, firstColumn(line, lines)));
    skipped = 0;
  }
  if (skipped > 0) rows.push(h("span.gap", {}, count(skipped, "equal line")));
  if (at < lines.length) rows.push(h("span.gap", {}, count(lines.length - at, "more line")));
  return h("div.diff", { role: "group", "aria-label": "Difference", tabindex: 0 }, rows);
}

/** A page is drawn far more often than its difference changes.
 * @type {{before: Bytes | null, after: Bytes | null, view: Element} | undefined} */
let last;

/** @param {Bytes | null} before @param {Bytes | null} after Null stands for an absent key. */
export function diffView(before, after) {
  if (before === after) return h("p.muted", {}, "The value is the same.");
  if (last?.before !== before || last.after !== after) {
    last = { before, after, view: build(before, after) };
  }
  return last.view.cloneNode(true);
}
