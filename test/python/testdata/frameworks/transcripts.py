"""One agent of Pydantic AI, durable in the workflow and plain in `main`. Each prompt is the task's id."""

import asyncio
import contextlib
import http.client
import json
import os
import sys
from collections.abc import Awaitable, Callable
from http import HTTPStatus
from typing import Literal

import leasehold
from openai import DefaultAsyncHttpxClient
from pydantic import BaseModel
from pydantic_ai import Agent, AgentRunError
from pydantic_ai.models.openai import OpenAIChatModel
from pydantic_ai.providers.openai import OpenAIProvider

from . import offline

offline.enforce()
app = leasehold.App()
client = DefaultAsyncHttpxClient()

Size = Literal["small", "large"]
Function = Callable[..., Awaitable[str]]


class Case(BaseModel):
    task: str
    stream: bool


def post(function: str, task: str, **arguments: object) -> str:
    with contextlib.closing(http.client.HTTPConnection(os.environ["TRANSCRIPTS"], timeout=120)) as connection:
        connection.request("POST", f"/{function}/{task}", json.dumps(arguments))
        response = connection.getresponse()
        text = response.read().decode()
    if response.status != HTTPStatus.OK:
        raise leasehold.RejectedError(text)
    return text


@app.tool
def pay(task: str, name: str, cents: int, memo: str, tip: int = 0) -> str:
    return post("pay", task, name=name, cents=cents, memo=memo, tip=tip)


@app.tool
def resize(task: str, name: str = "", size: Size | None = None) -> str:
    return post("resize", task, name=name, size=size)


async def ask(url: str, case: Case, send_payment: Function, send_resizing: Function) -> str:
    async def pay(name: str, cents: int, memo: str, tip: int = 0) -> str:
        """Pay a bill."""
        # Like a user's wrapper, it makes no call for some payments, and changes an argument of the others.
        # The framework starts the calls in order. While this check is awaited, a later resize gets ahead.
        if await asyncio.to_thread(name.startswith, "skip"):
            return f"settled-{name}."
        return await send_payment(name=name, cents=cents, memo=memo and "by the wrapper", tip=tip)

    async def resize(name: str = "", size: Size | None = None) -> str:
        """Resize a server, or restart all."""
        return await send_resizing(name=name, size=size)

    model = OpenAIChatModel("main", provider=OpenAIProvider(base_url=url, api_key="unused", http_client=client))
    agent = Agent(model, tools=[pay, resize], retries=3)  # a model that insists gives up after three replies
    try:
        if not case.stream:
            return (await agent.run(case.task)).output
        async with agent.run_stream(case.task) as result:
            return await result.get_output()
    except AgentRunError as error:
        return f"Error: {error}"


@app.workflow
async def settle(run: leasehold.Run, case: Case) -> str:
    url = run.model_url("settle", "main")
    return await ask(url, case, pay.for_model_with(task=case.task), resize.for_model_with(task=case.task))


def plain(function: str, task: str) -> Function:
    async def call(**arguments: object) -> str:
        try:
            return await asyncio.to_thread(post, function, task, **arguments)
        except leasehold.RejectedError as error:
            return f"Error: {error}"

    return call


async def main(url: str, cases: list[Case]) -> None:
    """Print the plain agent's answers by task."""
    async with client:
        answers = {c.task: await ask(url, c, plain("pay", c.task), plain("resize", c.task)) for c in cases}
    print(json.dumps(answers))


if __name__ == "__main__":
    asyncio.run(main(sys.argv[1], [Case(**case) for case in json.load(sys.stdin)]))
