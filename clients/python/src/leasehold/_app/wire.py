"""The messages between a worker and the app. Each is one line of JSON.

The worker sends Hello, and the app Welcome or Refuse. After that the worker sends an Order at a time, and the app a
Request or a Notice. Members of type `object` are a user's values, as JSON data.

internal/hosted/requests has the same types and explains each one. A test there compares the names of their members.
Write `op` as the first member of a message: the worker then parses the rest only once.
"""

from typing import Literal, NotRequired, TypedDict, cast

from . import exact

PROTOCOL = 2
MAX_MESSAGE = 65 << 20


# Parts of messages


class ValueType(TypedDict):
    name: str
    fields: list[str]
    required: bool


class FieldHistory(TypedDict):
    path: str
    default: NotRequired[object]
    aliases: NotRequired[list[str]]


class Misfit(TypedDict):
    field: str
    problem: str


class Mismatch(TypedDict):
    reason: str
    requested: str


class Raised(TypedDict):
    type: str
    message: str
    traceback: str
    permanent: bool
    bug: str
    causes: list[int]
    unexplained: bool
    abandoned: NotRequired[bool]


class StepFailure(TypedDict):
    """The members after `type` are empty unless the exception for that `kind` has them."""

    kind: Literal["step", "timeout", "call", "repeat", "child"]
    message: str
    may_take_effect: bool
    type: str
    bug: NotRequired[str]
    code: NotRequired[str]
    tool: str
    operation_id: str
    status: str
    reason: str
    result: object
    reusable: bool
    task_id: str


class UndoCall(TypedDict):
    tool: str
    request: object
    inherited: bool
    signature: NotRequired[str]
    copies: NotRequired[list[str]]


class RetryPolicy(TypedDict):
    attempts: int
    backoff_ms: int
    timeout_ms: int


class ModelOptions(TypedDict):
    model: str
    max_turns: int
    max_tokens: int | None


class ModelCall(ModelOptions):
    api: str
    stream: bool
    body: object
    beta: str
    functions: dict[str, str]
    withheld: dict[str, list[str]]
    closed: dict[str, object]


class ListedTool(TypedDict):
    name: str
    function: str
    description: str
    schema: dict[str, object]


# The handshake


class Hello(TypedDict):
    """Its sender is not authenticated yet, so a member can have any type."""

    protocol: object
    token: object
    workflow: object


class Welcome(TypedDict):
    input: ValueType
    result: ValueType
    replay: bool
    room: int


class Refuse(TypedDict):
    op: Literal["refuse"]
    refused: str
    stalled: bool


# Orders of the worker


class Start(TypedDict):
    op: Literal["start"]
    value: object
    task_id: str
    traceparent: NotRequired[str]


class Reply(TypedDict):
    op: Literal["reply"]
    ref: int
    id: str
    value: object
    error: NotRequired[StepFailure]
    timed_out: NotRequired[StepFailure]
    warning: NotRequired[str]
    pauses: NotRequired[bool]


class Execute(TypedDict):
    op: Literal["execute"]
    ref: int
    attempt: int


class Stop(TypedDict):
    op: Literal["stop"]
    ref: int


class React(TypedDict):
    op: Literal["react"]
    ref: int


class Validate(TypedDict):
    op: Literal["validate"]
    ref: int
    id: str
    value: object


Order = Start | Reply | Execute | Stop | React | Validate


# Requests of the app. Each gets a Reply.


class Header(TypedDict):
    """The members that a request gets when it is sent."""

    ref: int
    timeout: str
    alone: bool


class _Request(TypedDict):
    id: str


class _Startable(_Request):
    start: NotRequired[bool]


class Do(_Request):
    op: Literal["do"]
    result: ValueType
    retry: NotRequired[RetryPolicy]
    group: NotRequired[str]


class Model(_Request):
    op: Literal["model"]
    name: str
    model: ModelCall
    unread: bool


class Tools(_Request):
    op: Literal["tools"]
    name: str


class ListedCall(_Request):
    op: Literal["listed"]
    name: str
    text: str


class Call(_Startable):
    op: Literal["call"]
    name: str
    value: object
    result: ValueType
    undo: NotRequired[UndoCall]
    approval: bool
    version: int
    history: NotRequired[list[FieldHistory]]
    for_model: NotRequired[bool]
    fixed: NotRequired[list[str]]
    signature: NotRequired[str]


