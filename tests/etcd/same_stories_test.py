"""Each story is told on three nodes of Debian's etcd and on three of Cairn, and must end alike:
requests at followers, a lost quorum, restarts, and watches that are quiet for longer than Cairn
keeps events."""
import concurrent.futures
import contextlib
import http.client
import json
import unittest

import grpc

from servers import (SECONDS_MAX, CairnCluster, EtcdCluster, Program, b64, etcdctl_command, killed,
                     prefix, wait_until)
from transports import Grpc, Json


class Stories:
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(cls.make_cluster())

    def setUp(self):
        self.cluster.start()
        leader = self.cluster.leader()
        self.node = next(node for node in self.cluster.nodes if node is not leader)
        self.others = [node for node in self.cluster.nodes if node is not self.node]

    def closing(self, thing):
        return self.enterContext(contextlib.closing(thing))

    def put(self, key, value="v"):
        return int(self.node.call("kv/put", key=b64(key), value=b64(value))["header"]["revision"])

    def watch(self, **create):
        responses = self.closing(Json(self.node).stream("watch", [{"create_request": create}]))
        self.assertTrue(next(responses)["created"])
        return responses

    def health(self, query):
        gateway = self.closing(http.client.HTTPConnection(self.node.address, timeout=SECONDS_MAX))
        gateway.request("GET", "/health" + query)
        return gateway.getresponse().status

    def test_a_follower_reads_the_writes_that_it_has_answered(self):
        def count():
            return self.node.call("kv/range", **prefix("own"), serializable=True).get("count", "0")

        for _ in range(10):
            lease = self.node.call("lease/grant", TTL=600)["ID"]
            self.put("own/a")
            self.assertEqual(count(), "1")
            self.node.call("kv/txn", success=[
                {"request_put": {"key": b64("own/b"), "lease": lease}}])
            self.assertEqual(count(), "2")
            self.node.call("kv/deleterange", key=b64("own/a"))
            self.assertEqual(count(), "1")
            self.node.call("lease/revoke", ID=lease)
            self.assertEqual(count(), "0")

    def test_watches_locks_and_local_reads_outlast_a_lost_quorum(self):
        node, key = self.node, {"key": b64("outage")}
        self.put("outage")
        holder, waiter = (node.call("lease/grant", TTL=600)["ID"] for _ in range(2))
        held = node.call("lock/lock", name=b64("job"), lease=holder)["key"]
        pool = concurrent.futures.ThreadPoolExecutor()
        self.addCleanup(pool.shutdown, wait=False)
        lock = pool.submit(node.call, "lock/lock", name=b64("job"), lease=waiter)
        wait_until(lambda: node.call("kv/range", **prefix("job"))["count"] == "2", 10, "it waits")
        watches = [self.watch(**key)]
        leaders = self.closing(Json(node).stream("election/observe", [{"name": b64("job")}]))
        self.assertEqual(next(leaders)["kv"]["lease"], holder)
        for other in self.others:
            other.kill()

        for _ in range(3):  # Each takes seconds to fail.
            self.assertNotIn("header", node.call("kv/range", **key))
        watches.append(self.watch(**key))
        read = node.call("kv/txn", compare=[key | {"target": "VALUE", "value": b64("v")}],
                         success=[{"request_range": key | {"serializable": True}}])
        self.assertEqual(read["responses"][0]["response_range"]["count"], "1")
        self.check_liveness()

        self.cluster.start()
        revision = self.put("outage")
        for watch in watches:
            self.assertEqual(next(watch)["events"][0]["kv"]["mod_revision"], str(revision))
        self.assertFalse(lock.done())
        node.call("lock/unlock", key=held)
        self.assertIn("key", lock.result(SECONDS_MAX))
        self.assertEqual(next(leaders)["kv"]["lease"], waiter)

    def test_quiet_watchers_and_standbys_go_on_after_a_crash(self):
        def etcdctl(*words):
            return self.enterContext(Program(*etcdctl_command([self.node], *words)))

        lease = self.node.call("lease/grant", TTL=600)["ID"]
        held = self.node.call("lock/lock", name=b64("quiet/lock"), lease=lease)["key"]
        standby = etcdctl("lock", "--ttl=600", "quiet/lock")
        watcher = etcdctl("watch", "quiet/config", f"--rev={self.put('quiet/config', 'first')}")
        watcher.wait_for("first")
        wait_until(lambda: self.node.call("kv/range", **prefix("quiet/lock"))["count"] == "2", 10,
                   "the standby waits")
        self.put("quiet/fresh")
        from_now = etcdctl("watch", "quiet/fresh")
        self.await_watchers(3)
        self.put("quiet/beside")
        self.let_events_expire(self.put("quiet/beside"))
        with killed(self.node):
            pass
        self.put("quiet/config", "second")
        self.node.call("lock/unlock", key=held)
        watcher.wait_for("second")
        self.put("quiet/fresh", "again")
        from_now.wait_for("again")
        standby.wait_for("quiet/lock/")

    def test_transactions_over_a_large_prefix(self):
        for start in range(0, 10_100, 100):
            self.node.call("kv/txn", success=[{"request_put": {"key": b64(f"many/{i}")}}
                                              for i in range(start, start + 100)])
        exists = prefix("many") | {"target": "VERSION", "result": "GREATER"}
        first, = self.node.call("kv/txn", compare=[exists], success=[
            {"request_range": prefix("many") | {"limit": 1}}])["responses"]
        self.assertEqual(first["response_range"]["count"], "10100")
        deleted, = self.node.call("kv/txn", compare=[exists], success=[
            {"request_delete_range": prefix("many")}])["responses"]
        self.assertEqual(deleted["response_delete_range"]["deleted"], "10100")

    def test_a_transaction_that_only_reads_returns_many_megabytes(self):
        client = self.closing(Grpc(self.node))
        for i in range(10):
            client.call("kv/put", {"key": b64(f"large/{i}"), "value": b64(bytes(1 << 20))})
        last = {"request_range": prefix("large") | {"limit": 1, "sort_order": "DESCEND"}}
        whole, inner = client.call("kv/txn", {"success": [
            {"request_range": prefix("large")}, {"request_txn": {"success": [last]}}]})["responses"]
        items = whole["response_range"]["kvs"]
        self.assertEqual([item["key"] for item in items], [b64(f"large/{i}") for i in range(10)])
        nested, = inner["response_txn"]["responses"]
        self.assertTrue(nested["response_range"]["kvs"] == items[-1:])

    def test_grpcs_health_service_and_long_header_fields(self):
        channel = self.closing(Grpc(self.node)).channel
        check = channel.unary_unary("/grpc.health.v1.Health/Check")
        serving, baggage = b"\x08\x01", "a=" + "b" * 30_000
        self.assertEqual(check(b"", SECONDS_MAX, [("baggage", baggage)]), serving)
        with self.assertRaises(grpc.RpcError) as refusal:
            check(b"\n\1x", SECONDS_MAX)
        self.assertEqual(refusal.exception.code().name, "NOT_FOUND")
        self.assertEqual(next(channel.unary_stream("/grpc.health.v1.Health/Watch")(b"")), serving)
        gateway = self.closing(http.client.HTTPConnection(self.node.address, timeout=SECONDS_MAX))
        gateway.request("POST", "/v3/kv/range", json.dumps(prefix("x")), {"Baggage": baggage})
        self.assertEqual(gateway.getresponse().status, 200)


class OnEtcd(Stories, unittest.TestCase):
    @staticmethod
    def make_cluster():
        return EtcdCluster(3)

    def await_watchers(self, count):
        def are_there():
            return f"mvcc_watcher_total {count}\n" in self.node.ask("GET", "/metrics").body.decode()
        wait_until(are_there, 10, "the watches are open")

    def let_events_expire(self, revision):
        pass  # It keeps them until somebody compacts.

    def check_liveness(self):
        self.assertEqual(self.health(""), 503)  # Version 3.4 knows no `serializable`.


class OnCairn(Stories, unittest.TestCase):
    @staticmethod
    def make_cluster():
        return CairnCluster(3, ["--watch-window", "2s"])

    def await_watchers(self, count):
        wait_until(lambda: self.node.metric("cairn_etcd_watchers") == count, 10,
                   "the watches are open")

    def let_events_expire(self, revision):
        self.node.await_expiry(revision)

    def check_liveness(self):
        self.assertEqual(self.health(""), 503)
        self.assertEqual(self.health("?exclude=NOSPACE&serializable=true"), 200)


if __name__ == "__main__":
    unittest.main()
