from pydantic_ai import Agent, Tool
from pydantic_ai.models.openai import OpenAIChatModel
from pydantic_ai.providers.openai import OpenAIProvider

from .settings import TIMEOUT, Summary, instructions

OUTPUT_FUNCTIONS = ["final_result"]


def build(url, tools, **options):
    options["instructions"] = instructions()
    provider = OpenAIProvider(base_url=url, api_key="unused")
    agent = Agent(OpenAIChatModel("main", provider=provider, settings={"timeout": TIMEOUT}), tools=tools, **options)
    return agent


async def ask(url, tools, prompt):
    return (await build(url, tools).run(prompt)).output


async def stream(url, tools, prompt):
    async with build(url, tools).run_stream(prompt) as result:
        return await result.get_output()


async def summarize(url, tools, prompt):
    return (await build(url, tools, output_type=Summary).run(prompt)).output


def adapt(t):
    async def call(**arguments):
        return await t.call(arguments)

    return Tool.from_schema(call, t.name, t.description, t.schema)


async def ask_configured(url, tools, prompt):
    return await ask(url, [adapt(t) for t in tools], prompt)
