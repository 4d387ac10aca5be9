"""All sections by name, and those that benchmarks/README.md publishes."""
from collections.abc import Callable
from functools import partial
from typing import NamedTuple

import beside_leveldb
from against_peers import gets, mixes, one_node, puts
from background import catch_up, compaction
from bench import Bench
from coordination import baseline, history, txn_and_etcd, txn_and_put
from costs import busy_poll, consistency, cpu_time, io_threads
from embedded import embedded
from etcd_api import etcd_api, latency, lists, protocols
from failover import failover
from growth import growth, many_keys, scans
from networks import networks
from replicated import replicated, replicated_shapes
from security import audit_log, handshakes, https, native_tls, peer_tls, rights, stalls
from sharding import eight_partitions, sharding_follower, sharding_nodes, sharding_partitions
from size import memory_and_restart, size_and_start
from spanning import spanning_baseline, spanning_etcd, spanning_txn, spanning_watch
from split import split
from traces import tracing


class Section(NamedTuple):
    run: Callable[[Bench], None]
    table: str = ""  # of the page


PUBLISHED = {
    "replicated": Section(replicated, "replicated"),
    "etcd-api": Section(etcd_api, "etcd"),
    "failover": Section(failover, "etcd"),
    "memory-and-restart": Section(memory_and_restart, "etcd"),
    "one-node": Section(one_node, "redis"),
    "embedded-mixes-20k": Section(partial(beside_leveldb.mixes, keys=20_000), "mixes"),
    "embedded-mixes-500k": Section(partial(beside_leveldb.mixes, keys=500_000), "mixes"),
    "embedded-mixes-5m": Section(partial(beside_leveldb.mixes, keys=5_000_000), "mixes"),
    "embedded-reads": Section(beside_leveldb.reads, "embedded"),
    "embedded-puts": Section(beside_leveldb.puts, "embedded"),
    "batches": Section(beside_leveldb.batches, "embedded"),
    "long-batches": Section(beside_leveldb.long_batches, "embedded"),
    "disk-space": Section(beside_leveldb.disk_space, "embedded"),
    "eight-partitions": Section(eight_partitions, "features"),
    "history": Section(history, "features"),
    "https": Section(https, "features"),
    "value-files": Section(beside_leveldb.value_files, "features"),
    "busy-poll": Section(busy_poll, "features"),
    "cpu-time": Section(cpu_time, "cpu-time"),
    "io-threads": Section(io_threads, "io-threads"),
}
# A row may name a table other than that of its section.
TABLES = {section.table for section in PUBLISHED.values()} | {"each-mix", "adapter"}
OTHERS: dict[str, Callable[[Bench], None]] = {
    "puts": puts, "gets": gets, "mixes": mixes, "lists": lists, "latency": latency,
    "protocols": protocols, "handshakes": handshakes, "consistency": consistency,
    "one-node-pipelined": partial(one_node, shapes=[(64, 16)]), "embedded": embedded,
    "growth": growth, "scans": scans, "catch-up": catch_up, "compaction": compaction,
    "size-and-start": size_and_start, "many-keys": many_keys, "txn-and-put": txn_and_put,
    "txn-and-etcd": txn_and_etcd, "baseline": baseline, "native-tls": native_tls,
    "peer-tls": peer_tls, "stalls": stalls, "rights": rights, "audit-log": audit_log,
    "spanning-txn": spanning_txn, "spanning-etcd": spanning_etcd, "spanning-watch": spanning_watch,
    "spanning-baseline": spanning_baseline, "sharding-partitions": sharding_partitions,
    "sharding-follower": sharding_follower, "sharding-nodes": sharding_nodes, "split": split,
    "tracing": tracing, "networks": networks, "replicated-shapes": replicated_shapes}
FULL = {**PUBLISHED, **{name: Section(run) for name, run in OTHERS.items()}}
QUICK = ("etcd-api", "failover", "one-node")
