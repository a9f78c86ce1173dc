"""The clients' methods for schedules."""

from collections.abc import AsyncGenerator, Generator

from . import _methods as methods
from . import types as api

# The clients import this module.
lazy from ._async_client import AsyncClient
lazy from ._client import Client


class Schedules:
    """The type of `Client.schedules`. A submitter's token needs `schedules=own`, and finds only its own schedules.

    Example:
        client.schedules.pause("nightly", reason="warehouse maintenance")
    """

    def __init__(self, client: Client) -> None:
        self._client = client

    def create(self, schedule: api.NewSchedule, *, timeout: float | None = None) -> api.Done:
        """Create a schedule, unless one with the same name and definition exists.

        Args:
            schedule: Its fields. With `replace`, it updates an existing schedule to this definition.
            timeout: The limit of the whole call, in seconds.

        Returns:
            A `warning` if no worker serves the task.

        Raises:
            ApiError: With status 409, the name is not yours, or has another definition and `replace` is not set.

        Example:
            client.schedules.create({"name": "nightly", "cron": "@daily", "task": {"workflow": "report"}})
        """
        return self._client._run(methods.create_schedule(schedule), timeout)

    def list(self, *, timeout: float | None = None) -> Generator[api.ScheduleView]:
        """List schedules, without their input.

        Args:
            timeout: The limit of the whole call, in seconds.

        Yields:
            The schedules, newest first. Pages are fetched as you iterate.

        Example:
            names = [schedule["name"] for schedule in client.schedules.list()]
        """
        return self._client._list(methods.schedules(), timeout)

    def get(self, name: str, *, timeout: float | None = None) -> api.ScheduleView:
        """Read a schedule.

        Args:
            name: The schedule's name.
            timeout: The limit of the whole call, in seconds.

        Returns:
            Its definition, state and last task.

        Example:
            print(client.schedules.get("nightly")["state"])
        """
        return self._client._run(methods.get_schedule(name), timeout)

    def update(self, name: str, update: api.ScheduleUpdate, *, timeout: float | None = None) -> api.Done:
        """Change a schedule in place.

        Args:
            name: The schedule's name.
            update: The fields to change. A `task` replaces the whole template.
            timeout: The limit of the whole call, in seconds.

        Returns:
            A `warning` if no worker serves the new task.

        Example:
            client.schedules.update("nightly", {"jitter": "10m"})
        """
        return self._client._run(methods.update_schedule(name, update), timeout)

    def trigger(self, name: str, *, key: str, reason: str = "", timeout: float | None = None) -> api.TriggeredTask:
        """Create a schedule's task now, also while the schedule is paused.

        Args:
            name: The schedule's name.
            key: Calls with the same key create one task.
            reason: Recorded in the audit log.
            timeout: The limit of the whole call, in seconds.

        Returns:
            The task's id, and whether it `existed`.

        Raises:
            ApiError: With status 409, the overlap policy forbids another task now.

        Example:
            client.schedules.trigger("nightly", key="backfill-1")
        """
        return self._client._run(methods.trigger_schedule(name, key, reason), timeout)

    def pause(self, name: str, *, reason: str = "", timeout: float | None = None) -> None:
        """Stop a schedule from creating tasks.

        Args:
            name: The schedule's name.
            reason: Recorded in the audit log.
            timeout: The limit of the whole call, in seconds.

        Example:
            client.schedules.pause("nightly")
        """
        self._client._run(methods.change_schedule("pause", name, reason), timeout)

    def resume(self, name: str, *, reason: str = "", timeout: float | None = None) -> None:
        """Continue a paused schedule at its next future tick.

        Args:
            name: The schedule's name.
            reason: Recorded in the audit log.
            timeout: The limit of the whole call, in seconds.

        Example:
            client.schedules.resume("nightly")
        """
        self._client._run(methods.change_schedule("resume", name, reason), timeout)

    def delete(self, name: str, *, reason: str = "", timeout: float | None = None) -> bool:
        """Delete a schedule, if it exists. Its tasks go on.

        Args:
            name: The schedule's name.
            reason: Recorded in the audit log.
            timeout: The limit of the whole call, in seconds.

        Returns:
            False if you have no such schedule, which may be because of an attempt whose response was lost.

        Example:
            client.schedules.delete("nightly")
        """
        return self._client._run(methods.delete_schedule(name, reason), timeout)


