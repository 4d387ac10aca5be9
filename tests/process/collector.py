"""A stand-in for an OpenTelemetry collector, on loopback."""
import http.server
import json
import threading

from cluster import wait_until


def attributes_of(owner):
    return {one["key"]: next(iter(one["value"].values())) for one in owner["attributes"]}


class Span:
    def __init__(self, fields, resource):
        self.trace, self.id = fields["traceId"], fields["spanId"]
        self.parent, self.name = fields.get("parentSpanId"), fields["name"]
        self.start, self.end = int(fields["startTimeUnixNano"]), int(fields["endTimeUnixNano"])
        self.failed = fields.get("status") == {"code": 2}
        self.attributes = attributes_of(fields)
        self.node = int(attributes_of(resource).get("service.instance.id", 0))
        self.children = []

    def named(self, name):
        """Returns all spans of this name below it."""
        return [span for child in self.children for span in [child, *child.named(name)]
                if span.name == name]


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        self.server.asked.set()
        self.server.awake.wait()
        status, answer = self.server.answer
        refusal = self.server.refusals.pop(0) if self.server.refusals else {}
        status = refusal.get("status", status)
        if (self.path, self.headers["Content-Type"]) != (self.server.path, "application/json"):
            status = 404
        if status == 200:
            self.server.bodies.append(body)
        self.send_response(status)
        if "retry_after" in refusal:
            self.send_header("Retry-After", refusal["retry_after"])
        self.send_header("Content-Length", str(len(answer)))
        self.end_headers()
        self.wfile.write(answer)

    def log_message(self, *_):
        pass


class Collector(http.server.ThreadingHTTPServer):
    def __init__(self, path="/v1/traces", tls=None):
        super().__init__(("127.0.0.1", 0), Handler)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_side=True)
        self.url = f"{'https' if tls else 'http'}://127.0.0.1:{self.server_port}"
        self.path, self.answer, self.bodies = path, (200, b"{}"), []
        self.refusals = []  # of the next requests
        self.asked, self.awake = threading.Event(), threading.Event()
        self.awake.set()
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def __exit__(self, *_):
        self.awake.set()
        self.shutdown()
        self.server_close()

    def handle_error(self, *_):
        """Nodes are killed while they are connected."""

    def spans(self):
        return [Span(span, group["resource"]) for body in list(self.bodies)
                for group in json.loads(body)["resourceSpans"]
                for scope in group["scopeSpans"] for span in scope["spans"]]

    def tree(self, trace):
        """Waits for a trace of one request, checks that its spans nest, and returns the root."""
        spans = wait_until(lambda: [s for s in self.spans() if s.trace == trace], 10, "the trace")
        by_id = {span.id: span for span in spans}
        assert len(by_id) == len(spans), "two spans have one id"
        [root] = [span for span in spans if span.parent not in by_id]
        for span in spans:
            if span is not root:
                parent = by_id[span.parent]
                assert parent.start <= span.start <= span.end <= parent.end, span.name
                parent.children.append(span)
        return root
