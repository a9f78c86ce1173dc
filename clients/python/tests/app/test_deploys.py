"""Workflows whose code changes while they wait. A test deploys by changing RELEASE."""

import asyncio
import dataclasses
from collections.abc import Awaitable, Callable
from typing import Any

import pydantic
import pytest
from shared import app, body, evict, parked, pay, run_of, sent, until

import leasehold
from leasehold import Run
from leasehold.testing import Env, Task

RELEASE: dict[str, Callable[[Run], Awaitable[object]]] = {}


class Item(pydantic.BaseModel):
    cents: int


@app.tool
async def bill_items(items: list[Item]) -> str:
    return "billed"


@app.workflow
async def deployed(run: Run) -> object:
    result = await RELEASE["before"](run)
    await run.signal("go", "go")
    return await RELEASE["after"](run) or result


async def nothing(run: Run) -> None: ...


def started(env: Env, before: Callable[[Run], Awaitable[object]]) -> Task[object]:
    env.stub(bill_items, body(bill_items))
    RELEASE.update(before=before, after=nothing)
    task = env.start(deployed)
    parked(task)
    return task


def deploy(env: Env, task: Task[object], **code: Callable[[Run], Awaitable[object]]) -> None:
    RELEASE.update(code)
    evict(env)
    task.signal("go")


@dataclasses.dataclass
class Address:
    country: str = "DE"


class NewItem(pydantic.BaseModel):
    amount: int = pydantic.Field(validation_alias=pydantic.AliasChoices("amount", "cents"))
    address: Address = Address()


@leasehold.App().tool(name="bill_items")
async def new_bill_items(items: list[NewItem], currency: str = "EUR") -> str:
    raise AssertionError


@pytest.mark.parametrize("currency", ["EUR", "JPY"])
def test_recorded_call_matches_despite_new_defaults_and_aliases(env: Env, currency: str) -> None:
    task = started(env, lambda run: bill_items([Item(cents=1), Item(cents=2)]))
    deploy(env, task, before=lambda run: new_bill_items([NewItem(amount=1), NewItem(amount=2)], currency))
    if currency == "EUR":
        assert task.result() == "billed"
    else:
        assert "/currency" in until(lambda: run_of(task).get("blocked_detail"))["fields"]
        task.cancel()
    assert len(env.calls) == 1


def typo() -> Any:
    return "".uper()  # type: ignore[attr-defined]


async def in_the_workflow(run: Run) -> None:
    typo()


async def in_a_task_group(run: Run) -> None:
    async def raises() -> None:
        await asyncio.sleep(0.2)
        typo()

    async with asyncio.TaskGroup() as group:
        group.create_task(run.signal("never", "never"))
        group.create_task(raises())


async def missing_module(run: Run) -> None:
    __import__("no_such_module")


async def not_a_number(run: Run) -> float:
    return float("nan")


NOT_A_STRING: Any = 5


@app.workflow
async def greets(run: Run, name: str) -> None: ...


@pytest.mark.parametrize(
    ("bug", "kind"),
    [
        (in_the_workflow, "AttributeError"),
        (in_a_task_group, "AttributeError"),
        (lambda run: run.do("step", typo), "AttributeError"),
        (missing_module, "ModuleNotFoundError"),
        (not_a_number, "TypeError"),
        (lambda run: pay(NOT_A_STRING), "arguments do not fit"),
        (lambda run: run.child("child", greets, NOT_A_STRING), "arguments do not fit"),
    ],
)
def test_bug_blocks_the_run_until_a_fix(env: Env, bug: Callable[[Run], Awaitable[object]], kind: str) -> None:
    task = started(env, lambda run: pay("ann"))
    deploy(env, task, after=bug)
    run = until(lambda: (run := run_of(task)).get("blocked_detail") and run)
    assert f"the code has a bug: {kind}" in run["cause"]["summary"]
    assert "Traceback" in run["blocked_detail"]["traceback"] or bug is not_a_number
    RELEASE["after"] = nothing
    until(lambda: run_of(task)["status"] == "succeeded")
    assert sent(env) == ["pay ann"]


def test_error_that_is_raised_on_purpose_still_undoes(env: Env) -> None:
    async def gives_up(run: Run) -> None:
        try:
            await run.do("step", typo)
        except leasehold.StepError as error:
            raise leasehold.PermanentError("no quote") from error

    task = started(env, lambda run: pay("ann"))
    deploy(env, task, after=gives_up)
    until(lambda: sent(env) == ["pay ann", "refund ann"])
