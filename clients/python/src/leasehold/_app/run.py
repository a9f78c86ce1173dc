import asyncio
import contextlib
import functools
import hashlib
import re
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from datetime import datetime, timedelta
from typing import Any, NoReturn, cast, overload

import pydantic

from . import steps, wire
from .app import App, Workflow, find_workflow
from .configured import Catalogue, ConfiguredTool
from .conversation import Conversation
from .definition import Undo, call_message
from .errors import StepError, permanent_bug
from .execution import Execution, timeout_id
from .received import Received
from .relay import Relay
from .request import Origin, Request
from .steps import UNTYPED, Future, Step
from .tool import Tool
from .values import Codec, MisfitError, codec, history_of, result_of

_ID = re.compile("[A-Za-z0-9._:-]{1,128}")


class _Continued(BaseException):
    """Carries the next input out of the workflow."""


class Run:
    """A workflow's handle. Each step has an id that is unique in the run. A replay gets its recorded outcome.

    An id has 1 to 128 of the characters `A-Z a-z 0-9 . _ : -`. Use `safe_id` for one that contains data.

    Attributes:
        task_id: The task's id. It is the same in all runs of a task.

    Example:
        @app.workflow
        async def trial(run: leasehold.Run, customer: str) -> None:
            await run.sleep("trial", timedelta(days=14))
            await remind(customer)
    """

    def __init__(self, app: App, workflow: Workflow, execution: Execution, task_id: str, relay: Relay) -> None:
        self.task_id = task_id
        self._app = app
        self._workflow = workflow
        self._execution = execution
        self._relay = relay
        self._conversations: dict[str, Conversation] = {}

    @overload
    def do[**P, T](
        self, id: str, function: Callable[P, Awaitable[T]], /, *args: P.args, **kwargs: P.kwargs
    ) -> Step[T]: ...
    @overload
    def do[**P, T](self, id: str, function: Callable[P, T], /, *args: P.args, **kwargs: P.kwargs) -> Step[T]: ...
    def do(self, id: str, function: Any, /, *args: Any, **kwargs: Any) -> Step[Any]:
        """Call a function and record its result, whose type is the function's return annotation.

        The function can run again after a crash, so it must have no effect. Its exception arrives as a StepError.

        Args:
            id: The step's id.
            function: An `async def`, or a plain `def`, which gets a thread.
            *args: Its positional arguments.
            **kwargs: Its keyword arguments.

        Example:
            order = await run.do("order", load_order, order_id)
        """
        result = result_of(function)
        request = _request(wire.Do(op="do", id=id, result=result.type), result)
        request.function = functools.partial(function, *args, **kwargs)
        return steps.step(self._execution, request)

    @overload
    def call[**P, T](self, id: str, tool: Tool[P, T], /, *args: P.args, **kwargs: P.kwargs) -> Step[T]: ...
    @overload
    def call[T](
        self,
        id: str,
        tool: str,
        request: object,
        /,
        *,
        result: type[T],
        undo: Undo | None = None,
        approval: bool = False,
        version: int = 1,
    ) -> Step[T]: ...
    @overload
    def call(
        self,
        id: str,
        tool: str,
        request: object,
        /,
        *,
        undo: Undo | None = None,
        approval: bool = False,
        version: int = 1,
    ) -> Step[Any]: ...
    def call(self, id: str, tool: Any, /, *args: Any, **kwargs: Any) -> Step[Any]:
        """Call a tool of the app with its arguments, or any configured tool by name with a request.

        Args:
            id: The step's id.
            tool: A function with @app.tool, or the name of a configured tool.
            *args: The function's arguments. After a name, the request.
            **kwargs: The function's keyword arguments. After a name, `result` (a type), `undo`, `approval` and
                `version`.

        Raises:
            CallError: The call was rejected, denied or cancelled.
            RepeatError: The tool has once_within, and the effect exists already.

        Example:
            receipt = await run.call("deposit", charge, order)
            issue = await run.call("report", "github.create_issue", {"title": title}, result=Issue)
        """
        if isinstance(tool, Tool):
            return steps.step(self._execution, tool._request(_check_id(id), args, kwargs))
        if not isinstance(tool, str):
            raise TypeError(f'step "{id}": tool must be a name, or a function with @app.tool')
        return self._call_by_name(id, tool, *args, **kwargs)

    @overload
    def child[In, T](
        self,
        id: str,
        workflow: Callable[[Run, In], Awaitable[T]],
        input: In,
        *,
        queue: str = "",
        concurrency_key: str = "",
        concurrency_limit: int = 0,
        independent_undo: bool = False,
    ) -> Step[T]: ...
    @overload
    def child[T](
        self,
        id: str,
        workflow: Callable[[Run], Awaitable[T]],
        *,
        queue: str = "",
        concurrency_key: str = "",
        concurrency_limit: int = 0,
        independent_undo: bool = False,
    ) -> Step[T]: ...
    @overload
    def child(
        self,
        id: str,
        workflow: str,
        input: object = None,
        *,
        queue: str = "",
        concurrency_key: str = "",
        concurrency_limit: int = 0,
        independent_undo: bool = False,
    ) -> Step[Any]: ...
    def child(
        self,
        id: str,
        workflow: object,
        input: object = None,
        *,
        queue: str = "",
        concurrency_key: str = "",
        concurrency_limit: int = 0,
        independent_undo: bool = False,
    ) -> Step[Any]:
        """Run a workflow as a task of its own: one of the app, or any other by name, such as "agent".

        Args:
            id: The step's id.
            workflow: A function with @app.workflow, or a name.
            input: The child's input.
            queue: Its queue. The default is this run's.
            concurrency_key: Runs with the same key share a limit.
            concurrency_limit: How many of those may be active at once. The default is one.
            independent_undo: If this run fails or is cancelled, the child's inherited undos do not wait for those of
                other children. This run's own undos come after them.

        Raises:
            ChildError: The child has failed or was cancelled.

        Example:
            parcel = await run.child(f"ship-{item}", ship_item, item)
        """
        own = None if isinstance(workflow, str) else find_workflow(self._app, workflow)
        given = own.input if own else UNTYPED
        result = own.result if own else UNTYPED
        message = wire.Child(
            op="child",
            id=id,
            name=own.name if own else cast(str, workflow),
            value=given.encode_request(input, f'the input of step "{id}"'),
            input=given.type,
            history=given.history,
            result=result.type,
            queue=queue,
            concurrency_key=concurrency_key,
            concurrency_limit=concurrency_limit,
            independent_undo=independent_undo,
        )
        return self._step(message, result)

    def model_url(
        self,
        name: str,
        model: str,
        *,
        local: Sequence[str] = (),
        max_turns: int = 50,
        max_tokens: int | None = None,
        stop_after_failure: bool = False,
    ) -> str:
        """Return the base URL for a client of a configured model. Its requests are the steps NAME.1, NAME.2 and so on.

        A replay compares only those ids, so the name must say what the conversation is about, such as "bill-17".

        Give the URL to an async client as its `base_url`, with any API key. The worker adds the real one.

        Args:
            name: Any text that is unique in the run.
            model: The model's name in the worker's configuration.
            local: The offered functions that are no tools, and are safe to repeat.
            max_turns: After that many requests, the run waits for an operator.
            max_tokens: After that many tokens, the run waits for an operator.
            stop_after_failure: Deprecated. It has no effect, because a failed write always stops its reply.

        Example:
            url = run.model_url(f"triage-{order.id}", "main", max_turns=10)
        """
        name = _as_id(name)
        origin = Origin.here(f'run.model_url("{name}")')
        self._execution.admit(origin)
        if not isinstance(model, str) or isinstance(local, str):
            raise TypeError(f"{origin.what}: model must be a name, and local a list of names")
        for field, limit in [("max_turns", max_turns), ("max_tokens", 1 if max_tokens is None else max_tokens)]:
            if type(limit) is not int or not 0 < limit < 2**53:
                raise permanent_bug("an option is invalid", f"{origin.what}: {field} must be a positive integer")
        if name in self._conversations:
            self._execution.refuse(
                origin,
                f"{origin.what} is opened twice. "
                f'Name each conversation after its subject, such as run.model_url(f"{name}-{{item.id}}", ...)',
            )
        options = wire.ModelOptions(model=model, max_turns=max_turns, max_tokens=max_tokens)
        self._conversations[name] = Conversation(self._execution, origin, name, options, self._catalogue, list(local))
        return self._relay.open(self._conversations[name])

    def tools(self, name: str) -> Step[list[ConfiguredTool]]:
        """List tools of the worker's configuration, such as those of an MCP server, for an agent framework.

        The list is journaled, so a run keeps its descriptions. Asking again for the same name makes no further step.

        Args:
            name: A tool, or a pattern such as "github.*".

        Example:
            tools = {tool.name: tool for tool in await run.tools("github.*")}
            text = await tools["github_create_issue"].call({"title": "The build fails"})
        """
        origin = Origin.here(f"run.tools({name!r})")
        if not isinstance(name, str) or not _ID.fullmatch(name.removesuffix(".*")):
            self._execution.refuse(origin, f'{origin.what}: name must be a tool, or a pattern such as "github.*"')
        return Step(self._execution, origin, lambda: self._catalogue.find(origin, name))

    def sleep(self, id: str, duration: float | timedelta) -> Step[None]:
        """Wait for a time without a worker. A replay waits only for the remainder.

        Args:
            id: The step's id.
            duration: A timedelta, or seconds.

        Example:
            await run.sleep("trial", timedelta(days=14))
        """
        return self._step(wire.Sleep(op="sleep", id=id, ms=self._millis(id, duration)))

    @overload
    def signal[T](self, id: str, name: str, type: type[T], *, question: str = "") -> Step[T]: ...
    @overload
    def signal(self, id: str, name: str, type: object = Any, *, question: str = "") -> Step[Any]: ...
    def signal(self, id: str, name: str, type: object = Any, *, question: str = "") -> Step[Any]:
        """Wait for the next signal of that name whose data fits the type.

        Args:
            id: The step's id.
            name: The signal's name. A signal that was sent before the wait counts too.
            type: The type of its data.
            question: Shown in the operator's inbox, with a form for the answer.

        Example:
            payment = await run.signal("payment", "paid", Payment)
        """
        data = codec(type)
        message = wire.Signal(op="signal", id=id, name=name, result=data.type, question=question, value=data.example())
        return self._step(message, data)

    @overload
    def try_signal[T](self, id: str, name: str, type: type[T]) -> Step[Received[T] | None]: ...
    @overload
    def try_signal(self, id: str, name: str, type: object = Any) -> Step[Received[Any] | None]: ...
    def try_signal(self, id: str, name: str, type: object = Any) -> Step[Received[Any] | None]:
        """Like `signal`, but return None at once if no signal has arrived. A replay gets the same result.

        Args:
            id: The step's id.
            name: The signal's name.
            type: The type of its data.

        Example:
            notes: list[str] = []
            while note := await run.try_signal(f"note-{len(notes)}", "note", str):
                notes.append(note.data)
        """
        data = codec(type)
        request = _request(wire.TrySignal(op="try_signal", id=id, name=name, result=data.type), data)

        async def receive() -> Received[Any] | None:
            found = cast(list[object], (await self._execution.exchange(request))["value"])
            return Received(await self._execution.read(request.origin, id, data, found[0])) if found else None

        return Step(self._execution, request.origin, receive, request)

    def signal_parent(self, id: str, name: str, data: object = None) -> Step[None]:
        """Send a signal to this run's parent, exactly once. The parent gets it before it learns of this run's end.

        The step does not wait for the receiver, and succeeds even if that has ended. The signal is never undone.

        Args:
            id: The step's id.
            name: The signal's name.
            data: Anything that Pydantic can write as JSON.

        Example:
            @app.workflow
            async def packer(run: leasehold.Run, item: str) -> None:
                await run.signal_parent("report", "packed", item)
        """
        value = UNTYPED.encode_valid(data, f'the data of step "{id}"')
        message = wire.SignalParent(op="signal_parent", id=id, name=name, value=value, history=history_of(data))
        return self._step(message)

    def signal_child(self, id: str, child: str | Future[object], name: str, data: object = None) -> Step[None]:
        """Like `signal_parent`, for a child that this run has started.

        Args:
            id: The step's id.
            child: The child's future, or the id of its step.
            name: The signal's name.
            data: Anything that Pydantic can write as JSON.

        Example:
            shipment = await run.start(run.child("ship", ship_item, item))
            await run.signal_child("hurry", shipment, "priority", "express")
            await shipment
        """
        if not isinstance(child, str | Future):
            raise TypeError(f'step "{id}": child must be the future that run.start has returned, or a step id')
        message = wire.SignalChild(
            op="signal_child",
            id=id,
            child=child.id if isinstance(child, Future) else _check_id(child),
            name=name,
            value=UNTYPED.encode_valid(data, f'the data of step "{id}"'),
            history=history_of(data),
        )
        return self._step(message)

    def start[T](self, step: Step[T]) -> Step[Future[T]]:
        """Start a call, child, sleep or signal without waiting for its outcome.

        Args:
            step: One that is not awaited yet.

        Example:
            label = await run.start(print_label(order))
            await charge(order)
            await label
        """
        return self._compose("run.start", (step,), lambda _: steps.start(step))

    def all[T](self, *items: Step[T] | Future[T]) -> Step[list[T]]:
        """Start the steps, and wait for all, even if some fail. Their errors come as an ExceptionGroup.

        Args:
            *items: Futures, what `start` takes, or steps of `do`, of which up to 16 run at once. The results have
                their order.

        Example:
            parcels = await run.all(*(pack(item) for item in order.items))
            pages = await run.all(*(run.do(f"page-{i}", fetch, url) for i, url in enumerate(urls)))
        """
        local = dict.fromkeys(item for item in items if isinstance(item, Step) and steps.is_local(item))

        async def join(origin: Origin) -> list[T]:
            started = {item: await steps.start(item) for item in items if item not in local}
            futures = list(started.values())
            try:
                finished = await steps.run_together(local)
            except asyncio.CancelledError:
                for future in futures:
                    self._execution.abandon(future._request)
                raise
            if futures or not local:
                await self._wait(origin, wire.Join(op="join", id="", futures=[f.id for f in futures]), futures)
            values: list[T] = []
            failures: list[StepError] = []
            for item in items:
                try:
                    values.append(await (started.get(item) or finished[item]))
                except StepError as error:
                    failures.append(error)
            if failures:
                raise ExceptionGroup("steps of run.all have failed", failures)
            return values

        return self._compose("run.all", items, join, takes_local=True)

    def all_or_error[T](self, id: str, *items: Step[T] | Future[T]) -> Step[list[T]]:
        """Like `all`, but raise the error of the first step that fails, without waiting for the others.

        Unsent calls are then cancelled. Children go on, unless the workflow fails or cancels them. The error's `sent`
        lists the other steps that have taken effect or still may.

        Args:
            id: The step's id.
            *items: Futures, or what `start` takes. Pass at most about 1,000.

        Example:
            parcels = await run.all_or_error("parcels", *(pack(item) for item in order.items))
        """
        _check_id(id)

        async def join(origin: Origin) -> list[T]:
            futures = [await steps.start(item) for item in items]
            message = wire.Join(op="join", id=id, futures=[future.id for future in futures], until_failure=True)
            end = await self._wait(origin, message, futures)
            assert isinstance(end, dict)
            failed = [future for future in futures if future.id == end["winner"]]
            try:
                return [await future for future in failed or futures]
            except StepError as error:
                error.sent = tuple(end.get("sent", ()))
                error.may_take_effect |= bool(error.sent)
                raise

        return self._compose("run.all_or_error", items, join)

    def first[T](self, id: str, *items: Step[T] | Future[T]) -> Step[Future[T]]:
        """Start the steps, and return the future that is ready first. The others go on.

        Cancel a call that has lost and must not be sent.

        Args:
            id: The step's id.
            *items: Futures, or what `start` takes.

        Example:
            reply = await run.start(run.signal("reply", "reply"))
            if await run.first("race", reply, run.sleep("patience", 3600)) is not reply:
                await remind(customer)
        """
        _check_id(id)

        async def race(origin: Origin) -> Future[T]:
            futures = [await steps.start(item) for item in items]
            message = wire.First(op="first", id=id, futures=[future.id for future in futures])
            winner = await self._wait(origin, message, futures)
            return next(future for future in futures if future.id == winner)

        return self._compose("run.first", items, race)

    @contextlib.asynccontextmanager
    async def timeout(self, id: str, duration: float | timedelta) -> AsyncIterator[None]:
        """Give the steps of the block a deadline that outlasts restarts.

        A step that misses it raises StepTimeoutError. A child or an unsent call is then cancelled.

        A call that was sent goes on, so check `may_take_effect` before a fallback. The code between steps is not
        limited.

        Args:
            id: The step's id.
            duration: A timedelta, or seconds.

        Example:
            async with run.timeout("approval", timedelta(days=3)):
                await ship(order)
        """
        await self._step(wire.Timeout(op="timeout", id=id, ms=self._millis(id, duration)))
        outer = timeout_id.set(id)
        try:
            yield
        except Exception as error:
            # A model client has got the timeout as a response, and raises its own exception.
            for conversation in self._conversations.values():
                inside = conversation.context.get(timeout_id) == id
                if inside and conversation.timed_out and not isinstance(error, StepError):
                    raise conversation.timed_out from None
            raise
        finally:
            timeout_id.reset(outer)
        if id in self._execution.timed_out:
            raise self._execution.timed_out[id]

    def compensate(self, step: str | Step[object] | Future[object]) -> Step[None]:
        """Undo an earlier call or child now, and wait for that.

        Args:
            step: Its id, the step itself or its future.

        Example:
            await run.call("deposit", charge, order)
            await run.compensate("deposit")
        """
        if isinstance(step, Step) and step._request:
            step = step._request.message["id"]
        id = step.id if isinstance(step, Future) else _check_id(step)
        return self._step(wire.Compensate(op="compensate", id=id))

    def publish(self, id: str, name: str, value: object) -> Step[None]:
        """Make a value of up to 2 MiB the task's latest of that name, for `Client.value` and the event stream.

        Args:
            id: The step's id.
            name: The name that readers ask for.
            value: Anything that Pydantic can write as JSON.

        Example:
            await run.publish("quoted", "quote", {"cents": order.cents})
        """
        data = UNTYPED.encode_valid(value, f'the value of step "{id}"')
        return self._step(wire.Publish(op="publish", id=id, name=name, value=data))

    def now(self, id: str) -> Step[datetime]:
        """Return the time of the database's clock, in UTC.

        Args:
            id: The step's id.

        Example:
            started = await run.now("started")
        """
        return self._step(wire.Now(op="now", id=id), codec(datetime))

    def patched(self, id: str) -> Step[bool]:
        """Report whether to take the new path of the code. It is False for runs that had passed this point before.

        Args:
            id: Names the change. Each use of it in a run gets the same answer.

        Example:
            if await run.patched("fraud-check"):
                await check_fraud(order)
        """
        return self._step(wire.Patched(op="patched", id=id))

    def continue_as_new(self, input: object = None) -> NoReturn:
        """End this run, and give its task a new one with this input and an empty journal.

        Args:
            input: It has the type of the workflow's input.

        Example:
            @app.workflow
            async def monthly(run: leasehold.Run, order: Order) -> None:
                await charge(order)
                await run.sleep("month", timedelta(days=30))
                run.continue_as_new(order)
        """
        self._execution.admit(Origin.here("run.continue_as_new"))
        raise _Continued(self._workflow.input.encode_request(input, "the input of the next run"))

    @functools.cached_property
    def _catalogue(self) -> Catalogue:
        return Catalogue(self._execution, self._app._tools)

    def _call_by_name(
        self,
        id: str,
        tool: str,
        request: object,
        *,
        result: object = Any,
        undo: Undo | None = None,
        approval: bool = False,
        version: int = 1,
    ) -> Step[Any]:
        data = UNTYPED.encode_request(request, f'the request of step "{id}"')
        response = codec(result)
        message = call_message(id, tool, data, response, undo, approval, version)
        if isinstance(request, pydantic.BaseModel):
            message["history"] = codec(type(request)).history
        return self._step(message, response)

    def _step(self, message: wire.Request, result: Codec = UNTYPED) -> Step[Any]:
        return steps.step(self._execution, _request(message, result))

    def _compose(
        self, what: str, items: tuple[object, ...], begin: Callable[[Origin], Any], takes_local: bool = False
    ) -> Step[Any]:
        origin = Origin.here(what)
        steps.check_startable(self._execution, origin, items, takes_local)
        return Step(self._execution, origin, lambda: begin(origin))

    async def _wait[T](self, origin: Origin, message: wire.Join | wire.First, futures: list[Future[T]]) -> object:
        idles = any(future._request.idles for future in futures)
        return await self._execution.perform(Request(origin, message, UNTYPED, idles))

    def _millis(self, id: str, duration: float | timedelta) -> int:
        return steps.millis(id, duration, self._execution.speed)


