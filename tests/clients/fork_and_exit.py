"""Python's locks, leases, elections, watches and mirrors in a forked child, and at exit."""
import os
import subprocess
import sys
import textwrap

from support import CLIENTS, PATIENCE

PRELUDE = """
import asyncio, atexit, os, sys, threading, cairn
url = sys.argv[1]
client = cairn.Client(url)
def outcome(call, *arguments):
    try:
        return call(*arguments)
    except cairn.CairnError as error:
        return type(error).__name__
"""


class Programs:
    def program(self, text, host="127.0.0.1"):
        """Returns the words that the program prints. It must end well, and complain of nothing."""
        done = subprocess.run(
            [sys.executable, "-B", "-u", "-W", "ignore::DeprecationWarning", "-c",
             PRELUDE + textwrap.dedent(text), self.url.replace("127.0.0.1", host)],
            env={**os.environ, "PYTHONPATH": str(CLIENTS / "python/src")}, capture_output=True,
            text=True, timeout=20 * PATIENCE)
        self.assertEqual((done.returncode, done.stderr), (0, ""))
        return done.stdout.split()


class Forking(Programs):
    def test_AChild_HasItsOwnConnections_AndLeavesItsParentsLockAndLease(self):
        self.assertEqual(self.program("""
            with client, client.lock("it", ttl=600) as lock, client.lease(600) as lease:
                child = os.fork()
                for _ in range(50):
                    client.add("n", lease=lease)
                if child == 0:
                    print(lock.held, lease.held, lock.wait_lost(), outcome(lease.__enter__))
                    sys.exit()
                assert os.waitpid(child, 0)[1] == 0
                print(client.get("n").text, client.leader("it").token == lock.token, lock.held)
            """), ["False", "False", "True", "ClosedError", "100", "True", "True"])

    def test_AChildThatEntersALock_AcquiresItForItself(self):
        self.assertEqual(self.program("""
            lock = client.lock("it", ttl=600, wait=0)
            with lock:
                if os.fork() == 0:
                    print(outcome(lock.__enter__))
                    os._exit(0)
                os.wait()
            if os.fork() == 0:
                with lock:
                    print(client.leader("it").token == lock.token)
                os._exit(0)
            os.wait()
            print(client.leader("it"))
            """), ["LockHeldError", "True", "None"])

    def test_InAChild_AMirrorAndAnObserverFollow_AndAWatchRaises(self):
        self.assertEqual(self.program("""
            mirror, watch, leaders = client.mirror("it/"), client.watch("it/"), client.observe("it")
            next(leaders)
            mirror.wait_for(client.put("it/k", "old").revision)
            with mirror._inner._mutex, watch._inner._mutex:  # as if an event were arriving
                if os.fork() == 0:
                    client.put("it/k", "new")
                    print(mirror["it/k"].text, outcome(next, watch))
                    mirror.wait_for(client.put("it/k", "newer").revision)
                    with mirror, client.campaign("it", "child"):
                        print(mirror["it/k"].text, next(leaders).text)
                    client.close()
                    os._exit(0)
            os.wait()
            print(*(next(watch).item.text for _ in range(3)))
            mirror.wait_for(client.put("it/k", "last").revision)
            """), ["new", "ClosedError", "newer", "child", "old", "new", "newer"])

    def test_InAChild_WhatAsyncioHasOpenedRaises_AndStaysWithTheParent(self):
        self.assertEqual(self.program("""
            import multiprocessing
            async def main():
                async def child():
                    async with client:
                        await client.put("it/k", "v")
                        print(lock.held, lease.held, outcome(len, mirror))
                        step = asyncio.ensure_future(anext(watch))
                        await asyncio.wait([step])
                        print(outcome(step.result))
                async with cairn.AsyncClient(url) as client:
                    lock, lease = await client.lock("it", ttl=600), await client.lease(600)
                    mirror, watch = await client.mirror("it/"), await client.watch("it/")
                    process = multiprocessing.get_context("fork").Process(
                        target=lambda: asyncio.run(child()))
                    process.start()
                    process.join()
                    await mirror.wait_for((await anext(watch)).revision)
                    await lock.close()
                    await lease.close()
            asyncio.run(main())
            """), ["False", "False", "ClosedError", "ClosedError"])

    def test_AChildsCopyOfAConnection_DoesNotKeepItOpen(self):
        async def story(client):
            await client.get("k")
            (idle,) = client._cluster.pool.idle.values()
            with idle[0]._transport.get_extra_info("socket").dup() as copy:
                await client.close()
                self.assertEqual(copy.recv(1), b"")
        self.with_asyncio(story)


class Exiting(Programs):
    def test_AHostName_IsResolved_AfterTheMainThreadHasEnded(self):
        work = """
            def blocking():
                with client.watch("it/") as watch, client.lock("it"):
                    client.put("it/k", "v")
                    print(next(watch).key)
            async def story():
                async with cairn.AsyncClient(url) as client, client.mirror("it/") as mirror:
                    print(*mirror)
            def work():
                if threading.current_thread() is not threading.main_thread():
                    threading.main_thread().join()
                blocking()
                asyncio.run(story())
            """
        refuse_threads = "threading.Thread.start = threading.Lock().release; "  # RuntimeError
        for start in ("threading.Thread(target=work).start()", "atexit.register(work)",
                      "client.get('k'); atexit.register(work)",
                      refuse_threads + "atexit.register(work)"):
            with self.subTest(start):
                self.assertEqual(self.program(work + start, "localhost"), ["it/k"] * 2)

    def test_WhatIsLeftOver_NeitherHangsNorComplains_AndIsLeftToItsTtl(self):
        self.program("""
            def suspended():
                with client, client.lock("other", ttl=600), client.watch(""):
                    yield
            class Owner:
                def __del__(self):
                    self.lease.close()
            owner, generator = Owner(), suspended()
            owner.lease = client.lease(600)
            next(generator)
            kept = client.campaign("it", "me", ttl=600), client.watch(""), client.mirror("")
            for wait, argument in ((client.lock, "it"), (kept[1].poll, None)):
                threading.Thread(target=wait, args=[argument], daemon=True).start()
            client.get("k")
            """)
        self.assertEqual((len(self.locks()), len(self.leases())), (2, 1))

    def test_WhatAsyncioLeavesOver_DoesNotComplain_AndOpenBlocksGiveBack(self):
        self.program("""
            async def main():
                client, entered = cairn.AsyncClient(url), asyncio.Event()
                async def block():
                    async with client.lock("it", ttl=600), client.lease(600):
                        entered.set()
                        await asyncio.Event().wait()
                tasks = [asyncio.create_task(block()) for _ in range(3)]
                await entered.wait()
                return tasks, await client.watch(""), await client.mirror("")
            asyncio.run(main())
            """)
        self.await_nothing_held()
