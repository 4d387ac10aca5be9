import type { Cluster } from "./cluster.js";
import { ClosedError } from "./errors.js";
import { warn } from "./options.js";

/** The base of everything that works in the background until it is closed. */
export abstract class Resource implements AsyncDisposable {
  readonly #controller = new AbortController();
  #closing: Promise<unknown> | undefined;
  #usedBy: "nobody" | "a block" | "a past block" = "nobody";

  protected constructor(protected readonly cluster: Cluster) {
    cluster.resources.add(this);
  }

  /** Aborts when it is closed, or when it ends by itself. Its `reason` is then the error. */
  get signal(): AbortSignal {
    return this.#controller.signal;
  }

  /** Ends it. Closing it again only waits for that. */
  async close(): Promise<void> {
    if (this.#closing) {
      await this.#closing;
      return;
    }
    // It begins a moment later, because a listener of the signal may close it again.
    const cleaned = Promise.resolve().then(() => this.cleanUp?.());
    this.#closing = this.cluster.finishBeforeClosing(cleaned);
    this.end(new ClosedError("it has been closed"));
    await cleaned;
  }

  /** `await using` reads this as its block begins, which is the only chance to stop that block. */
  get [Symbol.asyncDispose](): () => Promise<void> {
    if (this.#usedBy === "a past block") {
      throw new ClosedError("an earlier `await using` has closed it: open another");
    }
    if (this.#usedBy === "a block" || this.signal.aborted) {
      warn("`await using` acquires nothing: open a lock, lease, watch or mirror for each block");
    }
    this.#usedBy = "a block";
    return () => {
      this.#usedBy = "a past block";
      return this.close();
    };
  }

  protected end(reason: unknown): void {
    this.cluster.resources.delete(this);
    this.#controller.abort(reason);
  }

  /** Gives back what it has acquired. */
  protected cleanUp?(): Promise<void>;
}
