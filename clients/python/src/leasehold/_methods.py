"""The clients' methods, without I/O. Client and AsyncClient send and retry the requests."""

import hashlib
import json
from collections.abc import Callable, Generator, Iterator, Mapping
from dataclasses import dataclass
from typing import Literal, NotRequired, TypedDict, TypeVar, cast
from urllib.parse import quote, urlencode

import httpx

from . import _json
from . import types as api
from ._errors import ApiError, LeaseholdError, TaskCancelledError, TaskFailedError

_LIVE: tuple[api.RunStatus, ...] = ("pending", "running")

type _Dumps = Callable[[object], str | bytes]
type _Loads = Callable[[bytes | bytearray], object]


@dataclass(frozen=True)
class Request:
    path: str
    body: str | bytes | None = None
    accept: str = "application/json"
    loads: _Loads = json.loads


# Both clients use this variable, so that their methods have equal parameters.
T = TypeVar("T")

# A method yields a request. It is resumed with the decoded response, or with the ApiError of a refusal.
type Method[T] = Generator[Request, object, T]


class StartOptions(TypedDict, total=False):
    """The fields of NewTask for which `start` has no parameter of its own."""

    available_at: str
    concurrency_key: str
    concurrency_limit: int
    deadline: str
    labels: dict[str, str]
    max_attempts: int
    priority: int
    queue: str
    tenant_id: str
    traceparent: str


def submit(task: api.NewTask, dumps: _Dumps = _json.dumps) -> Method[api.CreatedTask]:
    _segment("task_id", task.get("task_id", ""))
    return cast(api.CreatedTask, (yield Request("/tasks", dumps(task))))


def status(task_id: str, wait: str = "0s", loads: _Loads = json.loads) -> Method[api.TaskResult]:
    return cast(api.TaskResult, (yield Request(_route(task_id, f"result?wait={wait}"), loads=loads)))


def wait(task_id: str, loads: _Loads = json.loads) -> Method[api.TaskResult]:
    while True:
        result = yield from status(task_id, "20s", loads)
        if result["status"] == "succeeded":
            return result
        if result["status"] == "failed":
            raise TaskFailedError(result)
        if result["status"] == "cancelled":
            raise TaskCancelledError(result)
        if result["status"] not in _LIVE:
            raise LeaseholdError(f"unknown status {result['status']}")


def value(task_id: str, name: str, after: str | None, loads: _Loads = json.loads) -> Method[api.PublishedValue | None]:
    path = _route(task_id, f"values/{_segment('name', name)}?wait=20s&after={quote(after or '')}")
    while True:
        state = cast(api.TaskValue, (yield Request(path, loads=loads)))
        if "value" in state and state["value"]["version"] != after:
            return state["value"]
        if state["status"] not in _LIVE:
            return None


def signal(task_id: str, signal: api.NewSignal, dumps: _Dumps = _json.dumps) -> Method[api.SentSignal]:
    if not signal.get("key"):
        raise ValueError("key must be given: it makes the signal safe to repeat")
    return cast(api.SentSignal, (yield Request(_route(task_id, "signals"), dumps(signal))))


def as_request(given: api.NewSignal) -> tuple[api.NewSignal, str]:
    """Return a signal that asks for a reply, and the reply's name. The Go and TypeScript clients derive the same."""
    name = "reply." + hashlib.sha256(f"{given.get('name')}/{given.get('key')}".encode()).hexdigest()[:32]
    return {**given, "data": {"data": given.get("data"), "reply_to": name}}, name


def request(
    task_id: str, given: api.NewSignal, dumps: _Dumps = _json.dumps, loads: _Loads = json.loads
) -> Method[object]:
    wrapped, name = as_request(given)
    yield from signal(task_id, wrapped, dumps)
    reply = yield from value(task_id, name, None, loads)
    if reply is None:
        yield from wait(task_id)
        raise LeaseholdError(f"task {task_id} has succeeded without a reply")
    if reason := reply.get("masked"):
        raise LeaseholdError(f"the reply of task {task_id} is not available: {reason}")
    return reply["data"]


def cancel(task_id: str, reason: str) -> Method[api.CancelledTask]:
    body = _json.dumps(api.Because(reason=reason))
    try:
        return cast(api.CancelledTask, (yield Request(_route(task_id, "cancel"), body)))
    except ApiError as error:
        if error.type != "urn:leasehold:problem:terminal":
            raise
        result = yield from status(task_id)
        if result["status"] != "cancelled":
            raise
        return {"run_id": result["run_id"]}


