import asyncio
import math
import ssl
from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Callable, Mapping
from contextlib import aclosing, asynccontextmanager
from typing import Any, Self, Unpack, cast, overload

import httpx

from . import _methods as methods
from . import types as api
from ._base_client import FAILURES, BaseClient, check_response, is_problem
from ._call import SILENCE, Call
from ._errors import ApiError
from ._handle import AsyncTaskHandle
from ._methods import StartOptions, T
from ._schedules import AsyncSchedules
lazy from ._app.run import Run  # it needs the extra `app`

# Only the blocking transport of httpx wraps a TLS error that follows the handshake.
_FAILURES = (*FAILURES, ssl.SSLError)


class AsyncClient(BaseClient[httpx.AsyncClient]):
    """A client of one Leasehold console for asyncio. The tasks of one event loop can share it.

    Cancelling a call closes its connection. The Leasehold task continues, and a write may have been applied.

    It sends only requests that are safe to repeat. Each can raise ApiError, TimedOutError or UnavailableError.

    Args:
        server: The console's URL.
        token: An API token, from `leasehold console new-token`.
        retry_for: How long to retry while the server is unavailable, in seconds.
        plain_http: Allows an http URL other than loopback, for a private network or a service mesh. The token is
            then sent unencrypted.

    Example:
        async with leasehold.AsyncClient("https://console.example.org", token) as client:
            task = await client.start(checkout, order, id="order-17")
    """

    async def aclose(self) -> None:
        """Close the connections.

        Example:
            await client.aclose()
        """
        await self._http.aclose()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.aclose()

    @overload
    async def start[In, T](
        self,
        workflow: Callable[[Run, In], Awaitable[T]],
        input: In,
        *,
        id: str,
        timeout: float | None = None,
        **options: Unpack[StartOptions],
    ) -> AsyncTaskHandle[T]: ...
    @overload
    async def start(
        self,
        workflow: Callable[[Run], Awaitable[T]],
        *,
        id: str,
        timeout: float | None = None,
        **options: Unpack[StartOptions],
    ) -> AsyncTaskHandle[T]: ...
    async def start(
        self,
        workflow: Callable[..., Awaitable[T]],
        input: object = None,
        *,
        id: str,
        timeout: float | None = None,
        **options: Unpack[StartOptions],
    ) -> AsyncTaskHandle[T]:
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
            task = await client.start(checkout, order, id=f"order-{order.id}")
            receipt = await task.result(timeout=60)
        """
        handle = self.handle(workflow, id)
        await self._run(handle._methods.start(input, options), timeout)
        return handle

    def handle(self, workflow: Callable[..., Awaitable[T]], id: str) -> AsyncTaskHandle[T]:
        """Get the handle of a task that was started elsewhere. This sends no request.

        Args:
            workflow: The task's workflow, which gives the type of its result.
            id: The task's id.

        Returns:
            The handle. If there is no such task, its methods raise ApiError with status 404.

        Example:
            await client.handle(checkout, "order-17").signal("paid", payment, key=payment.id)
        """
        return AsyncTaskHandle(self, workflow, id)

    async def submit(self, task: api.NewTask, *, timeout: float | None = None) -> api.CreatedTask:
        """Create a task of any workflow, unless one with the same id and definition exists.

        Args:
            task: Its fields. The `input` can contain dataclasses and Pydantic models.
            timeout: The limit of the whole call, in seconds.

        Returns:
            The task's run, and whether the task `existed`.

        Raises:
            ApiError: With status 409, the id belongs to a task with another definition.
        """
        return await self._run(methods.submit(task), timeout)

    async def status(self, task_id: str, *, timeout: float | None = None) -> api.TaskResult:
        """Read a task's state without waiting.

        Args:
            task_id: The task's id.
            timeout: The limit of the whole call, in seconds.

        Returns:
            The `status`, and the `cause` if the task is held up.
        """
        return await self._run(methods.status(task_id), timeout)

    async def wait(self, task_id: str, *, timeout: float | None = None) -> api.TaskResult:
        """Wait until a task has succeeded.

        Args:
            task_id: The task's id.
            timeout: The limit of the whole call, in seconds.

        Returns:
            Its state. Check `masked` and `purged` before you use `result`.

        Raises:
            TaskFailedError: The task has failed.
            TaskCancelledError: The task was cancelled.
        """
        return await self._run(methods.wait(task_id), timeout)

    async def value(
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
        """
        return await self._run(methods.value(task_id, name, after), timeout)

    async def events(
        self, task_id: str, *, after: str | None = None, timeout: float | None = None
    ) -> AsyncGenerator[api.TaskEvent]:
        """Follow a task, and reconnect as needed.

        Args:
            task_id: The task's id.
            after: The `id` of the last event that you have.
            timeout: The limit of the whole call, in seconds.

        Yields:
            Its events, up to `end`.
        """
        call = Call(self._retry_for, timeout)
        stream = methods.EventStream(task_id, after)
        while not stream.ended:
            try:
                async with self._send(call, stream.request()) as response:
                    stream.connected(response)
                    call.succeeded()
                    chunks = response.aiter_bytes()
                    while not stream.ended:
                        async with _deadline(call):
                            chunk = await anext(chunks, None)
                        for event in stream.feed(chunk):
                            yield event
            except _FAILURES as error:
                await asyncio.sleep(call.failed(error))

    async def signal(self, task_id: str, signal: api.NewSignal, *, timeout: float | None = None) -> api.SentSignal:
        """Send a signal. Signals with the same name and key are delivered once.

        Args:
            task_id: The task's id.
            signal: Its `name`, `key` and `data`. The key is required.
            timeout: The limit of the whole call, in seconds.

        Returns:
            The run that got the signal, and whether it was a `duplicate`.

        Raises:
            ApiError: The task does not exist (404), or it has ended or got other data under this key (409).
        """
        return await self._run(methods.signal(task_id, signal), timeout)

    async def request(self, task_id: str, signal: api.NewSignal, *, timeout: float = 60) -> Any:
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
        """
        return await self._run(methods.request(task_id, signal), timeout)

    async def cancel(self, task_id: str, reason: str, *, timeout: float | None = None) -> api.CancelledTask:
        """Cancel a task and start its undos, unless it is cancelled already.

        Args:
            task_id: The task's id.
            reason: Recorded in the audit log.
            timeout: The limit of the whole call, in seconds.

        Returns:
            The cancelled run.

        Raises:
            ApiError: The task has succeeded or failed, or the token may not cancel it.
        """
        return await self._run(methods.cancel(task_id, reason), timeout)

    async def cancel_tasks(
        self, labels: Mapping[str, str], reason: str, *, timeout: float | None = None
    ) -> list[api.BulkItem]:
        """Cancel the unfinished tasks that have these labels. A submitter's token needs `cancel=own` and `list=own`.

        Args:
            labels: At least one. A task must have all of them. Its children end with it.
            reason: Recorded in the audit log.
            timeout: The limit of the whole call, in seconds.

        Returns:
            Each task's `outcome`: cancelled or skipped. The tasks of an attempt whose response was lost are missing.
        """
        return await self._run(methods.cancel_tasks(labels, reason), timeout)

    @property
    def schedules(self) -> AsyncSchedules:
        """The methods for schedules."""
        return AsyncSchedules(self)

    def tasks(
        self, *, labels: Mapping[str, str] | None = None, timeout: float | None = None
    ) -> AsyncGenerator[api.TaskView]:
        """List tasks. A submitter's token needs `list=own`, and gets only its own.

        Args:
            labels: Only tasks with all of these labels.
            timeout: The limit of the whole call, in seconds.

        Yields:
            The tasks, newest first. Pages are fetched as you iterate.
        """
        return self._list(methods.tasks(labels or {}), timeout)

    def approvals(self, *, tool: str | None = None, timeout: float | None = None) -> AsyncGenerator[api.Approval]:
        """List the calls that wait for approval. The token needs the role viewer.

        Args:
            tool: Only calls of the tool with this name.
            timeout: The limit of the whole call, in seconds.

        Yields:
            The calls with their requests, newest first. Pages are fetched as you iterate.

        Example:
            async for call in client.approvals(tool="ship"):
                print(call["request"], call["operation_id"], call["request_digest"])
        """
        return self._list(methods.approvals(tool), timeout)

    async def approve(
        self, operation_id: str, *, request_digest: str, reason: str, timeout: float | None = None
    ) -> None:
        """Let a call be sent once, within 24 hours. This is safe to repeat. The token needs the role operator.

        Args:
            operation_id: From `approvals`.
            request_digest: That of the request that the approver was shown.
            reason: Recorded in the audit log with the token's name. Name your own user in it.
            timeout: The limit of the whole call, in seconds.

        Raises:
            ApiError: With status 409, the request has changed, or the call was decided otherwise or cancelled.
        """
        await self._run(methods.decide("approve", operation_id, request_digest, reason), timeout)

    async def deny(self, operation_id: str, *, request_digest: str, reason: str, timeout: float | None = None) -> None:
        """Cancel a call that waits for approval. This is safe to repeat. The token needs the role operator.

        Args:
            operation_id: From `approvals`.
            request_digest: That of the request that the approver was shown.
            reason: Recorded in the audit log with the token's name. Name your own user in it.
            timeout: The limit of the whole call, in seconds.

        Raises:
            ApiError: With status 409, the request has changed, or the call was decided otherwise or cancelled.
        """
        await self._run(methods.decide("deny", operation_id, request_digest, reason), timeout)

    async def _list(self, pages: methods.Pages[T], timeout: float | None) -> AsyncGenerator[T]:
        call = Call(self._retry_for, timeout)
        while not pages.ended:
            for item in pages.feed(await self._json(call, pages.request())):
                yield item

    async def _run(self, method: methods.Method[T], timeout: float | None) -> T:
        call = Call(self._retry_for, timeout)
        request = next(method)
        try:
            while True:
                try:
                    response = await self._json(call, request)
                except ApiError as error:
                    request = method.throw(error)
                else:
                    request = method.send(response)
        except StopIteration as stop:
            return cast(T, stop.value)

    async def _json(self, call: Call, request: methods.Request) -> object:
        while True:
            try:
                async with self._send(call, request) as response, _deadline(call):
                    result = request.loads(await response.aread())
            except _FAILURES as error:
                await asyncio.sleep(call.failed(error))
            else:
                call.succeeded()
                return result

    @asynccontextmanager
    async def _send(self, call: Call, request: methods.Request) -> AsyncIterator[httpx.Response]:
        async with _deadline(call):
            response = await self._http.send(self._build(request, SILENCE), stream=True)
        async with aclosing(response):
            if is_problem(response):
                async with _deadline(call):
                    await response.aread()
            check_response(request, response)
            yield response

    def _http_class(self) -> type[httpx.AsyncClient]:
        return httpx.AsyncClient


@asynccontextmanager
async def _deadline(call: Call) -> AsyncIterator[None]:
    """Interrupt the block at the call's deadline. The block must not yield, or the caller's code would be cancelled."""
    left = call.remaining()
    try:
        async with asyncio.timeout(None if left == math.inf else left):
            yield
    except TimeoutError:
        call.time_out()