def _request(message: wire.Request, result: Codec) -> Request:
    op = message["op"]
    id = _check_id(message["id"])
    return Request(Origin.here(f'run.{op}("{id}")'), message, result, idles=op in ("sleep", "signal"))


def _as_id(name: str) -> str:
    """Turn any text into a step id, since a model may have chosen it. Journals store the result."""
    if not isinstance(name, str):
        raise TypeError(f"the first argument must be a name, not {type(name).__name__}")
    if _ID.fullmatch(name):
        return name
    digest = hashlib.sha256(name.encode(errors="surrogatepass")).hexdigest()
    return f"{'_'.join(_ID.findall(name))[:80]}-{digest[:16]}"


def safe_id(text: str) -> str:
    """Return the text if it is a valid step id, and otherwise its hash. The result is the same in every release.

    Args:
        text: The whole id, with any prefix.

    Example:
        await run.call(leasehold.safe_id(f"remind-{customer}"), remind, customer)
    """
    return text if _ID.fullmatch(text) else hashlib.sha256(text.encode(errors="surrogatepass")).hexdigest()[:32]


def _check_id(id: object) -> str:
    if not isinstance(id, str):
        raise TypeError(f"the first argument must be a step id, not {type(id).__name__}")
    if not _ID.fullmatch(id):
        raise permanent_bug(
            "a step id is invalid; build it with leasehold.safe_id",
            f"step id {id[:200]!r} must have 1 to 128 of the characters A-Z a-z 0-9 . _ : -",
        )
    return id


async def call_workflow(run: Run, data: object) -> wire.Return | wire.Continue:
    """Call the run's workflow with its stored input, and return the last message."""
    workflow = run._workflow
    given = await run._execution.read(Origin("the input", workflow.name), "", workflow.input, data)
    try:
        result = await workflow.function(*[run, given][: len(workflow.parameters)])
    except _Continued as continued:
        return {"op": "continue", "value": continued.args[0]}
    # It is not validated, because a wrong annotation must not undo the finished work.
    try:
        return {"op": "return", "value": workflow.result.encode(result)}
    except MisfitError as error:
        raise TypeError(f"the workflow's result: {error}") from None
