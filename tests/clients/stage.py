"""What the scenarios run on: three nodes, and the means to connect to them and to harm them."""
import itertools
import signal
import unittest
from concurrent.futures import ThreadPoolExecutor

from support import PATIENCE, Cluster, url_of, wait_until

# What is held with this ttl survives an election, even on a busy machine.
TTL = 3 * PATIENCE


def take(iterator, count):
    return list(itertools.islice(iterator, count))


class Stage(unittest.TestCase):
    """A subclass has `make_driver`."""
    maxDiff = 2000

    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster(3, ["--partitions", "4"]))
        cls.driver = cls.make_driver()
        cls.addClassCleanup(cls.driver.close)

    def setUp(self):
        def give_up(*_):
            raise AssertionError("the scenario hangs")
        signal.signal(signal.SIGALRM, give_up)
        signal.alarm(int(90 * PATIENCE))
        self.addCleanup(signal.alarm, 0)
        self.threads = self.enterContext(ThreadPoolExecutor(8))
        self.cluster.start()
        self.leader = self.cluster.leader()
        self.follower = next(node for node in self.cluster.nodes if node is not self.leader)
        self.client = self.connect()
        self.client.delete_prefix("", all=True)

    def connect(self, *urls, **options):
        """By default the client begins with the leader, so that killing that node hurts most."""
        nodes = sorted(self.cluster.nodes, key=lambda node: node is not self.leader)
        options.setdefault("timeout", 30 * PATIENCE)
        client = self.driver.connect(list(urls or map(url_of, nodes)), **options)
        self.addCleanup(client.close)
        return client

    def fails(self, kind, call, *arguments, **options):
        """Returns the error, which must be of exactly this class."""
        with self.assertRaises(kind) as caught:
            call(*arguments, **options)
        self.assertIs(type(caught.exception), kind)
        return caught.exception

    def kill_each_node_in_turn(self, progress):
        """Before each kill, and while each node is down, `progress()` must rise."""
        def await_progress():
            before = progress()
            wait_until(lambda: progress() >= before + 10, 20, "the clients go on")
        for node in sorted(self.cluster.nodes, key=lambda node: node is not self.leader):
            await_progress()
            node.kill()
            await_progress()
            self.cluster.start()

    def await_waiters(self, lock, count):
        wait_until(lambda: self.follower.ask("GET", f"/v1/locks/{lock}").json().get("waiting")
                   == count, 10, f"{count} wait for the lock")

    def outlast(self, seconds):
        """Returns when the cluster's own clock has moved on by so much."""
        events = iter(self.client.watch(key="timer"))
        self.client.put("timer", "", ttl=seconds)
        self.assertEqual([event.expired for event in take(events, 2)], [False, True])
