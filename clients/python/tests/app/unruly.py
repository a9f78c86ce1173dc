"""An app whose code blocks, hangs and forks. A function leaves a file as its mark, and waits for another."""

import asyncio
import ctypes
import importlib
import json
import multiprocessing
import os
import pdb
import threading
import time
from pathlib import Path
from typing import Any

import pydantic

import leasehold

app = leasehold.App()
FORK = multiprocessing.get_context("fork")
local = threading.local()
gate = asyncio.Event()

for constant, seconds in json.loads(Path("constants").read_text()).items():
    module, name = constant.split(".")
    members = vars(importlib.import_module(f"leasehold._app.{module}"))
    assert name in members
    members[name] = seconds


def hold(mark: str) -> None:
    Path(mark).touch()
    deadline = time.monotonic() + 120
    while not any(Path(f"{name}.release").exists() for name in (mark, "all")) and time.monotonic() < deadline:
        time.sleep(0.01)


@app.tool
async def pay(how: str) -> None:
    Path(how).touch()


@app.tool
def pay_plain(how: str) -> None:
    Path(how).touch()


@app.tool
async def block(how: str) -> None:
    hold(how)


@app.tool
async def block_in_c(how: str) -> None:
    Path(how).touch()
    ctypes.CDLL(None).read(os.pipe()[0], ctypes.create_string_buffer(1), 1)


@app.tool
def hang(how: str) -> None:
    hold(how)


@hang.lookup
def find(how: str) -> None:
    raise leasehold.AbsentError


@app.tool
async def pay_after_gate(how: str) -> None:
    Path(how).touch()
    await gate.wait()
    Path("paid").touch()


@app.tool
async def open_gate_and_block(how: str) -> None:
    gate.set()
    hold(how)


@app.tool
async def end(how: str) -> None:
    Path(how).touch()
    try:
        await asyncio.wait_for(asyncio.Event().wait(), 0 if how == "own-timeout" else None)
    except asyncio.CancelledError:
        if how == "converted":
            raise ConnectionError from None
        raise


@app.tool
async def leave(how: str) -> None:
    async def fail() -> None:
        await asyncio.sleep(0)
        raise ExceptionGroup("unhandled errors", [ValueError("no such customer")])

    work = asyncio.to_thread(hold, how) if how == "thread" else asyncio.sleep(60 if how == "task" else 0)
    await asyncio.gather(work, fail())


leave.lookup(find)


class Report(pydantic.BaseModel):
    größe: Any


class Unwritable(pydantic.BaseModel):
    @pydantic.model_serializer
    def write(self) -> str:
        raise leasehold.RejectedError("hunter2")


@app.tool
def report(how: str) -> list[Report]:
    values = {
        "bytes": b"hunter2\x89",
        "nan": float("nan"),
        "object": threading.Event(),
        "secret": pydantic.SecretStr("hunter2"),
        "key": {"ann@example": b"\x89"},
        "serializer": Unwritable(),
    }
    return [Report(größe=values[how])]


@app.tool
def fork(how: str) -> list[int | None]:
    with FORK.Pool(2) as pool:
        total = sum(pool.map(abs, [-1, -2]))
    child = FORK.Process(target=hold, args=["terminated"])
    child.start()
    child.terminate()
    child.join(20)
    FORK.Process(target=hold, args=[how]).start()
    return [total, child.exitcode]


@app.tool
def query(how: str) -> int:
    """Like Django, it keeps a connection in its thread. It returns the number of threads."""
    local.broken = how == "drop" or getattr(local, "broken", False)
    if local.broken:
        raise ConnectionError
    return threading.active_count()


@app.workflow
async def flow(run: leasehold.Run, how: str) -> None:
    async def step() -> None:
        if how == "block":
            hold(how)
        Path(how).touch()
        if how == "debug":
            pdb.Pdb(stdin=os.fdopen(os.pipe()[0]), stdout=Path("prompt").open("w")).set_trace()  # noqa: SIM115
        await asyncio.to_thread(hold, how)

    await run.do("step", step)
