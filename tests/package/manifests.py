"""Reads the files of docs/deploy, and the commands of docs/deploying.md."""
import json
import pathlib
import re
import subprocess
from typing import Any

DEPLOY = pathlib.Path(__file__).resolve().parents[2] / "docs/deploy"


def read_yaml(name: str) -> list[dict[str, Any]]:
    read = "import json, sys, yaml; print(json.dumps(list(yaml.safe_load_all(sys.stdin))))"
    with open(DEPLOY / name, encoding="utf-8") as manifest:
        parsed = subprocess.run(["/usr/bin/python3", "-c", read], stdin=manifest, check=True,
                                capture_output=True).stdout
    return list(json.loads(parsed))


def patched(base: Any, patch: Any) -> Any:
    """A strategic merge, as far as the patch needs it: null removes, and lists merge by name."""
    if isinstance(base, dict) and isinstance(patch, dict):
        both = base | {key: patched(base.get(key), value) for key, value in patch.items()}
        return {key: value for key, value in both.items() if value is not None}
    if isinstance(base, list) and isinstance(base[0], dict):
        return list(patched(*({item["name"]: item for item in side}
                              for side in (base, patch))).values())
    return patch


def documented(heading: str, word: str) -> str:
    """The first block of commands below that heading which has the word."""
    with open(DEPLOY.parent / "deploying.md", encoding="utf-8") as page:
        below = page.read().split(f"# {heading}\n")[1]
    return str(next(block for block in re.findall(r"```sh\n(.*?)```", below, re.S)
                    if word in block))


def environment_of(container: dict[str, Any], pod: str) -> dict[str, str]:
    fields = {"metadata.name": pod, "metadata.namespace": "default"}
    environment: dict[str, str] = {}
    for variable in container["env"]:
        value = variable.get("value")
        if value is None:
            value = fields[variable["valueFrom"]["fieldRef"]["fieldPath"]]
        environment[variable["name"]] = re.sub(
            r"\$\((\w+)\)", lambda name: environment[name[1]], value)
    return environment
