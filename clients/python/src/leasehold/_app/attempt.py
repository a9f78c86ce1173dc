"""One run of a tool's function or lookup, within the time that its caller counts on."""

import asyncio
import concurrent.futures
import contextlib
import inspect
import threading
import time
import types
from collections.abc import Awaitable, Callable, Generator
from dataclasses import dataclass

from starlette.responses import Response

from .leftovers import Leftovers
from .loops import Mailbox
from .outcomes import Outcomes
from .values import Codec

# These are in seconds. A call that cannot start for this long is refused, and is sent again.
_MAX_WAIT = 10
# A cancelled function gets this long to end. The sender waits two seconds beyond the limit.
_UNWIND = 1

_LATE = "the process was stalled or its event loop was blocked"


@dataclass(frozen=True)
class Invocation:
    function: Callable[[], object]
    result: Codec
    blocking: bool = False
    """The function is a plain def, which nothing can cancel."""


class Attempt:
    """The network's loop awaits `response`, while the loop of the user's code awaits `run`."""

    def __init__(self, outcomes: Outcomes, deadline: float, has_hung_up: Callable[[], bool]) -> None:
        self.ended: concurrent.futures.Future[Response] = concurrent.futures.Future()
        """It is done once the function has ended, or can no longer start."""
        self._outcomes = outcomes
        self._deadline = deadline
        # A function that starts with little time left would end as unknown, whereas a refused call is sent again.
        self._start_by = min(deadline - outcomes.limit / 2, time.monotonic() + _MAX_WAIT)
        self._has_hung_up = has_hung_up
        # The first thread to take it decides whether the function starts. It is never released.
        self._decision = threading.Lock()
        self._started = False
        self._failed = False
        self._leftovers = Leftovers()

    def when_stopped(self, callback: Callable[[], None]) -> None:
        """Call back once the function has ended. If it has failed, also wait for the threads that it was awaiting."""
        self.ended.add_done_callback(lambda _: self._leftovers.after_threads(callback) if self._failed else callback())

    async def response(self, network: Mailbox) -> Response:
        """Return the response before the caller gives up, whatever the function does."""
        await self._wait(network, self._start_by - time.monotonic())
        self._refuse(lambda: self._outcomes.not_started(_LATE))
        if not self.ended.done():
            await self._wait(network, max(0, self._deadline - time.monotonic()) + _UNWIND)
        return self.ended.result() if self.ended.done() else self._outcomes.still_running()

    async def _wait(self, network: Mailbox, seconds: float) -> None:
        """Wait for `ended`, or that long. Through the mailbox, calls that end together wake the network's loop once."""
        woken = network.loop.create_future()

        def wake() -> None:
            if not woken.done():
                woken.set_result(None)

        self.ended.add_done_callback(lambda _: network.put(wake))
        timer = network.loop.call_later(seconds, wake)
        try:
            await woken
        finally:
            timer.cancel()

    async def run(self, prepare: Callable[[], Invocation | Response]) -> None:
        """`prepare` decodes the request, or returns a refusal."""
        limit = asyncio.timeout(None)
        try:
            invocation = prepare()
            if isinstance(invocation, Response):
                self._refuse(lambda: invocation)
                return
            if inspect.iscoroutinefunction(invocation.function):
                pending = self._call(invocation)
            else:
                pending = await asyncio.to_thread(self._call, invocation)
            if pending is not None:
                self._leftovers.collect()
                async with limit:
                    limit.reschedule(asyncio.get_running_loop().time() + self._deadline - time.monotonic())
                    value = await _resume_unless(
                        lambda: time.monotonic() >= self._deadline and not limit.expired(), pending
                    )
                self._end(lambda: self._outcomes.returned(value, invocation.result))
        except BaseException as error:  # SystemExit would end the other calls
            self._fail(error, limit.expired())

    def _may_start(self) -> bool:
        """Decide whether the function starts. Nothing may wait between this check and the function.

        Once the caller has given up, a lookup at another replica can prove that the call had no effect, and the
        work can be done again. The clock covers a hang-up that a proxy or a partition hides.
        """
        if self._has_hung_up():
            self._refuse(lambda: self._outcomes.not_started("its caller has stopped waiting"))
        if time.monotonic() >= self._start_by:
            self._refuse(lambda: self._outcomes.not_started(_LATE))
        self._started = self._decision.acquire(blocking=False)
        return self._started

    def _call(self, invocation: Invocation) -> Awaitable[object] | None:
        """Return what is left to await. A plain def ends here, in its thread, where no blocked loop can delay it."""
        if not self._may_start():
            return None
        try:
            value = invocation.function()
        except BaseException as error:
            self._fail(error, cancelled=False)
            raise  # this ends the thread
        if inspect.isawaitable(value):
            return value
        self._end(lambda: self._outcomes.returned(value, invocation.result))
        return None

    def _fail(self, error: BaseException, cancelled: bool) -> None:
        # The error may precede the function, as when the system has no thread left.
        self._refuse(lambda: self._outcomes.not_started(f"its preparation raised {type(error).__name__}"))
        if self._started:
            self._failed = True
            self._end(lambda: self._outcomes.raised(error, cancelled))

    def _refuse(self, respond: Callable[[], Response]) -> None:
        if self._decision.acquire(blocking=False):
            self._end(respond)

    def _end(self, respond: Callable[[], Response]) -> None:
        if self.ended.done():
            return
        # At the exit of the process, a cancellation can race with the function's thread.
        with contextlib.suppress(concurrent.futures.InvalidStateError):
            try:
                self.ended.set_result(respond())
            except BaseException as error:  # the operation would otherwise stay in progress for ever
                self.ended.set_exception(error)


@types.coroutine
def _resume_unless(is_overdue: Callable[[], bool], awaitable: Awaitable[object]) -> Generator[object, None, object]:
    """Await a function, but hold it while its cancellation is overdue.

    After a stall, asyncio runs the tasks that were ready before it runs a timer that is due. The function would
    otherwise take one more step, such as sending a payment, long after its limit.
    """

    async def wait() -> object:
        return await awaitable

    steps = awaitable if inspect.iscoroutine(awaitable) else wait()
    awaited: list[object] = []
    while True:
        thrown = None
        try:
            if awaited:
                yield awaited.pop()
        except BaseException as error:
            thrown = error
        try:
            while is_overdue() and not isinstance(thrown, GeneratorExit):
                yield None
        except BaseException as error:
            thrown = error
        try:
            awaited.append(steps.send(None) if thrown is None else steps.throw(thrown))
        except StopIteration as end:
            return end.value
