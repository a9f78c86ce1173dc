"""Acts as an editor with the named configuration of launch.json. It prints each stop, and continues."""

import io
import itertools
import json
import socket
import sys
from pathlib import Path
from typing import Any


def debug(stream: io.BufferedRWPair, configuration: dict[str, Any]) -> None:
    """Run one session of the Debug Adapter Protocol."""
    numbers = itertools.count(1)

    def send(command: str, /, **arguments: object) -> None:
        text = json.dumps({"seq": next(numbers), "type": "request", "command": command, "arguments": arguments})
        stream.write(f"Content-Length: {len(text)}\r\n\r\n{text}".encode())
        stream.flush()

    send("initialize", adapterID="debugpy", pathFormat="path", linesStartAt1=True, columnsStartAt1=True)
    while header := stream.readline():
        stream.readline()
        message = json.loads(stream.read(int(header.split()[1])))
        body = message.get("body")
        match message.get("event") or message["command"]:
            case "initialize":
                send("attach", **configuration)
            case "initialized":
                send("configurationDone")
            case "stopped":
                thread = body["threadId"]
                send("stackTrace", threadId=thread)
            case "stackTrace":
                frame = body["stackFrames"][0]
                send("evaluate", expression="n", frameId=frame["id"])
            case "evaluate":
                print(f"{frame['name']}={body['result']}")
                send("continue", threadId=thread)
            case "terminated":
                return


launch = json.loads(Path("launch.json").read_text())
chosen = next(entry for entry in launch["configurations"] if entry["name"] == sys.argv[1])
with socket.create_connection((chosen["connect"]["host"], chosen["connect"]["port"]), 120) as adapter:
    debug(adapter.makefile("rwb"), chosen)
