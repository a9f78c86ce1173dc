"""The names that the examples in the docstrings take for granted."""

import asyncio as asyncio
import contextlib as contextlib
from collections.abc import AsyncIterator as AsyncIterator
from dataclasses import dataclass
from datetime import timedelta as timedelta

import httpx
import pytest as pytest

import leasehold
import leasehold.testing


@dataclass
class Order:
    id: str
    cents: int
    items: tuple[str, ...] = ("book", "pen")


@dataclass
class Payment:
    id: str


@dataclass
class Issue:
    id: str


class Payments:
    def __init__(self) -> None:
        self.by_key: dict[str, str] = {}

    async def charge(self, cents: int, key: str) -> str:
        return self.by_key.setdefault(key, "payment-1")

    async def find(self, key: str) -> str | None:
        return self.by_key.get(key)

    async def refund(self, payment: str) -> None: ...


app = leasehold.App()
http: httpx.AsyncClient
token: str
payments = Payments()
accounts = {"acme": payments}
order_id = "17"
order = Order(order_id, 1200)
payment = Payment("payment-1")
customer = "c_17"
item = "book"
title = "The build fails"
urls = ["/a", "/b"]


def load_order(id: str) -> Order:
    return order


def fetch(url: str) -> str:
    return url


def fetch_rate(currency: str) -> float:
    return {"EUR": 1.1}[currency]


def parse(page: str) -> None: ...


@app.tool
async def charge(order: Order) -> str:
    return await payments.charge(order.cents, key=leasehold.idempotency_key())


@charge.undo
@app.tool
async def refund(result: str) -> None: ...


@app.tool
async def ship(order: Order) -> str:
    return "parcel-1"


@app.tool
async def print_label(order: Order) -> str:
    return "label-1"


@app.tool
async def pack(item: str) -> str:
    return item


@app.tool
async def check_fraud(order: Order) -> None: ...


@app.tool
async def remind(customer: str) -> None: ...


@app.workflow
async def checkout(run: leasehold.Run, order: Order) -> str:
    return await charge(order)


@app.workflow
async def ship_item(run: leasehold.Run, item: str) -> str:
    return await pack(item)


@app.workflow
async def ship_if_approved(run: leasehold.Run, order: Order) -> str:
    return await ship.options(approval=True)(order)


@app.workflow
async def await_payment(run: leasehold.Run, order: Order) -> Payment:
    await run.publish("quoted", "quote", order.cents)
    return await run.signal("payment", "paid", Payment)


@app.workflow
async def quote(run: leasehold.Run) -> None:
    request = await run.signal("request", "price", leasehold.Request[Order])
    await run.publish("reply", request.reply_to, request.data.cents)
