// Paces repeated work, so that a page which stays open is a light load on its node.

const SLOW_PAUSE_MAX_MS = 1500;

/** It ends early if the signal aborts. @param {number} ms @param {AbortSignal} signal */
export function pause(ms, signal) {
  return new Promise(resolve => {
    const end = () => {
      clearTimeout(timer);
      signal.removeEventListener("abort", end);
      resolve(undefined);
    };
    const timer = setTimeout(end, signal.aborted ? 0 : ms);
    signal.addEventListener("abort", end);
  });
}

/** Waits while the tab is in the background, and returns false if the signal has aborted.
 * @param {AbortSignal} signal */
export async function whenVisible(signal) {
  while (document.hidden && !signal.aborted) await pause(500, signal);
  return !signal.aborted;
}

/** A function, because the type checker takes `aborted` to stay as it is across an await.
 * @param {AbortSignal} signal */
export const ended = signal => signal.aborted;

/**
 * Runs `work` again and again while the tab is visible. Slow work gets longer pauses.
 * @param {AbortSignal} signal @param {() => number} pauseMs @param {() => Promise<unknown>} work
 */
export async function repeat(signal, pauseMs, work) {
  while (await whenVisible(signal)) {
    const began = performance.now();
    await work();
    await pause(Math.max(pauseMs(), performance.now() - began), signal);
  }
}

/**
 * Returns a function that asks for a run of `work`. Calls during a run, or during the pause behind
 * it, lead to one more run. Slow work gets a longer pause, but not for as long as an outage has
 * held it up.
 * @param {AbortSignal} signal @param {number} pauseMs @param {() => Promise<unknown>} work
 */
export function coalesce(signal, pauseMs, work) {
  const state = { running: false, wanted: false };
  const run = async () => {
    state.running = true;
    while (state.wanted && !signal.aborted) {
      state.wanted = false;
      const began = performance.now();
      await work();
      const rest = Math.min(4 * (performance.now() - began), SLOW_PAUSE_MAX_MS);
      await pause(Math.max(pauseMs, rest), signal);
    }
    state.running = false;
  };
  return () => {
    state.wanted = true;
    if (!state.running) void run();
  };
}

/** Gives out signals, each of which ends the one before it. */
export class Latest {
  #controller = new AbortController();

  /** @param {AbortSignal} parent */
  constructor(parent) {
    parent.addEventListener("abort", () => { this.#controller.abort(); });
  }

  next() {
    this.#controller.abort();
    this.#controller = new AbortController();
    return this.#controller.signal;
  }
}
