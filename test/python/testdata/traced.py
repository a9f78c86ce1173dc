"""An app that uses OpenTelemetry. Each part of it returns the trace of a span that it has started."""

import leasehold
from opentelemetry.sdk.trace import TracerProvider

app = leasehold.App()
tracer = TracerProvider().get_tracer(__name__)


def trace_id() -> str:
    with tracer.start_as_current_span("work") as span:
        return f"{span.get_span_context().trace_id:032x}" if span.is_recording() else "not sampled"


@app.tool
def plain() -> str:
    """Run in a thread."""
    return trace_id()


@app.tool
async def send(lose: bool) -> str:
    """Run on the event loop."""
    if lose:
        raise ConnectionResetError
    return trace_id()


@send.lookup
async def find(lose: bool) -> str:
    return trace_id()


@app.workflow
async def traced(run: leasehold.Run) -> dict[str, str]:
    return {
        "workflow": trace_id(),
        "step": await run.do("step", trace_id),
        "plain tool": await run.call("plain", plain),
        "async tool": await send(lose=False),
        "lookup": await send(lose=True),
        "workflow after its calls": trace_id(),
    }
