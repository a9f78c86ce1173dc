"""The app of test_processes."""

import asyncio
import sys
from pathlib import Path

import leasehold

app = leasehold.App()
print("a module may print")


@app.tool
async def act(how: str) -> int:
    Path("started").touch()
    match how:
        case "reject":
            raise leasehold.RejectedError("no")
        case "busy":
            raise leasehold.NotExecutedError("later", retry_after=1.5)
        case "absent":
            raise leasehold.AbsentError
        case "group":
            raise ExceptionGroup("two", [leasehold.RejectedError("no"), TimeoutError()])
        case "exit":
            sys.exit(1)
        case "slow":
            while not Path("finish").exists():
                await asyncio.sleep(0.01)
    return 10**30


@act.lookup
def find(how: str) -> int:
    if how == "absent":
        raise leasehold.AbsentError
    return None  # type: ignore[return-value]


@app.tool
def notify(how: object) -> None: ...


@notify.lookup
def find_notice(how: object) -> object:
    return how


@app.workflow
async def idle(run: leasehold.Run) -> None: ...
