"""A user's app, whose runs are stored in the fixtures. Keep its steps and requests as they are.

Each workflow waits during the upgrade. A tool's first argument is the intent of its effect.
"""

import asyncio
import json
import os
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from decimal import Decimal

import httpx
import leasehold

app = leasehold.App()


async def ask_service(method: str, intent: str) -> str:
    headers = {"X-Operation-Id": leasehold.idempotency_key()}
    async with httpx.AsyncClient(trust_env=False, timeout=60) as client:
        response = await client.request(method, os.environ["SERVICE"], headers=headers, json={"task": intent})
    if response.status_code == httpx.codes.NOT_FOUND:
        raise leasehold.AbsentError
    return str(response.raise_for_status().json()["id"])


@dataclass
class Ticket:
    name: str
    price: Decimal
    extras: set[str]
    day: datetime
    weight: float = 0.1
    note: str | None = None


@app.tool
async def send(intent: str) -> str:
    """Send a message."""
    return await ask_service("POST", intent)


@app.tool
async def sign(intent: str) -> str:
    """Sign a contract. Its entry requires an approval."""
    return await ask_service("POST", intent)


@app.tool
async def issue(intent: str, ticket: Ticket, card: str, copies: int = 1) -> Ticket:
    """Issue a ticket. Its entry encrypts the card."""
    if card != "4000056655665556":
        raise leasehold.RejectedError("unknown card")
    await ask_service("POST", intent)
    return ticket


@app.tool
async def charge(intent: str) -> str:
    """Charge a card, and lose the response. Its entry has once_within."""
    await ask_service("POST", intent)
    raise TimeoutError("the response was lost")


@charge.lookup
async def find_charge(intent: str) -> str:
    return await ask_service("GET", intent)


@app.tool
async def book(intent: str) -> str:
    return await ask_service("POST", intent)


@book.undo
@app.tool
async def unbook(intent: str, result: str) -> None:
    if result != intent:
        raise leasehold.RejectedError("unknown booking")
    await ask_service("POST", f"{intent}-undone")


@app.tool
async def refuse(intent: str) -> None:
    raise leasehold.RejectedError("sold out")


def read(name: str) -> str:
    """Log the execution of a local step."""
    with open(os.path.join(os.environ["SITE"], "reads.log"), "a") as log:
        print(name, file=log)
    return name


def read_and_fail(name: str) -> None:
    raise KeyError(read(name))


def proceed(run: leasehold.Run) -> leasehold.Step[str]:
    return run.signal("proceed", "proceed", str)


@app.workflow
async def py_derived(run: leasehold.Run) -> list[str]:
    """Equal calls differ only in their count, and the digest covers each kind of argument."""
    ticket = Ticket('Zoë "<7>"', Decimal("19.90"), {"meal", "bag"}, datetime(2030, 1, 2, tzinfo=UTC))
    issued = await issue(f"{run.task_id}/ticket", ticket, "4000056655665556")
    await send(f"{run.task_id}/equal")
    await send(f"{run.task_id}/equal")
    signed = await sign(f"{run.task_id}/contract")
    await send(f"{run.task_id}/equal")
    return [str(issued == ticket), signed]


@app.workflow
async def py_child(run: leasehold.Run, fails: bool) -> str:
    if fails:
        raise leasehold.PermanentError("no seats")
    return await proceed(run)


@app.workflow
async def py_futures(run: leasehold.Run) -> list[str]:
    quotes = await asyncio.gather(run.do("left", read, "left"), run.do("right", read, "right"))
    sent = await run.start(send(f"{run.task_id}/sent"))
    held = await run.start(run.call("held", sign, f"{run.task_id}/held"))
    dropped = await run.start(run.call("dropped", sign, f"{run.task_id}/dropped"))
    child = await run.start(run.child("child", py_child, False))
    winner = await run.first("race", held, sent)
    await dropped.cancel()
    await proceed(run)
    return [*quotes, await winner, *await run.all(held, child)]


