"""kvctl import --from etcd://… from Debian's etcd into Cairn."""
import concurrent.futures
import json
import os
import pathlib
import shutil
import signal
import subprocess
import time
import unittest

import grpc
from etcd3.etcdrpc import rpc_pb2

from servers import (SECONDS_MAX, CairnCluster, EtcdCluster, EtcdNode, Program, b64,
                     etcdctl_command, free_ports, killed, wait_until)
import certificates
from cluster import BIN, Cluster, read_all

EVERYTHING = {"key": b64("\0"), "range_end": b64("\0")}


def put(node, key, value="v", **more):
    answer = node.call("kv/put", key=b64(key), value=b64(value), **more)
    return int(answer["header"]["revision"])


def put_many(node, count):
    for start in range(0, count, 100):
        node.call("kv/txn", success=[{"request_put": {"key": b64(f"many/{i}"), "value": b64("v")}}
                                     for i in range(start, start + 100)])


def state_of(node):
    """Its keys with their values and leases, and the ttl of each lease."""
    items = node.call("kv/range", **EVERYTHING).get("kvs", [])
    leases = [lease["ID"] for lease in node.call("lease/leases").get("leases", [])]
    return ({item["key"]: (item.get("value"), item.get("lease")) for item in items},
            {each: node.call("lease/timetolive", ID=each).get("grantedTTL") for each in leases})


def import_command(target, source, *flags):
    return [os.path.join(BIN, "kvctl"), "--endpoints", f"127.0.0.1:{target.http_port}",
            "--output", "json", "import", "--from", "etcd://" + source, *flags]


def run_import(target, source, *flags):
    return subprocess.run(import_command(target, source, *flags), capture_output=True, text=True,
                          timeout=3 * SECONDS_MAX)


