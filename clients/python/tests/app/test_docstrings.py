"""Every public name has a docstring that lists its arguments."""

import inspect
import re
from collections.abc import Iterator

import leasehold
import leasehold.testing
import leasehold.types
from leasehold._app.tool import AsyncTool, SyncTool

# Users get these from the package, so the arguments of their constructors are private.
NOT_CONSTRUCTED = (
    leasehold.AsyncSchedules,
    leasehold.AsyncTaskHandle,
    leasehold.ConfiguredTool,
    leasehold.Future,
    leasehold.Run,
    leasehold.Schedules,
    leasehold.Step,
    leasehold.TaskHandle,
    leasehold.Tool,
    leasehold.testing.Env,
    leasehold.testing.Task,
)


def is_ours(value: object) -> bool:
    return str(getattr(value, "__module__", "")).startswith("leasehold")


def arguments(function: object) -> set[str]:
    if not inspect.isfunction(function):
        return set()
    return set(inspect.signature(function).parameters) - {"self", "cls"}


def check(name: str, doc: str | None, expected: set[str]) -> Iterator[str]:
    if not doc or doc.startswith(f"{name}("):  # a dataclass without a docstring gets its signature as one
        yield f"{name} has no docstring"
        return
    section = "".join(re.findall(r"(?m)^Args:\n((?: .*\n?)+)", inspect.cleandoc(doc)))
    for argument in sorted(expected - set(re.findall(r"(?m)^    \**(\w+):", section))):
        yield f"{name} does not list {argument}"


def problems(value: object) -> Iterator[str]:
    if inspect.isfunction(value):
        yield from check(value.__qualname__, value.__doc__, arguments(value))
    elif isinstance(value, property):
        yield from problems(value.fget)
    elif isinstance(value, type):
        constructor = None if issubclass(value, NOT_CONSTRUCTED) else inspect.getattr_static(value, "__init__")
        yield from check(value.__name__, value.__doc__, arguments(constructor))
        for base in filter(is_ours, value.__mro__):
            for name, member in vars(base).items():
                if not name.startswith("_"):
                    yield from problems(getattr(member, "__func__", member))


def test_public_names_are_documented() -> None:
    public = [getattr(leasehold, name) for name in [*leasehold.__all__, *vars(leasehold)["_OF_APP"]]]
    public += [getattr(leasehold.testing, name) for name in leasehold.testing.__all__]
    public += filter(is_ours, vars(leasehold.types).values())
    public += [AsyncTool, SyncTool, *leasehold.Step.__subclasses__()]  # public methods return these
    found = sorted({problem for value in public for problem in problems(value)})
    assert not found, "\n".join(found)
