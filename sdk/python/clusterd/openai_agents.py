"""Runs an agent of the OpenAI Agents SDK durably. Only this module needs the package openai-agents.

    result = await clusterd.openai_agents.run_agent(ctx, agent, "Where is my order?", stream="tokens")

The framework's loop runs in the workflow function, with copies of the agents whose model calls and tools are steps. A
replay runs that loop again, and gets the recorded results.
"""

from __future__ import annotations

import codecs
import copy
import dataclasses
from typing import Any, Awaitable, Callable, Mapping, NamedTuple

import agents  # type: ignore[import]
from openai.types.responses import Response  # type: ignore[import]

from .calls import current_call
from .context import Context
from .loop import in_workflow
from .operations import Pending

# These run inside the model's call. The framework would run any other kind of tool in the function itself.
HOSTED_TOOLS = (
    agents.CodeInterpreterTool, agents.FileSearchTool, agents.HostedMCPTool, agents.ImageGenerationTool,
    agents.WebSearchTool,
)
USAGE = ("input_tokens", "input_tokens_details", "output_tokens", "output_tokens_details", "total_tokens")
ORIGINAL = "_clusterd_original"


class Approval(NamedTuple):
    """A call of a tool that needs an approval. `id` is unique in the instance. `input` is the model's JSON text."""

    id: str
    tool: str
    input: str


async def run_agent(
    ctx: Context, agent: Any, input: Any, *, stream: str | None = None,
    approve: Callable[[Approval], Awaitable[bool]] | None = None, steps: Mapping[str, Mapping[str, Any]] | None = None,
    run_config: Any = None, **options: Any,
) -> Any:
    """Does what agents.Runner.run does, and returns its RunResult. The framework's own tracing is off.

    Args:
        stream: The stream that gets the model's text, token by token.
        approve: Decides on a call of a tool with `needs_approval`, as part of the workflow function. By default it is
            published as "approval", and the signal "approve" with its id as the key decides: true or false.
        steps: Options of ctx.run by the name of a step, which is "model" or that of a tool.
        options: Passed on to Runner.run.

    Raises:
        StepError: The last attempt of a model call has failed.
        TypeError: There is a session, an MCP server or a kind of tool that cannot be a step.
    """
    if options.get("session") is not None:
        raise TypeError("a replay would add to a session again; pass result.to_input_list() as the next input instead")
    config = dataclasses.replace(run_config or agents.RunConfig(), tracing_disabled=True)
    run = _Run(ctx, config, stream, steps or {})
    if config.model is not None:
        config = dataclasses.replace(config, model=_Model(run, config.model))
    try:
        while True:
            result = await agents.Runner.run(run.copy_of(agent), input, run_config=config, **options)
            if not result.interruptions:
                return result
            input = result.to_state()
            for item in result.interruptions:
                approved = await (approve or run.await_signal)(Approval(str(ctx.uuid()), item.name, item.arguments))
                input.approve(item) if approved is True else input.reject(item)
    finally:  # The framework does not wait for the tasks that it cancels, and leaves some running.
        for step in run.issued:
            step.cancel()


class _Run:
    def __init__(self, ctx: Context, config: Any, stream: str | None, steps: Mapping[str, Mapping[str, Any]]) -> None:
        self.ctx, self.config, self.stream, self.steps = ctx, config, stream, steps
        self.issued: list[Pending[Any]] = []
        self.call_ids: dict[str, int] = {}  # How often the model has used each.
        self._copies: dict[int, Any] = {}

    def step(self, name: str, work: Callable[[], Any], **defaults: Any) -> Pending[Any]:
        self.issued.append(self.ctx.run(name, work, **{**defaults, **self.steps.get(name, {})}))
        return self.issued[-1]

    async def await_signal(self, approval: Approval) -> bool:
        self.ctx.publish("approval", approval._asdict())
        try:
            return await self.ctx.signal("approve", bool, key=approval.id)
        finally:
            self.ctx.publish("approval", None)

    def copy_of(self, agent: Any) -> Any:
        agent = getattr(agent, ORIGINAL, agent)  # The `last_agent` of a result is a copy.
        if id(agent) not in self._copies:
            if agent.mcp_servers:
                raise TypeError(f"the agent {agent.name} has an MCP server; call it from a function tool instead")
            self._copies[id(agent)] = durable = copy.copy(agent)
            setattr(durable, ORIGINAL, agent)
            durable.model = _Model(self, agent.model)
            durable.tools = [self._tool(each) for each in agent.tools]
            durable.handoffs = [self._handoff(each) for each in agent.handoffs]
        return self._copies[id(agent)]

    def _tool(self, tool: Any) -> Any:
        if isinstance(tool, HOSTED_TOOLS):
            return tool
        if not isinstance(tool, agents.FunctionTool):
            raise TypeError(f"a {type(tool).__name__} cannot be a step; use a function tool instead")

        async def invoke(context: Any, arguments: str) -> Any:
            return await self.step(tool.name, lambda: tool.on_invoke_tool(context, arguments))

        durable = copy.copy(tool)
        durable.on_invoke_tool = invoke
        return durable

    def _handoff(self, handoff: Any) -> Any:
        if not isinstance(handoff, agents.Handoff):
            return self.copy_of(handoff)

        async def invoke(context: Any, arguments: str) -> Any:
            return self.copy_of(await handoff.on_invoke_handoff(context, arguments))

        return dataclasses.replace(handoff, on_invoke_handoff=invoke)


