import contextlib
import functools
import inspect
import re
from collections.abc import Awaitable, Callable, Coroutine
from typing import Any, Literal, Protocol, overload

from .annotations import signature_of, type_of
from .definition import Definition
from .tool import AsyncTool, SyncTool
from .values import Codec, codec, result_of

Role = Literal["tools", "workflows"]


class Workflow:
    def __init__(self, name: str, function: Callable[..., Awaitable[object]]) -> None:
        self.name = name
        self.function = function
        self.parameters = list(signature_of(function).parameters)
        if not inspect.iscoroutinefunction(function) or len(self.parameters) not in (1, 2):
            raise TypeError(f"workflow {name} must be an `async def` that takes the run, and at most one input")

    @functools.cached_property
    def input(self) -> Codec:
        return codec(type_of(self.function, self.parameters[1]) if self.parameters[1:] else Any)

    @functools.cached_property
    def result(self) -> Codec:
        return result_of(self.function)


declared: dict[object, Workflow] = {}
"""The workflows of all apps by function, for the client. A function with several names keeps its first."""


class _ToolDecorator(Protocol):
    @overload
    def __call__[**P, T](self, function: Callable[P, Coroutine[Any, Any, T]], /) -> AsyncTool[P, T]: ...  # type: ignore[overload-overlap]
    @overload
    def __call__[**P, T](self, function: Callable[P, T], /) -> SyncTool[P, T]: ...


class App:
    """The workflows and tools of a program. Run it with `leasehold dev --app MODULE:app --reload`.

    Args:
        lifespan: An async context manager that opens and closes the app's resources. Each process enters it before
            it takes work, with the argument "tools" or "workflows", and leaves it after its drain. It has five
            seconds to close.

    Example:
        @contextlib.asynccontextmanager
        async def lifespan(role: str) -> AsyncIterator[None]:
            global http
            async with httpx.AsyncClient() as http:
                yield

        app = leasehold.App(lifespan=lifespan)
    """

    def __init__(
        self, *, lifespan: Callable[[Role], contextlib.AbstractAsyncContextManager[object]] | None = None
    ) -> None:
        self._lifespan = contextlib.nullcontext if lifespan is None else lifespan
        _check_lifespan(self._lifespan)
        self._workflows: dict[str, Workflow] = {}
        self._tools: dict[str, Definition] = {}

    @overload
    def workflow[W: Callable[..., Awaitable[object]]](self, function: W, /) -> W: ...
    @overload
    def workflow[W: Callable[..., Awaitable[object]]](
        self, /, *, name: str = "", retry_instead_of_undo: bool = False
    ) -> Callable[[W], W]: ...
    def workflow(self, function: Any = None, /, *, name: str = "", retry_instead_of_undo: bool = False) -> Any:
        """Decorate a workflow. Its code runs again at each replay, and must take the same steps.

        Args:
            function: An `async def` that takes the Run, and at most one input.
            name: The name under which tasks are submitted. It defaults to that of the function.
            retry_instead_of_undo: Deprecated. It has no effect, because only a decision starts an undo.

        Example:
            @app.workflow
            async def checkout(run: leasehold.Run, order: Order) -> str:
                return await charge(order)
        """
        if function is None:
            return functools.partial(self.workflow, name=name)
        name = _check_name("workflow", name, function, [*self._workflows, "plan", "agent", "compensation"])
        self._workflows[name] = Workflow(name, function)
        declared.setdefault(function, self._workflows[name])
        return function

    @overload
    def tool[**P, T](self, function: Callable[P, Coroutine[Any, Any, T]], /) -> AsyncTool[P, T]: ...  # type: ignore[overload-overlap]
    @overload
    def tool[**P, T](self, function: Callable[P, T], /) -> SyncTool[P, T]: ...
    @overload
    def tool(self, /, *, name: str) -> _ToolDecorator: ...
    def tool(self, function: Any = None, /, *, name: str = "") -> Any:
        """Decorate a function with an effect. Its signature gives the schema, and its docstring the description.

        An exception leaves the call's outcome unknown, unless it is a RejectedError, NotExecutedError, BusyError or
        InProgressError.

        Args:
            function: An `async def`, or a plain `def`, which gets a thread.
            name: The tool's name in the configuration. It defaults to that of the function.

        Example:
            @app.tool
            async def charge(order: Order) -> str:
                return await payments.charge(order.cents, key=leasehold.idempotency_key())
        """
        if function is None:
            return functools.partial(self.tool, name=name)
        name = _check_name("tool", name, function, list(self._tools))
        if inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function):
            raise TypeError(f"tool {name} must return its result, not yield it")
        definition = self._tools[name] = Definition(name, function)
        return (SyncTool if definition.blocking else AsyncTool)(definition)


def _check_lifespan(lifespan: Callable[[Role], object]) -> None:
    if inspect.isasyncgenfunction(lifespan) or inspect.iscoroutinefunction(lifespan):
        raise TypeError("lifespan must yield once, and needs the decorator @contextlib.asynccontextmanager")
    try:
        signature_of(lifespan).bind("tools")
    except TypeError:
        raise TypeError('lifespan must be a function of one argument, which is "tools" or "workflows"') from None


def _check_name(kind: str, name: str, function: object, taken: list[str]) -> str:
    if not callable(function):
        raise TypeError(f'write @app.{kind} or @app.{kind}(name="...")')
    name = name or str(getattr(function, "__name__", ""))
    if not re.fullmatch("[A-Za-z0-9][A-Za-z0-9._-]{0,99}", name):
        raise ValueError(f"{kind} {name!r}: name must be a letter or digit, then up to 99 of those or of . _ -")
    if name in taken:
        raise ValueError(f'{kind} {name}: the name is taken. Choose another with @app.{kind}(name="...")')
    return name


def find_workflow(app: App, function: object) -> Workflow:
    for workflow in app._workflows.values():
        if workflow.function == function:
            return workflow
    raise TypeError(f"{getattr(function, '__name__', function)} is no workflow of this app")


def describe(app: App) -> dict[str, Any]:
    """Describe an app for the leasehold program. This reads every annotation, so a bad one fails at the start."""
    parts: list[Workflow | Definition] = [*app._workflows.values(), *app._tools.values()]
    for part in parts:
        try:
            _ = part.result, part.input if isinstance(part, Workflow) else part.request
        except Exception as error:
            raise TypeError(f"the annotations of {part.name}: {error}") from None
    tools = [
        {
            "name": tool.name,
            "description": inspect.getdoc(tool.function) or "",
            "input_schema": tool.input_schema,
            "result_schema": tool.result.schema,
            "result_fields": tool.result.type["fields"],
            "undo": tool.undo and {"tool": tool.undo.name, "parameters": list(tool.undo.signature.parameters)},
            "lookup": tool.lookup is not None,
            "blocking": tool.blocking,
        }
        for tool in app._tools.values()
    ]
    return {"workflows": list(app._workflows), "tools": tools}
