"""The change feed through NATS JetStream into ClickHouse, and the tables for Vector."""
import base64
import contextlib
import json
import re
import tomllib
import unittest

from setting import ROOT, JetStream, Refusal, WithNodes, engines, pages, wait_until


def bytes_of(change, name):
    encoded = change.get(name + "_base64")
    return base64.b64decode(encoded) if encoded else change.get(name, "").encode()


class ChangeFeed(WithNodes):
    def start_feed(self, *arguments):
        return self.start_example("change_feed", self.endpoints, "f/", "--nats", self.nats.address,
                                  *arguments)

    def stream_length(self):
        with contextlib.closing(JetStream(self.nats.address)) as nats:
            with contextlib.suppress(Refusal, ConnectionError):
                return nats.request("$JS.API.STREAM.INFO.cairn")["state"]["last_seq"]
        return 0

    def changes_in_stream(self):
        with contextlib.closing(JetStream(self.nats.address)) as nats:
            messages = [nats.request("$JS.API.STREAM.MSG.GET.cairn", {"seq": number + 1})["message"]
                        for number in range(self.stream_length())]
        changes = [json.loads(base64.b64decode(message["data"])) for message in messages
                   if message["subject"] == "cairn.change"]
        return [(each["revision"], each["type"], bytes_of(each, "key"), bytes_of(each, "value"))
                for each in changes]

    def test_each_change_arrives_once_whatever_is_killed(self):
        self.begin(3)
        self.nats = self.start(engines.nats_server(self.folder))
        clickhouse = self.start(engines.clickhouse_server(self.folder))
        feed = self.start_feed("--checkpoint-seconds", "3600")
        sink = self.start_example("clickhouse_sink", "--nats", self.nats.address,
                                  "--clickhouse", clickhouse.address)
        wait_until(self.stream_length, 20, "the first checkpoint")
        expected = []

        def write_transaction(value):
            """One revision with many events, so that a kill most likely falls among them."""
            keys = [b"f/%03d" % number for number in range(300)]
            done = self.client.txn(then=[{"put": key, "value": value} for key in keys])
            expected.extend((done.revision, "put", key, value) for key in keys)

        for number, victim in enumerate([feed, self.nats, sink, clickhouse, None, feed]):
            before = len(expected) + 1
            wait_until(lambda: self.stream_length() >= before, 30, "the feed catches up")
            write_transaction(b"round %d" % number)
            wait_until(lambda: self.stream_length() > before, 30, "the feed is at work")
            if victim:
                victim.end()
                victim.start()
            else:
                self.cluster.nodes[0].kill()
        self.start_feed("--checkpoint-seconds", "3600")  # A second one repeats nothing either.
        write_transaction(b"two feeds")
        key, value = b"f/\xff\t", bytes(range(256)) * 4096
        expected.append((self.client.put(key, value).revision, "put", key, value))
        expected.append((self.client.delete(key).revision, "delete", key, b""))

        wait_until(lambda: self.stream_length() > len(expected), 30, "the feed catches up")
        self.assertTrue(self.changes_in_stream() == expected, "the stream differs")
        wait_until(lambda: engines.ask_clickhouse(clickhouse, "SELECT count() FROM changes FINAL")
                   == [[str(len(expected))]], 30, "ClickHouse catches up")
        rows = engines.ask_clickhouse(clickhouse, "SELECT revision, type, hex(key), hex(value) "
                                                  "FROM changes FINAL ORDER BY revision, position")
        self.assertTrue([(int(revision), kind, bytes.fromhex(key), bytes.fromhex(value))
                         for revision, kind, key, value in rows] == expected, "the table differs")

    def test_an_idle_feed_moves_on_and_a_gap_is_never_silent(self):
        self.begin(1, "--watch-bytes-max", "0")
        self.nats = self.start(engines.nats_server(self.folder))
        feed = self.start_feed("--checkpoint-seconds", "0.1")
        wait_until(lambda: self.stream_length() >= 2, 20, "a checkpoint with a cursor")
        before = self.stream_length()
        self.client.put("elsewhere", "1")
        wait_until(lambda: self.stream_length() > before, 30, "a checkpoint behind that write")
        feed.end()
        self.client.put("f/missed", "1")
        self.cluster.nodes[0].stop()
        self.cluster.start()
        feed.start()
        self.assertEqual(feed.process.wait(60), 1)
        self.assertIn("no longer keeps the changes", feed.log.read_text())


class VectorConfiguration(WithNodes):
    def test_it_names_the_fields_that_kvd_writes_and_the_tables_take_them(self):
        """Vector itself is not run. This does what its two transforms say."""
        config = tomllib.loads((ROOT / "tools/pipelines/vector.toml").read_text())
        self.begin(1, "--log-format", "json", "--audit-log", "-")
        node = self.cluster.nodes[0]
        token = wait_until(lambda: self.cluster.kvctl("auth", "init")[1].strip(), 10, "auth init")
        self.cluster.kvctl("--token", token, "put", "a", "1")
        wait_until(lambda: '"action":"put"' in node.log_text(), 10, "the audit line")
        logged = [json.loads(line) for line in node.log_text().splitlines() if line[0] == "{"]
        clickhouse = self.start(engines.clickhouse_server(self.folder))
        [tables] = [block.text for block in pages.blocks_of("docs/pipelines.md")
                    if block.language == "sql" and "kvd_log" in block.text]
        for statement in tables.split(";")[:-1]:
            self.assertEqual(engines.ask_clickhouse(clickhouse, statement), [])
        for sink in config["sinks"].values():
            [name] = sink["inputs"]
            transform = config["transforms"][name]
            self.assertLessEqual(set(transform["inputs"]), set(config["sources"]))
            lines = [line for line in logged if ("action" in line) == (name == "audit_log")]
            fields = dict(re.findall(r'^  "(\w+)": line\.(\w+)', transform["source"], re.M))
            self.assertLessEqual(set(fields.values()), {field for line in lines for field in line})
            rows = "".join(json.dumps({column: line.get(field) for column, field in fields.items()})
                           for line in lines)
            self.assertEqual(engines.ask_clickhouse(
                clickhouse, f"INSERT INTO {sink['table']} FORMAT JSONEachRow {rows}",
                "?date_time_input_format=best_effort"), [])
            self.assertEqual(engines.ask_clickhouse(
                clickhouse, f"SELECT count() FROM {sink['table']} WHERE time > now() - 3600"),
                [[str(len(lines))]])


if __name__ == "__main__":
    unittest.main()
