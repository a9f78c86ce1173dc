"""Interprets generated programs as internal/goworker does, and has the tools of both interpreters."""

import asyncio
import random
from dataclasses import dataclass, field, replace
from datetime import timedelta

import leasehold
import service

app = leasehold.App()


@dataclass
class Statement:
    kind: str
    id: str
    tool: str = ""
    undo: bool = False
    approval: bool = False
    anonymous: bool = False
    millis: int = 0
    attempts: int = 0
    signal: str = ""
    child: str = ""
    body: list[Statement] = field(default_factory=list)


@dataclass
class Program:
    task: str
    body: list[Statement]
    trace: str = ""


@app.tool
async def put(task: str, name: str, nonce: str) -> str:
    return await asyncio.to_thread(service.call, "put", task, name)


@app.tool
async def post(task: str, name: str, nonce: str) -> str:
    return await asyncio.to_thread(service.call, "post", task, name)


@post.lookup
def find(task: str, name: str, nonce: str) -> str:
    return service.call("find", task, name)


@put.undo
@post.undo
@app.tool
def revert(task: str, result: str) -> str:
    return service.call("put", task, f"undo {result}")


def read(task: str, name: str) -> str:
    leasehold.progress(name)
    try:
        return service.read(task, name)
    except leasehold.RejectedError as error:
        raise leasehold.PermanentError("refused") from error


def describe(error: BaseException) -> str:
    match error:
        case ExceptionGroup():
            return "+".join(dict.fromkeys(map(describe, error.exceptions)))
        case leasehold.ChildError():
            return f"child {error.status}"
        case leasehold.CallError():
            return f"{error.tool} {error.status} {error.may_take_effect}".lower()
        case leasehold.StepTimeoutError():
            return f"timeout {error.may_take_effect}".lower()
    return "refused" if "refused" in str(error) else str(error)


@dataclass
class Interpreter:
    run: leasehold.Run
    task: str
    nonce: str = ""
    jitter: bool = False

    async def block(self, body: list[Statement], trace: str = "") -> str:
        for s in body:
            if s.kind == "continue":
                self.run.continue_as_new(Program(self.task, s.body, trace))
            if self.jitter:
                await asyncio.sleep(random.random() / 50)  # each execution has another order of arrival
            trace += f"{s.id}({await self.execute(s) or ''}) "
        return trace

    def do(self, s: Statement) -> leasehold.Step[str]:
        if s.id.startswith("ignored"):
            return self.run.do(s.id, asyncio.sleep, 3600, "")
        step = self.run.do(s.id, read, self.task, s.id)
        return step.retry(attempts=s.attempts, backoff=s.millis / 1000, timeout=3600) if s.attempts else step

    def step(self, s: Statement) -> leasehold.Step[str | None]:
        match s.kind:
            case "sleep":
                return self.run.sleep(s.id, timedelta(milliseconds=s.millis))
            case "signal":
                return self.run.signal(s.id, s.id, str, question="Which value?")
            case "child":
                return self.run.child(s.id, interpret, Program(self.task, s.body))
        tool = {"put": put, "post": post}[s.tool].options(undo=s.undo and (s.anonymous or revert), approval=s.approval)
        if s.anonymous:
            return tool(self.task, s.id, self.nonce)
        return self.run.call(s.id, tool, self.task, s.id, self.nonce)

    async def exchange(self, s: Statement) -> str:
        if s.kind == "hear":
            return await self.run.signal(s.id, s.signal, str)
        if s.kind == "poll":
            found = await self.run.try_signal(s.id, s.signal, str)
            return found.data if found else ""
        if s.child:
            await self.run.signal_child(s.id, s.child, s.signal, f"{s.id}#{self.nonce}")
        else:
            await self.run.signal_parent(s.id, s.signal, f"{s.id}#{self.nonce}")
        return ""

    async def execute(self, s: Statement) -> str | None:
        run = self.run
        match s.kind:
            case "do":
                self.nonce = await self.do(s)
                return self.nonce.partition("#")[0]
            case "together":
                values = await run.all(*map(self.do, s.body))
                self.nonce = "".join(values)
                return "".join(f"{b.id}({value.partition('#')[0]}) " for b, value in zip(s.body, values, strict=True))
            case "guarded":
                guard, *others = [asyncio.create_task(self.execute(b)) for b in s.body]
                verdict = await guard
                for other in others:
                    other.cancel()
                return verdict
            case "now":
                now = await run.now(s.id)
                self.nonce = now.isoformat()
                return now.tzname()
            case "publish":
                await run.publish(s.id, s.id, f"value of {s.id}")
                return None
            case "tell" | "hear" | "poll":
                return (await self.exchange(s)).partition("#")[0]
            case "patched":
                return await self.block(s.body) if await run.patched(s.id) else "old"
            case "timeout":
                async with run.timeout(s.id, timedelta(milliseconds=s.millis)):
                    return await self.block(s.body)
            case "try":
                try:
                    return await self.block(s.body)
                except (leasehold.StepError, ExceptionGroup) as error:
                    return describe(error)
            case "wrap":
                try:
                    return await self.block(s.body)
                except (leasehold.StepError, ExceptionGroup) as error:
                    raise RuntimeError("reworded") from error
            case "fail":
                raise leasehold.PermanentError("the program fails")
            case "start" | "cancel" | "compensate":
                future = await run.start(self.step(s.body[0]))
                trace = await self.block(s.body[1:])
                if s.kind == "cancel":
                    await future.cancel()
                trace += await future or ""
                if s.kind == "compensate":
                    await run.compensate(future)
                return trace
            case "all":
                return ",".join(value or "" for value in await run.all(*map(self.step, s.body)))
            case "first":
                futures = [await run.start(self.step(item)) for item in s.body]
                winner = await run.first(s.id, *futures)
                for item, future in zip(s.body, futures, strict=True):
                    if future is not winner and item.kind in ("call", "child"):
                        await future.cancel()
                return f"{futures.index(winner)} {await winner or ''}"
            case "gather":
                return "".join(await asyncio.gather(*(replace(self, jitter=True).block(b.body) for b in s.body)))
        return await self.step(s)


@app.workflow(name="python")
async def interpret(run: leasehold.Run, program: Program) -> str:
    return await Interpreter(run, program.task).block(program.body, program.trace)
