"""Only mypy and pyright read this. Each reports an ignore comment that it does not need, so each asserts an error."""

from dataclasses import dataclass
from typing import assert_type

import leasehold

app = leasehold.App()


@dataclass
class Order:
    cents: int


async def price(order: Order) -> int:
    return order.cents


@app.workflow
async def checkout(run: leasehold.Run, order: Order) -> int:
    return order.cents


@app.workflow(name="nightly")
async def report(run: leasehold.Run) -> str:
    return run.task_id


def blocking(client: leasehold.Client) -> str:
    task = client.start(checkout, Order(1), id="a", queue="fast")
    assert_type(task, leasehold.TaskHandle[int])
    assert_type(task.value("order", Order), Order | None)
    assert_type(client.start(report, id="a").result(), str)
    assert_type(client.handle(checkout, "a").result(), int)
    client.start(checkout, "order", id="a")  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]
    client.start(checkout, id="a")  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]
    client.start(report, Order(1), id="a")  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]
    client.start(report, id="a", queue=1)  # type: ignore[call-overload]  # pyright: ignore[reportArgumentType]
    return task.result()  # type: ignore[return-value]  # pyright: ignore[reportReturnType]


async def awaiting(client: leasehold.AsyncClient) -> str:
    task = await client.start(checkout, Order(1), id="a", queue="fast")
    assert_type(task, leasehold.AsyncTaskHandle[int])
    assert_type(await task.value("order", Order), Order | None)
    assert_type(await client.handle(checkout, "a").result(), int)
    await client.start(checkout, "order", id="a")  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]
    await client.start(checkout, id="a")  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]
    return await task.result()  # type: ignore[return-value]  # pyright: ignore[reportReturnType]


async def retrying(run: leasehold.Run) -> str:
    step = run.do("a", price, Order(1))
    assert_type(await step.retry(attempts=3), int)
    assert_type(await run.do("b", len, "text").retry(attempts=3, backoff=1, timeout=5), int)
    await run.do("c", price, "order").retry(attempts=3)  # type: ignore[call-overload]  # pyright: ignore[reportCallIssue, reportArgumentType]
    await step.retry(attempts="3")  # type: ignore[arg-type]  # pyright: ignore[reportArgumentType]
    return await step.retry(attempts=3)  # type: ignore[return-value]  # pyright: ignore[reportReturnType]


def widening(
    step: leasehold.Step[int],
    future: leasehold.Future[int],
    received: leasehold.Received[int],
    task: leasehold.TaskHandle[int],
    async_task: leasehold.AsyncTaskHandle[int],
) -> None:
    """The checkers infer variance, so a new member could make one of these invariant."""
    _step: leasehold.Step[object] = step
    _future: leasehold.Future[object] = future
    _received: leasehold.Received[object] = received
    _task: leasehold.TaskHandle[object] = task
    _async_task: leasehold.AsyncTaskHandle[object] = async_task
