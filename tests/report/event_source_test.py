#!/usr/bin/env python3
"""Chromium's own EventSource follows a watch while its node is stopped, killed and started again.

CAIRN_BIN names the directory of kvd. Ends with 77 (skipped) where no Chromium can run.
"""

import contextlib
import http.server
import json
import os
import pathlib
import signal
import subprocess
import sys
import threading

import browser

sys.path.append(str(pathlib.Path(__file__).resolve().parent.parent / "process"))

from cluster import Cluster, wait_until  # noqa: E402

# The page reports all that it has seen after each event, since reports may overtake each other.
PAGE = """<!doctype html><script>
const seen = [];
const report = () => fetch("/", {method: "POST", body: JSON.stringify(seen)});
report();
const source = new EventSource("http://127.0.0.1:%d/v1/watch?prefix=app/");
source.addEventListener("progress", () => { if (!seen.length) { seen.push("begun"); report(); } });
for (const name of ["put", "delete"])
  source.addEventListener(name, event => {
    seen.push(name + " " + JSON.parse(event.data).key);
    report();
  });
</script>"""


class Site(http.server.ThreadingHTTPServer):
    """Serves the page from another origin than the node's, and keeps its longest report."""

    def __init__(self):
        super().__init__(("127.0.0.1", 0), Visit)
        self.origin = f"http://127.0.0.1:{self.server_port}"
        self.page = ""
        self.reports = []
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def seen(self):
        return max(self.reports, key=len, default=[])


class Visit(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.send_header("Content-Type", "text/html")
        self.end_headers()
        self.wfile.write(self.server.page.encode())

    def do_POST(self):
        self.server.reports.append(json.loads(self.rfile.read(int(self.headers["Content-Length"]))))
        self.send_response(204)
        self.end_headers()

    def log_message(self, *_):
        pass


@contextlib.contextmanager
def showing(chromium, site, folder):
    command = [chromium, "--headless", "--disable-gpu", "--disable-dev-shm-usage", "--disable-quic",
               "--no-first-run", "--disable-background-networking", "--disable-component-update",
               "--disable-sync", "--no-proxy-server", f"--user-data-dir={folder}/profile",
               "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
               *(["--no-sandbox"] if os.geteuid() == 0 else []), site.origin]
    with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
                          start_new_session=True) as process:
        try:
            wait_until(lambda: site.reports or process.poll() is not None, 15, "the page runs")
            if not site.reports:
                raise browser.Skipped(f"Chromium does not run here: status {process.returncode}")
            yield
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)


def test():
    chromium = browser.find_chromium()
    with Site() as site, Cluster(3, ["--partitions=1", "--allow-origin", site.origin]) as cluster:
        watched, other = cluster.nodes[:2]
        site.page = PAGE % watched.http_port
        expected = ["begun"]

        def catch_up():
            wait_until(lambda: len(site.seen()) >= len(expected), 15, f"the page sees {expected}")

        with showing(chromium, site, cluster.dir):
            # At the first stop the page has had no event but the opening progress.
            for name, end in (("stopped", watched.stop), ("killed", watched.kill)):
                catch_up()
                end()
                other.write(f"app/while-{name}", "1")
                watched.start()
                cluster.wait_ready()
                other.write(f"app/after-{name}", "1")
                expected += [f"put app/while-{name}", f"put app/after-{name}"]
            other.ask("DELETE", "/v1/kv/app/while-killed")
            expected.append("delete app/while-killed")
            catch_up()
        return [] if site.seen() == expected else [f"the page saw {site.seen()}"]


if __name__ == "__main__":
    sys.exit(browser.exit_status(test))