class Story(unittest.TestCase):
    def setUp(self):
        self.source, = self.enterContext(EtcdCluster(1)).nodes
        self.target, = self.enterContext(CairnCluster(1)).nodes

    def imported(self, *flags):
        ran = run_import(self.target, self.source.address, *flags)
        self.assertEqual(ran.returncode, 0, ran.stderr)
        return json.loads(ran.stdout)

    def following(self, *flags):
        follower = Program(*import_command(self.target, self.source.address, "--follow", *flags))
        self.enterContext(follower).wait_for("caught up")
        return follower

    def wait_until_equal(self, follower):
        follower.wait_until(lambda: state_of(self.target) == state_of(self.source), 20,
                            "the cluster has what the source has")

    def test_a_copy_has_all_keys_and_leases_and_a_second_one_changes_nothing(self):
        for lease, ttl in ((7, 600), (-7, 900), (8, 300)):
            self.source.call("lease/grant", ID=lease, TTL=ttl)
        put_many(self.source, 1200)
        put(self.source, b"\0\xff", b"\xfe\0", lease=7)
        put(self.source, "empty", "", lease=-7)
        revision = put(self.source, "large", "x" * 1_200_000)
        self.assertEqual(self.imported("--dry-run")["created"], 1203)
        self.assertEqual(state_of(self.target), ({}, {}))
        self.assertGreater(self.imported()["revision"], revision)
        self.assertTrue(state_of(self.target) == state_of(self.source))
        self.assertEqual(self.imported()["unchanged"], 1203)

        self.source.call("kv/deleterange", key=b64("empty"))
        self.assertEqual(self.imported("--prune", "--all")["deleted"], 1)
        self.source.call("lease/grant", ID=90, TTL=90 * 86400)
        self.imported()
        self.assertEqual(self.target.call("lease/timetolive", ID=90)["grantedTTL"], str(90 * 86400))
        self.source.call("lease/grant", ID=9, TTL=3654 * 86400)
        self.assertIn("longer than 10 years", run_import(self.target, self.source.address).stderr)
        self.assertEqual(self.imported("--leased", "permanent")["updated"], 1)

    def test_following_through_changes_leases_and_restarts_until_the_switch(self):
        source = self.source
        put(source, "old")
        follower = self.following()
        source.call("lease/grant", ID=1, TTL=600)
        source.call("lease/grant", ID=2, TTL=600)
        put(source, "leased", lease=1)
        put_many(source, 1200)
        self.wait_until_equal(follower)
        source.call("kv/deleterange", key=b64("many/"), range_end=b64("old\0"))
        source.call("lease/revoke", ID=1)
        self.wait_until_equal(follower)

        with killed(source):
            pass
        put(source, "after the source's restart")
        self.wait_until_equal(follower)
        with killed(self.target):
            put(source, "during the target's restart", lease=2)
        self.wait_until_equal(follower)

        follower.process.send_signal(signal.SIGSTOP)
        last = put(source, "last")
        follower.process.send_signal(signal.SIGINT)
        follower.process.send_signal(signal.SIGCONT)
        self.assertEqual(follower.process.wait(SECONDS_MAX), 0)
        self.assertIn(f"all of the source's changes up to revision {last}\n", follower.output())
        self.assertEqual(state_of(self.target), state_of(source))

    def test_a_short_lease_lives_while_its_owner_renews_it_and_a_lost_one_comes_back(self):
        self.source.call("lease/grant", ID=1, TTL=4)
        with Program(*etcdctl_command([self.source], "lease", "keep-alive", "1")) as owner:
            put(self.source, "alive", lease=1)
            follower = self.following()
            created = self.target.get("alive").json()["create_revision"]
            owner.wait_for("keepalived", owner.output().count("keepalived") + 4)
            self.assertEqual(self.target.get("alive").json()["create_revision"], created)
            self.target.call("lease/revoke", ID=1)
            self.wait_until_equal(follower)
            self.assertIn("copying again", follower.output())
            self.source.call("lease/revoke", ID=1)
            self.wait_until_equal(follower)

    def test_after_a_compaction_of_unread_changes_only_a_prune_goes_on(self):
        put(self.source, "kept")
        put(self.source, "gone")
        followers = self.following("--prefix", "a/", "--prune"), self.following("--prefix", "b/")
        for follower in followers:
            follower.process.send_signal(signal.SIGSTOP)
        with killed(self.source):
            pass
        self.source.call("kv/deleterange", key=b64("gone"))
        self.source.call("kv/compaction", revision=put(self.source, "new"))
        for follower in followers:
            follower.process.send_signal(signal.SIGCONT)
        followers[1].wait_for("Run the import again with --prune")
        wait_until(lambda: sorted(read_all(self.target, "&prefix=a/")) == ["a/kept", "a/new"], 20,
                   "the second copy is there")

    def test_a_source_that_was_put_back_is_copied_again_or_fails_the_import(self):
        source, saved = self.source, self.source.data_dir + ".saved"
        put(source, "a", "good")
        with killed(source):
            shutil.copytree(source.data_dir, saved)
        for later_writes in (1, 3, 6):  # It is behind the copy, level with it, and ahead of it.
            for value in "123":
                put(source, "a", value)
            followers = (self.following("--prefix", "a/", "--prune"),
                         self.following("--prefix", "b/"))
            for follower in followers:
                follower.process.send_signal(signal.SIGSTOP)
            self.put_back(saved)
            for _ in range(later_writes):
                put(source, "b", "new")
            for follower in followers:
                follower.process.send_signal(signal.SIGINT)
                follower.process.send_signal(signal.SIGCONT)
            self.assertEqual(followers[0].process.wait(SECONDS_MAX), 0, followers[0].tail())
            self.assertEqual([self.target.get(key).json()["value"] for key in ("a/a", "a/b")],
                             ["good", "new"])
            self.assertNotEqual(followers[1].process.wait(SECONDS_MAX), 0)
            self.assertIn("put back to an earlier state", followers[1].output())
            self.put_back(saved)

    def put_back(self, saved):
        with killed(self.source):
            shutil.rmtree(self.source.data_dir)
            shutil.copytree(saved, self.source.data_dir)

    def test_another_cluster_at_the_same_address_ends_the_import(self):
        put(self.source, "a")
        follower = self.following("--prune", "--all")
        with killed(self.source):
            shutil.rmtree(self.source.data_dir)
            self.source.cluster.flags = ["--initial-cluster-token", "another"]
        follower.wait_for("another cluster")
        self.assertNotEqual(follower.process.wait(SECONDS_MAX), 0)

    def test_a_prune_stays_within_the_prefix_that_was_read(self):
        put(self.source, "a/new")
        for key in ("a/gone", "b/moved earlier"):
            put(self.target, key)
        flags = ("--source-prefix", "a/", "--prune")
        refused = run_import(self.target, self.source.address, *flags, "--within", "")
        self.assertEqual(refused.returncode, 2, refused.stderr)
        self.imported(*flags)
        self.assertEqual(set(state_of(self.target)[0]), {b64("a/new"), b64("b/moved earlier")})

    def test_one_prefix_of_a_shared_source_moves_with_its_own_leases(self):
        source = self.source
        for lease, key in ((1, "app/leased"), (2, "other/leased")):
            source.call("lease/grant", ID=lease, TTL=600)
            put(source, key, lease=lease)
        put(source, "app/old")
        for words in ("user add root:sesame", "user grant-role root root", "user add app:sesame",
                      "role add app", "role grant-permission app read app/ --prefix",
                      "user grant-role app app", "auth enable"):
            subprocess.run(etcdctl_command([source], *words.split()), check=True,
                           capture_output=True)
        password = pathlib.Path(source.cluster.dir, "password")
        password.write_text("sesame")
        follower = self.following("--source-prefix", "app/", "--source-user", "app",
                                  "--source-password-file", password)
        for words in ("put app/new v", "del app/old", "put app0 v", "put other/last v"):
            subprocess.run(etcdctl_command([source], "--user=root:sesame", *words.split()),
                           check=True, capture_output=True)
        self.assertEqual(follower.interrupt(), 0, follower.tail())
        self.assertEqual(state_of(self.target), (
            {b64("app/leased"): (b64("v"), "1"), b64("app/new"): (b64("v"), None)}, {"1": "600"}))


