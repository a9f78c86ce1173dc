"""The fixture `leasehold_env`. pytest loads this module even without the extra `app`, so it imports that late."""

import contextlib
from collections.abc import Iterator
from typing import TYPE_CHECKING

import pytest

from . import _import_app

if TYPE_CHECKING:
    from ._app.engine import Engines
    from .testing import Env


@pytest.fixture(scope="session")
def _leasehold_engines() -> Iterator[Engines]:
    with contextlib.closing(_import_app("engine").Engines()) as engines:
        yield engines


@pytest.fixture
def leasehold_env(_leasehold_engines: Engines) -> Iterator[Env]:
    """Run workflows on the real engine, with stubbed tools. See leasehold.testing.Env."""
    from .testing import Env

    env = Env(_leasehold_engines)
    yield env
    env._close()
