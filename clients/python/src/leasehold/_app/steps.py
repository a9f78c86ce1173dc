import dataclasses
from collections.abc import Callable, Coroutine, Generator
from typing import Any, Generic, TypeGuard, TypeVar

from . import wire
from .execution import Execution, Origin, Request
from .values import codec

T_co = TypeVar("T_co", covariant=True)
UNTYPED = codec(Any)


class Step(Coroutine[Any, Any, T_co]):
    """A step that has yet to begin. Await it, or pass a call, child, sleep or signal to `run.start`."""

    def __init__(
        self,
        execution: Execution,
        origin: Origin,
        begin: Callable[[], Coroutine[Any, Any, T_co]],
        request: Request | None = None,
    ) -> None:
        self._execution = execution
        self._origin = origin
        self._begin = begin
        self._request = request
        self._coroutine: Coroutine[Any, Any, T_co] | None = None
        execution.admit(origin)
        execution.unawaited[origin] = None

    def __del__(self) -> None:
        if self._origin in self._execution.unawaited:
            self._execution.dropped = self._execution.dropped or self._origin

    def __await__(self) -> Generator[Any, None, T_co]:
        return self._begun().__await__()

    def send(self, value: Any, /) -> Any:
        return self._begun().send(value)

    def throw(self, *error: Any) -> Any:
        return self._begun().throw(*error)

    def close(self) -> None:
        self._begun().close()

    def _begun(self) -> Coroutine[Any, Any, T_co]:
        if self._coroutine is None:
            del self._execution.unawaited[self._origin]
            self._coroutine = self._begin()
        return self._coroutine


def step(execution: Execution, request: Request) -> Step[Any]:
    return Step(execution, request.origin, lambda: execution.perform(request), request)


class Future(Generic[T_co]):
    """A call, child, sleep or signal that has started. Await it for its outcome, as often as you like."""

    def __init__(self, execution: Execution, id: str, request: Request) -> None:
        self.id = id
        self._execution = execution
        self._request = request

    def __await__(self) -> Generator[Any, None, T_co]:
        wait = dataclasses.replace(self._request, message=wire.Get(op="get", id=self.id))
        value: T_co = yield from self._execution.perform(wait).__await__()
        self._request.idles = False
        return value

    def cancel(self) -> Step[None]:
        """Cancel a child, or a call that is still unsent. Await the future to learn how it ended."""
        origin = Origin.here(f"the cancellation of {self.id}")
        return step(self._execution, Request(origin, {"op": "cancel", "id": self.id}, UNTYPED))


async def start(item: Step[T_co] | Future[T_co]) -> Future[T_co]:
    if isinstance(item, Future):
        return item
    request = item._request
    assert request and _is_startable(request.message)
    item.close()
    message = request.message.copy()
    message["start"] = True
    reply = await item._execution.exchange(Request(request.origin, message, request.result))
    request.message["id"] = reply["id"]
    return Future(item._execution, reply["id"], request)


def _is_startable(message: wire.Request) -> TypeGuard[wire.Startable]:
    return message["op"] in ("call", "child", "sleep", "signal")


def check_startable(execution: Execution, origin: Origin, items: tuple[object, ...]) -> None:
    steps = [item for item in items if not isinstance(item, Future)]
    for item in steps:
        request = item._request if isinstance(item, Step) and item._coroutine is None else None
        if not request or not _is_startable(request.message):
            execution.refuse(
                origin,
                f"{origin.what} takes futures, and calls, children, sleeps or signals that are not awaited yet. "
                "Run other code in a child",
            )
    if len(set(steps)) < len(steps):
        execution.refuse(origin, f"{origin.what} has one step twice. Make a step for each call")
