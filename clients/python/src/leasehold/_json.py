"""The JSON of a request whose values have no declared type."""

import contextlib
import dataclasses
import json
from datetime import date, time
from decimal import Decimal
from enum import Enum
from uuid import UUID


def dumps(body: object) -> str:
    return json.dumps(body, default=_convert, allow_nan=False, ensure_ascii=False)


def _convert(value: object) -> object:
    kind = type(value)
    if hasattr(kind, "__pydantic_serializer__") or dataclasses.is_dataclass(kind):
        with contextlib.suppress(ImportError):
            from ._typed import encode

            return encode(value, kind.__name__)
    # The base package has no Pydantic. These cases write a dataclass and its usual fields as Pydantic does.
    if dataclasses.is_dataclass(kind):
        return {field.name: getattr(value, field.name) for field in dataclasses.fields(kind)}
    if isinstance(value, Decimal) and not value.is_finite():
        raise ValueError(f"a Decimal must be finite, not {value}")
    if isinstance(value, Decimal | UUID):
        return str(value)
    if isinstance(value, date | time):
        return value.isoformat().replace("+00:00", "Z")
    if isinstance(value, Enum):
        return value.value
    raise TypeError(f"JSON has no {kind.__name__}. Convert it to an int, float, str, list or dict")
