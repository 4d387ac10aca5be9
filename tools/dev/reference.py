#!/usr/bin/env python3
"""Writes docs/reference from the help of the programs and from the OpenAPI document.

usage: reference.py BIN_DIR   the folder with those programs, such as build/release/bin
"""

import json
import os
import pathlib
import re
import subprocess
import sys
from collections.abc import Iterator
from typing import Any, NamedTuple

ROOT = pathlib.Path(__file__).resolve().parents[2]
FOLDER = ROOT / "docs/reference"
NOTICE = "<!-- tools/dev/reference.py writes this page. Edit {}, and run it. -->"
# A flag of kvd belongs to the first topic whose pattern it matches, and otherwise to the node.
TOPICS = {
    "[TLS](../tls.md)": r"tls|client-cert",
    "[HTTP API](http-limits.md)":
        r"^(allow-|(head|request|idle)-timeout|watch-heartbeat|connections-max)",
    "Native protocol": r"^client-",
    "[History](../history.md) and [watches](../watches.md#limits)": r"^(history|watch)",
    "[Limits](../limits.md)":
        r"^(user|address|failed|exempt|ipv6|callers|answer|lock|idempotency|value|batch)-",
    "[Audit log](../audit.md)": r"^audit-",
    "[Backups](../backups.md#back-up-on-a-schedule)": r"^backup-",
    "The process":
        r"^(log-format|log-level|drain-|core-|admin-|config|(print|check)-config|help|version)",
}

KVD_INTRO = """\
Each setting can be given as a flag, as an environment variable, or as a key in the TOML file that
`--config` names. A flag overrides a variable, and a variable overrides the file. A flag without an
argument is `true` or `false` there. `kvd --print-config` shows each value and where it came from.
`TIME` and `SIZE` take [units](units.md), as in `500ms` or `64MiB`.
Some settings [change while the node runs](../settings.md).

The exit status is 0 after a clean stop, 1 if the node cannot start or go on, and 2 for a mistake in
the configuration."""
KVCTL_INTRO = """\
`kvctl [flags] COMMAND [flags] [arguments]` reads, writes and administers a cluster through its
[HTTP API](../http.md). `kvctl COMMAND --help` prints the section of that command, with examples."""
ROUTES_INTRO = """\
[The HTTP API](../http.md) explains these routes with examples. [openapi.json](../openapi.json) has
their header fields, types and answers. Every route also takes `?explain`."""


class Flag(NamedTuple):
    name: str
    argument: str
    default: str
    meaning: str


def prose(text: str) -> str:
    """Sets flags and headers as code, and escapes what Markdown would take for markup."""
    parts = re.split(r"(`[^`]*`|<cairn/[\w/.]+>|(?<![\w-])--[a-z][\w*-]*)", text)
    return "".join(f"`{part.strip('`')}`" if number % 2 else re.sub(r"([<*\[])", r"\\\1", part)
                   for number, part in enumerate(parts))


def sentence(text: str) -> str:
    return prose(text[0].upper() + text[1:]) + "."


def table(heads: list[str], rows: list[list[str]]) -> str:
    return "\n".join("| " + " | ".join(cell.replace("|", r"\|") for cell in row) + " |"
                     for row in [heads, ["---"] * len(heads), *rows])


def fenced(language: str, lines: list[str]) -> str:
    return f"```{language}\n" + "\n".join(lines).strip("\n") + "\n```"


def examples(lines: list[str]) -> str:
    return ("<!-- not run: from the help -->\n"
            + fenced("sh", [line.removeprefix("  ") for line in lines]))


def link(heading: str) -> str:
    return "[`{}`](#{})".format(heading, re.sub(r"[^\w-]", "", heading.lower()))


def output_of(program: pathlib.Path, *arguments: str) -> str:
    environment = {name: value for name, value in os.environ.items()
                   if not name.startswith("CAIRN_")}
    return subprocess.run([str(program), *arguments], env=environment, check=True, timeout=60,
                          stdout=subprocess.PIPE, encoding="utf-8").stdout


