"""A leader that is gone: how long no write succeeds."""
import signal
import threading
import time

from machine import Failed
from servers import Cairn, Etcd, ask, wait_for

ELECTION_TIMEOUT = 0.6  # the longest there is by default
WRITERS, STEP = 8, 0.025


def failover(bench):
    with bench.running(Cairn(bench.base, 3), Etcd(bench.base, 3)) as clusters:
        for what, bound, take, bring_back in (
                ("killed (-9)", 0.15, Cairn.kill, Cairn.start_one),
                ("silent (stopped)", 1.2 * ELECTION_TIMEOUT, stop, go_on)):
            row = bench.row(f"leader {what}, until a write succeeds", "s", "etcd", lower=True)

            def once():
                bench.wait_quiet()
                row.add(*(gap(cluster, take, bring_back) for cluster in clusters), bound)
            bench.each_round(row.work, once, max(bench.rounds, 3))  # The timeouts are random.


def stop(cluster, node):
    cluster.processes[node].send_signal(signal.SIGSTOP)


def go_on(cluster, node):
    cluster.processes[node].send_signal(signal.SIGCONT)


def gap(cluster, take, bring_back):
    """Seconds from the leader's end to the end of the first write that succeeds at another node."""
    leader = cluster.leader()
    survivors = [node for node in cluster.processes if node != leader]
    began = time.monotonic()
    take(cluster, leader)
    try:
        return first_success(cluster, survivors, began + 20) - began
    finally:
        bring_back(cluster, leader)
        wait_for(lambda: cluster.serves(leader), 60, f"{cluster.name} is whole again")


def first_success(cluster, nodes, stop_at):
    """Puts to the given nodes until one succeeds: when that ended. A put may hang at whoever is
    gone, so each node has several writers, which begin at different times."""
    won = threading.Event()
    ended = []

    def write(node, delay):
        won.wait(delay)
        while not won.is_set() and time.monotonic() < stop_at:
            method, path, body = cluster.put_request("failover", "x")
            answer = ask(cluster.http[node], method, path, body, timeout=WRITERS * STEP)
            if answer and answer[0] == 200:
                ended.append(time.monotonic())
                won.set()
            won.wait(0.005)

    writers = [threading.Thread(target=write, args=(node, number * STEP))
               for node in nodes for number in range(WRITERS)]
    for writer in writers:
        writer.start()
    for writer in writers:
        writer.join()
    if not ended:
        raise Failed(f"{cluster.name} took no write after its leader was gone")
    return min(ended)
