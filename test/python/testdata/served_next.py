"""The next release of served.py. It has another tool and workflow, and reads a variable at import."""

import os

import leasehold
import service
from served import app

GREETING = os.environ["GREETING"]


@app.tool
def greet(task: str, text: str) -> str:
    return service.call("post", task, text)


@app.workflow
async def welcome(run: leasehold.Run, held: bool) -> None:
    await run.call("greet", greet, run.task_id, GREETING)
