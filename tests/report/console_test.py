#!/usr/bin/env python3
"""Runs the stories of console/ in Chromium, against two clusters of three nodes.

CAIRN_BIN names the directory of kvd. Arguments go to node, such as --test-name-pattern=undo. It
needs the npm registry, and ends with 77 (skipped) without Chromium or npm.
"""

import json
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import tempfile

import browser

HERE = pathlib.Path(__file__).resolve().parent
sys.path += [str(HERE.parent / "process" / folder) for folder in ("", "access", "clusters")]

import certificates  # noqa: E402
from broken_links_test import RelayedCluster, RelayedNode  # noqa: E402
from cluster import PATIENCE, Cluster  # noqa: E402
from tls_test import SecureNode  # noqa: E402


class SecureRelayedCluster(RelayedCluster):
    class node_class(SecureNode, RelayedNode):
        pass


def tell(stories, nodes, scheme, **more):
    """Runs a file of stories, and returns what is wrong."""
    nodes = [{"url": f"{scheme}://{node.host}:{node.http_port}", "pid": node.process.pid}
             for node in nodes]
    told = {"CAIRN_NODES": json.dumps(nodes), "CAIRN_CHROMIUM": browser.find_chromium(), **more}
    ran = subprocess.run(["node", *sys.argv[1:], stories.name], cwd=stories.parent,
                         env=os.environ | told, timeout=840 * PATIENCE, check=False)
    return [f"a story of {stories.name} failed"] if ran.returncode != 0 else []


def tell_network_stories(folder):
    certificates.make("ours", "ca")
    certificates.make("ours", "node", "1=127.0.0.1", "2=127.0.0.1", "3=127.0.0.1")
    certificates.make("ours", "user", "ada")
    with certificates.FOLDER, SecureRelayedCluster() as cluster:
        # All links of node 3 pass one relay, so the browser uses that node.
        signal.signal(signal.SIGUSR1, lambda *_: setattr(cluster.relays[3], "broken", True))
        signal.signal(signal.SIGUSR2, lambda *_: setattr(cluster.relays[3], "broken", False))
        return tell(folder / "network_stories.mjs", cluster.nodes[::-1], "https",
                    CAIRN_CERTIFICATES=certificates.path("ours"),
                    NODE_EXTRA_CA_CERTS=certificates.path("ours/ca.pem"))


def test():
    browser.find_chromium()
    if not shutil.which("npm"):
        raise browser.Skipped("there is no npm here (it comes with Node.js 26)")
    with tempfile.TemporaryDirectory() as folder:
        shutil.copytree(HERE / "console", folder, dirs_exist_ok=True)
        subprocess.run(["npm", "ci", "--ignore-scripts", "--prefer-offline", "--no-audit",
                        "--no-fund"], cwd=folder, check=True)
        with Cluster(3, ["--partitions=4", "--history=1h", "--slow-request=1ms"]) as cluster:
            wrong = tell(pathlib.Path(folder, "stories.mjs"), cluster.nodes, "http")
        return wrong + tell_network_stories(pathlib.Path(folder))


if __name__ == "__main__":
    sys.exit(browser.exit_status(test))
