"""A model server with a script, and the loop of an agent framework."""

import asyncio
import json
import threading
from collections.abc import Callable
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

import httpx

Reply = tuple[int, dict[str, Any]]


def says(text: str = "", *calls: tuple[str, str, object], finish: str = "stop") -> Reply:
    listed = [{"id": id, "function": {"name": name, "arguments": json.dumps(args)}} for id, name, args in calls]
    choice = {"finish_reason": finish, "message": {"role": "assistant", "content": text, "tool_calls": listed}}
    return 200, {"choices": [choice], "usage": {"prompt_tokens": 100, "completion_tokens": 10}}


class Server(ThreadingHTTPServer):
    request_queue_size = 64

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        self.script: list[Reply | Callable[[], Reply]] = []
        self.by_user: dict[str, Callable[[], Reply]] = {}
        """It answers the requests with the member `user`, which may overlap."""
        self.requests: list[dict[str, Any]] = []
        """It has each body with its key, but not the minimal requests that check for an outage."""
        threading.Thread(target=self.serve_forever, daemon=True).start()


class _Handler(BaseHTTPRequestHandler):
    server: Server

    def do_POST(self) -> None:
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        reply: Reply | Callable[[], Reply] = says("{}")
        if "empty JSON object" not in str(body):
            self.server.requests.append({**body, "key": self.headers["Authorization"]})
            reply = self.server.by_user[body["user"]] if "user" in body else self.server.script.pop(0)
        status, content = reply() if callable(reply) else reply
        self.send_response(status)
        self.end_headers()
        self.wfile.write(json.dumps(content).encode())


async def post(url: str, **members: object) -> Any:
    async with httpx.AsyncClient(verify=False, trust_env=False, timeout=60) as client:
        body = {"model": "any", "messages": [{"role": "user", "content": "Go"}], **members}
        response = await client.post(f"{url}/chat/completions", json=body, headers={"Authorization": "Bearer own"})
    return response.raise_for_status().json()["choices"][0]["message"]


async def converse(url: str, *functions: Any) -> list[str]:
    """Return the results of the calls, and then the answer."""
    by_name = {function.__name__: function for function in functions}
    tools = [{"type": "function", "function": {"name": name}} for name in by_name]
    told: list[str] = []
    while (reply := await post(url, tools=tools, messages=[{"role": "user", "content": str(told)}]))["tool_calls"]:
        calls = [call["function"] for call in reply["tool_calls"]]
        told += await asyncio.gather(*(by_name[call["name"]](**json.loads(call["arguments"])) for call in calls))
    return [*told, reply["content"]]
