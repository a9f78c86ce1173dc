import litellm  # noqa: F401 - ADK would import it on the event loop, which takes seconds
from google.adk.agents import Agent
from google.adk.agents.run_config import RunConfig, StreamingMode
from google.adk.models.lite_llm import LiteLlm
from google.adk.runners import InMemoryRunner
from google.adk.tools import BaseTool
from google.genai.types import FunctionDeclaration

from .settings import TIMEOUT, Summary, instructions

OUTPUT_FUNCTIONS = ["set_model_response"]
HANDOFF_FUNCTIONS = ["transfer_to_agent"]


def build(url, tools, **options):
    options["instruction"] = instructions()
    model = LiteLlm("openai/main", api_base=url, api_key="unused", timeout=TIMEOUT)
    agent = Agent(name="clerk", model=model, tools=tools, **options)
    return agent


async def answer(agent, prompt, **config):
    events = await InMemoryRunner(agent).run_debug(prompt, run_config=RunConfig(**config), quiet=True)
    return events[-1].content.parts[0].text


async def ask(url, tools, prompt):
    return await answer(build(url, tools), prompt)


async def stream(url, tools, prompt):
    return await answer(build(url, tools), prompt, streaming_mode=StreamingMode.SSE)


async def summarize(url, tools, prompt):
    return Summary.model_validate_json(await answer(build(url, tools, output_schema=Summary), prompt))


async def hand_off(url, tools, prompt):
    clerk = build(url, tools)
    return await answer(Agent(name="triage", model=clerk.model, sub_agents=[clerk]), prompt)


def adapt(t):
    class Adapted(BaseTool):
        def _get_declaration(self):
            return FunctionDeclaration(name=t.name, description=t.description, parameters_json_schema=t.schema)

        async def run_async(self, *, args, tool_context):
            return await t.call(args)

    return Adapted(name=t.name, description=t.description)


async def ask_configured(url, tools, prompt):
    return await ask(url, [adapt(t) for t in tools], prompt)
