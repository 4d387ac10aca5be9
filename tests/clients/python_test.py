"""The scenarios with both Python clients, and what only Python has."""
import asyncio
import gc
import os
import ssl
import sys
import unittest

from drivers import AsyncioDriver, BlockingDriver
from scenarios import Scenarios
from stage import Stage
from support import CLIENTS, Cluster, cairn, run, url_of, wait_until

FORKING = """
import os, sys, cairn
client = cairn.Client(sys.argv[1])
with client.lock("forked", ttl=600):
    child = os.fork()
    for _ in range(50):
        client.add("forked")
    if child == 0:
        sys.exit()
    assert os.waitpid(child, 0)[1] == 0
    print(client.get("forked").text, client.leader("forked") is not None)
"""


class Blocking(Scenarios, Stage):
    make_driver = BlockingDriver


class Asyncio(Scenarios, Stage):
    make_driver = AsyncioDriver


class Idioms(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.node = cls.enterClassContext(Cluster(1)).nodes[0]
        cls.url = url_of(cls.node)
        cls.client = cls.enterClassContext(cairn.Client(cls.url))

    def test_WrongSettings_AreRefused_WithoutRepeatingASecret(self):
        for endpoints, options in (([], {}), ("127.0.0.1:1", {}), ("http://a:hush@127.0.0.1", {}),
                                   ([self.url, self.url.replace("http", "https")], {}),
                                   (self.url, {"tls": ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)}),
                                   (self.url, {"timeout": 0}), (self.url, {"token": "hush\nx: y"})):
            with self.assertRaises(ValueError) as caught:
                cairn.Client(endpoints, **options).get("k")
            self.assertNotIn("hush", str(caught.exception))

    def test_Polling_LosesNoEvent_AndAMirrorIsAMapping(self):
        with self.client.watch("poll/") as watch, self.client.mirror("poll/") as mirror:
            self.assertIsNone(watch.poll(0.01))
            self.assertFalse(mirror.wait_for(2 ** 53, timeout=0.01))
            revision = self.client.put("poll/k", "[1]").revision
            self.assertEqual(wait_until(lambda: watch.poll(0), 10, "the event").item.json(), [1])
            self.assertTrue(mirror.wait_for(revision))
            self.assertEqual({key: item.text for key, item in mirror.items()}, {"poll/k": "[1]"})
            self.assertEqual((len(mirror), "poll/k" in mirror, "k" in mirror), (1, True, False))

    def test_AWatchThatIsDropped_IsClosed(self):
        inner = self.client.watch("dropped/")._inner
        gc.collect()
        wait_until(inner._task.done, 10, "the watch ends")

    def test_AnErrorInABlock_IsNotHiddenByALostLock(self):
        with self.assertRaises(KeyError), self.client.lock("taken") as lock:
            self.node.ask("DELETE", f"/v1/locks/taken?token={lock.token}")
            raise KeyError()

    def test_AForkedProcess_HasItsOwnConnections_AndLeavesItsParentsLock(self):
        told = run(sys.executable, "-B", "-c", FORKING, self.url,
                   env={**os.environ, "PYTHONPATH": str(CLIENTS / "python/src")})
        self.assertEqual(told, "100 True\n")

    def test_ManyTasks_ShareAClient_AndACancelledWaiterLeavesTheQueue(self):
        def await_waiters(count):
            wait_until(lambda: self.node.ask("GET", "/v1/locks/queue").json()["waiting"] == count,
                       10, f"{count} wait")

        async def story():
            async with cairn.AsyncClient(self.url) as client, client.lock("queue", ttl=600):
                sums = await asyncio.gather(*(client.add("tasks") for _ in range(300)))
                self.assertEqual(sorted(sums), list(range(1, 301)))
                waiter = asyncio.ensure_future(client.lock("queue"))
                await asyncio.to_thread(await_waiters, 1)
                waiter.cancel()
                await asyncio.to_thread(await_waiters, 0)
            self.assertEqual(asyncio.all_tasks(), {asyncio.current_task()})
        asyncio.run(story())


if __name__ == "__main__":
    unittest.main(verbosity=2)
