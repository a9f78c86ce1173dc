"""The types of the pytest fixture `leasehold_env`."""

import contextlib
import functools
import os
import time
import uuid
from collections.abc import Awaitable, Callable, Iterator
from pathlib import Path
from typing import Any, overload
from urllib.parse import quote

from ._app.app import App, find_workflow
from ._app.attempt import Invocation
from ._app.current_call import tool_call
from ._app.engine import Engine, Engines
from ._app.errors import RejectedError, format_error
from ._app.execution import invoke
from ._app.run import Run
from ._app.steps import UNTYPED
from ._app.tool import Tool
from ._app.values import Codec, codec
from ._errors import ApiError, TaskCancelledError, TaskFailedError
from ._methods import as_request

__all__ = ["Env", "Task", "tool_call"]

_WAKE_SECONDS = 3


class Env:
    """The pytest fixture `leasehold_env`. It runs workflows on the real engine, with stubs for their tools.

    After every step a workflow is replayed, and must take the same steps.

    Example:
        def test_checkout(leasehold_env: leasehold.testing.Env) -> None:
            leasehold_env.use(app, "leasehold.yaml")
            leasehold_env.stub(charge, lambda order: "payment-1")
            assert leasehold_env.start(checkout, Order("a", 1200)).result() == "payment-1"
    """

    def __init__(self, engines: Engines) -> None:
        self.calls: list[tuple[str, Any]] = []
        """The tool and the request of each call that a stub has got, in order."""
        self._engines = engines
        self._engine: Engine | None = None
        self._app: App | None = None
        self._tenant = uuid.uuid4().hex
        self._stubs: dict[tuple[str, bool], Callable[..., object]] = {}
        self._by_name: set[str] = set()
        self._problems: list[str] = []

    def use(
        self,
        app: App,
        config: str | os.PathLike[str] | None = None,
        *,
        speed: float = 1,
        replay: bool = True,
        timeout: float = 60,
    ) -> None:
        """Name the app, and the file with its tools' entries.

        Args:
            app: Its lifespan is entered with "workflows", and stays open for later tests.
            config: The configuration file. The default is `leasehold.yaml` in the current folder, if it exists.
            speed: Sleeps, backoffs and `run.timeout` are divided by it. It does not move `run.now`.
            replay: Whether to replay after every step. The cost grows with the square of the steps.
            timeout: The limit of each wait of the test, in seconds.

        Example:
            leasehold_env.use(app, "leasehold.yaml", speed=3600)  # an hour takes a second
        """
        if not speed > 0:
            raise ValueError("speed must be above zero")
        if self._engine:
            raise ValueError("use must be called before the first start")
        self._app = app
        self._config = None if config is None else Path(config)
        self._speed = speed
        self._replay = replay
        self._timeout = timeout

    @overload
    def stub[**P, T](
        self,
        tool: Tool[P, T],
        function: Callable[P, Awaitable[T] | T],
        *,
        lookup: Callable[P, object] | None = None,
    ) -> None: ...
    @overload
    def stub(self, tool: str, function: Callable[[Any], object]) -> None: ...
    def stub(self, tool: Any, function: Any, *, lookup: Any = None) -> None:
        """Replace a tool's function. A call without a stub fails the test.

        Args:
            tool: A function with @app.tool, or the name of any tool. Stub a name before the first `start`.
            function: It gets the tool's arguments. For a name, it gets the whole request.
            lookup: Replaces the tool's lookup.

        Example:
            leasehold_env.stub(charge, lambda order: "payment-1")
            leasehold_env.stub("vm.create", lambda request: {"id": "vm-1"})
        """
        name = tool if isinstance(tool, str) else tool._definition.name
        (self._by_name.add if isinstance(tool, str) else self._by_name.discard)(name)
        self._stubs[name, False] = function
        if lookup:
            self._stubs[name, True] = lookup

    @overload
    def start[In, T](self, workflow: Callable[[Run, In], Awaitable[T]], input: In) -> Task[T]: ...
    @overload
    def start[T](self, workflow: Callable[[Run], Awaitable[T]]) -> Task[T]: ...
    def start(self, workflow: object, input: object = None) -> Task[Any]:
        """Submit a task.

        Args:
            workflow: A function with @app.workflow.
            input: Its input.

        Example:
            leasehold_env.start(checkout, order).result()
            assert [tool for tool, request in leasehold_env.calls] == ["charge"]
        """
        if not self._app:
            raise ValueError("call use(app) first")
        own = find_workflow(self._app, workflow)
        if not self._engine:
            self._engine = self._engines.get(self._app, self._config, frozenset(self._by_name - set(self._app._tools)))
            self._engine.servers.binders[self._tenant] = self._bind
            self._engine.servers.workflows.speed = self._speed
            self._engine.servers.workflows.replay = self._replay
        id = f"{own.name}-{uuid.uuid4().hex}"
        task = {"task_id": id, "tenant_id": self._tenant, "workflow": own.name, "input": own.input.encode(input)}
        self._engine.request("/tasks", task, as_submitter=True)
        return Task(self, self._engine, id, own.result)

    def _bind(self, name: str, lookup: bool, request: object, digest: str) -> Invocation:
        assert self._app
        tool = None if name in self._by_name else self._app._tools.get(name)
        stub = self._stubs.get((name, lookup))
        if not lookup:
            self.calls.append((name, request))

        async def call() -> object:
            try:
                assert stub, f"{'the lookup of' if lookup else 'tool'} {name} has no stub"
                return await invoke(
                    functools.partial(stub, **tool.decode(request)) if tool else functools.partial(stub, request)
                )
            except (AssertionError, TypeError) as error:  # a mistake of the test, not a lost response
                self._problems.append(format_error(error))
                raise RejectedError("the test has failed") from None

        return Invocation(call, tool.result if tool else UNTYPED)

    def _live_runs(self) -> list[Any]:
        assert self._engine
        return list(self._engine.request(f"/runs?tenant={self._tenant}&status=live")["items"])

    def _check(self) -> None:
        if self._problems:
            raise AssertionError(self._problems.pop(0))

    def _close(self) -> None:
        if self._engine:
            del self._engine.servers.binders[self._tenant]
            for run in self._live_runs():
                with contextlib.suppress(ApiError):  # it has ended meanwhile
                    self._engine.request(f"/runs/{run['run_id']}/cancel", {"reason": "the test is over"})
        self._check()


