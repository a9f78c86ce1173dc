"""An app whose calls have derived ids and typed results."""

import asyncio
from dataclasses import dataclass

import leasehold
import service

app = leasehold.App()


@dataclass
class Receipt:
    text: str


@app.tool
async def post(task: str, name: str, weight: float = 20.0) -> Receipt:
    return Receipt(await asyncio.to_thread(service.call, "post", task, name))


@post.lookup
def find(task: str, name: str, weight: float = 20.0) -> Receipt:
    return Receipt(service.call("find", task, name))


@app.workflow
async def letters(run: leasehold.Run) -> str:
    first = await post(run.task_id, "first")
    return (await post(run.task_id, first.text)).text
