"""An order as a saga. Its steps and their undoing are kept in Cairn."""

import argparse
import json
import subprocess

from nodes import BIN, DemoFailed, info, three_nodes

DIED = 137


def options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--fail", choices=["inventory", "payment", "order"],
                        help="the step that is refused")
    parser.add_argument("--kill-after", type=int, choices=[1, 2], metavar="STEPS",
                        help="the program dies after so many steps, and another one goes on")


def run(args: argparse.Namespace) -> None:
    with three_nodes(args.any_ports) as nodes:
        command = [str(BIN / "saga_demo"), "--id", "1"]
        for node in nodes:
            command += ["--endpoint", f"127.0.0.1:{node.client}"]
        if args.fail:
            command += ["--fail", args.fail]
        if args.kill_after:
            died = subprocess.run([*command, "--kill-after", str(args.kill_after)], check=False)
            if died.returncode != DIED:
                raise DemoFailed("the program was to die amid its steps, and did not")
            info("Another program with the same steps goes on")
        if subprocess.run(command, check=False).returncode != 0:
            raise DemoFailed("the saga did not end")
        kept = json.loads(nodes[0].insist("GET", "/v1/kv?prefix=%7Bsaga/order/1%7D/"))
        for item in kept["items"]:
            print(f"       kept in Cairn: {item['key']} = {item['value']}", flush=True)
