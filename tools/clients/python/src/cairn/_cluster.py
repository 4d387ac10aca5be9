"""Sends a request to whichever node serves it: connections, failover and retries."""

import asyncio
import contextlib
import json
import os
import random
import re
import ssl
import uuid
from collections import defaultdict
from collections.abc import Awaitable, Callable, Coroutine, Iterable
from dataclasses import dataclass, field
from datetime import timedelta
from time import monotonic
from typing import Any, TypeVar, cast

from ._attempts import Attempts
from ._errors import (CairnError, ClosedError, OutcomeUnknownError, TlsError, UnavailableError,
                      error_of)
from ._http import Connection, Endpoint
from ._leader import Leader
from ._types import Duration, Fence
from ._wire import Json, checked_seconds, escape, seconds

T = TypeVar("T")
Tls = ssl.SSLContext | str | os.PathLike[str]
_CALLS_MAX = 64
_ANSWER_ON_ITS_WAY = 0.2  # seconds
_TIMEOUT_CODES = ("timeout", "outcome_unknown")
_REPLAYED_STATUSES = (404, 409, 412, 422)
_UNREPLAYED_CODES = ("lock_held", "txn_conflict")
_REVISION_REFUSALS = ("bad_request", "future_revision", "upgrade_pending")


@dataclass
class Request:
    method: str
    path: str
    query: dict[str, Any] = field(default_factory=dict)
    body: bytes = b""
    headers: dict[str, str] = field(default_factory=dict)
    fence: Fence | None = None
    idempotency_key: str | None = None  # A request is a write if it has one.
    wait: float = 0  # how long the server may hold it back
    stream: bool = False
    causal: bool = False
    timeout: float | None = None
    attempt_timeout: float | None = None


@dataclass
class Response:
    endpoint: Endpoint
    connection: Connection
    status: int
    headers: dict[str, str]
    body: bytes = b""

    def json(self) -> Json:
        with contextlib.suppress(ValueError):
            if isinstance(members := json.loads(self.body), dict):
                return members
        raise CairnError(f"{self.endpoint.authority} did not answer with JSON: is it a Cairn node?")

    def error(self) -> CairnError:
        with contextlib.suppress(CairnError):
            if "code" in (problem := self.json()):
                return error_of({**problem, "status": self.status})
        return error_of({"code": f"http_{self.status}", "status": self.status,
                         "detail": f"the answer of {self.endpoint.authority} is not from Cairn"})

    def ends_call(self) -> bool:
        return self.status in (200, 304) or not isinstance(self.error(), UnavailableError)

    def is_refusal(self) -> bool:
        """Whether this attempt has had no effect for certain."""
        if self.status in (500, 502, 503, 504):
            return self.error().committed == "no"
        return self.status != 200


def write_key(given: str | None = None) -> str:
    """Returns the idempotency key for all attempts of one write."""
    return uuid.uuid4().hex if given is None else _header_value(given, "an idempotency key")


def backoff(failures: int, first: float, longest: float) -> float:
    return random.uniform(0.5, 1) * min(longest, first * (1 << min(failures, 20)))


def _is_replayed(error: CairnError) -> bool:
    """Whether every attempt with the same idempotency key gets this refusal."""
    return error.status in _REPLAYED_STATUSES and error.code not in _UNREPLAYED_CODES


def _header_value(text: str, what: str) -> str:
    if not isinstance(text, str):
        raise TypeError(f"{what} is a str, not {type(text).__name__}")
    if not re.fullmatch(r"[!-~]+", text):
        raise ValueError(f"{what} must consist of visible ASCII characters")
    return text


def _endpoints_of(given: str | Iterable[str]) -> list[Endpoint]:
    parts = given.split(",") if isinstance(given, str) else given
    urls = list(parts) if isinstance(parts, Iterable) else None
    if urls is None or not all(isinstance(url, str) for url in urls):
        raise TypeError("endpoints are URLs, in a list of str or in one str with commas")
    return [Endpoint(url) for url in urls]


def _context_of(tls: Tls | bool | None) -> ssl.SSLContext | None:
    if not tls or tls is True or hasattr(tls, "wrap_bio"):  # asyncio takes True for the defaults.
        return cast(ssl.SSLContext | None, tls)
    if not isinstance(tls, (str, os.PathLike)):
        raise TypeError("tls is an ssl.SSLContext, or the path of the CA's certificate")
    try:
        return ssl.create_default_context(cafile=os.fspath(tls))
    except OSError as cause:
        # The message does not repeat the path, which may be the text of a key.
        raise ValueError(f"tls must name the CA's PEM file: {cause}") from None


