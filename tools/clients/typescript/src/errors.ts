/** Whether a failed write took effect. */
export type Committed = "no" | "yes" | "unknown" | "partial";

/** The server's answer to a failed request. */
export interface Problem {
  readonly code?: string;
  readonly status?: number;
  readonly detail?: string;
  readonly committed?: Committed;
  readonly [member: string]: unknown;
}

/** The base of all errors from the cluster or from the way to it. */
export class CairnError extends Error {
  protected static readonly code: string = "unknown";
  override name = "CairnError";
  /** The server's name for the error, such as "revision_mismatch". */
  readonly code: string;
  /** The HTTP status, if a server has answered. */
  readonly status: number | undefined;
  /** Whether a failed write took effect. */
  committed: Committed | undefined;

  /** @param problem The server's whole answer, with members such as `oldest_revision`. */
  constructor(message: string, readonly problem: Problem = {}, options?: ErrorOptions) {
    super(message, options);
    this.code = problem.code ?? new.target.code;
    this.status = problem.status;
    this.committed = problem.committed;
  }
}

/** The request is wrong, and repeating it does not help. */
export class BadRequestError extends CairnError {
  protected static override readonly code: string = "bad_request";
  override name = "BadRequestError";
}

/** A key, a value or a transaction exceeds a limit. */
export class TooLargeError extends BadRequestError {
  protected static override readonly code = "too_large";
  override name = "TooLargeError";
}

/** The token is missing, unknown, expired or revoked. */
export class UnauthenticatedError extends CairnError {
  protected static override readonly code = "unauthenticated";
  override name = "UnauthenticatedError";
}

/** The user lacks a right. */
export class ForbiddenError extends CairnError {
  protected static override readonly code = "forbidden";
  override name = "ForbiddenError";
}

/** The condition of a put or a delete does not hold. */
export class RevisionMismatchError extends CairnError {
  protected static override readonly code = "revision_mismatch";
  override name = "RevisionMismatchError";
}

/** Other writes were in the way of every attempt of a transaction. */
export class TxnConflictError extends CairnError {
  protected static override readonly code = "txn_conflict";
  override name = "TxnConflictError";
}

/** The revision or the events are no longer kept. */
export class CompactedError extends CairnError {
  protected static override readonly code = "compacted";
  override name = "CompactedError";
}

/** The lease has ended, or could not be renewed in time. */
export class LeaseLostError extends CairnError {
  protected static override readonly code = "lease_not_found";
  override name = "LeaseLostError";
}

/** Another client still held the lock when the wait was over. */
export class LockHeldError extends CairnError {
  protected static override readonly code = "lock_held";
  override name = "LockHeldError";
}

/** The lock has ended, or could not be renewed in time. */
export class LockLostError extends CairnError {
  protected static override readonly code = "lock_lost";
  override name = "LockLostError";
}

/** The lock of the fence has had a newer holder. */
export class StaleTokenError extends CairnError {
  protected static override readonly code = "stale_token";
  override name = "StaleTokenError";
}

/** A quota is used up, or the disk is full. */
export class QuotaExceededError extends CairnError {
  protected static override readonly code = "quota_exceeded";
  override name = "QuotaExceededError";
}

/** No node served the call within the timeout. It had no effect. */
export class UnavailableError extends CairnError {
  protected static override readonly code = "unavailable";
  override name = "UnavailableError";
}

/** No node confirmed the write within the timeout. It may have taken effect, or still may. */
export class OutcomeUnknownError extends CairnError {
  protected static override readonly code = "outcome_unknown";
  override name = "OutcomeUnknownError";
}

/** The TLS handshake failed with every node. */
export class TlsError extends CairnError {
  protected static override readonly code = "tls";
  override name = "TlsError";
}

/** The client, watch or mirror has been closed. */
export class ClosedError extends CairnError {
  protected static override readonly code = "closed";
  override name = "ClosedError";
}
