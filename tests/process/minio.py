"""An S3 server on loopback, with a bucket that rclone calls `s3:cairn`.

The stage off-site of tools/test installs minio and rclone into build/s3.
"""
import os
import pathlib
import shutil
import subprocess
import tempfile

from cluster import PATIENCE, free_ports, wait_until

PROGRAMS = pathlib.Path(__file__).resolve().parents[2] / "build/s3/bin"
USER, PASSWORD = "tester", "only-for-tests"


class Minio:
    """Use it in a `with` statement. The bucket and the port outlast stop() and start()."""

    def __init__(self) -> None:
        self.dir = pathlib.Path(tempfile.mkdtemp(prefix="cairn-minio-"))
        self.objects = self.dir / "objects"
        self.address = f"127.0.0.1:{free_ports(1)[0]}"
        self.process: subprocess.Popen[bytes] | None = None
        remote = {"TYPE": "s3", "PROVIDER": "Minio", "ENDPOINT": f"http://{self.address}",
                  "REGION": "us-east-1", "ACCESS_KEY_ID": USER, "SECRET_ACCESS_KEY": PASSWORD}
        # Give this to whatever runs rclone, alone or on top of os.environ.
        self.environment = {f"RCLONE_CONFIG_S3_{name}": value for name, value in remote.items()} | {
            "PATH": f"{os.environ['PATH']}:{PROGRAMS}", "HOME": str(self.dir),
            "RCLONE_CONFIG": str(self.dir / "rclone.conf"), "AWS_CA_BUNDLE": "",
            "AWS_EC2_METADATA_DISABLED": "true", "RCLONE_RETRIES": "1",
            "RCLONE_LOW_LEVEL_RETRIES": "1"}
        (self.dir / "rclone.conf").touch()

    def __enter__(self) -> "Minio":
        try:
            self.start()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()
        shutil.rmtree(self.dir)

    def start(self) -> None:
        """Returns once the bucket can be used."""
        assert self.process is None
        settings = {"MINIO_ROOT_USER": USER, "MINIO_ROOT_PASSWORD": PASSWORD, "MINIO_UPDATE": "off",
                    "MINIO_BROWSER": "off", "MINIO_CALLHOME_ENABLE": "off"}
        self.process = subprocess.Popen(
            ["minio", "server", "--quiet", "--address", self.address, self.objects],
            env=self.environment | settings, stdin=subprocess.DEVNULL)
        wait_until(self._has_bucket, 30, "MinIO serves its bucket")

    def stop(self) -> None:
        if self.process is not None:
            self.process.kill()
            self.process.wait()
            self.process = None

    def rclone(self, *arguments: str) -> str:
        """Returns rclone's output. Its failure fails the test."""
        done = self._rclone(*arguments)
        assert done.returncode == 0, done.stderr
        return done.stdout

    def _rclone(self, *arguments: str) -> "subprocess.CompletedProcess[str]":
        return subprocess.run(["rclone", *arguments], env=self.environment, capture_output=True,
                              text=True, timeout=120 * PATIENCE)

    def _has_bucket(self) -> bool:
        assert self.process is not None and self.process.poll() is None, "MinIO has ended"
        return all(self._rclone(verb, "s3:cairn").returncode == 0 for verb in ("mkdir", "lsd"))
