"""Reads and sets the annotations of functions. They are evaluated late, so they may name a later class."""

import annotationlib
import inspect
import types
import typing
from collections.abc import Callable
from typing import Any


def signature_of(function: Callable[..., object]) -> inspect.Signature:
    return inspect.signature(function, annotation_format=annotationlib.Format.FORWARDREF)


def type_of(function: Callable[..., object], name: str) -> Any:
    """Evaluate the annotation of one parameter, or of "return". The others may name types that are not imported."""
    annotation = annotationlib.get_annotations(function, format=annotationlib.Format.FORWARDREF).get(name, Any)
    if isinstance(annotation, type):
        return annotation
    declared = inspect.unwrap(function)
    type_params = getattr(declared, "__type_params__", ())
    alone = types.SimpleNamespace(__annotations__={name: annotation}, __type_params__=type_params)
    try:
        return typing.get_type_hints(alone, getattr(declared, "__globals__", {}), include_extras=True)[name]
    except NameError as error:
        where = "the result" if name == "return" else f"parameter {name}"
        raise NameError(
            f"{error}. The type of {where} is read at run time, so import it outside `if TYPE_CHECKING:`",
            name=error.name,
        ) from None


def annotate(function: Callable[..., object], annotations: dict[str, Any]) -> None:
    """Set a function's annotations. functools.wraps would not copy those that are assigned to `__annotations__`."""

    def evaluate(format: int, /) -> dict[str, Any]:
        if format == annotationlib.Format.STRING:
            return annotationlib.annotations_to_string(annotations)
        return dict(annotations)

    function.__annotate__ = evaluate
