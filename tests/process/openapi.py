"""Checks real answers against docs/openapi.json. cluster.Node.ask() shows it every answer.

It needs the package jsonschema. Without it nothing is checked, and openapi_test.py fails."""
import collections
import functools
import json
import pathlib
import re
import threading

DOCUMENT = pathlib.Path(__file__).resolve().parents[2] / "docs/openapi.json"
# Checking is slow, and some tests ask very often or get long lists.
CHECKS_OF_A_KIND = 8
ELEMENTS_MAX = 20

faults = []  # Cluster reports them when it ends, since answers also come on other threads.
seen = collections.Counter()  # by method, path, status and the names of the members
_lock = threading.Lock()


@functools.cache
def document():
    return json.loads(DOCUMENT.read_text())


def resolved(part):
    """Returns the part without references. The document lets answers gain members, so that clients
    survive an upgrade; here a member that it does not list is a fault."""
    if isinstance(part, list):
        return [resolved(one) for one in part]
    if not isinstance(part, dict):
        return part
    if "$ref" in part:
        return resolved(functools.reduce(dict.get, part["$ref"].split("/")[1:], document()))
    whole = {name: resolved(one) for name, one in part.items()}
    if whole.get("type") == "object" and "properties" in whole:
        whole.setdefault("additionalProperties", False)
    return whole


@functools.cache
def patterns():
    rest = r"/v1/(kv|ring|locks)/"  # Their keys and names may have slashes.
    return [(re.compile(re.sub(r"\{\w+\}", ".*" if re.match(rest, path) else "[^/]+", path)), path)
            for path in document()["paths"]]


def path_of(target):
    plain = target.split("?")[0]
    return next((path for pattern, path in patterns() if pattern.fullmatch(plain)), None)


@functools.cache
def operation(method, path):
    return resolved(document()["paths"].get(path, {}).get(method.lower()))


def shortened(value):
    if isinstance(value, dict):
        return {name: shortened(one) for name, one in value.items()}
    return [shortened(one) for one in value[:ELEMENTS_MAX]] if isinstance(value, list) else value


def misfit(schema, value):
    """Returns why the value does not fit the schema, or None."""
    try:
        import jsonschema
    except ImportError:
        return None
    error = next(jsonschema.Draft202012Validator(schema).iter_errors(shortened(value)), None)
    return error and f"{list(error.absolute_path)}: {error.message[:300]}"


def fault_of(method, path, status, content_type, body):
    """Returns what the document does not allow of this answer, or None."""
    described = operation(method, path)
    if described is None:
        return None if status >= 400 else "the document lacks this operation"
    response = described["responses"].get(str(status))
    if response is None:
        return "the document lacks this status"
    if "content" not in response:
        return "the document has no body here" if body else None
    if content_type not in response["content"]:
        return f"the document lacks the type {content_type}"
    if content_type.endswith("json"):
        return misfit(response["content"][content_type]["schema"], json.loads(body))
    return None


def check(method, target, answer):
    if method in ("HEAD", "OPTIONS"):
        return
    content_type = answer.headers.get("Content-Type", "").split(";")[0]
    start = answer.body[:2000] if content_type.endswith("json") else b""
    names = re.findall(rb'"code":"\w+"|"\w+":', start)
    kind = (method, path_of(target), answer.status, frozenset(names))
    with _lock:
        seen[kind] += 1
        if seen[kind] > CHECKS_OF_A_KIND:
            return
    fault = fault_of(*kind[:3], content_type, answer.body)
    if fault:
        faults.append(f"{method} {kind[1] or target[:80]} answered {answer.status}, which does not "
                      f"fit docs/openapi.json: {fault}")
