"""test/clients runs this after the other tests, as an operator and as a submitter. Pydantic is not installed."""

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

    def test_submitter_manages_only_its_own_schedules(self) -> None:
        own = self.enterContext(Client(os.environ["LOSSY_SERVER"], os.environ["SUBMITTER_TOKEN"])).schedules
        task = {"workflow": "refund", "queue": "idle"}
        self.client.schedules.create({"name": "staff", "cron": "@yearly", "task": task})
        own.create({"name": "own", "cron": "@yearly", "jitter": "1h", "task": task})
        self.assertRaisesRegex(ApiError, "409", own.create, {"name": "staff", "cron": "@yearly", "task": task})
        own.update("own", {"overlap": "skip"})
        own.pause("own")
        self.assertEqual(
            [(s["name"], s["state"], s["overlap"], s.get("jitter_ms")) for s in own.list()],
            [("own", "paused", "skip", 3_600_000)],
        )
        own.resume("own")
        self.assertEqual(own.get("own")["state"], "active")
        self.assertEqual(own.trigger("own", key="k")["task_id"], "schedule/own/trigger/k")
        self.assertRaisesRegex(ApiError, "404", own.pause, "staff")
        self.assertFalse(own.delete("staff"))
        own.delete("own")
        self.assertEqual([s["name"] for s in self.client.schedules.list()], ["staff"])
        self.assertTrue(self.client.schedules.delete("staff"))

    def test_submitter_cancels_its_tasks_across_batches(self) -> None:
        own = self.enterContext(Client(os.environ["SERVER"], os.environ["SUBMITTER_TOKEN"]))
        ids, labels = [f"own-{n}" for n in range(201)], {"batch": "b"}
        for client, id in [(self.client, "foreign"), *((own, id) for id in ids)]:
            client.submit({"task_id": id, "workflow": "refund", "queue": "idle", "labels": labels})
        self.assertRaises(ValueError, own.cancel_tasks, {}, "all")
        self.assertEqual([item["task_id"] for item in own.cancel_tasks(labels, "withdrawn")], ids[::-1])
        self.assertEqual({task["status"] for task in own.tasks(labels=labels)}, {"cancelled"})
        self.assertEqual(self.client.status("foreign")["status"], "pending")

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
