// Checks the options of calls. Plain JavaScript and `any` pass whatever they like, and an option
// that is dropped in silence can make a key permanent or a write unconditional.

const CALL = ["signal", "fence"];
const READ = [...CALL, "consistency", "maxAge", "revision"];
const WRITE = [...CALL, "idempotencyKey"];
const DELETE = [...WRITE, "ifRevision", "prev"];
const LIFETIME = ["ttl", "lease"];
const OPTIONS = {
  "Client": ["token", "fetch", "timeoutMs", "attemptTimeoutMs"],
  "get": READ,
  "count": READ,
  "list": [...READ, "start", "end", "limit", "reverse", "keysOnly", "pageSize", "delimiter",
    "allowChanges"],
  "put": [...DELETE, ...LIFETIME, "keepTtl"],
  "delete": DELETE,
  "deletePrefix": [...CALL, "all"],
  "add": [...WRITE, ...LIFETIME, "keepTtl"],
  "txn": WRITE,
  "transact": [...CALL, "attempts"],
  "Transaction.list": ["start", "end", "limit", "reverse"],
  "Transaction.add": [...LIFETIME, "keepTtl"],
  "Transaction.put": [...LIFETIME, "keepTtl"],
  "Transaction.delete": [] as string[],
  "watch": ["signal", "key", "after", "cursor", "initial", "prev"],
  "mirror": ["signal"],
  "waitFor": ["signal"],
  "lease": ["signal", "near"],
  "lock": ["signal", "value", "ttl", "wait"],
  "leader": ["signal"],
  "observe": ["signal"],
};
// Null means none in these. In `ifRevision` or `limit` it is more likely a value that went missing.
const NULLABLE = [...WRITE, ...LIFETIME, "wait"];
// A call that ignored one of these would wait without limit.
const TIME_LIMIT = /timeout|deadline|wait/i;
const TIME_LIMITED_BY: Partial<Record<keyof typeof OPTIONS, string>> = {
  lock: "wait", waitFor: "signal",
};
const WRITING: (keyof typeof OPTIONS)[] = [
  "put", "delete", "deletePrefix", "add", "txn", "transact", "Transaction.put",
  "Transaction.add", "Transaction.delete", "lease", "lock",
];
// How this and other stores name bounds, filters, limits and conditions, as `wordsOf` spells them.
const NARROWING = [
  /^(range_?)?(start|begin|end|stop|from|to|lower|upper)(_?(key|at|after|before|bound))?$/,
  /^([gl]te?|range|keys?|prefix|suffix|delimiter|separator|cursor|offset|glob|regexp?|pattern)$/,
  /(^|_)(before|after|since|until|older|newer|filter|match|matching|exclude|except)(_|$)/,
  /^(limit|count|first|last|take|skip|keep|include|depth|min|max)$/,
  /^(min|max)_?(keys|count|items|deletes|depth|value)$/,
  /^(if|unless|when|where|only|must|expect|expected|require|compare)(_|$)/,
  /^((pre)?conditions?|predicate|cas|etag|fence|(not_)?exists|version|(\w+_)?rev(ision)?)$/,
  /^(prev|previous|old)_(value|index|version|exists?)$/,
];
const NARROWING_IF_TRUE =
  /^(dry_?(run)?|preview|simulate|pretend|no_?op|what_if|[nx]x|shallow|(?!keys)\w+_?only)$/;
const NARROWING_IF_FALSE = /^(recursive|recurse|overwrite|replace|upsert|create|commit)$/;
const WARNINGS_MAX = 100;
const warned = new Set<string>();

/** Gives each warning once. */
export function warn(message: string): void {
  if (warned.has(message) || warned.size >= WARNINGS_MAX) return;
  warned.add(message);
  const { process } = globalThis as { process?: Partial<NodeJS.Process> };
  if (process?.emitWarning) process.emitWarning(message, "CairnWarning");
  else console.warn(`CairnWarning: ${message}`);
}

function isPromise(value: unknown): boolean {
  return typeof (value as { then?: unknown } | null | undefined)?.then === "function";
}

