import asyncio
import dataclasses
import math
from collections.abc import Callable, Collection, Coroutine, Generator
from datetime import timedelta
from typing import Any, Self, TypeGuard

from . import wire
from .errors import permanent_bug
from .execution import Execution
from .request import Origin, Request
from .values import codec

UNTYPED = codec(Any)
_LONGEST = timedelta(days=36500).total_seconds()
_FOREVER = 2**63 // 10**9
"""The worker's longest duration in seconds, about 292 years. A longer wait, such as timedelta.max, lasts that long."""


def seconds_of(duration: float | timedelta) -> float:
    return duration.total_seconds() if isinstance(duration, timedelta) else duration


def millis(id: str, duration: float | timedelta, speed: float) -> int:
    seconds = seconds_of(duration)
    if seconds != seconds:  # math.isnan refuses a very large int
        raise permanent_bug("a duration is not a number", f'step "{id}": the duration is NaN')
    return math.ceil(min(max(seconds, 0), _FOREVER) * 1000 / speed)


class Step[T](Coroutine[Any, Any, T]):
    """A step that has yet to begin. Await it, or pass a call, child, sleep or signal to `run.start`.

    Example:
        steps = [pack(item) for item in order.items]  # nothing is sent yet
        await run.all(*steps)
    """

    def __init__(
        self,
        execution: Execution,
        origin: Origin,
        begin: Callable[[], Coroutine[Any, Any, T]],
        request: Request | None = None,
    ) -> None:
        self._execution = execution
        self._origin = origin
        self._begin = begin
        self._request = request
        self._coroutine: Coroutine[Any, Any, T] | None = None
        execution.admit(origin)
        execution.unawaited[origin] = None

    def retry(
        self, *, attempts: int = 3, backoff: float | timedelta = 1, timeout: float | timedelta | None = None
    ) -> Self:
        """Run the function of a `run.do` again if it raises anything but PermanentError, or times out.

        The workflow gets the error of the last attempt. Unless it handles that, the run fails, or is blocked and
        retried if failing could start an undo.

        Args:
            attempts: How often the function runs at most. A restart repeats only attempts that were not journaled.
            backoff: The pause after the first attempt, in seconds if it is a number. It doubles, up to 100 times that.
            timeout: The limit of each attempt. An `async def` is then cancelled. A plain `def` goes on in its
                thread, and its result is dropped.

        Example:
            rate = await run.do("rate", fetch_rate, "EUR").retry(attempts=5, backoff=2, timeout=10)
        """
        origin = self._origin
        message = self._request.message if self._request and not self._coroutine else None
        if not message or message["op"] != "do":
            self._execution.refuse(
                origin,
                f"{origin.what} has .retry(), which is only for a run.do that is not awaited yet. "
                "For a tool, set `attempts` in its entry",
            )
        if type(attempts) is not int or not 0 < attempts < 2**31:
            self._execution.refuse(origin, f"{origin.what}: attempts must be a positive integer")
        if not isinstance(backoff, int | float | timedelta) or not 0 <= seconds_of(backoff) <= _LONGEST / 100:
            self._execution.refuse(origin, f"{origin.what}: backoff must be a duration from 0 to a year")
        if timeout is not None and not (
            isinstance(timeout, int | float | timedelta) and 0 < seconds_of(timeout) <= _LONGEST
        ):
            self._execution.refuse(origin, f"{origin.what}: timeout must be None, or a positive duration")
        message["retry"] = {
            "attempts": attempts,
            "backoff_ms": max(millis(message["id"], backoff, self._execution.speed), 1),  # 0 selects the default
            "timeout_ms": millis(message["id"], timeout or 0, 1),  # a test's function takes real time
        }
        return self

    def __del__(self) -> None:
        if self._origin in self._execution.unawaited:
            self._execution.dropped = self._execution.dropped or self._origin

    def __await__(self) -> Generator[Any, None, T]:
        return self._begun().__await__()

    def send(self, value: Any, /) -> Any:
        """For asyncio, which runs a step as a coroutine.

        Args:
            value: What to resume it with.
        """
        return self._begun().send(value)

    def throw(self, *error: Any) -> Any:
        """For asyncio, which runs a step as a coroutine.

        Args:
            *error: What to raise in it.
        """
        return self._begun().throw(*error)

    def close(self) -> None:
        """Discard a step that has not begun."""
        self._begun().close()

    def _begun(self) -> Coroutine[Any, Any, T]:
        if self._coroutine is None:
            del self._execution.unawaited[self._origin]
            self._coroutine = self._begin()
        return self._coroutine


def step(execution: Execution, request: Request) -> Step[Any]:
    return Step(execution, request.origin, lambda: execution.perform(request), request)


class Future[T]:
    """A call, child, sleep or signal that has started. Await it for its outcome, as often as you like.

    Attributes:
        id: The step's id.

    Example:
        label = await run.start(print_label(order))
        print(label.id, await label)
    """

    def __init__(self, execution: Execution, id: str, request: Request) -> None:
        self.id = id
        self._execution = execution
        self._request = request

    def __await__(self) -> Generator[Any, None, T]:
        wait = dataclasses.replace(self._request, message=wire.Get(op="get", id=self.id))
        value: T = yield from self._execution.perform(wait).__await__()
        self._request.idles = False
        return value

    def cancel(self) -> Step[None]:
        """Cancel a child, or a call that is still unsent. Await the future to learn how it ended.

        A resumable call that is running is told to end, and the future then waits for its function.

        Example:
            shipment = await run.start(ship.options(approval=True)(order))
            await shipment.cancel()
        """
        origin = Origin.here(f"the cancellation of {self.id}")
        return step(self._execution, Request(origin, {"op": "cancel", "id": self.id}, UNTYPED))


async def start[T](item: Step[T] | Future[T]) -> Future[T]:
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


def is_local(item: Step[object]) -> bool:
    return bool(item._request and item._request.function)


async def run_together[T](items: Collection[Step[T]]) -> dict[object, asyncio.Task[T]]:
    """Run steps of `run.do` beside each other, and return the finished task of each."""
    tasks: dict[object, asyncio.Task[T]] = {}
    group = ""
    for item in items:
        assert item._request and item._request.message["op"] == "do"
        group = group or item._request.message["id"]
        item._request.message["group"] = group
        tasks[item] = asyncio.create_task(item._begun())
    await asyncio.gather(*tasks.values(), return_exceptions=True)
    return tasks


def _is_startable(message: wire.Request) -> TypeGuard[wire.Startable]:
    return message["op"] in ("call", "child", "sleep", "signal")


def check_startable(execution: Execution, origin: Origin, items: tuple[object, ...], takes_local: bool) -> None:
    steps = [item for item in items if not isinstance(item, Future)]
    for item in steps:
        request = item._request if isinstance(item, Step) and item._coroutine is None else None
        if not request or not (_is_startable(request.message) or (takes_local and request.function)):
            execution.refuse(
                origin,
                f"{origin.what} takes futures, and calls, children, sleeps or signals that are not awaited yet. "
                "run.all also takes run.do. Run other code in a child",
            )
    if len(set(steps)) < len(steps):
        execution.refuse(origin, f"{origin.what} has one step twice. Make a step for each call")
