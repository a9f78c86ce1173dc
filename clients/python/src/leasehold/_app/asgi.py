"""The HTTP server of the tools and of the model URLs."""

import asyncio
import contextlib
import select
import selectors
import socket
import time
from collections.abc import Iterator
from typing import Any, cast

import uvicorn
from starlette.requests import Request
from starlette.routing import Route, Router
from uvicorn.protocols.http.auto import AutoHTTPProtocol

from .reading import SharedBufferProtocol

_MAX_HEAD = 64 << 10
_USES_HTTPTOOLS = hasattr(AutoHTTPProtocol, "on_body")


async def serve(routes: list[Route], listener: socket.socket, stop: asyncio.Event, grace: int | None = None) -> None:
    """Serve until stop is set, and then until the open requests have ended, or for `grace` seconds."""
    config = uvicorn.Config(
        Router(routes),
        http=_Protocol,
        lifespan="off",
        ws="none",
        log_config=None,
        log_level="warning",
        access_log=False,
        proxy_headers=False,
        server_header=False,
        # Callers close their idle connections. After a stall, a short timer would close one with an unread request.
        timeout_keep_alive=3600,
        timeout_graceful_shutdown=grace,
    )
    await _Server(config, stop).serve([listener])


def has_hung_up(request: Request) -> bool:
    """Report whether the client has closed the connection of a request whose body has been read.

    Any thread may call it. It asks the kernel, because the server's loop may not have read the close yet.
    """
    transport: asyncio.BaseTransport = request.scope["state"]["transport"]
    poll = select.poll()
    try:
        poll.register(transport.get_extra_info("socket"), select.POLLIN)
    except OSError, TypeError, ValueError:  # the socket is closed
        return True
    # is_closing comes last, because another connection may have taken the descriptor of a closed one.
    return bool(poll.poll(0)) or transport.is_closing()


class _Protocol(AutoHTTPProtocol, SharedBufferProtocol):  # type: ignore[misc,valid-type]
    """Adds the connection's transport to the state of each request, and bounds its headers."""

    def __init__(self, **options: Any) -> None:
        self._request_state: dict[str, object] = {}
        self._head_bytes = 0
        super().__init__(**options | {"app_state": self._request_state})

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._request_state["transport"] = transport
        joining = _JoiningTransport(cast(asyncio.Transport, transport), self.loop)
        super().connection_made(cast(asyncio.Transport, joining))

    def data_received(self, data: bytes) -> None:
        # Unlike h11, httptools would collect endless headers, from a client that has shown no token.
        self._head_bytes += len(data)
        super().data_received(data)
        if _USES_HTTPTOOLS and self._head_bytes > _MAX_HEAD:
            self.send_400_response("The headers exceed the limit of 64 KiB.")

    def on_body(self, body: bytes) -> None:
        self._head_bytes = 0
        super().on_body(body)

    def on_message_complete(self) -> None:
        self._head_bytes = 0
        super().on_message_complete()


class _JoiningTransport:
    """Sends the head of a response together with its body. uvicorn's two writes would wake the caller twice."""

    def __init__(self, transport: asyncio.Transport, loop: asyncio.AbstractEventLoop) -> None:
        self.is_closing = transport.is_closing
        self._transport = transport
        self._loop = loop
        self._head = b""

    def __getattr__(self, name: str) -> object:
        return getattr(self._transport, name)

    def write(self, data: bytes) -> None:
        if not self._head and data.startswith(b"HTTP/1.1 200"):
            self._head = data
            self._loop.call_soon(self._flush)  # the body may be empty or late
        else:
            self._transport.write(self._head + data)
            self._head = b""

    def close(self) -> None:
        self._flush()
        self._transport.close()

    def _flush(self) -> None:
        if self._head:
            self.write(b"")


async def _finish_accepting(listeners: list[socket.socket]) -> None:
    """Wait up to a second for a moment without a half-accepted connection, which closing its listener would reset."""
    deadline = time.monotonic() + 1
    with selectors.DefaultSelector() as waiting:
        for listener in listeners:
            waiting.register(listener, selectors.EVENT_READ)
        # asyncio takes up to three iterations of its loop to set a connection up.
        quiet_iterations = 0
        while quiet_iterations <= 3 and time.monotonic() < deadline:
            await asyncio.sleep(0)
            quiet_iterations = 0 if waiting.select(0) else quiet_iterations + 1


class _Server(uvicorn.Server):
    """It ends with an event instead of a signal."""

    def __init__(self, config: uvicorn.Config, stop: asyncio.Event) -> None:
        super().__init__(config)
        self._stop = stop

    @contextlib.contextmanager
    def capture_signals(self) -> Iterator[None]:
        yield

    async def on_tick(self, counter: int) -> bool:
        return await super().on_tick(counter) or self._stop.is_set()

    async def shutdown(self, sockets: list[socket.socket] | None = None) -> None:
        # A request that meets the close of its connection would be unknown. So first refuse new connections, and
        # have callers drop the old ones: after their next response, or as idle within a second.
        await _finish_accepting(sockets or [])
        for server in self.servers:
            server.close()
        self.server_state.default_headers.append((b"connection", b"close"))
        await asyncio.sleep(0.05)
        if self.server_state.connections:
            await asyncio.sleep(1.2)
        await super().shutdown(sockets)
