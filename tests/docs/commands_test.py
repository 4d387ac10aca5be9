#!/usr/bin/env python3
"""Runs the blocks of commands that the pages mark with `run`, as a reader would.

usage: commands_test.py [--full] [--eight] [PAGE...]
  --full    runs those marked `run in full` instead
  --eight   gives every cluster eight partitions, also those that the blocks start
"""

import contextlib
import json
import os
import pathlib
import re
import signal
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor

import pages

sys.path.append(str(pages.ROOT / "tests/process"))

from cluster import BIN, PATIENCE  # noqa: E402
from situations import NEIGHBOURS, SITUATIONS, Stage  # noqa: E402

PROGRAMS = os.path.abspath(BIN)
EIGHT = "--eight" in sys.argv
FAILS_ON_PURPOSE = re.compile(r"^(.*?) +# .*exits with (\d)$", re.M)


def shell(stage: Stage, script: str) -> str:
    """Returns what the script prints, and ends whatever it has left running."""
    environment = {
        "PATH": PROGRAMS + os.pathsep + os.environ["PATH"], "HOME": stage.dir, "TMPDIR": stage.dir,
        "CAIRN_ENDPOINTS": ",".join(f"http://{n.host}:{n.http_port}" for n in stage.listed)}
    if EIGHT:
        environment["CAIRN_PARTITIONS"] = "8"
    with tempfile.TemporaryFile("w+", encoding="utf-8", errors="replace") as output:
        process = subprocess.Popen(["bash", "-e", "-o", "pipefail", "-c", stage.localise(script)],
                                   cwd=stage.dir, env=environment, stdin=subprocess.DEVNULL,
                                   stdout=output, stderr=output, start_new_session=True)
        with contextlib.suppress(subprocess.TimeoutExpired):
            process.wait(timeout=150 * PATIENCE)
        with contextlib.suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        status = process.wait()
        output.seek(0)
        printed = output.read()
    assert status == 0, f"{script}\nended with {status} and printed\n{printed[-3000:]}"
    return printed


def follow_transcript(stage: Stage, transcript: str) -> None:
    """Each command prints the lines below it, in which … stands for anything."""
    for step in re.split(r"^\$ ", transcript, flags=re.M)[1:]:
        command, _, shown = step.partition("\n")
        printed = shell(stage, command).strip()
        assert re.fullmatch(re.escape(shown.strip()).replace("…", ".*"), printed, re.S), \
            f"{command}\nprinted\n{printed}\nwhere the page says\n{shown}"


def with_pause_before_joining(script: str) -> str:
    """While a reader types `member add`, the new nodes have time to ask and to be refused."""
    pause = "until grep -qE 'node 1 (refuses|does not know)' n3.log; do sleep 0.1; done\n"
    return script.replace("kvctl member add", pause + "kvctl member add", 1)


def expect_no_error_logged(home: pathlib.Path) -> None:
    lines = [line for log in home.glob("n?.log") for line in log.read_text().splitlines()]
    assert any("Z info " in line for line in lines), "the nodes' logs were not found"
    errors = [line for line in lines if "Z error " in line]
    assert not errors, "the nodes have logged\n" + "\n".join(errors)


def export_commands(stage: Stage) -> str:
    """Returns commands that export the running cluster, or else each directory, to *.exported.
    They follow a block in its shell, since the block may have started nodes."""
    if any(node.process for node in stage.nodes):
        export = ("[ ! -f admin.token ] || export CAIRN_TOKEN_FILE=admin.token\n"
                  "kvctl export '' > cluster.exported")
    else:
        export = "for w in */wal; do kvctl export '' --data-dir ${w%/*} > ${w%/*}.exported; done"
    return f"(exit $?)\ncd\n{export}\n"


def expect_neighbours_kept(home: pathlib.Path) -> None:
    exports = list(home.glob("*.exported"))
    assert exports, "no keys were exported"
    for export in exports:
        items = map(json.loads, export.read_text().splitlines())
        found = {item["key"]: item.get("value") for item in items}
        harmed = [key for key, value in NEIGHBOURS.items() if found.get(key) != value]
        assert not harmed, f"it has deleted or changed {harmed} in {export.stem}"


def run(block: pages.Block) -> None:
    with Stage() as stage:
        stage.flags += ["--partitions", "8"] if EIGHT else []
        home = pathlib.Path(stage.dir)
        (home / "build/release").mkdir(parents=True)
        (home / "build/release/bin").symlink_to(PROGRAMS)
        if block.detail:
            assert block.detail in SITUATIONS, f"the situations are {list(SITUATIONS)}"
            SITUATIONS[block.detail](stage)
        export = export_commands(stage) if block.detail else ""
        if block.language == "console":
            (home / ".curlrc").write_text("silent\nshow-error\n")
            follow_transcript(stage, block.text)
            shell(stage, export)
        else:
            (home / ".curlrc").write_text("silent\nshow-error\nfail\n")
            script = FAILS_ON_PURPOSE.sub(r"s=0; \1 || s=$?; [ $s = \2 ]", block.text) + export
            is_tutorial = block.page == "docs/tutorial.md"
            printed = shell(stage, with_pause_before_joining(script) if is_tutorial else script)
            if is_tutorial:
                expect_no_error_logged(home)
            # The pages show the output of one partition.
            missing = None if EIGHT else pages.missing_line(block.prints, printed)
            assert missing is None, f"the page says\n{missing}\nbut it printed\n{printed[-6000:]}"
        if block.detail:
            expect_neighbours_kept(home)


def passes(block: pages.Block) -> bool:
    began = time.monotonic()
    try:
        run(block)
    except AssertionError as error:
        print(f"FAILED {block}: {error}", flush=True)
        return False
    print(f"ok     {block} ({time.monotonic() - began:.1f} s)", flush=True)
    return True


def main() -> int:
    mark = "run in full" if "--full" in sys.argv else "run"
    chosen = [word for word in sys.argv[1:] if not word.startswith("--")] or pages.all_pages()
    blocks = [block for page in chosen for block in pages.scripts_of(page, mark)]
    with ThreadPoolExecutor(3) as pool:  # Most of a block's time is spent waiting for nodes.
        failed = list(pool.map(passes, blocks)).count(False)
    print(f"Ran {len(blocks)} tests in {len(chosen)} pages, {failed} failed")
    return 1 if failed or not blocks else 0


if __name__ == "__main__":
    sys.exit(main())
