// Pauses, cancellation, and a bound on the calls that are under way.

/** `setTimeout` fires at once if it is given more. */
export const TIMER_MAX_MS = 2 ** 31 - 1;

/** Returns the nearest delay that a timer can take. */
export function timerDelay(ms: number): number {
  return Math.min(Math.max(0, ms), TIMER_MAX_MS);
}

/** Milliseconds on a clock that never goes back. */
export function now(): number {
  return performance.now();
}

export function backoff(failures: number, firstMs: number, longestMs: number): number {
  return (0.5 + Math.random() / 2) * Math.min(longestMs, firstMs * 2 ** failures);
}

/** Calls `listener` when the signal aborts, or at once if it has. The result undoes that. */
export function onAbort(signal: AbortSignal | undefined, listener: () => void): () => void {
  if (signal?.aborted) listener();
  else signal?.addEventListener("abort", listener, { once: true });
  return () => signal?.removeEventListener("abort", listener);
}

/** Waits until one of `waiters` is called. Returns false if the time is over before that. */
export async function waitAmong(
  waiters: Set<() => void>, ms: number | undefined, signal: AbortSignal | undefined,
): Promise<boolean> {
  const { promise: finished, resolve: finish } = Promise.withResolvers<boolean>();
  const wake = () => { finish(true); };
  const timer = ms === undefined ? undefined : setTimeout(finish, timerDelay(ms), false);
  const unlink = onAbort(signal, () => { finish(false); });
  waiters.add(wake);
  const woken = await finished;
  waiters.delete(wake);
  clearTimeout(timer);
  unlink();
  if (!woken) signal?.throwIfAborted();
  return woken;
}

export async function sleep(ms: number, signal: AbortSignal | undefined): Promise<void> {
  await waitAmong(new Set(), ms, signal);
}

export class Slots {
  readonly #waiters = new Set<() => void>();
  #free: number;

  constructor(count: number) {
    this.#free = count;
  }

  /** Returns false if none became free in time. */
  async acquire(ms: number, signal: AbortSignal | undefined): Promise<boolean> {
    const deadline = now() + ms;
    while (this.#free === 0) {
      if (!(await waitAmong(this.#waiters, deadline - now(), signal))) return false;
    }
    this.#free--;
    return true;
  }

  release(): void {
    this.#free++;
    const [first] = this.#waiters;
    if (first && this.#waiters.delete(first)) first();
  }
}
