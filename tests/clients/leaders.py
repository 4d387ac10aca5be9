"""The scenarios about which node a client asks."""
from support import Cluster, LossyProxy, url_of


class Leaders:
    def test_WithOnePartition_TheLeaderIsAskedDirectly_UntilItDies(self):
        cluster = self.enterContext(Cluster(3))
        leader = cluster.leader()
        proxy = self.enterContext(LossyProxy(next(n for n in cluster.nodes if n is not leader)))
        client = self.connect(proxy.url, url_of(leader))
        client.put("k", "forwarded")
        proxy.losses = 1
        client.put("k", "direct")
        self.assertEqual((client.get("k").value, proxy.losses), (b"direct", 1))
        proxy.losses = 0
        leader.kill()
        self.assertEqual(client.put("k", "forwarded again").version, 3)
