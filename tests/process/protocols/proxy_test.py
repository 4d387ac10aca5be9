"""Three nodes behind the proxies that people use, each with the file that docs/deploying.md
shows. A proxy that is not installed is skipped, and said so."""
import http.client
import json
import os
import re
import shutil
import socket
import subprocess
import unittest
from urllib.parse import quote

from cluster import HERE, PATIENCE, Answer, Cluster, free_ports, wait_until
from events import Watch

PAGE = os.path.join(HERE, "..", "..", "docs", "deploying.md")
NAME = "kv.example"
# Keeps nginx's own files in the test's directory, not in /var.
NGINX_FILES = "access_log off;\n" + "".join(
    f"{kind}_temp_path {kind};\n" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))


def snippet(language):
    """The page's only block in this language."""
    with open(PAGE, encoding="utf-8") as page:
        blocks = re.findall(rf"^```{language}\n(.*?)^```$", page.read(), re.M | re.S)
    assert len(blocks) == 1, f"{len(blocks)} blocks of {language}"
    return blocks[0]


class Proxy:
    """One program with the page's file, but for ports."""

    def __init__(self, cluster, language, file_name, command):
        self.port = free_ports(1)[0]
        text = snippet(language)
        ports = {8080: self.port}
        ports.update({8001 + i: node.http_port for i, node in enumerate(cluster.nodes)})
        for shown in ports:
            assert f"{shown}" in text, f"no {shown} in the page's {language}"
        text = re.sub(r"\b80\d\d\b", lambda found: str(ports[int(found.group())]), text)
        text = text.replace("http {\n", "http {\n" + NGINX_FILES)
        self.dir = os.path.join(cluster.dir, language)
        os.mkdir(self.dir)
        path = os.path.join(self.dir, file_name)
        with open(path, "w", encoding="utf-8") as file:
            file.write(text)
        with open(os.path.join(self.dir, "log"), "wb") as log:
            self.process = subprocess.Popen(
                [part.format(dir=self.dir, file=path) for part in command], stdout=log, stderr=log,
                cwd=self.dir, env={**os.environ, "HOME": self.dir})

    def __enter__(self):
        return self

    def __exit__(self, kind, *_):
        self.process.terminate()
        self.process.wait(20)
        if kind is not None:
            with open(os.path.join(self.dir, "log"), errors="replace", encoding="utf-8") as log:
                print(log.read()[-3000:])

    def ask(self, method, target, body=None, headers=None, chunked=False):
        """One request, with the target as it is: nothing is made neat on the way."""
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=20 * PATIENCE)
        try:
            connection.request(method, target, body, {"Host": NAME, **(headers or {})},
                               encode_chunked=chunked)
            answer = connection.getresponse()
            return Answer(answer.status, answer.headers, answer.read())
        finally:
            connection.close()

    def serves(self):
        assert self.process.poll() is None, "the proxy has ended"
        try:
            return self.ask("GET", "/readyz").status == 200
        except OSError:
            return False


