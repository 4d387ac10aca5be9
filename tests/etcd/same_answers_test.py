"""The same random requests go to the subject and to Debian's etcd. All answers and events must
agree, with revisions compared by their order.

CAIRN_SEED and CAIRN_STEPS choose other requests and more of them."""
import bisect
import collections
import contextlib
import itertools
import os
import unittest

from random_requests import Requests, Revision
from servers import EtcdCluster, Subject, b64, killed
from transports import Grpc, Json, SloppyJson

SEED = int(os.environ.get("CAIRN_SEED", "1"))
STEPS = int(os.environ.get("CAIRN_STEPS", "800"))
SORT_FIELDS = {"VERSION": "version", "CREATE": "create_revision", "MOD": "mod_revision",
               "VALUE": "value"}


class Side:
    """One server, and the revisions of its writes."""

    def __init__(self, transport):
        self.transport = transport
        self.writes = []

    def concrete(self, value):
        if isinstance(value, dict):
            return {name: self.concrete(member) for name, member in value.items()}
        if isinstance(value, list):
            return [self.concrete(element) for element in value]
        return self.writes[value.write] + value.plus if isinstance(value, Revision) else value

    def abstract(self, value, name=None):
        """Replaces revisions by the numbers of their writes. A header may name a later moment."""
        if name == "header":
            return bisect.bisect_right(self.writes, int(value.get("revision", 0))) - 1
        if isinstance(value, dict):
            return {key: self.abstract(member, key) for key, member in value.items()}
        if isinstance(value, list):
            return [self.abstract(element) for element in value]
        if name in ("create_revision", "mod_revision", "compact_revision"):
            is_write = int(value) in self.writes
            return self.writes.index(int(value)) if is_write else f"no write has revision {value}"
        return value


def settle_ties(request, answer):
    """Items that sort alike come in any order, and a limit keeps any of them."""
    field = SORT_FIELDS.get(request.get("sort_target"))
    if not field or "kvs" not in answer:
        return
    groups = [(value, sorted(items, key=lambda item: item["key"]))
              for value, items in itertools.groupby(answer["kvs"], lambda item: item.get(field))]
    if answer.get("more"):
        groups[-1] = (groups[-1][0], len(groups[-1][1]))
    answer["kvs"] = groups


def settle_txn(request, answer):
    operations = request.get("success" if answer.get("succeeded") else "failure", [])
    for operation, result in zip(operations, answer.get("responses", [])):
        for kind, inner in result.items():
            if kind != "response_put":  # The others name the moment before or after the writes.
                inner.pop("header", None)
            if kind == "response_range":
                settle_ties(operation["request_range"], inner)
            if kind == "response_txn":
                settle_txn(operation["request_txn"], inner)


def settled(path, request, answer):
    """Takes out of an answer what etcd leaves open."""
    if path == "kv/range":
        settle_ties(request, answer)
    if path == "kv/txn":
        settle_txn(request, answer)
    if path.startswith("lease/") and "header" in answer:
        del answer["header"]
        answer.get("keys", []).sort()
        answer.get("leases", []).sort(key=lambda lease: lease["ID"])
        if path == "lease/timetolive" and int(answer.get("TTL", 0)) > 0:
            answer["TTL"] = int(answer["grantedTTL"]) - int(answer["TTL"]) in range(1800)
    return answer


class WatchStream:
    """The watches of one call, and all that each of them has been told."""

    def __init__(self, side, creates):
        self.side = side
        self.responses = side.transport.stream(
            "watch", [{"create_request": side.concrete(create)} for create in creates])
        self.told = collections.defaultdict(list)
        self.newest = collections.defaultdict(int)
        self.wait(lambda: len(self.told) == len(creates))

    def wait(self, condition):
        while not condition():
            response = next(self.responses)
            assert "header" in response, response
            watch = int(response.pop("watch_id", 0))
            del response["header"]
            events = response.pop("events", [])
            if events:
                assert int(events[0]["kv"]["mod_revision"]) > self.newest[watch], "a split revision"
                self.newest[watch] = int(events[-1]["kv"]["mod_revision"])
            response.pop("cancel_reason", None)
            self.told[watch] += events + ([response] if response else [])

    def until(self, watch, write):
        """Returns what the watch was told up to that write, or up to its end."""
        told, revision = self.told[watch], self.side.writes[write]
        self.wait(lambda: self.newest[watch] >= revision or told[-1].get("canceled"))
        return self.side.abstract([each for each in told if "kv" not in each
                                   or int(each["kv"]["mod_revision"]) <= revision])


