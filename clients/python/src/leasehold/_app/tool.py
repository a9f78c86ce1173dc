import asyncio
import copy
import functools
import typing
from collections.abc import Awaitable, Callable, Coroutine
from typing import Any, Self, overload

from . import for_model, threads
from .annotations import signature_of
from .definition import Definition, Undo, call_message
from .execution import caller_of
from .for_model import ModelFunction
from .request import Origin, Request
from .steps import UNTYPED, Step, step


class Tool[**P, T]:
    """A function with `@app.tool`. Only a workflow can call it, and each call is a step.

    Two equal calls are two effects. Call the tool of a plain `def` with `run.call`.

    Example:
        payment = await charge(order)
    """

    def __init__(self, definition: Definition) -> None:
        functools.update_wrapper(typing.cast(Any, self), definition.function)
        self._definition = definition
        self._undo: Undo | Definition | bool = True
        self._inherited = False
        self._approval = False
        self._version = 1

    @overload
    def lookup(self: Tool[P, None], function: Callable[P, object]) -> Callable[P, Any]: ...
    @overload
    def lookup(self, function: Callable[P, Awaitable[T] | T]) -> Callable[P, Any]: ...
    def lookup(self, function: Callable[P, object]) -> Callable[P, Any]:
        """Decorate the function that finds a call's effect without causing one.

        It runs after a lost response, if the tool's entry has a class other than `none`. Returning None or False
        decides nothing. RejectedError says that no attempt can have an effect, and InProgressError that the service is
        still working.

        Args:
            function: It gets the call's arguments, and returns the call's result or raises AbsentError. If the tool
                returns None, the lookup returns True.

        Example:
            @charge.lookup
            async def find_charge(order: Order) -> str:
                if payment := await payments.find(leasehold.idempotency_key()):
                    return payment
                raise leasehold.AbsentError
        """
        own = self._definition
        try:
            signature_of(function).bind(**own.signature.parameters)
        except TypeError as error:
            raise TypeError(f"the lookup of {own.name} must have the tool's parameters: {error}") from None
        own.lookup = function
        return function

    def undo[U: Tool[..., Any]](self, tool: U) -> U:
        """Decorate the tool that undoes this one if a Python workflow fails or is cancelled after calling it.

        The undo's entry gets the data rules of the values that it takes.

        Args:
            tool: Its parameter `result` gets the call's result, and the others get the call's arguments of the same
                name.

        Example:
            @charge.undo
            @app.tool
            async def refund(result: str) -> None:
                await payments.refund(result)
        """
        own = self._definition
        if not isinstance(tool, Tool):
            raise TypeError(f"the undo of {own.name} must be a tool: add @app.tool below @{own.name}.undo")
        own.check_undo(tool._definition)
        own.undo = tool._definition
        own.undo.is_undo = True
        return tool

    def options(
        self,
        *,
        approval: bool | None = None,
        undo: Undo | Tool[..., Any] | bool | None = None,
        inherited: bool | None = None,
        version: int | None = None,
    ) -> Self:
        """Return the tool with other options for its calls.

        Args:
            approval: Whether an operator must approve each call. False does not lift the approval of the tool's entry.
            undo: Replaces the tool's own undo, or drops it if False. Another tool gets its arguments as with
                `@tool.undo`, and its entry needs the data rules of those values.
            inherited: Whether an undo that is a tool outlasts the success of its run, as in `Undo`.
            version: Raise it when you change the request of a `run.call` that live runs may have made.

        Example:
            await ship.options(approval=order.cents > 10_000)(order)
        """
        tool = copy.copy(self)
        tool._approval = self._approval if approval is None else approval
        if isinstance(undo, Tool):
            self._definition.check_undo(undo._definition)
            tool._undo = undo._definition
            tool._undo.is_undo = True
        elif undo and not isinstance(undo, Undo | bool):
            raise TypeError(f"the undo of {self._definition.name} must be a function with @app.tool, an Undo or False")
        elif undo is not None:
            tool._undo = undo
        tool._inherited = self._inherited if inherited is None else inherited
        tool._version = self._version if version is None else version
        return tool

    @property
    def for_model(self) -> ModelFunction:
        """The tool as an async function for an agent framework. It returns every outcome as text for the model.

        It has the tool's name, docstring, parameters, options and undo. A dot in the name becomes an underscore. The
        calls of one reply are sent one at a time, in its order. A failed write stops the rest of its reply. If the
        framework calls functions in its own threads, take `for_model` inside the workflow.

        Example:
            tools = [charge.for_model, ship.for_model]
        """
        return self.for_model_with()

    def for_model_with(self, /, **fixed: object) -> ModelFunction:
        """Like `for_model`, but with arguments that the model neither sees nor chooses.

        Args:
            **fixed: Those arguments, by name.

        Example:
            tools = [remind.for_model_with(customer=customer)]
        """
        return for_model.make(self._definition, fixed, lambda arguments: self._request("", (), arguments, as_text=True))

    def _request(self, id: str, args: tuple[object, ...], kwargs: dict[str, object], as_text: bool = False) -> Request:
        """Return the request for a call. With `as_text`, the worker replies with each outcome as text for a model."""
        own = self._definition
        request = own.encode(args, kwargs)
        undo = own.undo if self._undo is True else self._undo or None
        if isinstance(undo, Definition):
            template = undo.undo_template(request)
            call = Undo(undo.name, template, self._inherited)
            message = call_message(id, own.name, request, own.result, call, self._approval, self._version)
            message["undo"]["signature"] = undo.digest
            if undo is not own.undo:
                message["undo"]["copies"] = list(template)
        else:
            message = call_message(id, own.name, request, own.result, undo, self._approval, self._version)
        message["signature"] = own.digest
        if own.request.history:
            message["history"] = own.request.history
        if as_text:
            message["for_model"] = True
            message["result"] = UNTYPED.type
        origin = Origin.here(f"the call of {own.name}")
        if self._version > 1 and not id:
            caller_of(own.name).refuse(origin, "a version needs a step id. Change a call without one under run.patched")
        return Request(origin, message, own.result, shares_type=True)


class AsyncTool[**P, T](Tool[P, T]):
    """The tool of an `async def`."""

    __wrapped__: Callable[P, Coroutine[Any, Any, T]]

    def __call__(self, /, *args: P.args, **kwargs: P.kwargs) -> Step[T]:
        return step(caller_of(self._definition.name), self._request("", args, kwargs))


class SyncTool[**P, T](Tool[P, T]):
    """The tool of a plain `def`. A call blocks its thread."""

    __wrapped__: Callable[P, T]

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
