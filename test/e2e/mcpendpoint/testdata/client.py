"""Usage: python client.py CLIENT MODEL_URL

The Python clients, with the interface of client.mjs. Each conversation has its own connection.
"""

import asyncio
import json
import sys
import threading
import traceback
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from functools import partial
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import TypedDict

import httpx2

TIMEOUT = 120  # the machine may be busy


class Call(TypedDict):
    name: str
    arguments: dict[str, object]


@dataclass
class Request:
    url: str
    token: str
    retries: int
    calls: list[Call]

    @property
    def headers(self) -> dict[str, str]:
        return {"Authorization": f"Bearer {self.token}"} if self.token else {}


# A conversation returns the JSON list of what a model is shown.
Converse = Callable[[Request], Awaitable[str]]


async def retrying[T](retries: int, send: Callable[[], Awaitable[T]]) -> T:
    """Stands for an application's retry, around a client that has none."""
    try:
        return await send()
    except Exception:
        if retries == 0:
            raise
    return await retrying(retries - 1, send)


def sdk(_model_url: str) -> Converse:
    from mcp import Client, MCPError
    from mcp.client.streamable_http import streamable_http_client

    async def converse(r: Request) -> str:
        shown = []
        async with (
            httpx2.AsyncClient(headers=r.headers, timeout=TIMEOUT) as http,
            Client(streamable_http_client(r.url, http_client=http, keep_open_on_network_error=True)) as client,
        ):
            await client.list_tools()
            for call in r.calls:
                try:
                    result = await retrying(r.retries, partial(client.call_tool, call["name"], call["arguments"]))
                    shown.append(result.content[0].model_dump_json())
                except MCPError as error:
                    shown.append(repr(error))
        return json.dumps(shown)

    return converse


def openai_agents(model_url: str) -> Converse:
    from agents import Agent, OpenAIChatCompletionsModel, Runner, set_tracing_disabled
    from agents.mcp import MCPServerStreamableHttp
    from openai import AsyncOpenAI

    set_tracing_disabled(True)
    model = OpenAIChatCompletionsModel("scripted", AsyncOpenAI(base_url=model_url, api_key="none", timeout=TIMEOUT))

    async def converse(r: Request) -> str:
        async with MCPServerStreamableHttp(
            {"url": r.url, "headers": r.headers, "timeout": TIMEOUT},
            client_session_timeout_seconds=TIMEOUT,
            max_retry_attempts=r.retries,
        ) as server:
            result = await Runner.run(Agent(name="test", model=model, mcp_servers=[server]), json.dumps(r.calls))
        return result.final_output_as(str)

    return converse


def pydantic_ai(model_url: str) -> Converse:
    from openai import AsyncOpenAI
    from pydantic_ai import Agent
    from pydantic_ai.mcp import MCPToolset
    from pydantic_ai.models.openai import OpenAIChatModel
    from pydantic_ai.providers.openai import OpenAIProvider

    provider = OpenAIProvider(openai_client=AsyncOpenAI(base_url=model_url, api_key="none", timeout=TIMEOUT))
    agent = Agent(OpenAIChatModel("scripted", provider=provider))

    async def converse(r: Request) -> str:
        tools = MCPToolset(
            r.url,
            headers=r.headers,
            init_timeout=TIMEOUT,
            tool_error_behavior="failed",
            process_tool_call=lambda _, send, name, arguments: retrying(r.retries, partial(send, name, arguments)),
        )
        return (await agent.run(json.dumps(r.calls), toolsets=[tools])).output

    return converse


class Server(ThreadingHTTPServer):
    request_queue_size = 128


async def main(name: str, model_url: str) -> None:
    converse = {"python-sdk": sdk, "python-openai-agents": openai_agents, "pydantic-ai": pydantic_ai}[name](model_url)
    loop = asyncio.get_running_loop()

    async def respond(request: Request) -> str:
        try:
            return json.dumps({"shown": json.loads(await converse(request))})
        except Exception as error:
            return json.dumps({"error": "".join(traceback.format_exception(error, limit=0))})

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            request = Request(**json.loads(self.rfile.read(int(self.headers["Content-Length"]))))
            response = asyncio.run_coroutine_threadsafe(respond(request), loop).result(TIMEOUT)
            self.send_response_only(200)
            self.end_headers()
            self.wfile.write(response.encode())

    server = Server(("127.0.0.1", 0), Handler)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    print(f"http://127.0.0.1:{server.server_port}", flush=True)
    await asyncio.to_thread(sys.stdin.read)


asyncio.run(main(*sys.argv[1:]))
