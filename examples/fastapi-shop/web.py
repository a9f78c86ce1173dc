"""The web process. It keeps no state, and each request makes at most one write, which is safe to repeat."""

import hmac
import os
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from html import escape
from typing import Annotated, Literal
from urllib.parse import urlencode
from uuid import UUID

from fastapi import Depends, FastAPI, Header, HTTPException, Request, Response
from fastapi.responses import HTMLResponse, RedirectResponse
from fastapi.security import HTTPBasic, HTTPBasicCredentials
from leasehold import ApiError, AsyncClient, TimedOutError, UnavailableError
from pydantic import BaseModel
from shop import Order, Receipt, checkout

client = AsyncClient(os.environ["SERVER"], os.environ["SHOP_TOKEN"], retry_for=5)
staff_client = AsyncClient(os.environ["SERVER"], os.environ["STAFF_TOKEN"], retry_for=5)


@asynccontextmanager
async def lifespan(api: FastAPI) -> AsyncIterator[None]:
    async with client, staff_client:
        yield


api = FastAPI(lifespan=lifespan)


@api.exception_handler(ApiError)
async def refused(request: Request, error: ApiError) -> Response:
    if error.status not in (404, 409):
        raise error
    return Response("Not found" if error.status == 404 else "This conflicts with an earlier request", error.status)


@api.exception_handler(TimedOutError)
@api.exception_handler(UnavailableError)
async def unavailable(request: Request, error: Exception) -> Response:
    return Response("Try again", 503)


@api.put("/orders/{id}")
async def place_order(id: UUID, order: Order) -> dict[str, int]:
    """The browser chooses the id, so a second click finds the same order."""
    task = await client.start(checkout, order, id=f"order-{id}")
    cents = await task.value("cents", int, timeout=20)
    if cents is None:
        raise HTTPException(409, "The product is not available")
    return {"cents": cents}


@api.get("/orders/{id}")
async def show_order(id: UUID) -> dict[str, str | Receipt | None]:
    task = client.handle(checkout, f"order-{id}")
    status = (await task.status())["status"]
    return {"status": status, "receipt": await task.result() if status == "succeeded" else None}


class Authorization(BaseModel):
    order: UUID
    payment: str


async def check_signature(request: Request, signature: Annotated[str, Header()]) -> None:
    expected = hmac.new(os.environ["WEBHOOK_SECRET"].encode(), await request.body(), "sha256").hexdigest()
    if not hmac.compare_digest(signature.encode(), expected.encode()):
        raise HTTPException(401)


@api.post("/webhook", status_code=204, dependencies=[Depends(check_signature)])
async def payment_authorized(event: Authorization) -> None:
    """The provider repeats an event until it gets a 2xx, so respond only once the signal is stored."""
    try:
        await client.handle(checkout, f"order-{event.order}").signal("authorized", event.payment, key=event.payment)
    except ApiError as error:
        if error.status == 404:
            raise HTTPException(503, "The order does not exist yet") from error
        # An order that has ended captures nothing, and the provider lets the authorization expire.
        if error.type != "urn:leasehold:problem:terminal":
            raise


def check_staff(request: Request, login: Annotated[HTTPBasicCredentials, Depends(HTTPBasic())]) -> str:
    """Replace this with your own login and CSRF protection."""
    if not hmac.compare_digest(login.password.encode(), os.environ["STAFF_PASSWORD"].encode()):
        raise HTTPException(401, headers={"WWW-Authenticate": "Basic"})
    if request.method == "POST" and request.headers.get("Sec-Fetch-Site") != "same-origin":
        raise HTTPException(403)
    return login.username


@api.get("/staff", response_class=HTMLResponse, dependencies=[Depends(check_staff)])
async def list_shipments() -> str:
    page = "<!doctype html><title>Shipments</title><h1>Shipments to approve</h1>"
    async for call in staff_client.approvals(tool="ship"):
        if call["holds"] != ["approval"]:
            continue  # it may have been sent before, as after a failover: an operator decides that in the console
        order = Order.model_validate(call["request"]["order"])
        # The form carries the digest, so the decision applies only to the request that this page shows.
        shown = escape(urlencode({"id": call["operation_id"], "digest": call["request_digest"]}))
        page += f"""<form method="post">{order.quantity} {escape(order.sku)} to {escape(order.address)}
            <button formaction="/staff/approve?{shown}">Approve</button>
            <button formaction="/staff/deny?{shown}">Deny</button></form>"""
    return page


@api.post("/staff/{decision}")
async def decide(
    decision: Literal["approve", "deny"], id: str, digest: str, user: Annotated[str, Depends(check_staff)]
) -> Response:
    send = staff_client.approve if decision == "approve" else staff_client.deny
    await send(id, request_digest=digest, reason=f"{user}, on the staff page")
    return RedirectResponse("/staff", 303)
