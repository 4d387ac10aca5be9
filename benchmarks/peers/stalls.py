"""Connections that begin a TLS handshake and then say nothing more."""
import multiprocessing
import resource
import socket
import ssl
import struct
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress

SPARE_FILES = 500


def client_hello() -> bytes:
    sent = ssl.MemoryBIO()
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.set_ecdh_curve("X25519")
    client = context.wrap_bio(ssl.MemoryBIO(), sent, server_hostname="localhost")
    with suppress(ssl.SSLWantReadError):
        client.do_handshake()
    return sent.read()


def accept_and_close(listener: socket.socket) -> None:
    while True:
        accepted, _ = listener.accept()
        with accepted, suppress(OSError):
            accepted.recv(1)


@contextmanager
def decoy() -> Iterator[int]:
    """Yields a port of 127.0.0.1 at which another process takes connections and drops them."""
    with socket.create_server(("127.0.0.1", 0), backlog=socket.SOMAXCONN) as listener:
        process = multiprocessing.Process(target=accept_and_close, args=(listener,), daemon=True)
        process.start()
        try:
            yield listener.getsockname()[1]
        finally:
            process.kill()
            process.join()


@contextmanager
def stalled_handshakes(port: int, count: int, seconds: float = 0) -> Iterator[int]:
    """Opens them to a port of 127.0.0.1, spread over so many seconds. Yields their number, which
    is less than `count` where this process may not have so many files. One in twenty sends a
    whole hello, which makes the server compute; the others stop after six bytes."""
    hello = client_hello()
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    count = min(count, most - SPARE_FILES)
    began = time.monotonic()
    with ExitStack() as connections:
        for number in range(count):
            if seconds and number % 10 == 0:
                time.sleep(max(0, began + seconds * number / count - time.monotonic()))
            connection = connections.enter_context(socket.socket())
            # A reset at the end leaves no port in TIME_WAIT.
            connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            connection.connect(("127.0.0.1", port))
            connection.send(hello if number % 20 == 0 else hello[:6])
        yield count
