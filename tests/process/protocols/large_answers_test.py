"""Clients that ask for large answers, and take them slowly or never, do not take a node down."""
import http.client
import json
import socket
import threading
import unittest

from cluster import PATIENCE, Cluster, wait_until

LIST = b"GET /v1/kv?prefix=big/ HTTP/1.1\r\nHost: localhost\r\n\r\n"


def txn(*operations):
    body = json.dumps({"then": operations}).encode()
    return b"POST /v1/txn HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n%s" % (
        len(body), body)


def head_of(connection):
    answer = http.client.HTTPResponse(connection)
    answer.begin()
    return answer


class LargeAnswers(unittest.TestCase):
    def setUp(self):
        self.node = self.enterContext(Cluster(1, ["--memory", "128MiB"])).nodes[0]
        for i in range(8):
            self.node.write(f"big/{i}", b"x" * 1_000_000)

    def send(self, request):
        connection = self.enterContext(
            socket.create_connection((self.node.host, self.node.http_port), 30 * PATIENCE))
        connection.sendall(request)
        return connection

    def test_stalled_readers_are_closed_under_pressure_but_a_slow_one_is_not(self):
        slow, is_served = head_of(self.send(txn({"list": "big/"}))), threading.Event()
        pieces = []

        def read_slowly():
            while not is_served.wait(0.2):
                pieces.append(slow.read(64 << 10))

        def stall_another():
            """Keeps the buffers full until the node closes a connection."""
            connection = self.send(LIST)
            if head_of(connection).status == 429:
                connection.close()
            return self.node.metric("cairn_http_timeouts_total")
        reader = threading.Thread(target=read_slowly)
        reader.start()
        try:
            wait_until(stall_another, 10, "a stalled reader is closed", slack=2)
            wait_until(lambda: self.node.put("small", b"v").status == 200, 2, "others are served")
        finally:
            is_served.set()
            reader.join()
        result, = json.loads(b"".join(pieces) + slow.read())["results"]
        self.assertEqual(len(result["items"]), 8)

    def test_transactions_with_large_answers_wait_or_are_refused(self):
        reads = ([{"list": "big/", "limit": 8}], [{"get": f"big/{i}"} for i in range(8)])
        asked = [self.send(txn(*reads[i % 2], {"put": f"w/{i}", "value": "1"})) for i in range(100)]
        statuses = [head_of(connection).status for connection in asked]  # No body is read.
        self.assertEqual(set(statuses), {200, 429})
        self.assertLess(statuses.count(200), 50)
        listed = wait_until(lambda: self.node.ask("GET", "/v1/kv?prefix=w/").json().get("items"),
                            10, "it serves")
        self.assertCountEqual([item["key"] for item in listed],
                              [f"w/{i}" for i, code in enumerate(statuses) if code == 200])


if __name__ == "__main__":
    unittest.main(verbosity=2)
