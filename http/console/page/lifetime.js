// The choice of when a key ends. A plain put drops the key's ttl or lease, so one that may have
// either is made permanent only if the user says so.
/** @import { Write } from "./store.js" */
/** @import { Bytes, Item } from "./types.js" */
import { h } from "./dom.js";
import { duration } from "./format.js";
import { may } from "./session.js";
import { ttlsUnknownUntil } from "./store.js";
import { choice, notice } from "./widgets.js";

/** @typedef {"As before" | "Never" | "After a ttl"} Option */

/** @param {Item | null} item */
const endOf = item => item?.lease ? "lease" : item?.expires ? "ttl" : null;

export class Lifetime {
  /** The key as it is now. @type {Item | null} */
  #present;
  /** An earlier state of the key, whose ttl or lease the user may expect. @type {Item | null} */
  #former;
  /** @type {Option | undefined} */
  #chosen;
  #ttl = "";
  /** Set once it is known that the cluster would not show a ttl of this key. */
  #ttlIsHidden = false;

  /** @param {Item | null} present @param {Item | null} former @param {() => void} changed */
  constructor(present, former, changed) {
    this.#present = present;
    this.#former = former;
    this.changed = changed;
  }

  /** Takes note that somebody has changed the key, or that it has ended.
   * @param {Item | null} present */
  update(present) {
    if (this.#present && (endOf(this.#present) || !this.#former)) this.#former = this.#present;
    // "Never" was no consent to dropping a ttl or a lease that the key has got since.
    const gained = endOf(present) && endOf(present) !== endOf(this.#present);
    if (this.#chosen === "As before" || (this.#chosen === "Never" && gained)) {
      this.#chosen = undefined;
    }
    this.#present = present;
  }

  isEdited() {
    return this.#chosen !== undefined && this.#chosen !== this.#default();
  }

  /** Returns undefined where the user has to choose. @returns {Option | undefined} */
  #default() {
    if (endOf(this.#present)) return "As before";
    return endOf(this.#former) || this.#ttlIsHidden ? undefined : "Never";
  }

  /** The lease that "As before" means. It may outlive the key that was attached to it. */
  #lease() {
    return (endOf(this.#present) ? this.#present : this.#former)?.lease;
  }

  /** Returns the members that a put needs, or throws if the user has yet to choose.
   * @param {AbortSignal} signal @returns {Promise<Pick<Write, "lease" | "ttl" | "keep_ttl">>} */
  async ofPut(signal) {
    const revisions = [this.#present, this.#former].flatMap(item => item?.revision ?? []);
    if (!this.#chosen && this.#default() === "Never" && revisions.length > 0) {
      this.#ttlIsHidden = Math.min(...revisions) <= await ttlsUnknownUntil(signal);
    }
    const option = this.#chosen ?? this.#default();
    if (!option) throw new Error("nothing was written: first choose when the key expires");
    if (option === "Never") return {};
    if (option === "After a ttl") return { ttl: this.#ttl.trim() };
    return this.#lease() ? { lease: this.#lease() } : { keep_ttl: true };
  }

  /** @param {Option | undefined} option */
  #consequence(option) {
    const [present, former] = [endOf(this.#present), endOf(this.#former)];
    if (!option) {
      return notice("warn", former ? `The key had a ${former}.`
        : "The cluster cannot tell whether the key has a ttl.", " Choose when it expires.");
    }
    if (option === "As before") {
      const remainingMs = Math.max(0, (this.#present?.expires ?? 0) - Date.now());
      return h("p.muted.small", {}, this.#lease() ? `The key ends with the lease ${this.#lease()}.`
        : `The key expires when it would have, in ${duration(remainingMs)}.`);
    }
    if (option === "Never") {
      return present && notice("warn", `The key will lose its ${present}, and stay for good.`);
    }
    return present === "lease" && notice("warn", "The key will no longer end with its lease.");
  }

  /** @param {Bytes} key For a new key, its beginning. */
  draw(key) {
    const option = this.#chosen ?? this.#default();
    /** @type {Option[]} */
    const options = ["Never", "After a ttl"];
    if (endOf(this.#present) || this.#lease()) options.unshift("As before");
    const needsRight = option === "After a ttl" || (option === "As before" && this.#lease());
    const input = (/** @type {Event} */ event) => {
      this.#ttl = /** @type {HTMLInputElement} */ (event.target).value;
    };
    return h("div.stack", {},
      h("div.card-head", {}, h("span.caption", {}, "Expires"),
        choice("Expires", options, option, chosen => {
          this.#chosen = chosen;
          this.changed();
        })),
      option === "After a ttl" && h("label", {}, "Time to live", h("input.mono", {
        value: this.#ttl, input, required: true, autocomplete: "off", autocapitalize: "off",
        placeholder: "90s, 1h30m or 7d",
      })),
      this.#consequence(option),
      needsRight && !may("lease", key) && h("p.muted.small", {},
        "To write a key that expires, you need the right ", h("code", {}, "lease"), " on it."));
  }
}
