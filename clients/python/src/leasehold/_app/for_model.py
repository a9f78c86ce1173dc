"""A tool as the ordinary function that agent frameworks take."""

import inspect
import re
import typing
from collections.abc import Callable, Coroutine, Mapping
from typing import Any

from .definition import Definition
from .errors import PermanentError
from .execution import Request, caller_of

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

    async def call(*args: object, **kwargs: object) -> str:
        execution = caller_of(own.name)
        try:
            chosen = signature.bind(*args, **{k: v for k, v in kwargs.items() if k not in fixed}).arguments
            request = request_for({**chosen, **fixed})
        except (TypeError, PermanentError) as error:
            return f"Error: the call was not executed: the arguments are not valid: {error}"
        return str((await execution.exchange(request))["value"])

    # Not functools.wraps: through __wrapped__, a framework could find the fixed parameters or the body.
    call.__name__ = call.__qualname__ = function_name(own.name)
    call.__doc__ = own.function.__doc__
    call.__module__ = own.function.__module__
    call.__annotations__ = {p.name: p.annotation for p in parameters if p.annotation is not p.empty} | {"return": str}
    call.__dict__["__signature__"] = signature
    return call
