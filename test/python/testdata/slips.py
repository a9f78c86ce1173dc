"""The mistakes of test/internal/slips. The variable FIXED selects the corrected code."""

import contextlib
import math
import os
import uuid
from typing import cast

import leasehold
import service

FIXED = "FIXED" in os.environ
app = leasehold.App()


def pick[T](wrong: T, right: T) -> T:
    return right if FIXED else wrong


def step_id(key: str) -> str:
    return pick(key, leasehold.safe_id(key))


@app.tool
def charge(task: str) -> str:
    return service.call("post", task, "charge")


@charge.undo
@app.tool
def refund(task: str) -> str:
    return service.call("post", task, "refund")


@app.tool
def ship(task: str, name: str, note: str = "") -> str:
    if name == "refused":
        raise leasehold.RejectedError(note)
    return service.call("post", task, name)


@app.tool
async def rate(task: str) -> str:
    return cast(str, pick(None, task)).upper()


@app.workflow
async def shipment(run: leasehold.Run, task: str) -> None:
    await run.call("ship", ship, task, "a")


@app.workflow
async def order(run: leasehold.Run) -> None:
    await run.call("pay", charge, run.task_id)
    await globals()[run.task_id](run)


async def send(run: leasehold.Run, name: str, step: str = "") -> None:
    await run.call(step or name, ship, run.task_id, name)


def mean() -> float:
    return pick(math.nan, 0.0)


def track() -> None:
    if not FIXED:
        raise ConnectionError


async def id_twice_and_dropped_error(run: leasehold.Run) -> None:
    await send(run, "a")
    with contextlib.suppress(Exception):
        await send(run, "b", pick("a", "b"))
    await send(run, "c")


async def one_id_in_a_loop(run: leasehold.Run) -> None:
    for name in "ab":
        await send(run, name, pick("a", name))


async def key_in_a_call_id(run: leasehold.Run) -> None:
    await send(run, "a", step_id("ship-New York"))


async def key_in_a_child_id(run: leasehold.Run) -> None:
    await run.child(step_id("ann@example.com"), shipment, run.task_id)


async def bytes_in_a_step_id(run: leasehold.Run) -> None:
    await run.now(step_id("a\0"))


async def handled_invalid_id(run: leasehold.Run) -> None:
    try:
        await send(run, "a", "New York")
    except leasehold.PermanentError:
        await send(run, "b")


async def call_inside_do(run: leasehold.Run) -> None:
    await (send(run, "a") if FIXED else run.do("outer", send, run, "a"))


async def uuid_in_a_request(run: leasehold.Run) -> None:
    await run.call("a", ship, run.task_id, "a", pick(str(uuid.uuid4()), run.task_id))
    await run.do("track", track)


async def nan_from_do(run: leasehold.Run) -> None:
    await run.do("mean", mean)


async def nan_published(run: leasehold.Run) -> None:
    await run.publish("mean", "mean", mean())


async def long_reply(run: leasehold.Run) -> None:
    await run.publish("reply", "reply", "<" * (256 << 10))


async def oversized_reply(run: leasehold.Run) -> None:
    await run.publish("reply", "reply", "x" * pick(2 << 20, 1))


async def nul_in_a_request(run: leasehold.Run) -> None:
    await send(run, pick("a\0", "a"), "a")


async def nil_pointer(run: leasehold.Run) -> None:
    await send(run, cast(str, pick(None, "A")).lower())


async def deferred_call(run: leasehold.Run) -> None:
    try:
        await run.sleep("wait", 0.001)
        await send(run, "a")
    finally:
        await send(run, "release")


async def dropped_errors(run: leasehold.Run) -> None:
    for name in ("refused", "a", "b"):
        with contextlib.suppress(Exception):
            await send(run, name)


async def bug_in_a_tool(run: leasehold.Run) -> None:
    await run.call("rate", rate, run.task_id)


async def bug_in_a_models_tool(run: leasehold.Run) -> None:
    await rate.for_model(task=run.task_id)
