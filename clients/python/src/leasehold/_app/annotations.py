"""Reads functions whose annotations may name a class that is defined later."""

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
