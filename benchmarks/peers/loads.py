"""What puts a server under load, and what it saw. wrk drives both HTTP doors (so neither side has
its own tool's help), kvbench the native door and stores, redis-benchmark Redis."""
import csv
import json
import os
import subprocess

from machine import Failed
from servers import BIN

KVBENCH = os.path.join(BIN, "kvbench")
HERE = os.path.dirname(os.path.abspath(__file__))


def _door(door, work, seed, keys, value_size, suffix=""):
    return {**os.environ, "DOOR": door, "WORK": work, "KEYS": str(keys), "SEED": str(seed),
            "VALUE_SIZE": str(value_size), "SUFFIX": suffix}


def _wrk(arguments, environment):
    run = subprocess.run(["wrk", "-t1"] + arguments, capture_output=True, text=True,
                         env=environment)
    for line in run.stdout.splitlines():
        if line.startswith("RESULT "):
            return json.loads(line[len("RESULT "):])
    raise Failed(f"wrk gave no result: {run.stdout[-300:]} {run.stderr[-300:]}")


def http(door, port, work, connections, seconds, seed, keys=100_000, value_size=256, suffix=""):
    """{"ops_per_second", "p50_us", "p99_us", "p999_us", "requests", "errors"}; no errors."""
    result = _wrk([f"-c{connections}", f"-d{seconds}s", "--latency", "-s",
                   os.path.join(HERE, "load.lua"), f"http://127.0.0.1:{port}"],
                  _door(door, work, seed, keys, value_size, suffix))
    if result["errors"]:
        raise Failed(f"{result['errors']} {work}s of {door} failed: no figure is given")
    return result


def constant(port, connections, seconds):
    """The same server's rate when the answer is a constant: what its HTTP edge alone can do."""
    return _wrk([f"-c{connections}", f"-d{seconds}s", "-s", os.path.join(HERE, "constant.lua"),
                 f"http://127.0.0.1:{port}"], os.environ)


def start_kvbench(endpoint, *arguments):
    """wrk writes the same keys, and a look at them would count towards the servers' work."""
    return subprocess.Popen([KVBENCH, "--endpoints", endpoint, "--output", "json", "--overwrite",
                             *map(str, arguments)], stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                            text=True)


def kvbench(endpoint, *arguments):
    with start_kvbench(endpoint, *arguments) as run:
        try:
            return result_of(run)
        finally:
            run.kill()


def result_of(run):
    """Waits for a kvbench to end."""
    stdout, stderr = run.communicate()
    try:
        result = json.loads(stdout)
    except ValueError:
        raise Failed(f"kvbench gave no result: {stderr[-300:]}") from None
    if run.returncode:
        raise Failed(f"kvbench ended with {run.returncode}: {stderr[-300:]}")
    return {"ops_per_second": result["ops_per_second"], "ops": result["ops"],
            "connections": result["applied"]["connections"],
            **{f"{name}_us": value for name, value in result["latency_us"].items()}}


def on_connections(count: int, result: dict[str, float]) -> dict[str, float]:
    """Passes on a result of kvbench only if it had as many connections as its row says."""
    if result["connections"] != count:
        raise Failed(f"kvbench had {result['connections']} connections in place of {count}")
    return result


def etcd_client(url: str, puts: bool, keys: int, seconds: int, seed: int) -> float:
    """Returns the rate of 64 clients that use etcd's own Go library."""
    run = subprocess.run(["etcd_client_load", f"-endpoint={url}", f"-puts={puts}", f"-keys={keys}",
                          f"-duration={seconds}s", f"-seed={seed}"],
                         capture_output=True, text=True, check=False)
    if run.returncode:
        raise Failed(f"etcd_client_load ended with {run.returncode}: {run.stderr[-300:]}")
    return float(run.stdout)


def redis_puts(port: int, connections: int, pipeline: int, seconds: float) -> float:
    """Returns their rate. redis-benchmark takes only a number of requests, so it runs once to warm
    up, and then until the time is over."""
    def rate_of(requests: int) -> float:
        run = subprocess.run(
            ["redis-benchmark", "-p", str(port), "-t", "set", "-d", "256", "-r", "100000",
             "-c", str(connections), "-P", str(pipeline), "-n", str(requests), "--csv"],
            capture_output=True, text=True, check=True)
        return float(list(csv.DictReader(run.stdout.splitlines()))[-1]["rps"])

    rate, done, took = rate_of(30_000), 0, 0.0
    while took < seconds:
        requests = int(rate * (seconds - took + 0.5))
        rate = rate_of(requests)
        done, took = done + requests, took + requests / rate
    return done / took
