import asyncio
import contextlib
import functools
import socket
from collections.abc import Iterator
from pathlib import Path
from unittest import mock

import pytest
from server import Server

from leasehold._app.asgi import serve
from leasehold._app.loops import Mailbox


def test_connection_that_arrives_with_the_stop_gets_a_response() -> None:
    with socket.create_server(("127.0.0.1", 0)) as listener, socket.socket() as caller:
        caller.settimeout(30)

        class StopAsCallerConnects(asyncio.Event):
            def is_set(self) -> bool:
                caller.connect(listener.getsockname())
                caller.sendall(b"GET / HTTP/1.1\r\nHost: app\r\n\r\n")
                return True

        asyncio.run(asyncio.wait_for(serve([], listener, StopAsCallerConnects()), 60))
        assert caller.recv(100).startswith(b"HTTP/1.1 404")


@contextlib.contextmanager
def connection_to_tools(folder: Path) -> Iterator[socket.socket]:
    with contextlib.closing(Server("tools", folder)) as server, socket.create_connection(server.address, 30) as caller:
        yield caller


def test_endless_headers_are_refused(tmp_path: Path) -> None:
    with connection_to_tools(tmp_path) as caller, pytest.raises(ConnectionError):
        caller.sendall(b"GET /readyz HTTP/1.1\r\nHost: app\r\nPadding: " + b"x" * (32 << 20))


def test_each_response_is_one_write(tmp_path: Path) -> None:
    """Together, the requests exceed the limit of one request's headers."""
    rest = b" /readyz HTTP/1.1\r\nHost: app\r\nPadding: " + b"x" * 1000 + b"\r\n\r\n"
    with connection_to_tools(tmp_path) as caller:
        for method, end in [(b"GET", b"\r\n\r\nready\n"), (b"HEAD", b"\r\n\r\n")] * 100:
            caller.sendall(method + rest)
            assert caller.recv(1000).endswith(end)


def test_calls_that_arrive_together_wake_the_other_loop_once() -> None:
    other = mock.Mock()
    other.call_soon_threadsafe.side_effect = lambda drain, context: drain()  # its thread takes the GIL at once
    mailbox = Mailbox(other)
    ran: list[int] = []

    async def arrive() -> None:
        for number in range(20):
            mailbox.put_after_iteration(functools.partial(ran.append, number))
        await asyncio.sleep(0)

    asyncio.run(arrive())
    assert ran == list(range(20))
    assert other.call_soon_threadsafe.call_count == 1
