"""The Python code of the guides, as one app."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass
from datetime import timedelta

import httpx
import leasehold
import provider

http: httpx.AsyncClient


@asynccontextmanager
async def lifespan(role: str) -> AsyncIterator[None]:  # "tools" or "workflows"
    global http
    async with httpx.AsyncClient() as http:
        yield


app = leasehold.App(lifespan=lifespan)


@dataclass
class Order:
    id: str
    cents: int


@app.tool
async def ship(order: Order) -> str:
    try:
        return await provider.ship(order.id)
    except provider.BadAddressError:
        raise leasehold.RejectedError("no such address") from None


@app.tool
async def charge(order: Order) -> str:
    return await provider.charge(order.cents, reference=leasehold.idempotency_key())


@charge.lookup
async def find_charge(order: Order) -> str:
    if payment := await provider.find(reference=leasehold.idempotency_key()):
        return payment
    raise leasehold.AbsentError


@charge.undo
@app.tool
async def refund(result: str) -> str:
    return await provider.refund(result, idempotency_key=leasehold.idempotency_key())


@app.tool
async def transfer(invoice: str) -> str:
    return await provider.transfer(invoice)


@app.workflow
async def welcome(run: leasehold.Run, address: str) -> None:
    await run.call("greet", "mail", {"to": address})


@app.workflow
async def checkout(run: leasehold.Run, order: Order) -> str:
    await charge(order)
    return await ship(order)


@app.workflow
async def buy(run: leasehold.Run, item: str) -> str:
    cents = await run.do("price", provider.price, item)
    return await charge(Order(run.task_id, cents))


async def measure(url: str) -> int:
    leasehold.progress(f"reading {url}")
    response = await http.get(url)
    return len(response.raise_for_status().content)


@app.workflow
async def crawl(run: leasehold.Run, urls: list[str]) -> list[int]:
    reads = [run.do(f"page-{i}", measure, url) for i, url in enumerate(urls)]
    return await run.all(*(read.retry(attempts=5, backoff=2) for read in reads))


@app.workflow
async def ship_all(run: leasehold.Run, orders: list[Order]) -> list[str]:
    return await run.all(*(ship(order) for order in orders))


@app.workflow
async def trial(run: leasehold.Run, order: Order) -> str:
    await run.publish("started", "status", "on trial")
    await run.sleep("trial", timedelta(days=14))
    return await charge(order)


@app.workflow
async def collect(run: leasehold.Run, order: Order) -> str:
    try:
        async with run.timeout("card-limit", timedelta(hours=1)):
            return await charge(order)
    except leasehold.StepTimeoutError as error:
        if error.may_take_effect:
            raise
        return await transfer(order.id)


@app.workflow
async def ship_or_refund(run: leasehold.Run, order: Order) -> str:
    await run.call("pay", charge, order)
    try:
        return await ship(order)
    except leasehold.CallError:
        await run.compensate("pay")
        return "refunded"


@app.workflow
async def pay_invoice(run: leasehold.Run, invoice: str) -> str:
    try:
        return await transfer(invoice)
    except leasehold.RepeatError as repeat:
        if not repeat.reusable:
            raise
        return str(repeat.result)


@app.workflow
async def ship_checked(run: leasehold.Run, order: Order) -> str:
    return await ship.options(approval=order.cents > 10_000)(order)


@app.workflow
async def ship_when_paid(run: leasehold.Run, order_id: str) -> str:
    cents = await run.signal("payment", "paid", int)
    return await ship(Order(order_id, cents))


@app.workflow
async def review(run: leasehold.Run, order_id: str) -> bool:
    try:
        async with run.timeout("limit", timedelta(days=2)):
            return await run.signal("review", "decision", bool, question=f"Accept order {order_id}?")
    except leasehold.StepTimeoutError:
        return False


@app.workflow
async def remind(run: leasehold.Run, address: str) -> int:
    paid = await run.start(run.signal("payment", "paid", int))
    if await run.first("race", paid, run.sleep("patience", timedelta(days=1))) is not paid:
        await run.call("reminder", "mail", {"to": address})
    return await paid


@app.workflow
async def batch(run: leasehold.Run, orders: list[Order]) -> list[str]:
    return await run.all(*(run.child(leasehold.safe_id(f"order-{order.id}"), checkout, order) for order in orders))


@app.workflow
async def packer(run: leasehold.Run, order: Order) -> str:
    await run.signal_parent("offer", "quote", order.cents)
    if not await run.signal("answer", "accepted", bool):
        return "declined"
    return await ship(order)


@app.workflow
async def ship_if_cheap(run: leasehold.Run, order: Order) -> str:
    child = await run.start(run.child("packer", packer, order))
    quote = await run.start(run.signal("quote", "quote", int))
    if await run.first("race", quote, child) is quote:
        await run.signal_child("decide", child, "accepted", await quote < 1000)
    return await child


@app.workflow
async def share(run: leasehold.Run, order: Order) -> str:
    return await charge.options(inherited=True)(order)


@app.workflow
async def split_bill(run: leasehold.Run, orders: list[Order]) -> list[str]:
    shares = (run.child(leasehold.safe_id(f"share-{order.id}"), share, order) for order in orders)
    return await run.all_or_error("shares", *shares)


@app.workflow
async def count_failures(run: leasehold.Run, orders: list[Order]) -> int:
    children = [await run.start(run.child(leasehold.safe_id(f"order-{order.id}"), checkout, order)) for order in orders]
    failures = 0
    for child in children:
        try:
            await child
        except leasehold.ChildError:
            failures += 1
    return failures


@app.workflow
async def triage(run: leasehold.Run, ticket: str) -> object:
    return await run.child("ask", "agent", {"model": "main", "prompt": ticket})


@app.workflow
async def account(run: leasehold.Run, balance: int) -> int:
    cents = await run.signal("deposit", "deposit", int)
    if cents == 0:
        return balance
    run.continue_as_new(balance + cents)


@app.workflow
async def report(run: leasehold.Run, region: str) -> int:
    return await run.do("sales", provider.sales, region)


@app.workflow
async def renew(run: leasehold.Run, order: Order) -> str:
    if await run.patched("use-transfer"):
        return await transfer(order.id)
    return await charge(order)


@app.workflow
async def rent(run: leasehold.Run, deposit: Order) -> str:
    await run.call("deposit", charge, deposit)
    await run.sleep("rental", timedelta(days=7))
    await run.compensate("deposit")
    return "returned"


@app.workflow
async def cart(run: leasehold.Run, total: int) -> None:
    request = await run.signal("item", "add", leasehold.Request[int])
    total += request.data
    await run.publish("total", request.reply_to, total)
    run.continue_as_new(total)
