"""Handles of the tasks of Python workflows."""

from collections.abc import Callable, Mapping
from typing import Any, Unpack, cast, overload

from . import types as api
from ._methods import StartOptions

# The clients import this module.
lazy from ._async_client import AsyncClient
lazy from ._client import Client


class _Handle:
    def __init__(self, workflow: Callable[..., object], id: str) -> None:
        if not callable(workflow):
            raise TypeError("workflow must be a function with @app.workflow. To give a name, use submit")
        # This needs the extra `app`, which whoever has a workflow's function has installed.
        from ._typed import TypedTask

        self.id = id
        self._methods = TypedTask(workflow, id)
        self.versions: Mapping[str, str] = self._methods.versions


class TaskHandle[T](_Handle):
    """A task with a typed result. Get one from `Client.start` or `Client.handle`.

    Attributes:
        id: The task's id.
        versions: By name, the version of the last value that `value` has returned.

    Example:
        task = client.handle(checkout, "order-17")
    """

    def __init__(self, client: Client, workflow: Callable[..., object], id: str) -> None:
        super().__init__(workflow, id)
        self._client = client

    def result(self, *, timeout: float | None = None) -> T:
        """Wait until the task has succeeded.

        Args:
            timeout: The limit of the whole call, in seconds.

        Returns:
            What the workflow returned, as the type of its annotation.

        Raises:
            TaskFailedError: The task has failed.
            TaskCancelledError: The task was cancelled.
            LeaseholdError: It has succeeded, but its result is masked, purged or of another type.

        Example:
            receipt = task.result(timeout=60)
        """
        return cast(T, self._client._run(self._methods.result(), timeout))

    def status(self, *, timeout: float | None = None) -> api.TaskResult:
        """Read the task's state without waiting.

        Args:
            timeout: The limit of the whole call, in seconds.

        Returns:
            The `status`, and the `cause` if the task is held up.

        Example:
            needs_approval = task.status().get("cause") == "approval"
        """
        return self._client.status(self.id, timeout=timeout)

    def signal(self, name: str, data: object = None, *, key: str, timeout: float | None = None) -> api.SentSignal:
        """Send a signal. It is buffered until the workflow waits for it.

        Args:
            name: The name in the workflow's `run.signal`.
            data: A value of the type that the workflow expects.
            key: Signals with the same name and key are delivered once. Take it from your own data.
            timeout: The limit of the whole call, in seconds.

        Returns:
            The run that got the signal, and whether it was a `duplicate`.

        Raises:
            ApiError: The task does not exist (404), or it has ended or got other data under this key (409).

        Example:
            task.signal("paid", payment, key=payment.id)
        """
        return self._client._run(self._methods.signal(name, data, key), timeout)

    def signal_with_start(
        self,
        name: str,
        data: object = None,
        *,
        key: str,
        input: object = None,
        timeout: float | None = None,
        **options: Unpack[StartOptions],
    ) -> api.SentSignal:
        """Create the task unless it exists, and send it a signal, in one transaction.

        Args:
            name: The name in the workflow's `run.signal`.
            data: A value of the type that the workflow expects.
            key: Signals with the same name and key are delivered once.
            input: The workflow's input. It must be the same in each call.
            timeout: The limit of the whole call, in seconds.
            **options: Other fields of the task, as for `start`.

        Returns:
            The run that got the signal, and whether it was a `duplicate`.

        Raises:
            ApiError: The task has ended, has another definition, or got other data under this key (409).

        Example:
            client.handle(await_payment, "order-17").signal_with_start("paid", payment, key=payment.id, input=order)
        """
        return self._client._run(self._methods.signal_with_start(name, data, key, input, options), timeout)

    @overload
    def request[V](self, name: str, data: object, type: type[V], *, key: str, timeout: float = 60) -> V: ...
    @overload
    def request(self, name: str, data: object = None, type: object = Any, *, key: str, timeout: float = 60) -> Any: ...
    def request(self, name: str, data: object = None, type: object = Any, *, key: str, timeout: float = 60) -> Any:
        """Send a signal that the workflow receives as a `leasehold.Request`, and wait for its reply.

        Args:
            name: The name in the workflow's `run.signal`.
            data: A value of the type that the workflow expects.
            type: The reply's type. Without one, it is plain JSON.
            key: Requests with the same name and key are handled once, and get the same reply.
            timeout: The limit of the whole call, in seconds.

        Returns:
            What the workflow has published under the request's `reply_to`.

        Raises:
            TimedOutError: The request may still be handled. Repeat it with the same key and data to get its reply.
            TaskFailedError: The task has failed without a reply.
            TaskCancelledError: The task was cancelled without a reply.
            LeaseholdError: It has succeeded without a reply, or the reply is masked or of another type.

        Example:
            answer = task.request("say", "Where is my order?", str, key="message-81")
        """
        return self._client._run(self._methods.request(name, data, type, key), timeout)

    @overload
    def value[V](
        self, name: str, type: type[V], *, after: str | None = None, timeout: float | None = None
    ) -> V | None: ...
    @overload
    def value(
        self, name: str, type: object = Any, *, after: str | None = None, timeout: float | None = None
    ) -> Any: ...
    def value(self, name: str, type: object = Any, *, after: str | None = None, timeout: float | None = None) -> Any:
        """Wait for a published value.

        Args:
            name: The name in the workflow's `run.publish`.
            type: The value's type. Without one, it is plain JSON.
            after: A version from `versions`, to wait for a newer value. For the answer to a signal, use `request`.
            timeout: The limit of the whole call, in seconds.

        Returns:
            The latest value, or None if the task ends without one.

        Raises:
            LeaseholdError: The value is masked, or of another type.

        Example:
            cents = task.value("quote", int, timeout=10)
            revised = task.value("quote", int, after=task.versions["quote"], timeout=10)
        """
        return self._client._run(self._methods.value(name, type, after), timeout)

    def cancel(self, reason: str, *, timeout: float | None = None) -> api.CancelledTask:
        """Cancel the task and start its undos, unless it is cancelled already.

        Args:
            reason: Recorded in the audit log.
            timeout: The limit of the whole call, in seconds.

        Returns:
            The cancelled run.

        Raises:
            ApiError: The task has succeeded or failed, or the token may not cancel it.

        Example:
            task.cancel("ordered twice")
        """
        return self._client.cancel(self.id, reason, timeout=timeout)


