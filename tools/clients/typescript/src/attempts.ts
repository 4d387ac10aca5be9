// Keeps overdue attempts open while a call tries other nodes, since a silent node may be slow.
import { now, waitAmong } from "./timing.js";

/** One request to one node. */
export interface Exchange {
  endpoint: string;
  end(reason?: unknown): void;
}

export interface Attempt<T> extends Exchange {
  reply: Promise<T>;
}

export class NoAnswer extends Error {
  constructor() {
    super("no answer in time");
  }
}

/** The open attempts of one call: the newest, and the oldest overdue one at each node. */
export class Attempts<T> {
  readonly #overdue = new Set<Attempt<T>>();
  readonly #waiters = new Set<() => void>();
  #late: { attempt: Attempt<T>; reply: T }[] = [];

  constructor(private readonly endsCall: (reply: T) => boolean) {}

  /** Returns its reply, or a late one that comes first. Throws NoAnswer at the limit. */
  async run(attempt: Attempt<T>, limitMs: number): Promise<T> {
    const state = { settled: false };
    const settle = () => {
      state.settled = true;
      this.#wake();
    };
    attempt.reply.then(settle, settle);
    const late = await this.#lateReply(limitMs, () => state.settled);
    if (late) {
      this.#keep(attempt); // It may yet overturn a late refusal.
      return late;
    }
    if (state.settled) return attempt.reply;
    if (this.isOverdueAt(attempt.endpoint)) attempt.end();
    else this.#keep(attempt);
    throw new NoAnswer();
  }

  isOverdueAt(endpoint: string): boolean {
    return [...this.#overdue].some((attempt) => attempt.endpoint === endpoint);
  }

  /** Waits for an overdue reply that ends the call, while one can come. */
  lateReply(limitMs: number, signal: AbortSignal | undefined): Promise<T | undefined> {
    return this.#lateReply(limitMs, () => this.#overdue.size === 0, signal);
  }

  /** Sleeps, unless a late reply comes. */
  pause(ms: number, signal: AbortSignal | undefined): Promise<T | undefined> {
    return this.#lateReply(ms, () => false, signal);
  }

  dropOverdue(): void {
    for (const attempt of this.#overdue) attempt.end();
    this.#overdue.clear();
    this.#late = [];
  }

  #keep(attempt: Attempt<T>): void {
    const settle = (reply?: T) => {
      if (!this.#overdue.has(attempt)) return;
      if (reply && this.endsCall(reply)) this.#late.push({ attempt, reply });
      else this.#overdue.delete(attempt);
      this.#wake();
    };
    this.#overdue.add(attempt);
    attempt.reply.then(settle, () => { settle(); });
  }

  #wake(): void {
    for (const wake of this.#waiters) wake();
  }

  async #lateReply(ms: number, stops: () => boolean, signal?: AbortSignal): Promise<T | undefined> {
    const until = now() + ms;
    while (this.#late.length === 0 && !stops()) {
      if (!(await waitAmong(this.#waiters, until - now(), signal))) break;
    }
    const late = this.#late.shift();
    // The reply may be a stream, which must outlive the other attempts.
    if (late) this.#overdue.delete(late.attempt);
    return late?.reply;
  }
}
