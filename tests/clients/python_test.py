"""The scenarios with both Python clients, and what only Python has."""
import asyncio
import gc
import pathlib
import socket
import ssl
import time
import unittest
from datetime import timedelta
from unittest import mock

from drivers import AsyncioDriver, BlockingDriver
from fork_and_exit import Exiting, Forking
from lifecycle import Cancelling, OneNode, Reusing
from scenarios import Scenarios
from stage import Stage
from support import (Cluster, SecureCluster, cairn, certificates, examples, free_ports, url_of,
                     wait_until)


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

    def test_AnArgumentOfAWrongType_IsToldWhatToPass(self):
        client, put = self.client, {"put": "typed", "value": ""}
        for advice, call in (
                ("timeout is a number", lambda: cairn.Client(self.url, timeout=None)),
                ("attempt_timeout is a", lambda: cairn.Client(self.url, attempt_timeout="6s")),
                ("tls is an ssl.SSLContext", lambda: cairn.Client(self.url, tls={"ca": "ca.pem"})),
                ("endpoints are URLs", lambda: cairn.Client(None)),
                ("endpoints are URLs", lambda: cairn.Client([("127.0.0.1", 1)])),
                ("a token is a str", lambda: cairn.Client(self.url, token=b"t").get("typed")),
                ("then is a list of dicts", lambda: client.txn(then=put)),
                ("when is a list of dicts", lambda: client.txn(when=None, then=[put])),
                ("otherwise is a list of dicts", lambda: client.txn(otherwise=[("get", "k")])),
                ("a lease or its id", lambda: client.put("typed", "", lease="7")),
                ("if_revision is an int", lambda: client.put("typed", "", if_revision="0")),
                ("key is a str", lambda: client.put("typed", "", idempotency_key=7)),
                ("ttl is a number", lambda: client.lease(None)),
                ("ttl is a number", lambda: client.lock("typed", ttl="10s")),
                ("wait is a number", lambda: client.lock("typed", wait="1s")),
                ("timeout is a number", lambda: client.watch("typed").poll("1s"))):
            with self.subTest(advice):
                self.assertRaisesRegex(TypeError, advice, call)
        self.assertTrue(client.txn(when={}, then=iter([{"get": "typed"}])))
        self.assertIsNone(client.get("typed"))

    def test_APlainFunction_IsRefusedByAsyncio_AndWritesNothing(self):
        async def story():
            async with cairn.AsyncClient(self.url) as client:
                for function in (lambda t: t.put("plain", ""), lambda t: t.get("plain").text):
                    with self.assertRaisesRegex(TypeError, "async def"):
                        await client.transact(function)
                self.assertIsNone(await client.transact(lambda t: t.get("plain")))
        with self.assertWarnsRegex(RuntimeWarning, "never awaited"):
            asyncio.run(story())

    def test_Tls_MayBeThePathOfTheAuthority(self):
        urls = list(map(url_of, self.enterContext(SecureCluster()).nodes))
        path = certificates.path("ours/ca.pem")
        for tls in (path, pathlib.Path(path)):
            with cairn.Client(urls, tls=tls) as client:
                self.assertIsNone(client.get("k"))
        with cairn.Client(urls, tls=certificates.path("foreign/ca.pem")) as client:
            self.assertRaises(cairn.TlsError, client.get, "k")
        self.assertRaisesRegex(ValueError, "PEM file", cairn.Client, urls, tls=path + ".absent")

    def test_ANamesLaterAddress_IsReached_IfTheFirstIsSilent(self):
        # A listener whose queue is full drops further attempts to connect.
        silent = self.enterContext(socket.create_server(("127.0.0.1", 0), backlog=0)).getsockname()
        self.enterContext(socket.create_connection(silent))
        addresses = [(socket.AF_INET, socket.SOCK_STREAM, 0, "", address) for address in (
            silent, ("127.0.0.1", free_ports(1)[0]), (self.node.host, self.node.http_port))]
        with mock.patch("socket.getaddrinfo", return_value=addresses):
            with cairn.Client(f"http://localhost:{self.node.http_port}") as client:
                self.assertIsNone(client.get("absent"))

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

    def test_AnAdd_CanKeepTheTtl(self):
        sums = [self.client.add("window", ttl=ttl, keep_ttl=True) for ttl in (600, 9000, None)]
        self.assertEqual(sums, [1, 2, 3])
        self.assertTrue(500 < self.client.get("window").ttl <= 600)

    def test_APlainAdd_AndAPutWithKeepTtl_KeepTheTtl(self):
        self.client.put("kept", "1", ttl=600)
        self.client.add("kept")
        self.client.put("kept", "5", keep_ttl=True)
        self.client.transact(lambda t: t.put("kept", "6", keep_ttl=True))
        self.assertTrue(500 < self.client.get("kept").ttl <= 600)

    def test_EveryTime_MayBeATimedelta(self):
        long, short = timedelta(minutes=10, microseconds=1), timedelta(milliseconds=10)
        with cairn.Client(self.url, timeout=long, attempt_timeout=long) as client:
            client.put("times/put", "", ttl=long)
            client.add("times/add", ttl=long)
            client.txn(then=[{"put": "times/txn", "value": "", "ttl": long}])
            client.transact(lambda t: t.put("times/transact", "", ttl=long))
            items = client.list("times/", consistency="bounded", max_age=timedelta(seconds=5))
            self.assertEqual([500 < item.ttl < 601 for item in items], [True] * 4)
            for held in (client.lease(long), client.lock("times", ttl=long, wait=long)):
                self.assertEqual((round(held.ttl), held.wait_lost(short)), (600, False))
            self.assertRaises(cairn.LockHeldError, client.lock, "times", wait=short)
            self.assertIsNone(client.watch("times/").poll(short))
            self.assertFalse(client.mirror("times/").wait_for(2 ** 53, short))

    def test_ValuesThatWouldBeDropped_AreRefusedOrTold(self):
        client, nan = self.client, float("nan")
        self.assertRaises(cairn.BadRequestError, client.put, "nan", "", ttl=nan)
        self.assertRaises(cairn.BadRequestError, client.add, "nan", ttl=nan)
        self.assertRaises(ValueError, client.watch("nan").poll, nan)
        unawaited = cairn.AsyncClient(self.url).lease()
        with self.assertRaisesRegex(RuntimeError, "await"):
            client.txn(then=[{"put": "nan", "value": "", "lease": unawaited}])
        with self.assertRaisesRegex(cairn.BadRequestError, "mod_revision"):
            client.txn(when=[{"key": "nan", "count": 0, "mod_revision": None}])
        self.assertRaises(TypeError, client.put, "nan", "", if_revision=None)

    def test_ATokenFunctionThatCallsAClient_FailsInsteadOfHanging(self):
        client = cairn.Client(self.url, token=lambda: self.client.get("token").text)
        self.assertRaisesRegex(RuntimeError, "token function", client.get, "k")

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


