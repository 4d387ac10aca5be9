"""Three nodes on three hosts of their own: network namespaces behind one bridge. What crosses the
network is lost for real - one way, both ways, or with the cable pulled - while nodes are stopped
and killed, and kvbench judges every key's history and reads back what was acknowledged.

  hosts_test.py [--seconds N] [--seed S]

Needs root and the `ip` command; skipped, and said so, where namespaces may not be made."""
import argparse
import json
import os
import random
import signal
import subprocess
import sys
import threading
import time
import unittest

import cluster as processes
from cluster import BIN, Cluster, Node, read_all, wait_until

NOWHERE = "02:00:00:00:00:01"  # a hardware address that no host answers to
KEYS = 50
OPTIONS = argparse.Namespace(seconds=12, seed=int(os.environ.get("CAIRN_SEED", "0")) or 7)


def ip(*arguments, check=True):
    return subprocess.run(["ip", *arguments], check=check, capture_output=True, text=True)


class Host(Node):
    """A node in a namespace of its own, at 10.NET.0.ID."""

    def __init__(self, cluster, number, *_):
        super().__init__(cluster, number, 8001, 9001)
        self.space = f"cairn{os.getpid()}-{number}"
        self.cable = f"cairn{os.getpid() % 100000}-{number}"  # the bridge's end of it
        self.host = f"{cluster.network}.{number}"

    def command(self):
        return ["ip", "netns", "exec", self.space] + super().command()

    def plug_in(self, bridge):
        ip("netns", "add", self.space)
        ip("link", "add", self.cable, "type", "veth", "peer", "name", "eth0", "netns", self.space)
        ip("link", "set", self.cable, "master", bridge, "up")
        for command in (["addr", "add", f"{self.host}/24", "dev", "eth0"],
                        ["link", "set", "eth0", "up"], ["link", "set", "lo", "up"]):
            ip("-n", self.space, *command)

    def lose_what_goes_to(self, other):
        ip("-n", self.space, "neigh", "replace", other.host, "lladdr", NOWHERE, "nud", "permanent",
           "dev", "eth0")

    def find_again(self, other):
        ip("-n", self.space, "neigh", "del", other.host, "dev", "eth0", check=False)

    def pull_cable(self):
        ip("link", "set", self.cable, "down")

    def push_cable(self):
        ip("link", "set", self.cable, "up")


class Hosts(Cluster):
    def __init__(self, size, flags):
        self.bridge = f"cairnbr{os.getpid() % 100000}"
        self.network = f"10.{os.getpid() % 200 + 20}.0"
        super().__init__(size=0, flags=flags)
        self.nodes = [Host(self, i + 1) for i in range(size)]
        self.listed = list(self.nodes)

    def __enter__(self):
        try:
            ip("link", "add", self.bridge, "type", "bridge")
            ip("addr", "add", f"{self.network}.254/24", "dev", self.bridge)
            ip("link", "set", self.bridge, "up")
            for node in self.nodes:
                node.plug_in(self.bridge)
            return super().__enter__()
        except BaseException:
            self.__exit__(*sys.exc_info())
            raise

    def __exit__(self, *error):
        try:
            super().__exit__(*error)
        finally:
            for node in self.nodes:
                ip("netns", "del", node.space, check=False)
            ip("link", "del", self.bridge, check=False)


class Nemesis(threading.Thread):
    """One harm after another, each to a minority, each ended before the next."""

    def __init__(self, hosts, seed):
        super().__init__(daemon=True)
        self.hosts, self.chance = hosts, random.Random(seed)
        self.done = threading.Event()
        self.harms = {}
        self.failure = None

    def run(self):
        kinds = [self.one_way, self.isolate, self.unplug, self.freeze, self.kill]
        try:
            while not self.done.is_set():
                if not kinds:
                    break
                harm = kinds[sum(self.harms.values()) % len(kinds)]
                victim = self.hosts.leader() if self.chance.random() < 0.6 \
                    else self.chance.choice(self.hosts.nodes)
                self.harms[harm.__name__] = self.harms.get(harm.__name__, 0) + 1
                harm(victim, [node for node in self.hosts.nodes if node is not victim])
                self.done.wait(self.chance.uniform(0.2, 0.8))
        except Exception as error:  # told by the main thread
            self.failure = error

    def last(self):
        """How long a harm goes on: from less than an election to many."""
        self.done.wait(self.chance.choice([0.1, 0.5, 1.0, 2.0]))

    def one_way(self, victim, others):
        other = self.chance.choice(others)
        victim.lose_what_goes_to(other)
        self.last()
        victim.find_again(other)

    def isolate(self, victim, others):
        for other in others:
            victim.lose_what_goes_to(other)
            other.lose_what_goes_to(victim)
        self.last()
        for other in others:
            victim.find_again(other)
            other.find_again(victim)

    def unplug(self, victim, _):
        victim.pull_cable()
        self.last()
        victim.push_cable()

    def freeze(self, victim, _):
        victim.kill(signal.SIGSTOP)
        self.last()
        victim.kill(signal.SIGCONT)

    def kill(self, victim, _):
        victim.kill()
        self.last()
        victim.start()


