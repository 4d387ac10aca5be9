"""Remembers which endpoint leads the sole partition, which saves a request a hop between nodes."""

import re
from time import monotonic
from typing import Any

from ._http import Endpoint

_SHUNNED_SECONDS = 30
# Any replica answers these by itself, so they stay at the node that was chosen for them.
_LOCAL_READS = ("causal", "bounded", "eventual")


def _address(host: str, port: int) -> tuple[str, int]:
    host = host.lower().strip("[]")
    return ("localhost" if host in ("127.0.0.1", "::1") else host), port


class Leader:
    def __init__(self, endpoints: list[Endpoint]) -> None:
        self._endpoints = {_address(each.host, each.port): each for each in endpoints}
        self._leader: Endpoint | None = None
        self._failed_at: dict[Endpoint, float] = {}

    def serving(self, query: dict[str, Any]) -> Endpoint | None:
        """Returns the leader if it is known and the request needs it."""
        return None if query.get("consistency") in _LOCAL_READS else self._leader

    def heard(self, field: str | None) -> None:
        """Takes the Cairn-Leader of an answer. It has a partition if there are several."""
        if field is None:
            return
        named = re.search(r'http="(.+):(\d+)"', field)
        leader = self._endpoints.get(_address(named[1], int(named[2]))) if named else None
        # The other nodes may reach a leader that this client does not.
        if leader in self._failed_at and monotonic() < self._failed_at[leader] + _SHUNNED_SECONDS:
            leader = None
        self._leader = None if "partition=" in field else leader

    def failed(self, endpoint: Endpoint) -> None:
        self._failed_at[endpoint] = monotonic()
        if self._leader is endpoint:
            self._leader = None
