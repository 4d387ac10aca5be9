"""Seeded random requests with every option. They name revisions by their place in the order of
writes, so that one request fits two servers whose revisions differ."""
import dataclasses
import random

from servers import b64

KEYS = [b"\0", b"a", b"a\0", b"a/", b"a/1", b"a/2", b"a0", b"b", b"b/\xc3", b"c", b"\xff",
        b"\xff\xff"]
VALUES = [b"", b"0", b"1", b"10", b"\0\xff", b"x" * 300]
LEASES = [1, 2, 0x694D7A1B2C3D4E5F, 2**63 - 1, -1, -2**62]
TO_THE_END = b"\0"


@dataclasses.dataclass(frozen=True)
class Revision:
    write: int  # 0 is the first write
    plus: int = 0


FUTURE = Revision(0, 10**15)


def put_of(key, **more):
    return {"request_put": {"key": b64(key), **more}}


# Each has exactly one mistake.
REFUSED = [
    ("kv/range", {}),
    ("kv/put", {"value": b64("v")}),
    ("kv/deleterange", {"range_end": b64("b")}),
    ("kv/put", {"key": b64("a"), "value": b64("v"), "ignore_value": True}),
    ("kv/put", {"key": b64("a"), "lease": 1, "ignore_lease": True}),
    ("kv/txn", {"compare": [{"target": "VERSION", "version": 1}]}),
    ("kv/txn", {"failure": [put_of("")]}),
    ("kv/txn", {"success": [put_of("a"), put_of("a")]}),
    ("kv/txn", {"failure": [put_of("a"), {"request_txn": {"failure": [put_of("a")]}}]}),
    ("kv/txn", {"success": [{"request_delete_range": {"key": b64("a"), "range_end": b64("b")}},
                            put_of("a/1")]}),
    ("kv/txn", {"success": [put_of(f"many/{i}") for i in range(1100)]}),
    ("lease/grant", {"TTL": 10**10}),
]


