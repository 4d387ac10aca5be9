"""Rot: real data directories are harmed at random, one harm to one file at a time, and started.

  rot.py [--rounds N] [--seed S] [--nodes 1|3] [--only ROUND] [--keep DIR]

Alone, a node serves everything that was acknowledged, or refuses in words that name the file and
what to do, and has then changed nothing: with the file put back it serves everything. One of three
comes back by itself while the others serve, and all end in the same state.

The last line counts what happened; a directory that a node got wrong is kept. CTest runs a short
form."""
import argparse
import collections
import contextlib
import hashlib
import json
import os
import random
import shutil
import subprocess
import sys
import tempfile
import threading
import time

from cluster import BIN, PATIENCE, Cluster, read_all, wait_until
from harm import POWER_CUTS, files_of, harm, read

KEYS = 150
WRITERS = 6
WRITES = 700  # in each phase of a directory's life
SMALL = ["--partitions", "2", "--segment-bytes", "64KiB"]
# With a log that is cut the database can't be made again from it.
CUT_LOG = ["--log-entries-kept", "100", "--unflushed-entries", "600", "--log-bytes-kept", "1MiB"]
ADVICE = ("kvctl", "backup", "--cluster")


class Fault(Exception):
    """The product did what it must not."""


class Writer(threading.Thread):
    """Writes its own keys until it is stopped, or its node is; notes what a reader may find."""

    def __init__(self, node, number, phase, possible):
        super().__init__(daemon=True)
        self.node, self.number, self.phase, self.possible = node, number, phase, possible
        self.random = random.Random(f"{number}/{phase}")
        self.stopped = threading.Event()
        self.acknowledged = 0

    def run(self):
        while not self.stopped.is_set():
            key = f"rot/{self.number}/{self.random.randrange(KEYS)}"
            value = None
            if self.random.random() < 0.95:
                value = f"{self.phase}/{self.acknowledged}/" + "x" * self.random.randrange(3000)
            try:
                answer = self.node.put(key, value.encode()) if value else \
                    self.node.ask("DELETE", "/v1/kv/" + key)
                known = answer.status in (200, 404)
            except OSError:
                known = False
            if not known:
                self.possible[key] = self.possible.get(key, {None}) | {value}
                return
            self.possible[key] = {value}
            self.acknowledged += 1


class Original:
    """A cluster's stopped directories, copies of them from earlier, and what was acknowledged."""

    PHASES = 3

    def __init__(self, cluster, place, name, flags, kill):
        self.cluster, self.name, self.place = cluster, name, os.path.join(place, name)
        self.possible, cluster.flags = {}, SMALL + flags
        for phase in range(self.PHASES):
            last = phase == self.PHASES - 1
            self.live(phase, kill if last else phase == 0)
            for node in cluster.nodes:
                shutil.move(node.data_dir, self.path(node, phase))
                if not last:
                    shutil.copytree(self.path(node, phase), node.data_dir)

    def path(self, node, phase=PHASES - 1):
        return os.path.join(self.place, str(phase), str(node.id))

    def live(self, phase, kill):
        self.cluster.start()
        writers = [Writer(self.cluster.nodes[i % len(self.cluster.nodes)], i, phase, self.possible)
                   for i in range(WRITERS)]
        for writer in writers:
            writer.start()
        wait_until(lambda: sum(w.acknowledged for w in writers) >= WRITES, 60, f"{WRITES} writes")
        if not kill:
            self.end(writers)
        for node in self.cluster.nodes:
            node.kill() if kill else stop(node)
        self.end(writers)

    @staticmethod
    def end(writers):
        for writer in writers:
            writer.stopped.set()
        for writer in writers:
            writer.join(30 * PATIENCE)

    def give(self, node):
        """For another round."""
        if os.path.exists(node.log_path):
            os.remove(node.log_path)
        shutil.rmtree(node.data_dir, ignore_errors=True)
        shutil.copytree(self.path(node), node.data_dir)

    def older(self, node):
        return [self.path(node, phase) for phase in range(self.PHASES - 1)]

    def check(self, items, where):
        """No key less, none more, each with the value it was given last."""
        wrong = [key for key in self.possible.keys() | items.keys()
                 if items.get(key) not in self.possible.get(key, {None})]
        if wrong:
            raise Fault(f"{where}: {len(wrong)} of {len(self.possible)} keys are not what was "
                        f"acknowledged, {min(wrong)} among them")


