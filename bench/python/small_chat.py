"""The chat of the experiment `small_chats`. It must also run on the previous release."""

import httpx
import leasehold

app = leasehold.App()
client = httpx.AsyncClient(trust_env=False, timeout=120, limits=httpx.Limits(max_keepalive_connections=0))


@app.workflow
async def chat(run: leasehold.Run) -> None:
    with open("executions", "a") as executions:
        executions.write(".")
    url = run.model_url("reply", "main")
    messages: list[object] = []
    while text := await run.signal(f"message-{len(messages)}", "say", str):
        messages.append({"role": "user", "content": text})
        reply = await client.post(f"{url}/chat/completions", json={"messages": messages})
        messages.append(reply.raise_for_status().json()["choices"][0]["message"])