class Requests:
    """The caller keeps `writes`, `compacted` and `leases` up to date."""

    def __init__(self, seed):
        self.random = random.Random(seed)
        self.writes = 0
        self.compacted = 0
        self.leases = set()
        # A request risks one kind of error, since nothing says which of two is reported.
        self.risk = None

    def chance(self, probability):
        return self.random.random() < probability

    def flags(self, probability, *names):
        return {name: True for name in names if self.chance(probability)}

    def recent(self, lowest=0):
        return Revision(self.random.randrange(max(lowest, self.writes - 20), self.writes))

    def lost(self):
        return Revision(self.random.randrange(self.compacted)) if self.compacted else FUTURE

    def span(self):
        """A key, or a range that may be empty or backwards."""
        span = {"key": b64(self.random.choice(KEYS))}
        if self.chance(0.6):
            span["range_end"] = b64(self.random.choice(KEYS + [TO_THE_END] * 5))
        return span

    def range(self):
        request = self.span() | self.flags(0.15, "keys_only", "count_only", "serializable")
        if self.chance(0.4):
            request["limit"] = self.random.choice([-1, 1, 1, 2, 3, 100])
        if self.chance(0.3):
            request["revision"] = self.random.choice([self.recent(self.compacted)] * 5 + [-1])
        if self.risk == "revision" and self.chance(0.5):
            request["revision"] = self.random.choice([self.lost(), FUTURE])
        if self.chance(0.4):
            request["sort_target"] = self.random.choice("KEY VERSION CREATE MOD VALUE".split())
            # Given a target but no order, etcd sorts only the first keys up to the limit.
            orders = ["ASCEND", "DESCEND"] + ([] if "limit" in request else ["NONE"])
            request["sort_order"] = self.random.choice(orders)
        for name in ("min_mod", "max_mod", "min_create", "max_create"):
            if self.chance(0.1):
                request[name + "_revision"] = self.recent()
        return request

    def put(self, key):
        request = {"key": b64(key), "value": b64(self.random.choice(VALUES))}
        leases = LEASES if self.risk == "lease" else sorted(self.leases)
        if leases and self.chance(0.4):
            request["lease"] = self.random.choice(leases)
        if self.risk == "absent key":
            for field in ("value", "lease"):
                if self.chance(0.5):
                    request.pop(field, None)
                    request["ignore_" + field] = True
        return request | self.flags(0.4, "prev_kv")

    def delete(self, keys):
        """Deletes within `keys`, which are neighbours in KEYS."""
        first = self.random.randrange(len(keys))
        request = {"key": b64(keys[first])} | self.flags(0.5, "prev_kv")
        if self.chance(0.5):
            end = KEYS.index(self.random.choice(keys[first:first + 4])) + 1
            request["range_end"] = b64((KEYS + [TO_THE_END])[end])
        return request

    def compare(self):
        revision = self.random.choice([0, self.recent(), self.recent(), -1])
        target, field, operand = self.random.choice([
            ("VERSION", "version", self.random.randrange(-1, 4)),
            ("CREATE", "create_revision", revision),
            ("MOD", "mod_revision", revision),
            ("VALUE", "value", b64(self.random.choice(VALUES))),
            ("LEASE", "lease", self.random.choice([0, 0, 0] + LEASES))])
        result = self.random.choice(["EQUAL", "GREATER", "LESS", "NOT_EQUAL"])
        return self.span() | {"target": target, field: operand, "result": result}

    def txn(self, to_put, to_delete, depth):
        """Takes the keys that it puts out of `to_put`. Its two branches may put the same key."""
        request = {"compare": [self.compare() for _ in range(self.random.choice([0, 1, 1, 1, 2]))]}
        left = {"success": list(to_put), "failure": list(to_put)}
        for branch, keys in left.items():
            request[branch] = [self.operation(keys, to_delete, depth)
                               for _ in range(self.random.randrange(5))]
        to_put[:] = [key for key in left["success"] if key in left["failure"]]
        return request

    def operation(self, to_put, to_delete, depth):
        kind = self.random.choice(["put", "put", "range", "range", "delete", "txn"])
        if kind == "put" and to_put:
            return {"request_put": self.put(to_put.pop(self.random.randrange(len(to_put))))}
        if kind == "delete":
            return {"request_delete_range": self.delete(to_delete)}
        if kind == "txn" and depth < 3:
            return {"request_txn": self.txn(to_put, to_delete, depth + 1)}
        request = self.range()
        # A negative revision means the present. Only in a transaction etcd takes it for compacted.
        if request.get("revision") == -1:
            del request["revision"]
        return {"request_range": request}

    def lease_call(self):
        request = {"ID": self.random.choice(LEASES)}
        return self.random.choice([
            ("lease/grant", request | {"TTL": 3600}),
            ("lease/grant", request | {"TTL": 86400}),
            ("lease/revoke", request),
            ("lease/keepalive", request),
            ("lease/timetolive", request | self.flags(0.7, "keys")),
            ("lease/leases", {})])

    def watch(self):
        """Its range always has its first key."""
        first = self.random.randrange(len(KEYS))
        request = {"key": b64(KEYS[first])} | self.flags(0.5, "prev_kv")
        if self.chance(0.7):
            request["range_end"] = b64(self.random.choice(KEYS[first + 1:] + [TO_THE_END] * 3))
        if self.chance(0.3):
            request["filters"] = [self.random.choice(["NOPUT", "NODELETE"])]
        # etcd 3.4 loses a delete at the very revision of a compaction, so no watch starts there.
        start = self.recent(self.compacted)
        if self.chance(0.7):
            exact = start.write > self.compacted and self.chance(0.5)
            request["start_revision"] = start if exact else Revision(start.write, 1)
        if self.compacted and self.chance(0.15):
            request["start_revision"] = self.lost()
        return request

    def next(self):
        """Returns the path of a call and its request."""
        self.risk = self.random.choice([None] * 6 + ["lease", "absent key", "revision"])
        kind, = self.random.choices(
            ["range", "put", "delete", "txn", "lease", "compact", "refused"],
            [22, 22, 5, 32, 14, 2, 3])
        if kind == "range":
            return "kv/range", self.range()
        if kind == "put":
            return "kv/put", self.put(self.random.choice(KEYS))
        if kind == "delete":
            span = self.span() | self.flags(0.5, "prev_kv")
            return "kv/deleterange", span if self.chance(0.3) else self.delete(KEYS)
        if kind == "txn":
            first = self.random.randrange(len(KEYS))
            to_delete = KEYS[first:first + 3]
            return "kv/txn", self.txn([key for key in KEYS if key not in to_delete], to_delete, 1)
        if kind == "compact":
            revision = self.random.choice([self.recent(1)] * 4 + [FUTURE])
            return "kv/compaction", {"revision": revision} | self.flags(0.5, "physical")
        return self.lease_call() if kind == "lease" else self.random.choice(REFUSED)
