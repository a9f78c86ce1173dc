"""What starts an undo, and in which order children are undone."""

import asyncio
from collections.abc import Awaitable, Callable

import pytest
from shared import app, pay, run_of, sent, until

import leasehold
from leasehold import Run
from leasehold.testing import Env

outages: list[str] = []


def read_rate() -> int:
    if outages:
        raise OSError(outages[0])
    return 19


@app.workflow(retry_instead_of_undo=False)  # it is still accepted, and changes nothing
async def waits_for_rate(run: Run) -> int:
    await pay("ann")
    return await run.do("rate", read_rate)


@app.workflow
async def uses_up_retries(run: Run) -> int:
    await pay("ann")
    return await run.do("rate", read_rate).retry(attempts=1)


@app.workflow
async def gives_up_on_rate(run: Run) -> int:
    try:
        return await uses_up_retries(run)
    except leasehold.StepError as error:
        raise leasehold.PermanentError("no rate") from error


@app.workflow
async def sleeps_for_nan(run: Run) -> None:
    await pay("ann")
    try:
        await run.sleep("forever", float("nan"))
    except leasehold.LeaseholdError as error:
        raise RuntimeError("a framework wraps it") from error


@app.workflow
async def delegates_rate(run: Run) -> int:
    return await run.child("rate", waits_for_rate)


@app.workflow
async def fails_while_it_waits(run: Run) -> int:
    async def poll() -> None:
        await asyncio.sleep(0.2)
        read_rate()

    await pay("ann")
    if outages:
        async with asyncio.TaskGroup() as group:
            group.create_task(poll())
            await run.signal("go", "go")
    return 19


@pytest.mark.parametrize("workflow", [waits_for_rate, delegates_rate, uses_up_retries])
def test_outage_that_outlasts_the_attempts_fails_the_test_and_undoes_nothing(
    env: Env, workflow: Callable[[Run], Awaitable[int]]
) -> None:
    outages[:] = ["the service is down"]
    task = env.start(workflow)
    with pytest.raises(AssertionError, match=r"(?s)could start undos.*the service is down.*raise PermanentError"):
        task.result()
    outages.clear()
    until(lambda: run_of(task)["status"] == "succeeded")
    assert sent(env) == ["pay ann"]


def test_error_during_a_wait_undoes_nothing(env: Env) -> None:
    outages[:] = ["the service is down"]
    with pytest.raises(AssertionError, match="attempts are used up"):
        env.start(fails_while_it_waits).result()
    assert sent(env) == ["pay ann"]


def test_permanent_error_undoes(env: Env) -> None:
    outages[:] = ["the service is down"]
    with pytest.raises(leasehold.TaskFailedError):
        env.start(gives_up_on_rate).result()
    assert sent(env) == ["pay ann", "refund ann"]


def test_limit_of_the_library_undoes_nothing(env: Env) -> None:
    with pytest.raises(AssertionError, match="a duration is not a number"):
        env.start(sleeps_for_nan).result()
    assert sent(env) == ["pay ann"]


@app.workflow
async def pays_for_parent(run: Run, to: str) -> str:
    return await pay.options(inherited=True)(to)


@app.workflow
async def pays_independently(run: Run) -> None:
    for to in ("ann", "bob"):
        await run.child(to, pays_for_parent, to, independent_undo=True)
    raise leasehold.PermanentError("no")


def test_independent_children_get_their_own_undo_tasks(env: Env) -> None:
    task = env.start(pays_independently)
    with pytest.raises(leasehold.TaskFailedError):
        task.result()
    effects = task._request(f"/tasks/{task.id}/effects")["effects"]
    assert [effect["state"] for effect in effects] == ["undone", "undone"]
    assert effects[0]["undo_task_id"] != effects[1]["undo_task_id"]
