"""The port on which dispatchers and reconcilers call tools. It is the other side of the HTTP preset `python`."""

import asyncio
import contextlib
import functools
import logging
import math
import socket
import traceback
import urllib.parse
from collections.abc import Callable, Iterator
from dataclasses import dataclass

from starlette.requests import ClientDisconnect, Request
from starlette.responses import Response
from starlette.routing import Route

from . import asgi, errors, exact
from .definition import Definition
from .execution import invoke
from .tokens import Tokens
from .tool import operation_id
from .values import Codec, MisfitError

_MAX_REQUEST = 64 << 20
# A longer text is dropped. Cutting it could split a value that a data rule would otherwise find and mask.
_MAX_ERROR = 3000

_log = logging.getLogger("leasehold")


@dataclass(frozen=True)
class Invocation:
    function: Callable[[], object]
    result: Codec


Binder = Callable[[str, bool, object, str], Invocation | None]
"""Takes a tool's name, whether its lookup is meant, the request, and the caller's digest of the signature."""


class OtherSignatureError(Exception):
    """A request was written for another release of the app, which may accept it."""


def bind(tools: dict[str, Definition], name: str, lookup: bool, request: object, digest: str) -> Invocation | None:
    tool = tools.get(name)
    function = tool and (tool.lookup if lookup else tool.function)
    if not tool or not function:
        return None
    if digest and digest != tool.digest:
        try:
            tool.check_whole(request)
        except MisfitError as error:
            raise OtherSignatureError(f"the caller knew another signature of {name}: {error}") from None
    return Invocation(functools.partial(function, **tool.decode(request)), tool.result)


def _respond(status: int, outcome: str, body: object) -> Response:
    return Response(exact.dumps(body), status, {"Leasehold-Outcome": outcome} if outcome else {}, "application/json")


def _fail(status: int, outcome: str, text: str) -> Response:
    """Without an outcome, the status decides. The caller then allows for an earlier attempt that was executed."""
    if len(exact.dumps(text)) > _MAX_ERROR:
        text = f"an error text of {len(text)} characters is too long to keep"
    return _respond(status, outcome, {"error": text})


class ToolServer:
    def __init__(self, binder: Binder, tokens: Tokens) -> None:
        self._bind = binder
        self._tokens = tokens
        self._running: set[str] = set()

    async def serve(self, listener: socket.socket, stop: asyncio.Event) -> None:
        """Serve until stop is set, and then until the running calls have ended."""
        routes = [
            Route("/readyz", self._ready),
            Route("/tools/{name}", functools.partial(self._handle, False), methods=["POST"]),
            Route("/tools/{name}/lookup", functools.partial(self._handle, True), methods=["POST"]),
            Route("/{other:path}", self._misdirected, methods=["POST"]),
        ]
        await asgi.serve(routes, listener, stop)

    async def _ready(self, request: Request) -> Response:
        return Response("ready\n", media_type="text/plain")

    async def _misdirected(self, request: Request) -> Response:
        # A plain 404 would reject the call for good.
        return _fail(404, "not_executed", "the path of a tool's url is /tools/NAME")

    async def _handle(self, lookup: bool, request: Request) -> Response:
        if not self._tokens.accept(request.headers.get("Authorization", "").removeprefix("Bearer ")):
            return _fail(401, "not_executed", "the token is wrong")
        name = request.path_params["name"]
        operation = request.headers.get("X-Operation-Id", "")
        limit = request.headers.get("Leasehold-Limit-Ms", "60000" if lookup else "")
        if not operation or not limit.isdecimal():
            return _fail(403, "not_executed", "the tool's entry needs `preset: python` and its headers")
        operation_id.set(operation)
        body = bytearray()
        with contextlib.suppress(ClientDisconnect):
            async for chunk in request.stream():
                if len(body) <= _MAX_REQUEST:  # the rest is read, so that the caller gets to the response
                    body += chunk
        if len(body) > _MAX_REQUEST:
            return _fail(413, "", "the request exceeds the limit of 64 MiB")
        # After a stall of this process, a reconciler may have concluded that the call had no effect.
        if await request.is_disconnected():
            return _fail(503, "not_executed", "the caller has stopped waiting")
        if operation in self._running:
            return _fail(409, "in_progress", "an earlier attempt is still running")
        try:
            invocation = self._bind(name, lookup, exact.loads(body), request.headers.get("Leasehold-Signature", ""))
        except OtherSignatureError as error:  # with 409, other calls of the tool go on
            return _fail(409, "not_executed", str(error))
        except (MisfitError, ValueError, RecursionError) as error:
            return _fail(422, "", f"invalid request: {error}")
        if not invocation:  # during a rollout, another process may have it
            missing = f"the app has no {'lookup of' if lookup else 'tool'}"
            _log.warning("%s %r", missing, name)  # a data policy may hide the response from operators
            return _fail(503, "not_executed", f"{missing} {name}")
        if lost := _lost_fields(request.headers.get("Leasehold-Protected-Result", ""), invocation.result):
            return _fail(409, "not_executed", f"the entry has a data rule for {lost}, which the result of {name} lacks")
        with self._track(operation, lookup):
            return await _invoke(name, invocation, lookup, int(limit) / 1000)

    @contextlib.contextmanager
    def _track(self, operation: str, lookup: bool) -> Iterator[None]:
        own = set() if lookup else {operation}
        self._running |= own
        try:
            yield
        finally:
            self._running -= own


def _lost_fields(protected: str, result: Codec) -> str:
    """Name the protected fields that a result type lacks. Under a new name, their values would be stored in plain."""
    fields = map(urllib.parse.unquote_plus, protected.split())
    return "" if result.untyped else ", ".join(field for field in fields if field not in result.type["fields"])


def _found(value: object, result: Codec) -> object:
    """Return a lookup's value as the call's result. What may mean "not found" confirms no effect."""
    if value is None or value is False or ((result.void or result.untyped) and not value):
        raise TypeError(f"the lookup returned {value!r}. Return what it has found, or raise AbsentError")
    return None if result.void else result.encode_valid(value, "the lookup's result")


async def _invoke(name: str, invocation: Invocation, lookup: bool, limit: float) -> Response:
    result = invocation.result
    try:
        value = await invoke(invocation.function, limit)
        # A call's effect exists even if its result does not fit.
        return _respond(200, "succeeded", _found(value, result) if lookup else result.encode(value))
    except errors.RejectedError as error:
        return _fail(400, "rejected", errors.text_of(error))
    except errors.NotExecutedError as error:
        response = _fail(503, "not_executed", errors.text_of(error))
        response.headers["Retry-After"] = str(math.ceil(error.retry_after))
        return response
    except BaseException as error:  # SystemExit would end the other calls
        if lookup and isinstance(error, errors.AbsentError):
            return _fail(404, "absent", "the lookup found no effect")
        # The text goes only to the evidence, where data rules apply.
        frames = [frame for frame in traceback.extract_tb(error.__traceback__) if not errors.is_library(frame.filename)]
        _log.warning(
            "%s raised %s, so its outcome is unknown. See `leasehold operation show %s`\n%s",
            f"the lookup of {name}" if lookup else f"tool {name}",
            type(error).__name__,
            operation_id.get(),
            "".join(traceback.format_list(frames)).rstrip(),
        )
        return _fail(500, "unknown", f"{type(error).__name__}: {errors.text_of(error)}")
