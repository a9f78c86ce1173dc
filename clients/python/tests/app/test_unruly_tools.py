import contextlib
import os
import signal
import time
from collections.abc import Iterator
from http.client import HTTPConnection
from pathlib import Path

import pytest
from server import Unruly
from shared import until


@pytest.fixture(scope="module")
def tools(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Unruly]:
    constants = {"thread_pool._IDLE": 0.1, "stalls._STALLED_AFTER": 0.5}
    with Unruly("tools", tmp_path_factory.mktemp("tools"), constants) as server:
        yield server


def outcome(call: HTTPConnection) -> str:
    with contextlib.closing(call):
        headers = call.getresponse().headers
    return f"{headers['Leasehold-Outcome']} {headers.get('Leasehold-Ended', '')}".strip()


def readiness(tools: Unruly) -> int:
    with contextlib.closing(HTTPConnection(*tools.address, timeout=60)) as probe:
        probe.request("GET", "/readyz")
        return probe.getresponse().status


@contextlib.contextmanager
def frozen(tools: Unruly) -> Iterator[None]:
    readiness(tools)
    tools.process.send_signal(signal.SIGSTOP)
    until(lambda: os.waitpid(tools.process.pid, os.WUNTRACED | os.WNOHANG)[0])
    try:
        yield
    finally:
        tools.process.send_signal(signal.SIGCONT)


@contextlib.contextmanager
def blocked(tools: Unruly, tool: str = "block") -> Iterator[None]:
    mark = f"block-{time.monotonic_ns()}"
    call = tools.start(tool, mark)
    try:
        yield
    finally:
        tools.release(mark)
    assert outcome(call) == "succeeded"


@pytest.mark.parametrize("stall", ["frozen", "blocked"])
def test_call_does_not_start_after_its_caller_has_hung_up(tools: Unruly, stall: str) -> None:
    before = tools.log.count("was not started")
    marks = [f"{stall}-{i}" for i in range(40)]
    with frozen(tools) if stall == "frozen" else blocked(tools):
        calls = [tools.send("pay" if i % 2 else "pay_plain", mark) for i, mark in enumerate(marks)]
        if stall == "blocked":
            readiness(tools)  # the server has now read the calls
        for call in calls:
            call.close()
    until(lambda: tools.log.count("was not started") - before + sum(map(tools.has, marks)) == len(marks))
    assert not any(map(tools.has, marks))


def test_time_in_the_socket_buffer_counts_towards_the_limit(tools: Unruly) -> None:
    with frozen(tools):
        call = tools.send("pay", "late", limit=500)  # it stays connected, as behind a proxy
        expiry = time.monotonic() + 0.5
        until(lambda: time.monotonic() > expiry)
    assert outcome(call) == "not_executed"
    assert not tools.has("late")


def test_blocked_loop_is_reported_and_delays_no_response(tools: Unruly) -> None:
    plain = tools.start("hang", "beside")
    with blocked(tools):
        tools.release("beside")
        assert outcome(plain) == "succeeded"
        assert outcome(tools.send("pay", "behind", limit=200)) == "not_executed"
        until(lambda: readiness(tools) == 503)
        assert "in block\n    hold(how)" in tools.log
    until(lambda: readiness(tools) == 200)
    assert not tools.has("behind")


def test_function_takes_no_step_after_a_stall_past_its_limit(tools: Unruly) -> None:
    call = tools.start("pay_after_gate", "waiting", limit=500)
    with blocked(tools, "open_gate_and_block"):
        assert outcome(call) == "unknown limit"
    until(lambda: tools.has("paid") or "pay_after_gate was cancelled" in tools.log)
    assert not tools.has("paid")


def test_only_a_functions_own_error_counts_as_raised(tools: Unruly) -> None:
    assert outcome(tools.send("end", "own-timeout")) == "unknown raised"
    assert outcome(tools.start("end", "converted", limit=200)) == "unknown limit"
    response = tools.start("end", "cancelled", limit=200).getresponse()
    assert (response.status, response.headers["Leasehold-Ended"]) == (500, "limit")
    for text in (response.read().decode(), tools.log):
        assert "limit of 0.2s. If it needs longer, raise `timeout`" in text


