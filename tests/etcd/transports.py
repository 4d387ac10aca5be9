"""etcd's API over gRPC and over JSON behind one interface. Messages are dictionaries in the form of
the JSON gateway, and an error is {"code": …, "message": …}."""
import base64
import contextlib
import json
import random
import re

import grpc
from etcd3.etcdrpc import rpc_pb2
from google.protobuf import json_format

from servers import SECONDS_MAX

# The JSON path of each call, and its service, method and messages in gRPC.
METHODS = {
    "kv/range": ("KV", "Range", "Range"),
    "kv/put": ("KV", "Put", "Put"),
    "kv/deleterange": ("KV", "DeleteRange", "DeleteRange"),
    "kv/txn": ("KV", "Txn", "Txn"),
    "kv/compaction": ("KV", "Compact", "Compaction"),
    "watch": ("Watch", "Watch", "Watch"),
    "lease/grant": ("Lease", "LeaseGrant", "LeaseGrant"),
    "lease/revoke": ("Lease", "LeaseRevoke", "LeaseRevoke"),
    "lease/keepalive": ("Lease", "LeaseKeepAlive", "LeaseKeepAlive"),
    "lease/timetolive": ("Lease", "LeaseTimeToLive", "LeaseTimeToLive"),
    "lease/leases": ("Lease", "LeaseLeases", "LeaseLeases"),
}


class Transport:
    """stream(path, requests) yields the responses of a call, which ends when it is closed."""

    def call(self, path, request):
        with contextlib.closing(self.stream(path, [request])) as responses:
            return next(responses)

    def close(self):
        pass


class Json(Transport):
    def __init__(self, node):
        self.node = node

    def text_of(self, request):
        return json.dumps(request)

    def stream(self, path, requests):
        with self.node.post(path, "".join(map(self.text_of, requests))) as response:
            for line in response:
                answer = json.loads(line)
                assert ("code" in answer) == (response.status != 200), (response.status, answer)
                if "code" in answer:
                    assert answer.pop("error") == answer["message"], answer
                yield answer.get("result", answer)


class SloppyJson(Json):
    """Writes each request in one of the ways in which people and their libraries do."""

    def __init__(self, node):
        super().__init__(node)
        self.random = random.Random(0)

    def text_of(self, request):
        text = json.dumps(self.respelled(request), indent=self.random.choice([None, 1, "\t"]))
        return text.replace("/", "\\/").replace("=", self.random.choice(["=", "\\u003d"]))

    def respelled(self, value, name=None):
        choice = self.random.choice
        if isinstance(value, dict):
            members = {choice([key, re.sub("_(.)", lambda found: found[1].upper(), key)]):
                       self.respelled(member, key) for key, member in value.items()}
            return members | choice([{}, {"retry": None}, {"comment": {"by": [1.5, "me"]}}])
        if isinstance(value, list):
            return [self.respelled(element) for element in value]
        if name in ("key", "range_end", "value"):
            data = base64.b64decode(value)
            lines = base64.encodebytes(data).decode()
            spare_bit = re.sub("([AQgw])==", lambda found: chr(ord(found[1]) + 1) + "==", value)
            return choice([value, lines, lines.replace("\n", "\r\n"), spare_bit, list(data)])
        return choice([value, str(value)]) if type(value) is int else value


class Grpc(Transport):
    def __init__(self, node):
        self.channel = grpc.insecure_channel(node.address, [
            ("grpc.enable_http_proxy", 0), ("grpc.max_receive_message_length", -1)])

    def close(self):
        self.channel.close()

    def stream(self, path, requests):
        service, method, message = METHODS[path]
        request_type = getattr(rpc_pb2, message + "Request")
        stub = (f"/etcdserverpb.{service}/{method}", request_type.SerializeToString,
                getattr(rpc_pb2, message + "Response").FromString)
        messages = [json_format.ParseDict(request, request_type()) for request in requests]
        try:
            if method not in ("Watch", "LeaseKeepAlive"):
                yield as_dictionary(self.channel.unary_unary(*stub)(messages[0], SECONDS_MAX))
                return
            responses = self.channel.stream_stream(*stub)(iter(messages), 10 * SECONDS_MAX)
            try:
                yield from map(as_dictionary, responses)
            finally:
                responses.cancel()
        except grpc.RpcError as error:
            yield {"code": error.code().value[0], "message": error.details()}


def as_dictionary(message):
    return json_format.MessageToDict(message, preserving_proto_field_name=True)
