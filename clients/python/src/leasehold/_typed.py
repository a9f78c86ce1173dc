"""The methods that convert values by their annotations. They need Pydantic, so the clients import them late."""

from typing import Any

from . import _methods as methods
from . import types as api
from ._app import app, exact
from ._app.values import Codec, MisfitError, codec
from ._errors import LeaseholdError


def encode(value: object, what: str, declared: Codec | None = None) -> object:
    try:
        return (declared or codec(Any)).encode_checked(value)
    except MisfitError as error:
        raise ValueError(f"{what}: {error}") from None


class TypedTask:
    """The methods of a handle, without I/O."""

    def __init__(self, workflow: object, id: str) -> None:
        if workflow not in app.declared:
            raise TypeError(f"workflow {getattr(workflow, '__name__', workflow)} lacks @app.workflow")
        if not isinstance(id, str) or not id:
            raise ValueError("id must be a str that is not empty")
        self._workflow = app.declared[workflow]
        self._id = id
        self.versions: dict[str, str] = {}
        """By name, the version of the value that was last returned."""

    def start(self, input: object, options: methods.StartOptions) -> methods.Method[api.CreatedTask]:
        return methods.submit(self._new_task(input, options), exact.dumps)

    def _new_task(self, input: object, options: methods.StartOptions) -> api.NewTask:
        name = self._workflow.name
        if unknown := options.keys() - methods.StartOptions.__optional_keys__:
            raise TypeError(f"start has no option {min(unknown)}")
        if input is not None and len(self._workflow.parameters) == 1:
            raise ValueError(f"workflow {name} takes no input")
        data = encode(input, f"the input of {name}", self._workflow.input)
        return {**options, "task_id": self._id, "workflow": name, "input": data}

    def signal(self, name: str, data: object, key: str) -> methods.Method[api.SentSignal]:
        return methods.signal(self._id, _new_signal(name, data, key), exact.dumps)

    def signal_with_start(
        self, name: str, data: object, key: str, input: object, options: methods.StartOptions
    ) -> methods.Method[api.SentSignal]:
        signal = _new_signal(name, data, key)
        signal["start"] = self._new_task(input, options)
        return methods.signal(self._id, signal, exact.dumps)

    def request(self, name: str, data: object, annotation: object, key: str) -> methods.Method[object]:
        declared = codec(annotation)
        reply = yield from methods.request(self._id, _new_signal(name, data, key), exact.dumps, exact.loads)
        return _decode(reply, f"the reply of task {self._id}", declared, None)

    def result(self) -> methods.Method[object]:
        state = yield from methods.wait(self._id, exact.loads)
        withheld = "the task has been purged" if state.get("purged") else state.get("masked")
        return _decode(state.get("result"), f"the result of task {self._id}", self._workflow.result, withheld)

    def value(self, name: str, annotation: object, after: str | None) -> methods.Method[object]:
        declared = codec(annotation)
        found = yield from methods.value(self._id, name, after, exact.loads)
        if found is None:
            return None
        self.versions[name] = found["version"]
        return _decode(found["data"], f"value {name} of task {self._id}", declared, found.get("masked"))


def _new_signal(name: str, data: object, key: str) -> api.NewSignal:
    return {"name": name, "key": key, "data": encode(data, "data")}


def _decode(data: object, what: str, declared: Codec, withheld: str | None) -> object:
    # A mask would pass for a dict, or for a model whose fields all have defaults.
    if withheld and not declared.void:
        raise LeaseholdError(f"{what} is not available: {withheld}")
    try:
        return declared.decode(None if withheld else data)
    except MisfitError as error:
        raise LeaseholdError(f"{what} does not fit {declared.type['name']}: {error}") from None
