"""The app of test_lifespan."""

import asyncio
import contextlib
import signal
import socket
import sys
from collections.abc import AsyncIterator
from pathlib import Path

import leasehold

pool: dict[str, asyncio.AbstractEventLoop] = {}


def note(event: str) -> None:
    with Path("events").open("a") as events:
        print(event, file=events)


@contextlib.asynccontextmanager
async def lifespan(role: str) -> AsyncIterator[None]:
    port = next(int(flag.rpartition(":")[2]) for flag in sys.argv if flag.startswith("--listen"))
    with socket.socket() as probe:
        note(f"open {role}" if probe.connect_ex(("127.0.0.1", port)) else "the port is open too early")

    def check_bind(event: str, args: tuple[object, ...]) -> None:
        if event == "socket.bind" and signal.getsignal(signal.SIGTERM) == signal.SIG_DFL:
            note("SIGTERM would kill a process whose port is open")

    sys.addaudithook(check_bind)
    pool["loop"] = asyncio.get_running_loop()
    yield
    note(f"close {role}")


app = leasehold.App(lifespan=lifespan)


@app.tool
async def query(how: str) -> bool:
    Path("started").touch()
    while not Path("finish").exists():
        await asyncio.sleep(0.01)
    note("query")
    return pool["loop"] is asyncio.get_running_loop()
