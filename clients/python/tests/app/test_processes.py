import contextlib
import json
import socket
import subprocess
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from server import ENVIRON, TOKEN, Server
from shared import until


@pytest.fixture(scope="module")
def tools(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Server]:
    with contextlib.closing(Server("tools", tmp_path_factory.mktemp("tools"))) as server:
        yield server


@pytest.fixture(scope="module")
def workflows(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Server]:
    with contextlib.closing(Server("workflows", tmp_path_factory.mktemp("workflows"))) as server:
        yield server


@pytest.mark.parametrize(
    ("path", "how", "outcome", "text"),
    [
        ("act", "return", "succeeded", str(10**30)),
        ("act", "reject", "rejected", '{"error":"no"}'),
        ("act", "busy", "not_executed", "later"),
        ("act", "absent", "unknown", "AbsentError"),
        ("act", "group", "unknown", "ExceptionGroup"),
        ("act", "exit", "unknown", "SystemExit"),
        ("act/lookup", "absent", "absent", ""),
        ("act/lookup", "return", "unknown", "AbsentError"),
        ("notify/lookup", None, "unknown", "AbsentError"),
        ("notify/lookup", False, "unknown", "AbsentError"),
        ("notify/lookup", {"id": 1}, "succeeded", "null"),
        ("tools/act", "return", "not_executed", "/tools/NAME"),
        ("newer", "return", "not_executed", "no tool newer"),
    ],
)
def test_outcome_of_a_function(tools: Server, path: str, how: object, outcome: str, text: str) -> None:
    response = tools.call(path, how)
    assert response.headers["Leasehold-Outcome"] == outcome
    assert text in response.text
    assert response.headers.get("Retry-After") == ("2" if how == "busy" else None)


def test_missing_tool_is_logged_without_the_request(tmp_path: Path, capfd: pytest.CaptureFixture[str]) -> None:
    with contextlib.closing(Server("tools", tmp_path)) as tools:
        tools.call("newer", "secret-pin")
    log = capfd.readouterr().err
    assert "no tool 'newer'" in log
    assert "secret-pin" not in log


def test_refused_request_runs_no_tool(tools: Server) -> None:
    (tools.folder / "started").unlink(missing_ok=True)
    for response, status, text in [
        (tools.call("act", "return", token=""), 401, "token"),
        (tools.call("act", "return", token=TOKEN[::-1]), 401, "token"),
        (tools.call("act", ["return"]), 422, "how: "),
        (tools.call("act", "x" * (64 << 20)), 413, "64 MiB"),
    ]:
        assert (response.status_code, text in response.text) == (status, True)
    assert not (tools.folder / "started").exists()


def test_running_call_is_not_absent_and_outlasts_a_shutdown(tmp_path: Path) -> None:
    with contextlib.closing(Server("tools", tmp_path)) as tools, ThreadPoolExecutor() as pool:
        call = pool.submit(tools.call, "act", "slow", key="one")
        until((tmp_path / "started").exists)
        assert tools.call("act/lookup", "absent", key="one").headers["Leasehold-Outcome"] == "in_progress"
        tools.process.terminate()
        until(lambda: not tools.listens())
        (tmp_path / "finish").touch()
        assert call.result().headers["Leasehold-Outcome"] == "succeeded"
        tools.process.wait(60)


@pytest.mark.parametrize(
    ("hello", "size", "refusal"),
    [
        ({"token": None}, 0, "the token is wrong"),
        ({"token": TOKEN[::-1], "workflow": "other"}, 0, "the token is wrong"),
        ({"protocol": 1}, 0, "has protocol 2"),
        ({"workflow": "other"}, 0, "no workflow other"),
        ({"token": "x" * 5000}, 0, "exceeds the limit of 4096"),
        ({}, 66 << 20, "exceeds the limit"),
        ({}, 1, "only the protocol"),
    ],
)
def test_workflow_port_says_why_it_refuses(
    workflows: Server, hello: dict[str, object], size: int, refusal: str
) -> None:
    with socket.create_connection(workflows.address, 60) as connection, connection.makefile() as lines:
        line = json.dumps({"protocol": 2, "token": TOKEN, "workflow": "idle"} | hello)
        connection.sendall(f"{line}\n{'x' * size}\n".encode())
        assert refusal in json.loads(lines.readlines()[-1])["refused"]


@pytest.mark.parametrize(
    ("code", "config", "error"),
    [
        ("import missing_package", "", "No module named 'missing_package'"),
        ("from served import app\n@app.tool\ndef bad(a: 'Missing'): ...", "", "the annotations of bad"),
        ("from served import app", "tools: [{name: acts, config: {capabilities: {approval: true}}}]", 'mean "act"'),
        ("from served import app", "tool: [{name: act, config: {capabilities: {approval: true}}}]", "unknown key"),
        ("from served import app", "tools: [{name: notify, config: {capabilities: {attempts: 2}}}]", "a plain def"),
        ("from served import app", "\n\ntools:\n- name: act\n\n  config: {timeout: soon}", "(mine.yaml:6)"),
    ],
)
@pytest.mark.parametrize("verb", ["dev --ephemeral", "tool entries"])
def test_mistake_is_reported_once_and_nothing_starts(
    tmp_path: Path, verb: str, code: str, config: str, error: str
) -> None:
    (tmp_path / "mine.py").write_text(code)
    (tmp_path / "mine.yaml").write_text(config)
    command = ["leasehold", *verb.split(), "--app=mine:app", "--config=mine.yaml"]
    dev = subprocess.run(command, cwd=tmp_path, env=ENVIRON, capture_output=True, text=True, timeout=60)
    assert (dev.returncode, dev.stderr.count(error)) == (2, 1)
    assert not any(noise in dev.stderr for noise in ("importlib", "main.py", "PostgreSQL", "\\n"))