def flags_in(text: str) -> list[Flag]:
    found = re.findall(r"^  --([\w-]+)(?: (\S+))?\s\s+(.*?)(?: \(default (.*)\))?$", text, re.M)
    if len(found) != len(re.findall(r"^  --", text, re.M)):
        raise ValueError("a flag in the help has a form that reference.py cannot read")
    return [Flag(name, argument, default, meaning) for name, argument, meaning, default in found]


def flag_row(flag: Flag) -> list[str]:
    default = f"`{flag.default}`" if re.fullmatch(r"\S+", flag.default) else prose(flag.default)
    return [f"`--{flag.name} {flag.argument}".rstrip() + "`", default, prose(flag.meaning)]


def flag_table(flags: list[Flag]) -> str:
    rows = [flag_row(flag) for flag in flags]
    if any(flag.default for flag in flags):
        return table(["flag", "default", "meaning"], rows)
    return table(["flag", "meaning"], [[name, meaning] for name, _, meaning in rows])


def kvd_page(kvd: pathlib.Path) -> Iterator[str]:
    # The values that --print-config shows depend on the machine, so only its keys are read.
    keys = re.findall(r"^(?:# )?(\w+) ", output_of(kvd, "--print-config"), re.M)
    topics: dict[str, list[list[str]]] = {"The node and its cluster": []}
    topics.update({topic: [] for topic in TOPICS})
    for flag in flags_in(output_of(kvd, "--help")):
        key = flag.name.replace("-", "_")
        names = [key] if key in keys else []
        if names or key == "config":
            names.append("CAIRN_" + key.upper())
        topic = next((topic for topic, pattern in TOPICS.items() if re.search(pattern, flag.name)),
                     "The node and its cluster")
        topics[topic].append([*flag_row(flag), "<br>".join(f"`{name}`" for name in names)])
    yield from ("# The flags of kvd", NOTICE.format("the help of kvd"), KVD_INTRO)
    for topic, rows in topics.items():
        yield f"## {topic}\n" + table(["flag", "default", "meaning", "key and variable"], rows)


def verb_flags(verb: str, flags: list[Flag], first_with: dict[Flag, str]) -> Iterator[str]:
    """Describes a flag only at the first command that has it, and links there from the others."""
    by_verb: dict[str, list[Flag]] = {}
    for flag in flags:
        by_verb.setdefault(first_with.setdefault(flag, verb), []).append(flag)
    if own := by_verb.pop(verb, None):
        yield flag_table(own)
    for other, shared in by_verb.items():
        yield f"As for {link(other)}: " + ", ".join(f"`--{flag.name}`" for flag in shared) + "."


def verb_section(verb: str, text: str, common: list[Flag],
                 first_with: dict[Flag, str]) -> Iterator[str]:
    usage, summary, *paragraphs = text.strip().split("\n\n")
    yield f"## {verb}\n`{usage.removeprefix('usage: ').strip()}`\n\n{sentence(summary)}"
    for paragraph in paragraphs:
        title, *lines = paragraph.split("\n")
        if title == "flags:":
            flags = [flag for flag in flags_in(paragraph) if flag not in common]
            yield from verb_flags(verb, flags, first_with)
        elif title.lower() == "example:":
            # The guides have tested examples. These add something only if the usage is open-ended.
            if re.search(r"ACTION|\.\.\.", usage):
                yield examples(lines)
        elif title.endswith(":"):
            yield sentence(title[:-1])[:-1] + ":"
            yield examples(lines)
        else:
            yield prose(paragraph)


