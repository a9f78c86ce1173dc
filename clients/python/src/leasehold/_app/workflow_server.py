"""The port on which a worker executes workflows. wire.py has its messages."""

import asyncio
import collections
import contextvars
import functools
import logging
import socket
import sys
import threading
import time
import traceback
from collections.abc import Callable
from typing import cast

from . import wire
from .app import App, Workflow
from .execution import Execution, track_task
from .relay import Relay
from .run import Run, call_workflow
from .tokens import Tokens

_MAX_HELLO = 4096
# These are in seconds.
_HELLO_TIMEOUT = 10
_DRAIN_TIMEOUT = 20
_STALL = 1

_log = logging.getLogger("leasehold")


class _Mailbox:
    """Runs functions on another thread's loop, in order. A burst costs one wake-up."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self.loop = loop
        self._calls: collections.deque[Callable[[], object]] = collections.deque()
        self._context = contextvars.Context()
        self._woken = False

    def put(self, call: Callable[[], object]) -> None:
        self._calls.append(call)
        if not self._woken and not self.loop.is_closed():
            self._woken = True
            self.loop.call_soon_threadsafe(self._drain, context=self._context)

    def _drain(self) -> None:
        self._woken = False
        for _ in range(len(self._calls)):
            try:
                self._calls.popleft()()
            except Exception:
                _log.exception("failed to handle a message")


class WorkflowServer:
    """Runs workflows on the current loop. Connections have a thread of their own, which notices if that loop stalls."""

    def __init__(self, app: App, tokens: Tokens) -> None:
        self.app = app
        self.tokens = tokens
        # Only the pytest fixture changes these two.
        self.replay = False
        self.speed = 1.0
        self.code = _Mailbox(asyncio.get_running_loop())
        self.network = _Mailbox(asyncio.new_event_loop())
        self._executions: set[Execution] = set()
        self._tasks: set[asyncio.Task[None]] = set()
        self._draining = False
        self._relay = Relay()

    async def serve(self, listener: socket.socket, stop: asyncio.Event) -> None:
        """Serve until stop is set. Then let the running steps finish, and hand the runs back."""
        self.code.loop.set_task_factory(track_task)
        loop = self.network.loop
        thread = threading.Thread(target=loop.run_forever, name="leasehold connections", daemon=True)
        thread.start()
        opening = loop.create_server(lambda: _Connection(self), sock=listener, backlog=socket.SOMAXCONN)
        server = await asyncio.wrap_future(asyncio.run_coroutine_threadsafe(opening, loop))
        watch = asyncio.run_coroutine_threadsafe(self._watch(threading.get_ident()), loop)
        drained = asyncio.Event()
        relay = asyncio.run_coroutine_threadsafe(self._relay.serve(drained), loop)
        await stop.wait()
        watch.cancel()
        self._draining = True
        self.network.put(server.close)
        await self._drain(_DRAIN_TIMEOUT, now=False)
        await self._drain(2, now=True)
        self.network.put(drained.set)
        await asyncio.wrap_future(relay)
        self.network.put(loop.stop)
        await asyncio.to_thread(thread.join)
        loop.close()

    def admit(self, hello: wire.Hello) -> Workflow:
        if not self.tokens.accept(hello["token"]):
            raise ValueError("the token is wrong")
        if hello["protocol"] != wire.PROTOCOL:
            raise ValueError(f"the Python package has protocol {wire.PROTOCOL}. Install that of the worker's release")
        if self._draining:
            raise ValueError("it is shutting down")
        workflow = self.app._workflows.get(str(hello["workflow"]))
        if not workflow:
            raise ValueError(f"it has no workflow {hello['workflow']}")
        return workflow

    def opened(self, execution: Execution) -> None:
        self._executions.add(execution)
        if self._draining:
            execution.drain()

    def received(self, execution: Execution, workflow: Workflow, order: wire.Order) -> None:
        if order["op"] != "start":
            execution.receive(order)
            return
        run = Run(self.app, workflow, execution, order["task_id"], self.speed, self._relay)
        task = execution.start(lambda: call_workflow(run, order["value"]))
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    def closed(self, execution: Execution) -> None:
        self._executions.discard(execution)
        execution.close()

    async def _drain(self, timeout: float, *, now: bool) -> None:
        for execution in self._executions:
            execution.drain(now=now)
        deadline = time.monotonic() + timeout
        await asyncio.sleep(0.05)  # for a connection that has just been admitted
        while self._executions and time.monotonic() < deadline:
            await asyncio.sleep(0.05)

    async def _watch(self, thread: int) -> None:
        while True:
            responded = threading.Event()
            self.code.put(responded.set)
            await asyncio.sleep(_STALL)
            if not responded.is_set():
                stack = "".join(traceback.format_stack(sys._current_frames()[thread], limit=8))
                _log.warning(
                    "code blocks the event loop, and so every run. Move it to a plain def in run.do:\n%s", stack
                )
            while not responded.is_set():
                await asyncio.sleep(_STALL)


class _Connection(asyncio.Protocol):
    """The connection of one execution. It lives on the network's thread."""

    def __init__(self, server: WorkflowServer) -> None:
        self._server = server
        self._partial = bytearray()
        self._execution: Execution | None = None
        self._refused = False

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.Transport, transport)
        self._timer = self._server.network.loop.call_later(_HELLO_TIMEOUT, transport.close)

    def connection_lost(self, exc: Exception | None) -> None:
        self._timer.cancel()
        if self._execution:
            self._server.code.put(functools.partial(self._server.closed, self._execution))
            self._execution = None

    def data_received(self, data: bytes) -> None:
        while data and not self._refused:
            part, ended, data = data.partition(b"\n")
            self._partial += part
            limit = wire.MAX_MESSAGE if self._execution else _MAX_HELLO
            if len(self._partial) > limit:
                self._refuse(f"a message exceeds the limit of {limit} bytes")
            elif ended:
                self._receive(self._partial)
                self._partial.clear()

    def _receive(self, line: bytearray) -> None:
        if self._execution and (order := wire.decode_order(line)) is not None:
            self._server.code.put(functools.partial(self._server.received, self._execution, self._workflow, order))
        elif not self._execution and (hello := wire.decode_hello(line)):
            self._greet(hello)
        else:
            self._refuse("this port takes only the protocol of a Leasehold worker")

    def _greet(self, hello: wire.Hello) -> None:
        server = self._server
        try:
            self._workflow = server.admit(hello)
        except ValueError as error:
            self._refuse(str(error))
            return
        self._timer.cancel()
        self._execution = Execution(server.code.loop, lambda line: server.network.put(lambda: self._write(line)))
        server.code.put(functools.partial(server.opened, self._execution))
        welcome = wire.Welcome(input=self._workflow.input.type, result=self._workflow.result.type, replay=server.replay)
        self._write(wire.encode(welcome))

    def _write(self, line: bytes) -> None:
        if not self._refused and not self._transport.is_closing():
            self._transport.write(line)

    def _refuse(self, reason: str) -> None:
        self._write(wire.encode({"op": "refuse", "refused": reason}))
        self._refused = True
        self._transport.write_eof()  # closing with unread data would discard the reason
