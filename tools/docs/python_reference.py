"""Writes docs/reference/python from the package's docstrings. With --check, it only compares.

It fails for a public name that is on no page, or has no example.
"""

import argparse
import re
import sys
import textwrap
from collections.abc import Iterator
from pathlib import Path

import griffe

ROOT = Path(__file__).resolve().parents[2]
PAGES = {
    "app": ("Apps and tools", "App Tool Undo idempotency_key remote_id tenant"),
    "run": ("Steps", "Run Step Future Received Request ConfiguredTool progress safe_id"),
    "errors": (
        "Errors",
        "RejectedError NotExecutedError BusyError InProgressError AbsentError PermanentError "
        "StepError CallError RepeatError ChildError StepTimeoutError "
        "TaskFailedError TaskCancelledError TimedOutError UnavailableError ApiError LeaseholdError",
    ),
    "client": ("Client", "Client TaskHandle Schedules AsyncClient AsyncTaskHandle AsyncSchedules"),
    "testing": ("Testing", "testing.Env testing.Task testing.tool_call"),
}
# Only asyncio calls these.
COROUTINE_METHODS = {"Step.send", "Step.throw", "Step.close"}
# The reference leaves out an argument whose description begins with this word.
DEPRECATED = "Deprecated."


def resolve(member: griffe.Object | griffe.Alias) -> griffe.Object:
    return member.final_target if isinstance(member, griffe.Alias) else member


def public_members(owner: griffe.Object) -> list[griffe.Object]:
    return [resolve(m) for name, m in owner.members.items() if not name.startswith("_") and not m.is_alias]


def fenced(code: str) -> str:
    return f"```python\n{code}\n```"


def item(name: str, annotation: object, description: str) -> str:
    kind = "" if str(annotation) in ("None", "Any", "object") else f" (`{annotation}`)"
    return f"- `{name}`{kind}: {' '.join(description.split())}".removesuffix(": ")


def parameter_list(member: griffe.Class | griffe.Function) -> str:
    text = member.docstring.value if member.docstring else ""
    parameters = [parameter for parameter in member.parameters if f" {parameter.name}: {DEPRECATED}" not in text]
    parts: list[str] = []
    for parameter in parameters:
        match parameter.kind:
            case griffe.ParameterKind.var_positional:
                parts.append(f"*{parameter.name}")
            case griffe.ParameterKind.var_keyword:
                parts.append(f"**{parameter.name}")
            case kind:
                if kind is griffe.ParameterKind.keyword_only and not any(part.startswith("*") for part in parts):
                    parts.append("*")
                parts.append(parameter.name + ("" if parameter.default is None else f"={parameter.default}"))
    positional = sum(parameter.kind is griffe.ParameterKind.positional_only for parameter in parameters)
    if positional > 1:  # the first is self
        parts.insert(positional, "/")
    return ", ".join(part for part in parts if part != "self")


def signature(path: str, member: griffe.Object) -> str:
    """Return the signature without the types of its parameters, which the list of arguments has."""
    if isinstance(member, griffe.Class):
        # Users get the other classes from the package, so their constructors are private.
        constructed = member.docstring and "\nArgs:" in member.docstring.value
        return f"class {path}({parameter_list(member)})" if constructed else f"class {path}"
    if not isinstance(member, griffe.Function):
        return path
    call = f"{path}({parameter_list(member)})"
    decorators = {decorator.callable_path for decorator in member.decorators}
    if "contextlib.asynccontextmanager" in decorators:
        return f"async with {call}"
    if "contextlib.contextmanager" in decorators:
        return f"with {call}"
    returns = str((member.overloads or [member])[0].returns).replace("api.", "types.")
    return f"{'async ' if 'async' in member.labels else ''}{call} -> {returns}"


def sections(member: griffe.Object, text: str) -> Iterator[str]:
    for section in griffe.Docstring(text, parent=member).parse("google", warnings=False):
        match section:
            case griffe.DocstringSectionText():
                yield section.value
            case griffe.DocstringSectionParameters() | griffe.DocstringSectionAttributes():
                yield f"**{section.kind.value.title()}**"
                current = [part for part in section.value if not part.description.startswith(DEPRECATED)]
                yield "\n".join(item(part.name, part.annotation, part.description) for part in current)
            case griffe.DocstringSectionRaises():
                yield "**Raises**"
                yield "\n".join(item(str(part.annotation), None, part.description) for part in section.value)
            case griffe.DocstringSectionReturns() | griffe.DocstringSectionYields():
                yield f"**{section.kind.value.title()}:** {' '.join(part.description for part in section.value)}"
            case _:
                sys.exit(f"{member.path}: the docstring has an unknown section, {section.title or section.kind.value}")


