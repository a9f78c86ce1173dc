import asyncio
import contextvars
import copy
import functools
import inspect
import typing
from collections.abc import Awaitable, Callable
from typing import Any, Generic, ParamSpec, Self, TypeVar, overload

from .._errors import LeaseholdError
from . import for_model, threads
from .definition import Definition, Undo, call_message
from .execution import Origin, Request, caller_of
from .for_model import ModelFunction
from .steps import UNTYPED, Step, step

P = ParamSpec("P")
T = TypeVar("T")
U = TypeVar("U", bound="Tool[..., Any]")

operation_id: contextvars.ContextVar[str] = contextvars.ContextVar("leasehold_operation")


def idempotency_key() -> str:
    """In a tool or its lookup, return the operation's id. It is the same in every attempt."""
    try:
        return operation_id.get()
    except LookupError:
        raise LeaseholdError("only a running tool or lookup has an idempotency key") from None


class Tool(Generic[P, T]):
    """A function with an effect. Only a dispatcher or a reconciler causes it to run."""

    def __init__(self, definition: Definition) -> None:
        functools.update_wrapper(typing.cast(Any, self), definition.function)
        self._definition = definition
        self._undo: Undo | bool = True
        self._inherited = False
        self._approval = False
        self._version = 1

    @overload
    def lookup(self: "Tool[P, None]", function: Callable[P, object]) -> Callable[P, Any]: ...
    @overload
    def lookup(self, function: Callable[P, Awaitable[T] | T]) -> Callable[P, Any]: ...
    def lookup(self, function: Callable[P, object]) -> Callable[P, Any]:
        """Decorate the function that finds a call's effect without causing one.

        It gets the call's arguments, and returns the call's result or raises AbsentError. If the tool returns
        None, the lookup returns True.
        """
        own = self._definition
        try:
            inspect.signature(function).bind(**own.signature.parameters)
        except TypeError as error:
            raise TypeError(f"the lookup of {own.name} must have the tool's parameters: {error}") from None
        own.lookup = function
        return function

    def undo(self, tool: U) -> U:
        """Decorate the tool that undoes this one if a Python workflow fails or is cancelled after calling it.

        Its parameter `result` gets the call's result, and the others get the call's arguments of the same name.
        """
        own = self._definition
        if not isinstance(tool, Tool):
            raise TypeError(f"the undo of {own.name} must be a tool: add @app.tool below @{own.name}.undo")
        for name, parameter in tool._definition.signature.parameters.items():
            if name not in ("result", *own.signature.parameters) and parameter.default is parameter.empty:
                raise TypeError(f"the undo of {own.name}: parameter {name} is neither `result` nor one of {own.name}")
        own.undo = tool._definition
        own.undo.is_undo = True
        return tool

    def options(
        self,
        *,
        approval: bool | None = None,
        undo: Undo | bool | None = None,
        inherited: bool | None = None,
        version: int | None = None,
    ) -> Self:
        """Return the tool with other options for its calls.

        `undo` replaces the tool's own, or drops it if False. `inherited` is that of Undo, for the tool's own.
        Raise `version` when you change the request of a `run.call` that live runs may have made.
        """
        tool = copy.copy(self)
        tool._approval = self._approval if approval is None else approval
        tool._undo = self._undo if undo is None else undo
        tool._inherited = self._inherited if inherited is None else inherited
        tool._version = self._version if version is None else version
        return tool

    @property
    def for_model(self) -> ModelFunction:
        """The tool as an async function for an agent framework. It returns every outcome as text for the model."""
        return self.for_model_with()

    def for_model_with(self, /, **fixed: object) -> ModelFunction:
        """Like `for_model`, but with arguments that the model neither sees nor chooses."""
        return for_model.make(self._definition, fixed, lambda arguments: self._request("", (), arguments, as_text=True))

    def _request(self, id: str, args: tuple[object, ...], kwargs: dict[str, object], as_text: bool = False) -> Request:
        """Return the request for a call. With `as_text`, the worker replies with each outcome as text for a model."""
        own = self._definition
        request = own.encode(args, kwargs)
        undo = own.undo_of(request, self._inherited) if self._undo is True else self._undo or None
        message = call_message(id, own.name, request, own.result, undo, self._approval, self._version)
        message["signature"] = own.digest
        if own.undo and self._undo is True:
            message["undo"]["signature"] = own.undo.digest
        if own.request.history:
            message["history"] = own.request.history
        if as_text:
            message["for_model"] = True
            message["result"] = UNTYPED.type
        origin = Origin.here(f"the call of {own.name}")
        if self._version > 1 and not id:
            caller_of(own.name).refuse(origin, "a version needs a step id. Change a call without one under run.patched")
        return Request(origin, message, own.result, shares_type=True)


class AsyncTool(Tool[P, T]):
    """The tool of an `async def`."""

    def __call__(self, /, *args: P.args, **kwargs: P.kwargs) -> Step[T]:
        return step(caller_of(self._definition.name), self._request("", args, kwargs))


class SyncTool(Tool[P, T]):
    """The tool of a plain `def`. A call blocks its thread."""

    def __call__(self, /, *args: P.args, **kwargs: P.kwargs) -> T:
        execution = caller_of(self._definition.name)
        request = self._request("", args, kwargs)
        execution.admit(request.origin)
        if _runs_in(execution.loop):
            name = self._definition.name
            execution.refuse(
                request.origin,
                f"{name} is a plain def, so its call would block the event loop. "
                f'Write `await run.call("{name}", {name}, ...)`',
            )
        result: T = threads.perform(execution, request)
        return result


def _runs_in(loop: asyncio.AbstractEventLoop) -> bool:
    try:
        return asyncio.get_running_loop() is loop
    except RuntimeError:
        return False
