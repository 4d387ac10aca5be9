// Sends a request to whichever node serves it: failover and retries.
import { type Attempt, Attempts, type Exchange, NoAnswer } from "./attempts.js";
import {
  CairnError, ClosedError, OutcomeUnknownError, TlsError, UnavailableError,
} from "./errors.js";
import { diagnose, errorOf, parseObject } from "./failures.js";
import { Leader } from "./leader.js";
import { isArray, withoutNull } from "./options.js";
import { backoff, now, onAbort, Slots, TIMER_MAX_MS, timerDelay } from "./timing.js";
import type { CallOptions, ClientOptions, Data, Fence, Fetch } from "./types.js";
import { escape } from "./wire.js";

const CALLS_MAX = 64;
const REPLAYED_STATUSES = [404, 409, 412, 422];
const UNREPLAYED_CODES = ["lock_held", "txn_conflict"];
const TIMEOUT_CODES = ["timeout", "outcome_unknown"];
const ANSWER_ON_ITS_WAY_MS = 200;
const REVISION_REFUSALS = ["bad_request", "future_revision", "upgrade_pending"];

export type Query = Record<string, Data | number | boolean | undefined>;

export interface Request extends CallOptions {
  method: "GET" | "PUT" | "POST" | "DELETE";
  path: string;
  query?: Query;
  body?: Uint8Array;
  headers?: Record<string, string>;
  /** A request is a write if it has one. */
  idempotencyKey?: string;
  /** How long the server may hold it back. */
  waitMs?: number;
  stream?: boolean;
  causal?: boolean;
  /** It gives something back, so it is sent even after the client has been closed. */
  cleansUp?: boolean;
  timeoutMs?: number;
  attemptTimeoutMs?: number;
}

export interface Reply extends Exchange {
  response: Response;
  /** The body, unless it is a stream. */
  text: string;
}

/** The state of one request over all its attempts. */
interface Call {
  request: Request;
  deadline: number;
  waitsUntil: number;
  /** How many attempts may have taken effect. */
  uncertain: number;
  refusedTls: Set<string>;
  /** What it names as Cairn-Min-Revision, or 0. */
  named: number;
  /** The nodes whose own timeout has ended the last attempt there. */
  timedOut: Set<string>;
  attempts: Attempts<Reply>;
  /** Replaces `attemptTimeoutMs` in waits, at the nodes that it was too short for. */
  probeTimeoutsMs: Map<string, number>;
}

type Outcome = Reply | { error: CairnError; pauseMs?: number };

function headerValue(text: string, what: string): string {
  if (!/^[!-~]+$/.test(text)) throw new TypeError(`${what} must be visible ASCII characters`);
  return text;
}

/** Returns the idempotency key for all attempts of one write. */
export function writeKey(given?: string | null): string {
  if (given !== undefined && given !== null) return headerValue(given, "an idempotency key");
  return crypto.getRandomValues(new Uint8Array(16)).toHex();
}