class HostsTest(unittest.TestCase):
    def setUp(self):
        probe = f"cairn{os.getpid()}-probe"
        try:
            ip("netns", "add", probe)
            ip("link", "add", probe[:15], "type", "bridge")
        except (OSError, subprocess.CalledProcessError) as error:
            self.skipTest(f"no network namespaces here: {getattr(error, 'stderr', error)}")
        finally:
            if processes.shutil.which("ip"):
                ip("link", "del", probe[:15], check=False)
                ip("netns", "del", probe, check=False)

    def bench(self, hosts):
        endpoints = ",".join(f"http://{node.host}:{node.http_port}" for node in hosts.nodes)
        return subprocess.Popen(
            [os.path.join(BIN, "kvbench"), "--endpoints", endpoints, "--workload", "mixed",
             "--keys", str(KEYS), "--clients", "24", "--warmup", "0s",
             "--duration", f"{OPTIONS.seconds}s",
             "--timeout", "2s", "--seed", str(OPTIONS.seed), "--check", "linearizable", "--verify",
             "--slo", "linearizable,verified", "--output", "json"],
            stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)

    def test_Hosts_NetworkAndNodesFail_HistoryIsLinearizableAndNothingIsLost(self):
        print(f"seed {OPTIONS.seed}", file=sys.stderr)
        with Hosts(3, ["--partitions", "2", "--insecure"]) as hosts:
            nemesis = Nemesis(hosts, OPTIONS.seed)
            bench = self.bench(hosts)
            wait_until(lambda: self.loaded(hosts.nodes[0], bench), 20, "kvbench loads its keys")
            end = time.monotonic() + OPTIONS.seconds
            nemesis.start()
            while time.monotonic() < end - 1 and bench.poll() is None:
                nemesis.done.wait(0.1)
            nemesis.done.set()
            nemesis.join(30 * processes.PATIENCE)
            self.assertIsNone(nemesis.failure)
            hosts.wait_ready()
            told, progress = bench.communicate(timeout=120 * processes.PATIENCE)
            self.assertEqual(bench.returncode, 0, f"{told}\n{progress[-3000:]}")
            self.judge(hosts, nemesis, json.loads(told))

    def loaded(self, node, bench):
        self.assertIsNone(bench.poll(), "kvbench has ended")
        return len(read_all(node)) == KEYS

    def judge(self, hosts, nemesis, report):
        self.assertGreaterEqual(len(nemesis.harms), 3, "hardly anything was harmed")
        items = [read_all(node) for node in hosts.nodes]
        self.assertEqual(len(items[0]), KEYS)
        self.assertEqual(items[0], items[1])
        self.assertEqual(items[0], items[2])
        for node in hosts.nodes:
            wait_until(lambda: node.put("after", b"all").status == 200, 10, f"{node.id} writes")
        self.assertGreater(report["ops"], 20 * OPTIONS.seconds, "hardly anything was asked")
        print(f"{nemesis.harms}: {report['ops']} operations, {report['errors']} unanswered or "
              "refused, linearizable, 0 lost", file=sys.stderr)


if __name__ == "__main__":
    parser = argparse.ArgumentParser()
    parser.add_argument("--seconds", type=int, default=OPTIONS.seconds)
    parser.add_argument("--seed", type=int, default=OPTIONS.seed)
    OPTIONS, rest = parser.parse_known_args()
    unittest.main(argv=[sys.argv[0]] + rest)
