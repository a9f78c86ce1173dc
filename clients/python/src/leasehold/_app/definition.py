"""A tool's function, and how its arguments become the request of a call."""

import functools
import hashlib
import inspect
import json
from collections.abc import Callable
from dataclasses import dataclass
from typing import Annotated, Any

import pydantic

from . import wire
from .annotations import signature_of, type_of
from .steps import UNTYPED
from .values import Codec, result_of


@dataclass(frozen=True)
class Undo:
    """A call that undoes another if the run fails or is cancelled.

    Args:
        tool: The name of a configured tool.
        request: In it, `{"$ref": "result#/id"}` stands for a part of the first call's result.
        inherited: The undo outlasts the success of its run. It is sent if an ancestor fails, or a later run after
            `continue_as_new`.

    Example:
        undo = leasehold.Undo("vm.delete", {"id": {"$ref": "result#/id"}})
        await run.call("vm", "vm.create", {"size": "small"}, undo=undo)
    """

    tool: str
    request: object
    inherited: bool = False


def call_message(
    id: str, tool: str, request: object, result: Codec, undo: Undo | None, approval: bool, version: int
) -> wire.Call:
    message = wire.Call(
        op="call", id=id, name=tool, value=request, result=result.type, approval=bool(approval), version=version
    )
    if undo:
        template = UNTYPED.encode_request(undo.request, f"the undo of {tool}")
        message["undo"] = {"tool": undo.tool, "request": template, "inherited": undo.inherited}
    return message


class Definition:
    """What all variants of a tool share. Annotations are read late, so that they can name later classes."""

    def __init__(self, name: str, function: Callable[..., object]) -> None:
        self.name = name
        self.function = function
        self.signature = signature_of(function)
        self.blocking = not inspect.iscoroutinefunction(inspect.unwrap(function))
        self.lookup: Callable[..., object] | None = None
        self.undo: Definition | None = None
        self.is_undo = False
        for parameter in self.signature.parameters.values():
            if parameter.kind not in (parameter.POSITIONAL_OR_KEYWORD, parameter.KEYWORD_ONLY):
                raise TypeError(f"tool {name}: parameter {parameter.name} must take one value by name")

    @functools.cached_property
    def _model(self) -> type[pydantic.BaseModel]:
        # Aliases allow the names that BaseModel uses itself, such as "schema".
        fields: dict[str, Any] = {
            f"argument {name}": (
                Annotated[type_of(self.function, name), pydantic.Field(alias=name)],
                ... if parameter.default is parameter.empty else parameter.default,
            )
            for name, parameter in self.signature.parameters.items()
        }
        return pydantic.create_model(self.name, __config__={"extra": "forbid"}, **fields)

    @functools.cached_property
    def request(self) -> Codec:
        return Codec(self._model)

    @functools.cached_property
    def digest(self) -> str:
        """Identifies the signature, so that the processes of two releases notice that they differ."""
        text = json.dumps(_constraints(self.request.schema), sort_keys=True)
        return hashlib.sha256(text.encode()).hexdigest()[:16]

    @property
    def input_schema(self) -> dict[str, object]:
        schema = {key: value for key, value in self.request.schema.items() if key != "title"}
        return {**schema, "$comment": f"leasehold-signature:{self.digest}"}

    @functools.cached_property
    def result(self) -> Codec:
        return result_of(self.function)

    def encode(self, args: tuple[object, ...], kwargs: dict[str, object]) -> dict[str, object]:
        """Return the request of a call. It has the defaults too, so that an approver sees all that is sent."""
        arguments = self._model.model_construct(**self.signature.bind(*args, **kwargs).arguments)
        request: dict[str, object] = self.request.encode_request(arguments, f"the request of {self.name}")
        return request

    def decode(self, request: object) -> dict[str, object]:
        model = self.request.decode(request)
        # An undo's result comes from another tool, and a refusal would leave the effect standing.
        if lost := self.request.find_misspelled(request, skip="result" if self.is_undo else None):
            raise lost
        return {name: getattr(model, f"argument {name}") for name in self.signature.parameters}

    def check_whole(self, request: object) -> None:
        """Raise MisfitError if the request does not fit, or if the function would not get all of it."""
        kept = self.request.encode(self.request.decode(request))
        if self.is_undo and isinstance(request, dict) and "result" in request:
            request = {**request, "result": kept["result"]}  # an undo may read only a part of the result
        self.request.refuse_dropped(request, kept)

    def check_undo(self, undo: Definition) -> None:
        """Raise if a tool cannot be this one's undo."""
        for name, parameter in undo.signature.parameters.items():
            if name not in ("result", *self.signature.parameters) and parameter.default is parameter.empty:
                raise TypeError(f"the undo of {self.name}: parameter {name} is neither `result` nor one of {self.name}")

    def undo_template(self, request: dict[str, object]) -> dict[str, object]:
        """Return the request with which this tool undoes a call of another."""
        known = {**_quote(request), "result": {"$ref": "result"}}
        return {name: known[name] for name in self.signature.parameters if name in known}


def _constraints(schema: object, has_names: bool = False) -> object:
    """Drop the keywords that refuse no request. A default, such as a time, can differ between two processes."""
    if isinstance(schema, dict):
        return {
            key: _constraints(value, not has_names and key in ("properties", "$defs"))
            for key, value in schema.items()
            if has_names or key not in ("title", "description", "default", "examples")
        }
    return [_constraints(item) for item in schema] if isinstance(schema, list) else schema


def _quote(data: Any) -> Any:
    """Keep the caller's own "$ref" keys from being read as references."""
    if isinstance(data, dict):
        return {("$" + k if k != "ref" and k.lstrip("$") == "ref" else k): _quote(v) for k, v in data.items()}
    return [_quote(item) for item in data] if isinstance(data, list) else data
