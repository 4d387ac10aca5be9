#!/usr/bin/env python3
"""Each demo prints what docs/demos.md or expected_output.txt says.

usage: demos_test.py [WORD]   only commands that hold this word
"""

import pathlib
import re
import shutil
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
SKIPPED = 77


def told():
    """The commands of both files, each with the lines that follow it."""
    shown = re.findall(r"```console\n(.*?)```", (ROOT / "docs/demos.md").read_text(), re.S)
    for block in [*shown, (ROOT / "tests/demos/expected_output.txt").read_text()]:
        for part in block.split("$ ")[1:]:
            command, _, output = part.partition("\n")
            yield command, output


def pattern(output):
    """`…` is anything, a line of its own also several lines; ports are whatever was free."""
    text = re.escape(output)
    text = re.sub(r"127\\\.0\\\.0\\\.1:\d+", r"127\\.0\\.0\\.1:\\d+", text)
    return re.sub(r"(?m)^…\\\n", r"(?s:.*)", text).replace("…", ".*")


def main():
    wanted = sys.argv[1] if len(sys.argv) > 1 else ""
    commands = [(command, output) for command, output in told() if wanted in command]
    if not commands:
        print(f"no demo has a command with '{wanted}'")
        return 1
    if "balancer" in wanted and shutil.which("haproxy") is None:
        print("Ran 0 tests in 0s ... skipped 'haproxy is not installed'")
        return SKIPPED
    wrong = 0
    for command, output in commands:
        done = subprocess.run([*command.split(), "--any-ports"], cwd=ROOT, text=True,
                              capture_output=True, check=False)
        if done.returncode != 0 or not re.fullmatch(pattern(output), done.stdout):
            wrong += 1
            print(f"--- {command}: status {done.returncode}, printed\n{done.stdout}{done.stderr}"
                  f"--- instead of\n{output}")
    print(f"Ran {len(commands)} tests in docs/demos.md, {wrong} wrong")
    return 1 if wrong else 0


if __name__ == "__main__":
    sys.exit(main())
