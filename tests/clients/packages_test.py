"""The Python package as its users install it, and the examples in Python, Go and Java."""
import os
import pathlib
import socket
import subprocess
import tempfile
import unittest
from http.client import HTTPConnection

from support import (CLIENTS, PATIENCE, Cluster, commit_all, copy_client, examples, need, run,
                     url_of, wait_until)

README = "tools/clients/python/README.md"
# Debian's own interpreter has pip, setuptools and wheel, so nothing is downloaded.
PYTHON = "/usr/bin/python3"
OFFLINE = ["--no-index", "--no-build-isolation", "--no-cache-dir", "--disable-pip-version-check"]

MISTAKES = """import cairn
client = cairn.Client("")
client.put("k", 5)
client.get("k").text
client.lock("k").id
"""

WEB_APP = """import os, cairn
client = cairn.Client(os.environ["NODE_URL"])
flags = client.mirror("flags/")
def app(environ, start_response):
    start_response("200 OK", [("Worker", str(os.getpid()))])
    return [flags["flags/color"].value]
"""


class Packages(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster())

    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def install(self, package):
        """Returns the interpreter of a new virtual environment with the package."""
        run(PYTHON, "-m", "venv", "--system-site-packages", "--without-pip", self.folder / "venv")
        python = self.folder / "venv/bin/python"
        run(python, "-m", "pip", "install", *OFFLINE, package)
        return python

    def test_AWheel_HasTypes_AndRunsTheExamples(self):
        need(PYTHON, "mypy")
        run(PYTHON, "-m", "pip", "wheel", *OFFLINE, copy_client("python", self.folder / "client"),
            cwd=self.folder)
        python = self.install(next(self.folder.glob("cairn-*.whl")))
        scripts = []
        for text in examples(README, "python", self.cluster):
            scripts.append(self.folder / f"example{len(scripts)}.py")
            scripts[-1].write_text(text)
        self.assertEqual([run(python, "-I", script) for script in scripts],
                         ["hello\n", "10\nput config/color blue\nblue\nhost-a\n", "1\n"])
        # With --strict, mypy complains of each of these comments unless it covers an error.
        (self.folder / "mistakes.py").write_text("".join(
            line + ("  # type: ignore\n" if line.startswith("client.") else "\n")
            for line in MISTAKES.splitlines()))
        run("mypy", "--strict", "--python-executable", python, *scripts, "mistakes.py",
            cwd=self.folder)

    def test_ItInstalls_FromAGitUrl(self):
        need(PYTHON)
        copy_client("python", self.folder / "repository/tools/clients/python")
        url = commit_all(self.folder / "repository")
        python = self.install(url + "#subdirectory=tools/clients/python")
        first = examples(README, "python", self.cluster)[0]
        self.assertLess(len(first.splitlines()), 10)
        self.assertEqual(run(python, "-I", "-c", first), "hello\n")

    def test_UnderGunicornWithPreload_EveryWorkerFollowsTheCluster(self):
        need("gunicorn")
        node = self.cluster.nodes[0]
        node.write("flags/color", "red")
        (self.folder / "web.py").write_text(WEB_APP)
        listener = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        server = self.enterContext(subprocess.Popen(
            ["gunicorn", "--preload", "--workers=2", "--max-requests=5", "--log-level=warning",
             f"--bind=fd://{listener.fileno()}", "web:app"],
            cwd=self.folder, pass_fds=[listener.fileno()],
            env={**os.environ, "PYTHONPATH": str(CLIENTS / "python/src"),
                 "PYTHONDONTWRITEBYTECODE": "1", "NODE_URL": url_of(node)}))
        self.addCleanup(server.terminate)

        def workers_that_say(color, workers):
            connection = HTTPConnection(*listener.getsockname(), timeout=30 * PATIENCE)
            connection.request("GET", "/", headers={"Connection": "close"})
            with connection.getresponse() as answer:
                if answer.read().decode() == color:
                    workers.add(answer.headers["Worker"])
            return len(workers)
        for color in ("red", "blue"):
            node.write("flags/color", color)
            workers = set()
            wait_until(lambda: workers_that_say(color, workers) >= 3, 30, f"workers say {color}")

    def check_example(self, name, *command, **options):
        """The example adds to a counter, and must find a node although its first one is dead."""
        (self.folder / name).write_text((CLIENTS / "examples" / name).read_text())
        self.cluster.nodes[1].write("visits", "41")
        self.cluster.nodes[0].kill()
        self.addCleanup(self.cluster.start)
        printed = run(*command, name, *map(url_of, self.cluster.nodes), cwd=self.folder, **options)
        self.assertEqual(printed, "42\n")

    def test_TheGoExample_FailsOver(self):
        need("go")
        cache = os.environ.get("GOCACHE", str(self.folder / "cache"))
        self.check_example("visits.go", "go", "run",
                           env={**os.environ, "GOCACHE": cache, "GOFLAGS": ""})

    def test_TheJavaExample_FailsOver(self):
        need("javac")
        self.check_example("Visits.java", "java", "-XX:TieredStopAtLevel=1")


if __name__ == "__main__":
    unittest.main(verbosity=2)
