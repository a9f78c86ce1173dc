"""The app of the tests of `leasehold serve`. Only its tools get the variable SERVICE."""

import subprocess

import leasehold
import service

app = leasehold.App()


@app.tool
def mail(task: str) -> str:
    return service.call("post", task, "mail")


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
