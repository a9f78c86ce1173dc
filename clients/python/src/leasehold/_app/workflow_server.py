"""The port on which a worker executes workflows. wire.py has its messages."""

import asyncio
import functools
import logging
import socket
import time
import weakref
from typing import cast

from . import traces, wire
from .app import App, Workflow
from .execution import Execution
from .loops import Loops
from .reading import SharedBufferProtocol
from .relay import Relay
from .room import Room
from .run import Run, call_workflow
from .tokens import Tokens

_MAX_HELLO = 4096
# These are in seconds.
_HELLO_TIMEOUT = 10
_DRAIN_TIMEOUT = 20
_MAX_STALL = 300

_log = logging.getLogger("leasehold")


class WorkflowServer:
    """It runs on the network's loop, except for `received`."""

    def __init__(self, app: App, tokens: Tokens, loops: Loops) -> None:
        self.app = app
        self.tokens = tokens
        self.loops = loops
        # Only the pytest fixture changes these two.
        self.replay = False
        self.speed = 1.0
        self.relay = Relay()
        self.room = Room()
        self.connections: dict[Execution, _Connection] = {}
        self._blockers: weakref.WeakSet[Execution] = weakref.WeakSet()
        """The executions that have stalled the loop."""
        self._tasks: set[asyncio.Task[None]] = set()
        loops.stalls.listeners.append(self._handle_stall)

    async def serve(self, listener: socket.socket) -> None:
        """Serve until the loops stop. Then let the running steps finish, and hand the runs back."""
        loop = self.loops.network.loop
        server = await loop.create_server(lambda: _Connection(self), sock=listener, backlog=socket.SOMAXCONN)
        drained = asyncio.Event()
        relay = asyncio.create_task(self.relay.serve(drained))
        await self.loops.stopping.wait()
        server.close()
        for execution in self.connections:
            self.loops.code.put(execution.drain)
        await self._wait_closed(_DRAIN_TIMEOUT)
        for connection in self.connections.values():
            connection.hand_back()
        await self._wait_closed(2)
        drained.set()
        await relay

    def admit(self, hello: wire.Hello) -> Workflow:
        if not self.tokens.accept(hello["token"]):
            raise ValueError("the token is wrong")
        if hello["protocol"] != wire.PROTOCOL:
            raise ValueError(f"the Python package has protocol {wire.PROTOCOL}. Install that of the worker's release")
        if self.loops.stopping.is_set():
            raise ValueError("it is shutting down")
        workflow = self.app._workflows.get(str(hello["workflow"]))
        if not workflow:
            raise ValueError(f"it has no workflow {hello['workflow']}")
        return workflow

    def received(self, execution: Execution, workflow: Workflow, order: wire.Order) -> None:
        if order["op"] != "start":
            execution.receive(order)
            return
        run = Run(self.app, workflow, execution, order["task_id"], self.relay)
        with traces.continued(order.get("traceparent")):
            task = execution.start(lambda: call_workflow(run, order["value"]))
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    async def _wait_closed(self, timeout: float) -> None:
        deadline = time.monotonic() + timeout
        while self.connections and time.monotonic() < deadline:
            await asyncio.sleep(0.05)

    def _handle_stall(self) -> None:
        """Hand back the runs that lose nothing by it. Stop the process if the stall seems endless."""
        holders = [execution for execution in self.connections if execution.is_holding_loop()]
        # Two runs that block at each replay would otherwise evict each other for ever.
        self._blockers.update(holders)
        for execution, connection in self.connections.items():
            if execution not in self._blockers and not execution.is_in_step():
                connection.hand_back()
        if self.loops.stalls.blocked_for < _MAX_STALL or self.loops.stopping.is_set():
            return
        _log.error("code has blocked the event loop for %d seconds, so the process stops", _MAX_STALL)
        self.loops.stopping.set()
        # The worker takes a lost connection for a crash, and isolates a run that keeps causing one.
        # A task that a step's function has created belongs to no execution, so every step is then a suspect.
        for execution, connection in self.connections.items():
            if execution in holders or (not holders and execution.is_in_step()):
                connection.abort()
            else:
                connection.hand_back()


class _Connection(SharedBufferProtocol):
    """The connection of one execution. It lives on the network's thread."""

    def __init__(self, server: WorkflowServer) -> None:
        self._server = server
        self._partial = bytearray()
        self._execution: Execution | None = None
        self._ended = False

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.Transport, transport)
        self._timer = self._server.loops.network.loop.call_later(_HELLO_TIMEOUT, transport.close)
        if self._server.loops.stalls.stalled:  # the readiness probe has no token, and looks for `stalled`
            self._refuse("code blocks its event loop. Its log names the line", stalled=True)

    def connection_lost(self, exc: Exception | None) -> None:
        self._timer.cancel()
        if self._execution:
            del self._server.connections[self._execution]
            self._server.loops.code.put(self._execution.close)
            self._execution = None

    def data_received(self, data: bytes) -> None:
        while data and not self._ended:
            part, ended, data = data.partition(b"\n")
            self._partial += part
            limit = wire.MAX_MESSAGE if self._execution else _MAX_HELLO
            if len(self._partial) > limit:
                self._refuse(f"a message exceeds the limit of {limit} bytes")
            elif ended:
                self._receive(self._partial)
                self._partial.clear()

    def hand_back(self) -> None:
        """Have the worker park the run at once. This needs no iteration of the code's loop."""
        self._write(wire.encode({"op": "shutdown", "stalled": self._server.loops.stalls.stalled}))
        self._ended = True

    def abort(self) -> None:
        self._transport.abort()

    def _receive(self, line: bytearray) -> None:
        if self._execution and (order := wire.decode_order(line)) is not None:
            receive = functools.partial(self._server.received, self._execution, self._workflow, order)
            self._server.loops.code.put_after_iteration(receive)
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
        loops = server.loops
        self._execution = Execution(
            loops.code.loop, lambda line: loops.network.put(lambda: self._write_with_room(line)), server.speed
        )
        server.connections[self._execution] = self
        server.room.update(len(server.connections))
        self._room_changes = server.room.changes
        welcome = wire.Welcome(
            input=self._workflow.input.type,
            result=self._workflow.result.type,
            replay=server.replay,
            room=server.room.executions,
        )
        self._write(wire.encode(welcome))

    def _write_with_room(self, line: bytes) -> None:
        """Report a change of the room before a message, because executions also grow without a new connection."""
        room = self._server.room
        room.update(len(self._server.connections))
        if self._room_changes != room.changes:
            self._room_changes = room.changes
            self._write(wire.encode({"op": "room", "room": room.executions}))
        self._write(line)

    def _write(self, line: bytes) -> None:
        if not self._ended and not self._transport.is_closing():
            self._transport.write(line)

    def _refuse(self, reason: str, stalled: bool = False) -> None:
        self._write(wire.encode({"op": "refuse", "refused": reason, "stalled": stalled}))
        self._ended = True
        self._transport.write_eof()  # closing with unread data would discard the reason
