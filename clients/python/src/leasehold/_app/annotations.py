"""Reads functions whose annotations may name a later class. Python 3.14 allows that without quotes."""

import inspect
import sys
from collections.abc import Callable
from typing import Any


def signature_of(function: Callable[..., object]) -> inspect.Signature:
    if sys.version_info >= (3, 14):
        import annotationlib

        return inspect.signature(function, annotation_format=annotationlib.Format.FORWARDREF)
    return inspect.signature(function)


def return_annotation(function: Callable[..., object]) -> Any:
    try:
        return getattr(function, "__annotations__", {}).get("return", Any)
    except NameError:
        annotation = signature_of(function).return_annotation
        return Any if annotation is inspect.Signature.empty else annotation
