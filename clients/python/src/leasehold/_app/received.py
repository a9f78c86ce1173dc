from dataclasses import dataclass
from typing import Generic, TypeVar

T_co = TypeVar("T_co", covariant=True)


@dataclass(frozen=True)
class Received(Generic[T_co]):  # noqa: UP046 (pyright infers that a dataclass is invariant)
    """A signal that `run.try_signal` has found. It is true whatever its data is, even None.

    Args:
        data: The signal's data.

    Example:
        if stop := await run.try_signal("stop", "stop", str):
            print("stopped because", stop.data)
    """

    data: T_co
