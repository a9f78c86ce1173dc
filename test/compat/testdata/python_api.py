"""Prints the public API of the package leasehold, one fact on each line."""

import ast
import importlib
import inspect
import pkgutil
import typing
from collections.abc import Callable, Iterator

import leasehold

# The library creates these objects, so their constructors are private.
PROVIDED = {"Env", "Future", "Run", "Step", "Task", "Tool"}


def is_public(name: str) -> bool:
    return not name.startswith("_")


def is_ours(value: object) -> bool:
    return str(getattr(value, "__module__", "")).partition(".")[0] == "leasehold"


def function_facts(path: str, function: Callable[..., object]) -> Iterator[str]:
    """A parameter is required only if no overload can do without it."""
    required: list[set[str]] = []
    for variant in typing.get_overloads(function) or [function]:
        required.append(set())
        for position, parameter in enumerate(inspect.signature(variant).parameters.values()):
            ways = []
            if parameter.kind in (parameter.VAR_POSITIONAL, parameter.VAR_KEYWORD):
                yield f"{path} takes {parameter.kind.description} arguments"
                continue
            if parameter.kind != parameter.KEYWORD_ONLY:
                ways.append(f"argument {position}")
            if parameter.kind != parameter.POSITIONAL_ONLY:
                ways.append(f"{parameter.name}=")
            yield from (f"{path} takes {way}" for way in ways)
            if len(ways) == 2:
                yield f"{path} takes {parameter.name} at {position}"
            if parameter.default is parameter.empty:
                required[-1].add(ways[0])
    yield from (f"{path} requires {way}" for way in set.intersection(*required))


def assigned_attributes(cls: type) -> Iterator[str]:
    for node in ast.walk(ast.parse(inspect.getsource(cls))):
        match node:
            case ast.Attribute(value=ast.Name(id="self"), ctx=ast.Store()):
                yield node.attr


def class_facts(path: str, cls: type) -> Iterator[str]:
    if typing.is_typeddict(cls):
        yield from (f"{path}.{key}" for key in cls.__annotations__)
        return
    special = {"__aenter__", "__aexit__", "__await__", "__enter__", "__exit__"}
    if cls.__name__ not in PROVIDED:
        special.add("__init__")
    for base in cls.__mro__:
        if issubclass(base, BaseException) and is_public(base.__name__):
            yield f"{path} is a {base.__name__}"
        if not is_ours(base):
            continue
        for name in [*vars(base), *inspect.get_annotations(base), *assigned_attributes(base)]:
            if is_public(name) or name in special:
                yield from facts(f"{path}.{name}", getattr(cls, name, None))


def facts(path: str, value: object) -> Iterator[str]:
    yield path
    if inspect.isclass(value):
        yield from class_facts(path, value)
    elif inspect.isfunction(value):
        yield from function_facts(path, value)


def package_facts() -> Iterator[str]:
    # At run time, the package's __all__ lacks the names that need the extra "app".
    source = ast.parse(inspect.getsource(leasehold))
    for node in source.body:
        match node:
            case ast.Assign(targets=[ast.Name(id="__all__")]):
                for name in ast.literal_eval(node.value):
                    yield from facts(f"leasehold.{name}", getattr(leasehold, name))
    for found in pkgutil.iter_modules(leasehold.__path__):
        if is_public(found.name):
            module = importlib.import_module(f"leasehold.{found.name}")
            defined = [name for name in vars(module) if is_public(name) and not hasattr(typing, name)]
            for name in getattr(module, "__all__", defined):
                yield from facts(f"{module.__name__}.{name}", getattr(module, name))


if __name__ == "__main__":
    print(*sorted(set(package_facts())), sep="\n")
