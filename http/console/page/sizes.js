// The card with the size of a prefix and of its largest folders.
/** @import { Listing } from "./folders.js" */
/** @import { Bytes } from "./types.js" */
import { showKey } from "./bytes.js";
import { h } from "./dom.js";
import { count, number, size } from "./format.js";
import { card, facts, keyLabel, keysAddress, table } from "./widgets.js";

const SHARES_MAX = 7;

/** Shows how the bytes of a prefix divide among its largest folders.
 * @param {Bytes} prefix @param {Listing["totals"]} totals */
export function sizeCard(prefix, totals) {
  if (!totals) return null;
  const shares = totals.children.toSorted((a, b) => b.bytes - a.bytes).slice(0, SHARES_MAX);
  /** @param {number} bytes */
  const percent = bytes => `${(100 * bytes / totals.bytes).toFixed(1)}%`;
  return card("Size", null,
    h("div.large", {}, facts([
      ["Keys", number(totals.keys)], ["Keys and values", size(totals.bytes)],
      ["Average", size(Math.round(totals.bytes / (totals.keys || 1)))],
    ])),
    shares.length > 0 && [
      h("div.shares", { "aria-hidden": true }, shares.map(({ bytes }, i) =>
        h(`span.colour${i}`, { style: `width:${percent(bytes)}` }))),
      table("Largest folders", ["Folder", "Keys", "Size", "Share"], shares.map((share, i) =>
        h("tr", {},
          h("td.cut", {}, h(`span.dot.colour${i}`),
            h("a.mono", { href: keysAddress("prefix", share.prefix) },
              keyLabel(showKey(share.prefix.slice(prefix.length))))),
          h("td", {}, number(share.keys)), h("td", {}, size(share.bytes)),
          h("td", {}, percent(share.bytes))))),
    ],
    totals.more && shares.length > 0 && h("p.muted.small", {},
      `These are the largest of the first ${count(totals.children.length, "folder")}.`));
}