def kvctl_page(kvctl: pathlib.Path) -> Iterator[str]:
    _, _, *groups, flags, ending = output_of(kvctl, "--help").strip().split("\n\n")
    common = flags_in(flags)
    helps: dict[str, str] = {}
    rows: list[list[str]] = []
    for group in groups:
        verbs = re.findall(r"^  (\S+)", group, re.M)
        helps |= {verb: output_of(kvctl, verb, "--help") for verb in verbs if verb != "completion"}
        links = [link(verb) if verb in helps else "`completion bash|zsh`" for verb in verbs]
        rows.append([group.split(":")[0], ", ".join(links)])
    yield from ("# The commands of kvctl", NOTICE.format("the help of kvctl"), KVCTL_INTRO)
    yield table(["topic", "commands"], rows)
    yield prose(ending[ending.index("Exit status"):])
    yield "## Flags of every command\n" + flag_table(common)
    first_with: dict[Flag, str] = {}
    for verb, text in helps.items():
        yield from verb_section(verb, text, common, first_with)


def kvbench_page(kvbench: pathlib.Path) -> Iterator[str]:
    usage, summary, *paragraphs = output_of(kvbench, "--help").strip().split("\n\n")
    yield from ("# The flags of kvbench", NOTICE.format("the help of kvbench"),
                prose(summary) + " [The guide](../load.md) shows how to read its results.",
                fenced("text", [usage]))
    for paragraph in paragraphs:
        title, *lines = paragraph.split("\n")
        if lines[0].startswith("  --"):
            body = flag_table(flags_in(paragraph))
        elif title == "Examples:":
            body = examples(lines)
        elif lines[0].startswith("  "):
            rows = (line.split(maxsplit=1) for line in lines)
            body = table(["", "meaning"], [[f"`{name}`", prose(text)] for name, text in rows])
        else:
            body = prose("\n".join(lines))
        yield f"## {title.removesuffix(':')}\n{body}"


def route_row(api: dict[str, Any], path: str, method: str) -> list[str]:
    def resolved(node: dict[str, Any]) -> dict[str, Any]:
        target = api if "$ref" in node else node
        for step in node.get("$ref", "#").split("/")[1:]:
            target = target[step]
        return target

    route = api["paths"][path][method]
    query = [parameter["name"] for parameter in map(resolved, route.get("parameters", []))
             if parameter["in"] == "query" and parameter["name"] != "explain"]
    content = route.get("requestBody", {}).get("content", {})
    fields = resolved(content.get("application/json", {}).get("schema", {})).get("properties", {})
    body = ", ".join(f"`{name}`" for name in fields) or ("bytes" if content else "")
    return [f"`{method.upper()} {path}`", prose(route["summary"]),
            ", ".join(f"`{name}`" for name in query), body]


def routes_page() -> Iterator[str]:
    api = json.loads((ROOT / "docs/openapi.json").read_text(encoding="utf-8"))
    yield from ("# The HTTP routes", NOTICE.format("the table of routes"), ROUTES_INTRO)
    for tag in api["tags"]:
        rows = [route_row(api, path, method) for path, routes in api["paths"].items()
                for method, route in routes.items() if tag["name"] in route["tags"]]
        yield (f"## {tag['name'].capitalize()}\n{tag['description']}\n\n"
               + table(["route", "what it does", "query parameters", "body"], rows))


def pages(programs: pathlib.Path) -> dict[str, str]:
    parts = {"kvd.md": kvd_page(programs / "kvd"), "kvctl.md": kvctl_page(programs / "kvctl"),
             "kvbench.md": kvbench_page(programs / "kvbench"), "routes.md": routes_page()}
    return {name: "\n\n".join(paragraphs) + "\n" for name, paragraphs in parts.items()}


def main() -> int:
    if len(sys.argv) != 2 or not all(os.path.isfile(os.path.join(sys.argv[1], program))
                                     for program in ("kvd", "kvctl", "kvbench")):
        print(__doc__, file=sys.stderr)
        return 2
    for name, text in pages(pathlib.Path(sys.argv[1]).resolve()).items():
        (FOLDER / name).write_text(text, encoding="utf-8")
    return 0


if __name__ == "__main__":
    sys.exit(main())
