"""Lesson 18: a dead node is replaced by one that has not been started yet."""

import argparse
import contextlib
import json
import signal

from nodes import Node, expect, info, reserve_port, three_nodes, wait_for_nodes, wait_until


def options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--second-failure", action="store_true",
                        help="node 2 dies too, before the new node has started")


def change(node: Node, request: dict[str, object]) -> str:
    """Asks for a change of members. Returns "accepted", or the code of the refusal."""
    def answered() -> str | None:
        status, body = node.ask("POST", "/v1/cluster/nodes", json.dumps(request))
        if status in (0, 503):  # There is no leader just now.
            return None
        return "accepted" if status < 300 else str(json.loads(body)["code"])
    return wait_until(answered, "the cluster does not answer a change of members")


def voters(node: Node) -> list[int]:
    partition = json.loads(node.insist("GET", "/v1/cluster"))["partitions"][0]
    return sorted(one["node"] for one in partition["replicas"] if one["role"] == "voter")


def wait_until_down(node: Node, dead: Node) -> None:
    def seen_down() -> bool:
        members = json.loads(node.insist("GET", "/v1/cluster"))["nodes"]
        return any(one["id"] == dead.number and one["state"] == "down" for one in members)
    wait_until(seen_down, f"node {dead.number} is not seen to be down")


def lose_old_majority(first: Node, second: Node, new: Node) -> None:
    second.end(signal.SIGKILL)
    new.start()
    wait_until(lambda: new.ask("GET", "/healthz")[0], "node 4 does not start")
    info("Node 2 is killed, and then node 4 is started: two of the new members 1, 2, 4 are running")
    wait_until_down(first, second)
    status, _ = first.ask("PUT", "/v1/kv/y", "1", seconds=30)
    expect(status in (503, 504), f"a write was answered with {status}")
    info("A write fails: only one of the voters 1, 2, 3 is running")
    second.start()
    info("Node 2 comes back")


def run(args: argparse.Namespace) -> None:
    with three_nodes(True, "--timeout", "2s") as nodes, contextlib.ExitStack() as at_the_end:
        first, second, third = nodes
        first.put("x", "1")
        third.end(signal.SIGKILL)
        for node in (first, second):
            wait_until_down(node, third)
        first.get("x")
        info(f"The voters are {voters(first)}. They commit x=1, and node 3 is killed")

        answer = change(first, {"remove": [2]})
        expect(answer == "quorum_lost", f"the removal of node 2 was answered with {answer}")
        info("Remove node 2, by mistake: refused with quorum_lost")

        new = Node(4, first.folder, [reserve_port() for _ in range(3)], first.flags)
        at_the_end.callback(new.end, signal.SIGKILL)
        answer = change(first, {"add": [{"id": 4, "peer": f"127.0.0.1:{new.peer}"}], "remove": [3]})
        expect(answer == "accepted", f"the replacement was refused: {answer}")
        info("Replace node 3 by node 4, which is not running yet: accepted")
        first.put("x", "2")
        expect(voters(first) == [1, 2, 3], "node 4 votes before it has started")
        info(f"The voters are still {voters(first)}, and x=2 is committed")

        if args.second_failure:
            lose_old_majority(first, second, new)
        else:
            new.start()
            info("Node 4 is started")
        wait_for_nodes([first, second, new])
        wait_until(lambda: not json.loads(new.insist("GET", "/v1/cluster"))["change_under_way"]
                   and voters(new) == [1, 2, 4], "the change is not completed")
        new.wait_until_applied("x", "2")
        info("Node 4 has caught up, and the voters are [1, 2, 4]")

        first.end(signal.SIGKILL)
        expect(new.get("x") == "2", "a committed write is lost")
        new.put("x", "3")
        info("Node 1 is killed. Nodes 2 and 4 read x=2 and commit x=3: ok")
