"""Finds a call of for_model that a framework never awaits. The model would take the coroutine for its result."""

import inspect
from collections.abc import Coroutine
from typing import Any

from .request import Origin


class ModelCalls:
    """The calls of one execution. Any thread may add one."""

    def __init__(self) -> None:
        self.conversation = ""
        """The name of the URL with the latest reply, to which a new call belongs."""
        self._calls: dict[Coroutine[Any, Any, str], tuple[str, Origin]] = {}

    def add(self, call: Coroutine[Any, Any, str], origin: Origin) -> None:
        self._calls[call] = (self.conversation, origin)

    def forgotten(self, conversation: str | None) -> Origin | None:
        """Return a call that has neither started nor been cancelled: one of that conversation, or with None of any."""
        for call, (own, origin) in self._calls.copy().items():
            if inspect.getcoroutinestate(call) != inspect.CORO_CREATED:
                del self._calls[call]
            elif conversation in (own, None):
                return origin
        return None
