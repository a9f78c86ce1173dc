import asyncio
import concurrent.futures
from collections.abc import Callable

import pytest
from shared import body

import leasehold
from leasehold.testing import tool_call

app = leasehold.App()


@app.tool
async def charge() -> list[str]:
    return [leasehold.tenant(), await asyncio.to_thread(leasehold.idempotency_key)]


def test_a_unit_test_gives_the_function_a_key_and_a_tenant() -> None:
    with tool_call(tenant="acme") as first:
        assert asyncio.run(body(charge)()) == asyncio.run(body(charge)()) == ["acme", first]
    with tool_call(tenant="acme") as second:
        assert second != first
    with tool_call():
        assert leasehold.tenant() == "default"


@pytest.mark.parametrize("read", [leasehold.idempotency_key, leasehold.tenant])
def test_nothing_is_made_up_outside_a_call(read: Callable[[], str]) -> None:
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        pool.submit(int).result()  # some builds of Python give a new thread the context of its starter
        with tool_call(), pytest.raises(leasehold.LeaseholdError, match="to a thread"):
            pool.submit(read).result()
    with pytest.raises(leasehold.LeaseholdError, match="tool_call"):
        read()


@pytest.mark.parametrize("tenant", ["", "a/b", "a" * 64])
def test_an_invalid_tenant_is_refused(tenant: str) -> None:
    with pytest.raises(ValueError, match="tenant must"), tool_call(tenant=tenant):
        pass
