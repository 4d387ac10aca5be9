"""Programs for Windows, run under Wine beside those for Linux. tools/test prepares Wine."""
import os
import pathlib
import signal
import subprocess

from cluster import PATIENCE, Cluster, Node

ROOT = pathlib.Path(__file__).resolve().parents[2]
WINDOWS_BIN = ROOT / "build/windows/bin"


def wine(program, *arguments):
    return ["wine", str(WINDOWS_BIN / program), *map(str, arguments)]


def run(command, **options):
    return subprocess.run(command, capture_output=True, text=True, timeout=300 * PATIENCE,
                          stdin=subprocess.DEVNULL, check=False, **options)


def windows_path(path):
    """Wine shows the root of the file system as the drive Z."""
    return "Z:" + os.path.abspath(path).replace("/", "\\")


class EitherNode(Node):
    on_windows = True

    def command(self):
        linux = super().command()
        if not self.on_windows:
            return linux
        return wine("kvd.exe", *(windows_path(word) if word == self.data_dir else word
                                 for word in linux[1:]))

    def kill(self, sig=signal.SIGKILL):
        """The server of Wine 8 may keep the sockets of a program that is killed in WSAPoll(), and
        with them its ports. So that server, which serves only this prefix, is replaced too."""
        super().kill(sig)
        if self.on_windows:
            subprocess.run("wineserver --kill; wineserver --wait; wineserver --persistent && "
                           "wine cmd /c exit", shell=True, stdout=subprocess.DEVNULL,
                           stderr=subprocess.DEVNULL, timeout=60 * PATIENCE, check=True)

    def stop(self, seconds=5):
        """Wine turns SIGINT into Ctrl-C."""
        self.process.send_signal(signal.SIGINT)
        status = self.process.wait(timeout=4 * seconds * PATIENCE)
        self.process = None
        return status


class MixedCluster(Cluster):
    """Its nodes run on Windows, except for the first `on_linux`."""
    node_class = EitherNode

    def __init__(self, size=1, on_linux=0):
        super().__init__(size=size)
        for node in self.nodes[:on_linux]:
            node.on_windows = False

    def __exit__(self, kind, error, trace):
        for node in self.nodes:
            if node.process is not None:
                node.kill()
        super().__exit__(kind, error, trace)
