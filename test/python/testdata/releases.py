"""Two releases of an app. In the new one, a tool has a further parameter, an argument a further field,
and a result another name for its field."""

import contextlib

import leasehold
import pydantic
import service

old = leasehold.App()
new = leasehold.App()


class OldOrder(pydantic.BaseModel):
    cents: int


class Order(OldOrder):
    currency: str = "EUR"


@old.tool(name="send")
def old_send(task: str) -> str:
    return service.call("post", task, "parcel")


@old.tool(name="charge")
def old_charge(task: str, order: OldOrder) -> str:
    return service.call("post", task, f"{order.cents} EUR")


@old_charge.undo
@old.tool(name="refund")
def old_refund(task: str, order: OldOrder) -> str:
    return service.call("post", task, f"-{order.cents} EUR")


@new.tool
def send(task: str, note: str = "") -> str:
    return service.call("post", task, f"parcel {note}".strip())


@new.tool
def charge(task: str, order: Order) -> str:
    return service.call("post", task, f"{order.cents} {order.currency}")


@charge.undo
@new.tool
def refund(task: str, order: Order) -> str:
    return service.call("post", task, f"-{order.cents} {order.currency}")


@new.workflow
async def noted(run: leasehold.Run) -> str:
    return await run.call("send", send, run.task_id, "fragile")


@new.workflow
async def modelled(run: leasehold.Run) -> str:
    with contextlib.suppress(Exception):  # as a framework would
        return await send.for_model(run.task_id, "fragile")
    return "not sent"


@new.workflow
async def priced(run: leasehold.Run) -> str:
    return await run.call("charge", charge, run.task_id, Order(cents=5, currency="JPY"))


@new.workflow
async def undone(run: leasehold.Run) -> None:
    await priced(run)
    await run.sleep("wait", 3600)


class OldKey(pydantic.BaseModel):
    secret: str


class Key(pydantic.BaseModel):
    token: str = pydantic.Field(validation_alias=pydantic.AliasChoices("token", "secret"))


@old.tool(name="issue")
def old_issue(task: str) -> OldKey:
    return OldKey(secret=service.call("post", task, "key"))


@new.tool
def issue(task: str) -> Key:
    return Key(token=service.call("post", task, "key"))
