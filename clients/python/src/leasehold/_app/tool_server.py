"""The port on which dispatchers and reconcilers call tools. It is the other side of the HTTP preset `python`."""

import asyncio
import contextvars
import functools
import logging
import socket
import time
import urllib.parse
from collections.abc import Callable

from starlette.requests import ClientDisconnect, Request
from starlette.responses import Response
from starlette.routing import Route

from . import asgi, exact, traces
from .attempt import Attempt, Invocation
from .current_call import Call, current_call
from .definition import Definition
from .loops import Loops
from .outcomes import Outcomes, fail, refuse
from .tokens import Tokens
from .values import Codec, MisfitError

_MAX_REQUEST = 64 << 20

_log = logging.getLogger("leasehold")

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
    return Invocation(functools.partial(function, **tool.decode(request)), tool.result, tool.blocking)


class ToolServer:
    """It runs on the network's loop, except for `_start` and `_prepare`."""

    def __init__(self, binder: Binder, tokens: Tokens, loops: Loops) -> None:
        self._bind = binder
        self._tokens = tokens
        self._loops = loops
        self._context = contextvars.copy_context()  # it has what the user's module set at import
        self._running: set[str] = set()
        """The operations whose function runs or may yet start, even past its limit."""
        self._tasks: set[asyncio.Task[None]] = set()

    async def serve(self, listener: socket.socket) -> None:
        """Serve until the loops stop, and then until each running call has ended or reached its limit."""
        routes = [
            Route("/tools/{name}", functools.partial(self._handle, False), methods=["POST"]),
            Route("/tools/{name}/lookup", functools.partial(self._handle, True), methods=["POST"]),
            Route("/readyz", self._ready),
            Route("/{other:path}", self._misdirected, methods=["POST"]),
        ]
        await asgi.serve(routes, listener, self._loops.stopping)

    async def _ready(self, request: Request) -> Response:
        if self._loops.stalls.stalled:
            return Response("code blocks the event loop\n", 503, media_type="text/plain")
        return Response("ready\n", media_type="text/plain")

    async def _misdirected(self, request: Request) -> Response:
        # A plain 404 would reject the call for good.
        return fail(404, "not_executed", "the path of a tool's url is /tools/NAME")

    async def _handle(self, lookup: bool, request: Request) -> Response:
        arrived = time.monotonic() - self._loops.stalls.read_delay()
        # Starlette would search the list for each name. As there, the first of a repeated header counts.
        headers = {key.decode("latin-1"): value.decode("latin-1") for key, value in reversed(request.scope["headers"])}
        if not self._tokens.accept(headers.get("authorization", "").removeprefix("Bearer ")):
            return fail(401, "not_executed", "the token is wrong")
        name = request.path_params["name"]
        operation = headers.get("x-operation-id", "")
        limit = headers.get("leasehold-limit-ms", "60000" if lookup else "")
        if not operation or not limit.isdecimal():
            return fail(403, "not_executed", "the tool's entry needs `preset: python` and its headers")
        call = Call(operation, headers.get("traceparent"), urllib.parse.unquote(headers.get("leasehold-remote-id", "")))
        outcomes = Outcomes(name, lookup, operation, int(limit) / 1000)
        try:
            async with asyncio.timeout(outcomes.limit):
                body = await _read(request)
        except ClientDisconnect, TimeoutError:
            return outcomes.not_started("its caller has stopped waiting")
        if len(body) > _MAX_REQUEST:
            return fail(413, "", "the request exceeds the limit of 64 MiB")
        if operation in self._running:
            return fail(409, "in_progress", "an earlier attempt is still running")
        attempt = Attempt(outcomes, arrived + outcomes.limit, functools.partial(asgi.has_hung_up, request))
        if not lookup:
            self._running.add(operation)
            attempt.when_stopped(lambda: self._running.discard(operation))
        prepare = functools.partial(self._prepare, name, lookup, headers, body)
        self._loops.code.put_after_iteration(functools.partial(self._start, call, attempt, prepare))
        response = await attempt.response(self._loops.network)
        if self._loops.stopping.is_set():  # or the caller's next request would meet the close of this connection
            response.headers["Connection"] = "close"
        return response

    def _start(self, call: Call, attempt: Attempt, prepare: Callable[[], Invocation | Response]) -> None:
        async def run() -> None:
            current_call.set(call)
            with traces.continued(call.traceparent):
                await attempt.run(prepare)

        task = asyncio.create_task(run(), context=self._context.copy())
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    def _prepare(self, name: str, lookup: bool, headers: dict[str, str], body: bytearray) -> Invocation | Response:
        """Decode a request, which runs the user's validators."""
        try:
            invocation = self._bind(name, lookup, exact.loads(body), headers.get("leasehold-signature", ""))
        except OtherSignatureError as error:  # with 409, other calls of the tool go on
            return fail(409, "not_executed", str(error))
        except (MisfitError, ValueError, RecursionError) as error:
            return fail(422, "", f"invalid request: {error}")
        if not invocation:  # during a rollout, another process may have it
            missing = f"the app has no {'lookup of' if lookup else 'tool'}"
            _log.warning("%s %r", missing, name)  # a data policy may hide the response from operators
            return fail(503, "not_executed", f"{missing} {name}")
        if lost := _lost_fields(headers.get("leasehold-protected-result", ""), invocation.result):
            return fail(409, "not_executed", f"the entry has a data rule for {lost}, which the result of {name} lacks")
        if invocation.blocking and not lookup and "leasehold-needs-cancel" in headers:
            return refuse(
                f"tool {name} is a plain def, which nothing can stop before a resend. "
                "Make it an `async def`, or remove `capabilities.attempts` from its entry"
            )
        return invocation


async def _read(request: Request) -> bytearray:
    body = bytearray()
    async for chunk in request.stream():
        if len(body) <= _MAX_REQUEST:  # the rest is read, so that the caller gets to the response
            body += chunk
    return body


def _lost_fields(protected: str, result: Codec) -> str:
    """Name the protected fields that a result type lacks. Under a new name, their values would be stored in plain."""
    fields = map(urllib.parse.unquote_plus, protected.split())
    return "" if result.untyped else ", ".join(field for field in fields if field not in result.type["fields"])
