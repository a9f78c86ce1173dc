from anthropic import AsyncAnthropic, beta_async_tool

from .settings import TIMEOUT, Summary, instructions

OUTPUT_FUNCTIONS = []


def build(url, tools, prompt, **options):
    options.update(system=instructions(), messages=[{"role": "user", "content": prompt}], max_tokens=4096)
    client = AsyncAnthropic(base_url=url, api_key="unused", timeout=TIMEOUT)
    tools = [beta_async_tool(f) for f in tools]
    runner = client.beta.messages.tool_runner(model="main", tools=tools, thread=False, **options)
    return runner


async def ask(url, tools, prompt):
    return (await build(url, tools, prompt).until_done()).content[0].text


async def stream(url, tools, prompt):
    return (await build(url, tools, prompt, stream=True).until_done()).content[0].text


async def summarize(url, tools, prompt):
    return (await build(url, tools, prompt, output_format=Summary).until_done()).parsed_output


def adapt(t):
    async def call(**arguments):
        return await t.call(arguments)

    return beta_async_tool(call, name=t.name, description=t.description, input_schema=t.schema)


async def ask_configured(url, tools, prompt):
    client = AsyncAnthropic(base_url=url, api_key="unused", timeout=TIMEOUT)
    options = {"messages": [{"role": "user", "content": prompt}], "max_tokens": 4096}
    runner = client.beta.messages.tool_runner(model="main", tools=[adapt(t) for t in tools], thread=False, **options)
    return (await runner.until_done()).content[0].text
