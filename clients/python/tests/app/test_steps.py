import asyncio
import contextlib
import itertools
import sys
import uuid
from typing import Any

import httpx
import pytest
from shared import CONFIG, app, evict, held, mail, parked, pay, run_of, sent, until

import leasehold
from leasehold import Run
from leasehold.testing import Env


def broken() -> int:
    raise KeyError("price")


@app.workflow
async def rejected(run: Run) -> str:
    await pay("child")
    return await pay("bad")


@app.workflow
async def handles_errors(run: Run) -> list[Any]:
    async def late() -> None:
        async with run.timeout("limit", 0.2):
            await held("late")

    async def hung() -> None:
        async with run.timeout("limit-2", 0.2):
            await run.do("hung", asyncio.Event().wait)

    await run.call("once", "once", {"to": "ann"})
    steps: list[Any] = [
        lambda: run.do("read", broken),
        lambda: pay("bad"),
        lambda: run.call("twice", "once", {"to": "ann"}),
        lambda: run.child("child", rejected),
        late,
        hung,
    ]
    seen = []
    for i, step in enumerate(steps):
        try:
            await step()
        except leasehold.StepError as error:
            seen.append([type(error).__name__, error.type, error.may_take_effect, getattr(error, "result", None)])
            # A replay with another exception would change this request.
            await run.call(f"report-{i}", mail, f"{seen[-1]} {error}")
    return seen


def test_errors_are_typed_and_equal_on_replay(env: Env) -> None:
    assert env.start(handles_errors).result() == [
        ["StepError", "KeyError", False, None],
        ["CallError", "", False, {"error": "no such account"}],
        ["RepeatError", "", True, {"to": "ann"}],
        ["ChildError", "", True, None],
        ["StepTimeoutError", "", False, None],
        ["StepTimeoutError", "", False, None],
    ]
    assert "pay late" not in sent(env)


@app.workflow
async def undoes_with_another_tool(run: Run) -> None:
    await pay.options(undo=mail)("ann")
    await pay("bad")


def test_another_tool_can_be_the_undo_of_one_call(env: Env) -> None:
    with pytest.raises(leasehold.TaskFailedError):
        env.start(undoes_with_another_tool).result()
    assert sent(env) == ["pay ann", "pay bad", "mail ann"]


@app.workflow
async def wraps(run: Run, how: str) -> None:
    await run.call("first", mail, "ann")
    if how == "group":
        await run.all(pay("bad-1"), pay("bad-2"))
        return
    try:
        await pay("bad-1")
    except leasehold.CallError as error:
        raise RuntimeError("could not pay") from error


@pytest.mark.parametrize(("how", "calls"), [("cause", 1), ("group", 2)])
def test_retry_knows_the_step_of_a_wrapped_error(env: Env, how: str, calls: int) -> None:
    task = env.start(wraps, how)
    with pytest.raises(leasehold.TaskFailedError) as failure:
        task.result()
    assert failure.value.code == "rejected"
    env.stub(pay, lambda to: "repaired")
    task._request(f"/tasks/{task.id}/retry", {"reason": "a test"})
    task.result()
    assert [tool for tool, _ in env.calls] == ["mail"] + ["pay"] * 2 * calls


@app.workflow
async def crashes(run: Run, exits: bool) -> int:
    if exits:
        sys.exit(3)
    return await run.do("read", broken)


@pytest.mark.parametrize(
    ("exits", "lines"), [(False, ["raise KeyError(", "return await run.do("]), (True, ["sys.exit(3)"])]
)
def test_page_shows_the_traceback(env: Env, exits: bool, lines: list[str]) -> None:
    task = env.start(crashes, exits)
    with pytest.raises(leasehold.TaskFailedError) as failure:
        task.result()
    assert failure.value.code == "attempts_exhausted"
    assert env._engine
    page = httpx.get(env._engine._http.base_url.join(f"/runs/{task.id}"), trust_env=False).text
    shown = page.partition("<h2>Traceback</h2>")[2].partition("</pre>")[0]
    assert all(line in shown for line in lines)
    assert "execution.py" not in shown


