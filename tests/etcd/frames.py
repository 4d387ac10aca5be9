"""HTTP/2 frames made by hand, for clients that no library would be."""
import struct

DATA, HEADERS, RESET, SETTINGS, PING, GOAWAY, WINDOW_UPDATE = 0, 1, 3, 4, 6, 7, 8
END_STREAM, END_HEADERS = 1, 4


def frame(kind, flags, stream, payload=b""):
    return len(payload).to_bytes(3, "big") + struct.pack(">BBI", kind, flags, stream) + payload


OPENING = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(SETTINGS, 0, 0)
WIDE_WINDOWS = (frame(SETTINGS, 0, 0, struct.pack(">HI", 4, 1 << 30))
                + frame(WINDOW_UPDATE, 0, 0, struct.pack(">I", 1 << 30)))


def head(stream, method, flags=END_HEADERS, **more):
    fields = {":method": "POST", ":scheme": "http", ":authority": "localhost",
              ":path": "/etcdserverpb." + method, "content-type": "application/grpc", **more}
    return frame(HEADERS, flags, stream, b"".join(
        bytes([0, len(name)]) + name.encode() + bytes([len(value)]) + value.encode()
        for name, value in fields.items()))


def message(stream, body, flags=END_STREAM):
    return frame(DATA, flags, stream, struct.pack(">BI", 0, len(body)) + body)


def with_payloads(connection):
    """Yields the kind and the payload of each frame until the server closes the connection."""
    with connection.makefile("rb") as source:
        while header := source.read(9):
            yield header[3], source.read(int.from_bytes(header[:3], "big"))


def received(connection):
    return (kind for kind, _ in with_payloads(connection))
