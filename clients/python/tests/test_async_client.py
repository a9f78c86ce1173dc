"""What AsyncClient adds to Client. Each test plays the server. test_client.py covers what the two share."""

import asyncio
import inspect
import unittest
from collections.abc import Awaitable
from decimal import Decimal
from unittest.mock import patch

from leasehold import AsyncClient, AsyncSchedules, Client, Schedules, TimedOutError
from leasehold.types import NewTask

Connection = tuple[asyncio.StreamReader, asyncio.StreamWriter]

TASK: NewTask = {"task_id": "t", "workflow": "w"}
CREATED = b'HTTP/1.1 201 \r\nContent-Type: application/json\r\nContent-Length: 15\r\n\r\n{"run_id": "r"}'
PROBLEM = b"HTTP/1.1 409 \r\nContent-Type: application/problem+json\r\n\r\n{"
STREAM = b'HTTP/1.1 200 \r\nContent-Type: text/event-stream\r\n\r\ndata: {"id": "1", "type": "run"}\n\n'


async def soon[T](call: Awaitable[T]) -> T:
    async with asyncio.timeout(10):
        return await call


class AsyncClientTest(unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self) -> None:
        asyncio.get_running_loop().set_debug(False)  # it reports each jump of the clock as a slow callback
        self.connections: asyncio.Queue[Connection] = asyncio.Queue()
        server = await asyncio.start_server(lambda r, w: self.connections.put_nowait((r, w)), "127.0.0.1", 0)
        self.addCleanup(server.close)
        self.url = f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}"
        self.client = await self.enterAsyncContext(AsyncClient(self.url, "token"))

    async def respond(self, response: bytes) -> asyncio.StreamReader:
        """Accept a request, write the bytes, and leave the connection open."""
        reader, writer = await soon(self.connections.get())
        self.addCleanup(writer.close)
        await soon(reader.readuntil(b"\r\n\r\n"))
        writer.write(response)
        return reader

    async def assert_ends(
        self, call: Awaitable[object], error: type[BaseException], peer: asyncio.StreamReader
    ) -> None:
        with self.assertRaises(error):
            await soon(call)
        self.assertEqual(await soon(peer.read()), b"")

    def advance_clock(self, seconds: float) -> None:
        loop = asyncio.get_running_loop()
        now = loop.time
        self.enterContext(patch.object(loop, "time", lambda: now() + seconds))

    async def test_long_waits_delay_no_submit_and_can_be_cancelled(self) -> None:
        waits = [(asyncio.create_task(self.client.wait("t")), await self.respond(b"")) for _ in range(6)]
        created, _ = await soon(asyncio.gather(self.client.submit(TASK), self.respond(CREATED)))
        self.assertEqual(created["run_id"], "r")
        for wait, peer in waits:
            wait.cancel()
            await self.assert_ends(wait, asyncio.CancelledError, peer)

    async def test_cancelling_a_stream_closes_its_connection(self) -> None:
        events = self.client.events("t")
        _, peer = await soon(asyncio.gather(anext(events), self.respond(STREAM)))
        reading = asyncio.ensure_future(anext(events))
        asyncio.get_running_loop().call_soon(reading.cancel)
        await self.assert_ends(reading, asyncio.CancelledError, peer)

    async def test_leaving_a_stream_closes_its_connection(self) -> None:
        events = self.client.events("t")
        _, peer = await soon(asyncio.gather(anext(events), self.respond(STREAM)))
        await soon(events.aclose())
        await self.assert_ends(anext(events), StopAsyncIteration, peer)

    async def test_timeout_interrupts_a_stalled_response(self) -> None:
        for name, response in {"headers": b"", "body": CREATED[:-1], "problem": PROBLEM}.items():
            with self.subTest(name):
                wait = asyncio.create_task(self.client.wait("t", timeout=30))
                peer = await self.respond(response)
                # During another call, the client reads what has arrived.
                closing = CREATED.replace(b"\r\n", b"\r\nConnection: close\r\n", 1)
                await soon(asyncio.gather(self.client.submit(TASK), self.respond(closing)))
                self.assertFalse(wait.done())
                self.advance_clock(30)
                await self.assert_ends(wait, TimedOutError, peer)

    async def test_timeout_interrupts_a_silent_stream(self) -> None:
        events = self.client.events("t", timeout=30)
        _, peer = await soon(asyncio.gather(anext(events), self.respond(STREAM)))
        reading = asyncio.ensure_future(anext(events))
        await asyncio.sleep(0)  # lets the read begin
        self.advance_clock(30)
        await self.assert_ends(reading, TimedOutError, peer)

    async def test_both_clients_send_a_decimal_as_a_string(self) -> None:
        blocking = self.enterContext(Client(self.url, "token"))
        task: NewTask = {**TASK, "input": [Decimal("19.90")]}
        for call in (self.client.submit(task), asyncio.to_thread(blocking.submit, task, timeout=10)):
            _, peer = await soon(asyncio.gather(call, self.respond(CREATED)))
            self.assertIn(b'["19.90"]', await soon(peer.readuntil(b"}")))
        self.assertRaises(ValueError, blocking.submit, {**TASK, "input": Decimal("NaN")}, timeout=1)
        self.assertRaises(TypeError, blocking.submit, {**TASK, "input": object()}, timeout=1)

    def test_methods_have_the_parameters_of_client(self) -> None:
        for blocking, other in [(Client, AsyncClient), (Schedules, AsyncSchedules)]:
            for name, method in vars(blocking).items():
                if not name.startswith("_") and name not in ("close", "schedules"):
                    parameters = inspect.signature(getattr(other, name)).parameters
                    self.assertEqual(parameters, inspect.signature(method).parameters, name)
