#!/usr/bin/env python3
"""Runs kvstress on real file systems, and cuts their power wherever it would kill a process.

usage: power_cuts.py KVSTRESS [SECONDS]

The nodes' file system lies on a loop device, whose image lies on a second file system. The page
cache of that second one stands for a disk's volatile write cache. A cut shuts down one of the two
without flushing its journal, after some of the dirty pages have reached the disk by chance.

Each file system gets SECONDS (120). A last run makes no syncs, and must lose data. It needs root.
"""
import contextlib
import ctypes
import fcntl
import itertools
import os
import pathlib
import random
import shlex
import shutil
import struct
import subprocess
import sys
import tempfile

SHUTDOWN = 0x8004587D  # the ioctl of ext4 and XFS
WITHOUT_JOURNAL_FLUSH = struct.pack("I", 2)
WRITE_AND_WAIT = 7  # the flags of sync_file_range
KINDS = ("ext4", "xfs", "btrfs")


def run(*command):
    subprocess.run(command, check=True, stdout=subprocess.DEVNULL)


class Disk:
    """Two file systems in a folder: `data` lies in an image in `cache`."""

    def __init__(self, folder, kind):
        self.folder, self.kind = pathlib.Path(folder), kind
        self.cache, self.data = self.folder / "cache", self.folder / "data"
        self.images = {self.cache: self.folder / "image", self.data: self.cache / "image"}

    def make(self):
        for place, kind, gibibytes in ((self.cache, "ext4", 9), (self.data, self.kind, 8)):
            with open(self.images[place], "wb") as image:
                image.truncate(gibibytes << 30)
            run(f"mkfs.{kind}", "-q", self.images[place])
            place.mkdir()
            self.mount(place)
        os.sync()

    def mount(self, place):
        lazy = ",noinit_itable" if place == self.cache or self.kind == "ext4" else ""
        run("mount", "-o", "loop" + lazy, self.images[place], place)

    def unmount(self):
        # The table of mounts is asked, because an XFS that was shut down fails every stat.
        mounts = pathlib.Path("/proc/self/mounts").read_text().split()
        for place in (self.data, self.cache):
            if str(place) in mounts:
                # The loop device above lets go of its image a little later.
                retry = 'until umount "$0" 2>&1; do sleep .05; done'
                run("timeout", "60", "sh", "-c", retry, place)

    def write_back_by_chance(self):
        sync_file_range = ctypes.CDLL(None).sync_file_range
        sync_file_range.argtypes = [ctypes.c_int, ctypes.c_int64, ctypes.c_int64, ctypes.c_uint]
        files = [path for path in self.data.rglob("*") if path.is_file()]
        for path in sorted(files, key=lambda path: path.stat().st_mtime)[-6:]:
            with open(path, "rb") as file:
                offset = random.randrange(path.stat().st_size + 1)
                sync_file_range(file.fileno(), offset, 1 << random.randint(12, 20), WRITE_AND_WAIT)
        with open(self.data / "another program's", "wb") as file:
            os.fsync(file.fileno())  # It commits the journal, and flushes the disk's cache.

    def off(self):
        if random.random() < 0.4:
            with contextlib.suppress(FileNotFoundError):  # A call of the stopped process may end.
                self.write_back_by_chance()
        # btrfs has no shutdown, so there the cut is always that of the disk.
        places = [self.cache] if self.kind == "btrfs" else random.choice(
            [[self.data], [self.cache, self.data]])
        for root in [os.open(place, os.O_RDONLY) for place in places]:
            fcntl.ioctl(root, SHUTDOWN, WITHOUT_JOURNAL_FLUSH)
            os.close(root)

    def on(self):
        self.unmount()
        self.mount(self.cache)
        self.mount(self.data)


def stress(kvstress, kind, *flags):
    """Returns the exit status and the output of kvstress, and the folder with its files."""
    folder = tempfile.mkdtemp(prefix="power-cuts-")
    disk = Disk(folder, kind)
    switch = shlex.join([sys.executable, os.path.abspath(__file__), "--switch", folder, kind])
    try:
        disk.make()
        ended = subprocess.run([kvstress, "--data", disk.data, "--power-switch", switch,
                                "--run-seconds", "20", *flags], env=os.environ | {"TMPDIR": folder},
                               stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    finally:
        disk.unmount()
    return ended.returncode, ended.stdout, folder


def main(kvstress, seconds="120"):
    at_syncs_of_flushes = ["--seed", "6", "--seconds", "1"]
    for kind, flags in itertools.product(KINDS, (at_syncs_of_flushes, ["--seconds", seconds])):
        status, output, folder = stress(kvstress, kind, *flags)
        print(f"{kind}:\n{output}", flush=True)
        if status != 0:
            sys.exit(f"the image of the failed run is {folder}/image")
        shutil.rmtree(folder)
    status, output, folder = stress(kvstress, "ext4", "--seconds", "120", "--syncs", "off")
    shutil.rmtree(folder)
    losses = [line for line in output.splitlines() if line.startswith("WRONG")]
    if status != 1 or not losses:
        sys.exit(f"without syncs the cuts must lose data, but kvstress says:\n{output}")
    print("without syncs the cuts lose data, as they must:", losses[0].removeprefix("WRONG: "))


if __name__ == "__main__":
    if sys.argv[1:2] == ["--switch"]:
        getattr(Disk(*sys.argv[2:4]), sys.argv[4])()
    elif sys.argv[1:2] == ["--in-namespace"]:
        main(*sys.argv[2:])
    elif len(sys.argv) in (2, 3):
        # In a namespace of their own, the mounts end with this process and no other can hold them.
        os.execvp("unshare", ["unshare", "--mount", sys.executable, __file__, "--in-namespace",
                              *sys.argv[1:]])
    else:
        sys.exit(__doc__)
