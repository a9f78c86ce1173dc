"""A scripted model. It asks for an order's number, refunds that order, and repeats the outcome."""

import json
import re
import sys
from http.server import BaseHTTPRequestHandler, HTTPServer


def reply(messages: list[dict[str, str]]) -> dict[str, object]:
    last = messages[-1]
    if last["role"] == "tool":
        return {"content": last["content"]}
    wants_refund = any(message["role"] == "user" and "refund" in message["content"] for message in messages)
    order = re.search(r"\d+", last["content"])
    if not (wants_refund and order):
        return {"content": "Which order?" if wants_refund else "How can I help?"}
    function = {"name": "refund", "arguments": json.dumps({"order": int(order[0])})}
    return {"tool_calls": [{"id": f"call-{len(messages)}", "type": "function", "function": function}]}


class Handler(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        request = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        message = {"role": "assistant", **reply(request["messages"])}
        choice = {"index": 0, "message": message, "finish_reason": "tool_calls" if "tool_calls" in message else "stop"}
        body = {"id": "reply", "object": "chat.completion", "created": 1, "model": "scripted", "choices": [choice]}
        self.send_response(200)
        self.send_header("Content-Type", "application/json")
        self.end_headers()
        self.wfile.write(json.dumps(body).encode())


if __name__ == "__main__":
    HTTPServer(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
