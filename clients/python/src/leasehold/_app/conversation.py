"""One model URL, whose requests become steps."""

import asyncio
import contextvars
import hashlib
from collections.abc import Sequence
from dataclasses import dataclass
from typing import NoReturn

from . import exact, offers, wire
from .configured import Catalogue
from .errors import StepTimeoutError
from .execution import Execution, timeout_id
from .notices import warn_once
from .reaction import ModelClient, let_code_run
from .request import Origin, Request
from .steps import UNTYPED

_APIS = {"chat/completions": "chat", "responses": "responses", "messages": "anthropic"}
_HANG_UP_GRACE = 0.5  # seconds


@dataclass(frozen=True)
class Posted:
    path: str
    body: bytes
    beta: str
    client: ModelClient


class Conversation:
    """It lives on the app's event loop."""

    def __init__(
        self,
        execution: Execution,
        origin: Origin,
        name: str,
        options: wire.ModelOptions,
        tools: Catalogue,
        local: Sequence[str],
    ) -> None:
        self.execution = execution
        self.context = contextvars.copy_context()
        """It has the timeout around the call of model_url."""
        self.timed_out: StepTimeoutError | None = None
        self._origin = origin
        self._name = name
        self._options = options
        self._tools = tools
        self._local = local
        self._turn = 0
        self._busy = False
        self._previous = b""
        self._client: ModelClient | None = None

    def refuse(self, reason: str) -> NoReturn:
        self.execution.refuse(self._origin, f"{self._origin.what}: {reason}")

    async def hang_up(self, client: ModelClient) -> None:
        await asyncio.sleep(0)  # `send` starts first
        self.execution.hang_up(self._origin, client)

    async def send(self, posted: Posted) -> str:
        """Return the body of the reply. A StepError says why there is none."""
        model = self._read(posted)
        client = posted.client
        if client.has_hung_up():
            client.cancellations = 0  # its task may have ended before the request arrived
        if overlaps := self._busy:
            await asyncio.sleep(_HANG_UP_GRACE)  # it may be the retry of a client that has just hung up
        if self._client and self._client.withdrawn:
            self.refuse("an earlier request was cancelled, so a replay could swap replies. Open a URL for each message")
        if overlaps:
            self.refuse(
                "two requests overlap, so a replay could swap their replies. "
                f'Open a URL for each, such as run.model_url(f"{self._name}-{{item.id}}", ...)'
            )
        self._busy = True
        self._client = client
        try:
            if self.execution.is_only_in_function():
                self.refuse("a request is inside the function of run.do. Move it into the workflow")
            if self.execution.model_calls.forgotten(self._name):
                await let_code_run()  # its task may be about to start
                self.execution.check_awaited(self._name)
            await self.execution.drop_if_cancelled(client)
            digest = hashlib.sha256(posted.body).digest()
            # A client can also give up just after the reply was written, and then sends the same bytes again.
            unread = digest == self._previous
            self._previous = digest
            self._turn += 1
            id = f"{self._name}.{self._turn}"
            message = wire.Model(op="model", id=id, name=self._name, model=model, unread=unread)
            reply = await self.execution.exchange(Request(self._origin, message, UNTYPED, client=client))
        except StepTimeoutError as error:
            error.may_take_effect = True  # the agent's calls stand, and one may still be open
            self.timed_out = error
            raise
        finally:
            self._busy = False
        self.execution.model_runs_steps |= "" in model["functions"].values()
        self.execution.model_calls.conversation = self._name
        # A reply under a timeout that has passed shows that a task retry has started it again.
        self.execution.timed_out.pop(timeout_id.get(), None)
        if "warning" in reply:
            warn_once(reply["warning"])
        return str(reply["value"])

    def _read(self, posted: Posted) -> wire.ModelCall:
        api = _APIS.get(posted.path.strip("/").removeprefix("v1/"))
        if not api:
            self.refuse(
                f"/{posted.path[:100]} is not chat completions, Responses or Messages. "
                "Call other APIs with their own client, in `await run.do(...)`"
            )
        try:
            body = exact.loads(posted.body)
            functions = offers.check(body, self._tools.by_function, self._local)
            withheld = offers.withheld(body, self._tools.parameters)
        except offers.OfferError as error:
            self.refuse(str(error))
        except ValueError, AttributeError, TypeError, RecursionError:
            self.refuse("the request is not uncompressed JSON in the form of its API")
        stream = bool(body.get("stream"))
        return {
            **self._options,
            "api": api,
            "stream": stream,
            "body": body,
            "beta": posted.beta,
            "functions": functions,
            "withheld": withheld,
            "closed": offers.closed(body, self._tools.parameters),
        }
