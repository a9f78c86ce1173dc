"""What the tools do with a request that was written for another signature."""

import contextlib
from typing import Any

import pydantic
import pytest

import leasehold
from leasehold._app.app import describe
from leasehold._app.definition import Definition
from leasehold._app.tool_server import OtherSignatureError, bind
from leasehold._app.values import MisfitError, result_of

app = leasehold.App()


class Order(pydantic.BaseModel):
    cents: int = pydantic.Field(validation_alias=pydantic.AliasChoices("cents", "amount"))


class Labels(pydantic.BaseModel, extra="allow"): ...


@app.tool
def pay(order: Order, labels: Labels | None = None) -> Order:
    return order


@pay.lookup
def find(order: Order, labels: Labels | None = None) -> Order:
    return order


@pay.undo
@app.tool
def refund(order: Order, result: Order) -> None: ...


YEN = {"cents": 5, "currency": "JPY"}


@pytest.mark.parametrize(
    ("name", "lookup", "body", "waits"),
    [
        ("pay", False, {"order": {"cents": 5}}, False),
        ("pay", False, {"order": YEN}, True),
        ("pay", True, {"order": YEN}, True),
        ("pay", False, {"order": {"cents": 5}, "note": ""}, True),
        ("pay", False, {}, True),
        ("pay", False, {"order": {"amount": 5}}, False),
        ("pay", False, {"order": {"cents": 5}, "labels": {"any": 1}}, False),
        ("refund", False, {"order": {"cents": 5}, "result": YEN}, False),
        ("refund", False, {"order": YEN, "result": {"cents": 5}}, True),
    ],
)
def test_request_for_another_signature_must_arrive_whole(name: str, lookup: bool, body: object, waits: bool) -> None:
    with pytest.raises(OtherSignatureError) if waits else contextlib.nullcontext():
        assert bind(app._tools, name, lookup, body, "another")


@pytest.mark.parametrize("digest", ["", app._tools["pay"].digest])
def test_request_without_another_signature_is_decoded_as_usual(digest: str) -> None:
    assert bind(app._tools, "pay", False, {"order": YEN}, digest)
    with pytest.raises(MisfitError):
        bind(app._tools, "pay", False, {}, digest)


def test_digest_covers_only_what_can_refuse_a_request() -> None:
    def first(title: str = "a") -> None: ...
    def other_default(title: str = "b") -> None: ...
    def other_type(title: int = 0) -> None: ...

    digests = [Definition("tool", function).digest for function in (first, other_default, other_type)]
    assert digests[0] == digests[1] != digests[2]


LATER_CLASS = """
@app.tool
async def charge(order: Order) -> Order: ...
@charge.lookup
async def find(order: Order) -> Order: ...
@app.workflow
async def checkout(run, order: Order) -> Order: ...
def load(session: OnlyForTypeCheckers) -> Order: ...
class Order(BaseModel):
    cents: int
"""


def test_annotation_may_name_a_later_class() -> None:
    module: dict[str, Any] = {"app": leasehold.App(), "BaseModel": pydantic.BaseModel}
    exec(LATER_CLASS, module)
    assert describe(module["app"])["tools"][0]["result_fields"] == result_of(module["load"]).type["fields"] == ["cents"]


@pytest.mark.parametrize("prelude", ["", "from __future__ import annotations\n"])
def test_run_may_be_imported_only_for_type_checkers(prelude: str) -> None:
    module: dict[str, Any] = {"app": leasehold.App(), "Order": Order}
    exec(prelude + "@app.workflow\nasync def checkout(run: Run, orders: list[Order]) -> None: ...", module)
    assert module["app"]._workflows["checkout"].input.decode([{"cents": 5}]) == [Order(cents=5)]


@pytest.mark.parametrize("prelude", ["", "from __future__ import annotations\n"])
@pytest.mark.parametrize(
    ("source", "where"),
    [
        ("@app.workflow\nasync def checkout(run, order: Order) -> None: ...", "parameter order"),
        ("@app.workflow\nasync def checkout(run) -> list[Order]: ...", "the result"),
        ("@app.tool\nasync def charge(order: Order | None) -> None: ...", "parameter order"),
    ],
)
def test_type_that_is_read_at_run_time_must_be_imported(prelude: str, source: str, where: str) -> None:
    module: dict[str, Any] = {"app": leasehold.App()}
    exec(prelude + source, module)
    with pytest.raises(TypeError, match=f"'Order' is not defined. The type of {where} .* outside `if TYPE_CHECKING:`"):
        describe(module["app"])


def test_quoted_result_may_name_a_type_parameter() -> None:
    def pair[T](item: T) -> "list[T]":  # noqa: UP037 (as under `from __future__ import annotations`)
        return [item, item]

    assert result_of(pair).decode([1, 1]) == [1, 1]