/** Refuses what JSON or a URL would turn into something else, or into nothing. */
export function checkValue(name: string, value: unknown): void {
  if (isPromise(value)) throw new TypeError(`${name} is a promise: await it first`);
  if (Number.isNaN(value)) throw new RangeError(`${name} is NaN: give a number, or leave it out`);
  if (typeof value === "function" || typeof value === "symbol") {
    throw new TypeError(`${name} must not be a ${typeof value}`);
  }
}

/** Unlike Array.isArray, it keeps the type of the members. */
export function isArray(value: unknown): boolean {
  return Array.isArray(value);
}

/** Plain JavaScript may give null for none, which the types of the options do not show. */
export function withoutNull<T>(value: T | null): T | undefined {
  return value ?? undefined;
}

export function checkObject(what: string, value: unknown): void {
  checkValue(what, value);
  if (typeof value !== "object" || value === null || Array.isArray(value)) {
    throw new TypeError(`${what} must be an object with named members`);
  }
}

/** Leaves out case, separators, a unit and "Id": `ttl_seconds` and `ttlMs` both become "ttl". */
function stemOf(name: string): string {
  return name.replace(/[-_]/g, "").toLowerCase().replace(/(ms|millis|secs?|seconds|id)$/, "");
}

/** Whether one letter, though not the first, is added, missing, wrong, or swapped with the next. */
function isTypo(a: string, b: string): boolean {
  let at = 0;
  while (at < a.length && a[at] === b[at]) at++;
  const [x, y] = [a.slice(at), b.slice(at)];
  const swapped = x.charAt(1) + x.charAt(0) + x.slice(2);
  return at > 0 && (x.slice(1) === y.slice(1) || x.slice(1) === y || x === y.slice(1) ||
    swapped === y);
}

/** `dryRun` and `DRY-RUN` both become "dry_run". */
function wordsOf(name: string): string {
  return name.replace(/([a-z])([A-Z])/g, "$1_$2").replace(/-/g, "_").toLowerCase();
}

/** Whether a write that ignored this option would change more than its caller means it to. */
function narrows(name: string, value: unknown): boolean {
  const words = wordsOf(name);
  return NARROWING.some((pattern) => pattern.test(words)) ||
    (value ? NARROWING_IF_TRUE : NARROWING_IF_FALSE).test(words);
}

/**
 * Throws for a bad value, a misspelt name, or an unknown option that would narrow a write. Other
 * unknown names get a warning, because programs share one object of options among calls.
 */
export function checkOptions(call: keyof typeof OPTIONS, options: object): void {
  checkObject(`the options of ${call}()`, options);
  const known = OPTIONS[call];
  for (const [name, value] of Object.entries(options)) {
    if (known.includes(name)) {
      if (call === "Client") continue;
      checkValue(name, value);
      if (name === "ifRevision" && value === undefined) {
        throw new TypeError("ifRevision is undefined: give a value, or leave it out");
      }
      if (value === null && (!NULLABLE.includes(name) || (call === "lock" && name === "ttl"))) {
        throw new TypeError(`${name} is null: give a value, or leave it out`);
      }
      continue;
    }
    const limit = TIME_LIMIT.test(name) ? TIME_LIMITED_BY[call] : undefined;
    const meant = known.find((each) =>
      !(each in options) && (each === limit || isTypo(stemOf(name), stemOf(each))));
    if (meant) throw new TypeError(`${call}() has no option "${name}": did you mean "${meant}"?`);
    if (value === undefined) continue;
    const takes = `it takes ${known.join(", ") || "none"}`;
    if (WRITING.includes(call) && narrows(name, value)) {
      throw new TypeError(`${call}() has no option "${name}", so nothing was written: ${takes}. ` +
        "Choose the keys with list(), or give conditions to txn()");
    }
    warn(`${call}() ignores "${name}": ${takes}`);
  }
}

/** Without `await`, these members would be undefined, which means no lease or no fence. */
export function mustBeAwaited<T>(promise: Promise<T>, ...members: (keyof T & string)[]) {
  for (const member of members) {
    void Object.defineProperty(promise, member, {
      get() {
        throw new TypeError(`a promise has no ${member}: await it first`);
      },
    });
  }
  return promise;
}
