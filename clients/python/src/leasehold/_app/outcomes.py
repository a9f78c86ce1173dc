"""The responses of the tools' port.

Leasehold-Outcome has the outcome. With "unknown", Leasehold-Ended says why: the function `raised` by itself, it
`returned` a value that cannot be stored, or it reached its `limit`. Leasehold-Still-Running says that it goes on.
Leasehold-Bug marks what it raised as a programming error, and Leasehold-Unanswered as the lack of a response.
Leasehold-Remote-Id has the id of a job that is in progress, and Leasehold-Busy-For the delay for a busy resource.
"""

import logging
import math
import os
import re
import traceback
import urllib.parse
from dataclasses import dataclass
from typing import Literal

import httpx
from starlette.responses import Response

from . import errors, exact
from .values import Codec, UnstorableError

# A longer text is dropped. Cutting it could split a value that a data rule would otherwise find and mask.
_MAX_ERROR = 3000
_MAX_TRACEBACK = 8000
_MAX_CAUSES = 20
_SECRET_NAME = re.compile("(KEY|TOKEN|SECRET|PASSWORD)$")
_MIN_SECRET = 16  # a shorter value may be an ordinary word

_log = logging.getLogger("leasehold")


def _respond(status: int, outcome: str, body: object) -> Response:
    return Response(exact.dumps(body), status, {"Leasehold-Outcome": outcome} if outcome else {}, "application/json")


def fail(status: int, outcome: str, text: str, trace: str = "") -> Response:
    """Without an outcome, the status decides. The caller then allows for an earlier attempt that was executed."""
    error = _bounded(_without_secrets(text))
    return _respond(status, outcome, {"error": error} | ({"traceback": trace} if trace else {}))


def _without_secrets(text: str) -> str:
    """The errors of HTTP clients quote their URL, which may have an API key. Notifications would pass it on."""
    for name, value in os.environ.copy().items():
        if len(value) >= _MIN_SECRET and _SECRET_NAME.search(name):
            text = text.replace(value, "***").replace(urllib.parse.quote_plus(os.fsencode(value)), "***")
    return text


def _bounded(text: str, prefix: str = "") -> str:
    if len(exact.dumps(prefix + text)) > _MAX_ERROR:
        text = f"an error text of {len(text)} characters is too long to keep"
    return prefix + text


def refuse(reason: str) -> Response:
    """The reason is also logged, because a data policy may hide the response from operators."""
    _log.warning("%s", reason)
    return fail(503, "not_executed", reason)


