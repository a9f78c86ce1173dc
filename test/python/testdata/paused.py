"""An app with a breakpoint in each kind of function."""

import leasehold

app = leasehold.App()


def add_one(n: int) -> int:
    breakpoint()
    return n + 1


@app.tool
async def double(n: int) -> int:
    breakpoint()
    return n * 2


@app.workflow
async def count(run: leasehold.Run, n: int) -> int:
    breakpoint()
    return await double(await run.do("add", add_one, n))