class Itself(unittest.TestCase):
    def test_following_its_own_writes_is_refused(self):
        node, = self.enterContext(CairnCluster(1)).nodes
        put(node, "a/k")
        for flags in ((), ("--prefix", "copy/"), ("--source-prefix", "a/", "--prefix", "a/b/")):
            ran = run_import(node, node.address, "--follow", *flags)
            self.assertEqual(ran.returncode, 1, ran.stderr)
            self.assertIn("the source is the target cluster itself", ran.stderr)
        self.assertEqual(list(node.items()), [b"a/k"])
        with Program(*import_command(node, node.address, "--follow", "--source-prefix", "a/",
                                     "--prefix", "b/")) as follower:
            follower.wait_for("caught up")
        self.assertEqual(list(node.items()), [b"a/k", b"b/a/k"])


class SeveralPartitions(unittest.TestCase):
    def test_leases_get_new_ids_and_the_user_is_told(self):
        source, = self.enterContext(EtcdCluster(1)).nodes
        target, = self.enterContext(Cluster(1, ["--partitions", "4"])).nodes
        source.call("lease/grant", ID=7, TTL=600)
        for key in "abcdefgh":
            put(source, key, lease=7)
        ran = run_import(target, source.address)
        self.assertEqual(ran.returncode, 0, ran.stderr)
        self.assertIn("the leases get new ids", ran.stderr)
        leases = target.ask("GET", "/v1/leases").json()["leases"]
        self.assertEqual({lease["ttl"] for lease in leases}, {600})
        keys = [key for lease in leases
                for key in target.ask("GET", "/v1/leases/" + lease["id"]).json()["keys"]]
        self.assertCountEqual(keys, "abcdefgh")


