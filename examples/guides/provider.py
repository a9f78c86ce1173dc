"""Stands in for the client of a payment and shipping service."""

_payments: dict[str, str] = {}


class BadAddressError(Exception):
    pass


async def ship(order_id: str) -> str:
    if order_id == "nowhere":
        raise BadAddressError
    return f"parcel-{order_id}"


async def charge(cents: int, *, reference: str) -> str:
    """Take the money, and then lose the response."""
    _payments[reference] = f"payment-{cents}"
    raise TimeoutError("the provider did not respond")


async def find(*, reference: str) -> str | None:
    return _payments.get(reference)


async def refund(payment: str, *, idempotency_key: str) -> str:
    return f"refund-{payment}"


async def transfer(invoice: str) -> str:
    return f"transfer-{invoice}"


async def price(item: str) -> int:
    return 250 * len(item)


async def sales(region: str) -> int:
    return 1000 * len(region)
