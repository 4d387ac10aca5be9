"""The releases that upgrades are tested against, and nodes that can run one of them or this build.

usage: old_release.py COMMIT DIRECTORY [merged|handover|replaced|backup|background-sync|changes]

That lets the release write the golden directories of a cluster: as it was founded, after a split
and a merge, amid a handover, or after it has replaced a node. With `backup`, DIRECTORY names the
file for a compressed backup of that cluster. With `background-sync` it gets an embedded store that
was killed. With `changes` it gets a stopped node, and the folder of its continuous backup.

CAIRN_KVD_<COMMIT> names a release's kvd. Without that it is built from the repository's history,
once, into CAIRN_OLD_BUILD (build/old-release).
"""
import functools
import glob
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile

from cluster import HERE, Cluster, Node, free_ports, wait_until

FIRST, SECOND, THIRD, FOURTH, FIFTH = "6c6af68", "3cf798d", "7eaad2bf", "63f4cf4a", "4f4d1fe0"
SIXTH, SEVENTH, EIGHTH, NINTH = "fa13db68", "02a2d591", "b518b176", "01b90243"
TENTH = "3ba00183"
ROOT = os.path.normpath(os.path.join(HERE, "..", ".."))


def build(commit, directory):
    source, tree = os.path.join(directory, "source"), os.path.join(directory, "tree")
    archive = subprocess.run(["git", "-C", ROOT, "archive", commit], capture_output=True)
    if archive.returncode != 0:
        sys.exit(f"commit {commit} is missing: git fetch --unshallow, or set CAIRN_KVD_{commit}")
    os.makedirs(source, exist_ok=True)
    # The files get the commit's time, so a second run compiles nothing.
    subprocess.run(["tar", "-x", "-C", source], input=archive.stdout, check=True)
    # Without optimisation it builds several times faster, and it is fast enough. Debian 12's
    # Cap'n Proto lets no newer compiler build the releases before the tenth.
    compiler = [] if commit == TENTH else ["-DCMAKE_CXX_COMPILER=g++-12"]
    subprocess.run(["cmake", "-S", source, "-B", tree, "-G", "Ninja", "-DCAIRN_TESTS=OFF",
                    "-DCMAKE_BUILD_TYPE=Release", "-DCMAKE_CXX_FLAGS_RELEASE=-O0", *compiler],
                   check=True)
    jobs = str(len(os.sched_getaffinity(0)))
    subprocess.run(["cmake", "--build", tree, "--target", "kvd", "-j", jobs], check=True)
    return os.path.join(tree, "bin", "kvd")


@functools.cache
def old_kvd(commit):
    builds = os.environ.get("CAIRN_OLD_BUILD", os.path.join(ROOT, "build", "old-release"))
    return os.environ.get(f"CAIRN_KVD_{commit}") or build(commit, os.path.join(builds, commit))


def old_kvctl(commit):
    """Returns the kvctl beside the release's kvd, and builds it if it is missing."""
    programs = os.path.dirname(old_kvd(commit))
    if not os.path.exists(os.path.join(programs, "kvctl")):
        subprocess.run(["cmake", "--build", os.path.dirname(programs), "--target", "kvctl"],
                       check=True)
    return os.path.join(programs, "kvctl")


def link_with_client(commit, source, program):
    """Builds a program with the headers and libraries of the tree that the release's kvd is in."""
    tree = os.path.dirname(os.path.dirname(old_kvd(commit)))
    with open(os.path.join(tree, "CMakeCache.txt"), encoding="utf-8") as cache:
        settings = dict(re.findall(r"^(\w+):\w+=(.*)$", cache.read(), re.MULTILINE))
    libraries = glob.glob(os.path.join(tree, "**", "libcairn_*.a"), recursive=True)
    subprocess.run([settings["CMAKE_CXX_COMPILER"], "-std=c++20", "-pthread", source, "-o", program,
                    "-I", os.path.join(settings["CMAKE_HOME_DIRECTORY"], "kv", "include"),
                    "-Wl,--start-group", *libraries, "-Wl,--end-group",
                    "-lcapnp", "-lkj", "-lxxhash", "-lssl", "-lcrypto", "-lleveldb", "-lsnappy"],
                   check=True)


class MixedNode(Node):
    old = True
    own_flags = ()

    follows_openapi = False

    def command(self):
        program, *flags = super().command()
        return [old_kvd(self.cluster.release) if self.old else program, *flags, *self.own_flags]


class MixedCluster(Cluster):
    node_class = MixedNode

    def __init__(self, release, flags, size=3):
        self.release = release
        super().__init__(size, flags)