function parseEndpoint(text: string): string {
  if (!/^https?:\/\/[^\s/@?#]+(\/[^\s?#]*)?$/i.test(text.trim())) {
    // The message does not repeat the URL, which may hold a password.
    throw new TypeError("an endpoint is http://HOST:PORT or https://HOST:PORT");
  }
  return new URL(text).href.replace(/\/+$/, "");
}

function fenceHeader(given: Fence | { readonly fence: Fence }): string {
  const { name, token } =
    (typeof given === "object" && "fence" in given ? given.fence : given) as Partial<Fence>;
  if (name === undefined || token === undefined) {
    throw new TypeError("fence must be a lock, or an object with its name and token");
  }
  return `${escape(name)}=${token}`;
}

function targetOf(path: string, query: Query): string {
  const parameters = Object.entries(query).flatMap(([name, value]) => {
    if (value === undefined || value === false) return [];
    return `${name}=${escape(typeof value === "object" ? value : String(value))}`;
  });
  return parameters.length > 0 ? `${path}?${parameters.join("&")}` : path;
}

/** Whether every attempt with the same idempotency key gets this refusal. */
function isReplayed({ status, code }: CairnError): boolean {
  return REPLAYED_STATUSES.includes(status ?? 0) && !UNREPLAYED_CODES.includes(code);
}

/** Whether this attempt has had no effect for certain. */
function isRefusal({ endpoint, response: { status }, text }: Reply): boolean {
  if (![500, 502, 503, 504].includes(status)) return status !== 200;
  return errorOf(endpoint, status, text).committed === "no";
}

/** Counts the attempt as uncertain until it is known to have had no effect. */
function countUncertain(call: Call, attempt: Attempt<Reply>): void {
  call.uncertain++;
  attempt.reply.then(
    (reply) => { if (isRefusal(reply)) call.uncertain--; },
    (cause: unknown) => { if (!diagnose(cause).sent) call.uncertain--; });
}

/** Makes the error of the last attempt tell the truth about all attempts. */
function finalError(call: Call, error: CairnError): CairnError {
  if (call.request.idempotencyKey === undefined) return error;
  if (!call.uncertain || isReplayed(error)) {
    error.committed ??= error.status === 500 ? "unknown" : "no";
    return error;
  }
  if (error instanceof UnavailableError) {
    const message = `the write may have taken effect: ${error.message}`;
    return new OutcomeUnknownError(message, { committed: "unknown" }, { cause: error });
  }
  error.committed = "unknown";
  return error;
}

/**
 * Returns the time that an attempt allows its node, or 0 for the node's own timeout. A wait allows
 * more only once it has needed it, since a node that is cut off ends waits and watches by that
 * time. So does a web page, where the header costs a preflight that older nodes refuse.
 */
function allowedMs(call: Call, endpoint: string, waits: boolean): number {
  if (call.request.stream || call.attempts.isOverdueAt(endpoint)) return 0;
  const needsMore = call.timedOut.delete(endpoint);
  return needsMore || !(waits || "origin" in globalThis) ? call.deadline - now() : 0;
}

function endsCall({ endpoint, response: { status }, text }: Reply): boolean {
  return status === 200 || !(errorOf(endpoint, status, text) instanceof UnavailableError);
}

export function jsonOf({ endpoint, text }: Reply): unknown {
  const members = parseObject(text);
  if (!members) throw new CairnError(`${endpoint} did not answer with JSON: is it a Cairn node?`);
  return members;
}

const globalFetch: Fetch = (url, init) =>
  fetch(url, { ...init, body: init.body as BodyInit, cache: "no-store", redirect: "manual" });

export class Cluster {
  readonly timeoutMs: number;
  readonly attemptTimeoutMs: number;
  /** The watches, mirrors, leases and locks that closing the client closes. */
  readonly resources = new Set<{ close(): Promise<void> }>();
  newestRevision = 0;
  readonly #endpoints: string[];
  readonly #leader: Leader;
  readonly #token: ClientOptions["token"];
  readonly #fetch: Fetch;
  readonly #slots = new Slots(CALLS_MAX);
  readonly #exchanges = new Set<Exchange>();
  readonly #unfinished = new Set<Promise<unknown>>();
  #current = 0;
  #closed = false;
  #ordersWrites = false;

  constructor(endpoints: string | readonly string[], options: ClientOptions) {
    const urls = typeof endpoints === "string" ? endpoints.split(",") : endpoints;
    if (!isArray(urls) || urls.some((url) => typeof url !== "string")) {
      throw new TypeError("Client() takes the URLs of the nodes first, as an array of strings or " +
        "separated by commas, and then its options");
    }
    this.#endpoints = [...new Set(urls.map(parseEndpoint))];
    this.#leader = new Leader(this.#endpoints);
    const schemes = new Set(this.#endpoints.map((url) => url.split(":")[0]));
    if (schemes.size === 0) throw new TypeError("name at least one endpoint");
    if (schemes.size > 1) throw new TypeError("with TLS, every endpoint must begin with https://");
    this.timeoutMs = options.timeoutMs ?? 30_000;
    this.attemptTimeoutMs = options.attemptTimeoutMs ?? 6_000;
    if (![this.timeoutMs, this.attemptTimeoutMs].every((ms) => ms > 0 && ms < TIMER_MAX_MS / 2)) {
      throw new RangeError("a timeout must be above 0 and at most 12 days, in milliseconds");
    }
    this.#token = withoutNull(options.token);
    this.#fetch = options.fetch ?? globalFetch;
  }

  async close(): Promise<void> {
    // Waits end first. Otherwise one of them could be granted a lock that is released here.
    for (const exchange of this.#closed ? [] : this.#exchanges) exchange.end();
    this.#closed = true;
    await Promise.allSettled([...this.resources].map((resource) => resource.close()));
    await Promise.all(this.#unfinished);
  }

  get closed(): boolean {
    return this.#closed;
  }

  /** Makes `close` wait for the work. The result resolves when the work ends, even if it fails. */
  finishBeforeClosing(work: Promise<unknown>): Promise<unknown> {
    const ended: Promise<unknown> =
      Promise.allSettled([work]).then(() => this.#unfinished.delete(ended));
    this.#unfinished.add(ended);
    return ended;
  }

  /** Moves on to the next node, unless another call has done so already. */
  avoid(endpoint: string): void {
    this.#leader.failed(endpoint);
    if (this.#endpoints[this.#current] === endpoint) {
      this.#current = (this.#current + 1) % this.#endpoints.length;
    }
  }

  async ask<T>(request: Request): Promise<T> {
    return jsonOf(await this.send(request)) as T;
  }

  async send(request: Request): Promise<Reply> {
    const timeoutMs = request.timeoutMs ?? this.timeoutMs;
    const follows = request.idempotencyKey === undefined ? request.causal : this.#ordersWrites;
    const call: Call = {
      request, deadline: now() + timeoutMs, waitsUntil: now() + (request.waitMs ?? 0),
      uncertain: 0, refusedTls: new Set(), named: follows ? this.newestRevision : 0,
      attempts: new Attempts(endsCall), probeTimeoutsMs: new Map(), timedOut: new Set(),
    };
    // Waits take no slot, and renewals need none.
    if (request.waitMs || request.stream || request.timeoutMs !== undefined) {
      return this.#retry(call);
    }
    if (!(await this.#slots.acquire(timeoutMs, request.signal))) {
      throw finalError(call, new UnavailableError("too many calls are in flight"));
    }
    try {
      return await this.#retry(call);
    } finally {
      this.#slots.release();
    }
  }

  #refuses(request: Request): boolean {
    return this.#closed && !request.cleansUp;
  }

  async #retry(call: Call): Promise<Reply> {
    try {
      return await this.#tryNodes(call);
    } finally {
      call.attempts.dropOverdue();
    }
  }

  async #tryNodes(call: Call): Promise<Reply> {
    const { stream, query, signal } = call.request;
    const nodes = this.#endpoints.length;
    // An attempt with less time than this would only make the outcome uncertain.
    const shortestMs = (call.deadline - now()) / 10;
    let late: Reply | undefined;
    for (let failures = 1; !this.#refuses(call.request); failures++) {
      const leader = stream ? undefined : this.#leader.serving(query?.consistency);
      const endpoint = leader ?? this.#endpoints[this.#current] ?? "";
      const began = now();
      const outcome = late ? this.#outcomeOf(late) : await this.#attempt(endpoint, call);
      late = undefined;
      if (!("error" in outcome)) return outcome;
      if (TIMEOUT_CODES.includes(outcome.error.code)) call.timedOut.add(endpoint);
      if (this.#withdrawsRevision(call, outcome.error)) continue;
      if (!(outcome.error instanceof UnavailableError)) return this.#settle(call, outcome.error);
      this.avoid(endpoint);
      // The time in which the server was asked to wait does not count against the timeout.
      call.deadline += Math.max(0, Math.min(now(), call.waitsUntil) - began);
      let { pauseMs = 0 } = outcome;
      if (failures % nodes === 0) pauseMs += backoff(failures / nodes, 20, 1000);
      if (now() + pauseMs + shortestMs < call.deadline) {
        late = await call.attempts.pause(pauseMs, signal);
      } else {
        late = await call.attempts.lateReply(call.deadline - now(), signal);
        if (!late) throw finalError(call, outcome.error);
      }
    }
    throw finalError(call, new ClosedError("the client is closed"));
  }

  /** Throws the refusal, unless an attempt of the write that is still open succeeds. */
  async #settle(call: Call, error: CairnError): Promise<Reply> {
    const { idempotencyKey, signal } = call.request;
    while (idempotencyKey !== undefined && call.uncertain && !isReplayed(error)) {
      const late = await call.attempts.lateReply(call.deadline - now(), signal);
      if (!late) break;
      const outcome = this.#outcomeOf(late);
      if (!("error" in outcome)) return outcome;
      if (isReplayed(outcome.error)) error = outcome.error;
    }
    throw finalError(call, error);
  }

  /** The cluster may have been replaced, by an older release or by one from a backup. */
  #withdrawsRevision(call: Call, { code, problem }: CairnError): boolean {
    const detail = problem.detail ?? "";
    if (!call.named || !REVISION_REFUSALS.includes(code) || !/min.revision/i.test(detail)) {
      return false;
    }
    if (code !== "upgrade_pending" && this.newestRevision === call.named) this.newestRevision = 0;
    call.named = 0;
    call.attempts.dropOverdue();
    return true;
  }

  async #attempt(endpoint: string, call: Call): Promise<Outcome> {
    const { request } = call;
    const waitMs = Math.max(0, Math.ceil(call.waitsUntil - now()));
    const limitMs = Math.min(
      this.attemptTimeoutMs, request.attemptTimeoutMs ?? Infinity, call.deadline - now());
    const target = targetOf(request.path, { ...request.query, wait: waitMs > 0 && `${waitMs}ms` });
    const headers = await this.#headers(request);
    if (call.named) headers["Cairn-Min-Revision"] = String(call.named);
    const leftMs = allowedMs(call, endpoint, waitMs > 0);
    if (leftMs > ANSWER_ON_ITS_WAY_MS) {
      headers["Cairn-Timeout"] = `${Math.ceil(leftMs - ANSWER_ON_ITS_WAY_MS)}ms`;
    }
    if (this.#refuses(request)) return { error: new ClosedError("the client is closed") };
    let reply: Reply;
    try {
      const attempt = this.#begin(endpoint, { ...request, path: target, headers });
      countUncertain(call, attempt);
      reply = await (waitMs
        ? this.#waitFor(attempt, call, waitMs + Math.max(limitMs, leftMs))
        : call.attempts.run(attempt, limitMs));
    } catch (cause) {
      request.signal?.throwIfAborted();
      const { reason, tls } = diagnose(cause);
      if (tls) call.refusedTls.add(endpoint);
      const error = call.refusedTls.size === this.#endpoints.length
        ? new TlsError(`check the certificates; ${endpoint}: ${reason}`, {}, { cause })
        : new UnavailableError(`no node answered; last ${endpoint}: ${reason}`, {}, { cause });
      return { error };
    }
    return this.#outcomeOf(reply);
  }

  /**
   * Waits must not overlap, because hanging up on one gives back the lock that another has been
   * granted. So a node that was too slow is left, and gets twice the time in its next turn.
   */
  async #waitFor(attempt: Attempt<Reply>, call: Call, limitMs: number): Promise<Reply> {
    const probeMs = call.probeTimeoutsMs.get(attempt.endpoint) ?? this.attemptTimeoutMs;
    try {
      return await this.guard(attempt, attempt.reply, limitMs, probeMs);
    } catch (error) {
      if (error instanceof NoAnswer) {
        call.probeTimeoutsMs.set(attempt.endpoint, Math.min(2 * probeMs, this.timeoutMs));
      }
      throw error;
    }
  }

  #outcomeOf(reply: Reply): Outcome {
    const { status, headers: fields } = reply.response;
    const revision = Number(fields.get("cairn-revision"));
    this.newestRevision = Math.max(this.newestRevision, revision);
    if (revision) this.#ordersWrites = fields.get("cairn-ordered-writes") === "true";
    this.#leader.heard(fields.get("cairn-leader"));
    if (status === 200 || status === 304) return reply;
    const error = errorOf(reply.endpoint, status, reply.text);
    return { error, pauseMs: status === 429 ? Number(fields.get("retry-after")) * 1000 || 0 : 0 };
  }

  #begin(endpoint: string, request: Request): Attempt<Reply> {
    const controller = new AbortController();
    let unlink: (() => void) | undefined = undefined;
    const forget = () => {
      unlink?.();
      this.#exchanges.delete(exchange);
    };
    const exchange: Exchange = {
      endpoint,
      end(reason) {
        forget();
        controller.abort(reason);
      },
    };
    this.#exchanges.add(exchange);
    unlink = onAbort(request.signal, () => { exchange.end(); });
    const receive = async () => {
      const { method, headers = {}, body } = request;
      const send = this.#fetch; // A browser's fetch refuses to be called as our method.
      const response = await send(
        endpoint + request.path, { method, headers, body, signal: controller.signal });
      if (request.stream && response.status === 200) return { ...exchange, response, text: "" };
      const text = await response.text();
      forget();
      return { ...exchange, response, text };
    };
    const reply = receive().catch((error: unknown) => {
      const reason: unknown = controller.signal.reason; // Not every fetch passes it on.
      exchange.end();
      throw reason instanceof NoAnswer ? reason : error;
    });
    return { ...exchange, reply };
  }

  /** Ends the exchange if `work` takes too long, or the node fails a check after each `probeMs`. */
  async guard<T>(exchange: Exchange, work: Promise<T>, ms: number, probeMs = 0): Promise<T> {
    const end = () => { exchange.end(new NoAnswer()); };
    const check = () => {
      const probe = this.#begin(exchange.endpoint, { method: "GET", path: "/livez" });
      this.guard(probe, probe.reply, probeMs).catch(end);
    };
    const limit = setTimeout(end, timerDelay(ms));
    const checks = probeMs ? setInterval(check, probeMs) : undefined;
    try {
      return await work;
    } finally {
      clearTimeout(limit);
      clearInterval(checks);
    }
  }

  async #headers({ headers: given, idempotencyKey, fence }: Request) {
    const headers = { ...given };
    const token = typeof this.#token === "function" ? await this.#token() : this.#token;
    if (token !== undefined) {
      headers.Authorization = "Bearer " + headerValue(token.trim(), "a token");
    }
    if (idempotencyKey !== undefined) headers["Idempotency-Key"] = idempotencyKey;
    if (fence) headers["If-Fence"] = fenceHeader(fence);
    return headers;
  }
}
