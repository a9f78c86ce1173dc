"""The client of the mock service in service_test.go."""

import contextlib
import http.client
import os
from http import HTTPStatus
from urllib.parse import urlencode

import leasehold


def _ask(path: str, **query: str) -> str:
    with contextlib.closing(http.client.HTTPConnection(os.environ["SERVICE"], timeout=120)) as connection:
        connection.request("POST", f"/{path}?{urlencode(query)}")
        response = connection.getresponse()
        if response.status == HTTPStatus.NOT_FOUND:
            raise leasehold.AbsentError
        if response.status == HTTPStatus.FORBIDDEN:
            raise leasehold.RejectedError("refused")
        if response.status == HTTPStatus.SERVICE_UNAVAILABLE:
            raise ConnectionError("refused for now")
        return response.read().decode()


def read(task: str, name: str) -> str:
    return _ask("read", task=task, name=name)


def call(path: str, task: str, name: str) -> str:
    return _ask(path, task=task, name=name, key=leasehold.idempotency_key())