def stop(node):
    if (status := node.stop(10)) != 0:
        raise Fault(f"node {node.id} ends with {status}: {node.log_tail()}")


def fingerprint(directory):
    """But for the locks, which are files without content."""
    return {path: hashlib.blake2b(read(os.path.join(directory, path))).digest()
            for kind, paths in files_of(directory).items() if kind != "LOCK" for path in paths}


def verify(node):
    """Whether kvctl finds the directory whole; it must not change it."""
    before = fingerprint(node.data_dir)
    ran = subprocess.run([os.path.join(BIN, "kvctl"), "--output", "json", "verify", node.data_dir],
                         capture_output=True, encoding="utf-8", timeout=60 * PATIENCE)
    if ran.returncode not in (0, 1) or (ran.returncode == 1) != ("error:" in ran.stderr):
        raise Fault(f"kvctl verify ends with {ran.returncode}: {ran.stderr[-500:]}")
    if fingerprint(node.data_dir) != before:
        raise Fault("kvctl verify changed the directory")
    whole = json.loads(ran.stdout)["whole"] if ran.stdout else False
    if whole != (ran.returncode == 0):
        raise Fault(f"kvctl verify says {ran.stdout[:200]} and ends with {ran.returncode}")
    return whole, ran.stderr.strip()


def refusal(node, status):
    """Its last words."""
    lines = [line for line in node.log_tail().splitlines() if line.startswith("error:")]
    if status != 1 or not lines:
        raise Fault(f"it ends with {status}: {node.log_tail()}")
    return lines[-1]


class Alone:
    SIZE = 1
    ORIGINALS = (("cut-stopped", CUT_LOG, False), ("cut-killed", CUT_LOG, True),
                 ("whole-stopped", [], False), ("whole-killed", [], True))

    def __init__(self, cluster, place):
        self.cluster = cluster
        self.originals = [Original(cluster, place, *how) for how in self.ORIGINALS]

    def round(self, chance, say):
        original, node = chance.choice(self.originals), self.cluster.nodes[0]
        original.give(node)
        cut = chance.choice(POWER_CUTS)(chance, node.data_dir) if chance.random() < 0.15 else None
        path, done = cut or harm(chance, node.data_dir, original.older(node))
        say(f"{original.name}: {path}: {done}")
        whole, found = verify(node)
        words = self.serves(node, original)
        if words is None:
            return "served all"
        if cut:
            raise Fault(f"a power cut is taken for damage: {words}")
        if whole:
            raise Fault(f"kvctl verify finds nothing, but it is refused: {words}")
        name = os.path.basename(path)
        if name not in words or not any(advice in words for advice in ADVICE):
            raise Fault(f"the refusal names no file or nothing to do: {words}")
        if name not in found:
            raise Fault(f"kvctl verify does not name the file: {found}")
        shutil.copy(os.path.join(original.path(node), path), os.path.join(node.data_dir, path))
        if words := self.serves(node, original):
            raise Fault(f"it has changed what it refused; with the file put back: {words}")
        return "refused"

    @staticmethod
    def serves(node, original):
        """None, and it has ended in order; or the words in which it refuses. It may come upon the
        harm when it is read, and open itself anew. Harm that no read meets, as in a dead value, may
        still be found by the scrub or a collection before the stop."""
        node.start()
        found = []

        def answers():
            try:
                found.append(read_all(node))
            except (AssertionError, OSError):
                return node.process.poll() is not None
            return True
        wait_until(answers, 20, f"it serves or refuses: {node.reasons()}\n{node.log_tail()}")
        if not found:
            status, node.process = node.process.wait(), None
            return refusal(node, status)
        original.check(found[0], "after the start")
        status = node.stop(10)
        return None if status == 0 else refusal(node, status)


