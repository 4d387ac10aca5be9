// Numbers, sizes and times for people.

// A revision is the milliseconds since 2024, followed by a counter of 13 bits.
const REVISION_EPOCH_MS = Date.UTC(2024, 0, 1);
const REVISIONS_PER_MS = 2 ** 13;

const whole = new Intl.NumberFormat("en");
const compact = new Intl.NumberFormat("en", { notation: "compact", maximumSignificantDigits: 3 });

/** @param {number | string} n */
export const number = n => whole.format(typeof n === "string" ? BigInt(n) : n);

/** @param {number} n */
export const short = n => compact.format(n < 10 ? Math.round(n * 10) / 10 : Math.round(n));

/** @param {number} n @param {string} noun */
export const count = (n, noun) => `${number(n)} ${noun}${n === 1 ? "" : "s"}`;

/** @param {number} bytes */
export function size(bytes) {
  const power = Math.min(4, Math.floor(Math.log2(Math.max(1, bytes)) / 10));
  const amount = bytes / 1024 ** power;
  const unit = ["B", "KiB", "MiB", "GiB", "TiB"][power] ?? "";
  return `${amount.toFixed(power > 0 && amount < 100 ? 1 : 0)} ${unit}`;
}

/** @param {number} ms */
export function duration(ms) {
  if (ms < 1) return `${Math.round(ms * 1000)} µs`;
  if (ms < 1000) return `${ms.toFixed(ms < 10 ? 1 : 0)} ms`;
  if (ms < 120e3) return `${Number((ms / 1000).toFixed(ms < 10e3 ? 1 : 0))} s`;
  if (ms < 7200e3) return `${Math.round(ms / 60e3)} min`;
  return ms < 172800e3 ? `${Math.round(ms / 3600e3)} h` : `${Math.round(ms / 86400e3)} days`;
}

/** Is duration(), but takes a smaller unit rather than round. @param {number} ms */
export function exactDuration(ms) {
  const units = /** @type {const} */ ([[86400e3, "days"], [3600e3, "h"], [60e3, "min"]]);
  const [unit, name] = units.find(([one]) => ms > one && ms % one === 0) ?? [1000, "s"];
  return `${number(ms / unit)} ${name}`;
}

/** @param {number} revision */
export const timeOf = revision => REVISION_EPOCH_MS + Math.floor(revision / REVISIONS_PER_MS);

/** Returns the local time, with the date unless that is today. @param {number} ms */
export function clock(ms) {
  const date = new Date(ms);
  const time = date.toTimeString().slice(0, 8);
  if (date.toDateString() === new Date().toDateString()) return time;
  return `${date.toLocaleDateString("en", { dateStyle: "medium" })}, ${time}`;
}

/** Reads a local time as clock() writes it, or as "2026-12-20 10:00:00", or returns NaN. It gives
 * the end of that second, so that the moment includes a change that is shown with this time.
 * @param {string} text */
export function parseClock(text) {
  const [, day = new Date().toDateString(), isoDay, time] =
    /^(?:(\w+ \d+, \d{4}), |(\d{4}-\d\d-\d\d) )?(\d\d:\d\d:\d\d)$/.exec(text) ?? [];
  return time ? Date.parse(isoDay ? `${isoDay}T${time}` : `${day} ${time}`) + 999 : NaN;
}

/** Returns "partition 3", "partitions 1, 2" or "40 partitions". @param {number[]} ids */
export function partitionList(ids) {
  if (ids.length > 6) return count(ids.length, "partition");
  return `partition${ids.length === 1 ? "" : "s"} ${ids.join(", ")}`;
}
