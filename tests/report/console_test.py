#!/usr/bin/env python3
"""Runs the stories of console/stories.mjs in Chromium, against three nodes.

CAIRN_BIN names the directory of kvd. Arguments go to node, such as --test-name-pattern=undo. It
needs the npm registry, and ends with 77 (skipped) without Chromium or npm.
"""

import json
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile

import browser

HERE = pathlib.Path(__file__).resolve().parent
sys.path.append(str(HERE.parent / "process"))

from cluster import PATIENCE, Cluster  # noqa: E402


def test():
    chromium = browser.find_chromium()
    if not shutil.which("npm"):
        raise browser.Skipped("there is no npm here (it comes with Node.js 26)")
    with tempfile.TemporaryDirectory() as folder:
        shutil.copytree(HERE / "console", folder, dirs_exist_ok=True)
        subprocess.run(["npm", "ci", "--ignore-scripts", "--prefer-offline", "--no-audit",
                        "--no-fund"], cwd=folder, check=True)
        with Cluster(3, ["--partitions=4", "--history=1h", "--slow-request=1ms"]) as cluster:
            nodes = [{"url": f"http://{node.host}:{node.http_port}", "pid": node.process.pid}
                     for node in cluster.nodes]
            told = {"CAIRN_NODES": json.dumps(nodes), "CAIRN_CHROMIUM": chromium}
            ran = subprocess.run(["node", *sys.argv[1:], "stories.mjs"], cwd=folder,
                                 env=os.environ | told, timeout=840 * PATIENCE, check=False)
    return ["a story failed"] if ran.returncode != 0 else []


if __name__ == "__main__":
    sys.exit(browser.exit_status(test))
