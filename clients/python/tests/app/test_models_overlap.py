"""Local steps that run beside each other."""

import asyncio
import functools
import threading
from pathlib import Path

import pytest
from model import Reply, Server, post, says
from scripted import app, pay, start
from shared import run_of, until

import leasehold
from leasehold import Run
from leasehold.testing import Env


@pytest.fixture
def env(model_env: Env) -> Env:
    return model_env


def test_ten_agents_ask_at_once(env: Env, model: Server) -> None:
    together = threading.Barrier(10, timeout=60)
    model.script = [lambda: says(str(together.wait()))] * 10

    async def agents(run: Run) -> list[int]:
        replies = await asyncio.gather(*(post(run.model_url(f"search-{i}", "main")) for i in range(10)))
        return sorted(int(reply["content"]) for reply in replies)

    assert start(env, agents).result() == list(range(10))
    assert len(model.requests) == 10


@pytest.mark.parametrize("first", ["guard", "agent"])
@pytest.mark.parametrize("guard", ["model", "function"])
@pytest.mark.parametrize("verdict", ["refused", "allowed"])
def test_no_call_overtakes_a_guardrail(env: Env, model: Server, first: str, guard: str, verdict: str) -> None:
    asked = threading.Event()
    paying = threading.Event()
    judged = threading.Event()

    def answer() -> Reply:
        asked.set()
        assert first == "agent" or judged.wait(60)
        return says("pay")

    def judge() -> str:
        assert (paying if first == "agent" else asked).wait(60)
        return verdict

    async def guarded(run: Run) -> object:
        async def agent() -> str:
            await post(run.model_url("agent", "main"), user="agent")
            paying.set()
            return await pay.for_model("ann", 1)

        work = asyncio.create_task(agent())
        if guard == "model":
            found = (await post(run.model_url("guard", "main"), user="guard"))["content"]
        else:
            found = await run.do("guard", judge)
        if found == "refused":
            work.cancel()
        judged.set()
        outcome = found if found == "refused" else await work
        await run.sleep("later", 0)
        return outcome

    model.by_user = {"agent": answer, "guard": lambda: says(judge())}
    task = start(env, guarded)
    assert (task.result(), len(env.calls)) == (("refused", 0) if verdict == "refused" else ("paid", 1))
    if verdict == "refused" and first == "guard":
        assert "agent.1" not in str(run_of(task, "/journal"))


def test_agent_can_be_cancelled_at_any_moment_of_sending(env: Env, model: Server) -> None:
    # On a replay a guardrail answers at once, so its agent may be connecting, writing or waiting.
    async def cancels(iterations: int, run: Run) -> str:
        work = asyncio.create_task(post(run.model_url("agent", "main"), user="agent"))
        for _ in range(iterations):
            await asyncio.sleep(0)
        work.cancel()
        await run.sleep("later", 0)
        return "done"

    over = threading.Event()
    model.by_user = {"agent": lambda: says(str(over.wait(60)))}
    try:
        for iterations in range(30):
            assert start(env, functools.partial(cancels, iterations)).result() == "done"
    finally:
        over.set()


def test_url_takes_no_request_after_a_cancelled_one(env: Env, model: Server) -> None:
    async def asks_again(run: Run) -> None:
        url = run.model_url("bill", "main")
        request = asyncio.create_task(post(url))
        await asyncio.to_thread(until, lambda: model.requests)
        request.cancel()
        await post(url)

    model.script = [(503, {})] * 20
    with pytest.raises(AssertionError, match="earlier request was cancelled"):
        start(env, asks_again).result()


def test_sixteen_functions_of_all_run_at_once(env: Env) -> None:
    running: set[int] = set()
    counts: list[int] = []

    async def read(number: int) -> int:
        running.add(number)
        counts.append(len(running))
        while len(counts) < 16:
            await asyncio.sleep(0.05)
        running.remove(number)
        return number

    async def reads(run: Run) -> list[object]:
        return await run.all(run.call("pay", pay, "ann", 1), *(run.do(f"read-{i}", read, i) for i in range(40)))

    assert start(env, reads).result() == ["paid", *range(40)]
    assert (len(counts), max(counts)) == (40, 16)


def test_retries_of_all_overlap(env: Env) -> None:
    reads: list[str] = []
    together = threading.Barrier(3, timeout=10)

    def read(id: str) -> str:
        reads.append(id)
        if reads.count(id) < 3:
            raise OSError
        together.wait()
        return id

    task = start(env, lambda run: run.all(*(run.do(id, read, id).retry(backoff=0.1) for id in "abc")))
    assert task.result() == list("abc")


def test_functions_under_gather_run_one_at_a_time(env: Env) -> None:
    session = asyncio.Lock()

    async def read() -> bool:
        shared = session.locked()
        async with session:
            await asyncio.sleep(0.05)
        return shared

    assert start(env, lambda run: asyncio.gather(*(run.do(id, read) for id in "abc"))).result() == [False] * 3


def test_task_retry_repeats_only_the_failed_functions_of_all(env: Env) -> None:
    reads: list[str] = []

    async def read(name: str) -> str:
        reads.append(name)
        if name.startswith("bad") and reads.count(name) == 1:
            raise leasehold.PermanentError("down")
        if name == "flaky" and reads.count(name) == 1:
            raise OSError
        await asyncio.sleep(0.1)
        return name

    names = ["bad-1", "good", "flaky", "bad-2"]
    task = start(env, lambda run: run.all(*(run.do(name, read, name).retry(backoff=0) for name in names)))
    with pytest.raises(leasehold.TaskFailedError):
        task.result()
    task._request(f"/tasks/{task.id}/retry", {"reason": "a test"})
    assert task.result() == names
    assert [reads.count(name) for name in names] == [2, 1, 2, 2]


def test_timeout_ends_the_functions_of_all(env: Env) -> None:
    async def hangs(run: Run) -> list[str]:
        with pytest.raises(ExceptionGroup) as group:
            async with run.timeout("limit", 0.2):
                await run.all(*(run.do(id, asyncio.Event().wait) for id in "ab"))
        await run.now("after")
        return [type(error).__name__ for error in group.value.exceptions]

    assert start(env, hangs).result() == ["StepTimeoutError"] * 2


def test_functions_that_finish_during_a_shutdown_are_kept(env: Env, config: Path) -> None:
    reads: list[str] = []

    async def reading(run: Run) -> list[str]:
        async def read(id: str) -> str:
            reads.append(id)
            if len(reads) == 4:
                run._execution.drain()
            while len(reads) < 4:
                await asyncio.sleep(0)
            return id

        return await run.all(*(run.do(id, read, id) for id in "abcd"))

    env.use(app, config, replay=False)
    assert start(env, reading).result() == sorted(reads) == list("abcd")


def test_request_of_a_function_is_refused_beside_other_tasks(env: Env, model: Server) -> None:
    task = start(env, lambda run: run.all(*(run.do(id, post, run.model_url(id, "main")) for id in "ab")))
    with pytest.raises(AssertionError, match="model_url is inside the function of run"):
        task.result()
    assert model.requests == []
