#!/usr/bin/env python3
"""kvctl status, drain and log-level against nodes of Python: what they show, and when they fail."""

import json
import sys
import unittest

from fake_door import DoorTest, free_port, run

KVCTL = sys.argv.pop(1)
GIB = 1 << 30


def status_of(node, leads=(), **more):
    """What a healthy node of three says."""
    others = [n for n in (1, 2, 3) if n != node]
    led = [{"id": p, "term": "3", "failures_tolerated": 1,
            "replicas": [{"node": n, "votes": True, "up": True, "behind": "0", "behind_ms": 0}
                         for n in others]} for p in leads]
    status = {"node": node, "version": "0.1.0", "ready": True, "reasons": [], "draining": False,
              "running_ms": 7_200_000, "clock_offset_ms": 0,
              "disk": {"free_bytes": str(50 * GIB), "total_bytes": str(100 * GIB), "full": False,
                       "database_bytes": str(3 << 20), "log_bytes": str(64 << 20)},
              "peers": [], "leads": led, "leaderless": [], "under_way": [], "counts": {}}
    return {**status, **more}


class StatusTest(DoorTest):
    def setUp(self):
        super().setUp()
        self.nodes = [self.door, self.add_door(), self.add_door()]
        self.say(1, leads=["metadata", 0])
        self.say(2, leads=[1])
        self.say(3)
        self.cluster = {
            "cluster_id": "00000000deadbeef", "node": 1, "change_under_way": False,
            "nodes": [{"id": i + 1, "http": door.url[len("http://"):], "peer": f"db{i + 1}:9001",
                       "state": "up" if i else "self", "membership": "active"}
                      for i, door in enumerate(self.nodes)],
            "partitions": [{"id": p, "leader": p + 1,
                            "replicas": [{"node": n, "role": "voter", "state": "follower"}
                                         for n in (1, 2, 3)]} for p in (0, 1)]}
        self.door.answers["/v1/cluster"] = self.cluster

    def say(self, node, **more):
        self.nodes[node - 1].answers["/v1/node"] = status_of(node, **more)

    def status(self, *arguments):
        code, out, err = run(KVCTL, "status", *arguments,
                             environment={"CAIRN_ENDPOINTS": self.door.url})
        self.assertEqual(err, "")
        return code, out.decode()

    def test_healthy_cluster_is_one_page_and_status_0(self):
        code, out = self.status()
        self.assertEqual(code, 0, out)
        self.assertIn("cluster 00000000deadbeef: healthy; 2 partitions, 1 more node may fail", out)
        self.assertRegex(out, r"1 +ready +1 +0 s +50.0 GiB +3.0 MiB +0 s +2 h +0.1.0")
        self.assertNotIn("!", out)

    def test_round_trips_are_listed_once_and_the_longest_first(self):
        self.say(1, leads=["metadata", 0], peers=[{"node": 2, "up": True, "round_trip_ms": 0.25},
                                                  {"node": 3, "up": True, "round_trip_ms": 61}])
        self.say(3, peers=[{"node": 1, "up": True, "round_trip_ms": 60.2}, {"node": 2, "up": True}])
        self.assertIn("\nround trips between nodes: 1-3 60.2 ms, 1-2 0.3 ms\n", self.status()[1])

    def problem(self, text):
        """The page says so, and a script can tell."""
        code, out = self.status()
        self.assertEqual(code, 1, out)
        self.assertIn("  ! " + text, out)
        code, out = self.status("--output", "json")
        page = json.loads(out)
        self.assertEqual((code, page["healthy"]), (1, False))
        self.assertTrue(any(text in p for p in page["problems"]), page["problems"])
        return page

    def test_dead_node_is_named_with_the_reason(self):
        dead = f"127.0.0.1:{free_port()}"
        self.cluster["nodes"][2].update(http=dead, state="down")
        page = self.problem(f"node 3 is down: http://{dead}: ")
        self.assertIsNone(page["nodes"][2]["status"])

    def test_wait_does_not_wait_for_a_node_whose_replicas_others_have_taken(self):
        self.cluster["nodes"].append({"id": 4, "state": "down", "membership": "active",
                                      "vacated": True})
        code, out = self.status("--wait")
        self.assertEqual(code, 0, out)
        self.assertIn("  - node 4 is down\n", out)
        self.cluster["partitions"][0]["replicas"][2]["node"] = 4
        self.problem("node 4 is down")

    def test_stalled_node_comes_before_what_follows_from_it(self):
        self.cluster["nodes"][2]["stalled"] = True
        self.say(3, ready=False, reasons=[f"partition {p} has not caught up" for p in (0, 1)])
        self.assertEqual(self.problem("node 3 is stalled")["problems"][:2],
                         ["node 3 is stalled: it has work and does not advance",
                          "node 3 is not ready: 2 of its groups have not caught up"])

    def test_partition_without_a_leader(self):
        self.say(2)
        self.cluster["partitions"][1]["leader"] = None
        page = self.problem("partition 1 has no leader: writes there fail")
        self.assertEqual(page["failures_tolerated"], -1)

    def test_undecided_transactions_are_a_problem_once_they_are_old(self):
        for partition in self.cluster["partitions"]:
            partition.update(undecided=2, oldest_undecided_ms=3)
        text = "undecided transactions: 4 in partitions 0, 1, the oldest for "
        self.assertIn(f"  - {text}3 ms\n", self.status()[1])
        self.cluster["partitions"][0]["oldest_undecided_ms"] = 45_000
        page = self.problem(text + "45 s")
        self.assertEqual((page["undecided"], page["oldest_undecided_ms"]), (4, 45_000))

    def test_leader_whose_door_is_out_of_reach_still_leads(self):
        self.cluster["nodes"][1]["http"] = f"127.0.0.1:{free_port()}"
        code, out = self.status()
        self.assertEqual(code, 1)
        self.assertIn("node 2 is up, but gives no status here", out)
        self.assertNotIn("no leader", out)

    def test_disk_clock_and_lag(self):
        disk = {"free_bytes": str(GIB), "total_bytes": str(100 * GIB), "full": False}
        self.say(3, disk=disk, clock_offset_ms=-4200)
        self.problem("node 3's disk has only 1.0 GiB of 100 GiB left")
        self.problem("node 3's clock is off by -4.2 s: set it by NTP")
        behind = status_of(2, leads=[1])
        behind["leads"][0]["replicas"][0]["behind_ms"] = 61_000
        self.nodes[1].answers["/v1/node"] = behind
        self.problem("node 1 has been behind in partition 1 for 61 s")

    def test_mere_advice_leaves_the_exit_status_alone(self):
        disk = {"free_bytes": str(90 * GIB), "total_bytes": str(1000 * GIB), "full": False}
        self.say(3, disk=disk, warnings=[{"text": "a reload has failed", "urgent": False}])
        code, out = self.status("--wait")
        self.assertEqual(code, 0, out)
        self.assertIn("  - node 3's disk has only 90.0 GiB of 1000 GiB left", out)
        self.assertIn("  - warning: node 3: a reload has failed", out)

    def test_stalled_replica_is_no_spare_for_a_node_or_a_zone(self):
        for node, zone in zip(self.cluster["nodes"], "abc"):
            node["zone"] = zone
        self.cluster["metadata_nodes"] = [1, 2, 3]
        self.assertIn("1 more node may fail; 1 zone may fail", self.status()[1])
        self.cluster["nodes"][1]["http"] = f"127.0.0.1:{free_port()}"  # So the view counts.
        self.cluster["partitions"][1]["replicas"][2]["state"] = "stalled"
        page = self.problem("one more failure would stop partition 1")
        self.assertEqual((page["failures_tolerated"], page["zone_failures_tolerated"]), (0, 0))

    def test_emptied_partition_counts_and_an_overfull_zone_is_named(self):
        self.cluster["nodes"].append({"id": 4, "state": "down", "membership": "active"})
        for node, zone in zip(self.cluster["nodes"], "aabc"):
            node["zone"] = zone
        replicas = [{"node": n, "role": "voter", "state": "follower"} for n in (2, 3, 4)]
        self.cluster["emptied"] = [{"id": 2, "leader": 4, "replicas": replicas}]
        page = self.problem("partition 2 has no leader")
        self.assertIn("losing zone a would stop partitions 0, 1", page["notes"])

    def test_reasons_are_told(self):
        self.say(3, ready=False, reasons=["the disk is full"])
        self.problem("node 3 is not ready: the disk is full")

    def test_drained_node_and_mixed_versions_are_no_problem(self):
        self.say(3, ready=False, draining=True, version="0.2.0",
                 reasons=["draining: other nodes lead its partitions"],
                 under_way=["drains", "takes a snapshot of partition 0 from node 1"])
        code, out = self.status()
        self.assertEqual(code, 0, out)
        self.assertIn("  - node 3 is drained; kvctl drain 3 --undo ends that", out)
        self.assertIn("  - node 3 takes a snapshot of partition 0 from node 1", out)
        self.assertIn("  - versions differ: 0.1.0 on 1, 2; 0.2.0 on 3", out)

    def test_a_node_that_refuses_its_status_is_said_to_be_up(self):
        del self.nodes[2].answers["/v1/node"]
        self.assertIn(f"node 3 is up, but gives no status here: {self.nodes[2].url}: ",
                      self.status()[1])

    def test_nobody_is_reached(self):
        code, out, err = run(KVCTL, "status", environment={
            "CAIRN_ENDPOINTS": f"http://127.0.0.1:{free_port()}"})
        self.assertEqual((code, out), (3, b""))
        self.assertRegex(err, r"\Aerror: ")

    def test_wait_goes_on_while_nobody_is_reached(self):
        code, _, err = run(KVCTL, "status", "--wait", "--wait-timeout", "500ms", environment={
            "CAIRN_ENDPOINTS": f"http://127.0.0.1:{free_port()}"})
        self.assertEqual(code, 3)
        self.assertRegex(err, r"\Awaiting for a node: [^\n]+\nerror: [^\n]+\n\Z")

    def test_wait_ends_when_all_is_well(self):
        self.say(3, ready=False, reasons=["partition 0 has not caught up"])
        code, _, err = run(KVCTL, "status", "--wait", "--wait-timeout", "300ms",
                           environment={"CAIRN_ENDPOINTS": self.door.url})
        self.assertEqual(code, 1)
        self.assertIn("node 3 is not ready: partition 0 has not caught up", err)
        self.say(3)
        self.assertEqual(self.status("--wait")[0], 0)

    def test_drain_asks_the_node_itself(self):
        self.nodes[1].answers["/v1/node/drain"] = {}
        self.say(2)
        code, out, _ = run(KVCTL, "drain", "2", "--time", "1500ms",
                           environment={"CAIRN_ENDPOINTS": self.door.url})
        self.assertEqual((code, out), (0, b"node 2 is drained: it leads nothing, and may be "
                                          b"stopped\n"))
        method, path, _, body = next(r for r in self.nodes[1].requests if r[0] != "GET")
        self.assertEqual((method, path, json.loads(body)),
                         ("POST", "/v1/node/drain", {"seconds": 2}))
        code, _, err = run(KVCTL, "drain", "9", environment={"CAIRN_ENDPOINTS": self.door.url})
        self.assertEqual(code, 1)
        self.assertIn("node 9 is not a member", err)

    def test_drain_counts_the_voters_that_remain(self):
        def drain(node):
            code, _, err = run(KVCTL, "drain", node, environment={"CAIRN_ENDPOINTS": self.door.url})
            return code, "writes would stop" in err
        for door in self.nodes:
            door.answers["/v1/node/drain"] = {}
        self.say(2)
        self.say(3, draining=True)
        self.assertEqual((drain("2"), self.drained()), ((1, True), []))
        self.say(3)
        self.cluster["partitions"][1]["replicas"][2]["state"] = "stalled"
        self.assertEqual((drain("2"), self.drained()), ((1, True), []))
        self.assertEqual((drain("3"), self.drained()), ((0, False), [3]))

    def test_the_newest_view_of_a_member_counts(self):
        def view(node, epoch, **changed):
            nodes = [{**one, "state": "self" if one["id"] == node else "up"}
                     for one in self.cluster["nodes"]]
            nodes[node - 1].update(changed)
            self.nodes[node - 1].answers["/v1/cluster"] = {
                **self.cluster, "node": node, "epoch": epoch, "nodes": nodes}
        view(1, 9, membership="removed")
        view(2, 4)
        view(3, 8)
        endpoints = "--endpoints=" + ",".join(door.url for door in self.nodes)
        self.assertIn(b"epoch 8", run(KVCTL, "member", "list", endpoints)[1])
        self.assertIn(b"seen by node 3", run(KVCTL, "cluster", endpoints)[1])

    def test_another_node_at_the_same_address_is_not_drained(self):
        self.cluster["nodes"][1]["http"] = self.cluster["nodes"][0]["http"]
        code, _, err = run(KVCTL, "drain", "2", environment={"CAIRN_ENDPOINTS": self.door.url})
        self.assertEqual(code, 1)
        self.assertIn("is not this node's", err)
        self.assertEqual({request[0] for request in self.door.requests}, {"GET"})

    def test_nodes_that_listen_on_all_interfaces_are_found(self):
        real = [node["http"] for node in self.cluster["nodes"]]
        for node, peer in zip(self.cluster["nodes"], ("", "127.0.0.1:9002", "127.0.0.1:9003")):
            node.update(http=node["http"].replace("127.0.0.1", "0.0.0.0"), peer=peer)
        code, out = self.status("--output", "json")
        self.assertEqual((code, [node["http"] for node in json.loads(out)["nodes"]]), (0, real))

    def map_ports(self):
        """Makes the nodes' own addresses useless, and returns the flag that reaches them."""
        for node, door in zip(self.cluster["nodes"], self.nodes):
            node["http"] = f"127.0.0.1:{free_port()}"
            door.answers.update({"/v1/cluster": {**self.cluster, "node": node["id"]},
                                 "/v1/node/drain": {}})
        return "--endpoints=" + ",".join(door.url for door in self.nodes)

    def drained(self):
        return [number for number, door in enumerate(self.nodes, 1)
                if any(request[0] == "POST" for request in door.requests)]

    def test_nodes_behind_mapped_ports_are_reached_at_the_given_endpoints(self):
        endpoints = self.map_ports()
        self.assertEqual(self.status(endpoints)[0], 0)
        self.assertEqual((run(KVCTL, "drain", "3", endpoints)[0], self.drained()), (0, [3]))

    def test_neither_another_cluster_nor_a_balancer_is_taken_for_the_node(self):
        endpoints = self.map_ports()
        self.nodes[2].answers["/v1/cluster"]["cluster_id"] = "0000000000000bad"
        balancer, serve = self.nodes[1], self.nodes[1].serve

        def move_on_to_node_1(handler, body):
            balancer.answers["/v1/node"] = status_of(2 if len(balancer.requests) < 3 else 1)
            serve(handler, body)
        balancer.serve = move_on_to_node_1
        for node in "23":
            self.assertEqual((run(KVCTL, "drain", node, endpoints)[0], self.drained()), (3, []))

    def test_compact_goes_on_past_a_node_that_is_down(self):
        self.cluster["nodes"][1]["http"] = ""
        for door in self.nodes:
            door.answers["/v1/node/compact"] = {"bytes_before": "2048", "bytes_after": "10"}
        code, out, err = run(KVCTL, "compact", environment={"CAIRN_ENDPOINTS": self.door.url})
        self.assertEqual((code, out.count(b"compacted from 2.0 KiB to 10 B")), (3, 2))
        self.assertIn("node 2", err)

    def test_log_level_of_all_nodes(self):
        for door in self.nodes:
            door.answers["/v1/node/log-level"] = {"level": "debug"}
        code, out, _ = run(KVCTL, "log-level", "debug",
                           environment={"CAIRN_ENDPOINTS": self.door.url})
        self.assertEqual((code, out.decode().count(" logs from debug on\n")), (0, 3))
        self.assertEqual(json.loads(self.nodes[2].requests[1][3]), {"level": "debug"})


if __name__ == "__main__":
    unittest.main()
