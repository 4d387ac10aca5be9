"""Converts between Python's values and the URLs and JSON of the HTTP API."""

import base64
import math
from collections.abc import Mapping
from datetime import timedelta
from numbers import Real
from typing import Any
from urllib.parse import quote

from ._types import Data, Duration, Fence, Fencing, HasLeaseId, Item, OperationResult, TxnResult

Json = dict[str, Any]
_DATA_MEMBERS = {"key", "prefix", "start", "end", "value", "put", "delete", "get", "list", "add",
                 "delete_prefix", "claim", "under", "near"}


def to_bytes(data: Data) -> bytes:
    if isinstance(data, str):
        return data.encode("utf-8", "surrogateescape")
    if isinstance(data, (bytes, bytearray, memoryview)):
        return bytes(data)
    raise TypeError(f"a key or a value is str or bytes, not {type(data).__name__}: "
                    "convert it with str() or json.dumps()")


def to_key(data: Data) -> str:
    return to_bytes(data).decode("utf-8", "surrogateescape")


def escape(data: Data) -> str:
    """Escapes slashes too, so that no proxy takes a part of a key for a path segment."""
    return quote(to_bytes(data), safe="")


def seconds(time: Duration) -> float:
    return time.total_seconds() if isinstance(time, timedelta) else time


def checked_seconds(name: str, time: Duration) -> float:
    """For a time that the client itself counts with. The server checks the others."""
    if not isinstance(time, (Real, timedelta)):
        raise TypeError(f"{name} is a number of seconds or a timedelta, not {type(time).__name__}")
    return seconds(time)


def wait_seconds(time: Duration | None) -> float | None:
    """Returns None for a wait without limit."""
    if time is not None and math.isnan(checked_seconds("timeout", time)):
        raise ValueError("a time to wait is a number of seconds, a timedelta or None, but not NaN")
    return None if time is None or time == math.inf else seconds(time)


def lease_id(lease: int | HasLeaseId | None) -> int | None:
    if lease is None or isinstance(lease, int):
        return lease
    if not hasattr(lease, "id"):
        raise TypeError(f"lease is a lease or its id as an int, not {type(lease).__name__}")
    return lease.id


def fence_of(fencing: Fencing | None) -> Fence | None:
    """Call it once for all requests of a call: a lock that is entered again has a newer token."""
    fence: Any = getattr(fencing, "fence", fencing)
    if fence is None:
        return None
    if not (hasattr(fence, "name") and hasattr(fence, "token")):
        raise TypeError(f"fence is a lock or a Fence(name, token), not {type(fence).__name__}")
    return Fence(fence.name, fence.token)


def encode_members(members: Mapping[str, Any]) -> Json:
    """Leaves out options that are None, and sends keys and values as base64."""
    def encoded(data: Data) -> str:
        return base64.b64encode(to_bytes(data)).decode()

    result: Json = {}
    for name, value in members.items():
        if value is None and name in ("near", "lease", "ttl"):
            continue
        operands = value.values() if isinstance(value, Mapping) else [value]
        compares_numbers = name == "value" and all(type(each) is int for each in operands)
        if name == "ttl":
            result[name] = seconds(value)
        elif name == "lease" and not isinstance(value, str):
            result[name] = lease_id(value)
        elif name not in _DATA_MEMBERS or compares_numbers:
            result[name] = value
        elif name == "value" and isinstance(value, Mapping):
            result["value_base64"] = {relation: encoded(each) for relation, each in value.items()}
        else:
            result[name + "_base64"] = encoded(value)
    return result


def bytes_of(members: Json, name: str) -> bytes:
    if name + "_base64" in members:
        return base64.b64decode(members[name + "_base64"])
    return to_bytes(members.get(name) or "")


def item_of(members: Json) -> Item:
    return Item(to_key(bytes_of(members, "key")), bytes_of(members, "value"),
                members["create_revision"], members["mod_revision"], int(members["version"]),
                _number(members.get("lease")), members.get("ttl"))


def optional_item(members: Json | None) -> Item | None:
    return item_of(members) if members else None


def txn_result_of(answer: Json) -> TxnResult:
    return TxnResult(answer["succeeded"], answer["revision"], [
        OperationResult(
            item=optional_item(each.get("item")), items=list(map(item_of, each.get("items", []))),
            more=each.get("more", False), value=_number(each.get("value")),
            version=_number(each.get("version")), created=each.get("created", False),
            deleted=each.get("deleted", 0), prev=optional_item(each.get("prev")),
            next=to_key(bytes_of(each, "next")) or None)
        for each in answer["results"]])


def _number(text: str | None) -> int | None:
    return None if text is None else int(text)