def fill_tables(node):
    """Leaves records in every table that level 4 has. Returns the tokens of admin and of ann."""
    headers = {}

    def ask(method, path, body=None, **more):
        body = json.dumps(body) if isinstance(body, dict) else body
        answer = node.ask(method, path, body, {**headers, **more})
        assert answer.status == 200, answer.body
        return answer.json()
    wait_until(lambda: node.ask("GET", "/v1/quotas").status == 200, 10, "feature level 4")
    ask("PUT", "/v1/history", {"window": "720h"})
    for version in range(1, 41):  # enough old items for a full block and an open one
        ask("PUT", "/v1/kv/past", f"version {version}".ljust(200, "."))
    ask("PUT", "/v1/quotas?prefix=shop/", {"keys_max": 2})
    ask("POST", "/v1/txn", {"then": [{"add": "shop/sold", "by": 7}]}, **{"Idempotency-Key": "sale"})
    lease = ask("POST", "/v1/leases", {"ttl": 2_000_000, "near": "leased"})["id"]
    ask("PUT", f"/v1/kv/leased?lease={lease}", "1")
    ask("PUT", "/v1/kv/passing?ttl=2000000", "1")
    token = ask("PUT", "/v1/locks/job?ttl=2000000", "its holder")["token"]
    for key in ("fenced/a", "fenced/b", "fenced/c"):  # in both partitions
        ask("PUT", f"/v1/kv/{key}", "1", **{"If-Fence": f"job={token}"})
    admin = ask("POST", "/v1/auth/init")["token"]
    headers["Authorization"] = f"Bearer {admin}"
    ask("PUT", "/v1/auth/roles/shop", {"grants": [{"prefix": "shop/", "rights": ["read"]}]})
    ask("PUT", "/v1/auth/users/ann", {"roles": ["shop"]})
    return admin, ask("POST", "/v1/auth/tokens", {"user": "ann"})["token"]


def reshard(node, count, headers, wait=True):
    answer = node.ask("POST", "/v1/cluster/partitions", json.dumps({"count": count}), headers)
    assert answer.status in (200, 202), answer.body

    def done():
        view = node.ask("GET", "/v1/cluster", None, headers).json()
        return len(view["partitions"]) == count and not view.get("resharding")
    if wait:
        wait_until(done, 30, f"{count} partitions")


def is_amid_handover(node, headers):
    """Tells whether one move of a change is done and another one is under way."""
    change = node.ask("GET", "/v1/cluster", None, headers).json().get("resharding") or {}
    return change.get("moves_done") and change.get("move")


def configure(node, headers, **settings):
    values = [{"name": name, "value": value} for name, value in settings.items()]
    answer = node.ask("POST", "/v1/config", json.dumps({"set": values}), headers)
    assert answer.status == 200, answer.body


def replace_last_node(cluster, headers):
    *others, lost = cluster.nodes
    lost.kill()
    wait_until(lambda: others[0].ask("GET", "/v1/config", None, headers).status == 200, 10,
               "the others serve")
    configure(others[0], headers, replace_after="1s")
    wait_until(lambda: any(one["state"] == "vacated" for node in others for one in
                           node.ask("GET", "/v1/node", None, headers).json().get("healing", [])),
               30, f"other members hold the replicas of node {lost.id}")


def run_linked(release, name, argument):
    """Links a program of this folder with the release, runs it, and returns its exit status."""
    with tempfile.TemporaryDirectory() as scratch:
        program = os.path.join(scratch, name)
        link_with_client(release, os.path.join(HERE, "programs", name + ".cc"), program)
        return subprocess.run([program, argument]).returncode


def write_killed_store(release, directory):
    assert run_linked(release, "killed_store", directory) == -signal.SIGKILL


def restart(cluster):
    """A stop flushes what was written to the tables and value files."""
    for node in cluster.nodes:
        assert node.stop() == 0
    cluster.start()


def put_large(node, letter, version, headers):
    value = f"{letter} {version}".ljust(1100, letter)
    assert node.put(f"large/{letter}", value, **headers).status == 200


def delete_large(node, start, end, headers):
    query = f"prefix=large/&start=large/{start}&end=large/{end}"
    assert node.ask("DELETE", "/v1/kv?" + query, None, headers).json()["deleted"] == 1


def fill_value_files(cluster):
    """Leaves a value file with too few dead values to be collected, and a kept result."""
    node = cluster.nodes[0]
    wait_until(lambda: all(each.metric("cairn_feature_level") >= 7 for each in cluster.nodes), 10,
               "feature level 7")
    for letter in "abcdefghijklmnop":
        put_large(node, letter, 1, {})
    endpoints = [f"127.0.0.1:{port}" for port in free_ports(len(cluster.nodes))]
    for each, endpoint in zip(cluster.nodes, endpoints):
        each.own_flags = ("--client", endpoint)
    restart(cluster)
    assert run_linked(cluster.release, "kept_result", endpoints[0]) == 0
    put_large(node, "a", 2, {})
    delete_large(node, "b", "c", {})