executions = itertools.count()


@app.workflow
async def overlapping(run: Run) -> list[str]:
    order: list[str] = []
    backwards = next(executions) % 2

    async def one(place: int, to: str) -> None:
        await asyncio.sleep(0.03 * (3 - place if backwards else place))
        order.append(await pay(to))

    first = await run.start(run.call("first", mail, "first"))
    await asyncio.gather(*itertools.starmap(one, enumerate("abac")))
    await first
    await asyncio.to_thread(mail, str(order))
    return order


def test_replay_answers_overlapping_steps_in_their_recorded_order(env: Env) -> None:
    order = env.start(overlapping).result()
    assert sorted(order) == ["paid a", "paid a", "paid b", "paid c"]
    assert [f"paid {request['to']}" for tool, request in env.calls if tool == "pay"] == order


@app.workflow
async def diverges(run: Run) -> None:
    await pay(str(uuid.uuid4()))


def test_fixture_meets_a_divergence_after_one_call(env: Env) -> None:
    with pytest.raises(AssertionError, match="blocked: the request changed"):
        env.start(diverges).result()
    assert len(env.calls) == 1


@app.tool
async def unlock(door: str, pin: str) -> None: ...


@app.workflow
async def unlocks(run: Run) -> None:
    for door, pin in [("front", "1111"), ("front", "2222"), ("back", "1111")]:
        await unlock(door, pin)


def test_derived_id_leaves_out_protected_arguments(env: Env) -> None:
    env.stub(unlock, lambda door, pin: None)
    task = env.start(unlocks)
    task.result()
    ids = [call["step_id"].split(":") for call in run_of(task, "/operations")["items"]]
    assert sorted(count for _, _, count in ids) == ["1", "1", "2"]
    assert len({digest for _, digest, _ in ids}) == 2


def test_fixture_runs_no_tool_without_a_stub(env: Env) -> None:
    with pytest.raises(AssertionError, match="tool unlock has no stub"):
        env.start(unlocks).result()


@app.workflow
async def notes(run: Run) -> None:
    undo = leasehold.Undo("mail", {"to": {"$ref": "result#/to"}})
    await run.call("note", "crm.note", {"to": "ann"}, undo=undo)
    await run.publish("quote", "quote", {"cents": 5})
    await run.sleep("forever", 86400)


def test_tool_of_another_kind_keeps_its_approval_and_is_undone(env: Env) -> None:
    task = env.start(notes)
    task.approve()
    assert task.value("quote") == {"cents": 5}
    task.cancel()
    with pytest.raises(leasehold.TaskCancelledError):
        task.result()
    assert sent(env) == ["crm.note ann", "mail ann"]


cleanups: list[str] = []


@app.workflow
async def cleans_up(run: Run) -> None:
    try:
        await run.signal("done", "done")
    finally:
        cleanups.append(run.task_id)
        await pay("clean-up")


def test_finally_makes_no_step_at_an_eviction(env: Env) -> None:
    env.use(app, CONFIG, replay=False)
    task = env.start(cleans_up)
    parked(task)
    evict(env)
    until(lambda: cleanups)
    assert run_of(task, "/operations")["items"] == []
    task.signal("done")
    task.result()
    assert (len(cleanups), sent(env)) == (2, ["pay clean-up"])


@app.tool
async def book(room: str) -> list[str]:
    raise NotImplementedError


@book.lookup
async def find_booking(room: str) -> list[str]:
    raise NotImplementedError


@app.workflow
async def books(run: Run) -> list[str]:
    return await book("a")


def test_unexecuted_call_is_sent_again_and_a_lost_one_is_looked_up(env: Env) -> None:
    keys = []

    def attempt(room: str) -> list[str]:
        keys.append(leasehold.idempotency_key())
        raise leasehold.NotExecutedError("busy") if len(keys) == 1 else TimeoutError

    def lookup(room: str) -> list[str]:
        keys.append(leasehold.idempotency_key())
        return []

    env.stub(book, attempt, lookup=lookup)
    assert env.start(books).result() == []
    assert keys == [keys[0]] * 3


