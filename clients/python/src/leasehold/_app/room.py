"""How many parked executions the process has memory and descriptors for. The worker evicts the others."""

import contextlib
import math
import os
import resource
import time
from collections.abc import Iterator
from pathlib import Path

# These are shares of the scarcer resource. Python seldom returns freed memory to the system, so with a single
# threshold the process would stay above it, and lose all its room for good.
_GROW_BELOW = 1 / 2
_SHED_ABOVE = 2 / 3

# A measurement lasts for this many seconds, or further executions.
_MAX_AGE = 0.5
_MAX_GROWTH = 16

_PLENTY = 1_000_000


class Room:
    def __init__(self, root: Path = Path("/")) -> None:
        self.executions = 0
        self.changes = 0
        """How often `executions` has changed."""
        self._root = root
        self._measured_at = -math.inf
        self._measured_with = 0

    def update(self, alive: int) -> None:
        """Measure again if that is due. `alive` is the current number of executions."""
        now = time.monotonic()
        if now - self._measured_at < _MAX_AGE and alive - self._measured_with < _MAX_GROWTH:
            return
        self._measured_at = now
        self._measured_with = alive
        try:
            used = max(_memory_share(self._root), _descriptor_share(self._root))
        except OSError, ValueError:  # the system is not Linux, or no descriptor is left
            used = 1
        if used < _GROW_BELOW:
            executions = _PLENTY
        elif used > _SHED_ABOVE:
            executions = 0
        else:
            executions = alive if self.executions == _PLENTY else self.executions
        self.changes += executions != self.executions
        self.executions = executions


def _descriptor_share(root: Path) -> float:
    return len(os.listdir(root / "proc/self/fd")) / resource.getrlimit(resource.RLIMIT_NOFILE)[0]


def _memory_share(root: Path) -> float:
    """Return the process's memory as a share of what it could have."""
    resident = _field(root / "proc/self/status", "VmRSS:") << 10
    free = min([_field(root / "proc/meminfo", "MemAvailable:") << 10, *_free_in_cgroups(root)])
    return resident / (resident + max(free, 1))


def _free_in_cgroups(root: Path) -> Iterator[int]:
    """Yield the bytes that are left under each limit of a container or service. An idle file cache counts as free."""
    for line in (root / "proc/self/cgroup").read_text().splitlines():
        _, controller, path = line.split(":", 2)
        if controller == "":  # cgroup v2
            names = ("memory.max", "memory.current", "inactive_file")
        elif controller == "memory":
            names = ("memory.limit_in_bytes", "memory.usage_in_bytes", "total_inactive_file")
        else:
            continue
        limit, usage, cache = names
        own = Path(path.lstrip("/"))
        for group in [own, *own.parents]:
            folder = root / "sys/fs/cgroup" / controller / group
            # A container sees only some of the groups, and the limit may be "max".
            with contextlib.suppress(FileNotFoundError, ValueError):
                free = int((folder / limit).read_text()) - int((folder / usage).read_text())
                with contextlib.suppress(FileNotFoundError, ValueError):
                    free += _field(folder / "memory.stat", cache)
                yield free


def _field(file: Path, name: str) -> int:
    words = file.read_text().split()
    return int(words[words.index(name) + 1])
