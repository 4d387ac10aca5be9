"""A list that fetches its pages as it is read."""

import base64
from collections.abc import AsyncGenerator, AsyncIterator
from dataclasses import replace

from ._cluster import Cluster, Request
from ._errors import CompactedError
from ._types import Item
from ._wire import item_of, to_bytes, to_key


class AsyncListing:
    """Items in key order. Each iteration reads them anew."""

    def __init__(self, cluster: Cluster, request: Request, limit: int | None = None,
                 page_size: int = 1000, *, allow_changes: bool = False) -> None:
        if limit is not None and limit < 0:
            raise ValueError("a limit must not be negative")
        self.revision = 0
        """The revision of the latest page. It rises only in a list that allows changes."""
        self.filtered = False
        """Whether the server reports that it left out keys which the user may not read."""
        self.prefixes: list[str] = []
        """With a delimiter, the folders of the pages that have been read so far."""
        self._cluster = cluster
        self._request = request
        self._limit = limit
        self._page_size = page_size
        self._allow_changes = (allow_changes or request.query.get("consistency")
                               not in (None, "linearizable", "lease"))

    async def pages(self) -> AsyncGenerator[list[Item], None]:
        """Yields the items of one answer at a time."""
        left, cursor, self.filtered = self._limit, None, False
        self.prefixes = []
        while left is None or left > 0:
            size = self._page_size if left is None else min(left, self._page_size)
            query = {**self._request.query, "limit": size, "cursor": cursor}
            try:
                page = await self._cluster.ask(replace(self._request, query=query))
            except CompactedError:
                if not (cursor and self._allow_changes) or query.get("revision"):
                    raise
                # Nodes of 0.10.0 go on unasked, and refuse the parameter.
                query["allow_changes"] = "true"
                page = await self._cluster.ask(replace(self._request, query=query))
            if cursor and page["revision"] != self.revision and not self._allow_changes:
                raise CompactedError("the cluster no longer keeps the moment that this list "
                                     "reads: start again, or pass allow_changes=True")
            self.revision = page["revision"]
            self.filtered |= page.get("filtered", False)
            folders = [*map(to_bytes, page.get("prefixes", ())),
                       *map(base64.b64decode, page.get("prefixes_base64", ()))]
            self.prefixes += map(to_key, sorted(folders, reverse=bool(query.get("reverse"))))
            yield [item_of(each) for each in page["items"]]
            if (cursor := page["next"]) is None:
                return
            if left is not None:
                left -= len(page["items"]) + len(folders)

    async def __aiter__(self) -> AsyncIterator[Item]:
        async for page in self.pages():
            for item in page:
                yield item
