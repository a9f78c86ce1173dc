"""The ways in which a framework can call the function of a tool."""

import asyncio
import json
from concurrent.futures import ThreadPoolExecutor
from urllib.parse import quote

import pytest
from model import Server, converse, post, says
from scripted import pay, start
from shared import run_of, until

import leasehold
from leasehold import Run
from leasehold.testing import Env

pytestmark = pytest.mark.filterwarnings("ignore:coroutine .* was never awaited")


@pytest.fixture
def env(model_env: Env) -> Env:
    return model_env


def test_function_works_in_a_thread_of_the_framework_while_its_execution_is_open(env: Env) -> None:
    functions = []

    async def in_own_thread(run: Run) -> str:
        functions.append(function := pay.for_model)
        return await asyncio.wrap_future(threads.submit(lambda: asyncio.run(function("ann", 1))))

    with ThreadPoolExecutor() as threads:
        assert start(env, in_own_thread).result() == "paid"
    with pytest.raises(leasehold.LeaseholdError, match="only a workflow can call it"):
        asyncio.run(functions[-1]("ann", 2))
    assert len(env.calls) == 1


@pytest.mark.parametrize("asks_again", [False, True])
def test_function_that_is_never_awaited_blocks_the_run(env: Env, model: Server, asks_again: bool) -> None:
    async def forgets(run: Run) -> None:
        url = run.model_url("bill", "main")
        await post(url)
        told = str(pay.for_model("ann", 1))
        if asks_again:
            await post(url, messages=[{"role": "tool", "content": told}])

    model.script = [says("pay"), says("Done")]
    with pytest.raises(AssertionError, match=r"bank.pay.for_model is never awaited"):
        start(env, forgets).result()
    assert len(model.requests) == 1


def test_timeout_that_the_model_has_read_raises_at_the_end_of_its_block(env: Env, model: Server) -> None:
    async def agent(run: Run) -> object:
        url = run.model_url("bill", "main")
        try:
            async with run.timeout("limit", 0.2):
                return await converse(url, pay.options(approval=True).for_model)
        except leasehold.StepTimeoutError as error:
            await run.now("after")
            return error.may_take_effect

    model.script = [says("", ("a", "bank_pay", {"customer": "ann", "cents": 1})), says("Sorry")]
    assert start(env, agent).result() is True
    assert env.calls == []


def test_conversation_can_have_any_name(env: Env, model: Server) -> None:
    names = ["water_bill", "water bill", "water/bill", "", "ü" * 500]

    async def asks(run: Run) -> list[str]:
        return [(await post(run.model_url(name, "main")))["content"] for name in names]

    model.script = [says(str(i)) for i in range(5)]
    task = start(env, asks)
    assert task.result() == list("01234")
    assert '"water_bill.1"' in json.dumps(run_of(task, "/journal"))


@pytest.mark.parametrize("order", [1, -1])
def test_call_and_question_of_one_reply_run_one_at_a_time(env: Env, model: Server, order: int) -> None:
    async def agent(run: Run) -> list[str]:
        async def ask() -> str:
            return await run.signal("answer", "answer", str)

        return await converse(run.model_url("bill", "main", local=["ask"]), pay.for_model, ask)

    calls: list[tuple[str, str, object]] = [("a", "bank_pay", {"customer": "ann", "cents": 1}), ("b", "ask", {})]
    model.script = [says("", *calls[::order]), says("Done")]
    task = start(env, agent)
    task.signal("answer", "yes")
    assert task.result() == [*["paid", "yes"][::order], "Done"]


def test_configured_tools_are_listed_once_and_check_their_arguments(env: Env, model: Server) -> None:
    async def agent(run: Run) -> list[object]:
        url = run.model_url("bill", "main")
        [tool], _ = await asyncio.gather(run.tools("bank.*"), run.tools("bank.*"))
        await post(url, tools=[{"function": {"name": tool.name, "parameters": tool.schema}}])
        texts = [await tool.call(text) for text in ['{"customer": "ann", "cents": 1}', "{", '{"cents": 1}']]
        texts.append(await tool.call({"customer": "ann", "cents": -1}))
        return [tool.name, tool.description, tool.schema["required"], *texts]

    model.script = [says("pay")]
    told = start(env, agent).result()
    assert isinstance(told, list)
    assert told[:4] == ["bank_pay", "Pay a customer.", ["customer", "cents"], "paid"]
    for text, part in zip(told[4:], ["arguments are not valid", "arguments are not valid", "no effect"], strict=True):
        assert part in text
    assert len(env.calls) == 2


def test_run_waits_for_a_worker_with_the_listed_tools(env: Env) -> None:
    task = start(env, lambda run: run.tools("missing.*"))
    assert "missing.*" in until(lambda: run_of(task).get("cause"))["summary"]


def test_model_is_not_told_the_fixed_arguments_of_an_amended_call(env: Env) -> None:
    task = start(env, lambda _: pay.options(approval=True).for_model_with(customer="secret")(cents=9))
    waiting = f"/operations?needs_approval=true&tenant={env._tenant}"
    [call] = until(lambda: task._request(waiting)["items"])
    change = {"request": {"customer": "secret", "cents": 5}, "request_digest": call["request_digest"], "reason": "less"}
    task._request(f"/operations/{quote(call['operation_id'], safe='')}/amend", change)
    task.approve()
    assert 'this call to {"cents":5}.' in str(task.result())


def test_calls_of_listed_and_own_tools_keep_their_order(env: Env) -> None:
    async def calls(run: Run) -> None:
        [tool] = await run.tools("bank.pay")
        await asyncio.gather(tool.call({"customer": "ann", "cents": 1}), pay.for_model("ann", 2))

    start(env, calls).result()
    assert [request["cents"] for _, request in env.calls] == [1, 2]


def test_agent_that_finishes_after_a_task_retry_does_not_raise_the_old_timeout(env: Env, model: Server) -> None:
    limits = [0.2]

    async def agent(run: Run) -> object:
        async with run.timeout("limit", limits[-1]):
            await pay.options(approval=True).for_model("ann", 1)
            return (await post(run.model_url("bill", "main")))["content"]

    model.script = [says("Sorry")]
    task = start(env, agent)
    with pytest.raises(leasehold.TaskFailedError, match="StepTimeoutError"):
        task.result()
    limits.append(60)
    task._request(f"/tasks/{task.id}/retry", {"reason": "a test"})
    assert task.result() == "Sorry"