class SameAnswers(unittest.TestCase):
    maxDiff = None

    def ask(self, path, request):
        wanted, got = (side.transport.call(path, side.concrete(request)) for side in self.sides)
        revision = int(wanted.get("header", {}).get("revision", 0))
        what = f"seed {self.seed}, after {len(self.etcd.writes)} writes: {path} {request}"[:4000]
        if revision > max(self.etcd.writes, default=0):
            self.assertIn("header", got, what)
            self.assertGreater(int(got["header"]["revision"]), self.newest, what)
            self.etcd.writes.append(revision)
            self.subject.writes.append(int(got["header"]["revision"]))
            self.requests.writes += 1
        self.newest = max(self.newest, int(got.get("header", {}).get("revision", 0)))
        self.assertEqual(settled(path, request, self.subject.abstract(got)),
                         settled(path, request, self.etcd.abstract(wanted)), what)
        self.seen[wanted.get("message", path)] += 1
        return "header" in wanted

    def open_watches(self):
        creates = [self.requests.watch() for _ in range(self.requests.random.randint(1, 3))]
        self.watches.append((creates, [WatchStream(side, creates) for side in self.sides]))

    def compare_watches(self):
        """A put and a delete of its first key show when a watch has had everything before."""
        for creates, (wanted, got) in self.watches:
            for watch, create in enumerate(creates):
                self.ask("kv/put", {"key": create["key"]})
                if create.get("filters") != ["NODELETE"]:
                    self.ask("kv/deleterange", {"key": create["key"]})
                last = self.requests.writes - 1
                events = wanted.until(watch, last)
                self.assertEqual(got.until(watch, last), events, f"seed {self.seed}: {create}")
                self.seen["events"] += len(events)
                self.seen["lost start"] += "compact_revision" in events[-1]
            wanted.responses.close()
            got.responses.close()
        self.watches = []

    def step(self):
        if self.requests.chance(0.03):
            self.open_watches()
        path, request = self.requests.next()
        if path == "kv/compaction":
            self.compare_watches()  # A watch that lags behind a compaction would be ended.
        if not self.ask(path, request):
            return
        if path == "kv/compaction":
            self.requests.compacted = request["revision"].write
        elif path == "lease/grant":
            self.requests.leases.add(request["ID"])
        elif path == "lease/revoke":
            self.requests.leases.remove(request["ID"])

    def compare(self, transport, seed, through_leader, restarts=False):
        with contextlib.ExitStack() as stack:
            # One of the requests must be beyond both servers' limits of operations.
            limit = [] if Subject is EtcdCluster else ["--batch-operations-max", "128"]
            etcd = stack.enter_context(EtcdCluster(1))
            subject = stack.enter_context(Subject(3, limit))
            leader = subject.leader()
            node = next(node for node in subject.nodes if (node is leader) == through_leader)
            self.sides = self.etcd, self.subject = [
                Side(stack.enter_context(contextlib.closing(transport(each))))
                for each in (etcd.nodes[0], node)]
            self.seed, self.requests = seed, Requests(seed)
            self.newest, self.watches, self.seen = 0, [], collections.Counter()
            for value in "12":
                self.ask("kv/put", {"key": b64("a"), "value": b64(value)})
            for step in range(1, STEPS + 1):
                self.step()
                if restarts and step % (STEPS // 3 + 1) == 0:
                    self.compare_watches()
                    with killed(node if step < STEPS // 2 else subject.leader()):
                        pass
            self.compare_watches()
        print(f"seed {seed}: {dict(self.seen)}")
        self.assertGreater(self.seen["events"], STEPS // 10)

    def test_over_grpc_through_a_follower(self):
        self.compare(Grpc, SEED, through_leader=False)

    def test_over_json_through_the_leader(self):
        self.compare(Json, SEED + 1, through_leader=True)

    def test_over_sloppy_json_through_a_follower_and_across_restarts(self):
        self.compare(SloppyJson, SEED + 2, through_leader=False, restarts=True)


if __name__ == "__main__":
    unittest.main()
