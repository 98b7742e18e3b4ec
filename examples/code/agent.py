"""An agent loop. Each reply of the model and each tool call is recorded, so a crash pays for none of them again.

    python3 agent.py &
    clusterctl workflow wait $(clusterctl workflow start Agent "How many people live in Oslo and Bergen?")

`ask_model` is a fixed script that stands in for a language model.
"""

import asyncio
from dataclasses import dataclass, field
from functools import partial

import clusterd

worker = clusterd.Worker()
POPULATION = {"Oslo": 700_000, "Bergen": 290_000}
TOOLS = {"population": POPULATION.__getitem__}


@dataclass
class ToolCall:
    tool: str
    argument: str


@dataclass
class Reply:
    text: str
    calls: list[ToolCall] = field(default_factory=list)


async def ask_model(messages: list[str]) -> Reply:
    if len(messages) == 1:
        cities = [word.strip("?,") for word in messages[0].split()[1:] if word.istitle()]
        return Reply("I will look that up.", [ToolCall("population", city) for city in cities])
    return Reply(f"About {sum(int(message) for message in messages if message.isdigit())}.")


@worker.workflow
async def agent(ctx: clusterd.Context, question: str, max_turns: int = 20) -> str:
    messages = [question]
    for turn in range(1, max_turns + 1):
        reply = await ctx.run("model", lambda: ask_model(messages), retries=5, timeout=120)
        ctx.publish("progress", {"turn": turn, "text": reply.text})
        if not reply.calls:
            return reply.text
        runs = [ctx.run(call.tool, partial(TOOLS[call.tool], call.argument), retries=0) for call in reply.calls]
        # The model is told about a tool that has failed, and decides what to do.
        messages += [reply.text, *map(str, await asyncio.gather(*runs, return_exceptions=True))]
    raise clusterd.NonRetryableError(f"no answer after {max_turns} turns")


if __name__ == "__main__":
    worker.run()
