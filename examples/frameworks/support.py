import leasehold
from pydantic_ai import Agent, ModelMessage
from pydantic_ai.models.openai import OpenAIChatModel
from pydantic_ai.providers.openai import OpenAIProvider

app = leasehold.App()


@app.tool
def refund(customer: str, order: int) -> str:
    """Refund an order."""
    with open("refunds.log", "a") as log:
        print(customer, order, file=log)
    return f"Order {order} is refunded."


@app.workflow
async def chat(run: leasehold.Run, customer: str) -> None:
    tools = [refund.for_model_with(customer=customer)]
    history: list[ModelMessage] = []
    number = 1
    while text := await run.signal(f"message-{number}", "say", str):
        provider = OpenAIProvider(base_url=run.model_url(f"reply-{number}", "main"), api_key="unused")
        agent = Agent(OpenAIChatModel("main", provider=provider), instructions="Help the customer.", tools=tools)
        result = await agent.run(text, message_history=history)
        history = result.all_messages()
        await run.publish(f"answer-{number}", "answer", result.output)
        number += 1
