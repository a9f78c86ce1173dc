from .types import ErrorModel, ErrorModelType, FailureCode, TaskResult


class LeaseholdError(Exception):
    """The base of this package's errors. An invalid argument is a ValueError.

    Example:
        try:
            task.result(timeout=60)
        except leasehold.LeaseholdError as error:
            print("no result:", error)
    """


class ApiError(LeaseholdError):
    """The server refused the request. Decide by `type` or `status`, not by the message.

    Args:
        status: The HTTP status.
        problem: The response's body.

    Attributes:
        type: The problem's type, such as "urn:leasehold:problem:task-conflict".

    Example:
        try:
            client.status("order-17")
        except leasehold.ApiError as error:
            if error.status != 404:
                raise
    """

    def __init__(self, status: int, problem: ErrorModel) -> None:
        super().__init__(status, problem)
        self.status = status
        self.problem = problem
        self.type: ErrorModelType = problem.get("type", "about:blank")

    def __str__(self) -> str:
        fields = "".join(f"; {e.get('location')}: {e.get('message')}" for e in self.problem.get("errors") or [])
        return f"HTTP {self.status}: {self.problem.get('detail', 'not a response of the API')}{fields}"


class UnavailableError(LeaseholdError):
    """Every attempt failed for `retry_for`. A write may have been applied, and is safe to repeat.

    Example:
        try:
            client.start(checkout, order, id="order-17")
        except leasehold.UnavailableError:
            print("try again later, with the same id")
    """


class TimedOutError(LeaseholdError, TimeoutError):
    """`timeout` has passed. The task continues. A write may have been applied, and is safe to repeat.

    Example:
        try:
            task.result(timeout=5)
        except leasehold.TimedOutError:
            print("waiting for", task.status().get("cause"))
    """


class TaskFailedError(LeaseholdError):
    """The task has failed.

    Args:
        result: The task's state, with its `failure`.

    Attributes:
        code: Why it failed, such as "denied" or "timeout".

    Example:
        try:
            task.result()
        except leasehold.TaskFailedError as error:
            if error.code != "denied":
                raise
    """

    def __init__(self, result: TaskResult) -> None:
        super().__init__(result)
        self.result = result
        self.code: FailureCode | None = result.get("failure_code")

    def __str__(self) -> str:
        return f"task {self.result['task_id']} failed: {self.result.get('failure')}"


class TaskCancelledError(LeaseholdError):
    """The task was cancelled.

    Args:
        result: The task's state.

    Example:
        try:
            task.result()
        except leasehold.TaskCancelledError as error:
            print(error.result["task_id"], "was cancelled")
    """

    def __init__(self, result: TaskResult) -> None:
        super().__init__(result)
        self.result = result

    def __str__(self) -> str:
        return f"task {self.result['task_id']} was cancelled"
