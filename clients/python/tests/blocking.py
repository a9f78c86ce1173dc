"""Runs the tests of Client on AsyncClient."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable
from threading import Thread
from typing import Any, Self

from leasehold import AsyncClient

_loop = asyncio.new_event_loop()
Thread(target=_loop.run_forever, daemon=True).start()


def _block(call: Awaitable[object] | AsyncIterator[object]) -> object:
    if isinstance(call, AsyncIterator):
        return iter(lambda: _block(anext(call, None)), None)
    return asyncio.run_coroutine_threadsafe(asyncio.wait_for(call, 120), _loop).result(130)


class _Blocking:
    def __init__(self, wrapped: object) -> None:
        self._wrapped = wrapped

    def __getattr__(self, name: str) -> Callable[..., object]:
        method = getattr(self._wrapped, "aclose" if name == "close" else name)
        return lambda *args, **options: _block(method(*args, **options))


class BlockingAsyncClient(_Blocking):
    def __init__(self, server: str, token: str, **options: Any) -> None:
        client = AsyncClient(server, token, **options)
        super().__init__(client)
        self.schedules = _Blocking(client.schedules)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
