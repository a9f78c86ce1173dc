"""Only mypy reads this. It reports an ignore that is not needed, so each one asserts an error."""

from leasehold._app import wire


def send(request: wire.Request) -> None:
    send({"op": "sleep", "id": "a", "ms": 1})
    send(wire.Sleep(op="slep", id="a", ms=1))  # type: ignore[typeddict-item]
    send(wire.Sleep(op="sleep", id="a"))  # type: ignore[typeddict-item]
    send(wire.Sleep(op="sleep", id="a", ms="1"))  # type: ignore[typeddict-item]
    send(wire.Sleep(op="sleep", id="a", ms=1, strat=True))  # type: ignore[typeddict-unknown-key]
    send(wire.Now(op="now", id="a", start=True))  # type: ignore[typeddict-unknown-key]


def receive(order: wire.Order) -> None:
    print(order["ref"])  # type: ignore[typeddict-item]
    if order["op"] == "reply":
        print(order["value"], order["error"]["kind"])
        print(order["task_id"])  # type: ignore[typeddict-item]
        print(order["error"]["knd"])  # type: ignore[typeddict-item]
