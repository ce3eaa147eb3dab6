"""Processes and files, and all that depends on /proc or /dev/shm, which macOS lacks.

Nothing here raises but own_directory. lib/base/platform.ts does the same for Node.
"""
import functools
import os
import re
import stat
from typing import List, Mapping, NamedTuple, Tuple, Union

from .interrupts import raise_if_foreign

HAS_PROC = os.path.exists("/proc/self/status")
SHARED_MEMORY = "/dev/shm" if os.path.exists("/dev/shm") else "/tmp"
ANY_START = 1
"""The start time of every live process without /proc, so that comparing start times compares liveness."""
ANCESTORS_MAX = 64
"""More ancestors than any launcher stacks up; ends a loop that a racing /proc could show."""


class ProcessFact(NamedTuple):
    """A live process above us. `name` is its command name as the kernel has it (at most 15 bytes)."""

    pid: int
    start: int
    name: str


class Facts(NamedTuple):
    """What a process knows about itself besides its environment."""

    pid: int
    proc_start: int
    boot_id: str
    uid: int
    ancestors: Tuple[ProcessFact, ...]
    pidns: int = 0
    netns: int = 0
    """Inodes of the PID and network namespaces, which tell containers of one host apart; 0: unknown."""
    pbs_nodes: int = 0
    """How many hosts PBS_NODEFILE lists. It is read only if PALS has set no PMI_SIZE."""
    rendezvous_port: str = ""
    """The port in the options of a torchrun above that may restart its ranks; empty for its default."""


def content_of(path: str) -> str:
    try:
        with open(path, encoding="utf-8", errors="replace") as file:
            return file.read()
    except OSError as error:
        raise_if_foreign(error)
        return ""


def proc_file(path: str) -> str:
    """A file below /proc, decoded like a path. Empty if it cannot be read."""
    try:
        with open("/proc/" + path, "rb") as file:
            return os.fsdecode(file.read())
    except OSError as error:
        raise_if_foreign(error)
        return ""


def shm_dir(env: Mapping[str, str]) -> str:
    given = env.get("RANKZERO_SHM_DIR")
    # A URL is reported where the settings are read.
    return given if given and "://" not in given else "%s/rankzero-%d" % (SHARED_MEMORY, os.getuid())


def is_in_memory(directory: str) -> bool:
    """By its name alone: asking the file system is what may hang."""
    return directory.startswith(SHARED_MEMORY + "/")


def _stat_of(pid: int) -> Tuple[str, List[str]]:
    """Command name, and the fields of /proc/<pid>/stat from the third (state) on; ('', []) without one."""
    text = content_of("/proc/%d/stat" % pid)
    close = text.rfind(")")
    if close < 0:
        return "", []
    return text[text.index("(") + 1:close], text[close + 2:].split(" ")


def proc_start(pid: int) -> int:
    """Field 22 of /proc/<pid>/stat, clock ticks since boot; 0 when unknown."""
    if not HAS_PROC:
        return ANY_START if is_running(pid, 0) else 0
    fields = _stat_of(pid)[1]
    return int(fields[19]) if len(fields) > 19 else 0


def is_running(pid: int, start: int) -> bool:
    """False for a zombie, too. `start`: its `proc_start`; without /proc, the PID must do."""
    if HAS_PROC and start != 0:
        fields = _stat_of(pid)[1]
        return len(fields) > 19 and int(fields[19]) == start and fields[0] not in ("Z", "X")
    try:
        os.kill(pid, 0)
    except (OSError, OverflowError) as error:
        raise_if_foreign(error)
        return False
    return True


def boot_id() -> str:
    return content_of("/proc/sys/kernel/random/boot_id").strip()


def pid_namespace() -> int:
    """Inode of our pid namespace, 0 when unknown."""
    return _namespace_inode("pid")


def _namespace_inode(kind: str) -> int:
    try:
        return os.stat("/proc/self/ns/" + kind).st_ino
    except OSError as error:
        raise_if_foreign(error)
        return 0


def _host_scope() -> str:
    """The same in all processes that have the same host name, whatever it is changed to."""
    return "%s/%d" % (boot_id(), _namespace_inode("uts"))


@functools.lru_cache(maxsize=None)
def host_name() -> str:
    """The name that the job's first process has pinned. A laptop's own name changes with the network."""
    pid, scope, name = (os.environ.get("RANKZERO_HOST_NAME", "").split(":", 2) + ["", ""])[:3]
    # Launchers also pass variables to other hosts and into containers, where the name does not apply.
    if name and scope == _host_scope() and pid.isascii() and pid.isdigit() and is_running(int(pid), 0):
        return name
    return os.uname().nodename


