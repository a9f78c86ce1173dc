import time
from collections.abc import Awaitable, Callable, Generator, Iterator, Mapping
from contextlib import closing, contextmanager
from typing import Any, Self, Unpack, cast, overload

import httpx

from . import _methods as methods
from . import types as api
from ._base_client import FAILURES, BaseClient, check_response, is_problem
from ._call import Call
from ._errors import ApiError
from ._handle import TaskHandle
from ._methods import StartOptions, T
from ._schedules import Schedules
lazy from ._app.run import Run  # it needs the extra `app`


class Client(BaseClient[httpx.Client]):
    """A client of one Leasehold console. Threads can share it.

    It sends only requests that are safe to repeat. Each can raise ApiError, TimedOutError or UnavailableError.

    Args:
        server: The console's URL.
        token: An API token, from `leasehold console new-token`.
        retry_for: How long to retry while the server is unavailable, in seconds.
        plain_http: Allows an http URL other than loopback, for a private network or a service mesh. The token is
            then sent unencrypted.

    Example:
        with leasehold.Client("https://console.example.org", token) as client:
            task = client.start(checkout, order, id="order-17")
    """

    def close(self) -> None:
        """Close the connections.

        Example:
            client.close()
        """
        self._http.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    @overload
    def start[In, T](
        self,
        workflow: Callable[[Run, In], Awaitable[T]],
        input: In,
        *,
        id: str,
        timeout: float | None = None,
        **options: Unpack[StartOptions],
    ) -> TaskHandle[T]: ...
    @overload
    def start(
        self,
        workflow: Callable[[Run], Awaitable[T]],
        *,
        id: str,
        timeout: float | None = None,
        **options: Unpack[StartOptions],
    ) -> TaskHandle[T]: ...
    def start(
        self,
        workflow: Callable[..., Awaitable[T]],
        input: object = None,
        *,
        id: str,
        timeout: float | None = None,
        **options: Unpack[StartOptions],
    ) -> TaskHandle[T]:
        """Create a task of a Python workflow, unless one with the same id and definition exists.

        Args:
            workflow: A function with `@app.workflow`. It does not run in this process.
            input: The workflow's input, if it takes one.
            id: The task's id. Take it from your own data, so that a repeated call finds the same task.
            timeout: The limit of the whole call, in seconds.
            **options: Other fields of `leasehold.types.NewTask`, such as `labels`, `queue` or `tenant_id`.

        Returns:
            The task's handle.

        Raises:
            ValueError: The input does not fit the workflow's annotation. Nothing was sent.
            ApiError: With status 409, the id belongs to a task with another definition.

        Example:
            task = client.start(checkout, order, id=f"order-{order.id}")
            receipt = task.result(timeout=60)
        """
        handle = self.handle(workflow, id)
        self._run(handle._methods.start(input, options), timeout)
        return handle

    def handle(self, workflow: Callable[..., Awaitable[T]], id: str) -> TaskHandle[T]:
        """Get the handle of a task that was started elsewhere. This sends no request.

        Args:
            workflow: The task's workflow, which gives the type of its result.
            id: The task's id.

        Returns:
            The handle. If there is no such task, its methods raise ApiError with status 404.

        Example:
            client.handle(checkout, "order-17").signal("paid", payment, key=payment.id)
        """
        return TaskHandle(self, workflow, id)

    def submit(self, task: api.NewTask, *, timeout: float | None = None) -> api.CreatedTask:
        """Create a task of any workflow, unless one with the same id and definition exists.

        Args:
            task: Its fields. The `input` can contain dataclasses and Pydantic models.
            timeout: The limit of the whole call, in seconds.

        Returns:
            The task's run, and whether the task `existed`.

        Raises:
            ApiError: With status 409, the id belongs to a task with another definition.

        Example:
            client.submit({"task_id": "order-17", "workflow": "checkout", "input": order})
        """
        return self._run(methods.submit(task), timeout)

    def status(self, task_id: str, *, timeout: float | None = None) -> api.TaskResult:
        """Read a task's state without waiting.

        Args:
            task_id: The task's id.
            timeout: The limit of the whole call, in seconds.

        Returns:
            The `status`, and the `cause` if the task is held up.

        Example:
            print(client.status("order-17")["status"])
        """
        return self._run(methods.status(task_id), timeout)

    def wait(self, task_id: str, *, timeout: float | None = None) -> api.TaskResult:
        """Wait until a task has succeeded.

        Args:
            task_id: The task's id.
            timeout: The limit of the whole call, in seconds.

        Returns:
            Its state. Check `masked` and `purged` before you use `result`.

        Raises:
            TaskFailedError: The task has failed.
            TaskCancelledError: The task was cancelled.

        Example:
            state = client.wait("order-17", timeout=60)
            print(state.get("result"))
        """
        return self._run(methods.wait(task_id), timeout)

    def value(
        self, task_id: str, name: str, *, after: str | None = None, timeout: float | None = None
    ) -> api.PublishedValue | None:
        """Wait for a published value.

        Args:
            task_id: The task's id.
            name: The value's name.
            after: The `version` that you have, to wait for another.
            timeout: The limit of the whole call, in seconds.

        Returns:
            The latest value, or None if the task ends without one.

        Example:
            if quote := client.value("order-17", "quote", timeout=10):
                print(quote["data"])
        """
        return self._run(methods.value(task_id, name, after), timeout)

    def events(
        self, task_id: str, *, after: str | None = None, timeout: float | None = None
    ) -> Generator[api.TaskEvent]:
        """Follow a task, and reconnect as needed.

        Args:
            task_id: The task's id.
            after: The `id` of the last event that you have.
            timeout: The limit of the whole call, in seconds.

        Yields:
            Its events, up to `end`.

        Example:
            for event in client.events("chat-1"):
                if event["type"] == "turn":
                    print(event["turn"].get("text"))
        """
        call = Call(self._retry_for, timeout)
        stream = methods.EventStream(task_id, after)
        while not stream.ended:
            limit = call.limit()
            try:
                with self._send(stream.request(), limit) as response:
                    stream.connected(response)
                    call.succeeded()
                    chunks = response.iter_bytes()
                    while not stream.ended:
                        yield from stream.feed(next(chunks, None))
                        # A response keeps its read timeout. Reconnect when that would pass the deadline.
                        if not stream.ended and call.limit() + 1 < limit:
                            break
            except FAILURES as error:
                time.sleep(call.failed(error))

    def signal(self, task_id: str, signal: api.NewSignal, *, timeout: float | None = None) -> api.SentSignal:
        """Send a signal. Signals with the same name and key are delivered once.

        Args:
            task_id: The task's id.
            signal: Its `name`, `key` and `data`. The key is required.
            timeout: The limit of the whole call, in seconds.

        Returns:
            The run that got the signal, and whether it was a `duplicate`.

        Raises:
            ApiError: The task does not exist (404), or it has ended or got other data under this key (409).

        Example:
            client.signal("order-17", {"name": "paid", "key": payment.id, "data": payment})
        """
        return self._run(methods.signal(task_id, signal), timeout)

    def request(self, task_id: str, signal: api.NewSignal, *, timeout: float = 60) -> Any:
        """Send a signal that the workflow receives as a request, and wait for its reply.

        Args:
            task_id: The task's id.
            signal: Its `name`, `key` and `data`. Requests with the same name and key are handled once.
            timeout: The limit of the whole call, in seconds.

        Returns:
            The reply, as plain JSON.

        Raises:
            TimedOutError: The request may still be handled. Repeat it with the same key and data to get its reply.
            TaskFailedError: The task has failed without a reply.
            TaskCancelledError: The task was cancelled without a reply.
            LeaseholdError: It has succeeded without a reply, or the reply is masked.

        Example:
            answer = client.request("chat-1", {"name": "say", "key": "message-81", "data": "Where is my order?"})
        """
        return self._run(methods.request(task_id, signal), timeout)

    def cancel(self, task_id: str, reason: str, *, timeout: float | None = None) -> api.CancelledTask:
        """Cancel a task and start its undos, unless it is cancelled already.

        Args:
            task_id: The task's id.
            reason: Recorded in the audit log.
            timeout: The limit of the whole call, in seconds.

        Returns:
            The cancelled run.

        Raises:
            ApiError: The task has succeeded or failed, or the token may not cancel it.

        Example:
            client.cancel("order-17", "ordered twice")
        """
        return self._run(methods.cancel(task_id, reason), timeout)

    def cancel_tasks(
        self, labels: Mapping[str, str], reason: str, *, timeout: float | None = None
    ) -> list[api.BulkItem]:
        """Cancel the unfinished tasks that have these labels. A submitter's token needs `cancel=own` and `list=own`.

        Args:
            labels: At least one. A task must have all of them. Its children end with it.
            reason: Recorded in the audit log.
            timeout: The limit of the whole call, in seconds.

        Returns:
            Each task's `outcome`: cancelled or skipped. The tasks of an attempt whose response was lost are missing.

        Example:
            client.cancel_tasks({"customer": "c_17"}, "the account was closed")
        """
        return self._run(methods.cancel_tasks(labels, reason), timeout)

    @property
    def schedules(self) -> Schedules:
        """The methods for schedules.

        Example:
            client.schedules.pause("nightly")
        """
        return Schedules(self)

    def tasks(
        self, *, labels: Mapping[str, str] | None = None, timeout: float | None = None
    ) -> Generator[api.TaskView]:
        """List tasks. A submitter's token needs `list=own`, and gets only its own.

        Args:
            labels: Only tasks with all of these labels.
            timeout: The limit of the whole call, in seconds.

        Yields:
            The tasks, newest first. Pages are fetched as you iterate.

        Example:
            for found in client.tasks(labels={"customer": "c_17"}):
                print(found["task_id"])
        """
        return self._list(methods.tasks(labels or {}), timeout)

    def approvals(self, *, tool: str | None = None, timeout: float | None = None) -> Generator[api.Approval]:
        """List the calls that wait for approval. The token needs the role viewer.

        Args:
            tool: Only calls of the tool with this name.
            timeout: The limit of the whole call, in seconds.

        Yields:
            The calls with their requests, newest first. Pages are fetched as you iterate.

        Example:
            for call in client.approvals(tool="ship"):
                print(call["request"], call["operation_id"], call["request_digest"])
        """
        return self._list(methods.approvals(tool), timeout)

    def approve(self, operation_id: str, *, request_digest: str, reason: str, timeout: float | None = None) -> None:
        """Let a call be sent once, within 24 hours. This is safe to repeat. The token needs the role operator.

        Args:
            operation_id: From `approvals`.
            request_digest: That of the request that the approver was shown.
            reason: Recorded in the audit log with the token's name. Name your own user in it.
            timeout: The limit of the whole call, in seconds.

        Raises:
            ApiError: With status 409, the request has changed, or the call was decided otherwise or cancelled.

        Example:
            call = next(client.approvals(tool="ship"))
            client.approve(call["operation_id"], request_digest=call["request_digest"], reason="Ann agrees")
        """
        self._run(methods.decide("approve", operation_id, request_digest, reason), timeout)

    def deny(self, operation_id: str, *, request_digest: str, reason: str, timeout: float | None = None) -> None:
        """Cancel a call that waits for approval. This is safe to repeat. The token needs the role operator.

        Args:
            operation_id: From `approvals`.
            request_digest: That of the request that the approver was shown.
            reason: Recorded in the audit log with the token's name. Name your own user in it.
            timeout: The limit of the whole call, in seconds.

        Raises:
            ApiError: With status 409, the request has changed, or the call was decided otherwise or cancelled.

        Example:
            call = next(client.approvals(tool="ship"))
            client.deny(call["operation_id"], request_digest=call["request_digest"], reason="Ann objects")
        """
        self._run(methods.decide("deny", operation_id, request_digest, reason), timeout)

    def _list(self, pages: methods.Pages[T], timeout: float | None) -> Generator[T]:
        call = Call(self._retry_for, timeout)
        while not pages.ended:
            yield from pages.feed(self._json(call, pages.request()))

    def _run(self, method: methods.Method[T], timeout: float | None) -> T:
        call = Call(self._retry_for, timeout)
        request = next(method)
        try:
            while True:
                try:
                    response = self._json(call, request)
                except ApiError as error:
                    request = method.throw(error)
                else:
                    request = method.send(response)
        except StopIteration as stop:
            return cast(T, stop.value)

    def _json(self, call: Call, request: methods.Request) -> object:
        while True:
            try:
                with self._send(request, call.limit()) as response:
                    text = bytearray()
                    for chunk in response.iter_bytes():
                        call.limit()  # a slow response never reaches the read timeout
                        text += chunk
                result = request.loads(text)
            except FAILURES as error:
                time.sleep(call.failed(error))
            else:
                call.succeeded()
                return result

    @contextmanager
    def _send(self, request: methods.Request, limit: float) -> Iterator[httpx.Response]:
        with closing(self._http.send(self._build(request, limit), stream=True)) as response:
            if is_problem(response):
                response.read()
            check_response(request, response)
            yield response

    def _http_class(self) -> type[httpx.Client]:
        return httpx.Client
