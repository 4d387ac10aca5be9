"""The files that tell systemd, dpkg and Kubernetes how to treat a node. The real dpkg runs the
package's scripts in a root of their own, which is SKIPPED where there can be none."""
import configparser
import os
import shutil
import sys
import unittest

import containers_test
from root import Root, enter_own_namespaces

SOURCE = ""
LINK = "/etc/systemd/system/multi-user.target.wants/cairn.service"
# No systemd runs here. The real program still enables and disables, and a file says what runs.
SYSTEMCTL = """#!/bin/sh
case " $* " in *" start "* | *" restart "*) exec touch /run/running ;; esac
case " $* " in *" stop "* | *" --now "*) rm -f /run/running ;; esac
case " $* " in
  *" is-active "*) test -e /run/running ;;
  *" enable "* | *" disable "* | *" preset "* | *" is-enabled "*)
    exec /usr/bin/systemctl --root=/ $(echo "$@" | sed s/--now//) ;;
esac
"""
SCRIPTS_OF_0_4_0 = {"postinst": '[ -n "$2" ] || systemctl enable cairn.service',
                    "prerm": '[ "$1" != remove ] || systemctl disable --now cairn.service'}


class Scripts(unittest.TestCase):
    def setUp(self) -> None:
        self.root = Root()
        self.addCleanup(self.root.close)
        if self.root.why:
            self.skipTest(f"no root of its own here: {self.root.why}")
        # An image for containers may have a policy under which no package starts a service.
        self.root.run("rm", "-f", "/usr/sbin/policy-rc.d")
        self.root.run("mkdir", "-p", "/run/systemd/system", "/usr/local/sbin")
        self.root.write("/usr/local/sbin/systemctl", SYSTEMCTL)
        self.root.run("chmod", "755", "/usr/local/sbin/systemctl")

    def dpkg(self, *words: str) -> tuple[bool, bool]:
        """Returns whether the service is enabled afterwards, and whether it runs."""
        self.root.run("env", "PATH=/usr/local/sbin:/usr/sbin:/usr/bin:/sbin:/bin", "dpkg", *words)
        return (os.path.islink(self.root.path + LINK),
                os.path.exists(self.root.path + "/run/running"))

    def install(self, old: bool = False) -> tuple[bool, bool]:
        debian, package = SOURCE + "/cmake/debian/", self.root.path + "/tmp/package"
        shutil.rmtree(package, ignore_errors=True)
        self.root.run("install", "-d", "/tmp/package/DEBIAN", "/tmp/package/etc/cairn",
                      "/tmp/package/lib/systemd/system")
        shutil.copy(debian + "cairn.service", package + "/lib/systemd/system")
        shutil.copy(debian + "cairn.toml", package + "/etc/cairn")
        shutil.copy(debian + "conffiles", package + "/DEBIAN")
        self.root.write("/tmp/package/DEBIAN/control",
                        f"Package: cairn\nVersion: {1 if old else 2}\nArchitecture: all\n"
                        "Maintainer: none\nDescription: the service without its programs\n")
        for name in SCRIPTS_OF_0_4_0 if old else os.listdir(debian):
            if old:
                self.root.write(f"/tmp/package/DEBIAN/{name}",
                                "#!/bin/sh\n" + SCRIPTS_OF_0_4_0[name])
            elif name.endswith(("inst", "rm")):
                shutil.copy(debian + name, package + "/DEBIAN")
            else:
                continue
            os.chmod(f"{package}/DEBIAN/{name}", 0o755)
        self.root.run("dpkg-deb", "--build", "/tmp/package", "/tmp/cairn.deb")
        return self.dpkg("--install", "/tmp/cairn.deb")

    def test_RemovedAndInstalled_RunsAgain_UnlessItWasDisabled(self) -> None:
        self.assertEqual(self.install(), (True, True))
        self.assertFalse(self.dpkg("--remove", "cairn")[1])
        self.assertEqual(self.install(), (True, True))
        self.root.run("/usr/local/sbin/systemctl", "disable", "--now", "cairn.service")
        self.assertEqual(self.install(), (False, False))
        self.dpkg("--purge", "cairn")
        self.assertEqual(self.install(), (True, True))
        self.assertEqual(self.dpkg("--purge", "cairn"), (False, False))

    def test_AfterAnOlderPackage_IsAsTheAdministratorLeftIt(self) -> None:
        for between, expected in ((["true"], True), (["dpkg", "--remove", "cairn"], True),
                                  (["systemctl", "disable", "cairn.service"], False)):
            self.install(old=True)
            self.root.run("env", "PATH=/usr/local/sbin:/usr/sbin:/usr/bin", *between)
            self.assertEqual(self.install(), (expected, expected), between)
            self.dpkg("--purge", "cairn")


class Timeouts(unittest.TestCase):
    def test_Unit_GivesUpOnlyOnAMistakeInTheSettings(self) -> None:
        unit = configparser.ConfigParser(strict=False, interpolation=None)
        unit.read(SOURCE + "/cmake/debian/cairn.service")
        self.assertEqual(unit["Unit"].get("StartLimitIntervalSec"), "0")
        for key, value in (("Restart", "on-failure"), ("RestartPreventExitStatus", "2"),
                           ("TimeoutStartSec", "infinity")):
            self.assertEqual(unit["Service"].get(key), value)

    def test_Pod_HasAnHourToStart(self) -> None:
        plain = containers_test.read_yaml("kubernetes.yaml")[-1]
        patch, = containers_test.read_yaml("kubernetes-tls.yaml")
        for stateful_set in (plain, containers_test.patched(plain, patch)):
            container, = stateful_set["spec"]["template"]["spec"]["containers"]
            startup, liveness = container["startupProbe"], container["livenessProbe"]
            self.assertGreaterEqual(startup["periodSeconds"] * startup["failureThreshold"], 3600)
            for way in ("httpGet", "exec"):
                self.assertEqual(startup.get(way), liveness.get(way))


if __name__ == "__main__":
    enter_own_namespaces()
    SOURCE = os.path.abspath(sys.argv[1])
    containers_test.DEPLOY = SOURCE + "/docs/deploy"
    unittest.main(argv=sys.argv[:1], verbosity=2)
