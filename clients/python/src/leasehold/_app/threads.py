"""Calls from the threads of plain functions."""

import asyncio
import concurrent.futures
import functools
import threading
from collections.abc import Callable
from typing import Any

from . import leftovers
from .execution import Execution
from .request import Request
from .thread_pool import ThreadPool

_thread = threading.local()


class _Job[T](concurrent.futures.Future[T]):
    """A thread cannot be cancelled. Its call would go on unnoticed, beside whatever the code does instead."""

    abandoned = False
    call: tuple[Execution, Request] | None = None

    def cancel(self) -> bool:
        self.abandoned = True
        if self.call:
            execution, request = self.call
            execution.abandon(request)
        return super().cancel()

    def run(self, function: Callable[[], T], keep_thread: Callable[[], None]) -> None:
        """A function that raises loses its thread, and with it any broken connection that a library keeps there."""
        if not self.set_running_or_notify_cancel():
            return
        _thread.job = self
        try:
            result = function()
        except BaseException as error:
            self.set_exception(error)
        else:
            keep_thread()
            self.set_result(result)
        finally:
            del _thread.job


class _Executor(concurrent.futures.ThreadPoolExecutor):
    """asyncio requires this base class, whose own threads would never end."""

    def __init__(self) -> None:
        super().__init__()
        self._pool = ThreadPool()

    def submit[**P, T](
        self, function: Callable[P, T], /, *args: P.args, **kwargs: P.kwargs
    ) -> concurrent.futures.Future[T]:
        job: _Job[T] = _Job()
        self._pool.start(functools.partial(job.run, lambda: function(*args, **kwargs)))
        leftovers.track(job)
        return job

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:
        self._pool.close(wait)


def allow_threads() -> None:
    """Give every plain function a thread at once. The slots of the worker and of each tool bound their number."""
    asyncio.get_running_loop().set_default_executor(_Executor())


def perform(execution: Execution, request: Request) -> Any:
    """Block this thread until a request has its result."""
    job: _Job[object] = getattr(_thread, "job", _Job())

    async def on_loop() -> Any:
        if job.abandoned:
            execution.abandon(request)
        job.call = (execution, request)
        return await execution.perform(request)

    try:
        return asyncio.run_coroutine_threadsafe(on_loop(), execution.loop).result()
    except concurrent.futures.CancelledError:
        raise asyncio.CancelledError from None  # `except Exception` must not take it for a failed call
