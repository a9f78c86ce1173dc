from pathlib import Path

import pytest

from leasehold._app.room import Room

MIB = 1 << 20


def write_system(root: Path, kind: str, used: int) -> None:
    """Describe a process that uses that many of the 100 MiB which its host or cgroup allows."""
    files: dict[str, object] = {
        "proc/self/fd/0": "",
        "proc/self/status": f"Name: python\nVmRSS: {used << 10} kB",
        "proc/meminfo": f"MemAvailable: {(100 - used if kind == 'host' else 9000) << 10} kB",
        "proc/self/cgroup": "5:cpu:/\n4:memory:/docker/app\n0::/pod/app",
        "sys/fs/cgroup/pod/app/memory.max": "max",
    }
    if kind == "v1":
        files["sys/fs/cgroup/memory/memory.limit_in_bytes"] = 100 * MIB
        files["sys/fs/cgroup/memory/memory.usage_in_bytes"] = used * MIB
    if kind == "v2":
        files["sys/fs/cgroup/pod/memory.max"] = 100 * MIB
        files["sys/fs/cgroup/pod/memory.current"] = (used + 25) * MIB
        files["sys/fs/cgroup/pod/memory.stat"] = f"anon 1\ninactive_file {25 * MIB}"
    for name, text in files.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(f"{text}\n")


@pytest.mark.parametrize("kind", ["host", "v1", "v2"])
def test_room_follows_the_free_memory(tmp_path: Path, kind: str) -> None:
    room = Room(tmp_path)
    reports = []
    for alive, used in [(200, 45), (300, 55), (400, 60), (500, 70), (600, 40)]:
        write_system(tmp_path, kind, used)
        room.update(alive)
        reports.append(room.executions)
    assert reports == [1_000_000, 300, 300, 0, 1_000_000]


def test_system_without_proc_has_no_room(tmp_path: Path) -> None:
    room = Room(tmp_path)
    room.update(200)
    assert room.executions == 0
