"""The values that calls take and return."""

import json
from dataclasses import dataclass
from datetime import timedelta
from typing import Any, Literal, NamedTuple, Protocol, TypedDict

Data = str | bytes
"""A key or a value. Text is stored as UTF-8."""
Duration = float | timedelta
"""A number is in seconds."""
Consistency = Literal["linearizable", "lease", "causal", "bounded", "eventual"]


class HasLeaseId(Protocol):
    @property
    def id(self) -> int: ...


class _Valued:
    value: bytes

    @property
    def text(self) -> str:
        """The value as text. Raises UnicodeDecodeError if it is not UTF-8."""
        return self.value.decode()

    def json(self) -> Any:
        """Parses the value as JSON."""
        return json.loads(self.value)


@dataclass(frozen=True)
class Item(_Valued):
    """A key and its value. Bytes of a key that are not UTF-8 are escaped as in os.fsdecode()."""
    key: str
    value: bytes
    create_revision: int = 0
    mod_revision: int = 0
    version: int = 0
    lease: int | None = None
    ttl: float | None = None
    """The seconds that remain, if the key has a ttl and the server reports it."""


@dataclass(frozen=True)
class Holder(_Valued):
    """The holder of a lock, or the leader of an election."""
    token: int
    value: bytes


class Fence(NamedTuple):
    """Makes a call fail with StaleTokenError once the lock has had a newer holder."""
    name: Data
    token: int


class HasFence(Protocol):
    @property
    def fence(self) -> Fence: ...


Fencing = Fence | HasFence
"""A fence, or a lock, which stands for the fence that it has when the call begins."""


@dataclass(frozen=True)
class Event:
    type: Literal["put", "delete"]
    key: str
    revision: int
    item: Item | None
    """The new item, or None for a delete."""
    prev: Item | None
    """The item before the change, if the watch asked for it."""
    expired: bool
    """Whether the key was deleted because its lease or ttl ended."""


@dataclass(frozen=True)
class PutResult:
    revision: int
    version: int
    created: bool
    prev: Item | None


@dataclass(frozen=True)
class DeleteResult:
    """It is true if the key existed."""
    revision: int
    deleted: bool
    prev: Item | None

    def __bool__(self) -> bool:
        return self.deleted


class Count(int):
    """A number of keys."""
    filtered: bool = False
    """Whether the server reports that it left out keys which the user may not read."""


class Comparison(TypedDict, total=False):
    eq: Data | int
    ne: Data | int
    lt: Data | int
    le: Data | int
    gt: Data | int
    ge: Data | int


class Condition(TypedDict, total=False):
    """Names a key, a prefix or a range, and what must hold for it, as in the HTTP API."""
    key: Data
    prefix: Data
    start: Data
    end: Data
    exists: bool
    count: int | Comparison
    value: Data | int | Comparison
    version: int | Comparison
    mod_revision: int | Comparison
    create_revision: int | Comparison


class Operation(TypedDict, total=False):
    """Has one of the first seven members, and the options that it takes in the HTTP API."""
    put: Data
    delete: Data
    get: Data
    list: Data
    add: Data
    delete_prefix: Data
    claim: Data
    under: Data
    all: bool
    value: Data
    by: int
    limit: int
    start: Data
    end: Data
    reverse: bool
    lease: int | HasLeaseId
    ttl: Duration
    prev: bool
    keep_ttl: bool


@dataclass(frozen=True)
class OperationResult:
    """Only the fields that belong to the operation are set."""
    item: Item | None
    items: list[Item]
    more: bool
    value: int | None
    """The sum of an add."""
    version: int | None
    created: bool
    deleted: int
    prev: Item | None
    next: str | None = None
    """Set if a claim stopped early, after 10,000 keys or 4 MiB. Pass it as `start` to go on."""


@dataclass(frozen=True)
class TxnResult:
    """It is true if all conditions held."""
    succeeded: bool
    revision: int
    results: list[OperationResult]

    def __bool__(self) -> bool:
        return self.succeeded