def fill_long_lease(node):
    """Leaves a lease of a year, and a counter that has kept it through an add."""
    wait_until(lambda: node.metric("cairn_feature_level") >= 8, 10, "feature level 8")
    lease = node.ask("POST", "/v1/leases", '{"ttl":31536000}').json()["id"]
    assert node.ask("PUT", f"/v1/kv/large/year?lease={lease}", "1").status == 200
    add = '{"then":[{"add":"large/year","by":1,"keep_ttl":true}]}'
    assert node.ask("POST", "/v1/txn", add).status == 200


def write_changes(release, directory):
    """backups/released_folder_test.py expects these items."""
    os.makedirs(directory)
    os.chdir(directory)
    data, folder = "node", "backups"
    # From 0.8.0 on, a node that ships keeps a list of what it has shipped.
    ship = [] if release == SEVENTH else ["--backup-ship", "true"]
    cluster = MixedCluster(release, ["--partitions", "2", "--segment-bytes", "64KiB", *ship,
                                     "--backup-dir", folder, "--backup-changes-every", "1s"], 1)
    node = cluster.nodes[0]
    node.data_dir = data
    node.command = lambda: [old_kvd(release), "--data-dir", data, "--http",
                            f"{node.host}:{node.http_port}", *cluster.flags]
    with cluster:
        wait_until(lambda: glob.glob(folder + "/*.cairn"), 30, "a full backup")
        for operations in ([{"put": key, "value": "1"} for key in "abcd"], [{"delete": "b"}],
                           [{"add": "c", "by": 4}, {"put": "e", "value": "1"}]):
            saved = set(glob.glob(folder + "/*.changes"))
            assert node.ask("POST", "/v1/txn", json.dumps({"then": operations})).status == 200
            wait_until(lambda: set(glob.glob(folder + "/*.changes")) - saved, 30, "a change file")
        assert node.stop() == 0


def write_golden(release, directory, when=None):
    """tests/kv/offline/golden_test.cc expects these items."""
    if when == "background-sync":
        return write_killed_store(release, directory)
    if when == "changes":
        return write_changes(release, directory)
    cluster = MixedCluster(release, ["--partitions", "2", "--segment-bytes", "64KiB"],
                           size=4 if when == "replaced" else 3)
    for node in cluster.nodes:
        node.peer_port = 9000 + node.id  # the simulator's addresses
    with cluster:
        # Writes that are forwarded leave sessions behind.
        for i in range(4):
            assert cluster.nodes[i % 3].put(f"key{i}", f"value {i}").status == 200
        assert cluster.nodes[0].put("once", "1", **{"Idempotency-Key": "first"}).status == 200
        has_value_files = release not in (FIRST, SECOND, THIRD, FOURTH)
        if has_value_files:
            fill_value_files(cluster)
        if has_value_files and release != FIFTH:
            fill_long_lease(cluster.nodes[0])
        admin = {}
        if release != FIRST:
            admin["Authorization"] = "Bearer " + fill_tables(cluster.nodes[0])[0]
        if release not in (FIRST, SECOND, THIRD):
            configure(cluster.nodes[0], admin, leader_node="2", replace_after="1h")
        if when == "merged":
            reshard(cluster.nodes[0], 4, admin)
            reshard(cluster.nodes[0], 3, admin)
        restart(cluster)
        # These are in the logs only.
        assert cluster.nodes[1].put("key4", "value 4", **admin).status == 200
        assert cluster.nodes[2].ask("DELETE", "/v1/kv/key3", None, admin).status == 200
        if has_value_files:
            put_large(cluster.nodes[1], "c", 2, admin)
            delete_large(cluster.nodes[2], "d", "e", admin)
        if when == "handover":
            reshard(cluster.nodes[0], 4, admin, wait=False)
            wait_until(lambda: is_amid_handover(cluster.nodes[0], admin), 30, "a second handover")
        if when == "replaced":
            replace_last_node(cluster, admin)
        if when == "backup":
            backup = cluster.nodes[0].ask("GET", "/v1/backup?compress", None, admin)
            assert backup.status == 200, backup.body
            with open(directory, "wb") as file:
                file.write(backup.body)
            return
        for node in cluster.nodes:
            if node.process is not None:
                node.kill()
        for node in cluster.nodes:
            shutil.copytree(node.data_dir, os.path.join(directory, str(node.id)))


if __name__ == "__main__":
    kinds = {"merged", "handover", "replaced", "backup", "background-sync", "changes"}
    if len(sys.argv) not in (3, 4) or not kinds.issuperset(sys.argv[3:]):
        sys.exit(__doc__)
    write_golden(*sys.argv[1:])
