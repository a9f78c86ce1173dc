from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import leasehold
from openai import DefaultAsyncHttpxClient
from pydantic import BaseModel
from pydantic_ai import Agent, ModelMessagesTypeAdapter
from pydantic_ai.models.openai import OpenAIChatModel
from pydantic_ai.providers.openai import OpenAIProvider

http = DefaultAsyncHttpxClient()


@asynccontextmanager
async def lifespan(role: str) -> AsyncIterator[None]:
    async with http:
        yield


app = leasehold.App(lifespan=lifespan)


class Chat(BaseModel):
    customer: str
    turns: list[str] = []  # each has its messages as JSON


@app.tool
def refund(customer: str, order: int) -> str:
    """Refund an order."""
    with open("refunds.log", "a") as log:
        print(customer, order, file=log)
    return f"Order {order} is refunded."


@app.workflow
async def chat(run: leasehold.Run, state: Chat) -> None:
    request = await run.signal("message", "say", leasehold.Request[str])
    url = run.model_url("reply", "main")
    provider = OpenAIProvider(base_url=url, api_key="unused", http_client=http)
    tools = [refund.for_model_with(customer=state.customer)]
    agent = Agent(OpenAIChatModel("main", provider=provider), instructions="Help the customer.", tools=tools)
    history = [message for turn in state.turns for message in ModelMessagesTypeAdapter.validate_json(turn)]
    result = await agent.run(request.data, message_history=history)
    await run.publish("answer", request.reply_to, result.output)
    turns = [*state.turns, result.new_messages_json().decode()]
    run.continue_as_new(Chat(customer=state.customer, turns=turns[-20:]))