class Task[T]:
    """A task under test. Each method that waits fails the test if a run is blocked or needs a review.

    Attributes:
        id: The task's id.
        versions: By name, the version of the last value that `value` has returned.

    Example:
        task = leasehold_env.start(checkout, order)
    """

    def __init__(self, env: Env, engine: Engine, id: str, result: Codec) -> None:
        self.id = id
        self.versions: dict[str, str] = {}
        self._env = env
        self._request = engine.request
        self._result = result

    def result(self) -> T:
        """Wait for the result. Raise TaskFailedError or TaskCancelledError once the undos have run.

        Example:
            assert leasehold_env.start(checkout, order).result() == "payment-1"
        """
        state = next(state for state in self._states("the result") if self._is_over(state))
        self._env._check()
        if state["status"] == "cancelled":
            raise TaskCancelledError(state)
        if state["status"] == "failed":
            trace = state["failure"].pop("traceback", "")
            error = TaskFailedError(state)
            error.add_note(trace)
            raise error
        result: T = self._result.decode(state.get("result"))
        return result

    def approve(self) -> None:
        """Wait for a call of the task or its children that needs approval, and approve it.

        Example:
            task = leasehold_env.start(ship_if_approved, order)
            task.approve()
            assert task.result() == "parcel-1"
        """
        self._decide("approve", valid_for="1h")

    def deny(self) -> None:
        """Like approve, but deny the call.

        Example:
            task = leasehold_env.start(ship_if_approved, order)
            task.deny()
            with pytest.raises(leasehold.TaskFailedError):
                task.result()
        """
        self._decide("deny")

    def signal(self, name: str, data: object = None) -> None:
        """Send a signal, or answer a question.

        Args:
            name: The signal's name.
            data: Its data.

        Example:
            task = leasehold_env.start(await_payment, order)
            task.signal("paid", payment)
            assert task.result() == payment
        """
        self._request(f"/tasks/{self.id}/signals", {"name": name, "data": UNTYPED.encode(data)})

    @overload
    def request[Reply](self, name: str, data: object, type: type[Reply], *, key: str | None = None) -> Reply: ...
    @overload
    def request(self, name: str, data: object = None, type: object = Any, *, key: str | None = None) -> Any: ...
    def request(self, name: str, data: object = None, type: object = Any, *, key: str | None = None) -> Any:
        """Send a signal that the workflow receives as a `leasehold.Request`, and return its reply.

        Args:
            name: The signal's name.
            data: Its data.
            type: The reply's type. Without one, it is plain JSON.
            key: Requests with the same name and key are handled once. By default each has a new key.

        Example:
            assert leasehold_env.start(quote).request("price", order, int) == order.cents
        """
        signal, reply_to = as_request({"name": name, "key": key or uuid.uuid4().hex, "data": UNTYPED.encode(data)})
        self._request(f"/tasks/{self.id}/signals", signal)
        return codec(type).decode(self._await_value(reply_to, None, f"a reply to {name}")["data"])

    def value(self, name: str, *, after: str | None = None) -> Any:
        """Wait for a published value, and return the latest.

        Args:
            name: The name that the workflow has given to `run.publish`.
            after: A version from `versions`, to wait for a newer value.

        Example:
            task = leasehold_env.start(await_payment, order)
            assert task.value("quote") == order.cents
        """
        value = self._await_value(name, after, f"value {name}")
        self.versions[name] = value["version"]
        return value["data"]

    def cancel(self) -> None:
        """Cancel the task, which starts its undos.

        Example:
            task = leasehold_env.start(await_payment, order)
            task.cancel()
            with pytest.raises(leasehold.TaskCancelledError):
                task.result()
        """
        self._request(f"/tasks/{self.id}/cancel", {"reason": "a test"})

    def _await_value(self, name: str, after: str | None, awaited: str) -> Any:
        path = f"/tasks/{self.id}/values/{quote(name)}?wait=0s"
        values = (self._request(path, as_submitter=True).get("value") for _ in self._states(awaited))
        return next(value for value in values if value and value["version"] != after)

    def _is_over(self, state: Any) -> bool:
        if state["status"] in ("pending", "running", "succeeded"):
            return bool(state["status"] == "succeeded")
        # The undos of children start a moment after their parent has ended. Until then a retry would be refused.
        if self._request(f"/tasks/{self.id}/retry").get("refusal") == "run_live":
            return False
        return not any(self._owns(run["run_id"]) for run in self._env._live_runs())

    def _owns(self, run_id: str) -> bool:
        run = self._request(f"/runs/{run_id}")
        above = run.get("compensates") or run.get("parent_run_id")
        return self._owns(above) if above else bool(run["task_id"] == self.id)

    def _decide(self, verb: str, **fields: str) -> None:
        for _ in self._states("a call that needs approval"):
            for call in reversed(self._request("/operations?needs_approval=true")["items"]):
                if self._owns(call["run_id"]):
                    decision = {"request_digest": call["request_digest"], "reason": "a test", **fields}
                    self._request(f"/operations/{quote(call['operation_id'], safe='')}/{verb}", decision)
                    return

    def _states(self, awaited: str) -> Iterator[Any]:
        """Yield the task's state again and again, and raise once waiting is of no use."""
        began = time.monotonic()
        deadline = began + self._env._timeout
        while True:
            state = self._request(f"/tasks/{self.id}/result?wait=50ms", as_submitter=True)
            over = self._is_over(state)
            self._env._check()
            yield state
            if over:
                raise AssertionError(f"the task has ended without {awaited}: {state}")
            runs = self._env._live_runs()
            for run in runs:
                cause = run.get("cause", {})
                if "signal" in run.get("blocked_detail", {}) and time.monotonic() < began + _WAKE_SECONDS:
                    continue  # the test may have just sent a corrected signal
                if ("blocked" in run or cause.get("kind") == "review") and self._owns(run["run_id"]):
                    why = run["why"] if "blocked" in run else cause["summary"]
                    detail = run.get("blocked_detail", {})
                    error = f": {detail['error']}" if detail.get("error") else ""
                    hint = ". If it should fail and undo, raise PermanentError" if detail.get("retrying") else ""
                    raise AssertionError(f"{run['workflow']}: {why}{error}{hint}")
            if time.monotonic() > deadline:
                waits = [f"{run['workflow']}: {run.get('cause', {}).get('summary', run['why'])}" for run in runs]
                raise AssertionError(f"timed out waiting for {awaited}. {'; '.join(waits)}")
