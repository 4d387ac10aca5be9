"""Has each kvd of a test check its invariants, and fails the test at its end if one was broken."""
import atexit
import os
import pathlib
import sys
import tempfile
import uuid

VARIABLE = "KVD_INVARIANT_FILE"


def fail_if_reported(report: pathlib.Path, owner: int) -> None:
    if os.getpid() != owner or not report.exists():
        return
    sys.stdout.flush()
    print(f"FAILED: kvd has broken these invariants:\n{report.read_text()}", file=sys.stderr,
          flush=True)
    try:
        report.unlink()
    finally:
        os._exit(1)  # An exit handler has no other way to change the status.


def check_in_all_nodes() -> None:
    """Does nothing if the variable is set already: to "" for no checks, or by an outer test."""
    if VARIABLE in os.environ:
        return
    report = pathlib.Path(tempfile.gettempdir(), f"cairn-invariants-{uuid.uuid4()}")
    os.environ[VARIABLE] = str(report)
    atexit.register(fail_if_reported, report, os.getpid())
