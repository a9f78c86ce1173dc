"""Reads and sets the annotations of functions. They are evaluated late, so they may name a later class."""

import annotationlib
import inspect
from collections.abc import Callable
from typing import Any


def signature_of(function: Callable[..., object]) -> inspect.Signature:
    return inspect.signature(function, annotation_format=annotationlib.Format.FORWARDREF)


def return_annotation(function: Callable[..., object]) -> Any:
    try:
        return getattr(function, "__annotations__", {}).get("return", Any)
    except NameError:
        annotation = signature_of(function).return_annotation
        return Any if annotation is inspect.Signature.empty else annotation


def annotate(function: Callable[..., object], annotations: dict[str, Any]) -> None:
    """Set a function's annotations. functools.wraps would not copy those that are assigned to `__annotations__`."""

    def evaluate(format: int, /) -> dict[str, Any]:
        if format == annotationlib.Format.STRING:
            return annotationlib.annotations_to_string(annotations)
        return dict(annotations)

    function.__annotate__ = evaluate
