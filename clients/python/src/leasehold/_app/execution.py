"""One call of a workflow function, and the rules that its code must keep."""

import asyncio
import contextvars
import inspect
import itertools
import sys
from collections.abc import Callable, Coroutine
from dataclasses import dataclass, field
from typing import Any, NoReturn

from .._errors import LeaseholdError
from . import errors, wire
from .model_calls import ModelCalls
from .notices import warn_once
from .reaction import ModelClient, let_code_run
from .reporting import Throttle, reporter
from .request import Origin, Request
from .values import Codec, MisfitError

current: contextvars.ContextVar[Execution | None] = contextvars.ContextVar("leasehold_run", default=None)
timeout_id = contextvars.ContextVar("leasehold_timeout", default="")
_inside: contextvars.ContextVar[Origin | None] = contextvars.ContextVar("leasehold_step", default=None)
_WHILE_STREAMING = ("publish", "do", "now", "try_signal", "signal_parent", "signal_child")


@dataclass(slots=True)
class _Open:
    request: Request
    reply: asyncio.Future[wire.Reply]
    context: contextvars.Context = field(default_factory=contextvars.copy_context)
    withdrawn: bool = False


async def invoke(function: Callable[[], object]) -> object:
    """Call a user's function. A plain one gets a thread, so that it can block."""
    value = function() if inspect.iscoroutinefunction(function) else await asyncio.to_thread(function)
    return await value if inspect.isawaitable(value) else value


