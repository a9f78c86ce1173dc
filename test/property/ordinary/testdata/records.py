"""Tools that call the mock service in service_test.go. The variable TOOLS lists them."""

import json
import math
import multiprocessing
import os
from collections.abc import Callable
from typing import Any

import httpx
import leasehold
import pydantic

Record = dict[str, Any]

ODD_VALUES = [b"%PDF-\xff\xfe", math.nan, object(), pydantic.SecretStr("secret")]

app = leasehold.App()
# The clients have no timeout, so a function hangs for as long as the service does.
limits = httpx.Limits(max_keepalive_connections=0)
client = httpx.Client(timeout=None, limits=limits, trust_env=False)
async_client = httpx.AsyncClient(timeout=None, limits=limits, trust_env=False)


def body_of(response: httpx.Response) -> Record:
    if response.is_error:
        raise ValueError(f"the records service answered {response.status_code}")
    return dict(response.json())


def result_of(ref: str, response: httpx.Response) -> Record:
    content, *_, number = ref.split("-")
    record = body_of(response)
    if content == "odd":
        record["attachment"] = ODD_VALUES[int(number)]
    return record


def register(name: str, function: str, url: str, token: str) -> None:
    def request(ref: str) -> httpx.Request:
        headers = {"Authorization": f"Bearer {token}", "X-Operation-Id": leasehold.idempotency_key()}
        return httpx.Request("POST", f"{url}/record", headers=headers, json={"ref": ref})

    def plain(ref: str) -> Record:
        return result_of(ref, client.send(request(ref)))

    async def awaiting(ref: str) -> Record:
        return result_of(ref, await async_client.send(request(ref)))

    async def blocking(ref: str) -> Record:
        return plain(ref)

    def forking(ref: str) -> Record:
        # Leaving the block sends SIGTERM to the children.
        with multiprocessing.get_context("fork").Pool(2) as pool:
            pool.map(abs, range(4))
        return plain(ref)

    async def lookup(ref: str) -> Record:
        response = await async_client.get(f"{url}/search", params={"reference": leasehold.idempotency_key()})
        found = body_of(response)["data"]
        if not found:
            raise leasehold.AbsentError
        return dict(found[0])

    functions: dict[str, Callable[[str], object]] = {f.__name__: f for f in (plain, awaiting, blocking, forking)}
    app.tool(name=name)(functions[function]).lookup(lookup)


for tool in json.loads(os.environ["TOOLS"]):
    register(**tool)
