"""Checks what the other guides say about their code. The stubs are the tools' own functions."""

import http.server
import threading

import leasehold
import pytest
import shop
from leasehold.testing import Env
from shop import Order

ORDERS = [Order("a", 5), Order("b", 7)]


@pytest.fixture
def env(leasehold_env: Env) -> Env:
    leasehold_env.use(shop.app, "leasehold.yaml", speed=5_000_000)
    leasehold_env.stub(shop.charge, shop.charge.__wrapped__, lookup=shop.find_charge)
    leasehold_env.stub(shop.refund, shop.refund.__wrapped__)
    leasehold_env.stub(shop.ship, shop.ship.__wrapped__)
    leasehold_env.stub(shop.transfer, shop.transfer.__wrapped__)
    leasehold_env.stub("mail", lambda request: {})
    return leasehold_env


def called(env: Env) -> list[str]:
    return [tool for tool, _ in env.calls]


def test_tool_is_called_by_name(env: Env) -> None:
    env.start(shop.welcome, "ann").result()
    assert env.calls == [("mail", {"to": "ann"})]


def test_lookup_finds_the_charge(env: Env) -> None:
    assert env.start(shop.buy, "tea").result() == "payment-750"
    assert called(env) == ["charge"]


def test_failed_read_is_retried(env: Env) -> None:
    statuses = [503, 200, 200]

    class Flaky(http.server.BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            self.send_response(statuses.pop(0))
            self.end_headers()
            self.wfile.write(self.path.encode())

    with http.server.HTTPServer(("127.0.0.1", 0), Flaky) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        urls = [f"http://127.0.0.1:{server.server_port}/{path}" for path in ("a", "bc")]
        assert env.start(shop.crawl, urls).result() == [2, 3]
        server.shutdown()


def test_parallel_results_keep_their_order(env: Env) -> None:
    assert env.start(shop.ship_all, ORDERS).result() == ["parcel-a", "parcel-b"]
    assert env.start(shop.batch, ORDERS).result() == ["parcel-a", "parcel-b"]


def test_status_is_published(env: Env) -> None:
    assert env.start(shop.trial, ORDERS[0]).value("status") == "on trial"


def test_unsent_charge_falls_back(env: Env, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(shop, "charge", shop.charge.options(approval=True))  # keeps the call unsent
    assert env.start(shop.collect, ORDERS[0]).result() == "transfer-a"
    assert called(env) == ["transfer"]


def test_handled_rejection_is_refunded(env: Env) -> None:
    assert env.start(shop.ship_or_refund, Order("nowhere", 5)).result() == "refunded"
    assert called(env) == ["charge", "ship", "refund"]


def test_repeat_gets_the_earlier_result(env: Env) -> None:
    assert [env.start(shop.pay_invoice, "7").result() for _ in range(2)] == ["transfer-7"] * 2
    assert called(env) == ["transfer"]


def test_denied_call_is_not_sent(env: Env) -> None:
    task = env.start(shop.ship_checked, Order("a", 50_000))
    task.deny()
    with pytest.raises(leasehold.TaskFailedError):
        task.result()
    assert not env.calls


def test_signal_starts_the_shipment(env: Env) -> None:
    task = env.start(shop.ship_when_paid, "a")
    task.signal("paid", 5)
    assert task.result() == "parcel-a"


def test_unanswered_question_times_out(env: Env) -> None:
    assert env.start(shop.review, "a").result() is False


def test_late_payer_is_reminded(env: Env) -> None:
    reminded = threading.Event()
    env.stub("mail", lambda request: reminded.set())
    task = env.start(shop.remind, "ann")
    assert reminded.wait(60)
    task.signal("paid", 5)
    assert task.result() == 5


def test_signals_follow_a_continued_task(env: Env) -> None:
    task = env.start(shop.account, 1)
    for cents in (2, 3, 0):
        task.signal("deposit", cents)
    assert task.result() == 6


def test_report(env: Env) -> None:
    assert env.start(shop.report, "eu").result() == 2000


def test_new_run_takes_the_patch(env: Env) -> None:
    assert env.start(shop.renew, ORDERS[0]).result() == "transfer-a"