def test_plain_def_stays_in_progress_past_its_limit(tools: Unruly) -> None:
    assert outcome(tools.start("hang", "overdue", limit=200)) == "unknown limit"
    assert outcome(tools.send("hang/lookup", "overdue")) == "in_progress"
    tools.release("overdue")
    until(lambda: outcome(tools.send("hang/lookup", "overdue")) == "absent")


@pytest.mark.parametrize(("work", "lookup"), [("nothing", "absent"), ("task", "absent"), ("thread", "in_progress")])
def test_work_that_outlives_an_error_is_reported(tools: Unruly, work: str, lookup: str) -> None:
    with contextlib.closing(tools.send("leave", work)) as call:
        response = call.getresponse()
        assert b"ValueError: no such customer" in response.read()
    assert outcome(tools.send("leave/lookup", work)) == lookup
    tools.release(work)
    until(lambda: outcome(tools.send("leave/lookup", work)) == "absent")


def test_plain_def_is_refused_if_the_caller_needs_cancellation(tools: Unruly) -> None:
    for tool, expected in [("pay_plain", "not_executed"), ("hang/lookup", "absent"), ("pay", "succeeded")]:
        assert not tools.has("resent")
        assert outcome(tools.send(tool, "resent", header="Leasehold-Needs-Cancel")) == expected
    assert "remove `capabilities.attempts`" in tools.log


@pytest.mark.parametrize(
    ("how", "field", "cure"),
    [
        ("bytes", "*.größe", "Use base64"),
        ("nan", "*.größe", "Use None"),
        ("object", "*.größe", "threading.Event. Convert it"),
        ("secret", "*.größe", "Use str"),
        ("key", "*.größe.*", "Use base64"),
        ("serializer", "", "its serializers"),
    ],
)
def test_unstorable_result_names_its_field_but_not_its_value(tools: Unruly, how: str, field: str, cure: str) -> None:
    response = tools.call("report", how)
    assert (response.headers["Leasehold-Outcome"], response.headers["Leasehold-Ended"]) == ("unknown", "returned")
    assert field in tools.log
    for text in (response.text, tools.log):
        assert all(part in text for part in ("report returned", field.strip("*."), cure))
        assert "hunter2" not in text
    assert "ann@" not in tools.log


def test_thread_ends_when_its_function_raises(tools: Unruly) -> None:
    assert outcome(tools.send("query", "drop")) == "unknown raised"
    assert {outcome(tools.send("query", "again")) for _ in range(10)} == {"succeeded"}


def test_idle_threads_end(tools: Unruly) -> None:
    marks = [f"burst-{i}" for i in range(8)]
    calls = [tools.start("hang", mark) for mark in marks]
    for mark, call in zip(marks, calls, strict=True):
        tools.release(mark)
        assert outcome(call) == "succeeded"
    until(lambda: tools.call("query", "count").json() == 4)  # with those of the two loops and of the signals


def test_forked_child_shares_neither_signals_nor_sockets(tmp_path: Path) -> None:
    with Unruly("tools", tmp_path) as tools:
        running = tools.start("hang", "running")
        assert tools.call("fork", "child").json() == [3, -signal.SIGTERM]
        tools.wait("child")
        assert readiness(tools) == 200
        tools.process.kill()
        tools.process.wait(60)
        assert not tools.listens()
        with pytest.raises(ConnectionError):
            running.getresponse()


@pytest.mark.parametrize("tool", ["hang", "block_in_c"])
def test_drain_lasts_until_the_limit_and_logs_what_hangs(tmp_path: Path, tool: str) -> None:
    with Unruly("tools", tmp_path, {"shutdown._CLEANUP": 0.1}) as tools:
        call = tools.start(tool, "stuck", limit=1000)
        tools.process.terminate()
        assert outcome(call) == "unknown limit"
        assert tools.process.wait(60) == 1
        assert f"in {tool}\n" in tools.log.partition("exits although")[2]
