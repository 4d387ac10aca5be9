"""Leases and the grants of locks, which renew themselves."""

import abc
import asyncio
import contextlib
import json
from dataclasses import replace
from time import monotonic
from typing import Self

from ._cluster import Cluster, Request, write_key
from ._errors import CairnError, LeaseLostError, LockHeldError, LockLostError
from ._resource import Resource
from ._types import Data, Duration
from ._wire import Json, checked_seconds, encode_members, escape

WAIT_MAX = 24 * 3600  # The server takes no longer wait in one request.
_CLOCK_MARGIN = 0.999  # The leader's clock may run slightly faster than ours.


class Renewed(Resource):
    """Its time counts from before each request, so it ends here before it ends in the cluster."""
    _lost: type[CairnError]

    def __init__(self, cluster: Cluster, ttl: Duration) -> None:
        super().__init__(cluster)
        self.ttl = checked_seconds("ttl", ttl)
        self._unanswered: Request | None = None  # a request for a grant
        self._renewal: Request | None = None  # set by the grant
        self._valid_until = 0.0

    @abc.abstractmethod
    async def _acquire(self) -> None:
        """Gets a grant with `_ask`, and then calls `_confirm`."""

    @abc.abstractmethod
    def _accept(self, grant: Json) -> Request:
        """Notes the grant, and returns the request that renews it."""

    @property
    def held(self) -> bool:
        """Whether the latest renewal still lasts. Only a fence makes that safe to act on."""
        return not self._closed and self.error is None and self._remaining() > 0

    async def wait_lost(self, timeout: Duration | None = None) -> bool:
        """Waits until it is lost or closed. Returns False after the timeout."""
        return await self._until(lambda: self.error or self._closed, timeout)

    def _remaining(self) -> float:
        return self._valid_until - monotonic()

    async def _open(self) -> Self:
        if self._ready and not self._closed and not self._stranded and not self.held:
            raise self._loss()
        return await super()._open()

    def _loss(self) -> Exception:
        return self._error or self._lost("it was not renewed within its ttl")

    async def _ask(self, request: Request) -> None:
        self._unanswered, self._renewal = request, None
        try:
            grant = await self._cluster.ask(request)
        except Exception:
            self._unanswered = None
            raise
        self._unanswered = None
        self._renewal = replace(self._accept(grant), attempt_timeout=self.ttl / 3)

    async def _confirm(self, asked: float) -> None:
        """A grant that came late may be old already, so it is renewed before it is used."""
        self._valid_until = asked + self.ttl * _CLOCK_MARGIN
        if self._remaining() < self.ttl * 2 / 3:
            await self._renew(self._cluster.timeout)

    async def _renew(self, timeout: float) -> None:
        assert self._renewal
        asked = monotonic()
        await self._cluster.send(replace(self._renewal, timeout=timeout))
        self._valid_until = asked + self.ttl * _CLOCK_MARGIN

    async def _run(self) -> None:
        await self._acquire()
        self._ready = True
        self._notify()
        try:
            while True:
                await asyncio.sleep(self._remaining() - self.ttl * 2 / 3)
                await self._renew(self._remaining())
        except self._lost:
            raise
        except Exception as cause:
            raise self._lost(f"it could not be renewed within its ttl: {cause}") from cause

    async def _clean_up(self) -> None:
        if self._ready and (isinstance(self._error, self._lost) or self._remaining() <= 0):
            raise self._loss()
        if self._unanswered:
            # The cancelled request may have been granted. Its idempotency key finds that grant.
            with contextlib.suppress(CairnError):
                await self._ask(replace(self._unanswered, wait=0,
                                        timeout=min(self.ttl, self._cluster.attempt_timeout)))
        if self._renewal:
            await self._cluster.send(replace(
                self._renewal, method="DELETE", idempotency_key=write_key(),
                timeout=min(self.ttl, self._cluster.timeout)))


class AsyncLease(Renewed):
    """Closing it deletes its keys, and raises LeaseLostError if it had been lost before."""
    _lost = LeaseLostError

    def __init__(self, cluster: Cluster, ttl: Duration, near: Data | None) -> None:
        super().__init__(cluster, ttl)
        self._body = json.dumps(encode_members({"ttl": ttl, "near": near})).encode()
        self._id: int | None = None

    @property
    def id(self) -> int:
        if self._id is None:
            raise RuntimeError("await the lease before you use it")
        return self._id

    def _accept(self, grant: Json) -> Request:
        self._id = int(grant["id"])
        return Request("PUT", f"/v1/leases/{self._id}")

    async def _acquire(self) -> None:
        asked = monotonic()
        await self._ask(Request("POST", "/v1/leases", body=self._body, idempotency_key=write_key()))
        await self._confirm(asked)


class LockGrant(Renewed):
    """One holding of a lock, from the request to the release."""
    _lost = LockLostError

    def __init__(self, cluster: Cluster, name: Data, value: bytes, ttl: Duration,
                 wait: float) -> None:
        super().__init__(cluster, ttl)
        self.token: int | None = None
        self.wait = wait
        self._path = "/v1/locks/" + escape(name)
        self._value = value

    def _accept(self, grant: Json) -> Request:
        self.token = grant["token"]
        return Request("PUT", self._path, {"token": self.token})

    async def _acquire(self) -> None:
        request = Request("PUT", self._path, {"ttl": self.ttl}, self._value,
                          idempotency_key=write_key())
        waits_until = monotonic() + self.wait
        while True:
            asked = monotonic()
            wait = max(0, min(WAIT_MAX, waits_until - asked))
            try:
                await self._ask(replace(request, wait=wait))
            except LockHeldError:
                if wait < WAIT_MAX:
                    raise
                continue
            with contextlib.suppress(LockLostError):  # The grant has run out unused: ask again.
                return await self._confirm(asked)
