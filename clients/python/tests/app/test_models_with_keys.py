"""A model beside a tool with an encrypted field."""

import subprocess
from pathlib import Path

import pytest
from model import Server, converse, post, says
from scripted import pay, start
from shared import run_of

from leasehold import Run
from leasehold.testing import Env


@pytest.fixture(scope="module")
def config(config: Path) -> Path:
    folder = config.parent
    subprocess.run(["leasehold", "keys", "new", "--dir", folder], check=True, timeout=60)
    keys = ", ".join(f"{name}_keyset_file: {folder}/{name}_keyset" for name in ("seal", "open", "digest"))
    tools = "[{name: bank.pay, data: {request: {/customer: encrypt}}}]"
    (folder / "keys.yaml").write_text(f"{config.read_text().partition('tools:')[0]}data: {{{keys}}}\ntools: {tools}")
    return folder / "keys.yaml"


def offer(*parameters: str) -> list[object]:
    return [{"function": {"name": "bank_pay", "parameters": {"properties": {name: {} for name in parameters}}}}]


def test_tool_can_be_offered_without_its_encrypted_field(model_env: Env, model: Server) -> None:
    async def agent(run: Run) -> str:
        await post(run.model_url("bill", "backed"), tools=offer("cents"))
        return await pay.for_model_with(customer="secret")(cents=1)

    model.script = [says("", ("a", "bank_pay", a)) for a in [{"cents": 1, "customer": "secret"}, {"cents": 1}]]
    task = start(model_env, agent)
    assert task.result() == "paid"
    assert len(model.requests) == 2
    assert "secret" not in str(run_of(task, "/steps"))


@pytest.mark.parametrize("parameter", ["customer", "renamed"])
def test_encrypted_field_cannot_be_offered(model_env: Env, parameter: str) -> None:
    with pytest.raises(AssertionError, match="for_model_with"):
        start(model_env, lambda run: post(run.model_url("bill", "main"), tools=offer(parameter))).result()


def test_arguments_of_a_local_function_are_not_shown(
    model_env: Env, model: Server, caplog: pytest.LogCaptureFixture
) -> None:
    async def settle(customer: str) -> str:
        return await pay.for_model(customer, 1)

    model.script = [says("I pay secret", ("a", "settle", {"customer": "secret"})), says("Done")]
    task = start(model_env, lambda run: converse(run.model_url("bill", "main", local=["settle"]), settle))
    assert task.result() == ["paid", "Done"]
    assert model_env._engine
    paths = [f"/tasks/{task.id}/stream", f"/runs/{run_of(task)['run_id']}/steps"]
    shown = "".join(model_env._engine._http.get(path).raise_for_status().text for path in paths)
    assert "settle" in shown
    assert "secret" not in shown
    assert caplog.text.count("has them unencrypted") == 1
