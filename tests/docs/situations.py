"""What a page assumes before its commands begin: nodes, their directories, a backup.

The pages call node N either dbN, with the ports 8001, 9001 and 7001, or localhost, with the ports
800N, 900N and 700N. Its directory is nN. Every address is replaced by a free port of loopback.
"""

import os
import re
import shutil

from cluster import Cluster, Node, free_ports, read_all, wait_until

_ADDRESS = re.compile(r"\b(?:localhost|127\.0\.0\.1|(?:db|10\.0\.0\.)(\d)):(\d{4,5})\b")
# Every situation has these keys, which lie beside those that the pages delete or overwrite.
NEIGHBOURS = dict.fromkeys(("app", "app0", "apple/COLOR", "bench", "benchmark/1", "config",
                            "configs/mode", "service/ab", "shop", "shopping/a"), "kept")


class PageNode(Node):
    def command(self) -> list[str]:
        return [*super().command(), "--client", self.cluster.localise(f"db{self.id}:7001")]


class Stage(Cluster):
    """Three nodes that have not been started, and the directory in which the commands run."""
    node_class = PageNode

    def __init__(self) -> None:
        super().__init__()
        self.reserved: dict[tuple[str, str], int] = {}
        for node in self.nodes:
            node.data_dir = os.path.join(self.dir, f"n{node.id}")
            node.http_port = self.port(str(node.id), "8001")
            node.peer_port = self.port(str(node.id), "9001")

    def __enter__(self) -> "Stage":
        return self

    def port(self, machine: str | None, written: str) -> int:
        """Returns the same port for db2:8001 and for localhost:8002."""
        key = (machine, written) if machine else (written[-1], written[:-1] + "1")
        if key not in self.reserved:
            self.reserved[key] = free_ports(1)[0]
        return self.reserved[key]

    def localise(self, script: str) -> str:
        other = re.search(r"://[\w\[]\S*|\b[\w.]+:\d{3,}\S*", _ADDRESS.sub(" ", script))
        assert not other, f"{other[0]} is not an address of the test's own nodes"
        return _ADDRESS.sub(lambda found: f"127.0.0.1:{self.port(found[1], found[2])}", script)

    def must(self, *arguments: str) -> None:
        status, _, said = self.kvctl(*arguments, node=self.nodes[0])
        assert status == 0, said

    def stop_all(self) -> None:
        for node in self.nodes:
            node.stop()


def cluster(stage: Stage) -> None:
    stage.start()
    stage.must("txn", *(f"put {key} {value}" for key, value in NEIGHBOURS.items()))
    stage.must("put", "example", "1")
    stage.must("status", "--wait")


def cluster_with_users(stage: Stage) -> None:
    def keep(name: str, *arguments: str) -> str:
        status, token, said = stage.kvctl(*arguments)
        assert status == 0, said
        with open(os.path.join(stage.dir, name), "w") as file:
            file.write(token)
        return file.name

    cluster(stage)
    admin = ("--token-file", keep("admin.token", "auth", "init"))
    stage.must(*admin, "auth", "role", "set", "shop", "read,write", "shop/")
    stage.must(*admin, "auth", "user", "set", "ann", "shop")
    keep("ann.token", *admin, "auth", "token", "create", "ann")


def stopped_cluster(stage: Stage) -> None:
    cluster(stage)
    for node in stage.nodes:
        read_all(node)  # It has then applied every write.
    stage.stop_all()


def backup(stage: Stage) -> None:
    cluster(stage)
    stage.must("backup", os.path.join(stage.dir, "monday.cairn"))
    for node in stage.nodes:
        node.kill()
        shutil.rmtree(node.data_dir)


def backup_and_new_nodes(stage: Stage) -> None:
    backup(stage)
    stage.listed = stage.nodes[:1]
    for node in stage.nodes[1:]:
        node.start()


def moved_node(stage: Stage) -> None:
    cluster(stage)
    moved = stage.nodes[2]
    moved.stop()
    moved.peer_port = stage.port("3", "9002")
    moved.start()


def recovered_cluster(stage: Stage) -> None:
    stopped_cluster(stage)
    given_up, _, survivor = stage.nodes
    stage.must("recover", "--survivor", survivor.data_dir, "--yes")
    survivor.start()
    stage.wait_ready()
    given_up.start()
    wait_until(lambda: "member add" in str(given_up.reasons()), 30, "node 1 waits to be added")
    stage.listed = [survivor]


SITUATIONS = {make.__name__.replace("_", " "): make for make in (
    cluster, cluster_with_users, stopped_cluster, backup, backup_and_new_nodes, moved_node,
    recovered_cluster)}
