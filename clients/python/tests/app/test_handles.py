"""The typed client, against `leasehold dev`."""

import asyncio
import dataclasses
import json
import re
import subprocess
from collections.abc import Iterator
from datetime import timedelta
from decimal import Decimal
from pathlib import Path
from typing import Any

import pydantic
import pytest
from shared import until

import leasehold
from leasehold._methods import StartOptions
from leasehold.types import NewTask

app = leasehold.App()


class Order(pydantic.BaseModel):
    unit_price: Decimal = pydantic.Field(alias="unitPrice")


@dataclasses.dataclass
class Rental:
    count: int
    period: timedelta


ORDER = Order(unitPrice=Decimal("19.90"))
RENTAL = Rental(10**30, timedelta(days=2))


@app.workflow(name="shop.rent")
async def rent(run: leasehold.Run, order: Order) -> Rental:
    await run.publish("quote", "order", order)
    return await run.signal("terms", "terms", Rental)


@app.workflow
async def echo(run: leasehold.Run, rental: Rental) -> Rental:
    return rental


@app.workflow
async def fails(run: leasehold.Run) -> int:
    raise leasehold.PermanentError("sold out")


@app.tool
async def greet(name: str) -> None: ...


@app.workflow
async def private(run: leasehold.Run) -> dict[str, str]:
    await greet("Ann Smith")
    await run.publish("who", "who", {"name": "Ann Smith"})
    return {"name": "Ann Smith"}


@app.workflow
async def quotes(run: leasehold.Run, rental: Rental) -> None:
    request = await run.signal("request", "quote", leasehold.Request[Order])
    await run.publish("reply", request.reply_to, rental)
    await run.publish("price", "price", request.data.unit_price)
    run.continue_as_new(Rental(rental.count + 1, rental.period))


@pytest.fixture(scope="module")
def login(tmp_path_factory: pytest.TempPathFactory) -> Iterator[tuple[str, str]]:
    """Run this module's app, and give the console's URL and a token."""
    folder = tmp_path_factory.mktemp("dev")
    new_token = ["leasehold", "console", "new-token", "ann", "operator", "-o", "json"]
    token = json.loads(subprocess.check_output(new_token, timeout=60))
    tools = [{"name": "greet", "data": {"request": {"/name": "omit-from-logs"}}}]
    config = folder / "config.yaml"
    config.write_text(json.dumps({"console": {"tokens": token["entry"]}, "tools": tools}))
    log = folder / "dev.log"
    command = ["leasehold", "dev", "--app=test_handles:app", "--ephemeral", f"--dir={folder}", f"--config={config}"]
    with log.open("w") as output:
        dev = subprocess.Popen(command, cwd=Path(__file__).parent, stdin=subprocess.DEVNULL, stderr=output)
    try:
        until(lambda: "Ctrl-C" in log.read_text() or dev.poll() is not None)
        assert dev.poll() is None, log.read_text()
        yield re.findall(r"(?m)^Console +(\S+)", log.read_text())[0], token["token"]
    finally:
        dev.terminate()
        dev.wait(120)


@pytest.fixture
def client(login: tuple[str, str]) -> Iterator[leasehold.Client]:
    with leasehold.Client(*login) as client:
        yield client


def test_handle_converts_values_by_their_types(client: leasehold.Client) -> None:
    task = client.start(rent, ORDER, id="sync", labels={"by": "sync"})
    assert task.value("order", Order, timeout=60) == ORDER
    assert task.value("order", timeout=60) == {"unitPrice": "19.90"}
    assert [task.signal("terms", RENTAL, key="k")["duplicate"] for _ in range(2)] == [False, True]
    assert client.handle(rent, task.id).result(timeout=60) == RENTAL
    assert client.start(rent, ORDER, id="sync").status()["status"] == "succeeded"
    assert task.value("absent", int, timeout=60) is None
    assert [task["workflow"] for task in client.tasks(labels={"by": "sync"})] == ["shop.rent"]
    with pytest.raises(leasehold.LeaseholdError, match="the result of task sync does not fit int"):
        client.handle(fails, task.id).result(timeout=60)


