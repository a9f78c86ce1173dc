import dataclasses
import uuid
from collections import OrderedDict, deque
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from typing import Annotated, Any, TypedDict

import pydantic
import pytest
from shared import CONFIG, app, body, evict, mail, parked, refund, run_of, until

import leasehold
from leasehold import Run
from leasehold._app import exact
from leasehold._app.steps import millis
from leasehold._app.values import MisfitError, codec
from leasehold.testing import Env

LONG = "0.1234567890123456789012345"


class Line(TypedDict):
    price: Decimal


@dataclasses.dataclass
class Bill:
    number: int
    lines: list[Line]


class Account(pydantic.BaseModel):
    bill: Bill
    opened: datetime = pydantic.Field(alias="openedAt", strict=True)
    tags: set[str]
    other: Any


@app.tool
async def file(schema: Account, json: Annotated[int, pydantic.Field(gt=0)] = 1) -> Account:
    return schema


@app.workflow
async def passes_on(run: Run, account: Account) -> Account:
    def read() -> "Account":  # noqa: UP037 (quotes must work too)
        return account

    return await file(await run.do("read", read))


@pytest.mark.parametrize("other", [0.1, exact.Number(LONG), {"$ref": "é\u2028"}])
def test_values_keep_their_types_and_digits(env: Env, other: object) -> None:
    env.stub(file, body(file))
    bill = Bill(10**30 + 1, [{"price": Decimal(LONG)}, {"price": Decimal("1.10")}])
    account = Account(bill=bill, openedAt=datetime.now(UTC), tags=set("hgfedcba"), other=other)
    result = env.start(passes_on, account).result()
    assert result == account
    assert str(result.bill.lines[1]["price"]) == "1.10"
    assert env.calls[0][1]["schema"]["tags"] == list("abcdefgh")


def test_number_is_read_exactly() -> None:
    data = exact.loads(b'{"number": 1e+30, "lines": [{"price": %b}]}' % LONG.encode())
    assert codec(Bill).decode(data) == Bill(10**30, [{"price": Decimal(LONG)}])


def test_bad_input_names_the_field_but_not_the_value(env: Env) -> None:
    given: Any = {"bill": {"number": 1, "lines": [{"price": "hunter2"}]}}
    with pytest.raises(leasehold.TaskFailedError, match=r"input: bill\.lines\.0\.price") as failure:
        env.start(passes_on, given).result()
    assert "hunter2" not in str(failure.value)
    assert failure.value.code != "attempts_exhausted"


@pytest.mark.parametrize("value", [float("nan"), pydantic.SecretStr("hunter2")])
def test_value_that_would_be_lost_is_refused(value: object) -> None:
    with pytest.raises(leasehold.PermanentError, match=r"a\.0"):
        codec(Any).encode({"a": [value]})
    containers: list[Callable[[object], object]] = [
        lambda item: frozendict(a=item),
        lambda item: {True: item, (1, 2): 0},
        lambda item: deque([item]),
        lambda item: iter([item]),
        lambda item: OrderedDict(a=frozenset([item])),
    ]
    for contain in containers:
        with pytest.raises(leasehold.PermanentError):
            codec(Any).encode({"a": contain(value)})
        assert "1.5" in str(codec(Any).encode({"a": contain(1.5)}))


class Wipe(pydantic.BaseModel):
    disk: str
    dry_run: bool = False
    keep_logs: bool = pydantic.Field(False, validation_alias=pydantic.AliasChoices("keep_logs", "keepLogs"))


@dataclasses.dataclass
class Wipes:
    by_host: dict[str, list[Wipe | None]]
    dry_run: bool = False


@pytest.mark.parametrize(
    ("data", "field"),
    [
        ({"by_host": {}, "dryRun": True}, "dry_run"),
        ({"by_host": {"a": [None, {"disk": "b", "Dry-Run": True}]}}, "by_host.*.*.dry_run"),
        ({"by_host": {}, "dryRun": True, "dry_run": True, "added": 1}, None),
        ({"by_host": {"dryRun": [{"disk": "b", "keepLogs": True, "_disk": 1}]}}, None),
    ],
)
def test_only_a_member_that_was_meant_for_a_field_is_misspelled(data: object, field: str | None) -> None:
    found = codec(Wipes).find_misspelled(data)
    assert (found and found.field) == field


@app.tool
async def wipe(options: Wipe) -> bool:
    return options.dry_run


@app.workflow
async def wipes(run: Run, first: Wipe) -> list[bool]:
    return [first.dry_run, (await run.signal("second", "second", Wipe)).dry_run]


def test_misspelled_field_is_not_read_as_its_default(env: Env) -> None:
    misspelled: Any = {"disk": "a", "dryRun": True}
    with pytest.raises(leasehold.TaskFailedError, match='input: dry_run: it is misspelled as "dryRun"'):
        env.start(wipes, misspelled).result()
    with pytest.raises(MisfitError, match=r"options\.dry_run"):
        app._tools["wipe"].decode({"options": misspelled})
    added: Any = {"disk": "a", "dry_run": True, "source": "web"}
    task = env.start(wipes, added)
    task.signal("second", misspelled)
    assert "misspelled" in until(lambda: run_of(task).get("blocked_detail"))["error"]
    task.signal("second", added)
    assert task.result() == [True, True]


def test_longest_wait_is_as_long_as_the_worker_can_wait() -> None:
    assert millis("a", timedelta.max, 1) == millis("a", float("inf"), 1) == millis("a", 10**400, 1) == 9223372036000


