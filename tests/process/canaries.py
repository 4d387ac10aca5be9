"""canaries.py PATH...: fails if a token or a private key stands in any file there (hazard A4).

Every token and key that a test makes is a canary. A test that imports cluster.py searches each
directory before it removes it, tests/removed_files.cc does so for the C++ tests, and tools/test
searches what all tests have printed or left behind. Only two kinds of files may hold a secret:
those whose names end with .key, and those that have a token and nothing else.
"""
import errno
import os
import re
import sys
from collections.abc import Iterator

SECRETS = {
    # Half of a token counts too.
    "a token": re.compile(rb"cairn_[0-9a-f]{32}"),
    "a private key": re.compile(rb"PRIVATE KEY-----(?:\s|\\n|%0A)+[0-9A-Za-z+/]{20}"),
    # How every key of `kvctl cert` begins, in base64 and in DER.
    "the text of a private key": re.compile(rb"MIGHAgEAMBMGByqGSM49AgEGCCqGSM49AwEHBG0w"),
    "the bytes of a private key": re.compile(rb"\x30[\x6b\x77]\x02\x01\x01\x04\x20"),
}
PIECE_BYTES = 8 << 20
OVERLAP_BYTES = 256


def secrets_in(data: bytes) -> list[str]:
    return [kind for kind, pattern in SECRETS.items() if pattern.search(data)]


def pieces_of(path: str) -> Iterator[tuple[int, bytes]]:
    """Skips holes, of which log segments and cores have many."""
    with open(path, "rb", buffering=0) as file:
        offset = 0
        while True:
            try:
                offset = file.seek(offset, os.SEEK_DATA)
            except OSError as error:
                if error.errno == errno.ENXIO:
                    return
                raise
            size = min(PIECE_BYTES, os.lseek(file.fileno(), offset, os.SEEK_HOLE) - offset)
            yield offset, os.pread(file.fileno(), size + OVERLAP_BYTES, offset)
            offset += size


def is_kept_on_purpose(path: str) -> bool:
    with open(path, "rb") as file:
        return path.endswith(".key") or bool(re.fullmatch(rb"cairn_[0-9a-f]+\s*", file.read(100)))


def leaks_in(path: str) -> list[str]:
    """Says where secrets stand in a file or below a directory, without repeating them."""
    files = [path] + [os.path.join(folder, name) for folder, _, names in os.walk(path)
                      for name in names]
    return [f"{file} has {kind} near byte {offset}" for file in files
            if os.path.isfile(file) and os.access(file, os.R_OK)
            and not is_kept_on_purpose(file)
            for offset, piece in pieces_of(file) for kind in secrets_in(piece)]


def search_before_removal() -> None:
    """From now on shutil.rmtree() raises, and removes nothing, where a secret stands."""
    def search(event: str, arguments: tuple) -> None:
        if event == "shutil.rmtree" and (found := leaks_in(os.fspath(arguments[0]))):
            raise AssertionError("\n".join(found))
    sys.addaudithook(search)


def main(paths: list[str]) -> int:
    found = [f"{path} does not exist" for path in paths if not os.path.exists(path)]
    found += [leak for path in paths for leak in leaks_in(path)]
    print("\n".join(found) or "no token and no private key was found")
    return 1 if found or not paths else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