def fields(owner: griffe.Object, described: str = "") -> str:
    return "\n".join(
        item(field.name, field.annotation, field.docstring.value if field.docstring else "")
        for field in public_members(owner)
        if isinstance(field, griffe.Attribute) and "property" not in field.labels and f" {field.name}:" not in described
    )


def entry(heading: str, path: str, member: griffe.Object) -> Iterator[str]:
    text, _, example = (member.docstring.value if member.docstring else "").partition("\nExample:\n")
    if not example:
        sys.exit(f"{member.filepath}: the docstring of {path} needs an Example")
    summary, *details = sections(member, text)
    yield from (heading, f"`{signature(path, member)}`", summary, fenced(textwrap.dedent(example)), *details)
    if isinstance(member, griffe.Class):
        if attributes := fields(member, text):
            yield from ("**Attributes**", attributes)
        if member.name.endswith("Error"):
            yield f"**Subclass of** {', '.join(f'`{base}`' for base in member.bases)}."


def entries(package: griffe.Object, name: str) -> Iterator[str]:
    """Yield the paragraphs about a class with its methods, or about a function."""
    owner = resolve(package[name])
    yield from entry(f"## `{owner.name}`", f"leasehold.{name}", owner)
    methods = [member for member in public_members(owner) if member.is_function or "property" in member.labels]
    if name.startswith("Async"):
        blocking = package[name.removeprefix("Async")]
        shared = [method.name for method in methods if method.name in blocking.members]
        links = ", ".join(f"[`{method}`](#{blocking.name.lower()}{method})" for method in shared)
        yield f"**Methods**, with the arguments of `{blocking.name}`: {links}."
        methods = [method for method in methods if method.name not in shared]
    for method in methods:
        path = f"{owner.name}.{method.name}"
        if path not in COROUTINE_METHODS:
            yield from entry(f"### `{path}`", path, method)


def types(module: griffe.Object) -> Iterator[str]:
    yield "`leasehold.types` describes the dicts that the [client](client.md) takes and returns."
    for member in sorted(public_members(module), key=lambda member: member.name):
        yield f"## `{member.name}`"
        if member.docstring:
            yield member.docstring.value.replace("\n- ", "\n\n- ", 1)
        if not isinstance(member, griffe.Attribute):
            yield fields(member)
        elif not member.docstring or "\n- " not in member.docstring.value:
            yield f"`{member.value}`"


def page(title: str, paragraphs: Iterator[str]) -> str:
    head = [f"# {title} in Python", "<!-- Generated from the docstrings by `make python-reference`. -->"]
    head.append("The [Python reference](../python.md) has the shared rules.")
    return "\n\n".join([*head, *paragraphs]).replace("(`api.", "(`types.") + "\n"


def exported(module: griffe.Object) -> list[str]:
    """Return the first value of __all__. At run time, the package shortens it to what needs no Pydantic."""
    return re.findall(r'"(\w+)"', module.source.split("__all__ = [")[1].split("]")[0])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--check", action="store_true")
    check = parser.parse_args().check
    package = resolve(griffe.load("leasehold", search_paths=[ROOT / "clients/python/src"], allow_inspection=False))
    public = {*exported(package), *(f"testing.{name}" for name in exported(package["testing"]))}
    if missing := public - {name for _, names in PAGES.values() for name in names.split()}:
        sys.exit(f"{', '.join(sorted(missing))} has no entry: add it to PAGES in {__file__}")
    pages = {"types": page("Types", types(package["types"]))}
    for stem, (title, names) in PAGES.items():
        pages[stem] = page(title, (text for name in names.split() for text in entries(package, name)))
    for stem, text in pages.items():
        file = ROOT / f"docs/reference/python/{stem}.md"
        if not check:
            file.write_text(text, "utf-8")
        elif not file.exists() or file.read_text("utf-8") != text:
            sys.exit(f"{file.relative_to(ROOT)} is out of date: run make python-reference")


if __name__ == "__main__":
    main()
