"""Ends a server's process, whatever the user's code is doing."""

import logging
import os
import signal
import sys
import threading
import traceback

from .loops import Loops

STOP_SIGNALS = (signal.SIGTERM, signal.SIGINT)
_CLEANUP = 5  # seconds for `finally` blocks, threads and atexit functions

_log = logging.getLogger("leasehold")


def stop_on_signals(loops: Loops) -> None:
    """Have SIGTERM and SIGINT start the drain.

    Python runs no handler while the main thread is blocked in an extension, but it does write the signal's number to
    the wakeup descriptor. The handler is still needed, because the user's code may replace that descriptor.
    """
    reader, writer = os.pipe()
    os.set_blocking(writer, False)

    def read() -> None:
        if os.read(reader, 1)[0] in STOP_SIGNALS:
            loops.stop()

    loops.network.loop.add_reader(reader, read)
    signal.set_wakeup_fd(writer, warn_on_full_buffer=False)
    for number in STOP_SIGNALS:
        signal.signal(number, lambda *_: loops.stop())
        signal.siginterrupt(number, False)  # a running call must not fail with EINTR


def limit_cleanup() -> None:
    """Bound the time until the process exits. Python would wait for ever for a thread or a task that hangs."""
    timer = threading.Timer(_CLEANUP, _abort)
    timer.daemon = True
    timer.start()


def _abort() -> None:
    try:
        frames = sys._current_frames()
        stacks = [
            f"Thread {thread.name}:\n{''.join(traceback.format_stack(frames[thread.ident]))}"
            for thread in threading.enumerate()
            if not thread.daemon and thread.ident in frames
        ]
        _log.error("the process exits although code is still running:\n%s", "".join(stacks))
    finally:
        os._exit(1)
