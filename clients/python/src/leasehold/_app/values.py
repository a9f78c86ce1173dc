"""Conversion between typed values and JSON."""

import contextlib
import dataclasses
import functools
import inspect
import math
import re
import typing
from collections import deque
from collections.abc import Awaitable, Callable, Collection, Coroutine, Iterable, Iterator, Mapping
from datetime import datetime
from itertools import chain, islice, repeat
from typing import Any

import pydantic
from pydantic.json_schema import GenerateJsonSchema
from pydantic_core import core_schema, to_jsonable_python

from . import exact, wire
from .annotations import type_of
from .errors import ArgumentsError, PermanentError, permanent_bug
from .notices import warn_once

_MAX_FIELDS = 500
_MAX_DEPTH = 100
_ALIASES = "x-aliases"
_STARS = "**********"
_UNKNOWN_MEMBER = ("extra_forbidden", "unexpected_keyword_argument")
Schema = dict[str, Any]


class MisfitError(PermanentError):
    """A value does not fit its type. Unlike Pydantic's error, it does not quote the value."""

    def __init__(self, field: str, problem: str) -> None:
        super().__init__(f"{field}: {problem}" if field else problem)
        self.field = field


class UnstorableError(MisfitError):
    """JSON cannot hold a value. `problem` names the cure, and has no text from the user's code or data."""

    def __init__(self, field: str, problem: str) -> None:
        super().__init__(field, problem)
        self.problem = problem

    @staticmethod
    def of(error: Exception) -> UnstorableError:
        """Convert any error of encoding. The text of a serializer or a validator is dropped: it may quote the value."""
        if isinstance(error, UnstorableError):
            return error
        field = error.field if isinstance(error, MisfitError) else ""
        return UnstorableError(field, "it cannot be written as its declared type. Check that type and its serializers")


class _Schemas(GenerateJsonSchema):
    def field_title_should_be_set(self, schema: object) -> bool:
        return False

    def decimal_schema(self, schema: core_schema.DecimalSchema) -> Schema:
        # Pydantic's pattern has a lookahead, which the worker's regular expressions lack.
        return {"type": ["string", "number"], "pattern": r"^[+-]?[0-9.]+([eE][+-]?[0-9]+)?$"}

    def handle_invalid_for_json_schema(self, schema: object, error_info: str) -> Schema:
        return {}


class _SchemasWithAliases(_Schemas):
    """Adds the names under which each field is read."""

    def generate_inner(self, schema: Any) -> Schema:
        generated = super().generate_inner(schema)
        choices = schema.get("validation_alias")
        if isinstance(choices, list):  # AliasChoices gives a path for each choice
            return {**generated, _ALIASES: [path[0] for path in choices if isinstance(path, list) and len(path) == 1]}
        return generated

    def emit_warning(self, kind: str, detail: str) -> None:
        """The type's other schema has given the same warnings."""


