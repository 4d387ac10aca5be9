"""Two Vault servers in high availability, on a store that they reach through a port mapping. They
outlive the store's leader, and the standby takes over when the active server dies."""
import contextlib
import http.client
import json
import os
import pathlib
import unittest

from servers import PROGRAMS, SECONDS_MAX, CairnCluster, CairnNode, Program, free_ports, killed

from clusters.broken_links_test import Relay


class MappedNode(CairnNode):
    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.outer_port, = free_ports(1)

    def command(self):
        return super().command() + ["--etcd-advertise", f"127.0.0.1:{self.outer_port}"]


class MappedCluster(CairnCluster):
    node_class = MappedNode


class Vault(Program):
    def __init__(self, folder, store_port):
        self.port, cluster_port = free_ports(2)
        settings = pathlib.Path(folder, f"vault{self.port}.json")
        settings.write_text(json.dumps({
            "storage": {"etcd": {"address": f"http://127.0.0.1:{store_port}", "etcd_api": "v3",
                                 "ha_enabled": "true"}},
            "listener": {"tcp": {"address": f"127.0.0.1:{self.port}", "tls_disable": True,
                                 "cluster_address": f"127.0.0.1:{cluster_port}"}},
            "api_addr": f"http://127.0.0.1:{self.port}",
            "cluster_addr": f"https://127.0.0.1:{cluster_port}",
            "disable_mlock": True}))
        super().__init__(PROGRAMS / "vault/bin/vault", "server", f"-config={settings}",
                         env={"HOME": folder})

    def ask(self, method, path, body=None, token=""):
        """Returns the answer, or None after any failure."""
        with contextlib.closing(
                http.client.HTTPConnection("127.0.0.1", self.port, timeout=SECONDS_MAX)) as link:
            try:
                link.request(method, "/v1/" + path, body and json.dumps(body),
                             {"X-Vault-Token": token})
                answer = link.getresponse()
                text = answer.read()
            except (OSError, http.client.HTTPException):
                return None
        return json.loads(text or "{}") | {"status": answer.status} if answer.status < 300 else None

    def insist(self, method, path, body=None, token=""):
        return self.wait_until(lambda: self.ask(method, path, body, token), 60, f"{method} {path}")

    def is_active(self):
        return self.ask("GET", "sys/health") is not None

    def connected_ports(self):
        sockets = set()
        for file in pathlib.Path(f"/proc/{self.process.pid}/fd").iterdir():
            with contextlib.suppress(FileNotFoundError):
                sockets.add(os.readlink(file))
        rows = map(str.split, pathlib.Path("/proc/net/tcp").read_text().splitlines()[1:])
        return {int(row[2].split(":")[1], 16) for row in rows if f"socket:[{row[9]}]" in sockets}


class HighAvailability(unittest.TestCase):
    def write(self, vault, name):
        vault.insist("PUT", "secret/" + name, {"value": name}, self.token)

    def expect(self, vault, *names):
        for name in names:
            self.assertEqual(vault.insist("GET", "secret/" + name, token=self.token)["data"],
                             {"value": name})

    def test_secrets_outlive_the_leader_of_the_store_and_the_active_vault(self):
        cluster = self.enterContext(MappedCluster(3))
        for node in cluster.nodes:
            self.enterContext(contextlib.closing(Relay(node.outer_port, node.etcd_port)))
        # Vault is given only the node that will be killed, and learns the others from MemberList.
        leader = cluster.leader()
        with Vault(cluster.dir, leader.outer_port) as first, \
                Vault(cluster.dir, leader.outer_port) as second:
            first.insist("GET", "sys/seal-status")
            made = first.insist("PUT", "sys/init", {"secret_shares": 1, "secret_threshold": 1})
            self.token = made["root_token"]
            for vault in (first, second):
                vault.insist("PUT", "sys/unseal", {"key": made["keys"][0]})
                first.wait_until(first.is_active, 60, "it is active")
            first.insist("POST", "sys/mounts/secret", {"type": "kv"}, self.token)
            self.write(first, "before")
            self.expect(second, "before")
            self.assertFalse(second.is_active())
            for vault in (first, second):
                ports = vault.connected_ports()
                self.assertLessEqual({node.outer_port for node in cluster.nodes}, ports)
                self.assertFalse({node.etcd_port for node in cluster.nodes} & ports)

            with killed(leader):
                self.write(first, "during")
                self.expect(second, "before", "during")
            active, standby = first.wait_until(
                lambda: next((pair for pair in ((first, second), (second, first))
                              if pair[0].is_active()), None), 60, "one is active")
            self.assertFalse(standby.is_active())
            active.process.kill()
            standby.wait_until(standby.is_active, 60, "it takes over")
            self.write(standby, "after")
            self.expect(standby, "before", "during", "after")


if __name__ == "__main__":
    unittest.main()