class OfThree:
    SIZE = 3
    ORIGINALS = (("cut-stopped", CUT_LOG, False), ("whole-killed", [], True))

    def __init__(self, cluster, place):
        self.cluster = cluster
        self.originals = [Original(cluster, place, *how) for how in self.ORIGINALS]

    def round(self, chance, say):
        original, harmed = chance.choice(self.originals), chance.choice(self.cluster.nodes)
        for node in self.cluster.nodes:
            original.give(node)
        path, done = harm(chance, harmed.data_dir, original.older(harmed))
        say(f"{original.name}, node {harmed.id}: {path}: {done}")
        for node in self.cluster.nodes:
            node.start()
        others = [node for node in self.cluster.nodes if node is not harmed]
        try:
            for node in others:
                wait_until(node.ready, 20, f"node {node.id} is ready\n{node.log_tail()}")
                original.check(read_all(node), f"node {node.id}, while the other comes back")
            wait_until(harmed.ready, 40, f"it is ready again: {harmed.reasons()}\n"
                       f"{harmed.log_tail()}")
            wait_until(lambda: self.agree(others[0]), 40, "equal states")
        except AssertionError as error:
            raise Fault(str(error)) from error
        original.check(read_all(harmed, "&consistency=eventual"), "the harmed node")
        aside = os.path.exists(os.path.join(harmed.data_dir, "quarantine"))
        for node in self.cluster.nodes:
            stop(node)
        return "came back anew" if aside else "went on"

    def agree(self, node):
        """All are members again, and have one digest."""
        rows = node.ask("GET", "/v1/cluster").json()["nodes"]
        return all(row["membership"] == "active" for row in rows) and \
            self.cluster.kvctl("diff", "--deep", node=node)[0] == 0


def one_round(world, number, arguments):
    """What became of it; a fault is told and its directory kept."""
    done = []
    try:
        outcome = world.round(random.Random(f"{arguments.seed}/{number}"), done.append)
        if reports := [r for node in world.cluster.nodes for r in node.sanitizer_reports()]:
            raise Fault("\n".join(reports))
        return outcome
    except (Fault, AssertionError, ValueError, subprocess.TimeoutExpired) as fault:
        print(f"round {number}: {' '.join(done)}: {fault}", file=sys.stderr)
        keep(world.cluster, os.path.join(arguments.keep, f"{arguments.seed}-{number}"))
        return "wrong"


def rot(arguments):
    counts = collections.Counter(wrong=0)
    rounds = [arguments.only] if arguments.only else range(1, arguments.rounds + 1)
    kind = {1: Alone, 3: OfThree}[arguments.nodes]
    with tempfile.TemporaryDirectory(prefix="cairn-rot-") as place, contextlib.ExitStack() as end:
        cluster = Cluster(size=kind.SIZE)
        end.push(cluster)  # started by each round
        world = kind(cluster, place)
        for number in rounds:
            counts[one_round(world, number, arguments)] += 1
            if number % 50 == 0:
                print(f"round {number}: {dict(counts)}", file=sys.stderr)
    return counts


def keep(cluster, place):
    for node in cluster.nodes:
        if node.process is not None:
            node.kill()
    shutil.rmtree(place, ignore_errors=True)
    shutil.copytree(cluster.dir, place)
    print(f"kept in {place}", file=sys.stderr)


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--rounds", type=int, default=300)
    parser.add_argument("--seed", type=int, default=int(time.time()))
    parser.add_argument("--nodes", type=int, choices=(1, 3), default=1)
    parser.add_argument("--only", type=int, help="this round alone")
    parser.add_argument("--keep", default=os.path.join(tempfile.gettempdir(), "cairn-rot-kept"))
    arguments = parser.parse_args()
    print(f"seed {arguments.seed}", file=sys.stderr)
    counts = rot(arguments)
    text = ", ".join(f"{count} {outcome}" for outcome, count in sorted(counts.items()))
    print(f"{counts.total()} rounds with {arguments.nodes} node(s): {text}")
    sys.exit(1 if counts["wrong"] else 0)


if __name__ == "__main__":
    main()
