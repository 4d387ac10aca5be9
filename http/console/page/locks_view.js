// The locks that are held and the leases that live, a page of each at a time.
/** @import { Lease, Lock } from "./types.js" */
import { messageOf, request } from "./api.js";
import { fromJson, fromText, preview, showKey } from "./bytes.js";
import { h, render } from "./dom.js";
import { clock, count, duration, timeOf } from "./format.js";
import { repeat } from "./pace.js";
import {
  Dialog, badge, card, empty, keyLabel, keyLink, meter, notice, pager, table,
} from "./widgets.js";

const PAGE_ROWS = 25;
const KEYS_SHOWN_MAX = 200;

/** One page of a list that the API gives out by cursors. */
class Pages {
  /** @type {string[]} */
  #cursors = [];
  /** @type {{locks?: Lock[], leases?: Lease[], next: string | null, filtered?: boolean}} */
  page = { next: null };
  #error = "";

  /** @param {"locks" | "leases"} noun @param {AbortSignal} signal @param {() => void} changed */
  constructor(noun, signal, changed) {
    this.noun = noun;
    this.signal = signal;
    this.changed = changed;
    void repeat(signal, () => 2000, () => this.#load());
  }

  async #load() {
    const cursors = this.#cursors;
    try {
      const query = { limit: PAGE_ROWS, cursor: cursors.at(-1) };
      const page = await request(`v1/${this.noun}`, { query, signal: this.signal });
      if (cursors !== this.#cursors) return;
      [this.page, this.#error] = [/** @type {Pages["page"]} */ (page), ""];
    } catch (error) {
      this.#error = messageOf(error);
    }
    if (!this.signal.aborted) this.changed();
  }

  /** @param {string} title @param {string[]} heads @param {Node[] | undefined} rows
   * @param {Node} whenEmpty */
  card(title, heads, rows, whenEmpty) {
    /** @param {string[]} cursors */
    const turnTo = cursors => () => {
      this.#cursors = cursors;
      void this.#load();
    };
    const { next, filtered } = this.page;
    return card(title,
      pager(this.noun, this.#cursors.length > 0 && turnTo(this.#cursors.slice(0, -1)),
        next !== null && turnTo([...this.#cursors, next])),
      this.#error && notice("warn", this.#error),
      rows && (rows.length > 0 ? table(title, heads, rows) : whenEmpty),
      filtered && h("p.muted.small", {}, `You see only the ${this.noun} that your rights allow.`));
  }
}

/** @param {Lock} lock */
function lockRow(lock) {
  const name = showKey(fromJson(lock.name, lock.name_base64));
  return h("tr", { "data-id": name },
    h("td.cut.mono", {}, keyLabel(name)),
    h("td.cut.mono", {}, preview(fromJson(lock.value, lock.value_base64)) || "–"),
    h("td", {}, clock(timeOf(lock.token))),
    h("td", {}, duration(1000 * lock.remaining)),
    h("td", {}, lock.waiting === 0 ? h("span.muted", {}, "none") : [
      badge("warn", count(lock.waiting, "waiter")),
      h("ol.queue.mono", {}, (lock.waiters ?? []).map(waiter =>
        h("li", {}, preview(fromJson(waiter.value, waiter.value_base64)) || "–"))),
    ]),
    h("td.mono.muted", {}, lock.token));
}

/** @param {string} id */
function showLease(id) {
  /** @type {Lease | undefined} */
  let lease;
  const dialog = new Dialog(`Lease ${id}`, () => {
    if (!lease) return { content: [] };
    const keys = [...(lease.keys ?? []).map(fromText), ...(lease.keys_base64 ?? []).map(atob)];
    return { content: [
      h("p", {}, `${lease.more ? "More than " : ""}${count(keys.length, "key")} will end with it.`,
        keys.length > KEYS_SHOWN_MAX && ` These are the first ${KEYS_SHOWN_MAX}.`,
        lease.filtered && " Your rights may hide others."),
      h("ul", {}, keys.slice(0, KEYS_SHOWN_MAX).map(key => h("li", {}, keyLink(key)))),
    ] };
  });
  dialog.open();
  void dialog.run(async () => {
    lease = /** @type {Lease} */ (await request(`v1/leases/${id}`, { signal: dialog.signal }));
  });
}

/** @param {Lease} lease */
const leaseRow = ({ id, ttl, remaining }) => h("tr", { "data-id": id },
  h("td", {}, h("button.link.mono", { click: () => { showLease(id); } }, id)),
  h("td", {}, duration(1000 * ttl)),
  h("td", {}, h("span.countdown", { class: remaining < ttl / 3 && "low" },
    meter(remaining / ttl), duration(1000 * remaining))));

export class LocksView {
  /** @param {HTMLElement} root @param {AbortSignal} signal */
  constructor(root, signal) {
    this.root = root;
    this.locks = new Pages("locks", signal, () => { this.show(); });
    this.leases = new Pages("leases", signal, () => { this.show(); });
  }

  show() {
    render(this.root, h("div.page-head", {}, h("h1", {}, "Locks and leases")), h("div.stack", {},
      this.locks.card("Locks", ["Name", "Holder", "Held since", "Expires in", "Waiting", "Token"],
        this.locks.page.locks?.map(lockRow),
        empty("No lock is held", "Try ", h("code", {}, "kvctl lock nightly -- sleep 60"), ".")),
      this.leases.card("Leases", ["Lease", "Time to live", "Expires in"],
        this.leases.page.leases?.map(leaseRow),
        empty("There is no lease", "Try ", h("code", {}, "kvctl lease grant 60s"), "."))));
  }
}
