"""A `leasehold dev` for tests. Its app runs in the test's process, so that stubs and patches apply."""

import asyncio
import contextlib
import hashlib
import json
import os
import re
import secrets
import shutil
import subprocess
import sys
import tempfile
import threading
import time
from concurrent.futures import Future
from pathlib import Path
from typing import Any

import httpx

from .._errors import ApiError, LeaseholdError
from . import exact
from .app import App, describe
from .attempt import Invocation
from .current_call import current_call
from .loops import Loops
from .main import listen
from .relay import bypass_proxies
from .steps import UNTYPED
from .tokens import Tokens
from .tool_server import Binder, ToolServer
from .workflow_server import WorkflowServer

_START_TIMEOUT = 300  # the first start may download PostgreSQL
# Only pauses are shorter than by default.
_SETTINGS = [
    "worker.poll_interval=100ms",
    "worker.retry_base=10ms",
    "worker.retry_cap=50ms",
    "dispatcher.poll_interval=100ms",
    "dispatcher.pause_cap=250ms",
    "reconciler.interval=100ms",
    "reconciler.backoff_base=50ms",
    "reconciler.backoff_cap=500ms",
]


def _find_program() -> str:
    """Prefer the program of this Python's virtual environment, unless an active one has set the path."""
    folders = os.get_exec_path()
    if sys.prefix != sys.base_prefix and not os.environ.get("VIRTUAL_ENV"):
        folders.insert(0, os.path.dirname(sys.executable))
    program = shutil.which("leasehold", path=os.pathsep.join(folders))
    if not program:
        raise LeaseholdError("the leasehold program is not on the path")
    return program


class AppServers:
    """Serves an app's workflows, and the stubs of its tools, inside one lifespan."""

    def __init__(self, app: App) -> None:
        self.binders: dict[str, Binder] = {}
        """By tenant. Each test has its own."""
        self.app = app
        with contextlib.ExitStack() as self._cleanup:
            folder = Path(self._cleanup.enter_context(tempfile.TemporaryDirectory(prefix="leasehold-")))
            self.addresses = self._start(app, folder / "token")
            self._cleanup = self._cleanup.pop_all()

    def close(self) -> None:
        self._cleanup.close()

    def _bind(self, name: str, lookup: bool, request: object, digest: str) -> Invocation | None:
        binder = self.binders.get(current_call.get().tenant)
        # The undos of a finished test must not pause the tool for the next.
        return binder(name, lookup, request, digest) if binder else Invocation(lambda: None, UNTYPED)

    def _start(self, app: App, token_file: Path) -> dict[str, object]:
        token_file.write_text(secrets.token_hex())
        workflows = listen("127.0.0.1:0")
        tools = listen("127.0.0.1:0")
        started: Future[WorkflowServer] = Future()

        async def serve() -> None:
            loops = Loops()
            bypass_proxies()
            async with contextlib.AsyncExitStack() as resources:
                try:
                    await resources.enter_async_context(app._lifespan("workflows"))  # the tools are stubs
                except Exception as error:
                    started.set_exception(error)
                    return
                server = WorkflowServer(app, Tokens(token_file), loops)
                started.set_result(server)
                await loops.run(server.serve(workflows), ToolServer(self._bind, Tokens(token_file), loops).serve(tools))

        thread = threading.Thread(target=asyncio.run, args=[serve()], name="leasehold app", daemon=True)
        thread.start()
        self.workflows = started.result(_START_TIMEOUT)
        self._cleanup.callback(thread.join, 30)
        self._cleanup.callback(self.workflows.loops.stop)
        return {
            "workflow_server": {"address": f"127.0.0.1:{workflows.getsockname()[1]}", "token_file": str(token_file)},
            "tool_server": {"address": f"http://127.0.0.1:{tools.getsockname()[1]}", "token_file": str(token_file)},
        }


class Engine:
    def __init__(self, servers: AppServers, config: Path | None, other_tools: frozenset[str]) -> None:
        self.servers = servers
        self._token = f"lsh_{secrets.token_urlsafe()}"
        entry = f"pytest submitter {hashlib.sha256(self._token.encode()).hexdigest()} tools=* unmask=own"
        description = describe(servers.app)
        description["tools"] += [{"name": name} for name in sorted(other_tools)]
        with contextlib.ExitStack() as self._cleanup:
            folder = Path(self._cleanup.enter_context(tempfile.TemporaryDirectory(prefix="leasehold-")))
            (folder / "app.json").write_bytes(exact.dumps(description | servers.addresses))
            command = [_find_program(), "dev", "--ephemeral", f"--dir={folder}", f"--stubbed-app={folder}/app.json"]
            command += [f"--set={setting}" for setting in [*_SETTINGS, f"console.tokens={entry}"]]
            command += [f"--config={config}"] if config else []
            self._start_dev(command, folder / "dev.log")
            self._cleanup = self._cleanup.pop_all()

    def close(self) -> None:
        self._cleanup.close()

    def request(self, path: str, body: object = None, *, as_submitter: bool = False) -> Any:
        """Call the API as an admin, or as an application that can read the masked results of its own tasks."""
        headers = {"Authorization": f"Bearer {self._token}"} if as_submitter else {}
        if body is None:
            response = self._http.get(path, headers=headers)
        else:
            response = self._http.post(path, headers=headers, content=exact.dumps(body))
        if not response.is_success:
            raise ApiError(response.status_code, json.loads(response.content))
        return exact.loads(response.content)

    def _start_dev(self, command: list[str], log: Path) -> None:
        # The shell's settings could point the engine at a real database.
        environ = {name: value for name, value in os.environ.items() if not name.startswith("LEASEHOLD_")}
        with log.open("w") as output:
            dev = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=output, stderr=output, env=environ)
        self._cleanup.callback(dev.wait, 120)
        self._cleanup.callback(dev.terminate)
        http = httpx.Client(headers={"Content-Type": "application/json"}, timeout=60, trust_env=False)
        self._http = self._cleanup.enter_context(http)
        deadline = time.monotonic() + _START_TIMEOUT
        while dev.poll() is None and time.monotonic() < deadline:
            if console := re.search(r"^Console +(http://\S+) ", log.read_text(), re.MULTILINE):
                http.base_url = console[1] + "/api/v1"
                with contextlib.suppress(httpx.TransportError):
                    if http.get("/me").is_success:
                        return
            time.sleep(0.05)
        raise LeaseholdError(f"leasehold dev did not start:\n{log.read_text()}")


class Engines:
    """Keeps the last engine for the tests that follow, because a start takes seconds.

    The app's servers outlast an engine. A lifespan often closes a module's client, and then cannot be entered again.
    """

    def __init__(self) -> None:
        self._servers: AppServers | None = None
        self._engine: Engine | None = None
        self._key: object = None
        self._other_tools: frozenset[str] = frozenset()

    def get(self, app: App, config: Path | None, other_tools: frozenset[str]) -> Engine:
        if not self._servers or app is not self._servers.app:
            self.close()
            self._servers = AppServers(app)
        key = (app, list(app._workflows), list(app._tools), config and config.read_bytes())
        if not self._engine or key != self._key or not other_tools <= self._other_tools:
            self._close_engine()
            self._other_tools = other_tools | self._other_tools if key == self._key else other_tools
            self._key = key
            self._engine = Engine(self._servers, config, self._other_tools)
        return self._engine

    def close(self) -> None:
        self._close_engine()
        if self._servers:
            self._servers.close()
            self._servers = None

    def _close_engine(self) -> None:
        if self._engine:
            self._engine.close()
            self._engine = None
