"""Python's locks, leases, elections, watches and mirrors when reused, shared and cancelled."""
import asyncio
import collections.abc
import itertools
import signal
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor

from support import PATIENCE, Cluster, cairn, url_of, wait_until

LONG = 600  # What has this ttl ends within a test only if it is given back.
OPENERS = {
    "lock": lambda client: client.lock("it", ttl=LONG),
    "election": lambda client: client.campaign("it", "me", ttl=LONG),
    "lease": lambda client: client.lease(LONG),
    "watch": lambda client: client.watch("it/"),
    "mirror": lambda client: client.mirror("it/"),
}


class OneNode(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.node = cls.enterClassContext(Cluster(1)).nodes[0]
        cls.url = url_of(cls.node)

    def setUp(self):
        def give_up(*_):
            raise AssertionError("the test hangs")
        signal.signal(signal.SIGALRM, give_up)
        signal.alarm(int(30 * PATIENCE))
        self.addCleanup(signal.alarm, 0)
        self.addCleanup(self.take_everything_away)
        self.client = self.enterContext(cairn.Client(self.url))
        self.client.delete_prefix("", all=True)

    def leases(self):
        return self.node.ask("GET", "/v1/leases").json()["leases"]

    def locks(self):
        return self.node.ask("GET", "/v1/locks").json()["locks"]

    def take_everything_away(self):
        for lock in self.locks():
            self.node.ask("DELETE", f"/v1/locks/{lock['name']}?token={lock['token']}")
        for lease in self.leases():
            self.node.ask("DELETE", f"/v1/leases/{lease['id']}")

    def await_waiters(self, count):
        wait_until(lambda: self.node.ask("GET", "/v1/locks/it").json()["waiting"] == count, 10,
                   f"{count} wait")

    def await_nothing_held(self):
        wait_until(lambda: not self.locks() and not self.leases(), 10, "all is given back")

    def with_asyncio(self, story):
        async def main():
            async with cairn.AsyncClient(self.url) as client:
                await story(client)
            self.assertEqual(asyncio.all_tasks(), {asyncio.current_task()})
        asyncio.run(main())


class Reusing:
    def test_EachEntryOfALock_AcquiresIt_OrRaises(self):
        lock, tokens = self.client.lock("it", ttl=LONG, wait=0), []
        for _ in range(3):
            with lock:
                self.assertEqual(self.client.leader("it").token, lock.token)
                tokens.append(lock.token)
                self.assertRaisesRegex(RuntimeError, "not reentrant", lock.__enter__)
                with ThreadPoolExecutor(1) as other:
                    self.assertRaises(cairn.LockHeldError, other.submit(lock.__enter__).result)
                self.assertTrue(lock.held)
            self.assertIsNone(self.client.leader("it"))
        self.assertEqual(len(set(tokens)), 3)
        with self.client.lock("it", ttl=LONG):
            self.assertRaises(cairn.LockHeldError, lock.__enter__)
        with lock:
            self.client.close()
        self.assertRaises(cairn.ClosedError, lock.__enter__)

    def test_ThreadsThatShareALock_TakeTurns(self):
        leadership = self.client.campaign("it", "me", ttl=LONG)

        def increment(_):
            with leadership:
                self.client.put("n", str(int(self.client.get("n").text) + 1))
                return leadership.token
        self.client.put("n", "0")
        with ThreadPoolExecutor(5) as threads:
            self.assertEqual(len(set(threads.map(increment, range(20)))), 20)
        self.assertEqual((self.client.get("n").text, self.client.leader("it")), ("20", None))

    def test_TasksThatShareALock_TakeTurns_AndThoseThatOnlyAwaitItAreWarned(self):
        async def story(client):
            lock = client.lock("it", ttl=LONG)

            async def work():
                async with lock:
                    self.assertEqual(await client.add("inside"), 1)
                    await client.add("inside", -1)
            await asyncio.gather(*(work() for _ in range(5)))
            with self.assertRaises(cairn.ClosedError):
                await lock
            lock = await client.lock("it", ttl=LONG)
            with self.assertWarnsRegex(RuntimeWarning, "async with"):
                await asyncio.ensure_future(lock)
        self.with_asyncio(story)

    def test_ABlockWhoseLockIsLost_KeepsItsOwnFence(self):
        async def story(client):
            lock = client.lock("it", ttl=LONG)
            async with asyncio.TaskGroup() as tasks:
                with self.assertRaises(cairn.LockLostError):
                    async with lock:
                        fence, following = lock.fence, tasks.create_task(lock.__aenter__())
                        self.take_everything_away()
                        await client.put("turns/of", "the loop")
                        self.assertEqual((lock.fence, following.done()), (fence, False))
            self.assertGreater(lock.token, fence.token)
        self.with_asyncio(story)

    def test_WhatWasLostBeforeItsBlock_RaisesAtTheEntry(self):
        lock, lease = self.client.lock("it", ttl=2 * PATIENCE), self.client.lease(2 * PATIENCE)
        self.take_everything_away()
        self.assertTrue(lock.wait_lost() and lease.wait_lost())
        self.assertRaises(cairn.LeaseLostError, lease.__enter__)
        self.assertRaises(cairn.LockLostError, lock.__enter__)
        with lock:
            self.assertEqual(self.client.leader("it").token, lock.token)

    def test_ALeaseAWatchAndAMirror_EndWithTheirLastBlock_AndRefuseAnother(self):
        lease, watch, mirror = each = [OPENERS[kind](self.client)
                                       for kind in ("lease", "watch", "mirror")]
        with lease, watch, mirror:
            with lease, watch, mirror:
                pass
            mirror.wait_for(self.client.put("it/k", "v", lease=lease).revision)
            self.assertEqual((next(watch).key, list(mirror)), ("it/k", ["it/k"]))
        self.assertIsNone(self.client.get("it/k"))
        for closed in each:
            self.assertRaises(cairn.ClosedError, closed.__enter__)

    def test_ThreadsThatShareAWatch_GetEachEventOnce(self):
        watch, names = self.client.watch("it/"), [f"it/{number:03}" for number in range(900)]
        for part in range(3):  # Each is more than a watch reads ahead.
            self.client.txn(then=[{"put": name, "value": ""} for name in names[part::3]])
        with ThreadPoolExecutor(4) as threads, watch:
            self.assertEqual(sorted(threads.map(lambda _: next(watch).key, names)), names)

    def test_WhatOutlivesItsEventLoop_SaysSo_AndCanStillBeGivenBack(self):
        client = cairn.AsyncClient(self.url)

        async def first():
            return [await OPENERS[kind](client) for kind in ("lock", "lease", "watch", "mirror")]

        async def second():
            async with client, lock:
                self.assertGreater(lock.token, token)
                self.assertTrue(await lease.wait_lost())
                with self.assertRaisesRegex(cairn.ClosedError, "event loop"):
                    await anext(watch)
        lock, lease, watch, mirror = asyncio.run(first())
        token = lock.token
        self.assertFalse(lock.held or lease.held)
        self.assertRaisesRegex(cairn.ClosedError, "event loop", len, mirror)
        asyncio.run(second())
        self.assertEqual((self.locks(), self.leases()), ([], []))

    def test_AnotherRunningLoop_IsRefused_ButMayClose(self):
        async def story(client):
            async def elsewhere():
                for call in (lock.__aenter__, watch.poll):
                    with self.assertRaisesRegex(RuntimeError, "another event loop"):
                        await call()
                await lock.close()
                await client._cluster.close_idle()
            async with client.lock("it", ttl=LONG) as lock, client.watch("it/") as watch:
                await asyncio.to_thread(asyncio.run, elsewhere())
                self.assertEqual((await lock.wait_lost(), await client.leader("it")), (True, None))
        self.with_asyncio(story)


class Stepped(collections.abc.Coroutine):
    """Calls `after_step` whenever the coroutine has run up to an await."""

    def __init__(self, inner, after_step):
        self.inner, self.after_step = inner, after_step

    def send(self, value):
        try:
            return self.inner.send(value)
        finally:
            self.after_step()

    def throw(self, *error):
        return self.inner.throw(*error)

    def __await__(self):
        raise NotImplementedError("only a task runs it")


async def cancelled_at(step, work):
    """Cancels the work after so many steps of all tasks. Returns False if it ended before."""
    loop, steps = asyncio.get_running_loop(), itertools.count()
    loop.set_task_factory(lambda _, inner, **options: asyncio.Task(
        Stepped(inner, lambda: next(steps) == step and loop.call_soon(task.cancel)), **options))
    task = loop.create_task(work)
    await asyncio.wait([task])
    loop.set_task_factory(None)
    return task.cancelled() or bool(task.result())


class Interrupted(BaseException):
    pass


class Cancelling:
    def test_ABlockThatIsCancelledAtAnyAwait_LeavesNothingBehind(self):
        async def block(it):
            async with it:
                await asyncio.sleep(0)

        async def story(client):
            for kind, opener in OPENERS.items():
                for step in itertools.count():
                    if not await cancelled_at(step, block(opener(client))):
                        break
                    while others := asyncio.all_tasks() - {asyncio.current_task()}:
                        await asyncio.wait(others)
                    self.await_nothing_held()
                self.assertGreater(step, 3, kind)
        self.with_asyncio(story)

    def test_ASharedLockThatIsCancelledAtAnyAwait_CanBeEnteredAgain(self):
        async def story(client):
            lock = client.lock("it", ttl=LONG)

            async def block():
                async with lock:
                    self.assertEqual((await client.leader("it")).token, lock.token)
            for step in itertools.count():
                if not await cancelled_at(step, block()):
                    break
                await block()
        self.with_asyncio(story)

    def test_AClientsCloseThatIsCancelledAtAnyAwait_GoesOn(self):
        async def story(_):
            for step in itertools.count():
                client = cairn.AsyncClient(self.url)
                for opener in (OPENERS["lock"], OPENERS["lease"]):
                    await opener(client)
                if not await cancelled_at(step, client.close()):
                    break
                await asyncio.to_thread(self.await_nothing_held)
        self.with_asyncio(story)

    def test_AWaiterThatIsCancelledAsItsGrantArrives_GivesItBack(self):
        async def story(client):
            holder = self.client.lock("it", ttl=LONG)
            waiter = asyncio.ensure_future(client.campaign("it", "late", ttl=LONG))
            await asyncio.to_thread(self.await_waiters, 1)
            holder.close()
            self.assertEqual(self.client.leader("it").text, "late")
            waiter.cancel()
            await asyncio.wait([waiter])
        self.with_asyncio(story)
        self.assertEqual(self.locks(), [])

    def test_OneCancelledAwaiter_DoesNotEndItForAnother(self):
        async def story(client):
            mirror = client.mirror("it/")
            leaving, staying = asyncio.ensure_future(mirror), asyncio.ensure_future(mirror)
            await asyncio.sleep(0)
            leaving.cancel()
            self.assertEqual(len(await staying), 0)
        self.with_asyncio(story)

    def test_AWatchAndAnObserver_GoOnAfterACancelledWait(self):
        async def story(client):
            watch, leaders = client.watch("it/", initial=True), client.observe("it")
            await client.put("it/k", "")
            for each in (watch, leaders):
                self.assertTrue(await cancelled_at(0, anext(each)))
            self.assertEqual(((await anext(watch)).key, await anext(leaders)), ("it/k", None))
            for each in (watch, leaders):
                self.assertTrue(await cancelled_at(0, anext(each)))
            await client.put("it/next", "")
            await client.campaign("it", "me")
            self.assertEqual((await anext(watch)).key, "it/next")
            self.assertEqual((await anext(leaders)).text, "me")
            await leaders.aclose()
            self.assertEqual([leader async for leader in leaders], [])
        self.with_asyncio(story)

    def interrupt(self, call, when, meanwhile):
        """Interrupts the call as Ctrl-C does, but only after `meanwhile` has run."""
        heard = threading.Event()

        def handler(*_):
            if not heard.is_set():
                heard.set()
                meanwhile()
                raise Interrupted()

        def send():
            when()
            while not heard.wait(0.01):  # Python misses a signal that comes just before a wait.
                signal.pthread_kill(threading.main_thread().ident, signal.SIGUSR1)
        self.addCleanup(signal.signal, signal.SIGUSR1, signal.signal(signal.SIGUSR1, handler))
        with ThreadPoolExecutor(1) as other, self.assertRaises(Interrupted):
            other.submit(send)
            call()

    def test_ABlockingWaiterThatIsInterruptedAfterItsGrant_GivesItBack(self):
        def hand_over():
            holder.close()
            self.client.put("turns/of", "the loop")
        with self.client.lock("it", ttl=LONG) as reused:
            pass
        for call in (lambda: self.client.lock("it", ttl=LONG), reused.__enter__):
            holder = self.client.lock("it", ttl=LONG)
            self.interrupt(call, lambda: self.await_waiters(1), hand_over)
            with reused:
                self.assertEqual(self.client.leader("it").token, reused.token)

    def test_ABlockingWatchThatIsInterrupted_LosesNoEvent(self):
        watch, mirror = self.client.watch("it/"), self.client.mirror("it/")
        self.interrupt(watch.poll, lambda: self.client.put("turns/of", "the loop"),
                       lambda: mirror.wait_for(self.client.put("it/k", "").revision))
        self.assertEqual(watch.poll(10 * PATIENCE).key, "it/k")

    def test_ABlockingObserverThatIsInterrupted_LosesNoLeader(self):
        leaders = self.client.observe("it")
        self.assertIsNone(next(leaders))
        self.interrupt(leaders.__next__, lambda: self.client.put("turns/of", "the loop"),
                       lambda: self.client.campaign("it", "me", ttl=LONG))
        self.assertEqual(next(leaders).text, "me")
        leaders.close()
        self.assertEqual(list(leaders), [])