class Behind:
    """What must hold behind each of them."""
    program = language = file_name = ""
    command = ()

    def setUp(self):
        if not shutil.which(self.program):
            self.skipTest(f"SKIPPED: {self.program} is not installed")
        flags = ["--allow-host", NAME, "--timeout", f"{5 * PATIENCE:.0f}s"]
        self.cluster = Cluster(3, flags).__enter__()
        self.addCleanup(self.cluster.__exit__, None, None, None)
        self.proxy = Proxy(self.cluster, self.language, self.file_name, self.command)
        self.proxy.__enter__()
        self.addCleanup(self.proxy.__exit__, None, None, None)
        wait_until(self.proxy.serves, 20, f"{self.program} serves")

    def put(self, target, value, **headers):
        return self.proxy.ask("PUT", target, value,
                              {name.replace("_", "-"): text for name, text in headers.items()})

    def keys_below(self, prefix):
        page = self.cluster.nodes[0].ask("GET", "/v1/kv?keys_only&prefix=" + quote(prefix)).json()
        return [item["key"] for item in page["items"]]

    def test_EachVerb_AndConditions(self):
        self.assertEqual(self.put("/v1/kv/k", b"1", If_None_Match="*").status, 200)
        self.assertEqual(self.put("/v1/kv/k", b"2", If_None_Match="*").status, 412)
        read = self.proxy.ask("GET", "/v1/kv/k?raw", headers={"Accept-Encoding": "gzip"})
        self.assertEqual((read.status, read.body), (200, b"1"))
        tag = {"If-None-Match": read.headers["ETag"]}
        self.assertEqual(self.proxy.ask("GET", "/v1/kv/k?raw", headers=tag).status, 304)
        self.assertEqual(self.put("/v1/kv/k", b"2", If_Match=read.headers["ETag"]).status, 200)
        self.assertEqual(self.put("/v1/kv/k", b"3", If_Match=read.headers["ETag"]).status, 412)
        self.assertEqual(self.proxy.ask("HEAD", "/v1/kv/k?raw").headers["Content-Length"], "1")
        self.assertEqual(self.proxy.ask("DELETE", "/v1/kv/k").json()["deleted"], 1)
        self.assertEqual(self.proxy.ask("GET", "/v1/kv/k").status, 404)

    def test_Keys_StayWhole(self):
        keys = ["a//b", "a/../b", "a/./b", "a+b", "a b", "a%2Fb", "a%20b", "é", "a?b#c&d", "a\\b",
                "a;b=c", "a/", "~a!$&'()*,:@"]
        for key in keys:
            for target in (quote(key, safe=""), quote(key, safe="/+!$&'()*,;=:@")):
                answer = self.put("/v1/kv/whole/" + target, key.encode())
                self.assertEqual(answer.status, 200, (target, answer.body))
                self.assertEqual(self.keys_below("whole/"), ["whole/" + key], target)
                read = self.proxy.ask("GET", f"/v1/kv/whole/{target}?raw")
                self.assertEqual(read.body, key.encode(), target)
                self.proxy.ask("DELETE", "/v1/kv/whole/" + target)

    def test_Queries_StayWhole(self):
        for key in ("my%20app/1", "my+app/1"):
            self.assertEqual(self.put("/v1/kv/" + key, b"1").status, 200)
        self.assertEqual(self.proxy.ask("DELETE", "/v1/kv?prefix=my+app%2F").json()["deleted"], 1)
        self.assertEqual(self.keys_below("my"), ["my+app/1"])

    def test_Bodies_LargeAndChunked(self):
        value = os.urandom(1 << 20)
        self.assertEqual(self.put("/v1/kv/large", value).status, 200)
        self.assertEqual(self.proxy.ask("GET", "/v1/kv/large?raw").body, value)
        pieces = iter([b"one", b"two"])
        chunked = self.proxy.ask("PUT", "/v1/kv/chunked", pieces,
                                 {"Transfer-Encoding": "chunked"}, chunked=True)
        self.assertEqual(chunked.status, 200, chunked.body)
        self.assertEqual(self.proxy.ask("GET", "/v1/kv/chunked?raw").body, b"onetwo")
        backup = self.proxy.ask("GET", "/v1/backup")
        self.assertEqual(backup.status, 200)
        self.assertIn(b"onetwo", backup.body)

    def test_Watch_IsNotHeldBack_AndATxnMayBeLarge(self):
        with Watch(self.proxy.port, "prefix=%7Bt%7D") as watch:
            self.assertEqual(watch.next().name, "progress")
            txn = {"then": [{"put": "{t}" + key, "value": "v" * 10**6} for key in "ab"]}
            self.assertEqual(self.proxy.ask("POST", "/v1/txn", json.dumps(txn)).status, 200)
            self.assertEqual([event.data["key"] for event in watch.changes(2)], ["{t}a", "{t}b"])

    def test_AWaiterThatHangsUp_LosesItsPlace(self):
        def waiting():
            return self.proxy.ask("GET", "/v1/locks/l").json()["waiting"]
        self.assertEqual(self.put("/v1/locks/l?ttl=1h", b"holder").status, 200)
        with socket.create_connection(("127.0.0.1", self.proxy.port)) as waiter:
            waiter.sendall(f"PUT /v1/locks/l?wait=1h HTTP/1.1\r\nHost: {NAME}\r\n"
                           "Content-Length: 2\r\n\r\nme".encode())
            wait_until(lambda: waiting() == 1, 5, "the waiter is in the queue")
        wait_until(lambda: waiting() == 0, 5, "the waiter has left the queue")

    def test_ANodeDies_OthersServe(self):
        self.cluster.nodes[1].kill()
        wait_until(lambda: all(self.put(f"/v1/kv/after/{i}", b"1").status == 200
                               for i in range(20)), 30, "twenty writes in a row")


class Nginx(Behind, unittest.TestCase):
    program, language, file_name = "nginx", "nginx", "nginx.conf"
    command = ("nginx", "-p", "{dir}", "-e", "stderr", "-c", "{file}", "-g",
               "daemon off; master_process off; pid nginx.pid; error_log stderr;")

    def test_BelowAPath_KeysStayWhole(self):
        for target, key in (("a//b", "a//b"), ("a/../b%2Bc", "a/../b+c"), ("a%252F?prev", "a%2F")):
            self.assertEqual(self.put("/store/v1/kv/below/" + target, b"1").status, 200)
            self.assertEqual(self.keys_below("below/"), ["below/" + key])
            self.proxy.ask("DELETE", "/v1/kv?prefix=below/")


class HAProxy(Behind, unittest.TestCase):
    program, language, file_name = "haproxy", "haproxy", "haproxy.cfg"
    command = ("haproxy", "-db", "-f", "{file}")


class Caddy(Behind, unittest.TestCase):
    program, language, file_name = "caddy", "caddyfile", "Caddyfile"
    command = ("caddy", "run", "--adapter", "caddyfile", "--config", "{file}")


if __name__ == "__main__":
    unittest.main(verbosity=2)