@dataclass(frozen=True)
class Outcomes:
    """Makes the response for each way in which a call or a lookup can end."""

    tool: str
    lookup: bool
    operation: str
    limit: float

    @property
    def _subject(self) -> str:
        return f"the lookup of {self.tool}" if self.lookup else f"tool {self.tool}"

    def not_started(self, reason: str) -> Response:
        return refuse(f"{self._subject} was not started, because {reason}")

    def returned(self, value: object, result: Codec) -> Response:
        # What may mean "not found" confirms no effect.
        if self.lookup and (value is None or value is False or ((result.void or result.untyped) and _is_empty(value))):
            return self._unknown("returned", "returned an empty value. Return what it has found, or raise AbsentError")
        try:
            if self.lookup:
                return _respond(200, "succeeded", None if result.void else result.encode_checked(value))
            # A call's effect exists even if its result does not fit.
            return _respond(200, "succeeded", result.encode(value))
        except Exception as error:
            return self._unstorable(error, result)

    def raised(self, error: BaseException, cancelled: bool) -> Response:
        """`cancelled` says that the limit had cancelled the function before."""
        if isinstance(error, errors.RejectedError):
            return fail(400, "rejected", errors.text_of(error))
        if isinstance(error, errors.InProgressError):
            response = _respond(202, "in_progress", {})
            response.headers["Leasehold-Remote-Id"] = urllib.parse.quote(error.remote_id, safe="")
            response.headers["Retry-After"] = str(math.ceil(error.retry_after))
            return response
        if isinstance(error, errors.BusyError):
            response = fail(423, "not_executed", errors.text_of(error))
            response.headers["Leasehold-Busy-For"] = str(math.ceil(error.retry_after))
            return response
        if isinstance(error, errors.NotExecutedError):
            response = fail(503, "not_executed", errors.text_of(error))
            response.headers["Retry-After"] = str(math.ceil(error.retry_after))
            return response
        if cancelled:
            return self._over_limit("was cancelled at", _stack(error.__cause__ or error))
        if self.lookup and isinstance(error, errors.AbsentError):
            return fail(404, "absent", "the lookup found no effect")
        kind = type(error).__name__
        response = self._unknown("raised", f"raised {kind}", _describe(error), _stack(error))
        if errors.bug_in(error):
            response.headers["Leasehold-Bug"] = "1"
        if any(map(_is_unanswered, _with_causes(error))):
            response.headers["Leasehold-Unanswered"] = "1"
        return response

    def still_running(self) -> Response:
        response = self._over_limit("cannot be stopped, and is still running after")
        response.headers["Leasehold-Still-Running"] = "1"
        return response

    def _over_limit(self, event: str, stack: str = "") -> Response:
        event += f" its limit of {self.limit:g}s. If it needs longer, raise `timeout` in the tool's entry"
        return self._unknown("limit", event, stack=stack)

    def _unstorable(self, error: Exception, result: Codec) -> Response:
        event = "returned a value that cannot be stored"
        own = UnstorableError.of(error)
        # The key of a dict may be data, so only the evidence gets it.
        field = result.describe(own)["field"]
        masked = UnstorableError(field, own.problem)
        return self._unknown("returned", f"{event}: {masked}", f"{self._subject} {event}: {own}")

    def _unknown(
        self, ended: Literal["raised", "returned", "limit"], event: str, evidence: str = "", stack: str = ""
    ) -> Response:
        """`evidence` replaces `event` in the response. Data rules apply to that, but not to the log."""
        event = f"{self._subject} {event}"
        below = f"\n{stack}".rstrip()
        _log.warning("%s. Its outcome is unknown. See `leasehold operation show %s`%s", event, self.operation, below)
        response = fail(500, "unknown", evidence or event, stack)
        response.headers["Leasehold-Ended"] = ended
        return response


def _describe(error: BaseException) -> str:
    parts = error.exceptions if isinstance(error, BaseExceptionGroup) else ()  # a group's own text only counts them
    return _bounded("; ".join([errors.text_of(error), *map(_describe, parts)]), f"{type(error).__name__}: ")


def _is_empty(value: object) -> bool:
    try:
        return not value
    except Exception:  # an array of NumPy has no truth value
        return False


def _with_causes(error: BaseException) -> list[BaseException]:
    """Return an exception, its causes and the members of its groups."""
    parts = [error]
    for part in parts:
        cause = part.__cause__ if part.__suppress_context__ else part.__context__
        for other in [cause, *(part.exceptions if isinstance(part, BaseExceptionGroup) else ())]:
            if other is not None and len(parts) < _MAX_CAUSES and not any(other is known for known in parts):
                parts.append(other)
    return parts


def _is_unanswered(error: BaseException) -> bool:
    """Whether the function or a gateway has stopped waiting for a response, or has lost it."""
    # Each HTTP library has its own exception, with the status in one of these attributes.
    for holder in (error, getattr(error, "response", None)):
        if any(getattr(holder, name, None) in (502, 504) for name in ("status", "status_code")):
            return True
    if isinstance(error, ConnectionRefusedError | httpx.ConnectError):
        return False
    return isinstance(error, TimeoutError | ConnectionError | EOFError | httpx.TransportError)


def _stack(error: BaseException) -> str:
    """Return the frames of an exception, after those of its causes. It has no texts, because those may hold data."""
    lines: list[str] = []
    for part in _with_causes(error):
        frames = [frame for frame in traceback.extract_tb(part.__traceback__) if not errors.is_library(frame.filename)]
        if frames:
            end = [] if part is error else [f"{type(part).__name__}\n\n"]
            lines[:0] = ["Traceback (most recent call last):\n", *traceback.format_list(frames), *end]
    text = "".join(lines).rstrip()
    return text if len(text) <= _MAX_TRACEBACK else "...\n" + text[-_MAX_TRACEBACK:].partition("\n")[2]
