"""What the app tells a sender about an attempt that may still act."""

import httpx
import pytest

from leasehold._app.outcomes import Outcomes


def status_error(status: int) -> Exception:
    request = httpx.Request("PUT", "http://127.0.0.1/row")
    return httpx.HTTPStatusError("refused", request=request, response=httpx.Response(status, request=request))


class ResponseError(Exception):
    """Has its status as the errors of aiohttp and urllib do."""

    def __init__(self, status: int) -> None:
        self.status = status


def wrapped(cause: Exception) -> Exception:
    error = RuntimeError("the SDK failed")
    error.__cause__ = cause
    return error


@pytest.mark.parametrize(
    ("error", "unanswered"),
    [
        (status_error(503), False),
        (ConnectionRefusedError(), False),
        (ValueError(), False),
        (ResponseError(500), False),
        (ResponseError(502), True),
        (status_error(504), True),
        (httpx.RemoteProtocolError("disconnected"), True),
        (wrapped(TimeoutError()), True),
        (ExceptionGroup("two", [ValueError(), ConnectionResetError()]), True),
    ],
)
def test_error_without_a_response_is_marked(error: Exception, unanswered: bool) -> None:
    response = Outcomes("put", False, "operation", 1).raised(error, cancelled=False)
    assert ("Leasehold-Unanswered" in response.headers) == unanswered


def test_only_a_function_that_goes_on_is_marked_as_running() -> None:
    outcomes = Outcomes("put", False, "operation", 1)
    assert "Leasehold-Still-Running" in outcomes.still_running().headers
    assert "Leasehold-Still-Running" not in outcomes.raised(TimeoutError(), cancelled=True).headers
