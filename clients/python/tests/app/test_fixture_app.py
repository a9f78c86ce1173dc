"""The fixture, with an app and a configuration as the guides have them."""

import contextlib
from collections.abc import AsyncIterator
from pathlib import Path

import pytest

import leasehold
from leasehold._app.engine import Engines
from leasehold.testing import Env

CONFIG = """
tools:
  - {name: mail, data: {request: {/to: omit-from-logs}}}
  - {name: book, config: {capabilities: {class: operation_query, absence_is_proof: true, attempts: 3}}}
  - {name: upsert, config: {capabilities: {repeatable: true}}}
  - {name: put, kind: http, config: {url: "https://a.example", capabilities: {repeatable: true}}}
  - {name: keyed, kind: http, config: {url: "https://a.example", capabilities: {class: idempotency_key, retention: 1h}}}
  - name: stripe
    kind: http
    config: {url: "https://a.example", preset: stripe, body: "row=${request/row}", capabilities: {max_request: 2m}}
  - {name: plain, kind: http, config: {url: "https://a.example"}}
"""
entered: list[str] = []


@contextlib.asynccontextmanager
async def lifespan(role: str) -> AsyncIterator[None]:
    entered.append(role)
    yield


app = leasehold.App(lifespan=lifespan)


@app.tool
async def mail(to: str) -> None: ...


@app.tool
async def book(seat: int) -> str:
    return "booked"


@book.lookup
async def find_booking(seat: int) -> str:
    raise leasehold.AbsentError


@app.tool
async def upsert(row: int) -> str:
    return "stored"


@app.workflow
async def calling(run: leasehold.Run, tool: str) -> object:
    return await run.call("call", tool, {"row": 1})


@app.workflow
async def booking(run: leasehold.Run) -> str:
    return await book(1)


@app.workflow
async def mailing(run: leasehold.Run, sent: int) -> str:
    request = await run.signal("request", "mail", leasehold.Request[str])
    if not request.data:
        return f"{sent} sent"
    await mail(request.data)
    await run.publish("reply", request.reply_to, f"mailed {request.data}")
    await run.publish("count", "sent", sent + 1)
    run.continue_as_new(sent + 1)


@pytest.fixture
def env(leasehold_env: Env, tmp_path: Path) -> Env:
    (tmp_path / "leasehold.yaml").write_text(CONFIG)
    leasehold_env.use(app, tmp_path / "leasehold.yaml")
    return leasehold_env


def test_replies_values_and_result_are_read_despite_an_omitted_field(env: Env) -> None:
    env.stub(mail, lambda to: None)
    task = env.start(mailing, 0)
    for name in ("status", "reply.a b", "reply.a\n", "reply." + "a" * 123, None):
        task.signal("mail", {"data": "eve", "reply_to": name})
    assert [task.request("mail", "ann", str, key="k") for _ in range(2)] == ["mailed ann"] * 2
    assert task.value("sent") == 1
    task.signal("mail", {"data": "bob", "reply_to": "reply.bob"})
    assert task.value("sent", after=task.versions["sent"]) == 2
    with pytest.raises(AssertionError, match="ended without a reply to mail"):
        task.request("mail", "")
    assert task.result() == "2 sent"


def test_write_uses_up_its_attempts_without_waiting_for_a_service(env: Env) -> None:
    async def fail(seat: int) -> str:
        raise ConnectionError

    env.stub(book, fail, lookup=find_booking)
    with pytest.raises(leasehold.TaskFailedError):
        env.start(booking).result()
    assert len(env.calls) == 3


def test_stub_is_resent_as_its_entry_allows_without_waiting_for_a_service(env: Env) -> None:
    def fail_twice(request: object) -> str:
        if len(env.calls) <= 2:
            raise ConnectionError
        return "stored"

    resent = ["upsert", "put", "keyed", "stripe"]
    for tool in [*resent, "plain"]:
        env.stub(tool, fail_twice)
    for tool in resent:
        assert env.start(calling, tool).result() == "stored"
        assert [name for name, _ in env.calls] == [tool] * 3
        env.calls.clear()
    with pytest.raises(AssertionError, match="call to plain needs manual review"):
        env.start(calling, "plain").result()


def test_stub_of_a_further_tool_does_not_enter_the_lifespan_again() -> None:
    entered.clear()
    with contextlib.closing(Engines()) as engines:
        assert engines.get(app, None, frozenset()) is not engines.get(app, None, frozenset(["github.create_issue"]))
    assert entered == ["workflows"]