class AsyncTaskHandle[T](_Handle):
    """A task with a typed result. Get one from `AsyncClient.start` or `AsyncClient.handle`.

    Attributes:
        id: The task's id.
        versions: By name, the version of the last value that `value` has returned.

    Example:
        task = await client.start(checkout, order, id="order-17")
        receipt = await task.result(timeout=60)
    """

    def __init__(self, client: AsyncClient, workflow: Callable[..., object], id: str) -> None:
        super().__init__(workflow, id)
        self._client = client

    async def result(self, *, timeout: float | None = None) -> T:
        """Wait until the task has succeeded.

        Args:
            timeout: The limit of the whole call, in seconds.

        Returns:
            What the workflow returned, as the type of its annotation.

        Raises:
            TaskFailedError: The task has failed.
            TaskCancelledError: The task was cancelled.
            LeaseholdError: It has succeeded, but its result is masked, purged or of another type.
        """
        return cast(T, await self._client._run(self._methods.result(), timeout))

    async def status(self, *, timeout: float | None = None) -> api.TaskResult:
        """Read the task's state without waiting.

        Args:
            timeout: The limit of the whole call, in seconds.

        Returns:
            The `status`, and the `cause` if the task is held up.
        """
        return await self._client.status(self.id, timeout=timeout)

    async def signal(self, name: str, data: object = None, *, key: str, timeout: float | None = None) -> api.SentSignal:
        """Send a signal. It is buffered until the workflow waits for it.

        Args:
            name: The name in the workflow's `run.signal`.
            data: A value of the type that the workflow expects.
            key: Signals with the same name and key are delivered once. Take it from your own data.
            timeout: The limit of the whole call, in seconds.

        Returns:
            The run that got the signal, and whether it was a `duplicate`.

        Raises:
            ApiError: The task does not exist (404), or it has ended or got other data under this key (409).
        """
        return await self._client._run(self._methods.signal(name, data, key), timeout)

    async def signal_with_start(
        self,
        name: str,
        data: object = None,
        *,
        key: str,
        input: object = None,
        timeout: float | None = None,
        **options: Unpack[StartOptions],
    ) -> api.SentSignal:
        """Create the task unless it exists, and send it a signal, in one transaction.

        Args:
            name: The name in the workflow's `run.signal`.
            data: A value of the type that the workflow expects.
            key: Signals with the same name and key are delivered once.
            input: The workflow's input. It must be the same in each call.
            timeout: The limit of the whole call, in seconds.
            **options: Other fields of the task, as for `start`.

        Returns:
            The run that got the signal, and whether it was a `duplicate`.

        Raises:
            ApiError: The task has ended, has another definition, or got other data under this key (409).
        """
        return await self._client._run(self._methods.signal_with_start(name, data, key, input, options), timeout)

    @overload
    async def request[V](self, name: str, data: object, type: type[V], *, key: str, timeout: float = 60) -> V: ...
    @overload
    async def request(
        self, name: str, data: object = None, type: object = Any, *, key: str, timeout: float = 60
    ) -> Any: ...
    async def request(
        self, name: str, data: object = None, type: object = Any, *, key: str, timeout: float = 60
    ) -> Any:
        """Send a signal that the workflow receives as a `leasehold.Request`, and wait for its reply.

        Args:
            name: The name in the workflow's `run.signal`.
            data: A value of the type that the workflow expects.
            type: The reply's type. Without one, it is plain JSON.
            key: Requests with the same name and key are handled once, and get the same reply.
            timeout: The limit of the whole call, in seconds.

        Returns:
            What the workflow has published under the request's `reply_to`.

        Raises:
            TimedOutError: The request may still be handled. Repeat it with the same key and data to get its reply.
            TaskFailedError: The task has failed without a reply.
            TaskCancelledError: The task was cancelled without a reply.
            LeaseholdError: It has succeeded without a reply, or the reply is masked or of another type.
        """
        return await self._client._run(self._methods.request(name, data, type, key), timeout)

    @overload
    async def value[V](
        self, name: str, type: type[V], *, after: str | None = None, timeout: float | None = None
    ) -> V | None: ...
    @overload
    async def value(
        self, name: str, type: object = Any, *, after: str | None = None, timeout: float | None = None
    ) -> Any: ...
    async def value(
        self, name: str, type: object = Any, *, after: str | None = None, timeout: float | None = None
    ) -> Any:
        """Wait for a published value.

        Args:
            name: The name in the workflow's `run.publish`.
            type: The value's type. Without one, it is plain JSON.
            after: A version from `versions`, to wait for a newer value. For the answer to a signal, use `request`.
            timeout: The limit of the whole call, in seconds.

        Returns:
            The latest value, or None if the task ends without one.

        Raises:
            LeaseholdError: The value is masked, or of another type.
        """
        return await self._client._run(self._methods.value(name, type, after), timeout)

    async def cancel(self, reason: str, *, timeout: float | None = None) -> api.CancelledTask:
        """Cancel the task and start its undos, unless it is cancelled already.

        Args:
            reason: Recorded in the audit log.
            timeout: The limit of the whole call, in seconds.

        Returns:
            The cancelled run.

        Raises:
            ApiError: The task has succeeded or failed, or the token may not cancel it.
        """
        return await self._client.cancel(self.id, reason, timeout=timeout)
