"""The image alone, by Compose and as pods, with the commands of docs/deploying.md. The script `run`
builds the image, and starts this program in namespaces of its own."""
import base64
import json
import os
import pathlib
import random
import re
import shlex
import subprocess
import sys
import tempfile
import unittest

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "package"))

from manifests import DEPLOY, documented, environment_of, patched, read_yaml  # noqa: E402
from root import TIME_SCALE  # noqa: E402

NETWORK = "cairn_default"
STAND_INS = """
docker() {
  case $1 in
    build) ;;
    compose) podman-compose -p cairn "${@:2}" ;;
    run) podman run --network cairn_default "${@:2}" ;;
    *) podman "$@" ;;
  esac
}
kubectl() {
  [ "$1" = exec ] || return 0  # replace_pods() does what the other commands do
  local words=()
  while [ "$1" != -- ]; do words+=("$1"); shift; done
  podman "${words[@]}" "${@:2}"
}
"""
HEALTHY = f"kvctl status --wait --wait-timeout {120 * TIME_SCALE:.0f}s"
# Each line runs inside a pod. The store has the keys data/0 and up, and a history.
OPERATOR_COMMANDS = """
kvctl put a 1 && kvctl get a && kvctl txn 'add n 1' && kvctl del a
kvctl scan data/ >/dev/null && kvctl ls && kvctl du && kvctl ring a && kvctl cluster && kvctl health
timeout 2 kvctl watch data/ || [ $? = 124 ]
kvctl lease grant 10s && kvctl lock job -- kvctl locks
kvctl export data/ | kvctl import --strip-prefix data/ --prefix copy/
kvctl history && kvctl undo copy/ --to $BEFORE && ! kvctl get copy/0
kvctl backup /tmp/b.cairn && kvctl verify /tmp/b.cairn && kvctl backup - | kvctl verify -
kvctl restore /tmp/b.cairn --data-dir /tmp/r --at $BEFORE && kvctl wal dump /tmp/r
kvctl recover --survivor /tmp/r
kvctl config set slow_request 2s && kvctl log-level && kvctl etcd
kvctl quota set q/ --keys 10 && kvctl quota list
kvctl compact && kvctl diff --deep && kvctl heal
kvctl member list && kvctl replicas 5 --dry-run && kvctl leader move 0 2
kvctl drain 2 && kvctl drain 2 --undo
kvctl partitions 2
cd /tmp && kvctl cert ca
CAIRN_TOKEN=$(kvctl auth init) kvctl auth disable
"""


class Engine(unittest.TestCase):
    def setUp(self) -> None:
        self.dir = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.dir / "docs").symlink_to(DEPLOY.parent)
        self.sh(f"podman network create --subnet 10.89.0.0/24 {NETWORK}")
        self.addCleanup(self.sh, "podman rm -af -t 0; podman volume rm -a; podman network prune -f")

    def sh(self, script: str) -> str:
        done = subprocess.run(["bash", "-eo", "pipefail", "-c", STAND_INS + script], cwd=self.dir,
                              stdin=subprocess.DEVNULL, capture_output=True, text=True,
                              timeout=300 * TIME_SCALE)
        if done.returncode != 0:
            logs = subprocess.getoutput("podman ps -aq | xargs -r podman logs --names --tail 8")
            self.fail(f"{script}\n{done.stdout[-2000:]}{done.stderr[-2000:]}\n{logs}")
        return done.stdout

    def inside(self, container: str, script: str) -> str:
        return self.sh(f"podman exec {container} bash -eo pipefail -c {shlex.quote(script)}")

    def fill(self, container: str) -> None:
        """Stores 12 MB, which is more than an import or an export keeps in memory."""
        draw = random.Random(1)
        self.items = {f"data/{i}": base64.b64encode(draw.randbytes(30_000)).decode()
                      for i in range(300)}
        (self.dir / "items.json").write_text(json.dumps(self.items))
        self.sh(f"podman exec -i {container} kvctl import --format json < items.json")

    def expect_all_items(self, container: str) -> None:
        self.inside(container, HEALTHY)
        lines = map(json.loads, self.inside(container, "kvctl export data/").splitlines())
        found = {line["key"]: line["value"] for line in lines if "key" in line}
        self.assertTrue(found == self.items, f"the {len(found)} items differ from those written")


