"""The tests of `leasehold dev` edit a copy of this app."""

import asyncio
from pathlib import Path

import leasehold

VERSION = "old"

app = leasehold.App()


@app.tool
async def render() -> str:
    with Path("renders").open("a") as log:
        print(VERSION, file=log)
    while not Path("finish").exists():
        await asyncio.sleep(0.1)
    return VERSION


@app.tool
async def charge() -> str:
    raise TimeoutError


@charge.lookup
async def find_charge() -> str:
    if VERSION == "old":
        raise ConnectionError
    return VERSION


@app.tool
async def echo(text: str) -> str:
    return text


@app.workflow
async def rendering(run: leasehold.Run) -> str:
    return f"{await render()} tool, {VERSION} workflow"


@app.workflow
async def charging(run: leasehold.Run) -> str:
    return await charge()


@app.workflow
async def waiting(run: leasehold.Run) -> str:
    await run.signal("go", "go", int)
    from wording import TEXT

    return await echo(f"{TEXT} {VERSION}")


@app.workflow
async def raising(run: leasehold.Run) -> str:
    if VERSION == "old":
        raise RuntimeError("out of ink")
    return VERSION


@app.workflow
async def changing(run: leasehold.Run) -> None:
    await echo(VERSION)
    await run.signal("go", "go", int)
