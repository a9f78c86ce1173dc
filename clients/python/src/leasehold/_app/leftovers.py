"""Threads that a tool's function has started, and that go on after the function has raised or was cancelled.

No cancellation stops `asyncio.to_thread`, so the call stays in progress until its threads have ended.
"""

import concurrent.futures
import contextvars
from collections.abc import Callable
from typing import Any

Work = concurrent.futures.Future[Any]

_current: contextvars.ContextVar[set[Work] | None] = contextvars.ContextVar("leftovers", default=None)


def track(work: Work) -> None:
    """Note a new job of the loop's executor."""
    if (running := _current.get()) is not None:
        running.add(work)
        work.add_done_callback(running.discard)


class Leftovers:
    def __init__(self) -> None:
        self._running: set[Work] = set()

    def collect(self) -> None:
        """Track what the current task starts from now on, directly or through other tasks."""
        _current.set(self._running)

    def after_threads(self, callback: Callable[[], None]) -> None:
        """Call back, in any thread, once no job of the executor runs."""
        for work in self._running.copy():
            if not work.done():
                work.add_done_callback(lambda _: self.after_threads(callback))
                return
        callback()
