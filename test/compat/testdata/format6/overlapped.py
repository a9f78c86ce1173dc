"""Adds steps that overlap to travel.py. Do not adapt it to API changes after 643d605d.

In each workflow, the step "slow" starts first and is still open at the upgrade. The step "quick" has ended by then.
"""

import asyncio
import os
from pathlib import Path

import httpx
import leasehold
from travel import app, read, send


async def read_or_hang(name: str) -> str:
    """Log the execution. The first one of "slow" never ends."""
    read(name)
    if name == "slow" and Path(os.environ["READS"]).read_text().count(name) == 1:
        await asyncio.Event().wait()
    return name


@app.workflow
async def py_reads(run: leasehold.Run) -> list[str]:
    await send(f"{run.task_id}/before")
    values = await run.all(*(run.do(name, read_or_hang, name) for name in ("slow", "quick")))
    return [await send(f"{run.task_id}/{value}") for value in values]


@app.workflow
async def py_replies(run: leasehold.Run) -> list[str]:
    async def ask(prompt: str) -> str:
        url = f"{run.model_url(prompt, 'chat')}/chat/completions"
        async with httpx.AsyncClient(trust_env=False, timeout=60) as client:
            response = await client.post(url, json={"messages": [{"role": "user", "content": prompt}]})
        return str(response.raise_for_status().json()["choices"][0]["message"]["content"])

    await send(f"{run.task_id}/before")
    values = await asyncio.gather(ask("slow"), ask("quick"))
    return [await send(f"{run.task_id}/{value}") for value in values]
