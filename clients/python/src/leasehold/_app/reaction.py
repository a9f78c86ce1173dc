"""Waits for a workflow's code to react to a reply, as a guardrail does when it cancels its agent."""

import asyncio
from collections.abc import Callable

# An exception or a cancellation takes about three iterations of the loop to pass a gather or a TaskGroup.
_ITERATIONS = 50


async def let_code_run() -> None:
    """Yield to the other tasks. It counts iterations of the loop instead of time, so a busy machine changes nothing."""
    for _ in range(_ITERATIONS):
        await asyncio.sleep(0)


class ModelClient:
    """The connection on which a framework has sent one model request. Its events belong to the code's loop."""

    def __init__(self, has_hung_up: Callable[[], bool], cancellations: int) -> None:
        self.has_hung_up = has_hung_up
        self.cancellations = cancellations
        """How many tasks of the workflow had been cancelled before the request."""
        self.withdrawn = False
        self.written = asyncio.Event()
        self.read = asyncio.Event()

    def close(self) -> None:
        self.written.set()
        self.read.set()

    async def wait_until_read(self) -> None:
        await self.written.wait()
        await self.read.wait()
