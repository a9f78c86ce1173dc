"""A step as the workflow's code asks for it."""

import os
import sys
from collections.abc import Callable
from dataclasses import dataclass

from . import errors, wire
from .reaction import ModelClient
from .values import Codec


@dataclass(eq=False, slots=True)
class Origin:
    """Names a request for its author."""

    what: str
    where: str

    @classmethod
    def here(cls, what: str) -> Origin:
        frame = sys._getframe(1)
        while frame.f_back and errors.is_library(frame.f_code.co_filename):
            frame = frame.f_back
        return cls(what, f"{os.path.basename(frame.f_code.co_filename)}:{frame.f_lineno}")

    def mismatch(self, reason: str) -> wire.Mismatch:
        return {"reason": reason, "requested": f"{self.what} at {self.where}"}


@dataclass(slots=True)
class Request:
    origin: Origin
    message: wire.Request
    result: Codec
    idles: bool = False
    """It sleeps or waits for a signal."""
    function: Callable[[], object] | None = None
    shares_type: bool = False
    """Another process of the app writes the result, with its own release of the same type."""
    client: ModelClient | None = None
    """It is set for a model request."""

    def can_be_withdrawn(self) -> bool:
        """Report whether nothing is left of the request if it is never served. A future would go on."""
        concerns_future = self.message["op"] in ("get", "join", "first", "cancel", "compensate")
        return not (concerns_future or self.message.get("start"))
