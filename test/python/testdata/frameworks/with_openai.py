from agents import Agent, FunctionTool, ModelSettings, OpenAIResponsesModel, Runner, function_tool
from openai import AsyncOpenAI

from .settings import TIMEOUT, Summary, instructions

OUTPUT_FUNCTIONS = []
HANDOFF_FUNCTIONS = ["transfer_to_clerk"]


def build(url, tools, **options):
    options["instructions"] = instructions()
    options["model_settings"] = ModelSettings(store=False, response_include=["reasoning.encrypted_content"])
    model = OpenAIResponsesModel("main", AsyncOpenAI(base_url=url, api_key="unused", timeout=TIMEOUT))
    agent = Agent("clerk", model=model, tools=[function_tool(f) for f in tools], **options)
    return agent


async def ask(url, tools, prompt):
    return (await Runner.run(build(url, tools), prompt)).final_output


async def stream(url, tools, prompt):
    result = Runner.run_streamed(build(url, tools), prompt)
    async for _ in result.stream_events():
        pass
    return result.final_output


async def summarize(url, tools, prompt):
    return (await Runner.run(build(url, tools, output_type=Summary), prompt)).final_output


async def hand_off(url, tools, prompt):
    clerk = build(url, tools)
    return (await Runner.run(clerk.clone(name="triage", tools=[], handoffs=[clerk]), prompt)).final_output


def adapt(t):
    return FunctionTool(t.name, t.description, t.schema, lambda _, text: t.call(text), strict_json_schema=False)


async def ask_configured(url, tools, prompt):
    return (await Runner.run(build(url, []).clone(tools=[adapt(t) for t in tools]), prompt)).final_output
