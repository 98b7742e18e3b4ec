"""The agent of test_agents.py, with the OpenAI Agents SDK. MODEL_ROUTE is "chat" or "responses"."""

import os
import urllib.request

import agents
import clusterd
import openai
from clusterd.openai_agents import run_agent

URL = os.environ["MODEL_URL"]
agents.set_tracing_disabled(True)
provider = agents.OpenAIProvider(
    openai_client=openai.AsyncOpenAI(base_url=URL, api_key="none", max_retries=0),
    use_responses=os.environ["MODEL_ROUTE"] == "responses",
)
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


worker.run()
