"""Throughput and latency beside etcd and Redis. Each section, here and in the files beside this
one, takes a Bench and adds rows to it."""
import loads
from bench import GATEWAY
from servers import Cairn, Redis

# connections, the ratio of the rates aimed at, and that of the p99
PUT_AIMS = ((1, None, None), (16, None, None), (64, 6, 0.25), (256, 7, 0.25))
FIGURES = ("ops_per_second", "p50_us", "p99_us")


def puts(bench):
    with bench.pair() as (cairn, etcd):
        for connections, rate, tail in PUT_AIMS:
            puts_from(bench, cairn, etcd, connections, rate, tail)


def puts_from(bench, cairn, etcd, connections, rate, tail):
    what = f"puts, {connections} connection{'s' if connections > 1 else ''}"
    rows = [bench.row(what, "1/s", GATEWAY, rate),
            bench.row(what + ", p50", "us", GATEWAY, 0.4 if connections == 1 else None, lower=True),
            bench.row(what + ", p99", "us", GATEWAY, tail, lower=True)]
    sides = [lambda: bench.http(cairn, "put", connections),
             lambda: bench.http(etcd, "put", connections)]
    if connections >= 64:
        name = f"puts, native, {connections} clients"
        native = bench.row(name, "1/s", GATEWAY, 7)
        door = bench.row(name, "1/s", "Cairn's HTTP", 1)
        sides.append(lambda: bench.kvbench(cairn.native_endpoints([cairn.leader()]), "--workload",
                                           "put", "--clients", connections))

    def once():
        ours, theirs, *framed = bench.in_turn(*sides)
        for row, figure in zip(rows, FIGURES):
            row.add(ours[figure], theirs[figure])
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


def one_node(bench):
    with bench.running(Cairn(bench.base, 1), Redis(bench.base, 1)) as (cairn, redis):
        for pipeline, target in ((1, 1.0), (16, 0.7)):
            row = bench.row(f"durable puts, native, 64 clients, pipeline {pipeline}", "1/s",
                            f"Redis, appendfsync always, pipeline {pipeline}", target)

            def of_redis():
                bench.wait_quiet()
                return loads.redis(redis.http[1], "set", 64, pipeline,
                                   60_000 * pipeline * bench.seconds // 2)

            def once():
                sides = bench.in_turn(
                    lambda: bench.kvbench(cairn.native_endpoints(), "--workload", "put",
                                          "--clients", 64, "--pipeline", pipeline), of_redis)
                row.add(*(side["ops_per_second"] for side in sides))
            bench.each_round(row.work, once)
