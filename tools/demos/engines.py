"""NATS, ClickHouse and the examples of tools/pipelines as processes on 127.0.0.1."""

import contextlib
import http.client
import json
import os
import pathlib
import signal
import socket
import subprocess
from collections.abc import Iterator

from nodes import TIMEOUT_SECONDS, DemoFailed, reserve_port, wait_until

ROOT = pathlib.Path(__file__).resolve().parents[2]
EXAMPLES = ROOT / "tools/pipelines"
SERVERS = ROOT / "build/servers"
PYTHON = ROOT / "build/analytics/bin/python"
# Arrow comes with clients for cloud storage and telemetry, which have nothing to look for here.
ENVIRONMENT = os.environ | {"PYTHONPATH": str(ROOT / "tools/clients/python/src"),
                            "AWS_EC2_METADATA_DISABLED": "true", "OTEL_SDK_DISABLED": "true"}

CLICKHOUSE_CONFIG = """<yandex>
  <listen_host>127.0.0.1</listen_host>
  <http_port>{port}</http_port>
  <path>{folder}/</path>
  <tmp_path>{folder}/tmp/</tmp_path>
  <logger><console>1</console><level>warning</level></logger>
  <send_crash_reports><enabled>false</enabled></send_crash_reports>
  <timezone>UTC</timezone>
  <mark_cache_size>67108864</mark_cache_size>
  <profiles><default/></profiles>
  <quotas><default/></quotas>
  <users><default>
    <password/><profile>default</profile><quota>default</quota>
    <networks><ip>127.0.0.1</ip></networks>
  </default></users>
</yandex>
"""


class Program:
    """A process that can be killed and started again. A server has a port."""

    def __init__(self, log: pathlib.Path, command: list[object], port: int = 0) -> None:
        self.log, self.command, self.port = log, [str(word) for word in command], port
        self.address = f"127.0.0.1:{port}"
        self.process: subprocess.Popen[bytes] | None = None

    def start(self) -> None:
        with open(self.log, "ab") as log:
            self.process = subprocess.Popen(self.command, stdout=log, stderr=log, env=ENVIRONMENT,
                                            cwd=self.log.parent, start_new_session=True)
        if self.port:
            wait_until(self._listens, f"{self.command[0]} does not listen")

    def end(self, how: signal.Signals = signal.SIGKILL) -> None:
        if self.process is not None:
            self.process.send_signal(how)
            self.process.wait()
            self.process = None

    def expect_alive(self) -> None:
        if self.process is None or self.process.poll() is not None:
            told = self.log.read_text(errors="replace")[-1500:]
            raise DemoFailed(f"{self.log.stem} has ended: {told}")

    def _listens(self) -> bool:
        self.expect_alive()
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", self.port)) == 0


@contextlib.contextmanager
def running(program: Program) -> Iterator[Program]:
    try:
        program.start()
        yield program
    finally:
        program.end()


def nats_server(folder: pathlib.Path) -> Program:
    port = reserve_port()
    config = folder / "nats.conf"
    config.write_text(f'listen: "127.0.0.1:{port}"\nmax_payload: 8MB\n'
                      f"jetstream {{ store_dir: {json.dumps(str(folder / 'nats'))} }}\n")
    return Program(folder / "nats.log", [SERVERS / "nats-server", "--config", config], port)


def clickhouse_server(folder: pathlib.Path) -> Program:
    port = reserve_port()
    config = folder / "clickhouse.xml"
    config.write_text(CLICKHOUSE_CONFIG.format(port=port, folder=folder / "clickhouse"))
    return Program(folder / "clickhouse.log",
                   [SERVERS / "clickhouse-server", f"--config-file={config}"], port)


def example(folder: pathlib.Path, name: str, *arguments: object) -> Program:
    return Program(folder / f"{name}.log", [PYTHON, "-B", EXAMPLES / f"{name}.py", *arguments])


def ask_sql_server(endpoints: str, *arguments: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run([str(PYTHON), "-B", str(EXAMPLES / "sql_client.py"), endpoints,
                           *arguments], env=ENVIRONMENT, capture_output=True, text=True,
                          timeout=TIMEOUT_SECONDS, check=False)


def ask_clickhouse(server: Program, sql: str, settings: str = "") -> list[list[str]] | None:
    """Returns the rows, or None if the query fails, as it does before its table exists."""
    connection = http.client.HTTPConnection(server.address, timeout=TIMEOUT_SECONDS)
    with contextlib.closing(connection):
        connection.request("POST", "/" + settings, sql.encode())
        answer = connection.getresponse()
        rows = [line.split("\t") for line in answer.read().decode().splitlines()]
        return rows if answer.status == 200 else None
