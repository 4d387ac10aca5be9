"""How a node serves the files of its console. tests/report/console_test.py uses them."""
import contextlib
import http.client
import pathlib
import unittest

from cluster import Answer, Cluster

PAGE = pathlib.Path(__file__).resolve().parents[3] / "http/console/page"
BROWSER = {"Accept": "text/html,application/xhtml+xml,*/*;q=0.8"}
TYPES = {".html": "text/html", ".js": "text/javascript", ".css": "text/css",
         ".svg": "image/svg+xml"}


class Files(unittest.TestCase):
    def connect(self, *flags):
        """Returns a function that asks over one connection. Node.ask() takes only the API."""
        self.node = self.enterContext(Cluster(1, flags)).nodes[0]
        connection = self.enterContext(contextlib.closing(
            http.client.HTTPConnection(self.node.host, self.node.http_port, timeout=30)))

        def ask(path, headers=None, method="GET"):
            connection.request(method, path, headers=headers or {})
            response = connection.getresponse()
            return Answer(response.status, dict(response.getheaders()), response.read())
        return ask

    def test_EveryFile_IsServedWhole_WithoutAToken_AndOnlyOnce(self):
        ask = self.connect()
        self.assertEqual(self.node.ask("POST", "/v1/auth/init").status, 200)
        files = [path for path in PAGE.iterdir() if path.suffix in TYPES]
        self.assertIn(PAGE / "main.js", files)
        for path in files:
            answer = ask(f"/ui/{path.name}")
            self.assertEqual(answer.body, path.read_bytes(), path.name)
            self.assertEqual(answer.headers["Content-Type"].split(";")[0], TYPES[path.suffix])
            self.assertEqual(answer.headers["X-Content-Type-Options"], "nosniff")
            again = ask(f"/ui/{path.name}", {"If-None-Match": answer.headers["ETag"]})
            self.assertEqual((again.status, again.body), (304, b""))
        policy = ask("/ui/?from=bookmark").headers["Content-Security-Policy"]
        self.assertIn("default-src 'none'", policy)
        self.assertIn("frame-ancestors 'none'", policy)
        self.assertNotIn("unsafe", policy)
        for path in ("/ui/types.d.ts", "/ui/../v1/cluster", "/ui/main.js/", "/uix"):
            self.assertEqual(ask(path).json()["code"], "not_found", path)
        refused = ask("/ui/", method="PUT")
        self.assertEqual((refused.status, refused.headers["Allow"]), (405, "GET, HEAD"))

    def test_OnlyABrowser_IsSentFromTheRootToTheConsole(self):
        ask = self.connect()
        ask("/health", BROWSER)  # The next head repeats this one, and is not parsed again.
        for answer in (ask("/", BROWSER), ask("/ui")):
            self.assertEqual((answer.status, answer.headers["Location"]), (302, "ui/"))
        self.assertEqual(ask("/", {"Accept": "*/*"}).status, 404)
        self.assertEqual(ask("/", BROWSER, "OPTIONS").status, 200)

    def test_NoUi_TurnsItOff(self):
        ask = self.connect("--no-ui")
        for path in ("/", "/ui", "/ui/", "/ui/main.js"):
            answer = ask(path, BROWSER)
            self.assertEqual(answer.status, 404)
            self.assertIn("--no-ui", answer.json()["detail"])


if __name__ == "__main__":
    unittest.main()
