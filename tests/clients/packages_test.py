"""The Python package as its users install it, and the examples in Python, Go and Java."""
import os
import pathlib
import tempfile
import unittest

from support import Cluster, commit_all, copy_client, examples, need, run, url_of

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

    def check_example(self, language, name, *command, **options):
        """The example adds to a counter, and must find a node although its first one is dead."""
        (self.folder / name).write_text(examples("docs/clients.md", language, self.cluster)[0])
        self.cluster.nodes[1].write("visits", "41")
        self.cluster.nodes[0].kill()
        self.addCleanup(self.cluster.start)
        printed = run(*command, name, *map(url_of, self.cluster.nodes), cwd=self.folder, **options)
        self.assertEqual(printed, "42\n")

    def test_TheGoExample_FailsOver(self):
        need("go")
        cache = os.environ.get("GOCACHE", str(self.folder / "cache"))
        self.check_example("go", "visits.go", "go", "run",
                           env={**os.environ, "GOCACHE": cache, "GOFLAGS": ""})

    def test_TheJavaExample_FailsOver(self):
        need("javac")
        self.check_example("java", "Visits.java", "java", "-XX:TieredStopAtLevel=1")


if __name__ == "__main__":
    unittest.main(verbosity=2)
