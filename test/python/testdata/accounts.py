"""An app whose tools have an account for each tenant, and a bug."""

import leasehold

app = leasehold.App()
ACCOUNTS = {"acme": "account 1", "bolt": "account 2"}


@app.tool
def bill(lose: bool) -> str:
    """Bill the tenant's account."""
    if leasehold.tenant() not in ACCOUNTS:
        raise leasehold.NotExecutedError("the tenant has no account", retry_after=900)
    if lose:
        raise ConnectionResetError
    return ACCOUNTS[leasehold.tenant()]


@bill.lookup
async def find_bill(lose: bool) -> str:
    return f"found in {ACCOUNTS[leasehold.tenant()]}"


def route(card: str) -> str:
    try:
        return ACCOUNTS[card]
    except KeyError as error:
        raise ValueError(f"no route for <{card}>") from error


@app.tool
async def pay(card: str, cents: int) -> str:
    """Pay by card."""
    return route(card)


@app.tool
async def quote(card: str) -> str:
    """Read a card's fee."""
    return route(card)


@app.workflow
async def billing(run: leasehold.Run, lose: bool) -> str:
    return await run.call("bill", bill, lose)


@app.workflow
async def paying(run: leasehold.Run, card: str) -> str:
    return await pay(card, 500)


@app.workflow
async def quoting(run: leasehold.Run, card: str) -> str:
    return await quote(card)
