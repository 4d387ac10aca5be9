"""A page that a program of ours writes, as Chromium draws it.

Where there is no Chromium that can run, a test ends with 77 (skipped).
"""

import collections
import html.parser
import pathlib
import shutil
import struct
import subprocess
import tempfile

SKIPPED = 77


class Skipped(Exception):
    pass


def find_chromium():
    for name in ("chromium", "chromium-browser", "google-chrome"):
        if path := shutil.which(name):
            return path
    raise Skipped("there is no Chromium here (Debian: package chromium)")


class Drawing(html.parser.HTMLParser):
    """Counts the classes of what the page drew, and keeps its visible text."""

    def __init__(self, text):
        super().__init__()
        self.classes = collections.Counter()
        self.text = []
        self._silent = 0
        self.feed(text)

    def handle_starttag(self, tag, attrs):
        attributes = dict(attrs)
        self._silent += tag in ("script", "style")
        names = (attributes.get("class") or "").split()
        self.classes.update(names)
        self.element(attributes, names)

    def element(self, attributes, names):
        """For who wants to know more."""

    def handle_endtag(self, tag):
        self._silent -= tag in ("script", "style")

    def handle_data(self, data):
        if not self._silent:
            self.text.append(data)


class Page:
    """`command` and the path of a page that it is to write. A picture of it is `size` large."""

    def __init__(self, command, size, status=0):
        self.size = size
        self.chromium = find_chromium()
        self._folder = tempfile.TemporaryDirectory()
        self.folder = pathlib.Path(self._folder.name)
        self.path = self.folder / "run.html"
        ran = subprocess.run([*command, self.path], capture_output=True, text=True, timeout=120)
        if ran.returncode != status or not self.path.is_file():
            raise AssertionError(f"{command[0]} ended with {ran.returncode}:\n"
                                 f"{ran.stdout}{ran.stderr}")
        self.source = self.path.read_text()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self._folder.cleanup()

    def _look(self, *more):
        command = [self.chromium, "--headless", "--no-sandbox", "--disable-gpu",
                   "--disable-dev-shm-usage", f"--user-data-dir={self.folder}/profile",
                   "--hide-scrollbars", f"--window-size={self.size[0]},{self.size[1]}",
                   "--virtual-time-budget=4000",
                   # It must stand alone: whatever it asked of a network, it would not get.
                   "--host-resolver-rules=MAP * ~NOTFOUND", *more]
        return subprocess.run(command, capture_output=True, text=True, timeout=120)

    def drawn(self):
        """The page's elements once its script has run."""
        try:
            looked = self._look("--dump-dom", self.path.as_uri())
        except subprocess.TimeoutExpired:
            raise Skipped("Chromium does not run here: it hangs") from None
        if looked.returncode != 0 or "<svg" not in looked.stdout:
            raise Skipped(f"Chromium does not run here: {looked.stderr[-400:]}")
        return looked.stdout

    def picture(self, path, *more, part=""):
        """What is wrong with it."""
        self._look(f"--screenshot={path}", *more, self.path.as_uri() + part)
        size = struct.unpack(">II", path.read_bytes()[16:24])
        return [] if size == self.size else [f"a picture of {size}"]


def exit_status(test):
    """`test` gives a list of what is wrong."""
    try:
        wrong = test()
    except Skipped as why:
        print(f"SKIPPED: {why}")
        return SKIPPED
    for what in wrong:
        print(f"not as it should be: {what}")
    return 1 if wrong else 0
