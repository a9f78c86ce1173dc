"""Ends a server's process, whatever the user's code is doing."""

import contextlib
import logging
import os
import select
import signal
import stat
import sys
import threading
import traceback

from .loops import Loops

_ANNOUNCE_TIMEOUT = 1  # seconds for a supervisor to say that it is stopping too
_CLEANUP = 5  # seconds for `finally` blocks, threads and atexit functions

_log = logging.getLogger("leasehold")


def inherit_stop_pipe() -> int | None:
    """Return the pipe through which `dev` and `serve` stop their children in order, if there is one.

    internal/app/supervisor/stoppipe.go describes it.
    """
    with contextlib.suppress(KeyError, ValueError, OSError):
        pipe = int(os.environ.pop("_LEASEHOLD_STOP_PIPE"))
        if stat.S_ISFIFO(os.fstat(pipe).st_mode):
            os.set_inheritable(pipe, False)
            os.set_blocking(pipe, True)
            return pipe
    return None


def stop_on_signals(loops: Loops, stop_pipe: int | None) -> list[signal.Signals]:
    """Have signals start the drain, and return those signals.

    Python runs no handler while the main thread is blocked in an extension, but it does write the signal's number to
    the wakeup descriptor. The handler is still needed, because the user's code may replace that descriptor.
    """
    signals = [signal.SIGTERM, signal.SIGINT]
    if signal.getsignal(signal.SIGHUP) == signal.SIG_DFL:  # nohup ignores it, and the app may handle it
        signals.append(signal.SIGHUP)
    reader, writer = os.pipe()
    os.set_blocking(writer, False)

    def watch() -> None:
        while os.read(reader, 1)[0] not in signals:
            pass
        if stop_pipe is not None and select.select([stop_pipe], [], [], _ANNOUNCE_TIMEOUT)[0]:
            while os.read(stop_pipe, 1):
                pass
        loops.stop()

    threading.Thread(target=watch, name="leasehold signals", daemon=True).start()
    signal.set_wakeup_fd(writer, warn_on_full_buffer=False)
    for number in signals:
        signal.signal(number, lambda received, _: os.write(writer, bytes([received])))
        signal.siginterrupt(number, False)  # a running call must not fail with EINTR
    return signals


def limit_cleanup() -> None:
    """Bound the time until the process exits. Python would wait for ever for a thread or a task that hangs."""
    timer = threading.Timer(_CLEANUP, _abort)
    timer.daemon = True
    timer.start()


def _abort() -> None:
    try:
        # Each frame is taken just before its use. Its thread still runs, and a generator that yields loses its callers.
        stacks = [
            f"Thread {thread.name}:\n{''.join(traceback.format_stack(frame))}"
            for thread in threading.enumerate()
            if not thread.daemon and thread.ident and (frame := sys._current_frames().get(thread.ident))
        ]
        _log.error("the process exits although code is still running:\n%s", "".join(stacks))
    finally:
        os._exit(1)
