"""What the apps that internal/deploy writes have in common."""

import asyncio
import contextlib
import http.client
import json
from http import HTTPStatus
from urllib.parse import urlsplit

import pydantic
import service


class Result(pydantic.BaseModel):
    trace: str
    total: float


async def post(task: str, name: str, note: str, currency: str = "EUR") -> str:
    return await asyncio.to_thread(service.call, "put", task, f"{name}/{note}/{currency}")


def told(name: str, outcome: str) -> str:
    """Return the entry of a trace for what a call has returned. A model's text may be quoted."""
    outcome = outcome.strip('"')
    return f"{name}=[{outcome}] "


def talk(url: str, turns: int) -> None:
    parts = urlsplit(url)
    body = json.dumps({"messages": [{"role": "user", "content": "Is the order in stock?"}]})
    for _ in range(turns):
        with contextlib.closing(http.client.HTTPConnection(parts.netloc, timeout=120)) as connection:
            connection.request("POST", f"{parts.path}/chat/completions", body, {"Content-Type": "application/json"})
            response = connection.getresponse()
            text = response.read().decode()
            if response.status != HTTPStatus.OK:
                raise RuntimeError(text)
