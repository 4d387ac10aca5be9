import type { Cluster } from "./cluster.js";
import { ClosedError } from "./errors.js";

/** The base of everything that works in the background until it is closed. */
export abstract class Resource implements AsyncDisposable {
  readonly #controller = new AbortController();
  #closed = false;

  protected constructor(protected readonly cluster: Cluster) {
    cluster.resources.add(this);
  }

  /** Aborts when it is closed, or when it ends by itself. Its `reason` is then the error. */
  get signal(): AbortSignal {
    return this.#controller.signal;
  }

  /** Ends it. Closing it again does nothing. */
  async close(): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    this.end(new ClosedError("it has been closed"));
    await this.cleanUp?.();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  protected end(reason: unknown): void {
    this.cluster.resources.delete(this);
    this.#controller.abort(reason);
  }

  /** Gives back what it has acquired. */
  protected cleanUp?(): Promise<void>;
}
