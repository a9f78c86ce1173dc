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


@app.tool
def recall(task: str, name: str) -> str:
    return service.call("post", task, f"recall {name}")


@recall.lookup
def find_recall(task: str, name: str) -> str:
    return service.call("find", task, f"recall {name}")


@app.workflow
async def withdrawn(run: leasehold.Run) -> None:
    """The weight of the second letter differs after a restore, and so do the ids of that call and its undo."""
    await post.options(undo=recall)(run.task_id, "same")
    reading = await run.do("weigh", service.read, run.task_id, "scales")
    await post.options(undo=recall)(run.task_id, "changed", float(reading.removeprefix("scales#")))
    await run.signal("never", "never", str)
