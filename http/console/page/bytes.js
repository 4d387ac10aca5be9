// Keys and values are bytes. This converts them for JSON, for addresses and for people.
/** @import { Bytes } from "./types.js" */

const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

// These characters are invisible or reorder their neighbours, so one key could pass for another.
const HIDDEN_IN_KEYS = /[\p{C}\p{Default_Ignorable_Code_Point}]|[^\P{Z} ]/gu;
const HIDDEN_IN_VALUES = /[^\P{Cc}\t\n]|[\p{Bidi_Control}\u200b\ufeff]/gu;
const SEQUENCES = /[^\x80-\xff]+|[\xc2-\xdf].|[\xe0-\xef].{2}|[\xf0-\xf4].{3}|./sy;

/** @param {Bytes} bytes */
export function toArray(bytes) {
  const array = new Uint8Array(bytes.length);
  for (let i = 0; i < bytes.length; i++) array[i] = bytes.charCodeAt(i);
  return array;
}

/** @param {string} text @returns {Bytes} */
export function fromText(text) {
  const array = new TextEncoder().encode(text);
  let bytes = "";
  for (let i = 0; i < array.length; i += 8192) {
    bytes += String.fromCharCode(...array.subarray(i, i + 8192));
  }
  return bytes;
}

/** Returns null if the bytes are not UTF-8. @param {Bytes} bytes */
export function toText(bytes) {
  if (!/[\x80-\xff]/.test(bytes)) return bytes;
  try {
    return decoder.decode(toArray(bytes));
  } catch {
    return null;
  }
}

/**
 * Reads a member of an answer that comes either as text or in base64.
 * @param {string | null | undefined} text @param {string | undefined} base64 @returns {Bytes}
 */
export const fromJson = (text, base64) =>
  base64 === undefined ? fromText(text ?? "") : atob(base64);

/** @param {string} byte */
export const hexOf = byte => byte.charCodeAt(0).toString(16).padStart(2, "0");

/** @param {string} character */
const escapeCharacter = character => `\\u{${(character.codePointAt(0) ?? 0).toString(16)}}`;

/** Returns text that no other key has, and that parseKey() reads back. @param {Bytes} bytes */
export function showKey(bytes) {
  let shown = "";
  for (let at = 0; at < bytes.length;) {
    SEQUENCES.lastIndex = at;
    const sequence = SEQUENCES.exec(bytes)?.[0] ?? bytes.charAt(at);
    const text = toText(sequence);
    shown += text?.replaceAll("\\", "\\\\").replace(HIDDEN_IN_KEYS, escapeCharacter) ??
      `\\x${hexOf(sequence)}`;
    at += text === null ? 1 : sequence.length;
  }
  return shown;
}

/** @param {string} typed @returns {Bytes} */
export function parseKey(typed) {
  return typed.split(/(\\\\|\\x[\da-f]{2}|\\u\{(?:10|[\da-f])?[\da-f]{1,4}\})/i).map((part, i) => {
    if (i % 2 === 0) return fromText(part);
    if (part === "\\\\") return "\\";
    if (part.length === 4) return String.fromCharCode(parseInt(part.slice(2), 16));
    return fromText(String.fromCodePoint(parseInt(part.slice(3), 16)));
  }).join("");
}

/** Folds the case of all letters, or only of ASCII in what is not UTF-8. @param {Bytes} bytes */
export function foldCase(bytes) {
  const text = toText(bytes);
  if (text === null || text === bytes) return bytes.replace(/[A-Z]+/g, run => run.toLowerCase());
  // Some letters have two lower cases, or an upper case of two letters.
  return fromText(text.toLowerCase().toUpperCase().toLowerCase().replaceAll("ς", "σ"));
}

/** Makes control characters visible. @param {string} text */
export const showText = text => text.replace(HIDDEN_IN_VALUES, escapeCharacter);

/** Returns the beginning of a value, on one line. @param {Bytes} bytes */
export function preview(bytes) {
  const start = bytes.slice(0, 120);
  const text = toText(start);
  const shown = text === null ? showKey(start) : showText(text.replace(/\s+/g, " "));
  return bytes.length > start.length ? `${shown}…` : shown;
}

/** @param {Bytes} bytes */
export const percentEncode = bytes => bytes.replace(/[^\w.~-]/g, byte => `%${hexOf(byte)}`);

/** @param {string} text @returns {Bytes} */
export const percentDecode = text =>
  fromText(text).replace(/%[\da-f]{2}/gi, code => String.fromCharCode(parseInt(code.slice(1), 16)));

/** Returns the first key behind all with this prefix, if there is one. @param {Bytes} prefix */
export function prefixEnd(prefix) {
  let last = prefix.length - 1;
  while (last >= 0 && prefix[last] === "\xff") last--;
  if (last < 0) return undefined;
  return prefix.slice(0, last) + String.fromCharCode(prefix.charCodeAt(last) + 1);
}

/** Returns the key up to and with its last slash. @param {Bytes} key */
export const folderOf = key => key.slice(0, key.lastIndexOf("/") + 1);

/** Returns "a/" and "a/b/" for "a/b/c". @param {Bytes} key */
export const foldersOf = key => [...key.matchAll(/\//g)].map(at => key.slice(0, at.index + 1));