class Alone(Engine):
    def test_TheNextContainer_HasTheDataOfAKilledOne(self) -> None:
        commands = documented("In a container", "docker build")
        self.sh(commands)
        self.fill("cairn")
        self.sh("podman healthcheck run cairn; podman rm -f -t 0 cairn")
        self.sh(commands)
        self.expect_all_items("cairn")
        self.assertIn("hello", self.sh("kvctl get greeting"))
        self.sh("podman stop cairn")
        self.assertEqual(self.sh("podman inspect -f '{{.State.ExitCode}}' cairn"), "0\n")

    def test_AMountedFile_ChoosesTheDataDirectory(self) -> None:
        self.sh("install -d -o 900 data; echo 'data_dir = \"/data\"' > a.toml; chmod 644 a.toml")
        for command in ("kvctl put a 1", "kvctl get a"):
            self.sh("docker run -d --name cairn -v $PWD/data:/data -v $PWD/a.toml:/a.toml "
                    "cairn --config /a.toml")
            self.inside("cairn", f"{HEALTHY}; {command}")
            self.sh("podman rm -f --volumes cairn")


class Compose(Engine):
    def setUp(self) -> None:
        super().setUp()
        self.sh(documented("Three nodes with Compose", "up -d"))
        self.fill("cairn1")

    def test_AKilledNode_MissesNothing(self) -> None:
        self.sh("podman kill cairn1")
        self.sh("kvctl --endpoints http://127.0.0.1:8002 put data/late 1")
        self.items["data/late"] = "1"
        self.sh("podman start cairn1")
        self.expect_all_items("cairn1")

    def test_TheHost_OperatesThroughTheMappedPorts(self) -> None:
        endpoints = ",".join(f"http://127.0.0.1:800{i}" for i in (1, 2, 3))
        self.sh(f"export CAIRN_ENDPOINTS={endpoints}; kvctl compact; {HEALTHY}; kvctl drain 2")

    def test_ABackupIsRestored_AndOneNodeRecovered(self) -> None:
        self.sh(documented("Restore and recover", "kvctl backup"))
        self.inside("cairn1", "kvctl put data/0 lost")
        self.sh(documented("Restore and recover", "compose.yaml down"))
        self.expect_all_items("cairn3")
        self.sh("podman rm -f -t 0 cairn1 cairn2")
        self.sh(documented("Restore and recover", "docker stop"))
        self.expect_all_items("cairn3")


