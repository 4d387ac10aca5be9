"""docs/deploy without an engine: what the Dockerfile's last stage does is done in a root of its
own, then nodes are started there with exactly the commands, users, environments and probes that the
Dockerfile and the Kubernetes manifest name. SKIPPED where there can be no such root."""
import http.client
import json
import os
import re
import shlex
import shutil
import signal
import subprocess
import sys
import unittest
from typing import Any, Sequence

from manifests import DEPLOY, documented, environment_of, patched, read_yaml
from root import TIME_SCALE, Root, enter_own_namespaces, wait_until

PACKAGES = ""


class Image:
    """The last stage of a Dockerfile: one instruction a line."""

    def __init__(self, path: str) -> None:
        with open(path, encoding="utf-8") as file:
            last = re.split(r"^FROM .*$", file.read(), flags=re.M)[-1]
        lines = [line.split(" ", 1) for line in last.splitlines() if line and line[0] != "#"]
        self.commands = [rest for word, rest in lines if word == "RUN"]
        self.environment = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin"}
        for word, rest in lines:
            if word == "ENV":
                self.environment |= dict(pair.split("=", 1) for pair in shlex.split(rest))
        known = dict(lines)
        self.user, self.place = known["USER"], known["WORKDIR"]
        self.entry: list[str] = json.loads(known["ENTRYPOINT"])
        self.health: list[str] = json.loads(known["HEALTHCHECK"].split(" CMD ", 1)[1])


def ask(address: str, port: int, path: str, host: str = "") -> tuple[int, str]:
    """As a kubelet's probe asks; status 0 if nobody answers."""
    connection = http.client.HTTPConnection(address, port, timeout=3 * TIME_SCALE)
    try:
        connection.request("GET", path, headers={"Host": host} if host else {})
        answer = connection.getresponse()
        return answer.status, answer.read().decode()
    except (OSError, http.client.HTTPException) as error:
        return 0, str(error)
    finally:
        connection.close()


