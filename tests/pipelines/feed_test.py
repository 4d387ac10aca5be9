"""The change feed through NATS JetStream into ClickHouse, and the tables for Vector."""
import base64
import contextlib
import json
import re
import tomllib
import unittest

from setting import ROOT, JetStream, Message, Refusal, WithNodes, engines, pages, wait_until


def bytes_of(change, name):
    encoded = change.get(name + "_base64")
    return base64.b64decode(encoded) if encoded else change.get(name, "").encode()


class ChangeFeed(WithNodes):
    def start_feed(self, *arguments):
        return self.start_example("change_feed", self.endpoints, "f/", "--nats", self.nats.address,
                                  *arguments)

    def start_pipeline(self):
        self.nats = self.start(engines.nats_server(self.folder))
        clickhouse = self.start(engines.clickhouse_server(self.folder))
        feed = self.start_feed("--checkpoint-seconds", "3600")
        sink = self.start_example("clickhouse_sink", "--nats", self.nats.address,
                                  "--clickhouse", clickhouse.address)
        wait_until(self.stream_length, 20, "the first checkpoint")
        return feed, sink, clickhouse

    def ask_stream(self, verb, body=None):
        with contextlib.closing(JetStream(self.nats.address)) as nats:
            return nats.request(f"$JS.API.STREAM.{verb}.cairn", body)

    def stream_length(self):
        with contextlib.suppress(Refusal, ConnectionError):
            return self.ask_stream("INFO")["state"]["last_seq"]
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
        feed, sink, clickhouse = self.start_pipeline()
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

    def test_the_sink_passes_dropped_checkpoints_but_no_dropped_change(self):
        self.begin()
        feed, sink, clickhouse = self.start_pipeline()

        def table_has(*keys):
            query = "SELECT key FROM changes FINAL ORDER BY revision"
            wait_until(lambda: engines.ask_clickhouse(clickhouse, query)
                       == [[key] for key in keys], 30, f"the table has {keys}")

        def publish(key):
            """Returns the sequence of the change, which two checkpoints precede. The feed would
            take many seconds for them."""
            last = self.ask_stream("MSG.GET", {"seq": self.stream_length()})["message"]
            position = json.loads(base64.b64decode(last["data"]))["position"]
            with contextlib.closing(JetStream(self.nats.address)) as nats:
                for _ in range(2):
                    before = nats.request("cairn.checkpoint", {"position": position})["seq"]
            self.client.put(key, "1")
            wait_until(lambda: self.stream_length() > before, 30, "the change")
            return before + 1

        def restart_sink_without_messages_before(sequence):
            self.ask_stream("PURGE", {"seq": sequence})
            sink.start()

        publish("f/1")
        table_has("f/1")
        sink.end()
        restart_sink_without_messages_before(publish("f/2"))  # It begins at a change.
        table_has("f/1", "f/2")
        sink.end()
        copied = publish("f/3")
        restart_sink_without_messages_before(copied - 1)  # It begins at a checkpoint.
        table_has("f/1", "f/2", "f/3")

        sink.end()
        publish("f/lost")
        restart_sink_without_messages_before(publish("f/5"))
        self.assertEqual(sink.process.wait(60), 1)
        self.assertIn(f"--accept-gap-after {copied}", sink.log.read_text())
        table_has("f/1", "f/2", "f/3")
        sink.command += ["--accept-gap-after", str(copied)]
        sink.start()
        table_has("f/1", "f/2", "f/3", "f/5")

        sink.end()
        feed.end()
        self.ask_stream("DELETE")
        self.ask_stream("CREATE", {"name": "cairn", "subjects": ["cairn.*"]})
        sink.start()
        self.assertEqual(sink.process.wait(60), 1)
        self.assertIn("the table is ahead of the stream", sink.log.read_text())


class ReplySubject(unittest.TestCase):
    def test_each_form_gives_the_sequences_in_the_stream_and_the_consumer(self):
        for subject in ("$JS.ACK.cairn.sink.1.42.7.1700000000.0",
                        "$JS.ACK._.hash.cairn.sink.1.42.7.1700000000.0",
                        "$JS.ACK.hub.hash.cairn.sink.1.42.7.1700000000.0.random"):
            self.assertEqual(Message(subject, 0, b"").sequences(), (42, 7), subject)
        for subject in ("", "$JS.ACK.hash.cairn.sink.1.42.7.1700000000.0", "a.b.c.d.1.2.3.4.5"):
            with self.assertRaisesRegex(ValueError, "reply subject"):
                Message(subject, 0, b"").sequences()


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
