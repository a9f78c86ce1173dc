import annotationlib
import asyncio
import contextlib
import contextvars
import functools
import inspect
import random
import secrets
import threading
import typing
from collections.abc import Awaitable, Callable
from pathlib import Path

import httpx
import pytest
from model import Reply, Server, converse, post, says
from scripted import app, pay, start
from shared import run_of, until

import leasehold
from leasehold import Run
from leasehold.testing import Env


@pytest.fixture
def env(model_env: Env) -> Env:
    return model_env


def test_function_for_a_model_has_the_tools_name_text_and_free_parameters() -> None:
    function = pay.for_model_with(customer="ann")
    assert (function.__name__, function.__doc__) == ("bank_pay", "Pay a customer.")
    assert str(inspect.signature(function)) == "(cents: int, note: str = '') -> str"
    assert inspect.iscoroutinefunction(function)
    with pytest.raises(TypeError, match="no parameter custmer"):
        pay.for_model_with(custmer="ann")


def test_wrapper_of_a_function_for_a_model_has_its_annotations() -> None:
    wrapper = functools.wraps(pay.for_model_with(customer="ann"))(lambda: None)
    assert typing.get_type_hints(wrapper) == {"cents": int, "note": str, "return": str}
    assert annotationlib.get_annotations(wrapper, format=annotationlib.Format.STRING)["cents"] == "int"


def test_every_outcome_is_text_and_no_reply_is_requested_twice(env: Env, model: Server) -> None:
    arguments = [{"cents": 5}, {"cents": 5, "customer": "eve"}, {"cents": -1}, {"cents": "many"}]
    model.script = [says("", *((str(i), "bank_pay", a) for i, a in enumerate(arguments))), says("Done")]
    told = start(env, lambda run: converse(run.model_url("bill", "main"), pay.for_model_with(customer="ann"))).result()
    assert isinstance(told, list)
    for text, part in zip(told, ["paid", "already done", "had no effect", "not valid", "Done"], strict=True):
        assert part in text
    assert [(request["customer"], request["cents"]) for _, request in env.calls] == [("ann", 5), ("ann", -1)]
    assert [(request["model"], request["key"]) for request in model.requests] == [("large", "Bearer configured")] * 2


@pytest.mark.parametrize(
    "bad",
    [
        (503, {}),
        says("", ("a", "bank_pay", {"customer": "ann", "cents": 1}), finish="length"),
        says("", *[("a", "bank_pay", {"customer": "ann", "cents": 1})] * 2),
        says("", ("a", "invented", {})),
        says("", ("a", "bank_pay", "ann")),
    ],
    ids=["outage", "cut call", "call listed twice", "unknown function", "unreadable arguments"],
)
def test_bad_reply_goes_to_a_fallback_of_the_same_api(env: Env, model: Server, bad: Reply) -> None:
    model.script = [bad, bad, says("Done")]
    assert start(env, lambda run: converse(run.model_url("bill", "backed"), pay.for_model)).result() == ["Done"]
    assert [request["model"] for request in model.requests] == ["small", "large", "small"]


def test_third_malformed_reply_reaches_the_framework(env: Env, model: Server) -> None:
    model.script = [says("", ("a", "invented", {}))] * 3
    assert "invented" in str(start(env, lambda run: post(run.model_url("bill", "backed"))).result())
    assert len(model.requests) == 3


def test_paused_turn_reaches_the_framework(env: Env, model: Server) -> None:
    async def asks(run: Run) -> object:
        url = run.model_url("bill", "other") + "/v1/messages"
        return (await asyncio.to_thread(httpx.post, url, json={"messages": []}, trust_env=False, timeout=60)).json()

    paused = {"type": "message", "content": [{"type": "text", "text": "Searching"}], "stop_reason": "pause_turn"}
    model.script = [(200, paused)]
    assert start(env, asks).result() == paused


def test_overflow_keeps_its_code_on_a_replay(env: Env, model: Server) -> None:
    async def overflows(run: Run) -> object:
        with pytest.raises(httpx.HTTPStatusError) as refused:
            await post(run.model_url("bill", "main"))
        await run.now("after")
        return refused.value.response.json()["error"]["code"]

    model.script = [(400, {"error": {"message": "Too much", "code": "context_length_exceeded"}})]
    assert start(env, overflows).result() == "context_length_exceeded"


