"""What the tests of this folder share: paths, and a test case with nodes and a client."""
import os
import pathlib
import sys
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path += [str(ROOT / folder) for folder in (
    "tests/process", "tests/docs", "tools/demos", "tools/pipelines", "tools/clients/python/src")]
os.environ.update(AWS_EC2_METADATA_DISABLED="true", OTEL_SDK_DISABLED="true")

import cairn  # noqa: E402
import engines  # noqa: E402
import pages  # noqa: E402
from cluster import Cluster, wait_until  # noqa: E402
from jetstream import JetStream, Message, Refusal  # noqa: E402

__all__ = ["JetStream", "Message", "ROOT", "Refusal", "WithNodes", "cairn", "engines", "pages",
           "wait_until"]


class WithNodes(unittest.TestCase):
    def begin(self, size=1, *flags):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.cluster = self.enterContext(Cluster(size, flags))
        urls = [f"http://{node.host}:{node.http_port}" for node in self.cluster.nodes]
        self.endpoints = ",".join(urls)
        self.client = self.enterContext(cairn.Client(urls))
        wait_until(lambda: all(node.ask("GET", "/v1/node").json()["feature_level"] >= 4
                               for node in self.cluster.nodes), 20, "the feature level")

    def start(self, program):
        return self.enterContext(engines.running(program))

    def start_example(self, name, *arguments):
        return self.start(engines.example(self.folder, name, *arguments))