def test_busy_call_is_sent_again_and_an_accepted_one_is_polled(env: Env) -> None:
    job = "vm 7/ü+%"
    outcomes = [leasehold.BusyError("locked", retry_after=0.5), leasehold.InProgressError(job)]
    polls = []

    def attempt(room: str) -> list[str]:
        raise outcomes.pop(0)

    def lookup(room: str) -> list[str]:
        polls.append(leasehold.remote_id())
        if len(polls) < 3:
            raise leasehold.InProgressError
        return polls

    env.stub(book, attempt, lookup=lookup)
    assert env.start(books).result() == [job] * 3


@app.workflow
async def stops_at_a_failure(run: Run) -> list[object]:
    good = await run.all_or_error("good", pay("ann"), run.sleep("pause", 0.1))
    try:
        await run.all_or_error("bad", run.child("waits", awaits_approval), held("unsent"), run.call("no", pay, "bad"))
    except leasehold.CallError as error:
        seen: list[object] = [*good, error.step, error.sent, error.may_take_effect]
        await run.call("report", mail, str(seen))  # a replay with another exception would change this request
        return seen
    return []


@app.workflow
async def awaits_approval(run: Run) -> None:
    await held("bob")


def test_all_or_error_ends_at_the_first_failure(env: Env) -> None:
    assert env.start(stops_at_a_failure).result() == ["paid ann", None, "no", ["waits"], True]


stalled: list[Any] = []


@app.workflow
async def stalls(run: Run) -> None:
    until(lambda: "in stalls" in stalled[0].text)


def test_stalled_loop_is_reported_with_its_stack(env: Env, caplog: pytest.LogCaptureFixture) -> None:
    stalled.append(caplog)
    env.start(stalls).result()
    assert "blocks the event loop" in caplog.text


reads: list[str] = []


@app.workflow
async def fails_beside_others(run: Run, group: bool) -> None:
    def read() -> None:
        reads.append(run.task_id)
        assert reads.count(run.task_id) > 1

    if not group:
        await asyncio.gather(run.do("read", read), pay("ann"))
        return
    async with asyncio.TaskGroup() as tasks:
        tasks.create_task(pay("bad"))
        tasks.create_task(pay("ann"))


def test_steps_behind_an_error_that_is_raised_do_not_start(env: Env) -> None:
    with pytest.raises(leasehold.TaskFailedError):
        env.start(fails_beside_others, True).result()
    assert sent(env) == ["pay bad"]
    env.start(fails_beside_others, False).result()
    assert sent(env) == ["pay bad", "pay ann"]


payees: list[str] = []


@app.workflow
async def pays_all(run: Run) -> list[str]:
    receipts = [await pay(to) for to in payees]
    await run.signal("go", "go")
    return receipts


@pytest.mark.parametrize("deployed", [["bob"], ["bob", "ann"]], ids=["changed", "inserted"])
def test_continuing_past_a_changed_argument_repeats_no_call(env: Env, deployed: list[str]) -> None:
    payees[:] = ["ann"]
    task = env.start(pays_all)
    parked(task)
    payees[:] = deployed
    evict(env)
    task.signal("go")
    run = until(lambda: (run := run_of(task)).get("blocked") and run)
    assert run["blocked"]["reason"] == "the request changed"

    def proceed() -> object:
        with contextlib.suppress(leasehold.ApiError):  # a worker is replaying it
            return task._request(f"/runs/{run['run_id']}/continue", {"blocked": run["blocked"], "reason": "a test"})
        return None

    until(proceed)
    if "ann" in deployed:
        until(lambda: "run.patched" in run_of(task)["why"])
    else:
        assert until(lambda: run_of(task).get("result")) == ["paid ann"]
    assert sent(env) == ["pay ann"]


@app.workflow
async def takes_back(run: Run) -> None:
    payment = pay("ann")
    await payment
    await run.compensate(payment)


def test_awaited_step_can_be_compensated(env: Env) -> None:
    env.start(takes_back).result()
    assert sent(env) == ["pay ann", "refund ann"]
