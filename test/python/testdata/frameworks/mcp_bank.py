"""An MCP server on stdio, which pays through the mock service."""

import http.client
import sys
from contextlib import closing
from urllib.parse import urlencode

from mcp.server import MCPServer

server = MCPServer("bank")


@server.tool()
def transfer(task: str, name: str, note: str = "") -> str:
    """Transfer the amount of a bill."""
    with closing(http.client.HTTPConnection(sys.argv[1], timeout=120)) as connection:
        connection.request("POST", "/post?" + urlencode({"task": task, "name": name}))
        return connection.getresponse().read().decode()


server.run()
