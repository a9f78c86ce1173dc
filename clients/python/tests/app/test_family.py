"""Signals between a parent and its children, and run.try_signal."""

import asyncio
import dataclasses
from collections.abc import Awaitable, Callable

import pydantic
import pytest
from shared import app, pay, run_of, sent, until
from test_deploys import Item, NewItem, deploy, nothing, started

from leasehold import Received, Run
from leasehold.testing import Env, Task

Code = Callable[[Run], Awaitable[object]]


def blocked(task: Task[object]) -> str:
    return str(until(lambda: (run := run_of(task)).get("blocked") and run)["why"])


@app.workflow
async def doubler(run: Run) -> None:
    item = await run.signal("item", "item", Item)
    await run.signal_parent("doubled", "doubled", Item(cents=item.cents * 2))
    await run.signal_parent("done", "done")


@app.workflow
async def asks_children(run: Run) -> list[object]:
    early = await run.try_signal("early", "doubled", Item)
    children = [await run.start(run.child(id, doubler)) for id in ("a", "b")]
    await run.signal_child("to-a", children[0], "item", Item(cents=1))
    await run.signal_child("to-b", "b", "item", {"cents": 2})
    await run.all(*children)
    await run.signal_child("late", "a", "item", Item(cents=3))
    items = [await run.try_signal(f"doubled-{i}", "doubled", Item) for i in range(3)]
    null = await run.try_signal("done", "done")
    return [early, sorted(item.data.cents for item in items if item), null == Received(None)]


def test_family_exchanges_signals_once(env: Env) -> None:
    assert env.start(asks_children).result() == [None, [2, 4], True]


def test_try_signal_skips_data_that_does_not_fit(env: Env) -> None:
    async def drains(run: Run) -> list[int | None]:
        found = [await run.try_signal(f"n-{i}", "n", int) for i in range(3)]
        return [signal.data if signal else None for signal in found]

    task = started(env, nothing)
    for data in ("text", 0, None, 7):
        task.signal("n", data)
    deploy(env, task, after=drains)
    assert task.result() == [0, 7, None]


def test_replay_finds_no_signal_where_there_was_none(env: Env) -> None:
    async def before(run: Run) -> bool:
        return await run.try_signal("try", "n", int) is None

    task = started(env, before)
    task.signal("n", 1)
    deploy(env, task)
    assert task.result() is True


def test_try_signal_notices_a_renamed_field(env: Env) -> None:
    class Renamed(pydantic.BaseModel):
        amount: int = 0

    def receives(type: type[pydantic.BaseModel]) -> Code:
        async def code(run: Run) -> None:
            await run.child("child", signals_its_parent)
            assert await run.try_signal("try", "item", type)

        return code

    task = started(env, receives(Item))
    until(lambda: "go" in run_of(task)["why"])
    deploy(env, task, before=receives(Renamed))
    assert "Renamed" in str(until(lambda: (run := run_of(task)).get("blocked") and run))


@app.workflow
async def signals_its_parent(run: Run) -> None:
    await run.signal_parent("report", "item", Item(cents=1))


@app.workflow
async def listens(run: Run) -> object:
    return await run.signal("item", "item")


def sends(data: object, name: str = "item") -> Code:
    async def code(run: Run) -> object:
        await run.signal_child("send", await run.start(run.child("child", listens)), name, data)
        return "sent"

    return code


@dataclasses.dataclass
class WiderItem:
    cents: int
    currency: str = "EUR"


@pytest.mark.parametrize("data", [NewItem(amount=1), WiderItem(1)])
def test_sent_signal_matches_despite_new_defaults_and_aliases(env: Env, data: object) -> None:
    task = started(env, sends(Item(cents=1)))
    deploy(env, task, before=sends(data))
    assert task.result() == "sent"


@pytest.mark.parametrize("edited", [sends(WiderItem(1, "JPY")), sends(Item(cents=1), "other")])
def test_changed_signal_blocks_the_sender(env: Env, edited: Code) -> None:
    task = started(env, sends(Item(cents=1)))
    deploy(env, task, before=edited)
    assert "the sent signal changed" in blocked(task)


@pytest.mark.parametrize(
    "bug",
    [
        lambda run: run.signal_parent("send", "item"),
        lambda run: run.signal_child("send", "absent", "item"),
        lambda run: run.signal_child("send", "", "item"),
        sends(1, "no name"),
        sends(float("nan")),
    ],
)
def test_signal_that_cannot_be_sent_undoes_nothing(env: Env, bug: Code) -> None:
    task = started(env, lambda run: pay("ann"))
    deploy(env, task, after=bug)
    assert "the code has a bug" in blocked(task)
    assert sent(env) == ["pay ann"]


def test_replay_keeps_a_signal_after_the_start_of_its_child(env: Env) -> None:
    async def racing(run: Run, delay: float) -> None:
        async def start() -> None:
            await asyncio.sleep(delay)
            await run.start(run.child("child", listens))

        await asyncio.gather(start(), run.signal_child("send", "child", "item"), run.try_signal("try", "n"))

    async def in_order(run: Run) -> None:
        await run.start(run.child("child", listens))
        await run.signal_child("send", "child", "item")
        await run.try_signal("try", "n")

    task = started(env, in_order)
    deploy(env, task, before=lambda run: racing(run, 0.1))
    assert task.result() is None


def test_signal_to_a_child_that_another_task_awaits_is_refused(env: Env) -> None:
    task = started(env, nothing)
    deploy(env, task, after=lambda run: asyncio.gather(run.child("c", listens), run.signal_child("s", "c", "item")))
    assert "Start the child with run.start" in blocked(task)
