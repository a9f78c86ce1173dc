"""All tests add their workflows to one app, so that they share an engine."""

import contextlib
import re
import threading
import time
from collections.abc import AsyncIterator, Callable
from pathlib import Path
from typing import Any

import leasehold
from leasehold.testing import Env, Task

CONFIG = Path(__file__).with_name("leasehold.yaml")

roles: list[str] = []
"""Those whose lifespan is open."""


@contextlib.asynccontextmanager
async def lifespan(role: str) -> AsyncIterator[None]:
    roles.append(role)
    yield
    roles.remove(role)


app = leasehold.App(lifespan=lifespan)


@app.tool
async def pay(to: str) -> str:
    if to.startswith("bad"):
        raise leasehold.RejectedError("no such account")
    return f"paid {to}"


@pay.undo
@app.tool
async def refund(result: str, to: str) -> None: ...


@app.tool
def mail(to: str) -> str:
    return f"mailed {to}"


held = pay.options(approval=True)


def body(tool: Any) -> Any:
    return tool.__wrapped__


def sent(env: Env) -> list[str]:
    return [f"{tool} {request['to']}" for tool, request in env.calls]


def until[T](condition: Callable[[], T]) -> T:
    deadline = time.monotonic() + 60
    while not (value := condition()):
        assert time.monotonic() < deadline
        threading.Event().wait(0.02)
    return value


def run_of(task: Task[Any], part: str = "") -> Any:
    return task._request(f"/runs/{task._request(f'/tasks/{task.id}')['active_run_id']}{part}")


def parked(task: Task[Any]) -> None:
    """Wait until the run is parked at a signal."""
    until(lambda: re.match("waiting for (?!.*operation)", run_of(task)["why"]))


def evict(env: Env) -> None:
    """End the parked executions, as a deploy does."""
    assert env._engine
    server = env._engine.servers.workflows
    old = set(server.connections)
    for execution in old:
        server.loops.code.put(execution.drain)
    until(lambda: not old & set(server.connections))
