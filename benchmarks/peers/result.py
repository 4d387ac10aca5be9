"""What was measured: a row of the table has both sides, round by round, and whether that is what
was aimed at."""
import json
from dataclasses import asdict, dataclass, field
from statistics import median

NO_PEER = "the aim"  # The other side of a row that is compared with a fixed figure.


def rounded(value: float, digits: int = 3) -> float:
    return float(f"{value:.{digits}g}")


@dataclass
class Row:
    section: str
    work: str
    unit: str                     # "1/s", "us", "s", "MiB"
    peer: str                     # what stands on the other side; "": nothing does
    target: float | None = None   # of the ratio ours/theirs
    lower_is_better: bool = False
    ours: list = field(default_factory=list)
    theirs: list = field(default_factory=list)
    bounds: list = field(default_factory=list)  # instead of a ratio: what ours may be at worst
    note: str = ""
    value_size: int = 0           # a point of the curve over sizes of values
    cairn: str = ""               # the commit it was measured at
    others: dict = field(default_factory=dict)  # the rounds of further stores, by their names
    table: str = ""               # of the page, if it is not the table of its section

    def add(self, ours, theirs, bound=None):
        self.ours.append(ours)
        self.theirs.append(theirs)
        if bound is not None:
            self.bounds.append(bound)

    def ratios(self):
        """A ratio for each round: both sides were measured one right after the other."""
        return [rounded(ours) / rounded(theirs)
                for ours, theirs in zip(self.ours, self.theirs) if theirs]

    @property
    def ratio(self):
        """The quotient of the two figures as they are printed."""
        theirs = rounded(median(self.theirs)) if self.theirs else 0
        return rounded(median(self.ours)) / theirs if theirs else None

    @property
    def aimed_ratio(self):
        """Where on the scale of ratios the aim lies; None: nothing is aimed at."""
        if self.bounds:
            return median(bound / theirs for bound, theirs in zip(self.bounds, self.theirs))
        return self.target

    @property
    def met(self):
        """None: told, not judged."""
        if self.bounds:
            found, aim = median(ours / most for ours, most in zip(self.ours, self.bounds)), 1
        else:
            found, aim = self.ratio, self.target
        if aim is None or found is None:
            return None
        return found <= aim if self.lower_is_better else found >= aim

    def as_json(self):
        ratios = self.ratios()
        return {**asdict(self), "ratio": self.ratio, "ratio_min": min(ratios, default=None),
                "ratio_max": max(ratios, default=None), "met": self.met}


@dataclass
class Conditions:
    """How one section was measured."""
    rounds: int             # that were asked for
    seconds: int            # of each side in a round
    took: int = 0           # seconds in all
    busy: float = 0.0       # the share of the machine's CPU time that other programs took
    complete: bool = False
    stolen: float = 0.0     # the share that a virtual machine's host withheld
    build: str = ""         # the digest of Cairn's programs
    peers: str = ""         # names and versions, if they are not those of the environment


@dataclass
class Results:
    """All of a run, or of several: a later one adds its sections."""
    environment: dict
    sections: dict = field(default_factory=dict)  # the Conditions of each, oldest first
    troubles: list = field(default_factory=list)  # what gave no figure
    rows: list = field(default_factory=list)

    def measured(self):
        return [row for row in self.rows if row.ours]

    def differences(self, earlier):
        """The page names one machine and one version of each peer, so these may not change."""
        return [name for name in ("cpu", "cores", "filesystem", "etcd", "redis", "leveldb",
                                  "rocksdb", "lmdb")
                if self.environment[name] != earlier.environment.get(name)]

    def go_on_from(self, earlier, build):
        """The same programs keep their commit, though pages may have been changed since."""
        for row in earlier.rows:
            if earlier.sections[row.section].build == build:
                self.environment["cairn"] = row.cairn
        self.sections = earlier.sections
        self.troubles, self.rows = earlier.troubles, earlier.rows

    def forget(self, section):
        self.sections.pop(section, None)
        self.rows = [row for row in self.rows if row.section != section]
        self.troubles = [text for text in self.troubles if not text.startswith(section + ": ")]

    def as_json(self):
        return {**asdict(self), "rows": [row.as_json() for row in self.measured()]}

    @classmethod
    def read(cls, path):
        with open(path) as file:
            known = json.load(file)
        names = Row.__dataclass_fields__
        known["rows"] = [Row(**{name: value for name, value in row.items() if name in names})
                         for row in known["rows"]]
        known["sections"] = {name: Conditions(**one) for name, one in known["sections"].items()}
        return cls(**known)
