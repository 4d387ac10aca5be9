"""As much of a NATS client as the change feed needs: requests, headers and JetStream's API."""

import json
import socket
import uuid
from typing import Any, NamedTuple


class Message(NamedTuple):
    reply_to: str
    status: int  # Only the server's own messages have one.
    body: bytes

    def sequences(self) -> tuple[int, int]:
        """Returns the numbers of a delivered message in its stream and in its consumer."""
        # $JS.ACK.stream.consumer.deliveries.stream_seq.consumer_seq.time.pending is the short form.
        # The long one has a domain and an account before the stream, and may have more at its end.
        words = self.reply_to.split(".")
        if words[:2] != ["$JS", "ACK"] or (len(words) != 9 and len(words) < 11):
            raise ValueError(f"the reply subject {self.reply_to!r} has none of JetStream's forms")
        at = 5 if len(words) == 9 else 7
        return int(words[at]), int(words[at + 1])


class Refusal(Exception):
    def __init__(self, error: dict[str, Any]) -> None:
        super().__init__(error["description"])
        self.status, self.code = error["code"], error.get("err_code")


class JetStream:
    """One connection. After an OSError the outcome of the last request is unknown: open another."""

    def __init__(self, address: str) -> None:
        host, _, port = address.rpartition(":")
        self._socket = socket.create_connection((host, int(port)), timeout=10)
        self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self._reader = self._socket.makefile("rb")
        self._inbox = f"_INBOX.{uuid.uuid4().hex}"
        self._payload_max = json.loads(self._line().removeprefix("INFO"))["max_payload"]
        options = json.dumps({"verbose": False, "headers": True, "no_responders": True})
        self._socket.sendall(f"CONNECT {options}\r\nSUB {self._inbox} 1\r\n".encode())

    def close(self) -> None:
        self._reader.close()
        self._socket.close()

    def send(self, subject: str, body: bytes, headers: dict[str, str] | None = None) -> None:
        fields = "".join(f"{name}: {value}\r\n" for name, value in (headers or {}).items())
        head = f"NATS/1.0\r\n{fields}\r\n".encode()
        size = len(head) + len(body)
        if size > self._payload_max:
            raise ValueError(f"a message has {size} bytes: raise max_payload of the NATS server")
        line = f"HPUB {subject} {self._inbox} {len(head)} {size}\r\n"
        self._socket.sendall(line.encode() + head + body + b"\r\n")

    def receive(self) -> Message:
        while (words := self._line().split())[0] not in ("MSG", "HMSG"):
            if words[0] == "PING":
                self._socket.sendall(b"PONG\r\n")
            elif words[0] == "-ERR":
                raise ConnectionError(" ".join(words))
        size = int(words.pop())
        head_size = int(words.pop()) if words[0] == "HMSG" else 0
        data = self._reader.read(size + 2)
        if len(data) < size + 2:
            raise ConnectionError("NATS has closed the connection")
        first_line = data[:head_size].partition(b"\r\n")[0].split()
        return Message(words[3] if len(words) > 3 else "",
                       int(first_line[1]) if len(first_line) > 1 else 0, data[head_size:size])

    def request(self, subject: str, body: Any = None, headers: dict[str, str] | None = None) -> Any:
        self.send(subject, b"" if body is None else json.dumps(body).encode(), headers)
        message = self.receive()
        if message.status:
            raise ConnectionError(f"JetStream does not answer {subject}: status {message.status}")
        answer = json.loads(message.body)
        if "error" in answer:
            raise Refusal(answer["error"])
        return answer

    def _line(self) -> str:
        line = self._reader.readline(1 << 16)
        if not line.endswith(b"\n"):
            raise ConnectionError("NATS has closed the connection")
        return line.decode()