@app.workflow
async def unstorable(run: Run, large: bool) -> str:
    try:
        await run.do("make", lambda: "x" * (66 << 20) if large else uuid.uuid4())
    except leasehold.StepError as error:
        return str(error)
    return "stored"


@pytest.mark.parametrize(
    ("large", "problem"), [(False, "needs a return annotation"), (True, "exceed the limit of 64 MiB")]
)
def test_result_that_could_not_be_replayed_is_an_error(env: Env, large: bool, problem: str) -> None:
    assert problem in env.start(unstorable, large).result()


@app.workflow
async def generic(run: Run) -> str:
    def first[T](items: list[T]) -> T:
        return items[0]

    try:
        await run.do("first", first, [Bill(1, [])])
    except leasehold.StepError as error:
        return str(error)
    return "stored"


def test_result_of_a_generic_function_gets_advice_that_fits(env: Env) -> None:
    assert "If the function is generic, call it from one that is not" in env.start(generic).result()


def quote(**fields: Any) -> Any:
    return pydantic.create_model("Quote", **fields)


deployed = [quote()]


@app.workflow
async def quotes(run: Run, given: Any) -> Any:
    result = await run.do("quote", deployed[0])
    await run.signal("go", "go")
    return result


@pytest.mark.parametrize("stored", ["input", "result"])
@pytest.mark.parametrize(
    ("fields", "blocked"),
    [
        ({"cents": (list[int], [])}, "cents"),
        ({"amount": (int, 0)}, "amount"),
        ({"cents": (int, 0), "tax": (int, 0)}, ""),
        ({}, ""),
    ],
    ids=["retyped", "renamed", "added", "removed"],
)
def test_changed_type_blocks_only_if_a_stored_value_is_misread(
    env: Env, stored: str, fields: dict[str, Any], blocked: str
) -> None:
    def deploy(kind: Any) -> None:
        app._workflows["quotes"].input = codec(kind if stored == "input" else Any)
        deployed[0] = kind if stored == "result" else quote()

    env.use(app, CONFIG, replay=False)
    deploy(quote(cents=(int, 5)))
    task = env.start(quotes, {"cents": 5})
    parked(task)
    deploy(quote(**fields))
    evict(env)
    task.signal("go")
    if blocked:
        with pytest.raises(AssertionError, match=f"(?s)recorded {stored} does not fit.*with field {blocked}"):
            task.result()
        deploy(quote(cents=(int, 0)))
        until(lambda: "blocked" not in run_of(task))
    task.result()


@app.workflow
async def asks(run: Run) -> Bill:
    return await run.signal("bill", "bill", Bill, question="Which bill?")


def test_invalid_answer_is_asked_for_again(env: Env) -> None:
    task = env.start(asks)
    for answer, field in [({"number": "x", "lines": []}, "number"), ({"number": 1, "lines": [], "lnies": 1}, "lnies")]:
        task.signal("bill", answer)
        until(lambda: f"'problem': '{field}" in str(task._request("/inbox/questions")))  # noqa: B023
    assert "{'lines': [], 'number': 0}" in str(task._request("/inbox/questions"))
    task.signal("bill", Bill(2, []))
    assert task.result() == Bill(2, [])


@dataclasses.dataclass
class Invoice:
    paid: bool = False


@app.tool
async def invoice() -> list[Invoice]:
    raise NotImplementedError


@app.workflow
async def reads_invoice(run: Run) -> list[Invoice]:
    return await invoice()


def test_field_that_only_the_tools_have_renamed_blocks(env: Env) -> None:
    env.stub("invoice", lambda request: [{"paid": True, "added": 1}])
    assert env.start(reads_invoice).result() == [Invoice(True)]
    env.stub("invoice", lambda request: [{"settled": True}])
    with pytest.raises(AssertionError, match=r"with field \*\.paid"):
        env.start(reads_invoice).result()


def test_validator_that_changes_its_own_output_is_refused() -> None:
    assert codec(Annotated[str, pydantic.AfterValidator(lambda text: text.lower())]).encode_valid("A", "it") == "A"
    price = quote(cents=(Annotated[int, pydantic.AfterValidator(lambda amount: amount * 100)], ...))
    with pytest.raises(leasehold.PermanentError, match="cents: a validator changes"):
        codec(price).encode_valid(price(cents=5), "it")


@app.workflow
async def loses_responses(run: Run) -> str:
    await refund("paid", "ann")
    return await run.call("mail", mail, "ann")


def test_operator_must_give_a_result_that_the_code_reads(env: Env) -> None:
    def lose(request: object) -> None:
        raise TimeoutError

    def resolve(tool: str, **given: object) -> None:
        (call,) = until(lambda: task._request(f"/operations?needs_person=true&tool={tool}")["items"])
        decision = {"happened": True, "revision": call["revision"], "reason": "a test", **given}
        task._request(f"/operations/{call['operation_id'].replace('/', '%2F')}/resolve", decision)

    env.stub("refund", lose)
    env.stub("mail", lose)
    task = env.start(loses_responses)
    resolve("refund", result={"unread": True})
    with pytest.raises(leasehold.ApiError, match="the workflow reads the whole result"):
        resolve("mail")
    resolve("mail", result="by hand")
    assert task.result() == "by hand"


def test_blocked_run_names_no_key_of_the_data() -> None:
    bills = codec(dict[str, Bill])
    with pytest.raises(MisfitError) as misfit:
        bills.decode({"ann": {"lines": []}})
    assert bills.describe(misfit.value)["field"] == "*.number"
