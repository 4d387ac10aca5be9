"""One node and the HTTP clients that people have, each used as its manual shows. A client that is
not installed is skipped, and said so."""
import functools
import importlib.util
import os
import shutil
import subprocess
import sys
import unittest
import urllib.parse
import urllib.request

from cluster import HERE, PATIENCE, Cluster

SCRIPTS = os.path.join(HERE, "clients")
# Debian's python3-requests, for a Python that is not Debian's.
sys.path.append("/usr/lib/python3/dist-packages")


def needs(program):
    """For a test of this program."""
    def decorate(test):
        @functools.wraps(test)
        def run(self):
            if not shutil.which(program):
                self.skipTest(f"SKIPPED: {program} is not installed")
            test(self)
        return run
    return decorate


class Clients(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(1)
        cls.cluster.__enter__()
        cls.addClassCleanup(cls.cluster.__exit__, None, None, None)
        cls.node = cls.cluster.nodes[0]
        cls.url = f"http://localhost:{cls.node.http_port}"

    def setUp(self):
        self.node.ask("DELETE", "/v1/kv?prefix=&all=true")
        self.key = self.url + "/v1/kv/my%20app/k"
        self.file = os.path.join(self.cluster.dir, "sent")
        with open(self.file, "wb") as file:
            file.write(b"first and second")

    def run_client(self, *command, status=0, given=b""):
        """Its output."""
        ran = subprocess.run(command, input=given, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                             cwd=self.cluster.dir, timeout=60 * PATIENCE)
        self.assertEqual(ran.returncode, status, (command, ran.stdout, ran.stderr))
        return ran.stdout

    def value(self):
        return self.node.get("my app/k", "?raw").body

    def curl(self, *arguments, **keywords):
        return self.run_client("curl", "-sS", *arguments, **keywords)

    def status_of_curl(self, *arguments):
        return int(self.curl("-o", os.devnull, "-w", "%{http_code}", *arguments))

    @needs("curl")
    def test_Curl_EachWayToSend(self):
        for arguments, value in (
                (["-T", self.file], b"first and second"),
                (["-T", "-"], b"piped"),  # in chunks
                (["-X", "PUT", "--data-binary", "@" + self.file], b"first and second"),
                (["-X", "PUT", "-d", "a=b"], b"a=b"),
                (["-X", "PUT", "-d", ""], b""),
                (["-X", "PUT", "--json", '{"a":1}'], b'{"a":1}'),
                (["--http1.0", "-T", self.file], b"first and second"),
                (["--http2", "-X", "PUT", "-d", "upgraded"], b"upgraded"),
                (["-x", self.url, "-X", "PUT", "-d", "by proxy"], b"by proxy")):
            self.curl("-f", *arguments, self.key, given=b"piped")
            self.assertEqual(self.value(), value, arguments)
            self.assertEqual(self.curl("-f", "--compressed", self.key + "?raw"), value)

    @needs("curl")
    def test_Curl_AQueryWithABlank_MeansIt(self):
        self.node.put("my app/k", b"1")
        self.node.put("my+app/k", b"2")
        self.curl("-f", "-G", "-X", "DELETE", "--data-urlencode", "prefix=my app/",
                  self.url + "/v1/kv")
        self.assertEqual(self.value()[:1], b"{")  # a problem: it is gone
        self.assertEqual(self.node.get("my+app/k", "?raw").body, b"2")

    @needs("curl")
    def test_Curl_ResumedUpload_LeavesTheValue(self):
        self.curl("-f", "-T", self.file, self.key)
        self.assertEqual(self.status_of_curl("-T", self.file, "-C", "6", self.key), 400)
        self.assertEqual(self.value(), b"first and second")
        self.curl("-T", self.file, "-C", "6", "-f", self.key, status=22)

    @needs("curl")
    def test_Curl_Etags_SaveAnAnswer(self):
        self.node.put("my app/k", b"1")
        tag = os.path.join(self.cluster.dir, "tag")
        open(tag, "wb").close()
        compare = ["--etag-compare", tag, "--etag-save", tag, self.key]
        self.assertEqual(self.status_of_curl(*compare), 200)
        self.assertEqual(self.status_of_curl(*compare), 304)
        self.node.put("my app/k", b"2")
        self.assertEqual(self.status_of_curl(*compare), 200)
        self.assertEqual(self.status_of_curl("-I", self.key), 200)

    @needs("wget")
    def test_Wget_EachVerb(self):
        self.run_client("wget", "-qO-", "--method=PUT", "--body-file=" + self.file, self.key)
        self.assertEqual(self.run_client("wget", "-qO-", self.key + "?raw"), b"first and second")
        self.run_client("wget", "-q", "--spider", self.key)
        self.run_client("wget", "-qN", "-P", self.cluster.dir, self.key)
        with open(os.path.join(self.cluster.dir, "part"), "wb") as part:
            part.write(b"first ")
        self.run_client("wget", "-qc", "-O", "part", self.key + "?raw")
        with open(os.path.join(self.cluster.dir, "part"), "rb") as part:
            self.assertEqual(part.read(), b"first and second")
        self.run_client("wget", "-qO-", "--method=DELETE", self.key)
        self.run_client("wget", "-qO-", self.key, status=8)

    @needs("http")
    def test_Httpie_EachVerb(self):
        ask = ["http", "--ignore-stdin", "--check-status", "--body"]
        self.run_client("http", "--check-status", "PUT", self.key, given=b"piped")
        self.assertEqual(self.value(), b"piped")
        self.run_client("http", "--check-status", "--chunked", "PUT", self.key, given=b"chunks")
        self.assertEqual(self.value(), b"chunks")
        self.run_client(*ask, "PUT", self.key, "a=b")
        self.assertEqual(self.run_client(*ask, self.key, "raw==1"), b'{"a": "b"}')
        self.assertIn(b'"my app/k"', self.run_client(*ask, self.url + "/v1/kv", "prefix==my app/"))
        self.run_client(*ask, "--compress", "--compress", "PUT", self.key, "a=c", status=4)
        self.assertEqual(self.value(), b'{"a": "b"}')
        self.run_client(*ask, "DELETE", self.url + "/v1/kv", "prefix==my app/")
        self.run_client(*ask, self.key, status=4)

    def test_Urllib_EachVerb(self):
        def ask(method, url, data=None):
            request = urllib.request.Request(url, data=data, method=method)
            with urllib.request.urlopen(request, timeout=20 * PATIENCE) as answer:
                return answer.read()
        ask("PUT", self.key, b"sent")
        self.assertEqual(ask("GET", self.key + "?raw"), b"sent")
        query = urllib.parse.urlencode({"prefix": "my app/"})
        self.assertIn(b'"deleted":1', ask("DELETE", self.url + "/v1/kv?" + query))

    @unittest.skipUnless(importlib.util.find_spec("requests"), "SKIPPED: requests is not installed")
    def test_Requests_EachVerb(self):
        import requests
        self.node.put("my+app/k", b"other")
        with requests.Session() as session:
            session.trust_env = False
            self.assertEqual(session.put(self.key, data=b"sent").status_code, 200)
            self.assertEqual(session.put(self.key, data=iter([b"in ", b"pieces"])).status_code, 200)
            read = session.get(self.key, params={"raw": True})
            self.assertEqual(read.content, b"in pieces")
            same = session.get(self.key, headers={"If-None-Match": read.headers["ETag"]})
            self.assertEqual(same.status_code, 304)
            self.assertEqual(session.head(self.key).status_code, 200)
            gone = session.delete(self.url + "/v1/kv", params={"prefix": "my app/"})
            self.assertEqual(gone.json()["deleted"], 1)
            self.assertEqual(session.options(self.key).headers["Allow"], "GET, HEAD, PUT, DELETE")
        self.assertEqual(self.node.get("my+app/k", "?raw").body, b"other")

    @needs("node")
    def test_Node_FetchAndHttp(self):
        told = self.run_client("node", os.path.join(SCRIPTS, "verbs.mjs"), self.url)
        self.assertEqual(told, b"200 fetched 304 1 200 in chunks 1\n")

    @needs("javac")
    def test_Java_BothClients(self):
        told = self.run_client("java", os.path.join(SCRIPTS, "Verbs.java"), self.url)
        self.assertEqual(told, b"200 sent 304 200 in chunks true\n")

    @needs("go")
    def test_Go_NetHttp(self):
        program = os.path.join(self.cluster.dir, "verbs")
        cache = {**os.environ, "GOCACHE": os.environ.get("GOCACHE", program + "-cache"),
                 "GOFLAGS": "", "GO111MODULE": "off"}
        subprocess.run(["go", "build", "-o", program, os.path.join(SCRIPTS, "verbs.go")],
                       check=True, env=cache, timeout=300 * PATIENCE)
        self.assertEqual(self.run_client(program, self.url), b"200 sent 304 200 in chunks true\n")


if __name__ == "__main__":
    unittest.main(verbosity=2)
