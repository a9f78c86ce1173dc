"""The examples in the docstrings run. Those of the client name a remote server, so only mypy checks them."""

import inspect
import runpy
from pathlib import Path

import example_shop as shop
import pytest
from docstring_examples import EXAMPLES, SHOP, Example

import leasehold
from leasehold._app.app import describe
from leasehold.testing import Env


def each(kind: str) -> pytest.MarkDecorator:
    examples = [example for example in EXAMPLES if example.kind == kind]
    assert examples
    return pytest.mark.parametrize("example", examples, ids=lambda example: example.name)


# All workflows are declared before the first test, so that the tests share one engine.
for _example in EXAMPLES:
    if _example.kind == "steps":
        exec(f"@app.workflow\n{_example.as_function()}", vars(shop))


@pytest.fixture
def env(leasehold_env: Env, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Env:
    monkeypatch.chdir(tmp_path)
    Path("leasehold.yaml").write_text("tools: []")  # the examples name this file
    leasehold_env.use(shop.app, "leasehold.yaml", speed=7200)
    for tool in vars(shop).values():
        if isinstance(tool, leasehold.Tool):
            leasehold_env.stub(tool, vars(tool)["__wrapped__"])
    for name in ("github.create_issue", "vm.create", "vm.delete"):
        leasehold_env.stub(name, lambda request: {"id": "1"})
    return leasehold_env


@each("steps")
def test_steps_succeed(example: Example, env: Env) -> None:
    if example.name == "Run_sleep_example":  # at this speed, the timeouts of other examples would pass
        env.use(shop.app, "leasehold.yaml", speed=10**7)
    task = env.start(vars(shop)[example.name])
    if '"paid"' in example.code:
        task.signal("paid", shop.payment)
    assert task.result() is None


@each("test")
def test_tests_pass(example: Example, env: Env) -> None:
    names = {**vars(shop), "leasehold_env": env}
    exec(example.code, names)
    for name, test in names.items():
        if name.startswith("test_"):
            test(*(names[fixture] for fixture in inspect.signature(test).parameters))


@each("definition")
def test_definitions_are_accepted(example: Example) -> None:
    names = {**runpy.run_path(str(SHOP)), "app": leasehold.App()}
    exec(example.code, names)
    app = describe(names["app"])
    assert len(app["workflows"] + app["tools"]) == example.code.count("@app.")
