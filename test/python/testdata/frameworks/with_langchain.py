from langchain.agents import create_agent
from langchain_core.tools import StructuredTool
from langchain_openai import ChatOpenAI

from .settings import TIMEOUT, Summary, instructions

OUTPUT_FUNCTIONS = ["Summary"]


def build(url, tools, **options):
    options["system_prompt"] = instructions()
    model = ChatOpenAI(model="main", base_url=url, api_key="unused", timeout=TIMEOUT, stream_usage=True)
    agent = create_agent(model, tools, **options)
    return agent


async def ask(url, tools, prompt):
    return (await build(url, tools).ainvoke({"messages": [prompt]}))["messages"][-1].content


async def stream(url, tools, prompt):
    chunks = build(url, tools).astream({"messages": [prompt]}, stream_mode="messages")
    return "".join([chunk.content async for chunk, _ in chunks if chunk.type != "tool"])


async def summarize(url, tools, prompt):
    return (await build(url, tools, response_format=Summary).ainvoke({"messages": [prompt]}))["structured_response"]


def adapt(t):
    async def call(**arguments):
        return await t.call(arguments)

    return StructuredTool(name=t.name, description=t.description, args_schema=t.schema, coroutine=call)


async def ask_configured(url, tools, prompt):
    return await ask(url, [adapt(t) for t in tools], prompt)