def test_prompt_does_not_go_to_a_proxy(env: Env, model: Server, monkeypatch: pytest.MonkeyPatch) -> None:
    async def asks(run: Run) -> None:
        url = run.model_url("bill", "main") + "/chat/completions"
        await asyncio.to_thread(httpx.post, url, json={"model": "any"}, timeout=60)

    monkeypatch.setenv("http_proxy", f"http://127.0.0.1:{model.server_port}")
    monkeypatch.setenv("no_proxy", "localhost")
    model.script = [says("Done")] * 2
    start(env, asks).result()
    assert [request["model"] for request in model.requests] == ["large"]


@pytest.mark.parametrize("limit", ["max_turns", "max_tokens"])
def test_limit_holds_before_a_request(env: Env, model: Server, limit: str) -> None:
    async def twice(run: Run) -> object:
        url = run.model_url("bill", "main", max_turns=1 if limit == "max_turns" else 9, max_tokens=115)
        return [(await post(url))["content"] for _ in range(2)]

    model.script = [says("one"), says("two")]
    task = start(env, twice)
    until(lambda: limit in str(run_of(task).get("cause")))
    assert len(model.requests) == 1
    task.signal("limits", {"max_turns": 2, "max_tokens": 999})
    assert task.result() == ["one", "two"]


@pytest.mark.parametrize(("first", "sent"), [(4, [4, 5]), (-1, [-1])])
def test_failed_write_withdraws_the_later_calls(env: Env, model: Server, first: int, sent: list[int]) -> None:
    calls = [(str(cents), "bank_pay", {"customer": "ann", "cents": cents}) for cents in (first, 5)]
    model.script = [says("", *calls), says("Done")]
    # The deprecated option is accepted, and changes nothing.
    task = start(env, lambda run: converse(run.model_url("bill", "main", stop_after_failure=False), pay.for_model))
    assert ("an earlier call of this reply" in str(task.result())) == (first < 0)
    assert [request["cents"] for _, request in env.calls] == sent


@pytest.mark.parametrize("slips", [0, 2, 3])
def test_framework_never_gets_a_write_with_an_extra_member(env: Env, model: Server, slips: int) -> None:
    offer = {"function": {"name": "bank_pay", "parameters": {"properties": {"cents": {"type": "integer"}}}}}
    model.script = [says("", ("a", "bank_pay", {"cents": 5, "dry_run": True}))] * slips
    model.script.append(says("", ("a", "bank_pay", {"cents": 5})))
    task = start(env, lambda run: post(run.model_url("bill", "main"), tools=[offer]))
    if slips == 3:
        until(lambda: "dry_run" in str(run_of(task).get("cause")))
        task.signal("retry_model")
    assert "dry_run" not in str(task.result())
    assert sum("no such member" in str(request["messages"]) for request in model.requests) == min(slips, 2)


def test_rejection_fails_the_run_and_a_retry_goes_on_from_there(env: Env, model: Server) -> None:
    calls = [(str(cents), "bank_pay", {"customer": "ann", "cents": cents}) for cents in (1, -1)]
    model.script = [says("", *calls), *[(400, {"error": {"message": "bad word"}})] * 2, says("Done")]
    task = start(env, lambda run: converse(run.model_url("bill", "main"), pay.for_model))
    with pytest.raises(leasehold.TaskFailedError, match="400"):
        task.result()
    task._request(f"/tasks/{task.id}/retry", {"reason": "a test"})
    assert "Done" in str(task.result())
    assert len(env.calls) == 2


async def time_out(request: Awaitable[object], when: Callable[[], bool]) -> None:
    """End a request as a client's timeout does, which leaves no task cancelled."""
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(None) as limit:
            waiting = asyncio.get_running_loop().run_in_executor(None, until, when)
            waiting.add_done_callback(lambda _: limit.reschedule(0))
            await request


