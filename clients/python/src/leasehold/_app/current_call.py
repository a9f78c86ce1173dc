"""What a running tool or lookup can read about its call."""

import contextlib
import contextvars
import re
import uuid
from collections.abc import Iterator
from dataclasses import dataclass

from .._errors import LeaseholdError


@dataclass
class Call:
    operation: str
    """The operation's id, which is tenant/run/step/version."""
    traceparent: str | None = None
    remote_id: str = ""

    @property
    def tenant(self) -> str:
        return self.operation.partition("/")[0]


current_call: contextvars.ContextVar[Call] = contextvars.ContextVar("leasehold_call")


def _require(what: str) -> Call:
    # There is no default. With a made-up key, a service would take a resend for a new request.
    try:
        return current_call.get()
    except LookupError:
        raise LeaseholdError(
            f"only a running tool or lookup has {what}. Pass it to a thread as an argument. "
            "In a unit test, write `with leasehold.testing.tool_call():`"
        ) from None


def idempotency_key() -> str:
    """Return the key of the call that a tool or its lookup is serving.

    Declare the class `idempotency_key` only if you pass the key to a service that deduplicates by it.

    Returns:
        The operation's id. It is the same in every attempt and lookup of the call.

    Raises:
        LeaseholdError: The caller is not a tool or a lookup, or is in a thread without their context.

    Example:
        @app.tool
        async def charge(cents: int) -> str:
            return await payments.charge(cents, key=leasehold.idempotency_key())
    """
    return _require("an idempotency key").operation


def remote_id() -> str:
    """Return the id that an earlier InProgressError gave for the call that a lookup is serving.

    Returns:
        The id, or "" if there is none, as after a lost response. A lookup must then find the job by its key.

    Raises:
        LeaseholdError: The caller is not a tool or a lookup, or is in a thread without their context.

    Example:
        async def find_server(name: str) -> str:
            known = leasehold.remote_id()
            search = {"id": known} if known else {"label": leasehold.idempotency_key()}
            response = await http.get("/servers", params=search)
            response.raise_for_status()
            for server in response.json():
                if server["status"] == "booting":
                    raise leasehold.InProgressError(server["id"], retry_after=5)
                return str(server["id"])
            raise leasehold.AbsentError
    """
    return _require("a remote id").remote_id


def tenant() -> str:
    """Return the tenant of the call that a tool or its lookup is serving.

    Give a tool with an account for each tenant `pause_by_tenant: true`, or one refusal pauses it for all.

    Returns:
        The `tenant_id` of the task. Its submitter chooses it, and ".." is a valid name. So look it up in a
        table, and do not build a path or a host name from it.

    Raises:
        LeaseholdError: The caller is not a tool or a lookup, or is in a thread without their context.

    Example:
        @app.tool
        async def charge(cents: int) -> str:
            account = accounts.get(leasehold.tenant())
            if not account:
                raise leasehold.NotExecutedError("the tenant has no account")
            return await account.charge(cents, key=leasehold.idempotency_key())
    """
    return _require("a tenant").tenant


@contextlib.contextmanager
def tool_call(*, tenant: str = "default", remote_id: str = "") -> Iterator[str]:
    """Let a unit test run the function of a tool, and its lookup, as one call with a new key.

    Args:
        tenant: What `leasehold.tenant()` returns in the block.
        remote_id: What `leasehold.remote_id()` returns in the block.

    Yields:
        What `leasehold.idempotency_key()` returns in the block.

    Raises:
        ValueError: No task could have that tenant.

    Example:
        def test_charge_passes_its_key() -> None:
            with leasehold.testing.tool_call() as key:
                payment = asyncio.run(charge.__wrapped__(order))
            assert asyncio.run(payments.find(key)) == payment
    """
    if not re.fullmatch(r"[A-Za-z0-9._:-]{1,63}", tenant):
        raise ValueError(f"tenant must have 1 to 63 of A-Z a-z 0-9 . _ : -, not {tenant!r}")
    call = Call(f"{tenant}/{uuid.uuid4()}/test/1", remote_id=remote_id)
    token = current_call.set(call)
    try:
        yield call.operation
    finally:
        current_call.reset(token)