class Codec:
    """Reads and writes the values of one type."""

    def __init__(self, annotation: Any) -> None:
        self._adapter: pydantic.TypeAdapter[Any] = pydantic.TypeAdapter(annotation)
        self.untyped = annotation is Any or isinstance(annotation, typing.TypeVar)
        self.schema = self._adapter.json_schema(schema_generator=_Schemas)
        self._fields = list(dict.fromkeys(".".join(path) for path, _ in islice(_fields(self.schema), _MAX_FIELDS)))
        name = annotation.__name__ if isinstance(annotation, type) else re.sub(" at 0x[0-9a-f]+", "", str(annotation))
        # The worker journals the fields, and so notices a renamed one.
        self.type = wire.ValueType(name=name, fields=self._fields, required=self._refuses_null())
        self.void = self.schema == {"type": "null"}

    def encode(self, value: object) -> Any:
        """Return a value as JSON data, whether or not it fits the type."""
        try:
            data = self._adapter.dump_python(value, mode="json", by_alias=True, round_trip=True, warnings=False)
        except (TypeError, ValueError) as error:
            raise _find_unstorable(value, "", set()) or MisfitError("", str(error)) from None
        return _correct(data, value, "")

    def encode_checked(self, value: object) -> Any:
        """Like encode, but refuse what could not be read back."""
        data = self.encode(value)
        if not self.untyped and (once := self.encode(self.decode(data))) != data:
            # A value is validated at each hop, so the second time must change nothing.
            for field, _ in _differences(once, self.encode(self.decode(once)), ""):
                raise MisfitError(field, "a validator changes it each time that it is read")
        return data

    def encode_valid(self, value: object, what: str) -> Any:
        """Like encode_checked, for a workflow. `what` names the value."""
        try:
            return self.encode_checked(value)
        except MisfitError as error:
            raise permanent_bug("a value does not fit its type or JSON", f"{what}: {error}") from None

    def encode_request(self, value: object, what: str) -> Any:
        """Like encode_valid, for the arguments of a call, or the input of another run."""
        try:
            return self.encode_valid(value, what)
        except PermanentError as error:
            raise ArgumentsError(str(error)) from None

    @functools.cached_property
    def history(self) -> list[wire.FieldHistory]:
        """The defaults and aliases of the fields. With them, a replay knows a request that older code has made."""
        schema = self._adapter.json_schema(schema_generator=_SchemasWithAliases, mode="serialization")
        history = []
        for path, field in islice(_fields(schema), _MAX_FIELDS):
            entry = wire.FieldHistory(path="/" + "/".join(path))
            if field.get("default"):  # the worker knows the empty values
                entry["default"] = field["default"]
            if aliases := [alias for alias in field.get(_ALIASES, []) if alias != path[-1]]:
                entry["aliases"] = aliases
            if len(entry) > 1:
                history.append(entry)
        return history

    def decode(self, data: object, extra: typing.Literal["forbid"] | None = None) -> Any:
        if self.untyped:
            return data
        try:
            return self._validate(data, extra)
        except pydantic.ValidationError as error:
            first = error.errors(include_input=False)[0]
            raise MisfitError(".".join(map(str, first["loc"])), first["msg"]) from None
        except Exception as error:
            raise MisfitError("", f"a validator raised {type(error).__name__}") from error

    def _validate(self, data: object, extra: typing.Literal["forbid"] | None) -> Any:
        try:
            text = exact.plain(data)
        except TypeError:  # Pydantic's parser would round a number
            return self._adapter.validate_python(data, strict=False, extra=extra)
        return self._adapter.validate_json(text, extra=extra)

    def find_misspelled(self, data: object, skip: str | None = None) -> MisfitError | None:
        """Find a member that decoding ignores, although it is a field in another spelling.

        Other unknown members pass, because webhooks and newer releases add them. data must fit the type. `skip` names a
        member at the top that is not searched.
        """
        if skip and isinstance(data, dict):
            searched: object = {name: member for name, member in data.items() if name != skip}
        else:
            searched = data
        suspects = list(_other_spellings(self.schema, self.schema, searched, ())) if self._fields else []
        if not suspects:
            return None
        # An alias or a validator may read such a member. Only Pydantic knows.
        try:
            self._validate(data, "forbid")
        except pydantic.ValidationError as error:
            ignored = {e["loc"][-1] for e in error.errors(include_input=False) if e["type"] in _UNKNOWN_MEMBER}
            for path, member in suspects:
                if member in ignored:
                    return MisfitError(".".join(path), f'it is misspelled as "{member}"')
        return None

    def keeps_all(self, data: object) -> bool:
        """Report whether the type has every field of data that it can decode."""
        try:
            if self._fields:
                self.decode(data, extra="forbid")
        except MisfitError:
            return False
        return True

    def refuse_dropped(self, data: object, kept: object) -> None:
        """Raise if decoding drops a field of data. `kept` is the decoded value, encoded again.

        Neither test is enough alone: a field under an old alias is not in `kept`, and "forbid"
        overrules a model that allows extra fields.
        """
        if any(missing for _, missing in _differences(kept, data, "")):
            self.decode(data, extra="forbid")

    def refuse_defaults(self, data: object, value: object) -> None:
        """Raise if decoding data has filled in a field. Beside a dropped one, that is a rename."""
        for field, missing in _differences(data, self.encode(value), ""):
            if missing:
                raise MisfitError(field, "the value lacks it, and has a field that the type lacks")

    def describe(self, misfit: MisfitError) -> wire.Misfit:
        """No data rule masks the field of a blocked run, so it gets no key of a dict."""
        names = {"", *".".join(self._fields).split(".")}
        field = ".".join(name if name in names else "*" for name in misfit.field.split("."))
        return {"field": field, "problem": str(misfit)}

    def example(self, schema: Schema | None = None, depth: int = 0) -> object:
        """Return an empty value, which an operator fills in to answer a question."""
        schema = _resolve(self.schema, self.schema if schema is None else schema)
        if "properties" in schema and depth < 5:
            return {name: self.example(field, depth + 1) for name, field in schema["properties"].items()}
        empty = {"string": "", "integer": 0, "number": 0, "boolean": False, "array": [], "object": {}}
        return schema.get("default", empty.get(str(schema.get("type"))))

    def _refuses_null(self) -> bool:
        schema = _resolve(self.schema, self.schema)
        return all(choice and choice.get("type") != "null" for choice in schema.get("anyOf", [schema]))


