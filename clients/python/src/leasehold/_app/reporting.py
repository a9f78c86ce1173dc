"""Progress reports of a step's function."""

import asyncio
import contextvars
import threading
import time
from collections import deque
from collections.abc import Callable

_MAX_LINE = 2000
_MAX_LINES = 200
_INTERVAL = 0.1


class Throttle:
    """Sends a step's newest lines as one message in each interval. Any thread may add a line."""

    def __init__(self, loop: asyncio.AbstractEventLoop, send: Callable[[str], None]) -> None:
        self._loop = loop
        self._send = send
        self._lock = threading.Lock()
        self._lines: deque[str] = deque(maxlen=_MAX_LINES)
        self._due = 0.0
        self._timer_set = False

    def add(self, line: str) -> None:
        self._lines.append(line)
        if time.monotonic() >= self._due:  # the timer cannot fire while an async function computes
            self._flush()
        elif not self._timer_set and not self._loop.is_closed():
            self._timer_set = True
            self._loop.call_soon_threadsafe(self._loop.call_later, _INTERVAL, self._on_timer)

    def _on_timer(self) -> None:
        self._timer_set = False
        self._flush()

    def _flush(self) -> None:
        with self._lock:
            self._due = time.monotonic() + _INTERVAL
            if lines := [self._lines.popleft() for _ in range(len(self._lines))]:
                self._send("\n".join(lines))


reporter: contextvars.ContextVar[Callable[[str], None] | None] = contextvars.ContextVar(
    "leasehold_progress", default=None
)


def progress(text: str) -> None:
    """Show a line on the run's page and in the task's event stream, while the function of a `run.do` runs.

    It does not block, and the line is not journaled. Anywhere else, such as in a unit test, it does nothing.
    Of many lines in a short time, only the newest are shown.

    Args:
        text: The line. It is cut at 2,000 characters.

    Example:
        def index(pages: list[str]) -> None:
            for number, page in enumerate(pages, 1):
                leasehold.progress(f"page {number} of {len(pages)}")
                parse(page)
    """
    if report := reporter.get():
        report(str(text)[:_MAX_LINE])
