"""The two event loops of a process."""

import asyncio
import collections
import concurrent.futures
import contextlib
import contextvars
import logging
import threading
from collections.abc import Awaitable, Callable

from .execution import track_task
from .stalls import StallWatcher
from .threads import allow_threads

_log = logging.getLogger("leasehold")


class Mailbox:
    """Runs functions on another thread's loop, in order. A burst costs one wake-up."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self.loop = loop
        self._calls: collections.deque[Callable[[], object]] = collections.deque()
        self._context = contextvars.Context()
        self._wake_is_due = False
        self._woken = False

    def put(self, call: Callable[[], object]) -> None:
        self._calls.append(call)
        self._wake()

    def put_after_iteration(self, call: Callable[[], object]) -> None:
        """Like put, but wake the other loop only after this iteration of the network's loop.

        Call it on the network's loop.
        The delay keeps the other thread from taking the GIL for each message of a burst.
        """
        self._calls.append(call)
        if not self._wake_is_due:
            self._wake_is_due = True
            asyncio.get_running_loop().call_soon(self._wake_after_iteration)

    def _wake_after_iteration(self) -> None:
        self._wake_is_due = False
        self._wake()

    def _wake(self) -> None:
        if not self._woken:
            self._woken = True
            with contextlib.suppress(RuntimeError):  # the loop is closed
                self.loop.call_soon_threadsafe(self._drain, context=self._context)

    def _drain(self) -> None:
        self._woken = False
        for _ in range(len(self._calls)):
            try:
                self._calls.popleft()()
            except Exception:
                _log.exception("failed to handle a message")


class Loops:
    """The user's code runs on the current loop, and may block it. So the servers run on a loop in another thread."""

    def __init__(self) -> None:
        allow_threads()
        asyncio.get_running_loop().set_task_factory(track_task)
        self.code = Mailbox(asyncio.get_running_loop())
        self.network = Mailbox(asyncio.new_event_loop())
        self.stalls = StallWatcher()
        self.stopping = asyncio.Event()
        """It belongs to the network's loop."""

    def stop(self) -> None:
        """Have the servers drain. Any thread may call it."""
        self.network.put(self.stopping.set)

    async def run(self, *servers: Awaitable[None]) -> None:
        """Run servers on the network's loop until all have returned."""
        ended: concurrent.futures.Future[None] = concurrent.futures.Future()

        async def serve() -> None:
            watcher = asyncio.create_task(self.stalls.run())
            await asyncio.gather(*servers)
            watcher.cancel()

        def run_network() -> None:
            try:
                with asyncio.Runner(loop_factory=lambda: self.network.loop) as runner:
                    runner.run(serve())
            except BaseException as error:
                ended.set_exception(error)
            else:
                ended.set_result(None)

        thread = threading.Thread(target=run_network, name="leasehold connections", daemon=True)
        # An editor's debugger pauses every thread without these marks. Calls would then time out as unknown,
        # instead of being refused and sent again.
        vars(thread).update(pydev_do_not_trace=True, is_pydev_daemon_thread=True)
        thread.start()
        await asyncio.wrap_future(ended)
