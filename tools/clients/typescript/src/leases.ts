// Leases and locks, which renew themselves.
import { type Cluster, type Request, writeKey } from "./cluster.js";
import { ClosedError, LeaseLostError, LockHeldError, LockLostError } from "./errors.js";
import { Resource } from "./resource.js";
import { now, sleep } from "./timing.js";
import type { Data, Fence, LeaseOptions, LockOptions } from "./types.js";
import { encodeMembers, pathOf, toBytes } from "./wire.js";

export const WAIT_MAX_MS = 240_000; // Node's fetch gives up after five minutes without an answer.
const CLOCK_MARGIN = 0.999; // The leader's clock may run slightly faster than ours.

/** Its time counts from before each request, so it ends here before it ends in the cluster. */
abstract class Renewed extends Resource {
  readonly #renewal: Request;
  readonly #ttlMs: number;
  #validUntil = 0;

  /** @param ttl In seconds. */
  protected constructor(
    cluster: Cluster, readonly ttl: number, renewal: Pick<Request, "path" | "query">,
    private readonly Lost: typeof LeaseLostError | typeof LockLostError,
  ) {
    super(cluster);
    this.#ttlMs = ttl * 1000;
    this.#renewal = { method: "PUT", ...renewal, attemptTimeoutMs: this.#ttlMs / 3 };
  }

  /** Whether the latest renewal still lasts. Only a fence makes that safe to act on. */
  get held(): boolean {
    return !this.signal.aborted && this.#remainingMs() > 0;
  }

  /** A grant that came late may be old already, so it is renewed before it is used. */
  protected async start(asked: number): Promise<this> {
    this.#validUntil = asked + this.#ttlMs * CLOCK_MARGIN;
    try {
      if (this.#untilRenewalMs() < 0) await this.#renew(this.cluster.timeoutMs);
    } catch (error) {
      this.end(error);
      throw error;
    }
    this.#keep().catch((cause: unknown) => {
      const message = `it could not be renewed within its ttl: ${String(cause)}`;
      this.end(cause instanceof this.Lost ? cause : new this.Lost(message, {}, { cause }));
    });
    return this;
  }

  protected override async cleanUp(): Promise<void> {
    if (!(this.signal.reason instanceof ClosedError)) throw this.signal.reason;
    if (this.#remainingMs() <= 0) throw new this.Lost("it was not renewed within its ttl");
    await this.cluster.send({
      ...this.#renewal, method: "DELETE", idempotencyKey: writeKey(), cleansUp: true,
      timeoutMs: Math.min(this.#ttlMs, this.cluster.timeoutMs),
    });
  }

  #remainingMs(): number {
    return this.#validUntil - now();
  }

  #untilRenewalMs(): number {
    return this.#remainingMs() - (this.#ttlMs * 2) / 3;
  }

  async #renew(timeoutMs: number): Promise<void> {
    const asked = now();
    await this.cluster.send({ ...this.#renewal, timeoutMs, signal: this.signal });
    this.#validUntil = asked + this.#ttlMs * CLOCK_MARGIN;
  }

  async #keep(): Promise<never> {
    for (;;) {
      await sleep(this.#untilRenewalMs(), this.signal);
      if (this.#remainingMs() <= 0) throw new this.Lost("it was not renewed within its ttl");
      await this.#renew(this.#remainingMs());
    }
  }
}

/** Closing it deletes its keys, and throws LeaseLostError if it had been lost before. */
export class Lease extends Renewed {
  private constructor(cluster: Cluster, ttl: number, readonly id: string) {
    super(cluster, ttl, { path: `/v1/leases/${id}` }, LeaseLostError);
  }

  static async grant(cluster: Cluster, ttl: number, { near, signal }: LeaseOptions) {
    const asked = now();
    const { id } = await cluster.ask<{ id: string }>({
      method: "POST", path: "/v1/leases", idempotencyKey: writeKey(), signal,
      body: toBytes(JSON.stringify(encodeMembers({ ttl, near }))),
    });
    return new Lease(cluster, ttl, id).start(asked);
  }
}

/** Closing it releases it, and throws LockLostError if it had been lost before. */
export class Lock extends Renewed {
  /** Pass it to the reads and writes that the lock protects. */
  readonly fence: Fence;

  /** @param token The fencing token, which is higher than that of every earlier holder. */
  private constructor(cluster: Cluster, ttl: number, name: Data, readonly token: number) {
    super(cluster, ttl, { path: pathOf("locks", name), query: { token } }, LockLostError);
    this.fence = { name, token };
  }

  static async acquire(cluster: Cluster, name: Data, options: LockOptions): Promise<Lock> {
    const { value = "", ttl = 10, wait = Infinity, signal } = options;
    if (!(wait >= 0)) throw new RangeError("wait must not be negative");
    const request: Request = {
      method: "PUT", path: pathOf("locks", name), query: { ttl }, body: toBytes(value),
      idempotencyKey: writeKey(), signal,
    };
    const waitsUntil = now() + wait * 1000;
    for (;;) {
      const asked = now();
      const waitMs = Math.max(0, Math.min(WAIT_MAX_MS, waitsUntil - asked));
      try {
        const { token } = await cluster.ask<{ token: number }>({ ...request, waitMs });
        return await new Lock(cluster, ttl, name, token).start(asked);
      } catch (error) {
        const waitsOn = error instanceof LockHeldError && waitMs === WAIT_MAX_MS;
        // After LockLostError the grant has run out unused, so it is asked for again.
        if (!waitsOn && !(error instanceof LockLostError)) throw error;
      }
    }
  }
}
