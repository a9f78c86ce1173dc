"""A LangGraph graph that pays bills in parallel branches, and asks before it pays for the roof."""

import operator
from typing import Annotated, TypedDict

from langchain_openai import ChatOpenAI
from langgraph.checkpoint.memory import InMemorySaver
from langgraph.graph import END, START, StateGraph
from langgraph.types import Command, Send, interrupt
from leasehold import Run

from .billing import app, wire


class State(TypedDict):
    bills: list[str]
    confirmed: bool
    receipts: Annotated[list[str], operator.add]


def build(run: Run) -> StateGraph:
    async def settle(bill: str):
        model = ChatOpenAI(model="main", base_url=run.model_url(f"bill-{bill}", "main"), api_key="unused")
        verdict = await model.ainvoke(bill)
        return {"receipts": [await wire.for_model(run.task_id, bill)] if verdict.content == "allow" else []}

    async def confirm(state: State):
        return {"confirmed": interrupt("Pay for the roof?")}

    builder = StateGraph(State).add_node(settle).add_node(confirm).add_node("roof", settle)
    builder.add_conditional_edges(START, lambda state: [Send("settle", bill) for bill in state["bills"]])
    builder.add_edge("settle", "confirm")
    builder.add_conditional_edges("confirm", lambda state: Send("roof", "roof") if state["confirmed"] else END)
    return builder


@app.workflow
async def branches(run: Run) -> str:
    builder = build(run)
    graph = builder.compile(checkpointer=InMemorySaver())
    config = {"configurable": {"thread_id": run.task_id}}
    state = await graph.ainvoke({"bills": ["rent", "water", "yacht"]}, config)
    if "__interrupt__" in state:
        state = await graph.ainvoke(Command(resume=await run.signal("confirm", "confirm", bool)), config)
    return f"{len(state['receipts'])} receipts"
