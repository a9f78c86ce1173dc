import argparse
import asyncio
import functools
import importlib
import logging
import os
import signal
import socket
import sys
from collections.abc import Callable
from pathlib import Path

from . import errors, exact
from .app import App, Role, describe
from .debugger import enable_breakpoints
from .forks import detach_children
from .loops import Loops
from .output import drop_unwritable_output
from .relay import bypass_proxies
from .shutdown import inherit_stop_pipe, limit_cleanup, stop_on_signals
from .sources import report_imports
from .tokens import Tokens
from .tool_server import ToolServer, bind
from .workflow_server import WorkflowServer

_USAGE_ERROR = 2


def main() -> int:
    parser = argparse.ArgumentParser("python -m leasehold", description="Serve the workflows or the tools of an app.")
    commands = parser.add_subparsers(dest="command", required=True, metavar="{workflows,tools}")
    commands.add_parser("describe").add_argument("app")  # for the leasehold program and its Kubernetes manifests
    for name, port, caller in [
        ("workflows", 9121, "the worker beside it"),
        ("tools", 9122, "dispatchers and reconcilers"),
    ]:
        command = commands.add_parser(name, help=f"serve the {name} to {caller}")
        command.add_argument("app", metavar="MODULE:app")
        command.add_argument("--listen", default=f"127.0.0.1:{port}", metavar="HOST:PORT", help="default %(default)s")
        command.add_argument("--token-file", required=True, type=Path, help="file with the token that callers need")
    args = parser.parse_args()

    if args.command == "describe":
        output = os.fdopen(os.dup(1), "wb")
        os.dup2(2, 1)  # the module may print
    drop_unwritable_output()
    stop_pipe = inherit_stop_pipe()
    enable_breakpoints()
    report_imports()
    if args.command == "workflows":
        bypass_proxies()
    try:
        app = _load(args.app)
        description = describe(app)
    except Exception as error:
        print(f"{args.app} cannot be loaded:\n{errors.format_error(error)}", end="", file=sys.stderr)
        return _USAGE_ERROR
    if args.command == "describe":
        with output:
            output.write(exact.dumps(description))
        sys.stdout.flush()
        os._exit(0)  # the module may have started threads

    try:
        tokens = Tokens(args.token_file)
    except (OSError, ValueError) as error:
        parser.error(f"--token-file: {error}")

    def open_port() -> socket.socket:
        try:
            return listen(args.listen)
        except (OSError, ValueError, OverflowError) as error:
            parser.error(f"--listen: {error}")

    logging.basicConfig(format="%(asctime)s %(levelname)s %(name)s: %(message)s")
    try:
        asyncio.run(_live(args.command, app, tokens, open_port, stop_pipe))
    except Exception as error:  # usually that of the lifespan
        print(f"the {args.command} of {args.app} have stopped:\n{errors.format_error(error)}", end="", file=sys.stderr)
        return 1
    return 0


def _load(reference: str) -> App:
    module, _, name = reference.partition(":")
    if not name or "/" in module or module.endswith(".py"):
        raise ValueError("name a module and its App, such as shop:app for shop.py")
    app = getattr(importlib.import_module(module), name)
    if not isinstance(app, App):
        raise TypeError(f"{name} is a {type(app).__name__}, not a leasehold.App")
    return app


def listen(address: str) -> socket.socket:
    host, colon, port = address.rpartition(":")
    if not colon or not port.isdecimal():
        raise ValueError("must be HOST:PORT, or :PORT for all interfaces")
    both = not host and socket.has_dualstack_ipv6()
    family = socket.AF_INET6 if both or ":" in host else socket.AF_INET
    listener = socket.create_server((host.strip("[]"), int(port)), family=family, dualstack_ipv6=both)
    listener.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)  # connections inherit it
    return listener


async def _live(
    role: Role, app: App, tokens: Tokens, open_port: Callable[[], socket.socket], stop_pipe: int | None
) -> None:
    loops = Loops()
    if role == "workflows":
        bypass_proxies()  # again, because the module may have loaded a .env file
    async with app._lifespan(role):
        signals = stop_on_signals(loops, stop_pipe)
        # The port opens only now. A call that waited on it would have an unknown outcome if the lifespan failed, or if
        # a signal killed the process.
        await _serve(role, app, tokens, open_port(), loops, signals)


async def _serve(
    role: Role, app: App, tokens: Tokens, listener: socket.socket, loops: Loops, signals: list[signal.Signals]
) -> None:
    ports = [listener.getsockname()[1]]
    server: WorkflowServer | ToolServer
    if role == "workflows":
        server = WorkflowServer(app, tokens, loops)
        ports.append(server.relay.port)
    else:
        server = ToolServer(functools.partial(bind, app._tools), tokens, loops)
    detach_children(signals, ports)

    async def serve() -> None:
        try:
            await server.serve(listener)
        finally:
            limit_cleanup()

    await loops.run(serve())