@pytest.mark.parametrize("reaction", ["retry", "raise", "return", "call"])
def test_reply_is_kept_when_the_client_hangs_up(env: Env, model: Server, config: Path, reaction: str) -> None:
    asked = threading.Event()
    executions: list[Run] = []

    def slowly() -> Reply:
        asked.set()
        until(lambda: executions[0]._execution._over)
        return says("first")

    async def impatient(run: Run) -> object:
        executions.append(run)
        url = run.model_url("bill", "main")
        if len(executions) == 1:
            await time_out(post(url), asked.is_set)
            if reaction == "raise":
                raise leasehold.PermanentError("timed out")
            if reaction != "retry":
                return reaction == "call" and await run.call("fallback", pay, "ann", 1)
        return (await post(url))["content"]

    env.use(app, config, replay=False)
    model.script = [slowly, says("second")]
    assert start(env, impatient).result() == "first"
    assert (len(model.requests), env.calls) == (1, [])


def test_client_may_time_out_behind_the_approval_of_another_agent(env: Env, model: Server, config: Path) -> None:
    executions: list[Run] = []

    async def two_agents(run: Run) -> object:
        executions.append(run)
        paying = asyncio.create_task(pay.options(approval=True).for_model("ann", 1))
        url = run.model_url("bill", "main")
        if len(executions) == 1:
            await time_out(post(url), lambda: len(run._execution._open) == 2)
        return [(await post(url))["content"], await paying]

    env.use(app, config, replay=False)
    model.script = [says("first"), says("second")]
    task = start(env, two_agents)
    until(lambda: bool(executions) and executions[0]._execution._over)
    task.approve()
    assert task.result() == ["first", "paid"]
    assert (len(model.requests), len(env.calls)) == (1, 1)


def test_local_function_passes_a_recorded_value_to_a_tool(env: Env, model: Server) -> None:
    async def wraps(run: Run) -> object:
        async def settle(cents: int) -> str:
            return await pay.for_model(await run.do("customer", secrets.token_hex), cents)

        return await converse(run.model_url("bill", "main", local=["settle"]), settle)

    model.script = [says("", ("a", "settle", {"cents": 5})), says("Done")]
    assert start(env, wraps).result() == ["paid", "Done"]
    assert len(env.calls) == 1


def test_stall_during_a_request_is_not_taken_for_a_blocking_client(env: Env, model: Server, config: Path) -> None:
    asked = threading.Event()
    stalled = threading.Event()

    def slowly() -> Reply:
        asked.set()
        stalled.wait(60)
        return says("Done")

    async def stalls(run: Run) -> object:
        request = asyncio.create_task(post(run.model_url("bill", "main")))
        await asyncio.to_thread(asked.wait, 60)
        stalled.wait(1.5)  # as the start of a thread does on a busy machine
        stalled.set()
        return (await request)["content"]

    env.use(app, config, replay=False)
    model.script = [slowly]
    assert start(env, stalls).result() == "Done"


def test_check_that_fails_only_once_causes_no_second_call(env: Env, model: Server) -> None:
    async def checked() -> str:
        return "try again" if len(model.requests) == 1 else await pay.for_model("ann", 1)

    async def agent(run: Run) -> list[str]:
        url = run.model_url("bill", "main", local=["checked"])
        told = []
        while (await post(url, tools=[{"function": {"name": "checked"}}]))["tool_calls"]:
            told.append(await checked())
        return told

    model.script = [*[says("", ("a", "checked", {}))] * 2, says("Done")]
    assert start(env, agent).result() == ["Error: the call was not executed", "paid"]


def test_model_is_not_asked_after_a_skipped_call(env: Env, model: Server) -> None:
    async def agent(run: Run) -> None:
        url = run.model_url("bill", "main")
        await post(url)
        if not env.calls:
            await pay.for_model("ann", 1)
        await post(url)

    model.script = [says("one"), says("two")]
    with pytest.raises(AssertionError, match="has skipped the recorded call bank"):
        start(env, agent).result()
    assert len(model.requests) == 1


def test_error_does_not_quote_the_arguments_of_a_protected_tool(env: Env, model: Server) -> None:
    async def agent(run: Run) -> None:
        reply = await post(run.model_url("door", "main"), tools=[{"function": {"name": "unlock"}}])
        raise leasehold.PermanentError(str(reply))

    model.script = [says("", ("a", "unlock", {"pin": "secret-pin"}))]
    task = start(env, agent)
    with pytest.raises(leasehold.TaskFailedError, match="data rule"):
        task.result()
    assert "secret-pin" not in str(run_of(task))