class AsyncSchedules:
    """The type of `AsyncClient.schedules`. It has the methods of `Schedules`.

    Example:
        await client.schedules.pause("nightly", reason="warehouse maintenance")
    """

    def __init__(self, client: AsyncClient) -> None:
        self._client = client

    async def create(self, schedule: api.NewSchedule, *, timeout: float | None = None) -> api.Done:
        """Create a schedule, unless one with the same name and definition exists.

        Args:
            schedule: Its fields. With `replace`, it updates an existing schedule to this definition.
            timeout: The limit of the whole call, in seconds.

        Returns:
            A `warning` if no worker serves the task.

        Raises:
            ApiError: With status 409, the name is not yours, or has another definition and `replace` is not set.
        """
        return await self._client._run(methods.create_schedule(schedule), timeout)

    def list(self, *, timeout: float | None = None) -> AsyncGenerator[api.ScheduleView]:
        """List schedules, without their input.

        Args:
            timeout: The limit of the whole call, in seconds.

        Yields:
            The schedules, newest first. Pages are fetched as you iterate.
        """
        return self._client._list(methods.schedules(), timeout)

    async def get(self, name: str, *, timeout: float | None = None) -> api.ScheduleView:
        """Read a schedule.

        Args:
            name: The schedule's name.
            timeout: The limit of the whole call, in seconds.

        Returns:
            Its definition, state and last task.
        """
        return await self._client._run(methods.get_schedule(name), timeout)

    async def update(self, name: str, update: api.ScheduleUpdate, *, timeout: float | None = None) -> api.Done:
        """Change a schedule in place.

        Args:
            name: The schedule's name.
            update: The fields to change. A `task` replaces the whole template.
            timeout: The limit of the whole call, in seconds.

        Returns:
            A `warning` if no worker serves the new task.
        """
        return await self._client._run(methods.update_schedule(name, update), timeout)

    async def trigger(
        self, name: str, *, key: str, reason: str = "", timeout: float | None = None
    ) -> api.TriggeredTask:
        """Create a schedule's task now, also while the schedule is paused.

        Args:
            name: The schedule's name.
            key: Calls with the same key create one task.
            reason: Recorded in the audit log.
            timeout: The limit of the whole call, in seconds.

        Returns:
            The task's id, and whether it `existed`.

        Raises:
            ApiError: With status 409, the overlap policy forbids another task now.
        """
        return await self._client._run(methods.trigger_schedule(name, key, reason), timeout)

    async def pause(self, name: str, *, reason: str = "", timeout: float | None = None) -> None:
        """Stop a schedule from creating tasks.

        Args:
            name: The schedule's name.
            reason: Recorded in the audit log.
            timeout: The limit of the whole call, in seconds.
        """
        await self._client._run(methods.change_schedule("pause", name, reason), timeout)

    async def resume(self, name: str, *, reason: str = "", timeout: float | None = None) -> None:
        """Continue a paused schedule at its next future tick.

        Args:
            name: The schedule's name.
            reason: Recorded in the audit log.
            timeout: The limit of the whole call, in seconds.
        """
        await self._client._run(methods.change_schedule("resume", name, reason), timeout)

    async def delete(self, name: str, *, reason: str = "", timeout: float | None = None) -> bool:
        """Delete a schedule, if it exists. Its tasks go on.

        Args:
            name: The schedule's name.
            reason: Recorded in the audit log.
            timeout: The limit of the whole call, in seconds.

        Returns:
            False if you have no such schedule, which may be because of an attempt whose response was lost.
        """
        return await self._client._run(methods.delete_schedule(name, reason), timeout)