def pin_host_name() -> None:
    """Gives `host_name()` to the children of this process."""
    os.environ["RANKZERO_HOST_NAME"] = "%d:%s:%s" % (os.getpid(), _host_scope(), host_name())


def read_facts() -> Facts:
    pid = os.getpid()
    found: List[ProcessFact] = []
    above = os.getppid()
    while above > 0 and len(found) < ANCESTORS_MAX:
        name, fields = _stat_of(above)
        known = len(fields) > 19
        found.append(ProcessFact(above, int(fields[19]) if known else proc_start(above), name))
        above = int(fields[1]) if known else 0
    namespaces = (pid_namespace(), _namespace_inode("net"))
    launcher = (_pbs_nodes(), _rendezvous_port(found))
    return Facts(pid, proc_start(pid), boot_id(), os.getuid(), tuple(found), *namespaces, *launcher)


def _rendezvous_port(above: List[ProcessFact]) -> str:
    """As `rendezvousPort` in lib/logger/facts.ts."""
    env = os.environ
    if env.get("TORCHELASTIC_MAX_RESTARTS", "0") == "0":
        return ""
    commands = "\n".join(proc_file("%d/cmdline" % process.pid) for process in above)
    option = re.search(r"\0--rdzv[-_]endpoint[=\0]([^\0]*)", commands)
    endpoint = option[1] if option else env.get("PET_RDZV_ENDPOINT")
    master = re.search(r"\0--master[-_]port[=\0](\d+)", commands)
    found = re.search(r":(\d+)$", endpoint) if endpoint else master
    port = found[1] if found else "" if endpoint else env.get("PET_MASTER_PORT", "")
    return "" if port in ("29400", "29500") else port


def _pbs_nodes() -> int:
    if "PALS_APID" not in os.environ or "PMI_SIZE" in os.environ:
        return 0
    return len(set(content_of(os.environ.get("PBS_NODEFILE", "")).lstrip("\ufeff").split()))


def temporary_suffix() -> str:
    """Half made by a recognisable process: docs/contributing/journal.md, "Files of one instance"."""
    pid = os.getpid()
    return ".%d-%d-%d.tmp" % (pid_namespace(), pid, proc_start(pid))


OTHERS_MAY_WRITE = 0o022


class ForeignDirectory(OSError):
    """Another user could write in it."""


def own_directory(path: str) -> None:
    """mkdir -p. Raises OSError unless it is ours alone: a name in /dev/shm can be taken by anyone first."""
    os.makedirs(path, mode=0o700, exist_ok=True)
    facts = os.stat(path)
    for uid in (os.lstat(path).st_uid, facts.st_uid):
        if uid != os.getuid():
            text = "%s belongs to user %d, not to %d; refusing to use it"
            raise ForeignDirectory(text % (path, uid, os.getuid()))
    if facts.st_mode & OTHERS_MAY_WRITE:
        mode = stat.S_IMODE(facts.st_mode)
        text = "%s has mode %o and is writable by other users; refusing to use it. Run: chmod 700 %s"
        raise ForeignDirectory(text % (path, mode, path))


def write_whole(fd: int, data: "Union[bytes, bytearray, memoryview[int]]") -> None:
    """Raises OSError; a part may be there then."""
    done = 0
    while done < len(data):
        done += os.write(fd, memoryview(data)[done:])


def remove_file(path: str) -> None:
    try:
        os.unlink(path)
    except OSError as error:
        # Gone already, or the directory is read-only: the agent's next scan tries again.
        raise_if_foreign(error)


def file_system(path: str) -> str:
    """Type of the file system that `path` is on, by its device number; '' when that cannot be told."""
    try:
        device = os.stat(path).st_dev
    except OSError as error:
        raise_if_foreign(error)
        return ""
    wanted = "%d:%d" % (os.major(device), os.minor(device))
    for line in content_of("/proc/self/mountinfo").splitlines():
        fields = line.split(" ")
        if len(fields) > 2 and fields[2] == wanted and "-" in fields:
            return fields[fields.index("-") + 1]
    return ""


def free_bytes(path: str) -> int:
    """Bytes that an ordinary user may still take."""
    try:
        facts = os.statvfs(path)
    except OSError as error:
        raise_if_foreign(error)
        return 0
    return facts.f_bavail * facts.f_frsize