def _parameter(value: Any) -> str:
    if isinstance(value, (float, timedelta)):
        return f"{seconds(value):.3f}"
    return str(int(value)) if isinstance(value, int) else escape(value)


class _Pool:
    """What belongs to one event loop."""

    def __init__(self) -> None:
        self.slots = asyncio.Semaphore(_CALLS_MAX)
        self.idle: dict[Endpoint, list[Connection]] = defaultdict(list)
        self.busy: set[Connection] = set()
        self.tasks: set[asyncio.Task[None]] = set()  # An event loop holds its tasks weakly.


@dataclass
class _Call:
    """The state of one request over all its attempts."""
    request: Request
    deadline: float
    waits_until: float
    uncertain: int = 0  # how many attempts may have taken effect
    named: int = 0  # as Cairn-Min-Revision
    timed_out: set[Endpoint] = field(default_factory=set)  # by their own timeout, when last asked
    # Replaces `attempt_timeout` in waits, at the nodes that it was too short for.
    probe_timeouts: dict[Endpoint, float] = field(default_factory=dict)


class Cluster:
    def __init__(self, endpoints: str | Iterable[str], token: str | Callable[[], str] | None,
                 tls: Tls | None, timeout: Duration, attempt_timeout: Duration) -> None:
        timeout = checked_seconds("timeout", timeout)
        attempt_timeout = checked_seconds("attempt_timeout", attempt_timeout)
        tls = _context_of(tls)
        self._endpoints = _endpoints_of(endpoints)
        if not self._endpoints:
            raise ValueError("name at least one endpoint, such as http://localhost:8001")
        secure = [endpoint.secure for endpoint in self._endpoints]
        if (tls or any(secure)) and not all(secure):
            raise ValueError("with TLS, every endpoint must begin with https://")
        if not (timeout > 0 and attempt_timeout > 0):
            raise ValueError("a timeout must be a positive number of seconds")
        self._tls = tls or (ssl.create_default_context() if all(secure) else None)
        self._token = token
        self._current = 0
        self._leader = Leader(self._endpoints)
        self._pools: dict[asyncio.AbstractEventLoop, _Pool] = {}
        self._closers: dict[int, Callable[[], Awaitable[None]]] = {}
        self._closed = False
        self.closing = False
        self.timeout = timeout
        self.attempt_timeout = attempt_timeout
        self.newest_revision = 0
        self._orders_writes = False

    @property
    def pool(self) -> _Pool:
        """A forked process and a second asyncio.run() begin with connections of their own."""
        loop = asyncio.get_running_loop()
        if loop not in self._pools:
            for ended in filter(lambda each: each.is_closed(), list(self._pools)):
                self._pools.pop(ended, None)
            self._pools[loop] = _Pool()
        return self._pools[loop]

    def adopt(self, resource: object, close: Callable[[], Awaitable[None]]) -> None:
        """Closing the client will call `close`, unless the resource is forgotten before."""
        if self.closing:
            raise ClosedError("the client is closed")
        self._closers[id(resource)] = close

    def forget(self, resource: object) -> None:
        self._closers.pop(id(resource), None)

    def spawn(self, work: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
        """Runs work that must go on if its caller is cancelled, and then fails in silence."""
        task, tasks = asyncio.create_task(work), self.pool.tasks
        tasks.add(task)
        task.add_done_callback(tasks.discard)
        task.add_done_callback(lambda _: task.cancelled() or task.exception())
        return task

    async def close(self) -> None:
        self.closing = True
        await asyncio.shield(self.spawn(self._close()))

    async def _close(self) -> None:
        await asyncio.gather(*(close() for close in list(self._closers.values())))
        self._closed = True
        for connection in list(self.pool.busy):
            self.discard(connection)
        await self.close_idle()

    async def close_idle(self) -> None:
        for connections in self.pool.idle.values():
            while connections:
                connections.pop().close()
        await asyncio.sleep(0)  # A transport closes its socket in the loop's next turn.

    def discard(self, connection: Connection) -> None:
        for pool in list(self._pools.values()):
            pool.busy.discard(connection)
        connection.close()

    def avoid(self, endpoint: Endpoint) -> None:
        """Moves on to the next node, unless another call has done so already."""
        self._leader.failed(endpoint)
        if self._endpoints[self._current] is endpoint:
            self._current = (self._current + 1) % len(self._endpoints)

    async def ask(self, request: Request) -> Json:
        return (await self.send(request)).json()

    async def send(self, request: Request) -> Response:
        timeout = self.timeout if request.timeout is None else request.timeout
        call = _Call(request, monotonic() + timeout, monotonic() + request.wait)
        if request.causal or (request.idempotency_key is not None and self._orders_writes):
            call.named = self.newest_revision
        if request.wait or request.stream or request.timeout is not None:
            return await self._retry(call)  # Waits take no slot, and renewals need none.
        slots = self.pool.slots
        try:
            async with asyncio.timeout(timeout):
                await slots.acquire()
        except TimeoutError:
            raise self._final(call, UnavailableError("too many calls are in flight")) from None
        try:
            return await self._retry(call)
        finally:
            slots.release()

    async def _retry(self, call: _Call) -> Response:
        def discard(response: Response) -> None:
            if call.request.stream and response.status == 200:
                self.discard(response.connection)

        attempts = Attempts(Response.ends_call, discard)
        try:
            return await self._try_nodes(call, attempts)
        finally:
            attempts.drop_overdue()

    async def _try_nodes(self, call: _Call, attempts: Attempts[Response]) -> Response:
        refused_tls: set[Endpoint] = set()
        late: Response | None = None
        failures = 0
        # An attempt with less time than this would only make the outcome uncertain.
        shortest = (call.deadline - monotonic()) / 10
        while not self._closed:
            leader = None if call.request.stream else self._leader.serving(call.request.query)
            endpoint, began, pause = leader or self._endpoints[self._current], monotonic(), 0.0
            try:
                response, late = late or await self._attempt(endpoint, call, attempts), None
            except OSError as cause:
                reason = f"{endpoint.authority}: {str(cause) or 'no answer in time'}"
                error: CairnError = UnavailableError(f"no node answered; last {reason}")
                if isinstance(cause, ssl.SSLError) and not isinstance(cause, ssl.SSLEOFError):
                    refused_tls.add(endpoint)
                    if len(refused_tls) == len(self._endpoints):
                        error = TlsError(f"check the certificates; {reason}")
                error.__cause__ = cause
            else:
                self._leader.heard(response.headers.get("cairn-leader"))
                if response.status in (200, 304):
                    return response
                error = response.error()
                if error.code in _TIMEOUT_CODES:
                    call.timed_out.add(response.endpoint)
                if self._withdraws_revision(call, error):
                    attempts.drop_overdue()
                    continue
                if error.status == 429 and response.headers.get("retry-after", "").isdecimal():
                    pause = int(response.headers["retry-after"])
            if not isinstance(error, UnavailableError):
                return await self._settle(call, attempts, error)
            self.avoid(endpoint)
            # The time in which the server was asked to wait does not count against the timeout.
            call.deadline += max(0, min(monotonic(), call.waits_until) - began)
            failures += 1
            if failures % len(self._endpoints) == 0:
                pause += backoff(failures // len(self._endpoints), 0.02, 1)
            if monotonic() + pause + shortest < call.deadline:
                late = await attempts.pause(pause)
            elif not (late := await attempts.late_answer(call.deadline - monotonic())):
                raise self._final(call, error)
        raise self._final(call, ClosedError("the client is closed"))

    async def _settle(self, call: _Call, attempts: Attempts[Response],
                      error: CairnError) -> Response:
        """Raises the refusal, unless an attempt of the write that is still open succeeds."""
        is_write = call.request.idempotency_key is not None
        while is_write and call.uncertain and not _is_replayed(error):
            if not (late := await attempts.late_answer(call.deadline - monotonic())):
                break
            if late.status == 200:
                return late
            if _is_replayed(late.error()):
                error = late.error()
        raise self._final(call, error)

    def _withdraws_revision(self, call: _Call, error: CairnError) -> bool:
        """The cluster may have been replaced, by an older release or by one from a backup."""
        detail = str(error.problem.get("detail", "")).lower().replace("-", "_")
        if not call.named or "min_revision" not in detail or error.code not in _REVISION_REFUSALS:
            return False
        if error.code != "upgrade_pending" and self.newest_revision == call.named:
            self.newest_revision = 0
        call.named = 0
        return True

    @staticmethod
    def _final(call: _Call, error: CairnError) -> CairnError:
        """Makes the error of the last attempt tell the truth about all attempts."""
        if call.request.idempotency_key is None:
            return error
        if not call.uncertain or _is_replayed(error):
            error.committed = error.committed or ("unknown" if error.status == 500 else "no")
            return error
        if isinstance(error, UnavailableError):
            cause, error = error, OutcomeUnknownError(f"the write may have taken effect: {error}")
            error.__cause__ = cause
        error.committed = "unknown"
        return error

    async def _attempt(self, endpoint: Endpoint, call: _Call,
                       attempts: Attempts[Response]) -> Response:
        limit = min(self.attempt_timeout, call.request.attempt_timeout or self.attempt_timeout,
                    call.deadline - monotonic())
        wait = max(0.0, call.waits_until - monotonic())
        # Only an attempt that stays open gets all the time. A wait gets it once it has needed it,
        # since a node that is cut off ends waits and watches by that time.
        patient = endpoint in call.timed_out if wait else not attempts.is_overdue_at(endpoint)
        call.timed_out.discard(endpoint)
        left = call.deadline - monotonic() if patient and not call.request.stream else 0
        exchange = self._exchange(endpoint, call, wait, left - _ANSWER_ON_ITS_WAY)
        if not wait:
            return await attempts.run(endpoint, exchange, limit)
        # Waits must not overlap, because hanging up on one gives back the lock that another has
        # been granted. So a node that was too slow is left, and gets twice the time next turn.
        probe_timeout = call.probe_timeouts.get(endpoint, self.attempt_timeout)
        try:
            return await self.while_alive(endpoint, exchange, wait + max(limit, left),
                                          probe_timeout)
        except TimeoutError:
            call.probe_timeouts[endpoint] = min(2 * probe_timeout, self.timeout)
            raise

    async def while_alive(self, endpoint: Endpoint, work: Coroutine[Any, Any, T], limit: float,
                          probe_timeout: float) -> T:
        """Waits long for `work`, but raises OSError as soon as the node fails a health check."""
        task = asyncio.create_task(work)
        try:
            async with asyncio.timeout(limit):
                while not (await asyncio.wait([task], timeout=probe_timeout))[0]:
                    try:
                        async with asyncio.timeout(probe_timeout):
                            await self._exchange(endpoint, _Call(Request("GET", "/livez"), 0, 0), 0)
                    except OSError:
                        if not task.done():
                            raise
            return task.result()
        finally:
            if not task.cancel() and not task.cancelled():
                task.exception()  # Otherwise asyncio would log an error that nobody has seen.

    async def _exchange(self, endpoint: Endpoint, call: _Call, wait: float,
                        allowed: float = 0) -> Response:
        request, pool = call.request, self.pool
        query = "&".join(f"{name}={_parameter(value)}"
                         for name, value in {**request.query, "wait": wait or None}.items()
                         if value is not None and value is not False)
        target = endpoint.path + request.path + (query and "?" + query)
        headers = {"Host": endpoint.authority, **self._headers(request)}
        if call.named:
            headers["Cairn-Min-Revision"] = str(call.named)
        if allowed > 0:
            headers["Cairn-Timeout"] = f"{min(allowed, 600):.3f}"
        connection = await self._connect(endpoint)
        try:
            call.uncertain += 1
            status, fields = await connection.request(request.method, target, headers, request.body)
            response = Response(endpoint, connection, status, fields)
            if request.stream and status == 200:
                return response
            pieces = []
            while piece := await connection.read():
                pieces.append(piece)
        except BaseException:
            self.discard(connection)
            raise
        if connection.is_reusable() and len(pool.idle[endpoint]) < _CALLS_MAX:
            pool.busy.discard(connection)
            pool.idle[endpoint].append(connection)
        else:
            self.discard(connection)
        if "cairn-revision" in fields:
            self.newest_revision = max(self.newest_revision, int(fields["cairn-revision"]))
            self._orders_writes = "cairn-ordered-writes" in fields
        response.body = b"".join(pieces)
        if response.is_refusal():
            call.uncertain -= 1
        return response

    async def _connect(self, endpoint: Endpoint) -> Connection:
        idle = self.pool.idle[endpoint]
        while idle and not idle[-1].is_reusable():
            idle.pop().close()
        connection = idle.pop() if idle else await Connection.open(endpoint, self._tls)
        if self._closed:
            connection.close()
            raise ConnectionAbortedError("the client is closed")
        self.pool.busy.add(connection)
        return connection

    def _headers(self, request: Request) -> dict[str, str]:
        headers = dict(request.headers)
        if self._token is not None:
            token = self._token() if callable(self._token) else self._token
            token = token.strip() if isinstance(token, str) else token
            headers["Authorization"] = "Bearer " + _header_value(token, "a token")
        if request.idempotency_key is not None:
            headers["Idempotency-Key"] = request.idempotency_key
        if request.fence is not None:
            headers["If-Fence"] = f"{escape(request.fence.name)}={request.fence.token:d}"
        return headers
