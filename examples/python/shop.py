from dataclasses import dataclass
from datetime import timedelta

import leasehold
import provider

app = leasehold.App()


@dataclass
class Order:
    id: str
    cents: int


@app.tool
async def charge(order: Order) -> str:
    """Charge the customer's card, and return the payment's id."""
    if order.cents <= 0:
        raise leasehold.RejectedError("the amount must be positive")
    return await provider.charge(order.id, order.cents, reference=leasehold.idempotency_key())


@charge.lookup
async def find_charge(order: Order) -> str:
    if payment := await provider.find(reference=leasehold.idempotency_key()):
        return payment
    raise leasehold.AbsentError


@charge.undo
@app.tool
async def refund(result: str) -> None:
    await provider.refund(payment=result)


@app.tool
async def ship(order_id: str) -> str:
    return await provider.ship(order_id)


@app.workflow
async def checkout(run: leasehold.Run, order: Order) -> str:
    await charge(order)
    async with run.timeout("approval", timedelta(days=3)):
        return await ship(order.id)