def test_timeout_around_an_agent_raises_its_own_error(env: Env, model: Server) -> None:
    async def agent(run: Run) -> object:
        try:
            async with run.timeout("limit", 0.2):
                return await post(run.model_url("bill", "main"))
        except leasehold.StepTimeoutError as error:
            return error.may_take_effect

    model.script = [(503, {})] * 20
    assert start(env, agent).result() is True


@pytest.mark.parametrize("seed", range(4))
def test_generated_conversation_sends_each_accepted_call_once(env: Env, model: Server, seed: int) -> None:
    rng = random.Random(seed)
    model.script = []
    wanted: list[int] = []
    for _ in range(rng.randint(2, 5)):
        cut = says("", ("a", "bank_pay", {"cents": 999}), finish="length")
        model.script += rng.choice([[], [(503, {})], [cut], [says("", ("a", "invented", {}))]])
        # A negative amount is rejected, which ends its reply, and once_within stops a repeat of any other.
        amounts = [rng.randint(-2, 6) for _ in range(rng.randint(1, 3))]
        model.script.append(says("", *((str(i), "bank_pay", {"cents": cents}) for i, cents in enumerate(amounts))))
        wanted += amounts[: next((i + 1 for i, cents in enumerate(amounts) if cents < 0), None)]
    model.script.append(says("Done"))
    replies = len(model.script)

    async def agent(run: Run) -> None:
        async def bank_pay(cents: int) -> str:
            [listed] = await run.tools("bank.pay")
            return await listed.call({"customer": "ann", "cents": cents})

        await converse(run.model_url("bill", "backed"), bank_pay if seed % 2 else pay.for_model_with(customer="ann"))

    start(env, agent).result()
    sent = [request["cents"] for _, request in env.calls]
    assert sent == [cents for i, cents in enumerate(wanted) if cents < 0 or cents not in wanted[:i]]
    assert len(model.requests) == replies


def lookup() -> None:
    pass


async def opens_twice(run: Run, url: str) -> None:
    run.model_url("bill", "main")


async def blocks_the_loop(run: Run, url: str) -> None:
    httpx.post(f"{url}/chat/completions", json={}, trust_env=False, timeout=60)


def post_without_context(url: str) -> None:
    contextvars.Context().run(asyncio.run, post(url))


MISTAKES: dict[str, Callable[[Run, str], Awaitable[object]]] = {
    'lookup would run again.*lookup.for_model.*local=."safe", "lookup".': lambda _, url: converse(url, lookup),
    "shell would run again": lambda _, url: post(url, tools=[{"type": "namespace", "tools": [{"type": "shell"}]}]),
    "provider would call an MCP server": lambda _, url: post(url, tools=[{"type": "mcp"}]),
    "keeps state at the provider": lambda _, url: post(url, conversation="c"),
    "Write thread=False": lambda _, url: post(url, thread={"type": "create"}),
    "embeddings/chat/completions is not": lambda _, url: post(f"{url}/embeddings"),
    "speaks the API chat.*api: anthropic": lambda run, _: post(run.model_url("bill-2", "other")),
    "two requests overlap": lambda _, url: asyncio.gather(post(url), post(url)),
    "inside the function of run.do": lambda run, url: run.do("ask", post_without_context, url),
    "is opened twice": opens_twice,
    "blocks the event loop": blocks_the_loop,
}


@pytest.mark.parametrize("cause", MISTAKES)
def test_mistake_blocks_the_run_even_if_its_error_is_caught(env: Env, model: Server, cause: str) -> None:
    async def careless(run: Run) -> None:
        with contextlib.suppress(BaseException):
            await MISTAKES[cause](run, run.model_url("bill", "main", local=["safe"]))
        await run.call("after", pay, "ann", 1)

    model.script = [(503, {})] * 20
    with pytest.raises(AssertionError, match=f'model_url."bill.*{cause}'):
        start(env, careless).result()
    assert env.calls == []