def cancel_tasks(labels: Mapping[str, str], reason: str) -> Method[list[api.BulkItem]]:
    if not labels:
        raise ValueError("labels must not be empty")
    body = {"label": ",".join(_labels(labels)), "reason": reason}
    items: list[api.BulkItem] = []
    while True:
        batch = cast(_Page[api.BulkItem], (yield Request("/bulk/cancel", _json.dumps(body))))
        items += batch["items"]
        body["cursor"] = batch.get("next", "")
        if not body["cursor"]:
            return items


def _labels(labels: Mapping[str, str]) -> list[str]:
    return [f"{key}={text}" for key, text in labels.items()]


def create_schedule(schedule: api.NewSchedule) -> Method[api.Done]:
    return cast(api.Done, (yield Request("/schedules", _json.dumps(schedule))))


def get_schedule(name: str) -> Method[api.ScheduleView]:
    return cast(api.ScheduleView, (yield Request(_schedule(name))))


def update_schedule(name: str, update: api.ScheduleUpdate) -> Method[api.Done]:
    return cast(api.Done, (yield Request(f"{_schedule(name)}/update", _json.dumps(update))))


def trigger_schedule(name: str, key: str, reason: str) -> Method[api.TriggeredTask]:
    body = _json.dumps({"key": key, "reason": reason})
    return cast(api.TriggeredTask, (yield Request(f"{_schedule(name)}/trigger", body)))


def change_schedule(verb: Literal["pause", "resume", "delete"], name: str, reason: str) -> Method[None]:
    yield Request(f"{_schedule(name)}/{verb}", _json.dumps({"reason": reason}))


def delete_schedule(name: str, reason: str) -> Method[bool]:
    try:
        yield from change_schedule("delete", name, reason)
    except ApiError as error:
        if error.type != "urn:leasehold:problem:not-found":
            raise
        return False
    return True


def schedules() -> Pages[api.ScheduleView]:
    return Pages("/schedules", [])


def decide(verb: Literal["approve", "deny"], operation_id: str, request_digest: str, reason: str) -> Method[None]:
    body = {"request_digest": request_digest, "reason": reason, "idempotent": True}
    if verb == "approve":
        body["valid_for"] = "24h"
    yield Request(f"/operations/{_segment('operation_id', operation_id)}/{verb}", _json.dumps(body))


def tasks(labels: Mapping[str, str]) -> Pages[api.TaskView]:
    return Pages("/tasks", [("label", label) for label in _labels(labels)])


def approvals(tool: str | None) -> Pages[api.Approval]:
    if tool is not None and not isinstance(tool, str):
        raise TypeError("tool must be the name of a tool")
    return Pages("/inbox/approvals", [("tool", tool or "")])


class _Page[T](TypedDict):
    items: list[T]
    next: NotRequired[str]


class Pages[T]:
    """The position in a list. An empty page need not be the last."""

    def __init__(self, path: str, filters: list[tuple[str, str]]) -> None:
        self._path = path
        self._filters = filters
        self._cursor = ""
        self.ended = False

    def request(self) -> Request:
        return Request(f"{self._path}?{urlencode([*self._filters, ('cursor', self._cursor)])}")

    def feed(self, response: object) -> list[T]:
        page = cast(_Page[T], response)
        self._cursor = page.get("next", "")
        self.ended = not self._cursor
        return page["items"]


class EventStream:
    """The position in a task's events, across connections."""

    def __init__(self, task_id: str, after: str | None) -> None:
        self._path = _route(task_id, "stream?progress=true&cursor=")
        self._after = after
        self._partial = b""
        self.ended = False

    def request(self) -> Request:
        return Request(self._path + quote(self._after or ""), accept="text/event-stream")

    def connected(self, response: httpx.Response) -> None:
        self._partial = b""
        self.ended = response.status_code == 204  # the cursor is that of `end`

    def feed(self, chunk: bytes | None) -> Iterator[api.TaskEvent]:
        """Yield the events that a chunk completes. None is the end of the response."""
        if chunk is None:
            raise httpx.ReadError("the stream ended early")
        # Not iter_lines: it yields a line that was cut off, and splits at U+0085.
        *lines, self._partial = (self._partial + chunk).split(b"\n")
        # The server writes each event, with its id, on one data line.
        for event in [json.loads(line[5:]) for line in lines if line.startswith(b"data:")]:
            self._after = event["id"]
            yield event
            if event["type"] == "end":
                self.ended = True
                return


def _route(task_id: str, rest: str) -> str:
    return f"/tasks/{_segment('task_id', task_id)}/{rest}"


def _schedule(name: str) -> str:
    return f"/schedules/{_segment('name', name)}"


def _segment(field: str, text: str) -> str:
    if text in ("", ".", ".."):
        raise ValueError(f'{field} must not be empty, "." or ".."')
    return quote(text, safe="")
