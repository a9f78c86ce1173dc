"""A tool as the ordinary function that agent frameworks take."""

import asyncio
import contextvars
import inspect
import re
import types
import typing
from collections.abc import Callable, Coroutine, Mapping
from typing import Any

from .annotations import annotate
from .definition import Definition
from .errors import PermanentError, step_error
from .execution import Execution, caller_of, current, timeout_id
from .request import Origin, Request

ModelFunction = Callable[..., Coroutine[Any, Any, str]]


def function_name(tool: str) -> str:
    """Providers accept no dot."""
    return re.sub("[^A-Za-z0-9_-]", "_", tool)[:64]


def make(
    own: Definition, fixed: Mapping[str, object], request_for: Callable[[dict[str, object]], Request]
) -> ModelFunction:
    """Return the function of a tool without its `fixed` parameters. `request_for` gets all arguments of a call."""
    for name in fixed.keys() - own.signature.parameters.keys():
        raise TypeError(f"tool {own.name} has no parameter {name}")
    # A framework would look a quoted annotation up in this module.
    hints = typing.get_type_hints(own.function, include_extras=True)
    parameters = [
        parameter.replace(annotation=hints.get(name, parameter.empty))
        for name, parameter in own.signature.parameters.items()
        if name not in fixed
    ]
    signature = inspect.Signature(parameters, return_annotation=str)

    async def perform(execution: Execution, args: tuple[object, ...], kwargs: dict[str, object]) -> str:
        try:
            chosen = signature.bind(*args, **{k: v for k, v in kwargs.items() if k not in fixed}).arguments
            request = request_for({**chosen, **fixed})
        except (TypeError, PermanentError) as error:
            return f"Error: the call was not executed: the arguments are not valid: {error}"
        if fixed and request.message["op"] == "call":
            request.message["fixed"] = list(fixed)
        return await exchange(execution, request)

    call = bind(own.name, f"{own.name}.for_model", perform)
    # Not functools.wraps: through __wrapped__, a framework could find the fixed parameters or the body.
    call.__name__ = call.__qualname__ = function_name(own.name)
    call.__doc__ = own.function.__doc__
    call.__module__ = own.function.__module__
    annotate(call, {p.name: p.annotation for p in parameters if p.annotation is not p.empty} | {"return": str})
    call.__dict__["__signature__"] = signature
    return call


def bind(
    tool: str, what: str, body: Callable[[Execution, tuple[Any, ...], dict[str, Any]], Coroutine[Any, Any, str]]
) -> ModelFunction:
    """Return an async function that runs `body` for its caller's execution. `what` names it in a misuse."""
    made_in = current.get()
    made_under = timeout_id.get()

    def begin(*args: object, **kwargs: object) -> Coroutine[Any, Any, str]:
        coroutine = perform(args, kwargs)
        if (execution := current.get() or made_in) and execution.is_open():
            execution.model_calls.add(coroutine, Origin.here(what))
        return coroutine

    async def perform(args: tuple[object, ...], kwargs: dict[str, object]) -> str:
        if not current.get() and made_in and made_in.is_open():  # a thread of the framework has lost the context
            context = contextvars.copy_context()
            context.run(current.set, made_in)
            context.run(timeout_id.set, made_under)
            return await asyncio.create_task(perform(args, kwargs), context=context)
        return await body(caller_of(tool), args, kwargs)

    perform.__qualname__ = what
    return _as_coroutine_function(begin)


async def exchange(execution: Execution, request: Request) -> str:
    reply = await execution.exchange(request)
    if "timed_out" in reply:
        error = step_error({**reply, "error": reply["timed_out"]})
        error.may_take_effect = True  # the agent's earlier calls stand
        execution.timed_out.setdefault(timeout_id.get(), error)
    return str(reply["value"])


def _as_coroutine_function(function: ModelFunction) -> ModelFunction:
    """Have `inspect` take a function that returns a coroutine for an `async def`, as frameworks require.

    A real one could not notice a call that is never awaited. inspect.markcoroutinefunction does not help:
    functools.wraps would copy its mark to a synchronous wrapper.
    """
    code = function.__code__.replace(co_flags=function.__code__.co_flags | inspect.CO_COROUTINE)
    return types.FunctionType(code, function.__globals__, closure=function.__closure__)