class Child(_Startable):
    op: Literal["child"]
    name: str
    value: object
    input: ValueType
    result: ValueType
    history: list[FieldHistory]
    queue: str
    concurrency_key: str
    concurrency_limit: int
    independent_undo: bool


class Signal(_Startable):
    op: Literal["signal"]
    name: str
    result: ValueType
    question: str
    value: object


class TrySignal(_Request):
    op: Literal["try_signal"]
    name: str
    result: ValueType


class _OutgoingSignal(_Request):
    name: str
    value: object
    history: list[FieldHistory]


class SignalParent(_OutgoingSignal):
    op: Literal["signal_parent"]


class SignalChild(_OutgoingSignal):
    op: Literal["signal_child"]
    child: str


class Sleep(_Startable):
    op: Literal["sleep"]
    ms: int


class Timeout(_Request):
    op: Literal["timeout"]
    ms: int


class Now(_Request):
    op: Literal["now"]


class Patched(_Request):
    op: Literal["patched"]


class Publish(_Request):
    op: Literal["publish"]
    name: str
    value: object


class Compensate(_Request):
    op: Literal["compensate"]


class Check(_Request):
    op: Literal["check"]
    value: object
    misfit: NotRequired[Misfit]
    lost: NotRequired[Misfit]


class First(_Request):
    op: Literal["first"]
    futures: list[str]


class Join(_Request):
    op: Literal["join"]
    futures: list[str]
    until_failure: NotRequired[bool]


class Get(_Request):
    op: Literal["get"]


class Cancel(_Request):
    op: Literal["cancel"]


Startable = Call | Child | Signal | Sleep
OfAgent = Model | Tools | ListedCall
OfFuture = First | Join | Get | Cancel
OfSignal = TrySignal | SignalParent | SignalChild
Request = Startable | Do | OfAgent | OfFuture | OfSignal | Timeout | Now | Patched | Publish | Compensate | Check


# Notices of the app. They get no Reply.


class Return(TypedDict):
    op: Literal["return"]
    value: object


class Continue(TypedDict):
    op: Literal["continue"]
    value: object


class Raise(TypedDict):
    op: Literal["raise"]
    raised: Raised


class Restart(TypedDict):
    op: Literal["restart"]
    ref: int
    misuse: Mismatch


class Withdraw(TypedDict):
    op: Literal["withdraw"]
    ref: int


class Result(TypedDict):
    op: Literal["result"]
    ref: int
    attempt: NotRequired[int]
    value: NotRequired[object]
    raised: NotRequired[Raised]
    misfit: NotRequired[Misfit]


class Progress(TypedDict):
    op: Literal["progress"]
    ref: int
    attempt: int
    text: str


class Room(TypedDict):
    op: Literal["room"]
    room: int


class Shutdown(TypedDict):
    op: Literal["shutdown"]
    stalled: NotRequired[bool]


class Misuse(TypedDict):
    op: Literal["misuse"]
    misuse: Mismatch


Notice = Return | Continue | Raise | Restart | Withdraw | Result | Progress | Room | Shutdown | Misuse


def encode(message: Welcome | Refuse | Notice) -> bytes:
    return exact.dumps(message) + b"\n"


def encode_request(request: Request, header: Header) -> bytes:
    return exact.dumps({**request, **header}) + b"\n"


def decode_hello(line: bytearray) -> Hello | None:
    """Return None if the line is no JSON object."""
    members = _decode(line)
    if members is None:
        return None
    return Hello(protocol=members.get("protocol"), token=members.get("token"), workflow=members.get("workflow"))


def decode_order(line: bytearray) -> Order | None:
    """Return None if the line is no JSON object. The worker is authenticated, so the members are not checked."""
    members = _decode(line)
    if members and members.get("op") == "reply":
        members = {"id": "", "value": None, **members}  # the worker omits them if they are empty
    return cast(Order | None, members)


def _decode(line: bytearray) -> dict[str, object] | None:
    try:
        members = exact.loads(line)
    except ValueError, RecursionError:
        return None
    return members if isinstance(members, dict) else None
