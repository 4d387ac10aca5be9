"""How answers and connections of the etcd port end."""
import json
import unittest

import frames
from server_test import Case
from servers import b64


class Endings(Case):
    def test_a_stream_over_http_1_0_ends_with_a_reset_unless_it_is_whole(self):
        self.start()

        def ask(path, body):
            head = f"POST /v3/{path} HTTP/1.0\r\nContent-Length: {len(body)}\r\n\r\n"
            answer = self.enterContext(self.connect((head + body).encode()).makefile("rb"))
            self.assertIn(b" 200 ", answer.readline())
            return answer
        self.assertIn(b"blob", ask("maintenance/snapshot", "{}").read())
        watch = ask("watch", json.dumps({"create_request": {"key": b64("a")}}))
        self.node.kill()
        self.assertRaises(ConnectionResetError, watch.read)

    def test_the_rest_of_a_refused_request_does_not_end_the_connection(self):
        """Of nghttp2's versions, 1.67 and 1.68 count these frames as glitches."""
        self.start()
        too_large = frames.frame(frames.DATA, 0, 1, b"\0" + (16 << 20).to_bytes(4, "big"))
        connection = self.connect(frames.OPENING + frames.head(1, "KV/Put") + too_large)
        kinds = frames.received(connection)
        self.assertIn(frames.RESET, kinds)
        connection.sendall(frames.frame(frames.DATA, 0, 1, b"x") * 3000
                           + frames.head(3, "KV/Range") + frames.message(3, b"\n\1a"))
        self.assertEqual(next(kind for kind in kinds if kind in (frames.DATA, frames.GOAWAY)),
                         frames.DATA)


if __name__ == "__main__":
    unittest.main()
