"""A prefix as an Arrow table. Only this module needs pyarrow, and only once it is called."""

import asyncio
import importlib
import json
import re
from collections.abc import Sequence
from typing import Any

from ._cluster import Cluster, Request
from ._errors import ForbiddenError, UnavailableError
from ._listing import AsyncListing
from ._threads import in_thread
from ._types import Data, Item
from ._wire import to_bytes

_ATTEMPTS = 5
_COLUMNS_MAX = 1000
_DEPTH_MAX = 16


async def to_arrow(cluster: Cluster, prefix: Data, columns: Sequence[str] | None,
                   revision: int | None, allow_partial: bool) -> Any:
    if isinstance(columns, str):
        raise TypeError("columns is a list of names, not one name")
    # The event loop also renews leases, so all long work runs on other threads.
    try:
        pa = await asyncio.wrap_future(in_thread(importlib.import_module, "pyarrow"))
    except ImportError as error:
        raise ImportError("to_arrow() needs pyarrow: pip install pyarrow") from error
    items, revision = await _whole_list(cluster, to_bytes(prefix), revision, allow_partial)
    return await asyncio.wrap_future(in_thread(_table, pa, items, columns, revision))


async def _whole_list(cluster: Cluster, prefix: bytes, revision: int | None,
                      allow_partial: bool) -> tuple[list[Item], int]:
    request = Request("GET", "/v1/kv", {"prefix": prefix, "revision": revision})
    listing = AsyncListing(cluster, request, page_size=2000, allow_changes=True)
    for _ in range(_ATTEMPTS):
        items: list[Item] = []
        revisions = set()
        async for page in listing.pages():
            if listing.filtered and not allow_partial:
                raise ForbiddenError("your rights hide a part of the prefix: name one that you may "
                                     "read, or pass allow_partial=True")
            revisions.add(listing.revision)
            if len(revisions) > 1 and not listing.filtered:
                break
            items += page
        else:
            return items, listing.revision
    raise UnavailableError("the nodes keep losing the snapshot of the list: try again later")


def _table(pa: Any, items: list[Item], wanted: Sequence[str] | None, revision: int) -> Any:
    objects = [_object_in(item.value) for item in items]
    names = _member_names(objects) if wanted is None else list(dict.fromkeys(wanted))
    if wanted is None and len(names) > _COLUMNS_MAX:
        raise ValueError(f"the values have {len(names)} different members: choose with columns=")
    columns = {"key": _text_or_bytes(pa, [to_bytes(item.key) for item in items]),
               "value": _text_or_bytes(pa, [item.value for item in items]),
               "revision": pa.array([item.mod_revision for item in items], pa.int64())}
    for member in names:
        name = member if _is_unicode(member) else ascii(member)
        while name in columns or (name != member and name in names):
            name = "value_" + name
        values = [each.get(member) for each in objects]
        if (common := _common_type(pa, values, 0)) is not None:
            columns[name] = pa.array(values, common)
        else:
            columns[name] = pa.array([_json_text(each) for each in values], pa.string())
    return pa.table(columns, metadata={"cairn.revision": str(revision)})


def _object_in(value: bytes) -> dict[str, Any]:
    try:
        parsed = json.loads(value)
    except (ValueError, RecursionError):
        return {}
    return parsed if isinstance(parsed, dict) else {}


def _member_names(objects: list[dict[str, Any]]) -> list[str]:
    return list(dict.fromkeys(name for each in objects for name in each))


def _is_unicode(text: str) -> bool:
    """JSON can escape half of a surrogate pair, which Arrow cannot hold."""
    return text.isascii() or not re.search("[\ud800-\udfff]", text)


def _json_text(value: Any) -> str | None:
    if value is None:
        return None
    text = json.dumps(value, ensure_ascii=False)
    return text if _is_unicode(text) else json.dumps(value)


def _text_or_bytes(pa: Any, values: list[bytes]) -> Any:
    column = pa.array(values, pa.binary())
    try:
        return column.cast(pa.string())
    except pa.ArrowInvalid:
        return column


def _common_type(pa: Any, values: list[Any], depth: int) -> Any:
    """Returns the Arrow type that holds all the values without loss, or None."""
    values = [each for each in values if each is not None]
    kinds = set(map(type, values))
    if kinds <= {str}:
        return pa.string() if all(map(_is_unicode, values)) else None
    if kinds == {bool}:
        return pa.bool_()
    if kinds == {int}:
        return pa.int64() if -2**63 <= min(values) and max(values) < 2**63 else None
    if kinds <= {int, float}:
        exact = all(abs(each) <= 2**53 for each in values if type(each) is int)
        return pa.float64() if exact else None
    if kinds == {list} and depth < _DEPTH_MAX:
        element = _common_type(pa, [inner for each in values for inner in each], depth + 1)
        return None if element is None else pa.list_(element)
    if kinds == {dict} and depth < _DEPTH_MAX:
        names = _member_names(values)
        if 0 < len(names) <= _COLUMNS_MAX and all(map(_is_unicode, names)):
            fields = {name: _common_type(pa, [each.get(name) for each in values], depth + 1)
                      for name in names}
            if all(field is not None for field in fields.values()):
                return pa.struct(fields)
    return None