class _Model(agents.Model):  # type: ignore[misc]
    """`model` is a Model, or a name or None for the run's provider."""

    def __init__(self, run: _Run, model: Any) -> None:
        self._run, self._model = run, model

    def _resolve(self) -> Any:
        model = self._model
        return model if isinstance(model, agents.Model) else self._run.config.model_provider.get_model(model)

    def stream_response(self, *args: Any, **named: Any) -> Any:
        return self._resolve().stream_response(*args, **named)

    async def get_response(self, *args: Any, **named: Any) -> Any:
        if not in_workflow():  # An agent that is a tool runs within that tool's step.
            return await self._resolve().get_response(*args, **named)
        data = await self._run.step("model", lambda: self._call(args, named), interruptible=True, type=dict)
        output = [self._with_unique_id(each) for each in data["output"]]
        response = Response.construct(**{**data, "output": output})  # The framework's client does not validate either.
        counts = {name: getattr(response.usage, name) for name in USAGE if data["usage"].get(name) is not None}
        return agents.ModelResponse(response.output, agents.Usage(requests=1, **counts), response.id)

    def _with_unique_id(self, item: dict[str, Any]) -> dict[str, Any]:
        """The framework applies a decision to every call with the same id."""
        while item["type"] == "function_call":
            uses = self._run.call_ids[item["call_id"]] = self._run.call_ids.get(item["call_id"], 0) + 1
            if uses == 1:
                break
            item = {**item, "call_id": f"{item['call_id']}_{uses}"}
        return item

    async def _call(self, args: tuple[Any, ...], named: Mapping[str, Any]) -> dict[str, Any]:
        """Returns plain JSON, which a later version of the framework can still read."""
        if self._run.stream is None:
            response = await self._resolve().get_response(*args, **named)
            return _record(response.output, response.usage, response.response_id)
        tokens, clean, final = current_call().stream(self._run.stream), _cleaner(), None
        async for event in self.stream_response(*args, **named):
            if event.type == "response.output_text.delta" and (token := clean(event.delta, False)):
                tokens.write(token)
            elif event.type in ("response.completed", "response.incomplete"):
                final = event.response
        if final is None:
            raise agents.ModelBehaviorError("the model's stream ended without a response")
        if token := clean("", True):
            tokens.write(token)
        return _record(final.output, final.usage, final.id)


def _cleaner() -> Callable[[str, bool], str]:
    """Returns a function that joins a character which is split between tokens, and replaces NUL and invalid ones."""
    decoder = codecs.getincrementaldecoder("utf-16-le")("replace")
    return lambda token, last: decoder.decode(token.encode("utf-16-le", "surrogatepass"), last).replace("\0", "\ufffd")


def _record(output: list[Any], usage: Any, id: str | None) -> dict[str, Any]:
    def plain(part: Any) -> Any:
        if hasattr(part, "model_dump"):
            part = part.model_dump(exclude_unset=True)
        if isinstance(part, dict):
            return {name: plain(each) for name, each in part.items()}
        if isinstance(part, list):
            return [plain(each) for each in part]
        return _cleaner()(part, True) if isinstance(part, str) else part

    counts = {name: plain(getattr(usage, name, None)) for name in USAGE}
    return {"output": [plain(each) for each in output], "usage": counts, "id": id}