def test_async_handle_does_the_same(login: tuple[str, str]) -> None:
    async def main() -> None:
        async with asyncio.timeout(60), leasehold.AsyncClient(*login) as client:
            task = await client.start(rent, ORDER, id="async")
            assert await task.value("order", Order) == ORDER
            await task.signal("terms", RENTAL, key="k")
            assert (await task.signal_with_start("terms", RENTAL, key="k", input=ORDER))["duplicate"]
            asked = await client.start(quotes, RENTAL, id="async-quotes")
            assert await asked.request("quote", ORDER, Rental, key="a") == RENTAL
            assert await client.handle(rent, task.id).result() == RENTAL
            other = await client.start(rent, ORDER, id="async-cancelled")
            await other.cancel("withdrawn")
            assert (await other.status())["status"] == "cancelled"

    asyncio.run(main())


def test_request_gets_a_typed_reply_and_value_waits_for_a_newer_one(client: leasehold.Client) -> None:
    task = client.start(quotes, RENTAL, id="quotes")
    assert task.request("quote", ORDER, Rental, key="a") == RENTAL
    assert task.value("price", Decimal, timeout=60) == ORDER.unit_price
    with pytest.raises(leasehold.TimedOutError):
        task.value("price", after=task.versions["price"], timeout=0.3)
    assert task.request("quote", Order(unitPrice=Decimal(5)), Rental, key="b").count == RENTAL.count + 1
    assert task.value("price", Decimal, after=task.versions["price"], timeout=60) == 5
    assert task.request("quote", ORDER, Rental, key="a") == RENTAL


def test_signal_starts_its_task_once(client: leasehold.Client) -> None:
    task = client.handle(rent, "started")
    sent = [task.signal_with_start("terms", RENTAL, key="k", input=ORDER, labels={"by": "signal"}) for _ in range(2)]
    assert [signal["duplicate"] for signal in sent] == [False, True]
    assert task.result(timeout=60) == RENTAL
    assert [task["task_id"] for task in client.tasks(labels={"by": "signal"})] == ["started"]


def test_result_raises_unless_the_task_has_succeeded(client: leasehold.Client) -> None:
    with pytest.raises(leasehold.TaskFailedError, match="sold out"):
        client.start(fails, id="failed").result(timeout=60)
    task = client.start(rent, ORDER, id="cancelled")
    task.cancel("withdrawn")
    with pytest.raises(leasehold.TaskCancelledError):
        task.result(timeout=60)


def test_mask_is_not_taken_for_a_value(client: leasehold.Client) -> None:
    task = client.start(private, id="private")
    with pytest.raises(leasehold.LeaseholdError, match=r"result of task private is not available.*unmask=own"):
        task.result(timeout=60)
    with pytest.raises(leasehold.LeaseholdError, match="value who of task private is not available"):
        task.value("who", timeout=60)


def test_submit_writes_models_and_dataclasses_as_start_does(client: leasehold.Client) -> None:
    client.start(rent, ORDER, id="model")
    client.start(echo, RENTAL, id="dataclass")
    assert client.submit({"task_id": "model", "workflow": "shop.rent", "input": ORDER})["existed"]
    assert client.submit({"task_id": "dataclass", "workflow": "echo", "input": RENTAL})["existed"]


@pytest.mark.parametrize(
    ("arguments", "problem"),
    [
        ({"workflow": echo, "input": {"count": "many"}}, "the input of echo: count: .* integer"),
        ({"workflow": echo, "input": ORDER}, "the input of echo: count"),
        ({"workflow": rent, "input": RENTAL}, "the input of shop.rent: unitPrice"),
        ({"workflow": rent}, "the input of shop.rent"),
        ({"workflow": fails, "input": 1}, "takes no input"),
        ({"workflow": fails, "lables": {}}, "no option lables"),
        ({"workflow": fails, "id": 17}, "id must be a str"),
        ({"workflow": "fails"}, "use submit"),
        ({"workflow": greet}, "greet lacks @app.workflow"),
    ],
)
def test_bad_start_creates_nothing(client: leasehold.Client, arguments: dict[str, Any], problem: str) -> None:
    given: dict[str, Any] = {"id": "bad", **arguments}
    with pytest.raises((ValueError, TypeError), match=problem):
        client.start(**given)
    with pytest.raises(leasehold.ApiError, match="404"):
        client.handle(echo, "bad").status()


def test_start_takes_every_field_of_a_task() -> None:
    assert {*StartOptions.__annotations__, "task_id", "workflow", "input"} == {*NewTask.__annotations__}
