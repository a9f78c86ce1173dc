import asyncio
import contextlib
import threading
from collections.abc import Awaitable, Callable

import pytest
from shared import CONFIG, app, held, mail, parked, pay, run_of, sent, until

import leasehold
from leasehold import Run
from leasehold.testing import Env

Code = Callable[[Run], Awaitable[object]]
MISTAKES: dict[str, tuple[Code, str]] = {}


def mistake(cure: str) -> Callable[[Code], None]:
    return lambda code: MISTAKES.__setitem__(code.__name__, (code, cure))


@mistake("cancelled the call of pay.*run.timeout")
async def step_after_wait_for(run: Run) -> None:
    await asyncio.wait_for(held("slow"), 0.1)


@mistake("cancelled the call of mail.*run.timeout")
async def step_after_an_abandoned_thread(run: Run) -> None:
    thread = asyncio.create_task(asyncio.to_thread(lambda: mail.options(approval=True)("slow")))
    await asyncio.to_thread(until, lambda: run._execution._open)
    await asyncio.wait_for(thread, 0.01)


@mistake("cancelled run.signal.*run.timeout")
async def step_after_an_abandoned_signal(run: Run) -> None:
    async with asyncio.timeout(0.5):
        await run.signal("answer", "answer")


@mistake('the call of pay is inside the function of run.do."outer".*Move it')
async def call_inside_do(run: Run) -> None:
    await run.do("outer", lambda: pay("inner"))


@mistake("the call of mail is inside the function")
async def tool_as_the_function_of_do(run: Run) -> None:
    await run.do("outer", mail, "inner")


@mistake('run.now."inner". is inside the function')
async def step_in_a_task_of_do(run: Run) -> None:
    async def inner() -> None:
        await run.now("inner")

    async def outer() -> None:
        await asyncio.gather(inner(), return_exceptions=True)

    await run.do("outer", outer)


@mistake("overlaps run.sleep.*run.start")
async def call_beside_a_sleep(run: Run) -> None:
    await asyncio.gather(run.sleep("day", 86400), pay("beside"))


@mistake("run.signal.* overlaps the call of pay")
async def signal_beside_a_call(run: Run) -> None:
    await asyncio.gather(held("beside"), run.signal("answer", "answer"))


@mistake("the call of pay is never awaited")
async def forgotten_await(run: Run) -> None:
    pay("forgotten")  # type: ignore[unused-coroutine, unused-ignore]


@mistake(r'run.call\("mail", mail')
async def plain_tool_on_the_loop(run: Run) -> None:
    mail("ann")


@mistake("a version needs a step id")
async def version_without_an_id(run: Run) -> None:
    await pay.options(version=2)("ann")


@mistake("For a tool, set `attempts`")
async def retry_of_a_call(run: Run) -> None:
    await pay("ann").retry()


@mistake("attempts must be a positive")
async def retry_without_attempts(run: Run) -> None:
    await run.do("read", int).retry(attempts=0)


@mistake("backoff must be")
async def retry_with_a_negative_backoff(run: Run) -> None:
    await run.do("read", int).retry(backoff=-1)


@mistake("timeout must be")
async def retry_without_time(run: Run) -> None:
    await run.do("read", int).retry(timeout=0)


@mistake("run.start takes futures")
async def start_of_a_local_step(run: Run) -> None:
    await run.start(run.now("now"))


@app.workflow
async def mistaken(run: Run, name: str) -> None:
    with contextlib.suppress(BaseException):  # as a framework might
        await MISTAKES[name][0](run)
    await pay("fallback")


@pytest.mark.parametrize("name", MISTAKES)
def test_misuse_blocks_even_if_it_is_caught(env: Env, name: str) -> None:
    with pytest.raises(AssertionError, match=rf"(?s){MISTAKES[name][1]}.*test_misuse.py:\d+"):
        env.start(mistaken, name).result()
    assert env.calls == []


