"""The rules of the house that a regular expression can see."""

import re

from sources import LIBRARIES, Finding
from vocabulary import check_vocabulary

LINES_MAX = 500
FUNCTION_LINES_MAX = 70
COLUMNS_MAX = 100

# A call, not a member function of that name, nor the declaration of one.
_CALL = r"(?<![\w.>:])(?<!void )(?:std::|::)?(?:{})\s*\("
_ENDS_PROCESS = re.compile(_CALL.format("exit|_exit|_Exit|quick_exit|abort|terminate|assert"))
_PRINTS = re.compile(
    _CALL.format("printf|puts|fprintf|vprintf|perror|syslog") + r"|std::(?:cout|cerr|clog)\b"
)
_SIGNALS = re.compile(
    _CALL.format("signal|sigaction|sigprocmask|pthread_sigmask") + r"|\bsignal_set\b"
)
_SLEEPS = re.compile(r"\b(?:sleep_(?:for|until)|usleep|nanosleep)\b|(?<![\w.>:])::?sleep\s*\(")
# Where a process cannot tell by itself, a loop with a deadline may pause "between two looks".
_SCRIPT_SLEEPS = re.compile(
    r"^(?!.*# between two looks).*(?:\btime\.sleep\b|import sleep\b|^\s*sleep\s+[\d$])", re.M
)
_THREADS = re.compile(
    r"\bport::Thread\b|\bstd::j?thread\b(?!::id\b)|\bstd::async\b|\bpthread_create\b"
)
_CLOCKS = re.compile(
    r"\b(?:steady|system|high_resolution)_clock::now\b|\bclock_gettime\b|\bgettimeofday\b"
    r"|\bport::read_clock\b"
)
_CHANCE = re.compile(r"\bstd::\w+_distribution\b|\bstd::random_device\b|(?<![\w.>:])s?rand\s*\(")
_GLOBAL_ALIAS = re.compile(r"^namespace (?:net|http|kv|wal|raft)\b", re.M)
_OPEN_ENDS = re.compile(r"TO" r"DO|FIX" r"ME|HA" r"CK|\bX" r"XX\b|not impl" r"emented")

# Where the real clock and the real threads live; everything else in these folders runs in the
# simulator as well.
_HOST = re.compile(
    r"^(?:kv/store/(?:host|backup_schedule)|wal/[a-z_]*executor|wal/port/"
    r"|net/asio|net/[a-z_]*clock)"
)

_WALL_CLOCK = re.compile(r"(?:\.|->)(?:wall|wall_ms|own_vote_ms)\s*\(\)|\bsystem_clock::now\b")
# These tell the peers of the machine's clock, notice that the machine has slept, or write for
# people and programs that go by that clock.
_READS_WALL_CLOCK = re.compile(
    r"^(?:kv/(?:sim/|store/audit/|store/host/certificates|node/repair/damage"
    r"|node/replica/(?:time/(?:cluster|leader_lease)_clock|member/read_permit)"
    r"|node/service/read/direct_reads"
    r"|node/hosting/(?:members/peer_admission|peers/leader_gossip|node_ticks"
    r"|runtime/tracer))|tools/kvd/kvd)"
)

_LINUX_ONLY = re.compile(
    r"<linux/|<sys/(?:epoll|eventfd|prctl|random|signalfd|timerfd|vfs)\.h>|<malloc\.h>|\"/proc/"
    r"|\b(?:O_DIRECT|SOCK_CLOEXEC|CLOCK_BOOTTIME|pthread_\w+_np|sched_[gs]etaffinity)\b"
    r"|::(?:accept4|f(?:data)?sync|pipe2|sem_init|setpriority)\("
)
_WINDOWS_ONLY = re.compile(r"\b(?:_WIN32|_WIN64|_MSC_VER|__MINGW\d+__)\b|#include <win\w+\.h>")
_POSIX_ONLY = re.compile(
    r"#include <(?:(?:sys|netinet|arpa)/\w+|unistd|fcntl|poll|pthread|netdb|dlfcn|spawn)\.h>"
    r"|\b__int128\b|\b__builtin_(?!strstr)\w+"
)


def _each(source, pattern, what, text=None):
    for match in pattern.finditer(source.code if text is None else text):
        yield Finding(source, source.line_of(match.start()), what)


