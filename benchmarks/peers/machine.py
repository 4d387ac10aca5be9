"""This machine: what it is, whether it is quiet, and what a process costs."""
import os
import platform
import re
import socket
import subprocess
import sys
import time
from contextlib import suppress

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../tools/demos"))

from variables import drop_deployment_variables  # noqa: E402

drop_deployment_variables()  # All comparisons and process tests import this module.


class Failed(Exception):
    """What was measured gives no figure."""


TICK = os.sysconf("SC_CLK_TCK")
RESERVED = []  # descriptors of the sockets that hold ports
RESERVED_MAX = 200


def free_ports(count):
    """Reserves ports. Each stays bound by a socket that never listens, so the system gives it to
    nobody else while its server is down. A server binds it with SO_REUSEADDR."""
    ports = []
    for _ in range(count):
        holder = socket.socket()
        holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        holder.bind(("127.0.0.1", 0))
        ports.append(holder.getsockname()[1])
        RESERVED.append(holder.detach())
    while len(RESERVED) > RESERVED_MAX:
        os.close(RESERVED.pop(0))
    return ports


def first_line(command):
    try:
        return subprocess.run(command, capture_output=True, text=True).stdout.splitlines()[0]
    except (OSError, IndexError):
        return "unknown"


def version(*command):
    """The first number with a dot in what the program says."""
    found = re.search(r"\d+(\.\d+)+", first_line(command))
    return found.group() if found else "unknown"


def environment(data_dir):
    model = "unknown"
    with open("/proc/cpuinfo") as cpuinfo:
        for line in cpuinfo:
            if line.startswith("model name"):
                model = line.split(":", 1)[1].strip()
                break
    with open("/proc/meminfo") as meminfo:
        memory = int(meminfo.readline().split()[1]) // 1024
    return {
        "cpu": model,
        "cores": os.cpu_count(),
        "memory_mib": memory,
        "kernel": platform.release(),
        "filesystem": first_line(["findmnt", "--noheadings", "-o", "FSTYPE", "--target", data_dir]),
        "etcd": version("etcd", "--version"),
        "redis": version("redis-server", "--version"),
        "leveldb": version("dpkg-query", "-W", "libleveldb-dev"),
        "rocksdb": version("dpkg-query", "-W", "librocksdb-dev"),
        "lmdb": version("dpkg-query", "-W", "liblmdb-dev"),
        "wrk": version("wrk", "--version"),
        "cairn": first_line(["git", "describe", "--always", "--dirty"]),
        "date": time.strftime("%Y-%m-%d"),
    }


def _busy_and_all():
    with open("/proc/stat") as stat:
        fields = [int(field) for field in stat.readline().split()[1:9]]
    return sum(fields) - fields[3] - fields[4], sum(fields)


QUIET = 0.15  # of all processors' time
OTHERS_MAX = 0.05  # of it, which other programs may take during a published section
STOLEN_MAX = 0.15  # of it; a host also withholds time when the load itself exceeds a quota
PF_KTHREAD = 0x200000


def wait_quiet(patience):
    """Waits for so many seconds at most until the machine is quiet; how busy it was seen last."""
    deadline = time.monotonic() + patience
    while True:
        busy, whole = _busy_and_all()
        time.sleep(0.5)
        busy_later, whole_later = _busy_and_all()
        seen = (busy_later - busy) / max(1, whole_later - whole)
        if seen < QUIET or time.monotonic() > deadline:
            return seen


def others_cpu_seconds(proc: str = "/proc") -> float:
    """Sums up all other processes, with their children that have ended. Call it while this one has
    no children. The kernel's threads are left out, since they work for the servers' files."""
    total = 0
    for pid in set(filter(str.isdigit, os.listdir(proc))) - {str(os.getpid())}:
        with suppress(OSError), open(f"{proc}/{pid}/stat", "rb") as stat:
            fields = stat.read().rsplit(b")", 1)[1].split()
            if not int(fields[6]) & PF_KTHREAD:
                total += sum(map(int, fields[11:15]))
    return total / TICK


def stolen_cpu_seconds() -> float:
    """Returns the time that a virtual machine's host has withheld from its processors."""
    with open("/proc/stat") as stat:
        return int(stat.readline().split()[8]) / TICK


def cpu_seconds(pids):
    total = 0
    for pid in pids:
        with open(f"/proc/{pid}/stat") as stat:
            fields = stat.read().rsplit(")", 1)[1].split()
        total += int(fields[11]) + int(fields[12])
    return total / TICK


def memory_mib(pid):
    """{"RssAnon": MiB, "VmRSS": MiB, …}"""
    seen = {}
    with open(f"/proc/{pid}/status") as status:
        for line in status:
            if line.startswith(("Rss", "VmRSS", "VmHWM")):
                name, value = line.split(":")
                seen[name] = int(value.split()[0]) / 1024
    return seen