@app.workflow
async def returns_early(run: Run, how: str) -> None:
    async def later() -> None:
        await held("late")

    match how:
        case "wait_for":
            with contextlib.suppress(TimeoutError):
                await asyncio.wait_for(held("slow"), 0.1)
        case "task":
            run.kept = asyncio.create_task(later())  # type: ignore[attr-defined]
        case "kept":
            run.kept = pay("kept")  # type: ignore[attr-defined]
        case "twice":
            await run.now("now")
            await run.now("now")


@pytest.mark.parametrize(
    ("how", "cure"),
    [("wait_for", "run.timeout"), ("task", "never awaited"), ("kept", "never awaited"), ("twice", "used twice")],
)
def test_return_does_not_hide_a_misuse(env: Env, how: str, cure: str) -> None:
    with pytest.raises(AssertionError, match=cure):
        env.start(returns_early, how).result()


go_on = threading.Semaphore(0)
corrected = threading.Event()


@app.workflow
async def overlaps_late(run: Run) -> None:
    async def later() -> None:
        await asyncio.to_thread(go_on.acquire, timeout=60)
        await pay("late")

    if corrected.is_set():
        await run.all(run.signal("answer", "answer"), pay("late"))
    else:
        await asyncio.gather(run.signal("answer", "answer"), later())


def test_misuse_of_a_parked_run_blocks_it_until_the_code_is_corrected(env: Env) -> None:
    task = env.start(overlaps_late)
    parked(task)
    revision = run_of(task)["revision"]
    go_on.release()
    blocked = until(lambda: (run := run_of(task)).get("blocked") and run)
    with pytest.raises(leasehold.ApiError, match="only corrected code"):
        task._request(f"/runs/{blocked['run_id']}/continue", {"blocked": blocked["blocked"], "reason": "a test"})

    # The next execution parks at the signal, and has yet to make its mistake.
    again = until(lambda: (run := run_of(task))["revision"] == revision + 2 and run)
    assert again.get("blocked") == blocked["blocked"]

    corrected.set()
    go_on.release()
    until(lambda: sent(env) == ["pay late"])
    task.signal("answer")
    task.result()


give_up = threading.Event()


@app.workflow
async def gives_up(run: Run) -> None:
    await pay("first")
    waiting = asyncio.ensure_future(held("second"))
    await asyncio.to_thread(give_up.wait, 60)
    waiting.cancel()
    raise leasehold.PermanentError("no approval")


def test_raising_after_an_abandoned_call_does_not_wait_for_its_approval(env: Env) -> None:
    env.use(app, CONFIG, replay=False)
    task = env.start(gives_up)
    until(lambda: run_of(task).get("cause", {}).get("kind") == "approval")
    give_up.set()
    with pytest.raises(leasehold.TaskFailedError, match="no approval"):
        task.result()
    assert sent(env) == ["pay first", "refund first"]


@app.workflow
async def retries_by_hand(run: Run) -> None:
    for i in range(50):  # on a busy machine, a round can cancel its call before that is sent
        with contextlib.suppress(TimeoutError):
            async with run.timeout(f"round-{i}", 0.5):
                await pay("ann")


def test_retry_loop_does_not_repeat_a_call_that_timed_out(env: Env) -> None:
    finish = threading.Event()
    env.stub(pay, lambda to: str(finish.wait(60)))
    task = env.start(retries_by_hand)
    try:
        until(lambda: len(env.calls) > 1 or (env.calls and run_of(task).get("blocked")))
        assert sent(env) == ["pay ann"]
    finally:
        finish.set()
    run = run_of(task)
    with pytest.raises(leasehold.ApiError, match="only corrected code"):
        task._request(f"/runs/{run['run_id']}/continue", {"blocked": run["blocked"], "reason": "a test"})
    assert "may_take_effect" in run["blocked"]["reason"]


def test_tool_does_not_run_outside_a_workflow() -> None:
    for tool in (pay, mail):
        with pytest.raises(leasehold.LeaseholdError, match="only a workflow can call it"):
            tool("ann")
