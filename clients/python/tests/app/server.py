"""A process of `python -m leasehold`."""

import http.client
import json
import os
import select
import socket
import subprocess
import sys
import uuid
from pathlib import Path
from typing import IO

import httpx
from shared import until

TOKEN = "0123456789abcdef"
ENVIRON = os.environ | {"PYTHONPATH": os.pathsep.join([str(Path(__file__).parent), os.environ.get("PYTHONPATH", "")])}


class Server:
    def __init__(self, part: str, folder: Path, app: str = "served:app", log: IO[str] | None = None) -> None:
        self.folder = folder
        (folder / "token").write_text(f"\ufeffthe-token-before-a-rotation\r\n{TOKEN}\r\n")
        # A bound socket that does not listen keeps the port from other tests.
        with socket.socket() as reserved:
            reserved.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            reserved.bind(("127.0.0.1", 0))
            self.address: tuple[str, int] = reserved.getsockname()
            flags = [f"--listen=127.0.0.1:{self.address[1]}", "--token-file=token"]
            self.process = subprocess.Popen(
                [sys.executable, "-m", "leasehold", part, app, *flags], cwd=folder, env=ENVIRON, stderr=log
            )
            until(self.listens)

    def listens(self) -> bool:
        with socket.socket() as probe:
            return probe.connect_ex(self.address) == 0

    def close(self) -> None:
        self.process.terminate()
        assert self.process.wait(60) == 0

    def call(self, path: str, how: object, *, token: str = TOKEN, key: str = "", limit: int = 60_000) -> httpx.Response:
        headers = {
            "Authorization": f"Bearer {token}".strip(),
            "X-Operation-Id": key or uuid.uuid4().hex,
            "Leasehold-Limit-Ms": str(limit),
        }
        url = f"http://127.0.0.1:{self.address[1]}/tools/{path}"
        return httpx.post(url, json={"how": how}, headers=headers, timeout=60, trust_env=False, verify=False)


class Unruly(Server):
    """Serves unruly.py. `constants` replaces durations of the package, by their module and name."""

    def __init__(self, part: str, folder: Path, constants: dict[str, float] | None = None) -> None:
        (folder / "constants").write_text(json.dumps(constants or {}))
        with (folder / "log").open("w") as log:
            super().__init__(part, folder, "unruly:app", log)

    def __enter__(self) -> Unruly:
        return self

    def __exit__(self, *_: object) -> None:
        self.release("all")
        self.process.kill()
        self.process.wait(60)

    @property
    def log(self) -> str:
        return (self.folder / "log").read_text()

    def has(self, mark: str) -> bool:
        return (self.folder / mark).exists()

    def wait(self, mark: str) -> None:
        until(lambda: self.has(mark))

    def release(self, mark: str) -> None:
        (self.folder / f"{mark}.release").touch()

    def send(self, tool: str, how: str, limit: int = 60_000, header: str = "Other") -> http.client.HTTPConnection:
        """Send a call without waiting for its response. Its operation is `how`."""
        connection = http.client.HTTPConnection(*self.address, timeout=60)
        headers = {"Authorization": f"Bearer {TOKEN}", "X-Operation-Id": how, "Leasehold-Limit-Ms": str(limit)}
        connection.request("POST", f"/tools/{tool}", json.dumps({"how": how}), headers | {header: "1"})
        return connection

    def start(self, tool: str, how: str, limit: int = 60_000) -> http.client.HTTPConnection:
        """Return once the function has started. A busy machine may refuse a call with a short limit at first."""

        def attempt() -> http.client.HTTPConnection | None:
            call = self.send(tool, how, limit)
            until(lambda: self.has(how) or select.select([call.sock], [], [], 0)[0])
            return call if self.has(how) else None

        call = until(attempt)
        assert call
        return call