class TheManualsWorker(unittest.TestCase):
    def test_ItHeedsPriorityAndDelay_Retries_AndWaitsForADeadWorkersJob(self):
        cluster = self.enterContext(Cluster(1))
        client = self.enterContext(cairn.Client(url_of(cluster.nodes[0])))
        recipe, = examples("docs/patterns.md", "python", cluster)
        now, handled = int(time.time()), []

        def work_until_death(handle, shortened):
            names = {}
            # The timer is too long to help, so only the watch can wake the worker.
            exec(recipe.replace(shortened, '"ttl": 1').replace("poll(10)", "poll(200)"), names)
            self.assertRaises(ZeroDivisionError, names["work"], client, handle)

        def handle(job):
            handled.append(job.text)
            if job.text == "flaky" and handled.count("flaky") == 1:
                return False
            if len(handled) == 4:
                client.put(f"{{q}}/jobs/{now}/z", "last")
            return job.text != "last" or 1 / 0
        for due, name in ((now + 3600, "later"), (now, "flaky"), (2, "urgent"), (1, "orphan")):
            client.put(f"{{q}}/jobs/{due:010}/{name}", name)
        work_until_death(lambda job: 1 / 0, '"ttl": 30')
        work_until_death(handle, '"ttl": 60')
        self.assertCountEqual(handled, ["urgent", "flaky", "orphan", "flaky", "last"])
        self.assertLess(handled.index("urgent"), handled.index("flaky"))
        self.assertEqual([job.text for job in client.list("{q}/jobs/")], ["last", "later"])
        self.assertLess(time.time() - now, 200)


class Lifecycle(Reusing, Cancelling, Forking, Exiting, OneNode):
    pass


if __name__ == "__main__":
    unittest.main(verbosity=2)
