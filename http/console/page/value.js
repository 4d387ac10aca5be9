// Shows a value as text, as JSON or in hexadecimal.
/** @import { Bytes } from "./types.js" */
import { hexOf, showText, toArray, toText } from "./bytes.js";
import { h } from "./dom.js";
import { size } from "./format.js";

/** @typedef {"JSON" | "Text" | "Hex"} Form */

const [TEXT_SHOWN_MAX, HEX_SHOWN_MAX] = [64 << 10, 16 << 10];
const COLOURED_TOKENS_MAX = 3000;
const INDENT_MAX = 32;
const JSON_TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|[{[]\s*[}\]]|[{}[\],:]|[^\s{}[\],:"]+/g;

/** Returns the text if the value is a JSON object or array that is small enough to show.
 * @param {Bytes} value */
export function jsonText(value) {
  const text = value.length <= TEXT_SHOWN_MAX && /^\s*[{[]/.test(value) ? toText(value) : null;
  try {
    JSON.parse(text ?? "");
    return text;
  } catch {
    return null;
  }
}

/** Returns the tokens with the space between them. It parses no number, so none loses digits.
 * @param {string} json */
export function indent(json) {
  let depth = 0;
  const newLine = () => `\n${"  ".repeat(Math.min(depth, INDENT_MAX))}`;
  return (json.match(JSON_TOKEN) ?? []).map(token => {
    if (token === "{" || token === "[") depth++;
    if (token === "}" || token === "]") {
      depth--;
      return newLine() + token;
    }
    if (token === "{" || token === "[" || token === ",") return token + newLine();
    return token === ":" ? ": " : token;
  });
}

/** Returns CRLF if all lines of the value end with it. @param {Bytes} value */
export const lineEndOf = value => value.includes("\n") && !/(?<!\r)\n/.test(value) ? "\r\n" : "\n";

/** Returns the text if a text field would hand it back unchanged, but for its lineEndOf().
 * @param {Bytes} value */
export function plainText(value) {
  const text = toText(value.replaceAll(lineEndOf(value), "\n"));
  return text !== null && showText(text) === text ? text : null;
}

/** Returns the forms that fit, the best first. @param {Bytes} value @returns {Form[]} */
export function formsOf(value) {
  if (jsonText(value) !== null) return ["JSON", "Text", "Hex"];
  if (toText(value) === null) return ["Hex"];
  return value.includes("\0") ? ["Hex", "Text"] : ["Text", "Hex"];
}

/** @param {Bytes} value */
export const hexRows = value => (value.match(/.{1,16}/gs) ?? [])
  .map(row => row.replace(/./gs, byte => `${hexOf(byte)} `).trimEnd());

/** @param {Bytes} value */
export const hexDump = value => hexRows(value).map((row, i) =>
  `${(16 * i).toString(16).padStart(6, "0")}  ${row.padEnd(47)}  ${
    value.slice(16 * i, 16 * i + 16).replace(/[^ -~]/g, "·")}`);

/** @param {string} json */
function colour(json) {
  const tokens = indent(json).map(showText);
  if (tokens.length > COLOURED_TOKENS_MAX) return tokens.join("");
  return tokens.map((token, i) => {
    if (tokens[i + 1] === ": ") return h("span.json-name", {}, token);
    if (token.startsWith('"')) return h("span.json-string", {}, token);
    return /^[\w-]/.test(token) ? h("span.json-literal", {}, token) : token;
  });
}

/** @param {Bytes} value @param {Form} form */
export function valueView(value, form) {
  const text = form === "Hex" ? "" : toText(value) ?? "";
  const cut = form === "Hex" ? value.length > HEX_SHOWN_MAX : text.length > TEXT_SHOWN_MAX;
  const content = {
    JSON: () => colour(text),
    Text: () => showText(text.slice(0, TEXT_SHOWN_MAX)),
    Hex: () => hexDump(value.slice(0, HEX_SHOWN_MAX)).join("\n"),
  }[form]();
  return [
    h("pre.value", { class: form === "Hex" && "hex", role: "group", "aria-label": "Value",
      tabindex: 0 }, value === "" ? h("span.muted", {}, "The value is empty.") : content),
    cut && h("p.muted.small", {},
      `This is only the beginning. Download the value to see all ${size(value.length)}.`),
  ];
}

/** @param {Bytes} key @param {Bytes} value */
export function download(key, value) {
  const href = URL.createObjectURL(
    new Blob([toArray(value)], { type: "application/octet-stream" }));
  const name = key.replace(/[^\w.-]+/g, "_").slice(-100);
  /** @type {HTMLElement} */ (h("a", { href, download: name })).click();
  URL.revokeObjectURL(href);
}
