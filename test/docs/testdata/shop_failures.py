"""Tries the failures that the README of examples/fastapi-shop lists, in the folder where that shop runs."""

import asyncio
import hmac
import html
import json
import os
import re
import socket
import subprocess
import time
import unittest
import uuid
from collections.abc import Callable
from pathlib import Path
from unittest import mock
from urllib.parse import quote

import db
import httpx
import shop


def until[T](read: Callable[[], T]) -> T:
    deadline = time.monotonic() + 90
    while not (value := read()):
        assert time.monotonic() < deadline, f"timed out, with the effects {effects()}"
        time.sleep(0.1)
    return value


def effects() -> list[str]:
    return [line.split("\t")[0] for line in Path("effects.log").read_text().splitlines()]


async def stock(*changes: int) -> int:
    async with db.connect():
        for amount in changes:
            await shop.change_stock("lamp", amount)
        return (await shop.read_stock())["lamp"]


class ShopTest(unittest.TestCase):
    def setUp(self) -> None:
        self.listener = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        url = f"http://127.0.0.1:{self.listener.getsockname()[1]}"
        headers = {"Sec-Fetch-Site": "same-origin", "Content-Type": "application/json", "Connection": "close"}
        self.http = httpx.Client(base_url=url, auth=("ann", "example"), headers=headers, timeout=90, trust_env=False)
        self.addCleanup(self.http.close)
        self.start_web()

    def start_web(self) -> None:
        fd = self.listener.fileno()
        command = ["uvicorn", "web:api", f"--fd={fd}", "--no-access-log"]
        self.web = self.enterContext(subprocess.Popen(command, pass_fds=[fd]))
        self.addCleanup(self.web.kill)

    def order(self, id: str, quantity: int, address: str) -> httpx.Response:
        return self.http.put(f"/orders/{id}", json={"sku": "lamp", "quantity": quantity, "address": address})

    def webhook(self, order: str, payment: str, secret: bytes = b"example") -> int:
        event = json.dumps({"order": order, "payment": payment}).encode()
        signature = hmac.digest(secret, event, "sha256").hex()
        return self.http.post("/webhook", content=event, headers={"Signature": signature}).status_code

    def buttons(self, address: str) -> list[str]:
        form = f'(?s)to {html.escape(address)}.*?formaction="(.*?)".*?formaction="(.*?)"'
        return [html.unescape(url) for url in until(lambda: re.findall(form, self.http.get("/staff").text))[0]]

    def click(self, *urls: str) -> list[int]:
        return [self.http.post(url).status_code for url in urls]

    def test_each_effect_happens_once(self) -> None:
        self.ship_the_order_of_the_readme()
        self.deny_an_order_whose_requests_are_repeated()
        self.pay_for_an_order_that_has_ended()
        subprocess.run(["leasehold", "schedule", "trigger", "nightly"], check=True, timeout=60)
        until(lambda: effects()[-1].startswith("mail"))
        shipped = ["capture pay-1 9800", "ship 2 lamp to 1 Main St"]
        self.assertEqual(effects(), [*shipped, "capture pay-2 14700", "refund pay-2", "mail {'lamp': 8}"])
        with mock.patch("leasehold.idempotency_key", return_value="a call that is sent again"):
            self.assertEqual(asyncio.run(stock(-1, -1)), 7)

    def ship_the_order_of_the_readme(self) -> None:
        id = os.environ["ORDER"]
        approve, deny = self.buttons("1 Main St")
        self.assertEqual(self.http.post(deny, auth=("ann", "wrong")).status_code, 401)
        self.assertEqual(self.http.post(deny, headers={"Sec-Fetch-Site": "cross-site"}).status_code, 403)
        self.assertEqual(self.click(approve, approve, deny), [303, 303, 409])
        receipt = until(lambda: self.http.get(f"/orders/{id}").json()["receipt"])
        self.assertEqual(receipt, {"payment": "pay-1", "cents": 9800})
        self.assertEqual(self.webhook(id, "pay-1"), 204)

    def deny_an_order_whose_requests_are_repeated(self) -> None:
        id = str(uuid.uuid4())
        self.assertEqual(self.webhook(id, "pay-2"), 503)
        self.assertEqual(self.order(id, 3, "<Old> Rd").json(), {"cents": 14700})
        self.assertEqual(self.webhook(id, "unsigned", b"wrong"), 401)
        self.assertEqual(self.webhook(id, "pay-2"), 204)
        self.web.kill()
        self.web.wait(60)
        until(lambda: "capture pay-2 14700" in effects())
        self.start_web()
        self.assertEqual(self.order(id, 3, "<Old> Rd").json(), {"cents": 14700})
        self.assertEqual(self.order(id, 4, "<Old> Rd").status_code, 409)
        self.assertEqual([self.webhook(id, "pay-2"), self.webhook(id, "second")], [204, 204])
        self.assertEqual(asyncio.run(stock()), 5)

        stale = self.buttons("<Old> Rd")
        shown = httpx.URL(stale[0]).params
        request = {"order": {"sku": "lamp", "quantity": 3, "address": "New Rd"}}
        httpx.post(
            f"{os.environ['SERVER']}/api/v1/operations/{quote(shown['id'], safe='')}/amend",
            json={"request_digest": shown["digest"], "request": request, "reason": "moved"},
            headers={"Authorization": f"Bearer {os.environ['STAFF_TOKEN']}"},
            timeout=60,
            trust_env=False,
        ).raise_for_status()
        self.assertEqual(self.click(*stale), [409, 409])
        approve, deny = self.buttons("New Rd")
        self.assertEqual(self.click(deny, deny, approve), [303, 303, 409])
        until(lambda: asyncio.run(stock()) == 8)

    def pay_for_an_order_that_has_ended(self) -> None:
        id = str(uuid.uuid4())
        self.assertEqual(self.order(id, 9, "Far St").status_code, 409)
        self.assertEqual(self.webhook(id, "late"), 204)
