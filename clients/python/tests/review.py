"""test/clients runs this after the other tests, with an operator's token. Pydantic is not installed."""

import enum
import os
import unittest
from dataclasses import dataclass
from datetime import UTC, datetime
from decimal import Decimal
from typing import TYPE_CHECKING
from uuid import UUID

import leasehold
from leasehold import ApiError, Client
from leasehold.types import Approval

if not TYPE_CHECKING and os.environ.get("CLIENT") == "async":
    from blocking import BlockingAsyncClient as Client


class Unit(enum.Enum):
    EURO = "EUR"


@dataclass
class Refund:
    id: UUID
    amount: Decimal
    unit: Unit
    at: datetime


class ReviewTest(unittest.TestCase):
    def setUp(self) -> None:
        self.client = self.enterContext(Client(os.environ["SERVER"], os.environ["TOKEN"]))
        self.lossy = self.enterContext(Client(os.environ["LOSSY_SERVER"], os.environ["TOKEN"]))

    def hold(self, id: str, request: object) -> Approval:
        plan = {"steps": [{"id": "pay", "tool": "refund", "request": request}]}
        self.client.submit({"task_id": id, "workflow": "plan", "input": plan})
        next(event for event in self.client.events(id, timeout=60) if event.get("cause") == "approval")
        self.assertEqual(list(self.client.approvals(tool="other")), [])
        [call] = self.client.approvals(tool="refund")
        return call

    def test_approval_survives_a_lost_response(self) -> None:
        call = self.hold("approved", Refund(UUID(int=1), Decimal("1.50"), Unit.EURO, datetime(2030, 1, 2, tzinfo=UTC)))
        sent = {"id": str(UUID(int=1)), "amount": "1.50", "unit": "EUR", "at": "2030-01-02T00:00:00Z"}
        self.assertEqual(call["request"], sent)
        with self.assertRaisesRegex(ApiError, "409"):
            self.lossy.approve(call["operation_id"], request_digest="another", reason="checked")
        self.lossy.approve(call["operation_id"], request_digest=call["request_digest"], reason="checked")
        self.client.wait("approved", timeout=60)

    def test_denial_survives_a_lost_response(self) -> None:
        call = self.hold("denied", {})
        self.lossy.deny(call["operation_id"], request_digest=call["request_digest"], reason="no receipt")
        self.assertRaisesRegex(leasehold.TaskFailedError, "no receipt", self.client.wait, "denied", timeout=60)

    def test_tasks_are_listed_across_pages(self) -> None:
        ids = [f"listed-{n}" for n in range(51)]
        for id in ids:
            self.client.submit({"task_id": id, "workflow": "refund", "queue": "idle", "labels": {"batch": "a"}})
        self.assertEqual([task["task_id"] for task in self.client.tasks(labels={"batch": "a"})], ids[::-1])

    def test_request_is_handled_once_and_gets_its_own_reply(self) -> None:
        def say(key: str, text: str) -> object:
            return self.lossy.request("chat", {"name": "say", "key": key, "data": text})

        self.client.submit({"task_id": "chat", "workflow": "chat", "input": 0})
        self.assertEqual([say("ü/1", "hello"), say("2", "more"), say("ü/1", "hello")], ["1 hello", "2 more", "1 hello"])
        long = "<" * (128 << 10)
        self.assertEqual(say("long", long), "3 " + long)
        with self.assertRaises(leasehold.TimedOutError):
            self.client.request("chat", {"name": "unread", "key": "3"}, timeout=0.2)
        self.assertRaisesRegex(leasehold.LeaseholdError, "succeeded without a reply", say, "end", "")

    def test_app_names_its_extra(self) -> None:
        self.assertRaisesRegex(ImportError, r"same wheel or folder again with \[app\]", getattr, leasehold, "App")


if __name__ == "__main__":
    unittest.main()
