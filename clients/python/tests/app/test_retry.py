"""Retries and progress of local steps."""

import asyncio
import contextlib
import dataclasses
import json
import threading

import pytest
from shared import CONFIG, app, pay, run_of, sent
from test_deploys import deploy, started

import leasehold
from leasehold import Run
from leasehold.testing import Env

errors: list[Exception] = []


@dataclasses.dataclass
class Rate:
    percent: int = 0


def flaky() -> Rate:
    if errors:
        raise errors.pop(0)
    return Rate(19)


@app.workflow
async def only_reads_rate(run: Run) -> int:
    return (await run.do("rate", flaky).retry(attempts=3, backoff=3600)).percent


@app.workflow
async def reads_rate(run: Run) -> int:
    await pay("ann")
    return await only_reads_rate(run)


@pytest.fixture(autouse=True)
def fast(env: Env) -> None:
    env.use(app, CONFIG, speed=100_000)


def test_step_is_retried_without_an_attempt_of_the_run(env: Env) -> None:
    errors[:] = [OSError(), OSError()]
    task = env.start(reads_rate)
    assert task.result() == 19
    assert "rate/3" in str(run_of(task, "/journal"))


def test_permanent_error_fails_the_run(env: Env) -> None:
    errors[:] = [leasehold.PermanentError("down")] * 5
    with pytest.raises(leasehold.TaskFailedError, match="down"):
        env.start(reads_rate).result()
    assert len(errors) == 4


def test_last_error_fails_a_run_with_nothing_to_undo(env: Env) -> None:
    errors[:] = [OSError("down")] * 5
    task = env.start(only_reads_rate)
    with pytest.raises(leasehold.TaskFailedError, match="down"):
        task.result()
    assert len(errors) == 2
    retried = [(s["status"], s["attempts"]) for s in run_of(task, "/steps")["items"] if s.get("attempts", 1) > 1]
    assert retried == [("failed", 3)]


def test_bug_in_a_retried_step_undoes_nothing(env: Env) -> None:
    errors[:] = [AttributeError("typo")] * 100
    with pytest.raises(AssertionError, match="bug: AttributeError"):
        env.start(reads_rate).result()
    assert sent(env) == ["pay ann"]
    assert len(errors) <= 97


@dataclasses.dataclass
class RenamedRate:
    share: int = 0


def test_retries_can_be_removed_under_a_live_run(env: Env) -> None:
    errors[:] = [OSError()]
    task = started(env, lambda run: run.do("rate", flaky).retry())
    errors[:] = [OSError()] * 100
    deploy(env, task, before=lambda run: run.do("rate", flaky))
    assert task.result() == {"percent": 19}


def test_renamed_field_of_a_later_attempt_blocks(env: Env) -> None:
    errors[:] = [OSError()]
    task = started(env, lambda run: run.do("rate", flaky).retry())
    deploy(env, task, before=lambda run: run.do("rate", RenamedRate).retry())
    with pytest.raises(AssertionError, match="with field share"):
        task.result()


@app.workflow
async def answers_late(run: Run) -> str:
    attempts: list[None] = []

    async def read() -> str:
        attempts.append(None)
        if len(attempts) == 2:
            await asyncio.Event().wait()
        while len(attempts) == 1:
            with contextlib.suppress(asyncio.CancelledError):
                await asyncio.sleep(0.01)
        return "late"

    return await run.do("read", read).retry(attempts=2, timeout=0.3)


def test_late_result_does_not_answer_the_next_attempt(env: Env) -> None:
    with pytest.raises(leasehold.TaskFailedError, match=r"StepTimeoutError.*timeout of 300ms"):
        env.start(answers_late).result()


seen = threading.Semaphore(0)


def index() -> None:
    leasehold.progress(f"{len(errors)} to fail")
    assert seen.acquire(timeout=60)
    flaky()


@app.workflow
async def reports(run: Run) -> None:
    leasehold.progress("outside")
    await run.do("index", index).retry()
    await run.do("again", index)


def test_progress_of_each_attempt_reaches_the_event_stream(env: Env) -> None:
    errors[:] = [OSError()]
    task = env.start(reports)
    assert env._engine
    events = []
    with env._engine._http.stream("GET", f"/tasks/{task.id}/stream") as stream:
        for event in (json.loads(line[5:]) for line in stream.iter_lines() if line.startswith("data:")):
            events.append(f"{event['step_id']}: {event['text']}" if "text" in event else event["type"])
            if "text" in event:
                seen.release()
    assert events[1:-1:2] == ["index: 1 to fail\n", "index: 0 to fail\n", "again: 0 to fail\n"]
    assert events[2::2] == ["discard"] * 3