class Execution:
    """It lives on the app's event loop. Other threads call only `admit`, `refuse` and the `is_` methods."""

    def __init__(self, loop: asyncio.AbstractEventLoop, write: Callable[[bytes], None], speed: float) -> None:
        self.loop = loop
        self.speed = speed
        """A test divides the durations of waits by it."""
        self.tasks: set[asyncio.Task[Any]] = set()
        """The other tasks that the workflow's code has created."""
        self.unawaited: dict[Origin, None] = {}
        self.dropped: Origin | None = None
        """A step that can no longer be awaited."""
        self.cancellations = 0
        """How many of the workflow's tasks have ended by a cancellation."""
        self.model_runs_steps = False
        """A model has been offered a local function. It then decides which steps overlap, so that is no misuse."""
        self.model_calls = ModelCalls()
        self.timed_out: dict[str, errors.StepError] = {}
        """By the id of a run.timeout, the error that for_model has turned into text."""
        self._paused_after: Request | None = None
        """The request after whose reply the worker serves no other, until `_reaction` ends."""
        self._reaction: asyncio.Task[None] | None = None
        self._write = write
        self._refs = itertools.count(1)
        self._open: dict[int, _Open] = {}
        self._functions: dict[int, asyncio.Task[None]] = {}
        self._signals: dict[str, tuple[Codec, bool]] = {}
        """By step id, the type of a signal's data, and whether the signal answers a question."""
        self._abandoned: Origin | None = None
        self._main: asyncio.Task[None] | None = None
        self._over = False
        self._draining = False
        self._ending = False

    def start(self, code: Callable[[], Coroutine[Any, Any, wire.Return | wire.Continue]]) -> asyncio.Task[None]:
        """Run the workflow's code, which returns its last message."""
        context = contextvars.copy_context()
        context.run(current.set, self)
        self._main = asyncio.Task(self._run(code), context=context)
        return self._main

    def close(self) -> None:
        """Cancel the code, because the connection has ended."""
        self._over = True
        self._paused_after = None
        replies = [entry.reply for entry in self._open.values()]
        for waiting in [self._main, self._reaction, *self._functions.values(), *replies]:
            if waiting:
                waiting.cancel()

    def drain(self) -> None:
        """Have the worker park the run, once no step's function is running."""
        self._draining = True
        if not self._functions:
            self._over = True
            self._send({"op": "shutdown"})

    def receive(self, order: wire.Order) -> None:
        """Handle an order that follows Start. An unknown one is ignored, as is one for a withdrawn request."""
        match order["op"]:
            case "reply" if order["ref"] in self._open:
                entry = self._open.pop(order["ref"])
                self._paused_after = entry.request if order.get("pauses") else None
                if not entry.reply.done():
                    entry.reply.set_result(order)
            case "execute" if order["ref"] in self._open and not self._draining:
                ref = order["ref"]
                entry = self._open[ref]
                self._functions[ref] = asyncio.Task(self._execute(order, entry.request), context=entry.context.copy())
            case "stop" if order["ref"] in self._functions:
                self._functions.pop(order["ref"]).cancel()
            case "react":
                self._reaction = asyncio.Task(self._react(order["ref"]))
            case "validate":
                self._validate(order)

    def refuse(self, origin: Origin, reason: str) -> NoReturn:
        """Block the run. Catching the cancellation is of no use, because the code can make no further step."""
        if not self._over:
            self._over = True
            self._send({"op": "misuse", "misuse": origin.mismatch(reason)})
        raise asyncio.CancelledError

    def restart(self, origin: Origin, reason: str) -> None:
        """Have the worker commit the reply to a model request, and replay. If that cannot help, it blocks the run."""
        if not self._over:
            self._over = True
            ref = next((ref for ref, entry in self._open.items() if entry.request.origin is origin), 0)
            self._send({"op": "restart", "ref": ref, "misuse": origin.mismatch(reason)})

    def hang_up(self, origin: Origin, client: ModelClient) -> None:
        """Handle a client that has closed its connection before its reply.

        If a task was cancelled, the code has stopped its agent, and no replay may act on the reply. Otherwise the
        client has timed out, and its retry must not be taken for the next turn.
        """
        if self._was_cancelled(client):
            client.withdrawn = True
            self._withdraw(lambda entry: entry.request.client is client)
        else:
            self.restart(origin, f"{origin.what}: the client hangs up even before a recorded reply. Raise its timeout")

    async def drop_if_cancelled(self, client: ModelClient) -> None:
        """Stop a model request whose task was cancelled while the request was on its way here.

        The code may have gone on to a sleep or to its end, and the late request must not count as an overlap.
        """
        if any(task.cancelling() for task in self.tasks):
            await let_code_run()  # the task has yet to close its connection
        if client.withdrawn or (client.has_hung_up() and self._was_cancelled(client)):
            client.withdrawn = True
            raise asyncio.CancelledError

    def _was_cancelled(self, client: ModelClient) -> bool:
        return client.withdrawn or self.cancellations > client.cancellations or any(t.cancelling() for t in self.tasks)

    def forget(self, task: asyncio.Task[Any]) -> None:
        self.tasks.discard(task)
        self.cancellations += task.cancelled()

    def is_running(self) -> bool:
        """Report whether the event loop is in a task of this execution."""
        task = asyncio.current_task(self.loop)
        return task is self._main or task in self.tasks

    def is_holding_loop(self) -> bool:
        """Like is_running, but the function of a step counts too."""
        return self.is_running() or asyncio.current_task(self.loop) in self._functions.copy().values()

    def is_in_step(self) -> bool:
        """Report whether a function or a model request is under way, which a replay would repeat."""
        return bool(self._functions or self._open_model())

    def is_only_in_function(self) -> bool:
        """Report whether a step's function is running, and the workflow has no other task that could make a request."""
        return bool(self._functions) and not self.tasks

    def is_open(self) -> bool:
        return not self._over

    def abandon(self, request: Request) -> None:
        """Note that the code has stopped waiting for a request that goes on, as in a thread."""
        self._abandoned = self._abandoned or request.origin
        for entry in self._open.values():
            if entry.request is request:
                entry.reply.cancel()

    def check_awaited(self, conversation: str | None) -> None:
        if origin := self.model_calls.forgotten(conversation):
            self.refuse(
                origin,
                f"{origin.what} is never awaited. If the framework takes only plain functions, run it with "
                "asyncio.to_thread, and give it one that returns asyncio.run(function(...))",
            )

    def admit(self, origin: Origin) -> None:
        if step := _inside.get():
            self.refuse(step, f"{origin.what} is inside the function of {step.what}. Move it into the workflow")

    async def perform(self, request: Request) -> Any:
        """Send a request, and return its result."""
        reply = await self.exchange(request)
        return await self.read(request.origin, reply["id"], request.result, reply["value"], request.shares_type)

    async def read(self, origin: Origin, id: str, result: Codec, data: object, shares_type: bool = False) -> Any:
        """Decode the stored value of a step, or the run's input if `id` is empty.

        The worker decides about a value that does not fit, or that loses a field.
        """
        if result.void:
            return None  # whatever an operator or a newer tool has given
        check = wire.Check(op="check", id=id, value=data)
        try:
            value = result.decode(data)
            if result.keeps_all(data):
                return value
            if shares_type:
                result.refuse_defaults(data, value)
        except MisfitError as error:
            check["misfit"] = result.describe(error)
        else:
            # Only the worker knows whether an earlier execution has gone on with the input.
            if not id and (lost := result.find_misspelled(data)):
                check["lost"] = result.describe(lost)
        await self.exchange(Request(origin, check, result))
        return value

    async def exchange(self, request: Request) -> wire.Reply:
        """Send a request, and return its reply."""
        if asyncio.get_running_loop() is not self.loop:
            return await asyncio.wrap_future(asyncio.run_coroutine_threadsafe(self.exchange(request), self.loop))
        if request.idles and self._open:
            await self._settle()
        if self._over:
            if isinstance(sys.exception(), asyncio.CancelledError):
                warn_once(
                    f"{request.origin.what} at {request.origin.where} is not made while an execution is being stopped. "
                    "A live run comes to it again, but a cancelled run does not. To clean up, declare an undo"
                )
            await asyncio.sleep(0)  # a loop that swallows the cancellation must not stall other runs
            raise asyncio.CancelledError
        self._check(request)
        ref = next(self._refs)
        alone = not self._open and all(task.done() for task in self.tasks)
        message = request.message
        header = wire.Header(ref=ref, timeout=timeout_id.get(), alone=alone)
        self._send_line(wire.encode_request(message, header), request.origin.what)
        if message["op"] in ("signal", "try_signal"):
            self._signals[message["id"]] = (request.result, bool(message.get("question")))
        if self._paused_after and self._paused_after.client and message["op"] in _WHILE_STREAMING:
            self._paused_after.client.read.set()  # the code makes steps while it reads a stream
        entry = self._open[ref] = _Open(request, self.loop.create_future())
        try:
            reply = await entry.reply
        except asyncio.CancelledError:
            self._withdraw_cancelled()
            if not entry.withdrawn:
                self._abandoned = self._abandoned or request.origin
            raise
        message["id"] = reply["id"]  # the worker may have derived it
        if "error" in reply:
            raise errors.step_error(reply)
        return reply

    def _check(self, request: Request) -> None:
        origin = request.origin
        self.admit(origin)
        self._check_past(self.dropped)
        if request.message["op"] == "signal_child" and not self.model_runs_steps:
            self._check_not_awaited(origin, request.message["child"])
        # Unless a model runs steps, a request that idles is the only open one.
        other = next((entry.request for entry in self._open.values()), None)
        if other and (other.idles or request.idles) and not self.model_runs_steps:
            self.refuse(
                origin,
                f"{origin.what} overlaps {other.origin.what}, and would wait for it. "
                "Use run.start, run.all or run.first with a sleep or a signal. For that, run an agent as a child",
            )

    def _check_not_awaited(self, origin: Origin, child: str) -> None:
        """Refuse a signal to a child that another task awaits. The worker would send it only after the child's end."""
        for other in (entry.request for entry in self._open.values()):
            waits = other.message["op"] in ("child", "get") and not other.message.get("start")
            if waits and other.message["id"] == child:
                self.refuse(
                    origin,
                    f"{origin.what} overlaps {other.origin.what}, and would wait for the child's end. "
                    "Start the child with run.start, and await it after the signal",
                )

    def _check_past(self, unawaited: Origin | None) -> None:
        # Task.cancel marks the reply before the task itself sees the cancellation.
        self._withdraw_cancelled()
        cancelled = (entry.request.origin for entry in self._open.values() if entry.reply.cancelled())
        if origin := self._abandoned or next(cancelled, None):
            self.refuse(
                origin,
                f"the code went on after asyncio had cancelled {origin.what}, which is not withdrawn. "
                "Use `async with run.timeout(...)`, run.all or run.first",
            )
        if unawaited:
            self.refuse(unawaited, f"{unawaited.what} is never awaited. Await it, or use `await run.start(...)`")

    async def _run(self, code: Callable[[], Coroutine[Any, Any, wire.Return | wire.Continue]]) -> None:
        try:
            try:
                last = await code()
            finally:
                self._ending = True
                if self._open and not self._over:
                    await self._settle()
            if self.tasks:
                await asyncio.sleep(0)  # a forgotten task now shows its first step
            if model := self._open_model():
                self.restart(model, f"{model.what}: the workflow ends before a reply. Await or cancel its task")
            self.check_awaited(None)
            self._check_past(next(iter([*self.unawaited, *(e.request.origin for e in self._open.values())]), None))
            if not self._over:
                self._send(last, "the workflow's result")
        except BaseException as error:  # SystemExit would end all runs
            if not self._over:
                raised = errors.describe(error)
                raised["abandoned"] = any(entry.reply.cancelled() for entry in self._open.values())
                self._send({"op": "raise", "raised": raised})
        self._over = True

    def _open_model(self) -> Origin | None:
        entries = self._open.copy().values()  # another thread may be the caller
        return next((e.request.origin for e in entries if e.request.message["op"] == "model"), None)

    async def _execute(self, order: wire.Execute, request: Request) -> None:
        ref = order["ref"]
        attempt = order["attempt"]
        _inside.set(request.origin)
        throttle = Throttle(
            self.loop, lambda text: self._send({"op": "progress", "ref": ref, "attempt": attempt, "text": text})
        )
        reporter.set(throttle.add)
        what = f"the result of {request.origin.what}"
        try:
            assert request.function
            value = await invoke(request.function)
            data = request.result.encode_valid(value, what)
            if request.result.untyped and data != value:
                raise TypeError(
                    f"{what} is not plain JSON, so its function needs a return annotation that names its type. "
                    "If the function is generic, call it from one that is not"
                )
            self._send({"op": "result", "ref": ref, "attempt": attempt, "value": data}, what)
        except BaseException as error:
            self._send({"op": "result", "ref": ref, "attempt": attempt, "raised": errors.describe(error)})
        if self._functions.get(ref) is asyncio.current_task():  # after a timeout, the next attempt may have started
            del self._functions[ref]
        if self._draining:
            self.drain()

    async def _react(self, ref: int) -> None:
        """End the worker's pause, once the code has had a chance to raise or to cancel other requests."""
        if self._paused_after and self._paused_after.client:
            await self._paused_after.client.wait_until_read()
        await self._settle()
        if self._ending and self._main:
            await asyncio.wait([self._main])
        self._withdraw_cancelled()
        self._paused_after = None
        self._send({"op": "result", "ref": ref})

    async def _settle(self) -> None:
        """Let the cancellations that are under way reach their requests."""
        await let_code_run()
        for request in [entry.request for entry in self._open.values()]:
            if request.client and request.client.has_hung_up():
                self.hang_up(request.origin, request.client)

    def _withdraw_cancelled(self) -> None:
        """Only during a pause is it certain that the worker has not begun to serve a request."""
        if self._paused_after:
            self._withdraw(lambda entry: entry.reply.cancelled() and entry.request.can_be_withdrawn())

    def _withdraw(self, match: Callable[[_Open], bool]) -> None:
        for ref in [ref for ref, entry in self._open.items() if match(entry)]:
            entry = self._open.pop(ref)
            entry.withdrawn = True
            entry.reply.cancel()
            self._send({"op": "withdraw", "ref": ref})

    def _validate(self, order: wire.Validate) -> None:
        data_type, is_answer = self._signals[order["id"]]
        result = wire.Result(op="result", ref=order["ref"])
        try:
            data_type.decode(order["value"], extra="forbid" if is_answer else None)
            if lost := data_type.find_misspelled(order["value"]):
                raise lost
        except MisfitError as error:
            result["misfit"] = data_type.describe(error)
        self._send(result)

    def _send(self, notice: wire.Notice, what: str = "a message") -> None:
        self._send_line(wire.encode(notice), what)

    def _send_line(self, line: bytes, what: str) -> None:
        if len(line) > wire.MAX_MESSAGE:
            raise errors.permanent_bug("a value is too large", f"{what}: {len(line)} bytes exceed the limit of 64 MiB")
        self._write(line)


def caller_of(tool: str) -> Execution:
    """Return the execution whose code is calling a tool."""
    execution = current.get()
    if not execution:
        raise LeaseholdError(
            f"tool {tool} was not run: only a workflow can call it. "
            "A thread needs the workflow's context, which asyncio.to_thread passes on"
        )
    return execution


def track_task(loop: asyncio.AbstractEventLoop, coroutine: Any, **options: Any) -> asyncio.Task[Any]:
    """The loop's task factory. It tells each execution which tasks could still send a request."""
    task: asyncio.Task[Any] = asyncio.Task(coroutine, loop=loop, **options)
    if (execution := current.get()) and not _inside.get():
        execution.tasks.add(task)
        task.add_done_callback(execution.forget)
    return task
