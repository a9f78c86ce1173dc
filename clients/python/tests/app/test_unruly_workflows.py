import json
import socket
import time
from pathlib import Path
from typing import Any

from server import TOKEN, Unruly
from shared import until

STALLED = {"op": "shutdown", "stalled": True}


class Worker:
    """The worker's side of one execution."""

    def __init__(self, app: Unruly) -> None:
        self._app = app
        self._socket = socket.create_connection(app.address, 60)
        self._lines = self._socket.makefile()
        self.send(protocol=2, token=TOKEN, workflow="flow")
        self.welcome = self.receive()

    def send(self, **message: object) -> None:
        self._socket.sendall(json.dumps(message).encode() + b"\n")

    def receive(self) -> Any:
        message = json.loads(self._lines.readline() or "{}")
        if message.get("op") == "room":
            return self.receive()
        if message.get("op") == "shutdown":
            self._socket.shutdown(socket.SHUT_RDWR)
        return message

    def execute(self, how: str) -> Worker:
        self.send(op="start", task_id=how, value=how)
        self.send(op="execute", ref=self.receive()["ref"], attempt=0)
        self._app.wait(how)
        return self


def test_stall_hands_back_only_runs_that_lose_no_work(tmp_path: Path) -> None:
    with Unruly("workflows", tmp_path, {"stalls._STALLED_AFTER": 1}) as app:
        idle = Worker(app)
        busy = [Worker(app).execute("thread"), Worker(app).execute("block")]
        assert idle.receive() == STALLED
        refusal = Worker(app).welcome
        assert (refusal["stalled"], "blocks its event loop" in refusal["refused"]) == (True, True)
        app.release("all")
        assert [worker.receive()["op"] for worker in busy] == ["result", "result"]
        until(lambda: "refused" not in Worker(app).welcome)


def test_endless_stall_ends_the_process_and_only_its_run_sees_a_crash(tmp_path: Path) -> None:
    constants = {"stalls._STALLED_AFTER": 1, "workflow_server._MAX_STALL": 1, "shutdown._CLEANUP": 0.1}
    with Unruly("workflows", tmp_path, constants) as app:
        other = Worker(app).execute("thread")
        assert Worker(app).execute("block").receive() == {}
        assert other.receive() == STALLED
        assert app.process.wait(60) == 1
        assert "in step\n" in app.log.partition("exits although")[2]


def test_pause_in_a_debugger_is_no_stall(tmp_path: Path) -> None:
    with Unruly("workflows", tmp_path, {"stalls._STALLED_AFTER": 1, "workflow_server._MAX_STALL": 1}) as app:
        Worker(app).execute("debug")
        end = time.monotonic() + 1.5
        until(lambda: time.monotonic() > end)
        assert "refused" not in Worker(app).welcome


def test_process_exits_after_its_drain_although_a_thread_hangs(tmp_path: Path) -> None:
    with Unruly("workflows", tmp_path, {"workflow_server._DRAIN_TIMEOUT": 0.1, "shutdown._CLEANUP": 0.1}) as app:
        worker = Worker(app).execute("thread")
        app.process.terminate()
        assert worker.receive() == {"op": "shutdown", "stalled": False}
        assert app.process.wait(60) == 1
        assert "in hold\n" in app.log.partition("exits although")[2]
