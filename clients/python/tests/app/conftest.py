from collections.abc import Iterator
from pathlib import Path

import pytest
import scripted
from model import Server
from shared import CONFIG, app, body, mail, pay, refund

import leasehold
from leasehold.testing import Env


@pytest.fixture
def env(leasehold_env: Env) -> Env:
    leasehold_env.use(app, CONFIG)
    leasehold_env.stub(pay, body(pay))
    leasehold_env.stub(refund, body(refund))
    leasehold_env.stub(mail, body(mail))
    for name in ("crm.note", "once"):
        leasehold_env.stub(name, lambda request: request)
    return leasehold_env


@pytest.fixture(scope="session")
def model() -> Iterator[Server]:
    with Server() as server:
        yield server
        server.shutdown()


@pytest.fixture(scope="session")
def config(model: Server, tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("models")
    (folder / "key").write_text("configured")
    server = f"base_url: 'http://127.0.0.1:{model.server_port}', api_key_file: '{folder}/key'"
    (folder / "leasehold.yaml").write_text(f"""
models:
  - {{name: main, model: large, fallback: other, {server}}}
  - {{name: backed, model: small, fallback: main, {server}}}
  - {{name: other, model: foreign, api: anthropic, {server}}}
tools:
  - {{name: unlock, data: {{request: {{/pin: omit-from-logs}}}}}}
  - {{name: bank.pay, kind: http, config: {{preset: python, capabilities: {{class: none, once_within: 1h}}}}}}
""")
    return folder / "leasehold.yaml"


@pytest.fixture
def model_env(leasehold_env: Env, model: Server, config: Path) -> Env:
    def stub(customer: str, cents: int, note: str = "") -> str:
        if cents < 0:
            raise leasehold.RejectedError("negative")
        return "paid"

    model.requests.clear()
    leasehold_env.use(scripted.app, config)
    leasehold_env.stub(scripted.pay, stub)
    return leasehold_env
