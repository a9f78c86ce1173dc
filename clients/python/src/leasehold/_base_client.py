import json
import re
from urllib.parse import urlsplit

import httpx

from ._errors import ApiError
from ._methods import Request

# The errors of one attempt. Call.failed decides whether another follows.
FAILURES = (ApiError, httpx.RequestError, json.JSONDecodeError)


class BaseClient[Http: (httpx.Client, httpx.AsyncClient)]:
    """The settings of Client and AsyncClient."""

    def __init__(self, server: str, token: str, *, retry_for: float = 60, plain_http: bool = False) -> None:
        url = urlsplit(server)
        if url.scheme not in ("http", "https") or not url.hostname or re.search("[@?#]", server):
            raise ValueError("server must be a URL such as https://console.example.org")
        local = re.fullmatch(r"localhost|127(\.(25[0-5]|2[0-4]\d|[01]?\d?\d)){3}|::1", url.hostname)
        if url.scheme == "http" and not local and plain_http is not True:
            raise ValueError("server would get the token unencrypted: use https, or pass plain_http=True")
        # The error of httpx for an invalid header would quote the token.
        if not token or not re.fullmatch("[!-~]+", token.strip()):
            raise ValueError("token must be an API token")
        if not retry_for >= 0:
            raise ValueError("retry_for must be zero or more")
        self._api = server.rstrip("/") + "/api/v1"
        self._retry_for = retry_for
        self._http: Http = self._http_class()(
            headers={"Authorization": f"Bearer {token.strip()}", "Content-Type": "application/json"},
            limits=httpx.Limits(max_connections=None, max_keepalive_connections=20),  # each wait holds one
            trust_env=url.scheme == "https",  # HTTP_PROXY would get the token in plain text
        )

    def _http_class(self) -> type[Http]:
        raise NotImplementedError

    def _build(self, request: Request, limit: float) -> httpx.Request:
        return self._http.build_request(
            "POST" if request.body else "GET",
            self._api + request.path,
            content=request.body,
            headers={"Accept": request.accept},
            timeout=limit,
        )


def is_problem(response: httpx.Response) -> bool:
    return _has_type(response, "application/problem+json")


def check_response(request: Request, response: httpx.Response) -> None:
    """Raise ApiError unless the request succeeded. The body of a problem must have been read."""
    if is_problem(response):
        raise ApiError(response.status_code, json.loads(response.content))
    if response.status_code != 204 and not (response.is_success and _has_type(response, request.accept)):
        raise ApiError(response.status_code, {})


def _has_type(response: httpx.Response, media: str) -> bool:
    return str(response.headers.get("Content-Type", "")).startswith(media)
