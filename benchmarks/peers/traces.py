"""What tracing costs at 1 % sampling, beside a cluster of the same build that does not trace."""
import http.server
import threading

from bench import Bench
from machine import Failed
from security import Guarded, compare


class Discard(http.server.BaseHTTPRequestHandler):
    """A collector that parses nothing, so that it takes no processor from the nodes."""
    protocol_version = "HTTP/1.1"
    batches = 0

    def do_POST(self) -> None:
        self.rfile.read(int(self.headers["Content-Length"]))
        Discard.batches += 1
        self.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}")


def tracing(bench: Bench) -> None:
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Discard) as collector:
        threading.Thread(target=collector.serve_forever, daemon=True).start()
        traced = Guarded(bench, "traced")
        traced.flags += [f"--otlp-endpoint=http://127.0.0.1:{collector.server_port}",
                         "--trace-sample=1%"]
        try:
            compare(bench, traced, "1 % traced", "tracing off", 0.97)
        finally:
            collector.shutdown()
    if not Discard.batches:
        raise Failed("the collector got no spans, so tracing was not measured")
