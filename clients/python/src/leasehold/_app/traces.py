"""Puts the spans of the user's code in the run's trace, if the app uses OpenTelemetry."""

import contextlib
import functools
import importlib
from collections.abc import Iterator
from types import ModuleType


@functools.cache
def _opentelemetry() -> tuple[ModuleType, ModuleType] | None:
    try:
        return (
            importlib.import_module("opentelemetry.context"),
            importlib.import_module("opentelemetry.trace.propagation.tracecontext"),
        )
    except ImportError:
        return None


@contextlib.contextmanager
def continued(traceparent: str | None) -> Iterator[None]:
    """Make a W3C traceparent the parent of the spans that start in the block, or in tasks that it creates."""
    modules = _opentelemetry() if traceparent else None
    if not modules:
        yield
        return
    context, w3c = modules
    token = context.attach(w3c.TraceContextTextMapPropagator().extract({"traceparent": traceparent}))
    try:
        yield
    finally:
        context.detach(token)
