"""Detects that the user's code blocks its event loop, or that the whole process has stood still."""

import asyncio
import collections
import logging
import sys
import threading
import time
import traceback
from collections.abc import Callable

# These are in seconds.
_TICK = 0.1
_WARN_AFTER = 0.5
_WARN_EVERY = 10
_STALLED_AFTER = 10

# A tick takes at least two iterations of the loop.
# A request takes up to six from the listener's backlog to its handler.
_CATCH_UP_TICKS = 5

_log = logging.getLogger("leasehold")


class StallWatcher:
    """Create it on the loop of the user's code, and use it on the network's loop."""

    def __init__(self) -> None:
        self.blocked_for = 0.0
        """Seconds for which the code's loop has not turned. A debugger's pause and a frozen process do not count."""
        self.listeners: list[Callable[[], None]] = []
        """They are called at each tick of a stall."""
        self._loop = asyncio.get_running_loop()
        self._thread = threading.get_ident()
        self._tick_due = time.monotonic()
        self._tick_delays: collections.deque[float] = collections.deque(maxlen=_CATCH_UP_TICKS)
        self._warned_at: dict[str, float] = {}

    @property
    def stalled(self) -> bool:
        """The code's loop has been blocked for so long that the process should get no work."""
        return self.blocked_for >= _STALLED_AFTER

    def read_delay(self) -> float:
        """Return how long a request that reaches its handler now may have waited in the kernel, to within a tick.

        Nothing reads a socket during SIGSTOP, or while an extension holds the GIL. The ticks are late by that time.
        """
        return sum(self._tick_delays) + max(0, time.monotonic() - self._tick_due)

    async def run(self) -> None:
        while True:
            turned = threading.Event()
            self._loop.call_soon_threadsafe(turned.set)
            await self._tick()
            warned = False
            while not turned.is_set():
                self.blocked_for = 0 if self._is_debugged() else self.blocked_for + _TICK
                if self.blocked_for >= _WARN_AFTER and not warned:
                    warned = True
                    self._warn()
                if self.stalled:
                    for listener in self.listeners:
                        listener()
                await self._tick()
            self.blocked_for = 0

    async def _tick(self) -> None:
        now = time.monotonic()
        self._tick_delays.append(max(0, now - self._tick_due))
        self._tick_due = now + _TICK
        await asyncio.sleep(_TICK)

    def _warn(self) -> None:
        stack = "".join(traceback.format_stack(sys._current_frames()[self._thread], limit=8))
        now = time.monotonic()
        self._warned_at = {known: at for known, at in self._warned_at.items() if now - at < _WARN_EVERY}
        if stack not in self._warned_at:
            self._warned_at[stack] = now
            _log.warning(
                "code blocks the event loop, and so every run or call of this process. "
                "Move it to a plain def, as a tool or in run.do:\n%s",
                stack,
            )

    def _is_debugged(self) -> bool:
        """PyCharm and VS Code load pydevd. Many libraries import pdb, so that counts only while it has control."""
        frames = traceback.walk_stack(sys._current_frames()[self._thread])
        return "pydevd" in sys.modules or any(frame.f_globals.get("__name__") in ("bdb", "pdb") for frame, _ in frames)