@app.workflow
async def py_timeouts(run: leasehold.Run, seconds: float) -> list[str]:
    """The first wait times out at once, and the second after the input's time."""
    outcomes = []
    for name, limit in [("deposit", timedelta(milliseconds=100)), ("proceed", timedelta(seconds=seconds))]:
        try:
            async with run.timeout(f"{name}-limit", limit):
                outcomes.append(await run.signal(name, name, str))
        except leasehold.StepTimeoutError as error:
            outcomes.append(f"{error.step} timed out")
    return outcomes


@app.workflow
async def py_errors(run: leasehold.Run) -> list[str]:
    """Handle each kind of error before the upgrade, and again after it."""
    before = await handle_errors(run, "before")
    await proceed(run)
    return before + await handle_errors(run, "after")


async def handle_errors(run: leasehold.Run, stage: str) -> list[str]:
    seen = []
    try:
        await run.do(f"{stage}-read", read_and_fail, stage)
    except leasehold.StepError as error:
        seen.append(f"{error.step} {error.type}")
    try:
        await refuse(stage)
    except leasehold.CallError as error:
        seen.append(f"{error.tool} {error.status} {error.result['error']}")
    try:
        await run.child(f"{stage}-child", py_child, True)
    except leasehold.ChildError as error:
        seen.append(f"{error.step} {error.status}")
    await charge(f"{run.task_id}/{stage}")
    try:
        await charge(f"{run.task_id}/before")
    except leasehold.RepeatError as error:
        seen.append(f"{error.tool} {error.result} {error.reusable}")
    return seen


@app.workflow
async def py_undo(run: leasehold.Run) -> None:
    await run.call("car", book, f"{run.task_id}/car")
    await run.compensate("car")
    await book(f"{run.task_id}/flight")
    await book(f"{run.task_id}/hotel")
    await proceed(run)
    raise leasehold.PermanentError("the trip is off")


@app.workflow
async def py_agent(run: leasehold.Run) -> str:
    """Run a framework's loop on chat completions."""
    url = run.model_url("trip", "chat")
    functions = {"send": send.for_model, "sign": sign.for_model}
    tools = [{"type": "function", "function": {"name": name}} for name in functions]
    messages: list[object] = [{"role": "user", "content": run.task_id}]
    async with httpx.AsyncClient(trust_env=False, timeout=60) as client:
        while True:
            response = await client.post(f"{url}/chat/completions", json={"messages": messages, "tools": tools})
            reply = response.raise_for_status().json()["choices"][0]["message"]
            messages.append(reply)
            if not reply.get("tool_calls"):
                return str(reply["content"])
            for call in reply["tool_calls"]:
                result = await functions[call["function"]["name"]](**json.loads(call["function"]["arguments"]))
                messages.append({"role": "tool", "tool_call_id": call["id"], "content": result})


def streamed_request(api: str, prompt: str) -> dict[str, object]:
    history = [{"role": "user", "content": prompt}]
    if api == "responses":
        return {"stream": True, "input": history, "store": False, "include": ["reasoning.encrypted_content"]}
    return {"stream": True, "messages": history, "max_tokens": 100}


@app.workflow
async def py_streams(run: leasehold.Run) -> list[str]:
    """Stream a reply in each API before the upgrade, and another after it. Return those that have the model's text."""
    paths = {"chat": "chat/completions", "responses": "responses", "anthropic": "messages"}
    urls = {api: run.model_url(api, api) for api in paths}
    received = []
    async with httpx.AsyncClient(trust_env=False, timeout=60) as client:
        for stage in ("before", "after"):
            for api, path in paths.items():
                prompt = f"{api}-{stage}"
                response = await client.post(f"{urls[api]}/{path}", json=streamed_request(api, prompt))
                if f"Re:{prompt}" in response.raise_for_status().text:
                    received.append(prompt)
            if stage == "before":
                await proceed(run)
    return received
