"""Builds, lints and installs the TypeScript client outside the checkout, and tests what is
installed: the scenarios, the examples, and a page in Chromium. It needs the npm registry."""
import contextlib
import functools
import http.server
import os
import pathlib
import shutil
import signal
import subprocess
import tempfile
import threading
import unittest

from drivers import NodeDriver
from scenarios import Scenarios
from stage import Stage
from support import (Cluster, commit_all, copy_client, examples, free_ports, need, run, url_of,
                     wait_until)

HERE = pathlib.Path(__file__).resolve().parent
README = "tools/clients/typescript/README.md"
FOLDER = tempfile.TemporaryDirectory()
WORK = pathlib.Path(FOLDER.name)
APP = WORK / "app"
# typescript-eslint needs TypeScript 6 under the name "typescript". Both packages have a tsc.
TSC = WORK / "node_modules/@typescript/native/bin/tsc"
TSC_6 = WORK / "node_modules/typescript/bin/tsc"
COMMON_JS = """
import { Client } from "cairn";
import { tlsFetch } from "cairn/node";
tlsFetch({});
const client = new Client(process.argv[2]);
client.add("common").then((value) => client.txn({ when: [{ key: "common", value }] }))
  .then(({ succeeded }) => console.log(succeeded));
"""


def npm(folder, *words):
    return run("npm", *words, "--prefer-offline", "--no-audit", "--no-fund", cwd=folder)


def install(folder, package):
    folder.mkdir()
    (folder / "package.json").write_text('{"type": "module"}')
    npm(folder, "install", package)


def setUpModule():
    unittest.addModuleCleanup(FOLDER.cleanup)
    need("node", "npm")
    for name in ("package.json", "package-lock.json", "eslint.config.js"):
        shutil.copy(HERE / name, WORK)
    npm(WORK, "ci", "--ignore-scripts")
    npm(copy_client("typescript", WORK / "client"), "pack")  # This runs tsc, which is strict.
    install(APP, next(WORK.glob("client/*.tgz")))
    for name in ("bridge.mjs", "idioms.mjs", "lifecycle.mjs", "options.mjs", "jest.test.cjs"):
        shutil.copy(HERE / name, APP)


class TypeScript(Scenarios, Stage):
    @staticmethod
    def make_driver():
        return NodeDriver(APP / "bridge.mjs")


class QuietFiles(http.server.SimpleHTTPRequestHandler):
    def log_message(self, *_):
        pass


class Package(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster())

    def test_TheSources_PassEslint(self):
        run(WORK / "node_modules/.bin/eslint", "--max-warnings=0", "client/src", cwd=WORK)

    def test_TheConsole_PassesTheTypeCheckerAndEslint(self):
        shutil.copytree(HERE.parents[1] / "http/console", WORK / "console")
        run(TSC, "--project", "console", cwd=WORK)
        run(WORK / "node_modules/.bin/eslint", "--max-warnings=0", "console/page", cwd=WORK)

    def test_Signals_WrongInput_AndConcurrentCalls(self):
        run("node", APP / "idioms.mjs", url_of(self.cluster.nodes[0]))

    def test_BadOptions_Throw_AndUnknownOnesWarn(self):
        run("node", APP / "options.mjs", url_of(self.cluster.nodes[0]))

    def test_Objects_AreReusedSharedAbortedAndLeftOver(self):
        run("node", APP / "lifecycle.mjs", url_of(self.cluster.nodes[0]))

    def test_Jest_LoadsItWithoutSettings(self):
        run(WORK / "node_modules/.bin/jest", "--rootDir", APP, "--runInBand", "--no-watchman",
            "--cacheDirectory", WORK / "jest", cwd=APP,
            env={**os.environ, "NODE_URL": url_of(self.cluster.nodes[0]),
                 "DEAD_URL": f"http://127.0.0.1:{free_ports(1)[0]}"})

    def test_CommonJs_HasTypes_WithOldAndNewResolution(self):
        (APP / "common.cts").write_text(COMMON_JS)
        old = [TSC_6, "--moduleResolution", "node10", "--ignoreDeprecations", "6.0"]
        for tsc, module in ((old, "commonjs"), ([TSC], "commonjs"), ([TSC], "node16"),
                            ([TSC], "nodenext")):
            run(*tsc, "--strict", "--target", "es2022", "--module", module, "--types", "node",
                "--skipLibCheck", "common.cts", cwd=APP)
        self.assertEqual(run("node", APP / "common.cjs", url_of(self.cluster.nodes[0])), "true\n")

    def test_TheExamples_HaveRightTypes_AndRun(self):
        texts = examples(README, "ts", self.cluster)
        for number, text in enumerate(texts):
            (APP / f"example{number}.ts").write_text(text)
        run(TSC, "--strict", "--target", "es2025", "--module", "nodenext", "--types", "node",
            "--skipLibCheck", *APP.glob("example*.ts"), cwd=APP)
        printed = [run("node", APP / f"example{number}.js") for number in range(len(texts))]
        self.assertEqual(printed, ["hello\n", "10\nput config/color blue\nblue\nhost-a\n"])

    def test_ItInstalls_FromAGitUrl(self):
        repository, inside = WORK / "repository", "tools/clients/typescript"
        copy_client("typescript", repository / inside)
        url = commit_all(repository)
        run("git", "-C", repository, "subtree", "split", "--prefix", inside, "-b", "client")
        install(WORK / "from-git", url + "#client")
        first = examples(README, "ts", self.cluster)[0]
        self.assertLess(len(first.splitlines()), 10)
        self.assertEqual(run("node", "--input-type=module", input=first, cwd=WORK / "from-git"),
                         "hello\n")


class Browser(unittest.TestCase):
    def test_APageOfAnotherOrigin_GoesOnAfterAKill(self):
        need("chromium")
        files = APP / "node_modules/cairn/dist"
        shutil.copy(HERE / "page.html", files)
        site = self.enterContext(http.server.ThreadingHTTPServer(
            ("127.0.0.1", 0), functools.partial(QuietFiles, directory=files)))
        threading.Thread(target=site.serve_forever, daemon=True).start()
        self.addCleanup(site.shutdown)
        origin = f"http://127.0.0.1:{site.server_port}"
        cluster = self.enterContext(Cluster(3, ["--allow-origin", origin]))
        first, other = cluster.nodes[:2]
        self.show(f"{origin}/page.html?nodes={','.join(map(url_of, cluster.nodes))}")
        wait_until(lambda: 200 in (other.get("page/ready").status, other.get("report").status), 30,
                   "the page runs")
        first.kill()
        other.write("test/killed", "")
        wait_until(lambda: other.get("report").status == 200, 30, "the page reports")
        self.assertEqual(other.get("report", "?raw").body, b'["test/killed","1",[255],true]')

    def show(self, url):
        process = self.enterContext(subprocess.Popen(
            ["chromium", "--headless", "--disable-gpu", "--disable-dev-shm-usage", "--disable-quic",
             "--no-first-run", "--disable-background-networking", "--disable-component-update",
             "--disable-sync", "--no-proxy-server", f"--user-data-dir={WORK}/profile",
             "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
             *(["--no-sandbox"] if os.geteuid() == 0 else []), url],
            stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, start_new_session=True))

        def end():
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
        self.addCleanup(end)


if __name__ == "__main__":
    unittest.main(verbosity=2)
