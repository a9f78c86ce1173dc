"""The loopback port behind each model URL. It lives on the network's thread."""

import asyncio
import contextlib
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

from . import asgi
from .conversation import Conversation, Posted
from .errors import PermanentError, StepError

_STALL = 1  # seconds


def _error(text: str) -> Response:
    """Clients of all three APIs read this form, and do not retry its status."""
    return JSONResponse({"type": "error", "error": {"type": "invalid_request_error", "message": text}}, 400)


class Relay:
    def __init__(self) -> None:
        self._listener = socket.create_server(("127.0.0.1", 0), backlog=socket.SOMAXCONN)
        self._listener.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.port: int = self._listener.getsockname()[1]
        self._code_thread = threading.get_ident()
        self._conversations: weakref.WeakValueDictionary[str, Conversation] = weakref.WeakValueDictionary()

    def open(self, conversation: Conversation) -> str:
        """Return a URL that only its holder can know. The caller keeps the conversation."""
        secret = secrets.token_urlsafe()
        self._conversations[secret] = conversation
        return f"http://127.0.0.1:{self.port}/{secret}"

    async def serve(self, stop: asyncio.Event) -> None:
        route = Route("/{secret}/{path:path}", self._handle, methods=["GET", "POST", "DELETE"])
        await asgi.serve([route], self._listener, stop, grace=1)

    async def _handle(self, request: Request) -> Response:
        response = await self._relay(request)
        # A parked run would otherwise keep a connection, which could close just as its client reuses it.
        response.headers["Connection"] = "close"
        return response

    async def _relay(self, request: Request) -> Response:
        ended = _error("this URL's execution has ended. Call run.model_url in the workflow, and do not keep its client")
        conversation = self._conversations.get(request.path_params["secret"])
        if not conversation:
            return ended
        try:
            body = await request.body()
        except ClientDisconnect:
            return ended
        posted = Posted(request.path_params["path"], body, request.headers.get("anthropic-beta", ""))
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
                    return ended
            if hang_up.done():
                loop.call_soon_threadsafe(conversation.hung_up)
                return ended
        finally:
            hang_up.cancel()
        return ended if reply.cancelled() else reply.result()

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
        return _error(str(error))
    return Response(body, media_type="application/json" if body.startswith("{") else "text/event-stream")
