// Turns a failed answer or a failed fetch into an error.
import * as errors from "./errors.js";

type ErrorClass = new (message: string, problem: errors.Problem) => errors.CairnError;

const BY_CODE = new Map<string, ErrorClass>([
  ["revision_mismatch", errors.RevisionMismatchError], ["txn_conflict", errors.TxnConflictError],
  ["compacted", errors.CompactedError], ["lease_not_found", errors.LeaseLostError],
  ["lock_held", errors.LockHeldError], ["lock_lost", errors.LockLostError],
  ["stale_token", errors.StaleTokenError], ["key_too_large", errors.TooLargeError],
]);
const BY_STATUS: Partial<Record<number, ErrorClass>> = {
  400: errors.BadRequestError, 401: errors.UnauthenticatedError, 403: errors.ForbiddenError,
  408: errors.UnavailableError, 413: errors.TooLargeError, 414: errors.TooLargeError,
  422: errors.BadRequestError, 429: errors.UnavailableError, 431: errors.TooLargeError,
  502: errors.UnavailableError, 503: errors.UnavailableError, 504: errors.UnavailableError,
  507: errors.QuotaExceededError,
};

export function parseObject(text: string): object | undefined {
  try {
    const value: unknown = JSON.parse(text);
    return typeof value === "object" && value !== null ? value : undefined;
  } catch {
    return undefined;
  }
}

/** Chooses the class by the code, and for other codes by the status. */
export function errorOf(endpoint: string, status: number, body: string): errors.CairnError {
  const problem = {
    code: `http_${status}`, detail: `the answer of ${endpoint} is not from Cairn`,
    ...parseObject(body), status,
  };
  const Class = BY_CODE.get(problem.code) ?? BY_STATUS[status] ?? errors.CairnError;
  return new Class(`${problem.code}: ${problem.detail}`, problem);
}

/** `instanceof` would miss the errors of another realm, such as Node's own under Jest. */
type ErrorLike = { cause?: unknown; code?: string | number; message?: string } | null | undefined;

/** Node says why a fetch failed. A browser does not, so there the request may have been sent. */
export function diagnose(failure: unknown): { reason: string; tls: boolean; sent: boolean } {
  const cause = (failure as ErrorLike)?.cause ?? failure;
  const code = String((cause as ErrorLike)?.code ?? "");
  const untrusted = /CERT|^UNABLE_TO_/.test(code);
  const unreached = /^(ECONNREFUSED|ENOTFOUND|EAI_AGAIN|UND_ERR_CONNECT_TIMEOUT)$/.test(code);
  return {
    reason: (cause as ErrorLike)?.message || code || String(cause),
    tls: untrusted || /^(ERR_SSL_|ERR_TLS_|EPROTO$)/.test(code),
    sent: !untrusted && !unreached,
  };
}
