"""Throughput beside etcd and Redis. Each section, here and in the files beside this
one, takes a Bench and adds rows to it."""
import loads
from bench import GATEWAY
from servers import Cairn, Redis

# connections, and the ratio of the rates aimed at
PUT_AIMS = ((1, None), (16, None), (64, 6), (256, 7))


def puts(bench):
    with bench.pair() as (cairn, etcd):
        for connections, rate in PUT_AIMS:
            puts_from(bench, cairn, etcd, connections, rate)


def puts_from(bench, cairn, etcd, connections, rate):
    what = f"puts, {connections} connection{'s' if connections > 1 else ''}"
    row = bench.row(what, "1/s", GATEWAY, rate)
    sides = [lambda: bench.http(cairn, "put", connections),
             lambda: bench.http(etcd, "put", connections)]
    if connections >= 64:
        name = f"puts, native, {connections} connections"
        native = bench.row(name, "1/s", GATEWAY, 7)
        door = bench.row(name, "1/s", "Cairn's HTTP", 1)
        sides.append(lambda: bench.kvbench(cairn.native_endpoints([cairn.leader()]), "--workload",
                                           "put", "--connections", connections))

    def once():
        ours, theirs, *framed = bench.in_turn(*sides)
        row.add(ours["ops_per_second"], theirs["ops_per_second"])
        for found in framed:
            native.add(found["ops_per_second"], theirs["ops_per_second"])
            door.add(found["ops_per_second"], ours["ops_per_second"])
    bench.each_round(what, once)


def gets(bench):
    work = "linearizable gets at the leader, 64 connections"
    constant = "a constant answer of the same server"
    leader = bench.row(work, "1/s", GATEWAY, 8)
    edge = bench.row(work, "1/s", constant, 0.5)
    follower = bench.row("linearizable gets at a follower", "1/s", "gets at the leader", 0.4)
    eventual = bench.row("eventual gets", "1/s", constant, 0.6)
    beside = bench.row("eventual gets", "1/s", "etcd's linearizable gets")
    with bench.pair() as (cairn, etcd):
        # etcd reads twice as fast after a restart (its read buffers are small then): its best.
        etcd.stop()
        etcd.start(fresh=False)

        def edge_alone():
            bench.wait_quiet()
            return loads.constant(cairn.http[cairn.leader()], 64, bench.seconds)

        def once():
            first = cairn.leader()
            found = bench.in_turn(
                lambda: bench.http(cairn, "get", 64, first),
                lambda: bench.http(etcd, "get", 64),
                edge_alone,
                lambda: bench.http(cairn, "get", 64, first % cairn.nodes + 1),
                lambda: bench.http(cairn, "get", 64, first, suffix="?consistency=eventual"))
            ours, theirs, most, away, at_once = (side["ops_per_second"] for side in found)
            leader.add(ours, theirs)
            edge.add(ours, most)
            follower.add(away, ours)
            eventual.add(at_once, most)
            beside.add(at_once, theirs)
        bench.each_round("gets, 64 connections", once)


def mixes(bench):
    """Each workload over the keys that are there; D and E insert some."""
    names = ["mixed"] + [f"ycsb-{letter}" for letter in "abcdef"]
    rows = [bench.row(f"{name}, 64 clients", "1/s", GATEWAY) for name in names]
    with bench.pair() as (cairn, etcd):
        def rate(cluster, workload):
            return bench.kvbench(f"http://127.0.0.1:{cluster.http[cluster.leader()]}",
                                 "--target", cluster.name, "--workload", workload,
                                 "--keys", bench.keys(100_000))["ops_per_second"]

        for name, row in zip(names, rows):
            bench.each_round(name, lambda: row.add(*bench.in_turn(
                lambda: rate(cairn, name), lambda: rate(etcd, name))),
                bench.few if name in ("ycsb-d", "ycsb-e", "ycsb-f") else None)


def one_node(bench, shapes=((64, 1), (1, 64))):
    """A shape is a number of connections, and of the puts in flight on each."""
    with bench.running(Cairn(bench.base, 1), Redis(bench.base, 1)) as (cairn, redis):
        for connections, pipeline in shapes:
            row = bench.row(f"puts, {connections} connection{'s' if connections > 1 else ''}, "
                            f"{connections * pipeline:,} in flight", "1/s", "Redis", 0.7)

            def of_cairn():
                return loads.on_connections(connections, bench.kvbench(
                    cairn.native_endpoints(), "--workload", "put", "--clients", connections,
                    "--connections", connections, "--pipeline", pipeline))["ops_per_second"]

            def of_redis():
                bench.wait_quiet()
                return loads.redis_puts(redis.http[1], connections, pipeline, bench.seconds)

            bench.each_round(row.work, lambda: row.add(*bench.in_turn(of_cairn, of_redis)))
