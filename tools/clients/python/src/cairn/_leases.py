"""Leases and locks, which renew themselves."""

import abc
import asyncio
import contextlib
import json
from dataclasses import replace
from time import monotonic

from ._cluster import Cluster, Request, write_key
from ._errors import CairnError, LeaseLostError, LockHeldError, LockLostError
from ._resource import Resource
from ._types import Data, Fence
from ._wire import encode_members, escape, to_bytes

WAIT_MAX = 24 * 3600  # The server takes no longer wait in one request.
_CLOCK_MARGIN = 0.999  # The leader's clock may run slightly faster than ours.


class Renewed(Resource):
    """Its time counts from before each request, so it ends here before it ends in the cluster."""
    _lost: type[CairnError]

    def __init__(self, cluster: Cluster, ttl: float) -> None:
        super().__init__(cluster)
        self.ttl = ttl
        self._renewal: Request | None = None  # set by the grant
        self._valid_until = 0.0

    @abc.abstractmethod
    async def _acquire(self) -> None:
        """Gets a grant, and passes it to `_confirm`."""

    @property
    def held(self) -> bool:
        """Whether the latest renewal still lasts. Only a fence makes that safe to act on."""
        return not self._closed and self.error is None and self._remaining() > 0

    async def wait_lost(self, timeout: float | None = None) -> bool:
        """Waits until it is lost or closed. Returns False after the timeout."""
        return await self._until(lambda: self.error or self._closed, timeout)

    def _remaining(self) -> float:
        return self._valid_until - monotonic()

    async def _confirm(self, renewal: Request, asked: float) -> None:
        """A grant that came late may be old already, so it is renewed before it is used."""
        self._renewal = replace(renewal, attempt_timeout=self.ttl / 3)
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
        if self._ready and self.error:
            raise self.error
        if self._ready and self._remaining() <= 0:
            raise self._lost("it was not renewed within its ttl")
        if self._renewal:
            await self._cluster.send(replace(
                self._renewal, method="DELETE", idempotency_key=write_key(),
                timeout=min(self.ttl, self._cluster.timeout)))


class AsyncLease(Renewed):
    """Closing it deletes its keys, and raises LeaseLostError if it had been lost before."""
    _lost = LeaseLostError

    def __init__(self, cluster: Cluster, ttl: float, near: Data | None) -> None:
        super().__init__(cluster, ttl)
        self._body = json.dumps(encode_members({"ttl": ttl, "near": near})).encode()
        self._id: int | None = None

    @property
    def id(self) -> int:
        if self._id is None:
            raise RuntimeError("await the lease before you use it")
        return self._id

    async def _acquire(self) -> None:
        asked = monotonic()
        grant = await self._cluster.ask(
            Request("POST", "/v1/leases", body=self._body, idempotency_key=write_key()))
        self._id = int(grant["id"])
        await self._confirm(Request("PUT", f"/v1/leases/{self._id}"), asked)


class AsyncLock(Renewed):
    """Closing it releases it, and raises LockLostError if it had been lost before."""
    _lost = LockLostError

    def __init__(self, cluster: Cluster, name: Data, value: Data, ttl: float,
                 wait: float | None) -> None:
        super().__init__(cluster, ttl)
        if wait is not None and not wait >= 0:
            raise ValueError("wait is a number of seconds, or None to wait without limit")
        self._name = name
        self._value = to_bytes(value)
        self._wait = float("inf") if wait is None else wait
        self._token: int | None = None

    @property
    def token(self) -> int:
        """The fencing token, which is higher than that of every earlier holder."""
        if self._token is None:
            raise RuntimeError("await the lock before you use it")
        return self._token

    @property
    def fence(self) -> Fence:
        """Pass it to the reads and writes that the lock protects."""
        return Fence(self._name, self.token)

    async def _acquire(self) -> None:
        path, key = "/v1/locks/" + escape(self._name), write_key()
        waits_until = monotonic() + self._wait
        while True:
            asked = monotonic()
            wait = max(0, min(WAIT_MAX, waits_until - asked))
            try:
                grant = await self._cluster.ask(Request(
                    "PUT", path, {"ttl": self.ttl}, self._value, idempotency_key=key, wait=wait))
            except LockHeldError:
                if wait < WAIT_MAX:
                    raise
                continue
            self._token = grant["token"]
            with contextlib.suppress(LockLostError):  # The grant has run out unused: ask again.
                return await self._confirm(Request("PUT", path, {"token": self._token}), asked)
