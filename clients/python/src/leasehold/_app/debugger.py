"""Runs pdb on the terminal of `leasehold dev`, which the app's processes and threads share."""

import contextlib
import fcntl
import logging
import os
import pdb
import sys
from collections.abc import Iterator
from typing import Any

from .current_call import current_call

_TERMINAL = 3  # the descriptor that dev passes

_log = logging.getLogger("leasehold")


def enable_breakpoints() -> None:
    """Handle `breakpoint()` if dev has started this process, and the user has chosen no other debugger."""
    lock = os.environ.pop("_LEASEHOLD_TERMINAL_LOCK", None)
    if lock:
        os.set_inheritable(_TERMINAL, False)
    if lock is None or os.environ.get("PYTHONBREAKPOINT") or sys.breakpointhook is not sys.__breakpointhook__:
        return

    def pause(*, header: str | None = None) -> None:
        caller = sys._getframe(1)
        where = f"breakpoint() at {os.path.basename(caller.f_code.co_filename)}:{caller.f_lineno}"
        if not lock:  # pdb would read the end of its input, and raise an exception in the user's code
            _log.warning("%s is skipped, because the input of `leasehold dev` is not a terminal", where)
            return
        if header:
            print(header)
        if current_call.get(None):
            print(f"{where}: the tool's `timeout` keeps running. After it, the outcome of this call is unknown")
        _SharedPdb(lock, where).set_trace(caller)

    sys.breakpointhook = pause


class _SharedPdb(pdb.Pdb):
    """It has the terminal only while it prompts, because `next` may await a tool with a breakpoint of its own."""

    def __init__(self, lock: str, where: str) -> None:
        super().__init__(nosigint=True)  # SIGINT must still start the drain
        self._lock = lock
        self._where = where
        # libedit shows no prompt if standard input was not a terminal when it was loaded.
        if getattr(sys.modules.get("readline"), "backend", None) == "editline":
            self.use_rawinput = False

    def interaction(self, *args: Any, **options: Any) -> None:
        with self._terminal():
            super().interaction(*args, **options)

    @contextlib.contextmanager
    def _terminal(self) -> Iterator[None]:
        with open(self._lock) as lock, open(os.devnull) as null:
            try:
                fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                print(f"{self._where} waits for the terminal. If `leasehold dev` is in the background, type `fg`")
                fcntl.flock(lock, fcntl.LOCK_EX)
            os.dup2(_TERMINAL, 0)  # line editing works only on standard input
            try:
                yield
            finally:
                os.dup2(null.fileno(), 0)
