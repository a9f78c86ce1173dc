"""The workflows and tools. Importing them starts nothing."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from datetime import timedelta

import db
import leasehold
import provider
from db import Product, Session, StockChange
from pydantic import BaseModel, Field
from sqlalchemy import select, update


@asynccontextmanager
async def lifespan(role: str) -> AsyncIterator[None]:
    async with db.connect():  # both roles need it: workflows read, and tools write
        yield


app = leasehold.App(lifespan=lifespan)


class Order(BaseModel):
    sku: str = Field(pattern=r"^[a-z0-9-]{1,40}$")
    quantity: int = Field(gt=0, le=100)
    address: str = Field(pattern=r"^[^\x00-\x1f]{1,200}$")


class Receipt(BaseModel):
    payment: str
    cents: int


@app.workflow
async def checkout(run: leasehold.Run, order: Order) -> Receipt:
    await reserve(order)
    cents = await run.do("price", read_price, order)  # a retry policy would give up in an outage
    await run.publish("quote", "cents", cents)
    async with run.timeout("pay-by", timedelta(hours=1)):
        payment = await run.signal("payment", "authorized", str)
    await capture(payment, cents)
    await ship(order)  # waits for approval; a denial fails the run, which refunds and releases
    return Receipt(payment=payment, cents=cents)


@app.workflow
async def stock_report(run: leasehold.Run) -> None:
    await mail_stock(await run.do("stock", read_stock).retry(attempts=5, backoff=1, timeout=10))


async def read_price(order: Order) -> int:
    async with Session() as session:
        return (await session.get_one(Product, order.sku)).cents * order.quantity


async def read_stock() -> dict[str, int]:
    async with Session() as session:
        return {product.sku: product.stock for product in await session.scalars(select(Product))}


async def change_stock(sku: str, amount: int) -> None:
    """Commit the call's key with its change, so that a call that is sent again changes nothing."""
    key = leasehold.idempotency_key()
    async with Session.begin() as session:
        if await session.get(StockChange, key):
            return
        session.add(StockChange(key=key, sku=sku, amount=amount))
        stock = Product.stock + amount
        change = update(Product).where(Product.sku == sku, stock >= 0).values(stock=stock)
        if not await session.scalar(change.returning(Product.sku)):
            raise leasehold.RejectedError(f"{sku} is out of stock")


@app.tool
async def reserve(order: Order) -> None:
    await change_stock(order.sku, -order.quantity)


@reserve.undo
@app.tool
async def release(order: Order) -> None:
    await change_stock(order.sku, order.quantity)


@app.tool
async def capture(payment: str, cents: int) -> None:
    await provider.send(f"capture {payment} {cents}", key=leasehold.idempotency_key())


@capture.undo
@app.tool
async def refund(payment: str) -> None:
    await provider.send(f"refund {payment}", key=leasehold.idempotency_key())


@app.tool
async def ship(order: Order) -> None:
    await provider.send(f"ship {order.quantity} {order.sku} to {order.address}", key=leasehold.idempotency_key())


@app.tool
async def mail_stock(stock: dict[str, int]) -> None:
    await provider.send(f"mail {stock}", key=leasehold.idempotency_key())
