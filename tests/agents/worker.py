"""The agent of test_agents.py, with the OpenAI Agents SDK. MODEL_ROUTE is "chat" or "responses"."""

import asyncio
import dataclasses
import os
import signal
import sys
import threading
import urllib.request

import agents
import clusterd
import openai
from clusterd.openai_agents import run_agent

URL = os.environ["MODEL_URL"]
agents.set_tracing_disabled(True)
client = openai.AsyncOpenAI(base_url=URL, api_key="none", max_retries=0)
provider = agents.OpenAIProvider(openai_client=client, use_responses=os.environ["MODEL_ROUTE"] == "responses")
worker = clusterd.Worker()


def tool(name, **options):
    def work() -> str:
        return urllib.request.urlopen(f"{URL}/{name}").read().decode()

    return agents.function_tool(work, name_override=name, **options)


@agents.function_tool
async def picture() -> agents.ToolOutputText:
    return agents.ToolOutputText(text="a cat")


tools = [tool("search"), tool("weather"), tool("pay", needs_approval=True), picture]
front = agents.Agent(name="front", model="mock", tools=tools)
back = agents.Agent(name="back", model="mock", tools=[tool("refund", needs_approval=True)])
front.handoffs, back.handoffs = [back], [agents.handoff(front)]


@worker.workflow
async def assist(ctx, script, stream="tokens", turns=10):
    try:
        result = await run_agent(
            ctx, front, script, stream=stream, max_turns=turns, run_config=agents.RunConfig(model_provider=provider),
            steps={"model": {"backoff": 0.01}, "weather": {"interruptible": True}},
        )
    finally:
        await ctx.run("tidy", lambda: None)
    return {"text": result.final_output, "tokens": result.context_wrapper.usage.total_tokens}


@worker.workflow
async def unsupported(ctx):
    await run_agent(ctx, front.clone(tools=[agents.LocalShellTool(executor=print)]), "search")


@worker.workflow
async def awkward(ctx, script):
    @agents.function_tool(timeout=0.5)
    async def slow() -> str:
        await asyncio.sleep(600)

    @agents.function_tool
    def opaque() -> object:
        return Bank()

    agent = front.clone(tools=[slow, opaque])
    await run_agent(ctx, agent, script, run_config=agents.RunConfig(model_provider=provider))


class Bank:
    """It cannot be recorded, and need not be."""

    def __init__(self):
        self.lock, self.calls = threading.Lock(), 0


@dataclasses.dataclass
class Visit:
    notes: list
    customer: str = "guest"
    bank: Bank = dataclasses.field(default_factory=Bank)


@agents.function_tool
async def identify(run: agents.RunContextWrapper[Visit]) -> str:
    run.context.customer = "ann"
    run.context.notes.append("identified")
    return "found"


@agents.function_tool
async def note(run: agents.RunContextWrapper[Visit]) -> str:
    run.context.notes.append("noted")
    return "noted"


@agents.function_tool
def whoami(run: agents.RunContextWrapper[Visit]) -> str:
    return urllib.request.urlopen(f"{URL}/whoami").read().decode() + f" for {run.context.customer}, {run.context.notes}"


@agents.function_tool
def transfer(run: agents.RunContextWrapper[Visit]) -> str:
    run.context.bank.calls += 1
    return "sent"


async def is_large(run, arguments, call_id):
    return arguments.get("cents", 0) > 100


@agents.function_tool(needs_approval=is_large, strict_mode=False)
def tip(cents: int = 500) -> str:
    return f"tipped {cents}"


inner = agents.Agent(name="inner", model="inner", tools=[tool("search")])
desk = agents.Agent(
    name="desk", model="gpt-5", instructions=lambda run, _: f"Serve {run.context.customer}.", handoffs=[back],
    tools=[*tools, identify, note, whoami, transfer, tip, inner.as_tool("ask", "Asks a colleague.")],
)


async def visit(script, decision, run):
    """`run` gets the function that decides on approvals, and the options of Runner.run."""
    async def approve(name):
        asked.append(name)
        return decision

    notes, asked = [], []
    context = Visit(notes)
    result = await run(approve, context=context, run_config=agents.RunConfig(model_provider=provider))
    usage = result.context_wrapper.usage
    return {
        "text": result.final_output, "customer": context.customer, "notes": notes, "asked": asked,
        "usage": [usage.requests, usage.total_tokens, [each.total_tokens for each in usage.request_usage_entries]],
        "history": result.to_input_list(), "agent": result.last_agent.name,
    }


@worker.workflow
async def plain(ctx, script, decision=True):
    async def run(approve, context, **options):
        result = await agents.Runner.run(desk, script, context=context, **options)
        while result.interruptions:
            state = result.to_state()
            for item in result.interruptions:
                state.approve(item) if await approve(item.name) else state.reject(item)
            result = await agents.Runner.run(desk, state, **options)
        return result

    return await ctx.run("all", visit, script, decision, run, retries=0)


@worker.workflow
async def durable(ctx, script, decision=True):
    def run(approve, **options):
        steps = {"model": {"backoff": 0.01}}
        return run_agent(ctx, desk, script, approve=lambda call: approve(call.tool), steps=steps, **options)

    try:
        return await visit(script, decision, run)
    except clusterd.StepError as error:
        return {"error": error.type}


@worker.workflow
async def delegating(ctx, script):
    """An agent that is a tool needs an approval, two handoffs away."""
    payer = agents.Agent(name="payer", model="inner", tools=[tool("pay", needs_approval=True)])
    boss = agents.Agent(name="boss", model="mock", tools=[payer.as_tool("delegate", "Pays.")])
    first = front.clone(handoffs=[agents.handoff(boss)])
    return (await run_agent(ctx, first, script, run_config=agents.RunConfig(model_provider=provider))).final_output


# Importing the framework takes seconds. So each worker is a fork of this process, which has run no workflow. A line of
# input kills the worker and starts another.
client.responses, client.chat.completions
while True:
    if not (child := os.fork()):
        worker.run()
        os._exit(0)
    line = sys.stdin.readline()
    os.kill(child, signal.SIGKILL)
    os.waitpid(child, 0)
    if not line:
        os._exit(0)
    print(flush=True)