def _resolve(root: Schema, schema: Schema) -> Schema:
    definitions: dict[str, Schema] = root.get("$defs", {})
    return definitions.get(schema.get("$ref", "").removeprefix("#/$defs/"), schema)


def _fields(root: Schema) -> Iterator[tuple[tuple[str, ...], Schema]]:
    """Yield the path and the schema of each field. A star stands for the items of a list or dict."""

    def walk(schema: object, path: tuple[str, ...], outer: tuple[int, ...]) -> Iterator[tuple[tuple[str, ...], Schema]]:
        if not isinstance(schema, dict) or id(schema := _resolve(root, schema)) in outer:
            return
        outer += (id(schema),)
        for name, field in schema.get("properties", {}).items():
            yield (*path, name), field
            yield from walk(field, (*path, name), outer)
        for choice in schema.get("anyOf", []) + schema.get("oneOf", []):
            yield from walk(choice, path, outer)
        for item in [schema.get("items"), schema.get("additionalProperties"), *schema.get("prefixItems", [])]:
            yield from walk(item, (*path, "*"), outer)

    return walk(root, (), ())


def _fold(name: str) -> str:
    """Drop a name's case and its separators. A leading one stays, because "_id" and "id" are often two members."""
    return (name[:1] + re.sub("[_ -]", "", name[1:])).lower()


def _other_spellings(
    root: Schema, schema: object, data: object, path: tuple[str, ...]
) -> Iterator[tuple[tuple[str, ...], str]]:
    """Yield the path of each field for which data has a member in another spelling, and that member's name."""
    if not isinstance(schema, dict) or not isinstance(data, dict | list):
        return
    schema = _resolve(root, schema)
    for choice in schema.get("anyOf", []) + schema.get("oneOf", []):
        yield from _other_spellings(root, choice, data, path)
    if isinstance(data, list):
        schemas = chain(schema.get("prefixItems", []), repeat(schema.get("items")))
        for item, item_schema in zip(data, schemas, strict=False):
            yield from _other_spellings(root, item_schema, item, (*path, "*"))
        return
    fields: dict[str, object] = schema.get("properties", {})
    for name, member in data.items():
        if name in fields:
            yield from _other_spellings(root, fields[name], member, (*path, name))
            continue
        yield from _other_spellings(root, schema.get("additionalProperties"), member, (*path, "*"))
        for field in fields:
            # A sender may write both spellings while a field is being renamed.
            if _fold(field) == _fold(name) and data.get(field, ...) != member:
                yield (*path, field), name


def _differences(old: object, new: object, path: str) -> Iterator[tuple[str, bool]]:
    """Yield each field of new that differs in old, and whether old lacks it."""
    if isinstance(old, list) and isinstance(new, list):
        old, new = dict(enumerate(old)), dict(enumerate(new))
    if isinstance(old, dict) and isinstance(new, dict):
        for key, item in new.items():
            yield from _differences(old.get(key, ...), item, f"{path}.{key}")
    elif old != new:
        yield path[1:], old is ...


def _find_unstorable(value: object, path: str, outer: set[int]) -> UnstorableError | None:
    """Find the part of a value that Pydantic cannot write. Pydantic's own error has no path."""
    with contextlib.suppress(TypeError, ValueError):
        to_jsonable_python(value)
        return None
    if id(value) in outer or len(outer) > _MAX_DEPTH:
        return UnstorableError(path[1:], "it contains itself, or is nested too deeply. Use an id instead")
    parts: Iterable[tuple[object, object]]
    if isinstance(value, pydantic.RootModel):
        return _find_unstorable(value.root, path, outer | {id(value)})
    if isinstance(value, Mapping):
        parts = value.items()
    elif isinstance(value, list | tuple | set | frozenset | deque):
        parts = enumerate(value)
    elif isinstance(value, pydantic.BaseModel):
        fields = type(value).model_fields
        parts = [(f.alias or name, getattr(value, name, None)) for name, f in fields.items() if not f.exclude]
    elif dataclasses.is_dataclass(value):
        parts = [(field.name, getattr(value, field.name, None)) for field in dataclasses.fields(value)]
    elif isinstance(value, bytes | bytearray):
        return UnstorableError(path[1:], "JSON has no binary data. Use base64, or a reference to the data")
    else:
        kind = f"{type(value).__module__}.{type(value).__qualname__}".removeprefix("builtins.")
        return UnstorableError(path[1:], f"JSON has no {kind}. Convert it to an int, float, str, list or dict")
    found = (_find_unstorable(part, f"{path}.{name}", outer | {id(value)}) for name, part in parts)
    return next(filter(None, found), None)