class Pod:
    """One of a StatefulSet, in a network of its own that a bridge joins to the others."""

    def __init__(self, root: Root, stateful_set: dict[str, Any], ordinal: int) -> None:
        spec = stateful_set["spec"]["template"]["spec"]
        self.container = spec["containers"][0]
        self.user = str(spec["securityContext"]["runAsUser"])
        self.name = f"{stateful_set['metadata']['name']}-{ordinal}"
        self.address = f"192.0.2.{ordinal + 1}"
        self.root = root
        self.environment = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin"}
        self.environment |= environment_of(self.container, self.name)
        self.host = f"{self.name}.{stateful_set['spec']['serviceName']}.default.svc.cluster.local"
        self.volume = "/volumes/" + self.name
        # Like a pod's sandbox, this process does nothing but hold the network.
        self.sandbox = subprocess.Popen(["unshare", "--net", "sh", "-c", "echo; read _"],
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        assert self.sandbox.stdout is not None and self.sandbox.stdout.readline()
        self.enter = ["nsenter", f"--net=/proc/{self.sandbox.pid}/ns/net"]
        self.link = f"pod{self.sandbox.pid}"

    def plug_in(self) -> None:
        shell(f"ip link add {self.link} type veth peer name eth0 netns {self.sandbox.pid}; "
              f"ip link set {self.link} master pods up")
        shell(f"ip address add {self.address}/24 dev eth0; ip link set eth0 up; ip link set lo up",
              self.enter)

    def start(self) -> "subprocess.Popen[bytes]":
        """On a new volume, which its group owns (fsGroup)."""
        shutil.rmtree(self.root.path + self.volume, ignore_errors=True)
        os.makedirs(self.root.path + self.volume)
        os.chown(self.root.path + self.volume, 0, int(self.user))
        os.chmod(self.root.path + self.volume, 0o2775)
        return self.root.start(self.container["command"], self.user, self.environment,
                               volume=self.volume, enter=self.enter)

    def execute(self, *command: str) -> tuple[int, str]:
        """As kubectl exec does it."""
        process = self.root.start(list(command), self.user, self.environment, enter=self.enter,
                                  capture=True)
        said = process.communicate()[0].decode()
        return process.returncode, said

    def passes(self, kind: str) -> bool:
        probe = self.container[kind]
        if "exec" in probe:
            return self.execute(*probe["exec"]["command"])[0] == 0
        ports = {port["name"]: port["containerPort"] for port in self.container["ports"]}
        get = probe["httpGet"]
        return ask(self.address, ports[get["port"]], get["path"])[0] == 200


def shell(script: str, enter: Sequence[str] = ()) -> None:
    subprocess.run([*enter, "sh", "-ec", script], check=True)


class Containers(unittest.TestCase):
    root: Root
    image: Image

    @classmethod
    def setUpClass(cls) -> None:
        cls.root = Root()
        cls.addClassCleanup(cls.root.close)
        if cls.root.why:
            raise unittest.SkipTest(f"no root of its own here: {cls.root.why}")
        cls.image = Image(os.path.join(DEPLOY, "Dockerfile"))
        cls.root.bring_packages(PACKAGES)
        for command in cls.image.commands:
            if "apt-get install" in command:  # what it depends on is on this machine already
                command = "dpkg --install /tmp/cairn_*.deb"
            cls.root.run("sh", "-c", command)

    def started(self, node: "subprocess.Popen[bytes]") -> "subprocess.Popen[bytes]":
        self.addCleanup(node.wait)
        self.addCleanup(node.kill)
        return node

    def mount_certificates(self, commands: str) -> None:
        """Runs the page's commands that make them, and puts them where the user cairn reads."""
        script = commands.split("mv certs/ca.key")[0]
        self.root.run("bash", "-ec", f"""cd "$(mktemp -d)"; {script}
            rm -rf certs/ca.key /etc/cairn/tls; mv certs /etc/cairn/tls
            chgrp -R cairn /etc/cairn/tls; chmod 755 /etc/cairn/tls; chmod 440 /etc/cairn/tls/*""")

    def run_image(self, variables: dict[str, str]) -> None:
        image, environment = self.image, self.image.environment | variables
        self.root.run("find", image.place, "-mindepth", "1", "-delete")
        node = self.started(self.root.start(image.entry, image.user, environment,
                                            place=image.place))

        def succeeds(*command: str) -> bool:
            process = self.root.start(list(command), image.user, environment, capture=True)
            self.assertNotIn(b"warning", process.communicate()[0])
            return process.returncode == 0
        wait_until(lambda: succeeds(*image.health), 20, lambda: "healthy")
        self.assertTrue(succeeds("kvctl", "put", "greeting", "hello"))
        wait_until(lambda: succeeds("kvctl", "auth", "init"), 20, lambda: "access control is on")
        self.assertFalse(succeeds("kvctl", "get", "greeting"))
        self.assertTrue(succeeds(*image.health))
        node.send_signal(signal.SIGTERM)
        self.assertEqual(node.wait(timeout=10 * TIME_SCALE), 0)
        self.assertFalse(succeeds(*image.health))

    def test_Image_IsHealthy_AlsoWithAccessControl(self) -> None:
        self.run_image({})

    def test_Image_IsHealthy_WithTls(self) -> None:
        commands = documented("In a container", "CAIRN_TLS_CERT")
        self.mount_certificates(commands)
        self.run_image(dict(re.findall(r"-e (\w+)=(\S+)", commands)))

    def start_pods(self, stateful_set: dict[str, Any]) -> list[Pod]:
        """Founds the cluster, and sees that the probes tell alive from ready."""
        if subprocess.run(["ip", "link", "add", "pods", "type", "bridge"]).returncode != 0:
            self.skipTest("no bridge can be made here")
        self.addCleanup(shell, "ip link delete pods")
        shell("ip address add 192.0.2.254/24 dev pods; ip link set pods up")
        pods = [Pod(self.root, stateful_set, i) for i in range(stateful_set["spec"]["replicas"])]
        for pod in pods:
            self.addCleanup(pod.sandbox.communicate)
            pod.plug_in()
        self.root.write("/etc/hosts", "127.0.0.1 localhost\n" + "".join(
            f"{pod.address} {pod.host} {pod.name}\n" for pod in pods))
        for pod in pods[:2]:
            self.started(pod.start())
        wait_until(lambda: pods[0].passes("startupProbe"), 20, lambda: "started")
        self.assertTrue(pods[0].passes("livenessProbe"))
        self.assertFalse(pods[0].passes("readinessProbe"))
        self.started(pods[2].start())
        for pod in pods:
            wait_until(lambda: pod.passes("readinessProbe"), 30, lambda: f"{pod.name} is ready")
        return pods

    def operate(self, pods: list[Pod]) -> None:
        """kvctl asks on loopback, which is also where kubectl port-forward connects."""
        status, said = pods[0].execute("kvctl", "status", "--wait", "--wait-timeout", "60s")
        self.assertEqual(status, 0, said)
        self.assertNotIn("warning", said)
        wait_until(lambda: pods[0].execute("kvctl", "auth", "init")[0] == 0, 20,
                   lambda: "access control is on")
        for pod in pods:
            self.assertEqual(pod.execute("kvctl", "get", "greeting")[0], 1)
            self.assertTrue(pod.passes("livenessProbe") and pod.passes("readinessProbe"))

    def test_StatefulSet_ServesUnderEveryName(self) -> None:
        clients, members, _, stateful_set = read_yaml("kubernetes.yaml")
        self.assertEqual(members["spec"]["clusterIP"], "None")
        self.assertEqual(members["metadata"]["name"], stateful_set["spec"]["serviceName"])
        self.assertNotIn("publishNotReadyAddresses", clients["spec"])
        pods = self.start_pods(stateful_set)
        self.assertEqual(pods[0].container["imagePullPolicy"], "IfNotPresent")
        labels = stateful_set["spec"]["template"]["metadata"]["labels"]
        names = ["cairn-1.cairn"]
        for service in (clients, members):
            self.assertEqual(service["spec"]["selector"], labels)
            names.append(service["metadata"]["name"])
        for name in names:
            for rest in ("", ".default", ".default.svc", ".default.svc.cluster.local"):
                status, body = ask(pods[1].address, 8001, "/v1/cluster", f"{name}{rest}:8001")
                self.assertEqual(status, 200, body)
        self.assertEqual(ask(pods[1].address, 8001, "/v1/cluster", "other.example")[0], 421)
        self.operate(pods)

    def test_StatefulSet_ServesWithTls_AndRequiredCertificates(self) -> None:
        self.mount_certificates(documented("With TLS", "cairn-tls"))
        patch, = read_yaml("kubernetes-tls.yaml")
        required = {"name": "CAIRN_REQUIRE_CLIENT_CERT", "value": "true"}
        container = patch["spec"]["template"]["spec"]["containers"][0]
        container["env"] = patched(container["env"], [required])
        pods = self.start_pods(patched(read_yaml("kubernetes.yaml")[-1], patch))
        self.assertNotEqual(ask(pods[0].address, 8001, "/livez")[0], 200)
        self.operate(pods)


if __name__ == "__main__":
    enter_own_namespaces()
    PACKAGES = sys.argv[1]
    unittest.main(argv=sys.argv[:1], verbosity=2)