class Pods(Engine):
    def setUp(self) -> None:
        super().setUp()
        self.stateful_set = read_yaml("kubernetes.yaml")[-1]
        self.addresses = (f"10.89.0.{i}" for i in range(10, 250))

    def replace_pods(self, *ordinals: int, patch: str = "") -> None:
        """Kills these pods, and starts them as a kubelet would, each at a new address."""
        changes = read_yaml(patch)[0] if patch else {}
        spec = patched(self.stateful_set, changes)["spec"]["template"]["spec"]
        container, = spec["containers"]
        rights, user = container["securityContext"], spec["securityContext"]
        volumes = {volume["name"]: volume for volume in spec.get("volumes", [])}
        names = [f"cairn-{i}" for i in ordinals]
        self.sh("podman rm --ignore -f -t 0 " + " ".join(names))
        for name in names:
            run = ["podman", "run", "-d", "--no-healthcheck", f"--name={name}",
                   f"--hostname={name}", f"--network={NETWORK}", f"--ip={next(self.addresses)}",
                   f"--network-alias={name}.cairn.default.svc.cluster.local",
                   f"--user={user['runAsUser']}:{user['runAsGroup']}",
                   f"--read-only={rights['readOnlyRootFilesystem']}", "--read-only-tmpfs=false",
                   "--cap-drop=" + ",".join(rights["capabilities"]["drop"]),
                   "--security-opt=no-new-privileges",
                   "--entrypoint=" + json.dumps(container["command"])]
            run += [f"--env={k}={v}" for k, v in environment_of(container, name).items()]
            for mount in container["volumeMounts"]:
                volume, path = volumes.get(mount["name"], {}), mount["mountPath"]
                if "emptyDir" in volume:
                    run.append(f"--tmpfs={path}:mode=0777")
                elif "secret" in volume:
                    run.append(f"--volume={self.dir}/certs:{path}:ro")
                else:
                    run.append(f"--volume={self.claim(name, user['fsGroup'])}:{path}")
            self.sh(shlex.join([*run, container["image"]]))

    def claim(self, pod: str, group: int) -> pathlib.Path:
        """Returns a folder like a volume of ext4: root owns it, and the pod's group may write."""
        self.sh(f"install -d -g {group} -m 2770 {pod} {pod}/lost+found")
        return self.dir / pod

    def start(self, patch: str = "") -> None:
        self.replace_pods(0, 1, 2, patch=patch)
        self.inside("cairn-0", HEALTHY)
        self.fill("cairn-0")

    def test_Pods_SurviveKills_NewAddresses_AndALostVolume(self) -> None:
        self.sh(documented("With TLS", "cairn-tls").split("kubectl")[0]
                + "chgrp -R 900 certs; chmod 755 certs; chmod 440 certs/*")
        self.start("kubernetes-tls.yaml")
        self.replace_pods(0, 1, 2, patch="kubernetes-tls.yaml")
        self.expect_all_items("cairn-2")
        self.sh("podman kill cairn-1; podman wait cairn-1; rm -r cairn-1")
        self.inside("cairn-0", "kvctl put data/late 1")
        self.items["data/late"] = "1"
        self.replace_pods(1, patch="kubernetes-tls.yaml")
        self.expect_all_items("cairn-1")

    def test_EachCommandOfKvctl_WorksInsideAPod(self) -> None:
        reference = (DEPLOY.parent / "reference/kvctl.md").read_text(encoding="utf-8")
        for command in re.findall(r"^`(kvctl [a-z-]+)", reference, re.M):
            self.assertIn(command, OPERATOR_COMMANDS + HEALTHY)
        self.start()
        self.inside("cairn-0", "kvctl history 1h")
        before = json.loads(self.inside("cairn-0", "kvctl put --output json mark 1"))["revision"]
        for line in OPERATOR_COMMANDS.strip().splitlines():
            with self.subTest(line):
                self.inside("cairn-0", f"BEFORE={before}; {line}")
        self.replace_pods(3)
        self.inside("cairn-0",
                    "kvctl member add 4=cairn-3.cairn.default.svc.cluster.local:9001 --wait")
        self.expect_all_items("cairn-3")

    def test_ABackupIsRestored_AndOnePodRecovered(self) -> None:
        self.start()
        self.sh("kubectl exec cairn-0 -- kvctl backup - > monday.cairn")
        self.inside("cairn-0", "kvctl put data/0 lost")
        self.replace_pods(0, 1, 2, patch="kubernetes-offline.yaml")
        self.sh(documented("Restore and recover", "kubernetes-offline.yaml"))
        self.replace_pods(0, 1, 2)
        self.expect_all_items("cairn-2")
        self.sh("podman rm -f -t 0 cairn-0 cairn-1")
        self.replace_pods(2, patch="kubernetes-offline.yaml")
        self.inside("cairn-2", "kvctl recover --survivor /var/lib/cairn --yes")
        self.replace_pods(2)
        self.expect_all_items("cairn-2")


if __name__ == "__main__":
    if os.environ.get("CAIRN_NAMESPACES") != "own":
        sys.exit("These tests remove all containers, so start them only by tests/containers/run.")
    unittest.main(verbosity=2)
