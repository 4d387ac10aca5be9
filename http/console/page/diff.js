// The difference between two values, line by line.
/** @import { Bytes } from "./types.js" */
import { showText, toText } from "./bytes.js";
import { h } from "./dom.js";
import { count } from "./format.js";
import { hexDump, indent, jsonText } from "./value.js";

/** @typedef {{sign: " " | "+" | "-", text: string}} Line */

const CELLS_MAX = 1e6;
const [CONTEXT_LINES, LINES_SHOWN_MAX] = [3, 300];
const [LONG_LINE, PIECE_MIN, PIECE_MAX] = [1000, 40, 400];
/** It begins each further piece of a long line. No line has it. */
const CONTINUED = "\n";

/** Cuts a long line where its text says so, so that an insertion moves only the nearest cuts.
 * @param {string} line */
function piecesOf(line) {
  if (line.length <= LONG_LINE) return [line];
  const pieces = [];
  let [begin, hash] = [0, 0];
  for (let at = 0; at < line.length - PIECE_MIN; at++) {
    hash = (hash << 2) + Math.imul(line.charCodeAt(at), 0x9e3779b1); // of the last 16 characters
    const isDue = at - begin >= (hash >>> 26 === 0 ? PIECE_MIN : PIECE_MAX);
    if (!isDue || /[\udc00-\udfff]/.test(line.charAt(at))) continue;
    pieces.push(line.slice(begin, at));
    begin = at;
  }
  return [...pieces, line.slice(begin)].map((piece, i) => i > 0 ? CONTINUED + piece : piece);
}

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
    return (json ? asJson(value) : toText(value) ?? "").split("\n").flatMap(piecesOf);
  });
}

/** @param {Line["sign"]} sign @param {string[]} texts @returns {Line[]} */
const signed = (sign, texts) => texts.map(text => ({ sign, text }));

/** Compares what lies before and behind a line that both have, from the second half of `a`.
 * @param {string[]} a @param {string[]} b @returns {Line[]} */
function divide(a, b) {
  const places = new Map(b.map((text, j) => [text, j]));
  const i = a.findIndex((text, at) => at >= a.length / 2 && places.has(text));
  const j = places.get(a[i] ?? "");
  if (i < 0 || j === undefined) return [...signed("-", a), ...signed("+", b)];
  return [...compare(a.slice(0, i), b.slice(0, j)), ...compare(a.slice(i), b.slice(j))];
}

/** Keeps a longest common subsequence, unless finding one would take too long.
 * @param {string[]} a @param {string[]} b */
function align(a, b) {
  if (a.length * b.length > CELLS_MAX) return divide(a, b);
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

/** @param {string[]} a @param {string[]} b @returns {Line[]} */
function compare(a, b) {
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

/** @param {Line} line */
function lineView({ sign, text }) {
  const tag = { "+": "ins", "-": "del", " ": "span" }[sign];
  return h(tag, {}, `${sign} `, text.startsWith(CONTINUED) && h("em", {}, "… "),
    showText(text.replace(CONTINUED, "")));
}

/** @param {Line[]} lines @param {string} kind */
function gapView(lines, kind) {
  const whole = lines.filter(({ text }) => !text.startsWith(CONTINUED)).length;
  return h("span.gap", {}, whole === lines.length ? count(whole, `${kind} line`) : `${kind} text`);
}

/** @param {Bytes | null} before @param {Bytes | null} after */
function build(before, after) {
  const [a = [], b = []] = linesOf([before, after]);
  const lines = compare(a, b);
  const rows = [];
  let [at, skipped] = [0, 0];
  for (; at < lines.length && rows.length < LINES_SHOWN_MAX; at++) {
    const near = lines.slice(Math.max(0, at - CONTEXT_LINES), at + CONTEXT_LINES + 1);
    const line = lines[at];
    if (!line || near.every(({ sign }) => sign === " ")) {
      skipped++;
      continue;
    }
    if (skipped > 0) rows.push(gapView(lines.slice(at - skipped, at), "equal"));
    rows.push(lineView(line));
    skipped = 0;
  }
  if (skipped > 0) rows.push(gapView(lines.slice(at - skipped, at), "equal"));
  if (at < lines.length) rows.push(gapView(lines.slice(at), "more"));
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
