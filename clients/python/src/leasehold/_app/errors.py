import asyncio
import concurrent
import contextlib
import importlib
import os
import traceback
from typing import Any, Literal, cast

from .._errors import LeaseholdError
from . import wire

_MAX_MESSAGE = 2000
_MAX_TRACEBACK = 16000


class PermanentError(LeaseholdError):
    """Raise it in a workflow or in a step's function, and the run fails and is undone without another attempt.

    Example:
        if not order.items:
            raise leasehold.PermanentError("the order is empty")
    """

    _bug = ""


class ArgumentsError(PermanentError):
    """The arguments of a call, or the input of another run, do not fit their types."""

    _bug = "arguments do not fit their types"


def permanent_bug(kind: str, text: str) -> PermanentError:
    """Return a programming error that the library has found. No data rule applies to `kind`, so it quotes no value."""
    error = PermanentError(text)
    error._bug = kind
    return error


class RejectedError(LeaseholdError):
    """Raise it in a tool if the request is refused for good, and has had no effect.

    The workflow gets a CallError.

    Example:
        @app.tool
        async def charge(order: Order) -> str:
            if order.cents <= 0:
                raise leasehold.RejectedError("the amount must be positive")
            return await payments.charge(order.cents, key=leasehold.idempotency_key())
    """


class NotExecutedError(LeaseholdError):
    """Raise it in a tool if this attempt had no effect and cannot have one, as after a 429. Never for a timeout.

    The tool is paused, and the call is sent again.

    Args:
        reason: It goes to the operation's evidence.
        retry_after: The pause in seconds. With 0, a backoff applies.

    Example:
        @app.tool
        async def send_sms(text: str) -> None:
            response = await http.post("/messages", json={"text": text})
            if response.status_code == 429:
                raise leasehold.NotExecutedError("rate limit", retry_after=30)
            response.raise_for_status()
    """

    def __init__(self, reason: str, *, retry_after: float = 0) -> None:
        super().__init__(reason)
        self.retry_after = retry_after


class BusyError(NotExecutedError):
    """Like NotExecutedError, but only this call waits. Raise it if the service refuses because one resource is locked.

    Args:
        reason: It goes to the operation's evidence.
        retry_after: The seconds until the call is sent again. If a tenth of its wait so far is longer, that applies.

    Example:
        @app.tool
        async def delete_server(server: str) -> None:
            response = await http.delete(f"/servers/{server}")
            if response.status_code == 423:
                raise leasehold.BusyError("the server is locked", retry_after=5)
            response.raise_for_status()
    """


class InProgressError(LeaseholdError):
    """Raise it in a tool or its lookup if the service has accepted the request, and has not finished.

    The lookup is then polled until it has the outcome. Without a lookup, the outcome is unknown.

    From then on AbsentError proves nothing. Raise RejectedError only if the job has failed and left nothing behind,
    because a rejected call is not undone.

    Args:
        remote_id: The service's id for the job or resource. Later lookups get it from `leasehold.remote_id()`.
        retry_after: The seconds until the next poll. If a tenth of the call's age is longer, that applies.

    Example:
        @app.tool
        async def create_server(name: str) -> str:
            response = await http.post("/servers", json={"name": name, "label": leasehold.idempotency_key()})
            response.raise_for_status()
            raise leasehold.InProgressError(response.json()["id"], retry_after=5)
    """

    def __init__(self, remote_id: str = "", *, retry_after: float = 0) -> None:
        super().__init__(remote_id)
        self.remote_id = str(remote_id)  # an id from JSON may be a number
        self.retry_after = retry_after


class AbsentError(LeaseholdError):
    """Raise it in a lookup that finds no effect.

    It can fail the call only if the tool's entry has `absence_is_proof`.

    Example:
        @charge.lookup
        async def find_charge(order: Order) -> str:
            if payment := await payments.find(leasehold.idempotency_key()):
                return payment
            raise leasehold.AbsentError
    """


class StepError(LeaseholdError):
    """A step has failed. The exception is the same on the first execution and on every replay.

    Example:
        try:
            rate = await run.do("rate", fetch_rate, "XXX")
        except leasehold.StepError as error:
            if error.type != "KeyError":
                raise
            rate = 1.0
    """

    step: str
    """The step's id."""
    may_take_effect: bool
    """An effect of the step exists or still may, so a fallback could repeat it."""
    type: str
    """The class name of the exception, if the function of `run.do` raised one."""
    sent: tuple[str, ...] = ()
    """If `run.all_or_error` raised it, the ids of the other calls and children that have taken effect or still may."""
    _ref: int | None = None
    _bug = ""
    _code = ""


class StepTimeoutError(StepError, TimeoutError):
    """A `run.timeout` has passed, or the `timeout` of the last attempt of `Step.retry`.

    Example:
        try:
            async with run.timeout("approval", timedelta(hours=1)):
                await ship.options(approval=True)(order)
        except leasehold.StepTimeoutError as error:
            if error.may_take_effect:
                raise
            await remind(customer)
    """


