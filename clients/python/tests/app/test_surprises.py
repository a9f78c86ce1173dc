"""Ordinary Python that behaves differently in a workflow must say so."""

from datetime import UTC, datetime
from zoneinfo import ZoneInfo

import pytest
from shared import app, evict, parked, pay, run_of, sent, until

from leasehold import Run
from leasehold._app.notices import warn_once
from leasehold._app.values import codec
from leasehold.testing import Env


@app.workflow
async def cleans_up_in_finally(run: Run) -> None:
    try:
        await run.signal("go", "go")
    finally:
        await pay("cleanup")


def test_call_in_finally_of_a_cancelled_run_is_logged(env: Env, caplog: pytest.LogCaptureFixture) -> None:
    warn_once.cache_clear()
    task = env.start(cleans_up_in_finally)
    parked(task)
    task.cancel()
    evict(env)
    until(lambda: any("test_surprises.py" in line and "declare an undo" in line for line in caplog.messages))
    assert sent(env) == []


@app.workflow
async def reads_receipt(run: Run) -> str:
    return await run.call("order", pay, "ann")


def test_cause_names_a_tool_that_forgot_to_return(env: Env) -> None:
    env.stub("pay", lambda request: None)
    task = env.start(reads_receipt)
    until(lambda: "blocked" in run_of(task))
    assert "tool pay returned null" in until(lambda: run_of(task).get("cause"))["summary"]


def test_named_zone_is_reported_once(caplog: pytest.LogCaptureFixture) -> None:
    warn_once.cache_clear()
    codec(datetime).encode(datetime.now(UTC))
    assert "time zone" not in caplog.text
    codec(list[datetime]).encode([datetime.now(ZoneInfo("Europe/Berlin"))] * 2)
    assert caplog.text.count("time zone") == 1
