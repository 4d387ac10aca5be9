"""What proxies and caches rely on: no body answers a HEAD, and nothing that counts down is kept."""
import socket
import unittest

import certificates
from cluster import PATIENCE, Cluster
from access.tls_test import SecureCluster


class Answers(unittest.TestCase):
    def assert_only_get_has_a_body(self, port, rest, status):
        for method in ("HEAD", "GET"):
            with socket.create_connection(("127.0.0.1", port), 40 * PATIENCE) as connection:
                connection.sendall(f"{method} /health HTTP/1.1\r\n{rest}".encode())
                with connection.makefile("rb") as answer:
                    head, _, body = answer.read().partition(b"\r\n\r\n")
            self.assertIn(f"HTTP/1.1 {status} ".encode(), head)
            self.assertEqual(bool(body), method == "GET", (method, rest, body))

    def test_a_refused_head_gets_no_body(self):
        with Cluster(1, ["--head-timeout", "1s"]) as cluster:
            for rest, status in (("Host: other.example\r\n\r\n", 421), ("no field\r\n\r\n", 400),
                                 ("Host: localhost\r\nX: " + "x" * 40_000 + "\r\n\r\n", 431),
                                 ("Host: local", 408)):
                self.assert_only_get_has_a_body(cluster.nodes[0].http_port, rest, status)

    def test_a_plain_head_at_a_tls_port_gets_no_body(self):
        self.addCleanup(certificates.FOLDER.cleanup)
        certificates.make_good_ones()
        with SecureCluster() as cluster:
            self.assert_only_get_has_a_body(cluster.nodes[0].http_port, "\r\n", 400)

    def test_an_answer_that_counts_down_is_not_stored(self):
        kept = "private, no-cache"
        with Cluster(1) as cluster:
            node, = cluster.nodes
            node.write("lasting", b"v")
            for path in ("/v1/kv/passing?ttl=600", "/v1/locks/held?ttl=600"):
                self.assertEqual(node.ask("PUT", path).status, 200)
            for path, caching in (("kv/passing", "no-store"), ("locks/held", "no-store"),
                                  ("kv/passing?raw", kept), ("kv/lasting", kept),
                                  ("locks/free", kept)):
                full = node.ask("GET", "/v1/" + path)
                self.assertEqual((full.status, full.headers["Cache-Control"]), (200, caching), path)
                same = node.ask("GET", "/v1/" + path,
                                headers={"If-None-Match": full.headers["ETag"]})
                self.assertEqual((same.status, same.headers["Cache-Control"]), (304, kept), path)


if __name__ == "__main__":
    unittest.main(verbosity=2)
