// Leases and locks, which renew themselves.
import { type Cluster, type Request, writeKey } from "./cluster.js";
import { ClosedError, LeaseLostError, LockHeldError, LockLostError } from "./errors.js";
import { checkOptions } from "./options.js";
import { Resource } from "./resource.js";
import { now, sleep } from "./timing.js";
import type { Data, Fence, LeaseOptions, LockOptions } from "./types.js";
import { encodeMembers, pathOf, toBytes, toJson } from "./wire.js";

export const WAIT_MAX_MS = 240_000; // Node's fetch gives up after five minutes without an answer.
const CLOCK_MARGIN = 0.999; // The leader's clock may run slightly faster than ours.

type Renewal = Pick<Request, "path" | "query">;

function release(cluster: Cluster, renewal: Renewal, ttl: number): Promise<unknown> {
  return cluster.send({
    ...renewal, method: "DELETE", idempotencyKey: writeKey(), cleansUp: true,
    timeoutMs: Math.min(ttl * 1000, cluster.timeoutMs),
  });
}

/**
 * Runs `take`, which sends the request for a grant. A request that is aborted, or whose client is
 * closed, may have been granted already. Its idempotency key finds that grant, to give it back.
 */
async function obtain<T extends Renewed>(
  cluster: Cluster, request: Request, ttl: number, renewalOf: (grant: never) => Renewal,
  take: () => Promise<T>,
): Promise<T> {
  const checkWanted = () => {
    request.signal?.throwIfAborted();
    if (cluster.closed) throw new ClosedError("the client is closed");
  };
  checkWanted();
  if (Number.isNaN(ttl * 1000)) throw new RangeError("ttl must be a number of seconds");
  const taken = take().then(async (renewed) => {
    if (request.signal?.aborted || cluster.closed) await renewed.close().catch(() => undefined);
    return renewed;
  });
  void cluster.finishBeforeClosing(taken.catch(async () => {
    if (!request.signal?.aborted && !cluster.closed) return;
    const timeoutMs = Math.min(ttl * 1000, cluster.attemptTimeoutMs);
    const repeat = { ...request, signal: undefined, cleansUp: true, timeoutMs };
    await release(cluster, renewalOf(await cluster.ask<never>(repeat)), ttl);
  }));
  const renewed = await taken;
  if (renewed.signal.aborted) checkWanted();
  return renewed;
}

/** Its time counts from before each request, so it ends here before it ends in the cluster. */
abstract class Renewed extends Resource {
  readonly #renewal: Request;
  readonly #ttlMs: number;
  #validUntil = 0;

  /** @param ttl In seconds. */
  protected constructor(
    cluster: Cluster, readonly ttl: number, renewal: Renewal,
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
    await release(this.cluster, this.#renewal, this.ttl);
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

function leaseRenewal({ id }: { id: string }): Renewal {
  return { path: `/v1/leases/${id}` };
}

function lockRenewal(name: Data, { token }: { token: number }): Renewal {
  return { path: pathOf("locks", name), query: { token } };
}

/** Closing it deletes its keys, and throws LeaseLostError if it had been lost before. */
export class Lease extends Renewed {
  private constructor(cluster: Cluster, ttl: number, readonly id: string) {
    super(cluster, ttl, leaseRenewal({ id }), LeaseLostError);
  }

  static async grant(cluster: Cluster, ttl: number, options: LeaseOptions): Promise<Lease> {
    checkOptions("lease", options);
    const request: Request = {
      method: "POST", path: "/v1/leases", idempotencyKey: writeKey(), signal: options.signal,
      body: toBytes(toJson(encodeMembers({ ttl, near: options.near }))),
    };
    return obtain(cluster, request, ttl, leaseRenewal, async () => {
      const asked = now();
      const { id } = await cluster.ask<{ id: string }>(request);
      return new Lease(cluster, ttl, id).start(asked);
    });
  }
}

/** Closing it releases it, and throws LockLostError if it had been lost before. */
export class Lock extends Renewed {
  /** Pass it to the reads and writes that the lock protects. */
  readonly fence: Fence;

  /** @param token The fencing token, which is higher than that of every earlier holder. */
  private constructor(cluster: Cluster, ttl: number, name: Data, readonly token: number) {
    super(cluster, ttl, lockRenewal(name, { token }), LockLostError);
    this.fence = { name, token };
  }

  static async acquire(
    cluster: Cluster, name: Data, options: LockOptions, candidate?: { value: Data },
  ): Promise<Lock> {
    checkOptions("lock", options);
    const { value = "" } = candidate ?? options;
    const { ttl = 10, wait = Infinity, signal } = options;
    if (!(wait >= 0)) throw new RangeError("wait must not be negative");
    const request: Request = {
      method: "PUT", path: pathOf("locks", name), query: { ttl }, body: toBytes(value),
      idempotencyKey: writeKey(), signal,
    };
    const waitsUntil = now() + wait * 1000;
    const renewalOf = (grant: { token: number }) => lockRenewal(name, grant);
    return obtain(cluster, request, ttl, renewalOf, async () => {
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
    });
  }
}
