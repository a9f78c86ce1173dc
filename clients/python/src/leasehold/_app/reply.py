from dataclasses import dataclass
from typing import Annotated

import pydantic


@dataclass
class Request[T]:
    """The data of a signal whose sender waits for a reply, as `TaskHandle.request` does.

    Args:
        data: What the sender has passed.
        reply_to: The name under which to publish the reply. A signal without a valid one is never received.

    Example:
        @app.workflow
        async def quote(run: leasehold.Run) -> None:
            request = await run.signal("request", "price", leasehold.Request[Order])
            await run.publish("reply", request.reply_to, request.data.cents)
    """

    data: T
    # The prefix keeps a sender from having a reply overwrite another value of the workflow.
    reply_to: Annotated[str, pydantic.Field(pattern=r"^reply\.[A-Za-z0-9._:-]*$", max_length=128)]
