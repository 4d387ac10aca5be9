"""HTTP/1.1 on asyncio, which the standard library lacks. Every failure is an OSError."""

import asyncio
import contextlib
import os
import re
import socket
import ssl
from concurrent.futures import Future
from typing import Any
from urllib.parse import urlsplit

from ._threads import in_thread

_READ_BYTES = 1 << 16
_NEXT_ADDRESS_AFTER = 0.25  # seconds, as RFC 8305 advises


async def _connect(family: int, kind: int, protocol: int, _: str, address: Any) -> socket.socket:
    with contextlib.ExitStack() as on_failure:
        link = on_failure.enter_context(socket.socket(family, kind, protocol))
        link.setblocking(False)
        await asyncio.get_running_loop().sock_connect(link, address)
        on_failure.pop_all()
    return link


def _close_unused(attempt: asyncio.Task[socket.socket]) -> None:
    if not attempt.cancelled() and attempt.exception() is None:
        attempt.result().close()


class Endpoint:
    def __init__(self, url: str) -> None:
        parts = urlsplit(url.strip())
        if (parts.scheme not in ("http", "https") or not parts.hostname or "@" in parts.netloc
                or parts.query or parts.fragment):
            # The message does not repeat the URL, which may hold a password.
            raise ValueError("an endpoint is http://HOST:PORT or https://HOST:PORT")
        self.secure = parts.scheme == "https"
        self.host = parts.hostname
        self.port = parts.port or (443 if self.secure else 80)
        self.authority = parts.netloc
        self.path = parts.path.rstrip("/")
        self._lookups: dict[int, Future[Any]] = {}  # the latest one of each process

    async def _addresses(self) -> Any:
        """asyncio's own lookup fails once the main thread has ended. Callers share a lookup that
        is under way, so that a resolver that hangs costs one thread."""
        question = (self.host, self.port, socket.AF_UNSPEC, socket.SOCK_STREAM, 0)
        with contextlib.suppress(socket.gaierror):
            return socket.getaddrinfo(*question, socket.AI_NUMERICHOST)
        lookup = self._lookups.get(os.getpid())
        if lookup is None or lookup.done():
            lookup = self._lookups[os.getpid()] = in_thread(socket.getaddrinfo, *question)
        return await asyncio.wrap_future(lookup)

    async def connect(self) -> socket.socket:
        """Begins with the host's next address when one fails or is silent for a moment, and keeps
        the first connection that is made."""
        addresses = list(await self._addresses())
        if len(addresses) == 1:
            return await _connect(*addresses[0])
        failure = OSError("the host has no address")
        attempts: set[asyncio.Task[socket.socket]] = set()
        try:
            while addresses or attempts:
                if addresses:
                    attempts.add(asyncio.create_task(_connect(*addresses.pop(0))))
                ended, _ = await asyncio.wait(attempts, return_when=asyncio.FIRST_COMPLETED,
                                              timeout=_NEXT_ADDRESS_AFTER if addresses else None)
                for attempt in ended:
                    attempts.remove(attempt)
                    try:
                        return attempt.result()
                    except OSError as error:
                        failure = error
            raise failure
        finally:
            for attempt in attempts:
                attempt.cancel()
                attempt.add_done_callback(_close_unused)


class Connection:
    """Carries one request at a time."""

    def __init__(self, reader: asyncio.StreamReader, transport: asyncio.Transport) -> None:
        self._reader = reader
        self._transport = transport
        self._pid = os.getpid()
        self._chunked = False
        self._left: int | None = 0  # of the body; None if the end is not known yet
        self._keep_alive = True

    @staticmethod
    async def open(endpoint: Endpoint, tls: ssl.SSLContext | None) -> "Connection":
        reader = asyncio.StreamReader()
        transport, _ = await asyncio.get_running_loop().create_connection(
            lambda: asyncio.StreamReaderProtocol(reader), sock=await endpoint.connect(), ssl=tls,
            server_hostname=endpoint.host if tls else None)
        return Connection(reader, transport)

    def is_reusable(self) -> bool:
        return (self._keep_alive and self._left == 0 and not self._reader.at_eof()
                and not self._transport.is_closing())

    def close(self) -> None:
        """A forked child has a copy of the socket, so only a shutdown tells the server."""
        if self._pid == os.getpid() and not self._transport.is_closing():
            with contextlib.suppress(OSError):
                if link := self._transport.get_extra_info("socket"):
                    with link.dup() as copy:  # Some event loops allow no shutdown of theirs.
                        copy.shutdown(socket.SHUT_RDWR)
            with contextlib.suppress(RuntimeError):  # Its event loop has been closed.
                self._transport.abort()

    async def request(self, method: str, target: str, headers: dict[str, str],
                      body: bytes) -> tuple[int, dict[str, str]]:
        """Returns the status, and the headers with their names in lower case."""
        fields = "".join(f"{name}: {value}\r\n" for name, value in headers.items())
        head = f"{method} {target} HTTP/1.1\r\n{fields}Content-Length: {len(body)}\r\n\r\n"
        self._transport.write(head.encode() + body)
        try:
            return self._parse_head(await self._reader.readuntil(b"\r\n\r\n"))
        except EOFError:
            raise ConnectionError("the connection was closed before the answer") from None
        except (ValueError, asyncio.LimitOverrunError):
            raise ConnectionError("the answer is not HTTP") from None

    def _parse_head(self, head: bytes) -> tuple[int, dict[str, str]]:
        first, *lines = head.decode("latin-1").strip().split("\r\n")
        if not re.match(r"HTTP/1\.[01] \d{3}", first):
            raise ValueError(first)
        status = int(first[9:12])
        headers = {name.lower(): value.strip()
                   for name, _, value in (line.partition(":") for line in lines)}
        self._keep_alive = first[7] == "1" and headers.get("connection", "").lower() != "close"
        self._chunked = headers.get("transfer-encoding", "").lower() == "chunked"
        if status in (204, 304):
            self._left = 0
        elif "content-length" in headers and not self._chunked:
            self._left = int(headers["content-length"])
        else:
            self._left = None
        return status, headers

    async def read(self) -> bytes:
        """Returns the next piece of the body, or no bytes at its end."""
        if self._left == 0:
            return b""
        try:
            if self._chunked:
                return await self._read_chunk()
            if self._left is None:
                return await self._reader.read(_READ_BYTES)
            piece = await self._reader.readexactly(self._left)
            self._left = 0
            return piece
        except (EOFError, ValueError):
            raise ConnectionError("the answer was cut short") from None

    async def _read_chunk(self) -> bytes:
        size = int((await self._reader.readline()).partition(b";")[0], 16)
        piece = await self._reader.readexactly(size)
        while (await self._reader.readline()).strip():  # Trailers may follow the last chunk.
            pass
        if size == 0:
            self._left = 0
        return piece
