import asyncio
import os
import sys

from agents import Agent, Runner, set_default_openai_api, set_tracing_disabled
from agents.mcp import MCPServerStreamableHttp

# With these two, OPENAI_BASE_URL can name any compatible server.
set_default_openai_api("chat_completions")
set_tracing_disabled(True)


async def main(url: str, token: str | None, prompt: str) -> None:
    headers = {"Authorization": f"Bearer {token}"} if token else {}
    async with MCPServerStreamableHttp({"url": url, "headers": headers}, client_session_timeout_seconds=30) as tools:
        agent = Agent(name="Support", instructions="You handle refunds.", mcp_servers=[tools])
        print((await Runner.run(agent, prompt)).final_output)


if len(sys.argv) != 2 or "MCP_URL" not in os.environ:
    sys.exit("usage: MCP_URL=URL python agent.py PROMPT")
asyncio.run(main(os.environ["MCP_URL"], os.getenv("LEASEHOLD_TOKEN"), sys.argv[1]))
