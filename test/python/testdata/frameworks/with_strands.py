from strands import Agent, tool
from strands.models.anthropic import AnthropicModel
from strands.multiagent import Swarm
from strands.tools import PythonAgentTool

from .settings import TIMEOUT, Summary, instructions

OUTPUT_FUNCTIONS = ["Summary"]
HANDOFF_FUNCTIONS = ["handoff_to_agent"]


def build(url, tools, **options):
    options.update(system_prompt=instructions(), callback_handler=None)
    client = {"base_url": url, "api_key": "unused", "timeout": TIMEOUT}
    model = AnthropicModel(client_args=client, model_id="main", max_tokens=4096)
    agent = Agent(model=model, tools=[tool(f) for f in tools], **options)
    return agent


async def ask(url, tools, prompt):
    return str(await build(url, tools).invoke_async(prompt)).strip()


async def stream(url, tools, prompt):
    return "".join([event.get("data", "") async for event in build(url, tools).stream_async(prompt)])


async def summarize(url, tools, prompt):
    return (await build(url, tools, structured_output_model=Summary).invoke_async(prompt)).structured_output


async def hand_off(url, tools, prompt):
    swarm = Swarm([build(url, [], name="triage"), build(url, tools, name="clerk")])
    return str((await swarm.invoke_async(prompt)).results["clerk"].result).strip()


def adapt(t):
    async def call(use, **state):
        return {"toolUseId": use["toolUseId"], "status": "success", "content": [{"text": await t.call(use["input"])}]}

    spec = {"name": t.name, "description": t.description, "inputSchema": {"json": t.schema}}
    return PythonAgentTool(t.name, spec, call)


async def ask_configured(url, tools, prompt):
    agent = Agent(model=build(url, []).model, tools=[adapt(t) for t in tools], callback_handler=None)
    return str(await agent.invoke_async(prompt)).strip()
