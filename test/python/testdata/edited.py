"""Two releases of an app. EDITED selects the second."""

import asyncio
import os

import httpx
import leasehold
import service

EDITED = "EDITED" in os.environ

app = leasehold.App()


@app.tool
async def send(task: str, name: str) -> str:
    return await asyncio.to_thread(service.call, "post", task, name)


if EDITED:

    @app.tool
    def added() -> None:
        pass


@app.workflow
async def talk(run: leasehold.Run) -> None:
    url = run.model_url("talk", "main")
    async with httpx.AsyncClient(trust_env=False, timeout=60) as client:
        message = {"role": "user", "content": "Reworded" if EDITED else "Hello"}
        (await client.post(f"{url}/chat/completions", json={"messages": [message]})).raise_for_status()
    await asyncio.gather(send(run.task_id, "first"), run.do("quote", service.read, run.task_id, "quote"))
    await run.signal("go", "go", int)


@app.workflow
async def changed(run: leasehold.Run) -> None:
    await send(run.task_id, "new" if EDITED else "old")
    await run.signal("go", "go", int)


@app.workflow
async def taxed(run: leasehold.Run) -> None:
    if EDITED:
        await run.do("tax", service.read, run.task_id, "tax")
    await send(run.task_id, "first")
    await run.signal("go", "go", int)


@app.workflow
async def buggy(run: leasehold.Run) -> None:
    if EDITED:
        raise KeyError("typo")
    await run.signal("go", "go", int)


@app.workflow
async def fatal(run: leasehold.Run) -> None:
    if EDITED:
        os._exit(1)
    await run.signal("go", "go", int)
