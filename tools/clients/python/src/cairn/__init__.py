"""Client for the Cairn replicated key-value store: `Client` blocks, `AsyncClient` uses asyncio."""

from ._blocking import Client, Lease, Listing, Lock, Mirror, Transaction, Watch
from ._client import AsyncClient
from ._errors import (BadRequestError, CairnError, ClosedError, CompactedError, ForbiddenError,
                      LeaseLostError, LockHeldError, LockLostError, OutcomeUnknownError,
                      QuotaExceededError, RevisionMismatchError, StaleTokenError, TlsError,
                      TooLargeError, TxnConflictError, UnauthenticatedError, UnavailableError)
from ._leases import AsyncLease
from ._listing import AsyncListing
from ._locks import AsyncLock
from ._transaction import AsyncTransaction
from ._types import (Comparison, Condition, Count, DeleteResult, Event, Fence, Holder, Item,
                     Operation, OperationResult, PutResult, TxnResult)
from ._watch import AsyncMirror, AsyncWatch

__all__ = [
    "AsyncClient", "AsyncLease", "AsyncListing", "AsyncLock", "AsyncMirror", "AsyncTransaction",
    "AsyncWatch", "BadRequestError", "CairnError", "Client", "ClosedError", "CompactedError",
    "Comparison", "Condition", "Count", "DeleteResult", "Event", "Fence", "ForbiddenError",
    "Holder", "Item", "Lease", "LeaseLostError", "Listing", "Lock", "LockHeldError",
    "LockLostError", "Mirror", "Operation", "OperationResult", "OutcomeUnknownError", "PutResult",
    "QuotaExceededError", "RevisionMismatchError", "StaleTokenError", "TlsError", "TooLargeError",
    "Transaction", "TxnConflictError", "TxnResult", "UnauthenticatedError", "UnavailableError",
    "Watch",
]
