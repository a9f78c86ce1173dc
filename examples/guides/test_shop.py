"""The tests that the testing guide shows."""

import leasehold
import pytest
from leasehold.testing import Env
from shop import Order, app, cart, charge, checkout, refund, review, ship, ship_checked, trial


@pytest.fixture
def env(leasehold_env: Env) -> Env:
    leasehold_env.use(app, "leasehold.yaml")
    leasehold_env.stub(charge, lambda order: "payment-1")
    leasehold_env.stub(refund, lambda result: "refund-1")
    leasehold_env.stub(ship, lambda order: "parcel-1")
    return leasehold_env


def test_checkout(env: Env) -> None:
    assert env.start(checkout, Order("a", 1200)).result() == "parcel-1"


def test_rejected_shipment_is_refunded(env: Env) -> None:
    def reject(order: Order) -> str:
        raise leasehold.RejectedError("no such address")

    env.stub(ship, reject)
    with pytest.raises(leasehold.TaskFailedError):
        env.start(checkout, Order("a", 1200)).result()
    assert env.calls[-1] == ("refund", {"result": "payment-1"})


def test_lost_response_charges_once(env: Env) -> None:
    def lose(order: Order) -> str:
        raise TimeoutError

    env.stub(charge, lose, lookup=lambda order: "payment-1")
    env.start(checkout, Order("a", 1200)).result()
    assert [tool for tool, _ in env.calls] == ["charge", "ship"]


def test_approval(env: Env) -> None:
    task = env.start(ship_checked, Order("a", 50_000))
    task.approve()  # or task.deny()
    assert task.result() == "parcel-1"


def test_signal(env: Env) -> None:
    task = env.start(review, "a")
    task.signal("decision", True)
    assert task.result()


def test_trial(env: Env) -> None:
    env.use(app, "leasehold.yaml", speed=5_000_000)  # 14 days take a quarter of a second
    assert env.start(trial, Order("a", 1200)).result() == "payment-1"


def test_cart(env: Env) -> None:
    assert env.start(cart, 100).request("add", 750) == 850
