"""Client of the Leasehold API. The types of requests and responses are in leasehold.types."""

from ._client import Client
from ._errors import ApiError, LeaseholdError, TaskCancelledError, TaskFailedError, TimedOutError, UnavailableError

__all__ = [
    "ApiError",
    "Client",
    "LeaseholdError",
    "TaskCancelledError",
    "TaskFailedError",
    "TimedOutError",
    "UnavailableError",
]
