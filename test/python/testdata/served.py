"""The app of the tests of `leasehold serve`."""

import os
import subprocess
import sys

import leasehold
import service

app = leasehold.App()

LIMIT = os.environ.get("LIMIT", "default")


@app.tool
def mail(task: str) -> str:
    receipt = service.call("post", task, "mail")
    print("sent")
    print("sent", file=sys.stderr)
    return receipt


@app.tool
def charge(task: str) -> str:
    return service.call("post", task, "charge")


@charge.lookup
def find_charge(task: str) -> str:
    return service.call("find", task, "charge")


@app.tool
def abandon() -> int:
    """Leave an orphan, and return its process id."""
    return int(subprocess.check_output(["/bin/sh", "-c", "sleep 0.2 & echo $!"]))


@app.workflow
async def order(run: leasehold.Run, held: bool) -> None:
    await run.call("charge", charge.options(approval=held), run.task_id)
    await run.call("mail", mail, run.task_id)


@app.workflow
async def orphan(run: leasehold.Run, held: bool) -> int:
    return await run.call("abandon", abandon)


@app.tool
def limit() -> str:
    return LIMIT


@app.workflow
async def settings(run: leasehold.Run, held: bool) -> str:
    return f"{LIMIT} {await run.call('limit', limit)}"


@app.tool
def reserve(card: str) -> None:
    pass


@reserve.undo
@app.tool
def free(card: str) -> None:
    pass


@app.workflow
async def undone(run: leasehold.Run, held: bool) -> None:
    await run.call("reserve", reserve, "secret-card")
    raise leasehold.PermanentError("sold out")
