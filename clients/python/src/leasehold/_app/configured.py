"""The worker's configured tools, for frameworks that take a JSON Schema."""

import asyncio
import copy
import hashlib
from collections.abc import Callable, Coroutine, Mapping
from typing import Any

from . import exact, for_model, wire
from .definition import Definition
from .errors import PermanentError
from .execution import Execution
from .request import Origin, Request
from .steps import UNTYPED


class ConfiguredTool:
    """A tool of `run.tools`.

    Attributes:
        name: The name to offer the model. It has an underscore for each dot.
        description: What the tool does, from its entry or its server.
        schema: The JSON Schema of its arguments.
        call: An async function that takes the model's arguments, as a dict or as JSON text. Like `Tool.for_model`, it
            returns every outcome as text for the model.

    Example:
        for tool in await run.tools("github.*"):
            print(tool.name, tool.description, tool.schema)
    """

    def __init__(self, listed: wire.ListedTool) -> None:
        self._tool = listed["name"]
        self.name = listed["function"]
        self.description = listed["description"]
        self.schema: dict[str, Any] = copy.deepcopy(listed["schema"])  # a framework may change it
        self.call: Callable[[Mapping[str, Any] | str], Coroutine[Any, Any, str]] = for_model.bind(
            self._tool,
            f"the call of {self._tool}",
            lambda execution, args, kwargs: self._call(execution, *args, **kwargs),
        )

    async def _call(self, execution: Execution, arguments: Mapping[str, Any] | str) -> str:
        origin = Origin.here(f"the call of {self._tool}")
        try:
            text = arguments if isinstance(arguments, str) else exact.dumps(UNTYPED.encode(dict(arguments))).decode()
        except (PermanentError, TypeError, ValueError) as error:
            return f"Error: the call was not executed: the arguments are not valid: {error}"
        message = wire.ListedCall(op="listed", id="", name=self._tool, text=text)
        return await for_model.exchange(execution, Request(origin, message, UNTYPED))


class Catalogue:
    """The tools that one execution can offer to a model: those of the app, and those that it has listed."""

    def __init__(self, execution: Execution, own: Mapping[str, Definition]) -> None:
        self.by_function = {for_model.function_name(name): name for name in own}
        self.parameters = {function: own[name].signature.parameters for function, name in self.by_function.items()}
        self._execution = execution
        self._listed: dict[str, list[wire.ListedTool]] = {}
        self._listing = asyncio.Lock()

    async def find(self, origin: Origin, name: str) -> list[ConfiguredTool]:
        async with self._listing:
            if name not in self._listed:
                # The ids of the steps also have the tools' names, and so leave room only for a digest.
                message = wire.Tools(op="tools", id=hashlib.sha256(name.encode()).hexdigest()[:8], name=name)
                self._listed[name] = await self._execution.perform(Request(origin, message, UNTYPED))
        for tool in self._listed[name]:
            if (other := self.by_function.setdefault(tool["function"], tool["name"])) != tool["name"]:
                self._execution.refuse(origin, f"tools {other} and {tool['name']} look alike to a model. Rename one")
        return [ConfiguredTool(tool) for tool in self._listed[name]]
