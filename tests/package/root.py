"""A root of their own for packages: this machine's files under a layer that takes all writes and
goes when the test ends. Its network is its own as well, so that nodes can have the ports that users
see."""
import glob
import os
import shutil
import subprocess
import sys
import tempfile
import time
from typing import Callable, Sequence

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../tools/demos"))

from variables import drop_deployment_variables  # noqa: E402

drop_deployment_variables()

TIME_SCALE = float(os.environ.get("CAIRN_PATIENCE", "1"))


def enter_own_namespaces() -> None:
    """Starts this program again where its mounts and its network are seen by nobody else."""
    if os.environ.get("CAIRN_NAMESPACES") == "own":
        subprocess.run(["ip", "link", "set", "lo", "up"], check=False, capture_output=True)
        return
    command = [sys.executable, "-B", *sys.argv]
    if shutil.which("unshare") and os.geteuid() == 0:
        command = ["unshare", "--mount", "--net", *command]
    os.environ["CAIRN_NAMESPACES"] = "own"
    os.execvp(command[0], command)


def wait_until(condition: Callable[[], bool], seconds: float, what: Callable[[], str]) -> None:
    deadline = time.monotonic() + seconds * TIME_SCALE
    while not condition():
        if time.monotonic() > deadline:
            raise AssertionError(f"not within {seconds * TIME_SCALE:.0f} s: {what()}")
        time.sleep(0.05)  # between two looks


class Root:
    """`why` says what hinders, and is empty where nothing does."""

    def __init__(self) -> None:
        self.layer = tempfile.mkdtemp(prefix="cairn-root-")
        self.path = os.path.join(self.layer, "root")
        self.why = ""
        upper, work = os.path.join(self.layer, "upper"), os.path.join(self.layer, "work")
        if os.geteuid() != 0:
            self.why = "only root may mount"
        elif self._mount("-t", "tmpfs", "tmpfs", self.layer):
            for folder in (self.path, upper, work):
                os.mkdir(folder)
            os.chmod(upper, 0o755)
            if self._mount("-t", "overlay", "overlay", "-o",
                           f"lowerdir=/,upperdir={upper},workdir={work}", self.path):
                self._mount("-t", "proc", "proc", self.path + "/proc")
                self._mount("--rbind", "/dev", self.path + "/dev")

    def _mount(self, *arguments: str) -> bool:
        done = subprocess.run(["mount", *arguments], capture_output=True, text=True)
        self.why = self.why or done.stderr.strip()
        return done.returncode == 0

    def bring_packages(self, folder: str) -> list[str]:
        """Copies them to /tmp of this root; their paths there."""
        packages = glob.glob(os.path.join(folder, "*.deb"))
        return ["/tmp/" + os.path.basename(shutil.copy(package, self.path + "/tmp"))
                for package in packages]

    def run(self, *command: str) -> str:
        done = subprocess.run(["chroot", self.path, *command], capture_output=True, text=True,
                              cwd="/", env=dict(os.environ, LC_ALL="C"))
        if done.returncode != 0:
            raise AssertionError(f"{command}: {done.returncode}\n{done.stdout}\n{done.stderr}")
        return done.stdout

    def read(self, path: str) -> str:
        with open(self.path + path, encoding="utf-8") as file:
            return file.read()

    def write(self, path: str, text: str) -> None:
        with open(self.path + path, "w", encoding="utf-8") as file:
            file.write(text)

    def ids(self, user: str) -> tuple[int, int]:
        """The numbers of a user and its group, by name or as they are."""
        if user.isdigit():
            return int(user), int(user)
        entry = next(line.split(":") for line in self.read("/etc/passwd").splitlines()
                     if line.startswith(user + ":"))
        return int(entry[2]), int(entry[3])

    def start(self, command: list[str], user: str, environment: dict[str, str], place: str = "/",
              volume: str = "", enter: Sequence[str] = (),
              capture: bool = False) -> "subprocess.Popen[bytes]":
        """A process with nothing but this. `volume`, a folder of this root, is its
        /var/lib/cairn. `enter` is a command that takes it into another network."""
        uid, gid = self.ids(user)
        mount = ["unshare", "--mount", "sh", "-c",
                 'mount --bind "$1" "$2" && shift 2 && exec "$@"', "mount",
                 self.path + volume, self.path + "/var/lib/cairn"] if volume else []
        become = ["chroot", f"--userspec={uid}:{gid}", "--groups=", self.path,
                  "env", "--ignore-environment", f"--chdir={place}",
                  *[f"{key}={value}" for key, value in environment.items()]]
        return subprocess.Popen([*enter, *mount, *become, *command], stdin=subprocess.DEVNULL,
                                stdout=subprocess.PIPE if capture else None,
                                stderr=subprocess.STDOUT if capture else None)

    def close(self) -> None:
        subprocess.run(["umount", "-R", "-l", self.layer], check=False, capture_output=True)
        os.rmdir(self.layer)
