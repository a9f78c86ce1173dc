"""The app of the tests with a model. Each test gives its workflow as a function."""

from collections.abc import Awaitable, Callable

import leasehold
from leasehold import Run
from leasehold.testing import Env, Task

app = leasehold.App()
Code = Callable[[Run], Awaitable[object]]
codes: list[Code] = []


@app.tool(name="bank.pay")
def pay(customer: str, cents: "int", note: str = "") -> str:  # noqa: UP037 (quotes must work too)
    """Pay a customer."""
    raise AssertionError("it has a stub")


@app.tool
def unlock(pin: str) -> None:
    raise AssertionError("it is never called")


@app.workflow
async def scripted(run: Run, number: int) -> object:
    return await codes[number](run)


def start(env: Env, code: Code) -> Task[object]:
    codes.append(code)
    return env.start(scripted, len(codes) - 1)
