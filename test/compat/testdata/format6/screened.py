"""Adds a chat with a guardrail of OpenAI Agents to travel.py. Do not adapt it to API changes after 52cfb18e."""

import agents
import leasehold
from openai import AsyncOpenAI, DefaultAsyncHttpxClient
from travel import app, proceed, send

agents.set_tracing_disabled(True)
http = DefaultAsyncHttpxClient(trust_env=False)


async def answer(run: leasehold.Run, text: str) -> str:
    def model(name: str) -> agents.Model:
        client = AsyncOpenAI(base_url=run.model_url(f"{name}-{text}", "chat"), api_key="unused", http_client=http)
        return agents.OpenAIChatCompletionsModel("chat", client)

    @agents.input_guardrail
    async def screen(context: object, agent: object, prompt: str) -> agents.GuardrailFunctionOutput:
        verdict = await agents.Runner.run(agents.Agent("screen", model=model("screen")), prompt)
        return agents.GuardrailFunctionOutput(None, tripwire_triggered=verdict.final_output != "allow")

    tools = [agents.function_tool(send.for_model)]
    agent = agents.Agent("clerk", model=model("reply"), tools=tools, input_guardrails=[screen])
    try:
        return str((await agents.Runner.run(agent, f"{run.task_id}/{text}")).final_output)
    except agents.InputGuardrailTripwireTriggered:
        return "refused"


@app.workflow
async def py_screened(run: leasehold.Run, text: str) -> list[str]:
    first = await answer(run, text)
    await proceed(run)
    return [first, await answer(run, "after")]
