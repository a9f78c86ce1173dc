"""Leasehold's client. With the extra `app`, also workflows and tools.

The types of requests and responses are in leasehold.types.
"""

import importlib as _importlib
import typing as _typing

from ._async_client import AsyncClient
from ._client import Client
from ._errors import ApiError, LeaseholdError, TaskCancelledError, TaskFailedError, TimedOutError, UnavailableError
from ._handle import AsyncTaskHandle, TaskHandle
from ._schedules import AsyncSchedules, Schedules

__all__ = [
    "AbsentError",
    "ApiError",
    "App",
    "AsyncClient",
    "AsyncSchedules",
    "AsyncTaskHandle",
    "BusyError",
    "CallError",
    "ChildError",
    "Client",
    "ConfiguredTool",
    "Future",
    "InProgressError",
    "LeaseholdError",
    "NotExecutedError",
    "PermanentError",
    "Received",
    "RejectedError",
    "RepeatError",
    "Request",
    "Run",
    "Schedules",
    "Step",
    "StepError",
    "StepTimeoutError",
    "TaskCancelledError",
    "TaskFailedError",
    "TaskHandle",
    "TimedOutError",
    "Tool",
    "UnavailableError",
    "Undo",
    "idempotency_key",
    "progress",
    "remote_id",
    "safe_id",
    "tenant",
]


def _import_app(module: str) -> _typing.Any:
    try:
        return _importlib.import_module(f"._app.{module}", __name__)
    except ModuleNotFoundError as error:
        cure = 'install the same wheel or folder again with [app] after its path, as in pip install "PATH[app]"'
        raise ImportError(f"{error}. An app needs the extra `app`: {cure}") from None


if _typing.TYPE_CHECKING:
    from ._app.app import App
    from ._app.configured import ConfiguredTool
    from ._app.current_call import idempotency_key, remote_id, tenant
    from ._app.definition import Undo
    from ._app.errors import (
        AbsentError,
        BusyError,
        CallError,
        ChildError,
        InProgressError,
        NotExecutedError,
        PermanentError,
        RejectedError,
        RepeatError,
        StepError,
        StepTimeoutError,
    )
    from ._app.received import Received
    from ._app.reply import Request
    from ._app.reporting import progress
    from ._app.run import Run, safe_id
    from ._app.steps import Future, Step
    from ._app.tool import Tool
else:
    # A client needs no Pydantic, even with `from leasehold import *`. So these names are imported on first use.
    _OF_APP = set(__all__) - set(globals())
    __all__ = sorted(set(__all__) - _OF_APP)
    _MODULES = ["errors", "current_call", "reporting", "reply", "received", "steps", "definition", "tool", "app", "run"]

    def __getattr__(name: str) -> object:
        if name not in _OF_APP:
            raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
        modules = map(_import_app, _MODULES)
        return globals().setdefault(name, next(getattr(module, name) for module in modules if hasattr(module, name)))