def check_library_manners(source):
    """A library does not end the process, print, or take its signals. One file sees to it that its
    threads do not."""
    if source.is_cpp and source.folder in LIBRARIES:
        yield from _each(source, _ENDS_PROCESS, "a library must not end the process")
        yield from _each(source, _PRINTS, "a library must not print")
        if source.path != "wal/port/unix/process.cc":
            yield from _each(source, _SIGNALS, "a library must not touch signals")


def check_determinism(source):
    """Below the host no thread, sleep or clock; nowhere in a library chance from the library."""
    if not source.is_cpp or source.folder not in LIBRARIES:
        return
    yield from _each(source, _CHANCE, "use the seeded generator that is passed in")
    yield from _each(source, _SLEEPS, "nothing in a library may sleep")
    if source.folder in ("raft", "wal", "kv") and not _HOST.match(source.path):
        yield from _each(source, _THREADS, "no thread below the host")
        yield from _each(source, _CLOCKS, "no clock below the host: time is passed in")


def check_dates(source):
    """A node's wall clock may be wrong (docs/internals/decisions/0022-dates-and-time.md)."""
    in_a_node = source.path.startswith(("kv/", "http/", "tools/kvd/"))
    if source.is_cpp and in_a_node and not _READS_WALL_CLOCK.match(source.path):
        what = "take the date from ClusterClock, and an age from the monotonic clock or log time"
        yield from _each(source, _WALL_CLOCK, what)


def check_portability(source):
    """Some of the calls of Linux do compile for macOS, and are wrong there."""
    is_ported = source.folder in LIBRARIES or source.path.startswith("tools/kvd/")
    if not source.is_cpp or not is_ported or "/port/" in source.path:
        return
    what = "this belongs in a folder such as wal/port or net/port"
    yield from _each(source, _LINUX_ONLY, what, source.text)
    yield from _each(source, _POSIX_ONLY, what, source.text)
    if "/include/" not in source.path:
        yield from _each(source, _WINDOWS_ONLY, what, source.text)


def check_tests_do_not_sleep(source):
    """The stress test is left out, because delays are its input."""
    if source.folder != "tests" or source.path.startswith(("tests/style/", "tests/stress/")):
        return
    what = "a test waits for an event with a deadline, or moves virtual time"
    if source.is_cpp:
        yield from _each(source, _SLEEPS, what)
    else:
        yield from _each(source, _SCRIPT_SLEEPS, what)


def check_size(source):
    if len(source.lines) > LINES_MAX:
        what = f"{len(source.lines)} lines, {LINES_MAX} at most: two rooms?"
        yield Finding(source, LINES_MAX, what)
    if source.is_cpp or source.path.endswith((".py", ".capnp")):
        for number, line in enumerate(source.lines, 1):
            if len(line) > COLUMNS_MAX:
                yield Finding(source, number, f"{len(line)} columns, {COLUMNS_MAX} at most")


_NO_FUNCTION = re.compile(r"\s*(?:namespace|class|struct|enum|union|extern|template|using|\}|#|=)")


def check_function_length(source):
    """By the indentation clang-format gives: at column 0, and at 2 for members in a class."""
    if not source.is_cpp or source.folder == "tests":
        return
    began = {}
    for number, line in enumerate(source.code.split("\n"), 1):
        line = line.rstrip()
        for indent in (0, 2):
            pad = " " * indent
            if re.match(pad + r"\}", line) and indent in began:
                length = number - began.pop(indent) + 1
                if length > FUNCTION_LINES_MAX:
                    what = f"a function of {length} lines, {FUNCTION_LINES_MAX} at most"
                    yield Finding(source, number, what)
            elif re.match(pad + r"\S.*\) ?(?:const|noexcept|override|mutable| |->.*)*\{$", line):
                if not _NO_FUNCTION.match(line) and not (indent == 2 and 0 in began):
                    began[indent] = number


def check_words(source):
    is_read_each_time = source.path == "kv/include/cairn/kv/windows_macros.h"
    if source.path.endswith(".h") and not is_read_each_time and "#pragma once" not in source.lines:
        yield Finding(source, 1, "a header begins with #pragma once")
    if source.is_cpp:
        yield from _each(source, _GLOBAL_ALIAS, "our namespaces are cairn::...")
    yield from _each(source, _OPEN_ENDS, "finish it, or leave it out", source.text)


ALL = (
    check_library_manners,
    check_determinism,
    check_dates,
    check_portability,
    check_tests_do_not_sleep,
    check_size,
    check_function_length,
    check_words,
    check_vocabulary,
)
