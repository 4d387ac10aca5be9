"""What every measurement shares: rows, rounds, seeds, a quiet machine, clusters with keys."""
import os
import time
import traceback
from contextlib import contextmanager

import loads
from machine import QUIET, Failed, others_cpu_seconds, stolen_cpu_seconds, wait_quiet
from result import Conditions, Row
from servers import Cairn, Etcd, build_digest

GATEWAY = "etcd, JSON gateway"


class Bench:
    """`say` tells people, `keep` puts down the rows as they are. `scale` makes numbers of keys
    smaller, to try whether a section runs."""

    def __init__(self, base, rounds, seconds, results, say, keep, scale=1.0):
        self.base, self.rounds, self.results = base, rounds, results
        self.say, self.keep, self.scale = say, keep, scale
        self.seconds = seconds
        self.section = ""
        self.seed = 0
        self.patience = 30 * scale

    @property
    def few(self):
        """Rounds of what takes long: half as many, but three if the others have that many."""
        return max((self.rounds + 1) // 2, min(self.rounds, 3))

    def keys(self, count):
        return max(1000, int(count * self.scale))

    def measure(self, name, section):
        """False: it was not measured to its end. What it has so far stays, and others go on."""
        self.section, began = name, time.monotonic()
        self.results.forget(name)
        conditions = self.results.sections[name] = Conditions(self.rounds, self.seconds)
        others, stolen = others_cpu_seconds(), stolen_cpu_seconds()
        # No server runs yet, so this also sees the programs that a container hides.
        at_rest = wait_quiet(max(self.patience, 15 * self.scale))
        try:
            section(self)
            conditions.complete = True
            return True
        except Exception as why:
            if not isinstance(why, Failed):
                traceback.print_exc()
            self.trouble(f"given up: {why!r}")
            return False
        finally:
            took = time.monotonic() - began
            conditions.took, conditions.build = round(took), build_digest()
            conditions.busy = max((others_cpu_seconds() - others) / took / os.cpu_count(),
                                  at_rest if at_rest >= QUIET else 0)
            conditions.stolen = (stolen_cpu_seconds() - stolen) / took / os.cpu_count()
            self.keep()

    def row(self, work, unit, peer, target=None, lower=False, **more):
        row = Row(self.section, work, unit, peer, target, lower,
                  cairn=self.results.environment["cairn"], **more)
        self.results.rows.append(row)
        return row

    def each_round(self, what, once, rounds=None):
        """`once` measures each side and adds to its rows at its end. What gave no figure is told,
        and tried again, but not for ever."""
        left, lost = rounds or self.rounds, 0
        while left > 0:
            self.seed += 1
            self.say(f"{what}: {left} to go")
            try:
                once()
                left -= 1
            except Failed as why:
                lost += 1
                self.trouble(f"{what}: {why}")
                if lost > 2:
                    raise
            self.keep()

    def trouble(self, text):
        self.say(f"no figure: {text}")
        self.results.troubles.append(f"{self.section}: {text}")

    def in_turn(self, *sides):
        """What each gives. Every other round begins with the last: whoever comes later may find
        what an earlier one has left behind, tables to merge and dirty pages."""
        order = list(enumerate(sides))
        found = {place: side() for place, side in (order if self.seed % 2 else reversed(order))}
        return [found[place] for place in range(len(sides))]

    def wait_quiet(self):
        """Whoever waited in vain waits half as long the next time: a run ends on any machine."""
        if wait_quiet(self.patience) >= QUIET:
            self.patience /= 2

    def http(self, cluster, work, connections, node=None, **more):
        """wrk against one node, the leader unless it is told."""
        self.wait_quiet()
        return loads.http(cluster.name, cluster.http[node or cluster.leader()], work, connections,
                          self.seconds, self.seed, keys=self.keys(100_000), **more)

    def kvbench(self, endpoints, *arguments, seconds=None):
        """Over keys that are there already, or need not be."""
        self.wait_quiet()
        return loads.kvbench(endpoints, "--no-load", "--warmup", "1s", "--seed", self.seed,
                             "--duration", f"{seconds or self.seconds}s", *arguments)

    def load(self, cluster, keys, *arguments):
        """Puts every key once: to etcd by gRPC, and to Cairn by its native protocol."""
        self.say(f"{cluster.name}: loading {keys:,} keys")
        if isinstance(cluster, Etcd):
            door = f"http://127.0.0.1:{cluster.http[cluster.leader()]}"
            how = ("--target", "grpc", "--clients", 64, "--pipeline", 8)
        else:
            door, how = cluster.native_endpoints(), ("--clients", 64, "--pipeline", 8)
        loads.kvbench(door, *how, "--keys", keys, "--warmup", "0s", "--ops", 1, *arguments)

    @contextmanager
    def running(self, *clusters):
        """They serve, and are gone afterwards."""
        try:
            for cluster in clusters:
                cluster.start()
            yield clusters
        finally:
            for cluster in clusters:
                for node in list(cluster.processes):
                    cluster.kill(node)

    @contextmanager
    def cairn(self, nodes, *flags):
        with self.running(Cairn(self.base, nodes, flags)) as (cluster,):
            yield cluster

    @contextmanager
    def pair(self, nodes=3, keys=100_000, etcd=Etcd):
        """Cairn and etcd, loaded. The idle one of the two costs a few per cent of a core, which
        either side pays in its turn."""
        with self.running(Cairn(self.base, nodes), etcd(self.base, nodes)) as clusters:
            for cluster in clusters:
                self.load(cluster, self.keys(keys))
            yield clusters
