import contextlib
from collections.abc import AsyncIterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from server import Server
from shared import app, roles, until

import leasehold
from leasehold._app.engine import AppServers
from leasehold.testing import Env


def test_resources_outlast_the_drain(tmp_path: Path) -> None:
    server = Server("tools", tmp_path, "pooled:app")
    with ThreadPoolExecutor() as threads:
        call = threads.submit(server.call, "query", "slow")
        until((tmp_path / "started").exists)
        server.process.terminate()
        until(lambda: not server.listens())
        (tmp_path / "finish").touch()
        assert call.result().json() is True
    assert server.process.wait(60) == 0
    assert (tmp_path / "events").read_text().splitlines() == ["open tools", "query", "close tools"]


def test_workflows_have_their_own_lifespan(tmp_path: Path) -> None:
    Server("workflows", tmp_path, "pooled:app").close()
    assert (tmp_path / "events").read_text().splitlines() == ["open workflows", "close workflows"]


@app.workflow
async def lists_roles(run: leasehold.Run) -> list[str]:
    return roles


def test_fixture_opens_only_the_resources_of_workflows(env: Env) -> None:
    assert env.start(lists_roles).result() == ["workflows"]


async def unreachable(role: str) -> AsyncIterator[None]:
    raise ConnectionError("no database")
    yield


def test_fixture_raises_the_error_of_a_lifespan() -> None:
    with pytest.raises(ConnectionError, match="no database"):
        AppServers(leasehold.App(lifespan=contextlib.asynccontextmanager(unreachable)))


def test_wrong_lifespan_names_the_cure() -> None:
    with pytest.raises(TypeError, match="asynccontextmanager"):
        leasehold.App(lifespan=unreachable)  # type: ignore[arg-type]
    with pytest.raises(TypeError, match="one argument"):
        leasehold.App(lifespan=contextlib.AsyncExitStack)  # type: ignore[arg-type]
