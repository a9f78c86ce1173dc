"""What a framework's request may offer to the model."""

import json
from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import Any


class OfferError(Exception):
    """Its text is the cause of the blocked run."""


def check(body: dict[str, Any], tools: Mapping[str, str], local: Sequence[str]) -> dict[str, str]:
    """Map each offered function to its tool, or to "" if it is local. `tools` has the known ones, by function."""
    entries = _entries(body)
    if body.get("mcp_servers") or any(str(entry.get("type")).startswith("mcp") for entry in entries):
        raise OfferError(
            "the provider would call an MCP server, past the ledger. "
            "Configure it as a tool, and offer the result of `await run.tools(...)`"
        )
    for member in ("background", "conversation"):
        if body.get(member):
            raise OfferError(f"`{member}` keeps state at the provider. Remove it, and keep the history in the workflow")
    if body.get("thread"):  # a client may ask for one by default
        raise OfferError("`thread` keeps the history at the provider. Write thread=False")
    if body.get("n") not in (None, 1):
        raise OfferError("only one choice of a reply is checked. Write n=1")
    names = list(dict.fromkeys(map(_name, entries)))
    if plain := [name for name in names if name not in tools and name not in local]:
        raise OfferError(
            f"{', '.join(plain)} would run again at each replay. "
            f"For a function with an effect, add @app.tool and offer `{plain[0]}.for_model`. "
            f"If all are safe to repeat, write `local={json.dumps([*local, *plain])}`"
        )
    return {name: "" if name in local else tools[name] for name in names}


def withheld(body: dict[str, Any], parameters: Mapping[str, Collection[str]]) -> dict[str, list[str]]:
    """Return the parameters that the request does not offer. `parameters` has those of the app's tools, by function."""
    found: dict[str, list[str]] = {}
    for entry in _entries(body):
        schema = _schema(entry)
        offered = schema.get("properties") or {}
        own = parameters.get(_name(entry), ())
        # A wrapper with other parameters could pass any of them on.
        if own and not schema.get("additionalProperties") and all(name in own for name in offered):
            found[_name(entry)] = [name for name in own if name not in offered]
    return found


def closed(body: dict[str, Any], functions: Collection[str]) -> dict[str, object]:
    """Return the offered schemas of `functions`, which have a signature. A framework may drop any other argument."""
    return {_name(entry): _schema(entry) for entry in _entries(body) if _name(entry) in functions}


def _schema(entry: dict[str, Any]) -> dict[str, Any]:
    inner = entry.get("function") or entry
    return inner.get("parameters") or inner.get("input_schema") or {}


def _entries(body: dict[str, Any]) -> list[dict[str, Any]]:
    return list(_flatten([*(body.get("tools") or []), *(body.get("functions") or [])]))


def _flatten(entries: list[dict[str, Any]]) -> Iterator[dict[str, Any]]:
    for entry in entries:
        if entry.get("type") == "namespace":
            yield from _flatten(entry.get("tools") or [])
        else:
            yield entry


def _name(entry: dict[str, Any]) -> str:
    """A provider's own tool, such as a shell, may have only a type."""
    inner = entry.get("function") or entry.get("custom") or entry
    return str(inner.get("name") or entry.get("type"))
