"""The loopback port behind each model URL. It lives on the network's thread."""

import asyncio
import contextlib
import functools
import os
import secrets
import socket
import sys
import threading
import traceback
import weakref
from typing import Any

from starlette.requests import ClientDisconnect, Request
from starlette.responses import JSONResponse, Response
from starlette.routing import Route
from starlette.types import Receive, Scope, Send

from . import asgi
from .conversation import Conversation, Posted
from .errors import PermanentError, StepError
from .execution import current
from .reaction import ModelClient
from .request import Origin

# These are in seconds.
_STALL = 1
_CLOSE_LIMIT = 2
_ENDED = "this URL's execution has ended. Call run.model_url in the workflow, and do not keep its client"


def _error(text: str, code: str = "") -> Response:
    """Clients of all three APIs read this form, and do not retry its status."""
    error = {"type": "invalid_request_error", "message": text, "code": code or None}
    return JSONResponse({"type": "error", "error": error}, 400)


def bypass_proxies() -> None:
    """Keep prompts for a model URL from a proxy. A client reads these variables when it is made."""
    if not any(name in os.environ for name in ("http_proxy", "HTTP_PROXY", "all_proxy", "ALL_PROXY")):
        return
    for name in [name for name in ("no_proxy", "NO_PROXY") if name in os.environ] or ["no_proxy", "NO_PROXY"]:
        hosts = os.environ.get(name, "")
        if hosts != "*" and "127.0.0.1" not in hosts.split(","):
            os.environ[name] = f"{hosts},127.0.0.1".lstrip(",")


@functools.cache
def _watch_connections(port: int) -> None:
    """Refuse a model request of a step's function, which a replay would skip.

    The request itself does not show which task has sent it. But each one has its own connection, and an audit hook
    runs in the context of the code that connects.
    """

    def check(event: str, args: tuple[object, ...]) -> None:
        if event == "socket.connect" and args[1] == ("127.0.0.1", port) and (execution := current.get()):
            with contextlib.suppress(asyncio.CancelledError):
                execution.admit(Origin("a request to run.model_url", ""))

    sys.addaudithook(check)


class _WatchedResponse(Response):
    """Lets the client close the connection first, which shows that it has read the response."""

    def __init__(self, response: Response, client: ModelClient, loop: asyncio.AbstractEventLoop) -> None:
        super().__init__(response.body, response.status_code, {"Connection": "close"}, response.media_type)
        self._client = client
        self._loop = loop

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        try:
            await send({"type": "http.response.start", "status": self.status_code, "headers": self.raw_headers})
            await send({"type": "http.response.body", "body": self.body, "more_body": True})
            self._loop.call_soon_threadsafe(self._client.written.set)
            with contextlib.suppress(TimeoutError):  # a client may leave a stream open
                async with asyncio.timeout(_CLOSE_LIMIT):
                    await receive()
        finally:
            self._loop.call_soon_threadsafe(self._client.close)
        await send({"type": "http.response.body"})


class Relay:
    def __init__(self) -> None:
        self._listener = socket.create_server(("127.0.0.1", 0), backlog=socket.SOMAXCONN)
        self._listener.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.port: int = self._listener.getsockname()[1]
        self._code_thread = threading.get_ident()
        self._conversations: weakref.WeakValueDictionary[str, Conversation] = weakref.WeakValueDictionary()

    def open(self, conversation: Conversation) -> str:
        """Return a URL that only its holder can know. The caller keeps the conversation."""
        bypass_proxies()
        _watch_connections(self.port)
        secret = secrets.token_urlsafe()
        self._conversations[secret] = conversation
        return f"http://127.0.0.1:{self.port}/{secret}"

    async def serve(self, stop: asyncio.Event) -> None:
        route = Route("/{secret}/{path:path}", self._handle, methods=["GET", "POST", "DELETE"])
        await asgi.serve([route], self._listener, stop, grace=1)

    async def _handle(self, request: Request) -> Response:
        conversation = self._conversations.get(request.path_params["secret"])
        if not conversation:
            return _error(_ENDED)
        execution = conversation.execution
        client = ModelClient(lambda: asgi.has_hung_up(request), execution.cancellations)
        response = _error(_ENDED)
        try:
            body = await request.body()
            posted = Posted(request.path_params["path"], body, request.headers.get("anthropic-beta", ""), client)
            response = await self._relay(request, conversation, posted) or response
        except ClientDisconnect:
            pass
        except BaseException:
            execution.loop.call_soon_threadsafe(client.close)
            raise
        return _WatchedResponse(response, client, execution.loop)

    async def _relay(self, request: Request, conversation: Conversation, posted: Posted) -> Response | None:
        loop = conversation.execution.loop
        turned = threading.Event()  # a client that blocks the loop prevents this
        loop.call_soon_threadsafe(turned.set)
        # An empty context keeps the task from counting as one of the workflow's own.
        reply = asyncio.wrap_future(asyncio.run_coroutine_threadsafe(_respond(conversation, posted), loop))
        hang_up: asyncio.Future[Any] = asyncio.ensure_future(request.receive())
        try:
            while not (await asyncio.wait([reply, hang_up], timeout=_STALL, return_when=asyncio.FIRST_COMPLETED))[0]:
                if not turned.is_set() and self._blocks_loop(conversation):
                    with contextlib.suppress(asyncio.CancelledError):
                        conversation.refuse(
                            "its client blocks the event loop. Use the async one, or `await asyncio.to_thread(...)`"
                        )
                    return None
            if hang_up.done():
                await asyncio.wrap_future(asyncio.run_coroutine_threadsafe(conversation.hang_up(posted.client), loop))
                return None
        finally:
            hang_up.cancel()
        return None if reply.cancelled() else reply.result()

    def _blocks_loop(self, conversation: Conversation) -> bool:
        """Report whether the workflow's own code waits, on the event loop, for a socket or a thread."""
        frame = sys._current_frames()[self._code_thread]
        modules = [str(f.f_globals.get("__name__")) for f, _ in traceback.walk_stack(frame)]
        waits = modules[0] in ("socket", "threading") or modules[0].endswith("._backends.sync")
        return waits and "concurrent.futures.thread" not in modules and conversation.execution.is_running()


async def _respond(conversation: Conversation, posted: Posted) -> Response:
    try:
        body = await asyncio.Task(conversation.send(posted), context=conversation.context.copy())
    except (StepError, PermanentError) as error:
        return _error(str(error), error._code if isinstance(error, StepError) else "")
    return Response(body, media_type="application/json" if body.startswith("{") else "text/event-stream")
