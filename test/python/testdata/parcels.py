"""An app to restore. With INSURED set, it is its next release, whose Label has one more field."""

import asyncio
import os
from dataclasses import dataclass

import leasehold
import service

app = leasehold.App()


@dataclass
class Label:
    task: str
    carrier: str
    if "INSURED" in os.environ:
        insured: bool = False


@app.tool
async def charge(task: str) -> str:
    return await asyncio.to_thread(service.call, "post", task, "charge")


@charge.lookup
def find_charge(task: str) -> str:
    return service.call("find", task, "charge")


@charge.undo
@app.tool
async def refund(task: str) -> str:
    return await asyncio.to_thread(service.call, "post", task, "refund")


@refund.lookup
def find_refund(task: str) -> str:
    return service.call("find", task, "refund")


@app.tool
async def ship(label: Label) -> str:
    return await asyncio.to_thread(service.call, "post", label.task, label.carrier)


@ship.lookup
def find_shipment(label: Label) -> str:
    return service.call("find", label.task, "shipment")


@app.tool
async def mail(task: str, address: str) -> str:
    return await asyncio.to_thread(service.call, "post", task, "mail")


@mail.lookup
def find_mail(task: str, address: str) -> str:
    return service.call("find", task, "mail")


@app.workflow
async def parcel(run: leasehold.Run, bulky: bool) -> None:
    await charge(run.task_id)
    await run.signal("packed", "packed", str)
    try:
        await ship(Label(run.task_id, "broken-post" if bulky else "post"))
    except leasehold.CallError:
        await ship(Label(run.task_id, "courier"))
    await mail(run.task_id, "ann@example.com")
