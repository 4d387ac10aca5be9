"""The errors that calls raise, and which code of the server becomes which of them."""

from typing import Any, Literal


class CairnError(Exception):
    """The base of all errors from the cluster or from the way to it."""

    code: str = "unknown"
    """The server's name for the error, such as "revision_mismatch"."""
    status: int | None = None
    """The HTTP status, if a server has answered."""
    committed: Literal["no", "yes", "unknown", "partial"] | None = None
    """Whether a failed write took effect."""

    def __init__(self, message: str, problem: dict[str, Any] | None = None) -> None:
        super().__init__(message)
        self.problem = problem or {}
        """The server's whole answer, with members such as "oldest_revision"."""
        self.code = self.problem.get("code", self.code)
        self.status = self.problem.get("status")
        self.committed = self.problem.get("committed")


class BadRequestError(CairnError):
    """The request is wrong, and repeating it does not help."""
    code = "bad_request"


class TooLargeError(BadRequestError):
    """A key, a value or a transaction exceeds a limit."""
    code = "too_large"


class UnauthenticatedError(CairnError):
    """The token is missing, unknown, expired or revoked."""
    code = "unauthenticated"


class ForbiddenError(CairnError):
    """The user lacks a right."""
    code = "forbidden"


class RevisionMismatchError(CairnError):
    """The condition of a put or a delete does not hold."""
    code = "revision_mismatch"


class TxnConflictError(CairnError):
    """Other writes were in the way of every attempt of a transaction."""
    code = "txn_conflict"


class CompactedError(CairnError):
    """The revision or the events are no longer kept."""
    code = "compacted"


class LeaseLostError(CairnError):
    """The lease has ended, or could not be renewed in time."""
    code = "lease_not_found"


class LockHeldError(CairnError):
    """Another client still held the lock when the wait was over."""
    code = "lock_held"


class LockLostError(CairnError):
    """The lock has ended, or could not be renewed in time."""
    code = "lock_lost"


class StaleTokenError(CairnError):
    """The lock of the fence has had a newer holder."""
    code = "stale_token"


class QuotaExceededError(CairnError):
    """A quota is used up, or the disk is full."""
    code = "quota_exceeded"


class UnavailableError(CairnError):
    """No node served the call within the timeout. It had no effect."""
    code = "unavailable"


class OutcomeUnknownError(CairnError):
    """No node confirmed the write within the timeout. It may have taken effect, or still may."""
    code = "outcome_unknown"


class TlsError(CairnError):
    """The TLS handshake failed with every node."""
    code = "tls"


class ClosedError(CairnError):
    """The client, watch or mirror has been closed."""
    code = "closed"


_CLASSES: dict[str, type[CairnError]] = {
    **{kind.code: kind for kind in (
        RevisionMismatchError, TxnConflictError, CompactedError, LeaseLostError, LockHeldError,
        LockLostError, StaleTokenError)},
    "key_too_large": TooLargeError,
}
_CLASSES_BY_STATUS: dict[int, type[CairnError]] = {
    400: BadRequestError, 401: UnauthenticatedError, 403: ForbiddenError, 408: UnavailableError,
    413: TooLargeError, 414: TooLargeError, 422: BadRequestError, 429: UnavailableError,
    431: TooLargeError, 502: UnavailableError, 503: UnavailableError, 504: UnavailableError,
    507: QuotaExceededError,
}


def error_of(problem: dict[str, Any]) -> CairnError:
    """Chooses the class by the code, and for other codes by the status."""
    kind = _CLASSES.get(problem["code"], _CLASSES_BY_STATUS.get(problem["status"], CairnError))
    return kind(f"{problem['code']}: {problem.get('detail', '')}", problem)
