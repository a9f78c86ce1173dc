"""A user's tests with the pytest fixture, which must expose a saver that outlives an execution."""

import asyncio
import operator
from typing import Annotated, TypedDict

import pytest
from langgraph.checkpoint.memory import InMemorySaver
from langgraph.graph import START, StateGraph
from leasehold import Run

from .billing import app, wire

BILLS = ["rent", "water", "power"]
shared_saver = InMemorySaver()


class State(TypedDict):
    bills: Annotated[list[str], operator.add]


@app.workflow
async def settle(run: Run, shared: bool) -> None:
    async def pay_all(state: State):
        for bill in state["bills"]:
            # The second payment is rejected, which ends the run. for_model would return that as text, and
            # the next repeated payment could then fail the fixture's teardown.
            await asyncio.to_thread(wire, run.task_id, bill)

    builder = StateGraph(State).add_node(pay_all).add_edge(START, "pay_all")
    graph = builder.compile(checkpointer=shared_saver if shared else InMemorySaver())
    await graph.ainvoke({"bills": BILLS}, {"configurable": {"thread_id": run.task_id}})


@pytest.fixture
def env(leasehold_env):
    paid = []

    def pay(task, name):
        assert name not in paid, f"{name} is paid twice"
        paid.append(name)
        return "receipt"

    leasehold_env.use(app)
    leasehold_env.stub(wire, pay)
    return leasehold_env


def test_saver_of_the_workflow_pays_once(env):
    env.start(settle, False).result()
    assert [request["name"] for _, request in env.calls] == BILLS


def test_saver_of_the_module_fails_the_test(env):
    with pytest.raises(AssertionError, match="rent is paid twice"):
        env.start(settle, True).result()
