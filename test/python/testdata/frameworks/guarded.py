"""Guardrails, sessions and parallel agents with OpenAI Agents. Words in a task's id select the variant."""

import asyncio
import uuid
from contextlib import closing

from agents import (
    Agent,
    GuardrailFunctionOutput,
    InputGuardrailTripwireTriggered,
    ModelSettings,
    OpenAIResponsesModel,
    Runner,
    SQLiteSession,
    function_tool,
    input_guardrail,
)
from leasehold import Run
from openai import AsyncOpenAI, DefaultAsyncHttpxClient

from .billing import app, tools_of

http = DefaultAsyncHttpxClient()


def agent_on(url, tools=(), **options):
    model = OpenAIResponsesModel("main", AsyncOpenAI(base_url=url, api_key="unused", http_client=http))
    settings = ModelSettings(store=False, response_include=["reasoning.encrypted_content"])
    return Agent("clerk", model=model, model_settings=settings, tools=[function_tool(f) for f in tools], **options)


async def answer(run: Run, number: int, text: str) -> str:
    tools = tools_of(run)
    text += f" {uuid.uuid4()}"  # the model pairs the two requests of one execution

    @input_guardrail
    async def screen(context, agent, text):
        verdict = await Runner.run(agent_on(run.model_url(f"screen-{number}", "main")), text)
        return GuardrailFunctionOutput(None, tripwire_triggered=verdict.final_output != "allow")

    agent = agent_on(run.model_url(f"reply-{number}", "main"), tools, input_guardrails=[screen])

    @input_guardrail
    async def screen_late(context, agent, text):
        await asyncio.sleep(0.5)  # a recorded reply would come sooner
        return await screen.guardrail_function(context, agent, text)

    if "late" in run.task_id:
        agent.input_guardrails = [screen_late]
    try:
        if "streamed" not in run.task_id:
            return (await Runner.run(agent, text)).final_output
        result = Runner.run_streamed(agent, text)
        async for _ in result.stream_events():
            pass
        return result.final_output
    except InputGuardrailTripwireTriggered:
        return "refused"


@app.workflow
async def guarded(run: Run) -> str:
    first = await answer(run, 1, run.task_id)
    if "chat" not in run.task_id:
        return first
    await run.sleep("typing", 1)
    return f"{first}, {await answer(run, 2, run.task_id.replace('fraud', 'honest'))}"


@app.workflow
async def parallel(run: Run) -> str:
    tools = tools_of(run)
    bills = "0123456789"
    clerks = {bill: agent_on(run.model_url(f"bill-{bill}", "main"), tools) for bill in bills}
    results = await asyncio.gather(*(Runner.run(clerk, bill) for bill, clerk in clerks.items()))
    await run.signal("end", "end")
    return results[-1].final_output


@app.workflow
async def remembering(run: Run) -> str:
    agent = agent_on(run.model_url("bills", "main"), tools_of(run))
    with closing(SQLiteSession(run.task_id)) as session:  # in memory
        await Runner.run(agent, "rent", session=session)
        result = await Runner.run(agent, await run.signal("message", "say", str), session=session)
    return result.final_output