class CallError(StepError):
    """A call has ended without an effect: the tool rejected it, or it was denied or cancelled.

    Example:
        try:
            await charge(order)
        except leasehold.CallError:
            await remind(customer)
    """

    tool: str
    operation_id: str
    status: Literal["failed_final", "cancelled"]
    reason: str
    """Why the tool or an operator refused. For display only."""
    result: Any
    """The tool's response. For a RejectedError it is {"error": text}."""


class RepeatError(StepError):
    """A call was not sent, because its tool has once_within and the effect exists already.

    Example:
        try:
            payment = await charge(order)
        except leasehold.RepeatError as error:
            if not error.reusable:
                raise
            payment = error.result
    """

    tool: str
    operation_id: str
    """The earlier operation."""
    result: Any
    """The earlier response, as JSON."""
    reusable: bool
    """The earlier request was the same, its result is kept, and no later call has changed the resource."""


class ChildError(StepError):
    """A child has failed or was cancelled.

    Example:
        try:
            await run.child("ship", ship_item, item)
        except leasehold.ChildError as error:
            await run.publish("failed", "failed_task", error.task_id)
    """

    task_id: str
    status: Literal["failed", "cancelled"]


def step_error(reply: wire.Reply) -> StepError:
    """Return the exception for a worker's reply that has an error."""
    failure = reply["error"]
    error: StepError
    match failure["kind"]:
        case "timeout":
            error = StepTimeoutError(failure["message"])
        case "call":
            error = CallError(failure["message"])
            error.tool = failure["tool"]
            error.operation_id = failure["operation_id"]
            error.status = cast(Literal["failed_final", "cancelled"], failure["status"])
            error.reason = failure["reason"]
            error.result = failure["result"]
        case "repeat":
            error = RepeatError(failure["message"])
            error.tool = failure["tool"]
            error.operation_id = failure["operation_id"]
            error.result = failure["result"]
            error.reusable = failure["reusable"]
        case "child":
            error = ChildError(failure["message"])
            error.task_id = failure["task_id"]
            error.status = cast(Literal["failed", "cancelled"], failure["status"])
        case _:
            error = StepError(failure["message"])
    error.step = reply["id"]
    error.may_take_effect = failure["may_take_effect"]
    error.type = failure["type"]
    error._bug = failure.get("bug", "")
    error._code = failure.get("code", "")
    error._ref = reply["ref"]
    return error


def describe(error: BaseException) -> wire.Raised:
    """Describe an exception for the worker."""
    parts = _parts(error, {})
    leaves = [part for part in parts if not _causes(part)]
    refs = [leaf._ref for leaf in leaves if isinstance(leaf, StepError) and leaf._ref is not None]
    message = "; ".join(map(text_of, leaves)) if isinstance(error, BaseExceptionGroup) else text_of(error)
    permanent = [part._bug for part in parts if isinstance(part, PermanentError)]
    return {
        "type": type(error).__name__,
        "message": message[:_MAX_MESSAGE],
        "traceback": format_error(error)[-_MAX_TRACEBACK:],
        "permanent": bool(permanent),
        # The library's own PermanentError is no decision, even if another exception wraps it.
        "bug": bug_in(error) or min(permanent, default=""),
        "causes": refs,
        "unexplained": len(refs) < len(leaves),
    }


def bug_in(error: BaseException) -> str:
    """Name the programming error that an exception is, or return "". Any other may have been raised on purpose."""
    if isinstance(error, BaseExceptionGroup):
        return next(filter(None, map(bug_in, error.exceptions)), "")
    if isinstance(error, StepError | PermanentError):
        return error._bug
    # Python's own subclasses count, such as ModuleNotFoundError. Those of a library or of the app do not.
    is_bug = isinstance(error, TypeError | AttributeError | NameError | ImportError)
    return type(error).__name__ if is_bug and type(error).__module__ == "builtins" else ""


def text_of(error: BaseException) -> str:
    try:
        return str(error)
    except Exception:
        return "the exception has no text"


def _causes(error: BaseException) -> list[BaseException]:
    # Not __context__: a bug in the handler of a rejection must not count as that rejection.
    if isinstance(error, BaseExceptionGroup):
        return list(error.exceptions)
    return [] if error.__cause__ is None or isinstance(error, StepError) else [error.__cause__]


def _parts(error: BaseException, found: dict[int, BaseException]) -> list[BaseException]:
    if id(error) not in found:
        found[id(error)] = error
        for cause in _causes(error):
            _parts(cause, found)
    return list(found.values())


_LIBRARIES = (
    os.path.dirname(os.path.dirname(__file__)) + os.sep,
    *(os.path.dirname(module.__file__ or "") + os.sep for module in (asyncio, concurrent, importlib)),
    contextlib.__file__,
    "<frozen ",
)


def is_library(filename: str) -> bool:
    """Report whether a file only passes control to the user's code."""
    return filename.startswith(_LIBRARIES)


def format_error(error: BaseException) -> str:
    """Return the traceback without such files."""
    whole = traceback.TracebackException.from_exception(error)
    parts = [whole]
    for part in parts:
        part.stack[:] = [frame for frame in part.stack if not is_library(frame.filename)]
        parts += filter(None, [part.__cause__, part.__context__, *(part.exceptions or [])])
    return "".join(whole.format())