def _correct(data: Any, value: Any, path: str) -> Any:
    """Correct Pydantic's JSON for a value, where it would lose data or differ between two processes."""
    if isinstance(value, float) and not math.isfinite(value) and not isinstance(data, str):
        raise UnstorableError(path[1:], f"JSON has no {value}. Use None or a str")
    if isinstance(data, str):
        if data == _STARS and hasattr(value, "get_secret_value"):
            raise UnstorableError(path[1:], "a secret type would be sent as stars. Use str, and a data rule")
        if isinstance(value, datetime) and value.tzinfo and value.tzinfo.utcoffset(None) is None:
            warn_once(
                "JSON keeps only the offset of a datetime, not its named time zone. "
                "After a step, call astimezone(zone) before you add days to it"
            )
        return value if isinstance(value, exact.Number) else data
    if isinstance(data, dict):
        if _STARS in data and isinstance(value, Mapping):
            for key in value:
                _correct(_STARS, key, path)
        members = _members(value, data)
        return {key: _correct(item, members.get(key), f"{path}.{key}") for key, item in data.items()}
    if (
        isinstance(data, list)
        and isinstance(value, Collection)
        and not isinstance(value, Mapping)
        and len(value) == len(data)
    ):
        items = [_correct(item, part, f"{path}.{i}") for i, (item, part) in enumerate(zip(data, value, strict=True))]
        return sorted(items, key=exact.dumps) if isinstance(value, set | frozenset) else items
    if isinstance(value, Iterator) and _may_hide_loss(data):
        raise UnstorableError(path[1:], "an iterator cannot be checked for secrets and NaN. Convert it to a list")
    return _correct(data, value.root, path) if isinstance(value, pydantic.RootModel) else data


def _may_hide_loss(data: object) -> bool:
    """Report whether JSON has what Pydantic writes for a secret or a NaN."""
    if isinstance(data, dict | list):
        return any(map(_may_hide_loss, data.values() if isinstance(data, dict) else data))
    return data is None or data == _STARS


def _members(value: Any, data: dict[str, object]) -> dict[str, object]:
    """Return the parts of a value by their names in its JSON."""
    if isinstance(value, pydantic.RootModel):
        return _members(value.root, data)
    if isinstance(value, Mapping):
        # JSON spells a key such as True, an enum or a tuple in its own way, but keeps the order.
        if len(value) == len(data) and not all(isinstance(key, str) and key in data for key in value):
            return dict(zip(data, value.values(), strict=True))
        return {str(key): item for key, item in value.items()}
    fields = getattr(type(value), "__pydantic_fields__", {})
    names = {field.serialization_alias: name for name, field in fields.items()}
    return {key: getattr(value, names.get(key, key), None) for key in data}


@functools.lru_cache(maxsize=1000)
def _cached(annotation: Any, spelling: str) -> Codec:
    return Codec(annotation)


def codec(annotation: Any) -> Codec:
    try:
        hash(annotation)
    except TypeError:
        return Codec(annotation)
    return _cached(annotation, repr(annotation))  # A | B equals B | A, but decodes differently


def history_of(value: object) -> list[wire.FieldHistory]:
    """Return Codec.history for a value that has no declared type."""
    if isinstance(value, pydantic.BaseModel) or dataclasses.is_dataclass(value):
        with contextlib.suppress(pydantic.PydanticUserError):  # Pydantic can write a dataclass that has no schema
            return codec(type(value)).history
    return []


def result_of(function: Callable[..., object]) -> Codec:
    """Return the codec for a function's return annotation."""
    while isinstance(function, functools.partial):
        function = function.func
    if isinstance(function, type):
        return codec(function)
    annotation = type_of(inspect.unwrap(function), "return")
    if typing.get_origin(annotation) in (Awaitable, Coroutine):
        annotation = typing.get_args(annotation)[-1]
    return codec(annotation)
