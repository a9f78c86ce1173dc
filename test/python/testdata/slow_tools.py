"""Tools that take minutes, or whose service is down for minutes."""

import asyncio
import time

import leasehold
import service

WORK_SECONDS = 180

app = leasehold.App()


@app.tool
def render(task: str) -> str:
    service.call("post", task, "began")
    time.sleep(WORK_SECONDS)
    return service.call("post", task, "ended")


@app.tool
async def export(task: str) -> str:
    await asyncio.to_thread(service.call, "post", task, "began")
    await asyncio.sleep(WORK_SECONDS)
    return await asyncio.to_thread(service.call, "post", task, "ended")


@app.tool
async def charge(task: str) -> str:
    return await asyncio.to_thread(service.call, "post", task, "charge")


@charge.lookup
async def find_charge(task: str) -> str:
    return await asyncio.to_thread(service.call, "find", task, "charge")


@app.workflow
async def rendering(run: leasehold.Run) -> str:
    return await run.call("render", render, run.task_id)


@app.workflow
async def exporting(run: leasehold.Run) -> str:
    return await export(run.task_id)


@app.workflow
async def payment(run: leasehold.Run) -> str:
    return await charge(run.task_id)
