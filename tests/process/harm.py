"""One random harm to one random file of a stopped node's directory: what disks, file systems and
people do to files. harm() says what it did, in a line."""
import json
import os
import subprocess

from cluster import BIN

SECTORS = (512, 4096)
KINDS = (("wal-", "segment"), ("spare-", "spare"), ("MANIFEST-", "manifest"))


def files_of(directory):
    """Paths below it, by kind of file, so that each kind is as likely to be hit as another."""
    kinds = {}
    for folder, _, names in sorted(os.walk(directory)):
        for name in sorted(names):
            kind = next((k for start, k in KINDS if name.startswith(start)),
                        "table" if name.endswith(".ldb") else
                        "value file" if name.endswith(".val") else name)
            path = os.path.relpath(os.path.join(folder, name), directory)
            kinds.setdefault(kind, []).append(path)
    if segments := kinds.get("segment"):  # the newest is a kind of its own: nothing links to it
        kinds["newest segment"] = [segments.pop()]
    return {kind: paths for kind, paths in kinds.items() if paths}


def place(chance, data):
    """Mostly where something lies: log segments are mostly zeros."""
    used = len(data.rstrip(b"\0"))
    return chance.randrange(used if used and chance.random() < 0.9 else len(data))


def flip_a_bit(chance, data, _):
    at = place(chance, data)
    data[at] ^= 1 << chance.randrange(8)
    return f"a bit flipped at {at}"


def sector(chance, data):
    size = chance.choice(SECTORS)
    at = place(chance, data) // size * size
    return at, min(size, len(data) - at)


def zero_a_sector(chance, data, _):
    at, size = sector(chance, data)
    data[at:at + size] = bytes(size)
    return f"{size} bytes zeroed at {at}"


def scramble_a_sector(chance, data, _):
    at, size = sector(chance, data)
    data[at:at + size] = chance.randbytes(size)
    return f"{size} random bytes at {at}"


def swap_blocks(chance, data, _):
    (one, size), (two, other) = sector(chance, data), sector(chance, data)
    size = min(size, other)
    one, two = one // size * size, two // size * size
    data[one:one + size], data[two:two + size] = data[two:two + size], data[one:one + size]
    return f"{size} bytes swapped between {one} and {two}"


def cut_short(chance, data, _):
    at = place(chance, data)
    del data[at:]
    return f"cut to {at} bytes"


def append_rubbish(chance, data, _):
    size = chance.choice((1, 7, 100, 4096))
    data += chance.randbytes(size)
    return f"{size} random bytes appended"


def make_older(chance, data, olders):
    if not olders:
        return None
    data[:] = chance.choice(olders)
    return "replaced by an older version of itself"


def remove(_, data, __):
    data.clear()
    return "removed"


HARMS = (flip_a_bit, flip_a_bit, zero_a_sector, scramble_a_sector, swap_blocks, cut_short,
         append_rubbish, make_older, remove)


def read(path):
    with open(path, "rb") as file:
        return file.read()


def older_versions(olders, path, now):
    there = [os.path.join(older, path) for older in olders]
    return [data for data in (read(p) for p in there if os.path.exists(p)) if data != now]


def harm(chance, directory, olders):
    """`olders`: copies of the directory as it was earlier. The file's path and what was done."""
    kinds = files_of(directory)
    while True:
        path = chance.choice(kinds[chance.choice(sorted(kinds))])
        full = os.path.join(directory, path)
        before = read(full)
        data, how = bytearray(before), chance.choice(HARMS)
        done = how(chance, data, older_versions(olders, path, before)) if before or \
            how in (append_rubbish, remove) else None
        if done is None or (data == before and how is not remove):
            continue
        if how is remove:
            os.remove(full)
        else:
            with open(full, "wb") as file:
                file.write(data)
        return path, done


# --- what a power cut may do, and must never be taken for damage ---------------------------------

def records(directory):
    """Of the newest segment: its path, and offset, kind and batch of its records."""
    said = subprocess.run([os.path.join(BIN, "kvctl"), "--output", "json", "wal", "dump",
                           directory], capture_output=True, timeout=60).stdout
    lines = [json.loads(line) for line in said.splitlines()]
    newest = max(line["file"] for line in lines)
    return newest, [(int(line["offset"]), line["kind"], int(line["batch"])) for line in lines
                    if line["file"] == newest and line["kind"] not in ("segment", "bad")]


def lose_the_log_tail(chance, directory):
    """A clean-stop mark is not synced, nor need the last batch be when no mark stands behind it."""
    name, found = records(directory)
    _, kind, batch = found[-1]
    if kind == "birth-end":
        return None  # synced before the segment had its name
    begin = min(offset for offset, _, b in found if b == batch)
    path = os.path.join("wal", os.path.basename(name))
    full = os.path.join(directory, path)
    data = bytearray(read(full))
    end = len(data.rstrip(b"\0"))
    how = chance.choice(("lost", "torn", "scrambled"))
    at = begin if how == "lost" else chance.randrange(begin, max(end, begin + 1))
    data[at:end] = bytes(end - at) if how != "scrambled" else chance.randbytes(end - at)
    with open(full, "wb") as file:
        file.write(data)
    return path, f"power cut: the unsynced tail ({kind}) {how} from {at}"


def leave_litter(chance, directory):
    """Files that a crash leaves half made, or half removed."""
    path = chance.choice(("identity.new", "cluster.new", "peers.new", "wal/filling-900",
                          "wal/spare-900", "engine/000900.ldb", "engine/MANIFEST-000901",
                          "engine/000902.dbtmp"))
    with open(os.path.join(directory, path), "wb") as file:
        file.write(chance.randbytes(chance.randrange(3000)))
    return path, "power cut: a file that was being made"


POWER_CUTS = (lose_the_log_tail, leave_litter)