class SecuredNode(EtcdNode):
    """It has a second port for clients, which demands TLS and a certificate."""

    def command(self):
        self.secure_address = f"127.0.0.1:{free_ports(1)[0]}"
        ours = certificates.path("ours")
        return super().command() + [
            "--listen-client-urls", f"{self.url},https://{self.secure_address}",
            "--cert-file", f"{ours}/node1.pem", "--key-file", f"{ours}/node1.key",
            "--trusted-ca-file", f"{ours}/ca.pem", "--client-cert-auth",
            "--enable-grpc-gateway=true", "--bcrypt-cost=4"]


class SecuredCluster(EtcdCluster):
    node_class = SecuredNode


class Sources(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.target, = cls.enterClassContext(Cluster(1)).nodes

    def refused(self, why, source, *flags):
        ran = run_import(self.target, source, *flags)
        self.assertNotEqual(ran.returncode, 0)
        self.assertIn(why, ran.stderr)

    def test_tls_and_a_user(self):
        certificates.make_good_ones()
        source, = self.enterContext(SecuredCluster(1)).nodes
        put(source, "guarded")
        for words in ("user add root:sesame", "user grant-role root root", "auth enable"):
            subprocess.run(etcdctl_command([source], *words.split()), check=True,
                           capture_output=True)
        password = pathlib.Path(source.cluster.dir, "password")
        user = ["--source-user", "root", "--source-password-file", password]
        ours = certificates.path("ours")
        shown = ["--source-cert", f"{ours}/ada.pem", "--source-key", f"{ours}/ada.key"]
        self.refused("give --source-user", source.address)
        password.write_text("wrong\n")
        self.refused("authentication failed", source.address, *user)
        password.write_text("sesame\n")
        self.refused("TLS", source.secure_address, "--timeout", "1s")
        self.refused("certificate", source.secure_address, "--timeout", "1s", *user, *shown,
                     "--source-ca", certificates.path("foreign/ca.pem"))
        first_is_down = f"127.0.0.1:{free_ports(1)[0]},{source.secure_address}"
        ran = run_import(self.target, first_is_down, *user, *shown, "--source-ca", f"{ours}/ca.pem")
        self.assertEqual(ran.returncode, 0, ran.stderr)
        self.assertEqual(self.target.get("guarded").json()["value"], "v")

    def test_wrong_flags_and_a_server_that_is_no_etcd(self):
        not_etcd = f"127.0.0.1:{self.target.http_port}"
        self.refused("does not speak gRPC", not_etcd, "--timeout", "1s")
        self.refused("takes no user", "root:sesame@" + not_etcd)
        self.refused("etcd://HOST:PORT", not_etcd + "/prefix")
        self.refused("contradict", not_etcd, "--follow", "--dry-run")
        self.assertIn("--follow needs", self.target.cluster.kvctl("import", "-", "--follow")[2])

    def source_at(self, revision):
        """Returns the address of a server that has one key, at this revision."""
        page = rpc_pb2.RangeResponse(header={"revision": revision}, count=1,
                                     kvs=[{"key": b"ahead", "mod_revision": revision}])
        handler = grpc.unary_unary_rpc_method_handler(lambda *_: page.SerializeToString())
        server = grpc.server(concurrent.futures.ThreadPoolExecutor(1), [
            grpc.method_handlers_generic_handler("etcdserverpb.KV", {"Range": handler})])
        port = server.add_insecure_port("127.0.0.1:0")
        server.start()
        self.addCleanup(server.stop, 0)
        return f"127.0.0.1:{port}"

    def test_revisions_never_go_back(self):
        def in_seconds(seconds):
            return int((time.time() + seconds - 1_704_067_200) * 1000) << 13
        self.refused("revisions go back", self.source_at(in_seconds(3600)), "--leased", "skip")
        self.assertEqual(self.target.get("ahead").status, 404)
        soon = in_seconds(1.5)
        ran = run_import(self.target, self.source_at(soon), "--leased", "skip")
        self.assertGreater(json.loads(ran.stdout)["revision"], soon, ran.stderr)


if __name__ == "__main__":
    unittest.main()
