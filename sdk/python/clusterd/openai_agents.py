"""Runs an agent of the OpenAI Agents SDK durably. Only this module needs the package openai-agents.

    result = await clusterd.openai_agents.run_agent(ctx, agent, "Where is my order?", stream="tokens")

The framework's loop runs in the workflow function, with copies of the agents whose model calls and tools are steps. A
replay runs that loop again, and gets the recorded results.
"""

import codecs
import contextlib
import copy
import dataclasses
import email.utils
import json
import time
from typing import Any, Awaitable, Callable, Iterator, Mapping, NamedTuple

import agents  # type: ignore[import-not-found]
from agents.tool import invoke_function_tool  # type: ignore[import-not-found]
from openai.types.responses import Response  # type: ignore[import-not-found]

from .agent_context import AgentContext, Change, Snapshot, fields_of
from .calls import current_call
from .context import Context
from .errors import NondeterminismError, RetryableError
from .logs import warn
from .loop import in_workflow
from .operations import Pending
from .run_changes import outlives

# These run inside the model's call. The framework would run any other kind of tool in the function itself.
HOSTED_TOOLS = (
    agents.CodeInterpreterTool, agents.FileSearchTool, agents.HostedMCPTool, agents.ImageGenerationTool,
    agents.WebSearchTool,
)
USAGE = ("input_tokens", "input_tokens_details", "output_tokens", "output_tokens_details", "total_tokens")
EXTRAS = ("request_id", "raw_usage", "checkpoint_reason", "end_turn")  # Members of a response in some versions.
ORIGINAL = "_clusterd_original"
RETRY_AFTER_SECONDS = 120  # OpenAI's client ignores a longer delay too.


class Approval(NamedTuple):
    """A call of a tool that needs an approval. `id` is unique in the instance. `input` is the model's JSON text."""

    id: str
    tool: str
    input: str


@dataclasses.dataclass
class ToolResult:
    """The result of a tool's step, if the tool has also changed the context or, as an agent, used a model."""

    output: Any
    changes: list[Change]
    requests: int
    usage: list[dict[str, Any]]


@dataclasses.dataclass
class LostChange:
    """The result of a tool's step, if a replay could not restore its change to this field of the context."""

    result: Any
    field: str
    reason: str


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
        TypeError: There is a session, an MCP server, a kind of tool that cannot be a step, or an approval within an
            agent that is a tool.
    """
    if options.get("session") is not None:
        raise TypeError("a replay would add to a session again; pass result.to_input_list() as the next input instead")
    config = run_config if isinstance(run_config, agents.RunConfig) else agents.RunConfig(**run_config or {})
    for name in "sandbox", "input_queue":
        if getattr(config, name, None) is not None:
            warn(f"the {name} of a RunConfig is not durable, so a replay may differ; use function tools and signals")
    run = _Run(ctx, config, stream, steps or {})
    run.check(agent)
    config = dataclasses.replace(
        config, tracing_disabled=True, model=run.model(config.model), model_provider=_Provider(run)
    )
    try:
        while True:
            result = await agents.Runner.run(run.copy_of(agent), input, run_config=config, **options)
            if not result.interruptions:
                return result
            input = result.to_state()
            for item in result.interruptions:
                approval = Approval(str(ctx.uuid()), item.name, item.arguments)
                approved = await (approve or run.await_signal)(approval)
                input.approve(item) if approved is True else input.reject(item)
            # The state has the context. Passing it again, as release 0.5 did, makes some versions forget the decisions.
            if options.get("context") is not None and ctx.changed(f"clusterd:resumed {approval.id}"):
                del options["context"]
    finally:  # The framework does not wait for the tasks that it cancels, and leaves some running.
        for step in run.issued:
            step.cancel()


def _nested_approvals(agent: Any, is_nested: bool, seen: set[tuple[int, bool]]) -> Iterator[str]:
    """Names the tools that need an approval and belong to an agent that runs as a tool."""
    if agent is None or (id(agent), is_nested) in seen:
        return
    seen.add((id(agent), is_nested))
    for tool in agent.tools:
        hosted = getattr(tool, "tool_config", {}) if isinstance(tool, agents.HostedMCPTool) else None
        asks = hosted and hosted.get("require_approval") != "never" and not tool.on_approval_request
        if is_nested and (asks or getattr(tool, "needs_approval", False)):
            yield tool.name
        yield from _nested_approvals(getattr(tool, "_agent_instance", None), True, seen)
    for server in agent.mcp_servers if is_nested else ():
        yield from [server.name] if getattr(server, "_needs_approval_policy", False) else ()
    for each in agent.handoffs:
        target = each._agent_ref and each._agent_ref() if isinstance(each, agents.Handoff) else each
        yield from _nested_approvals(target, is_nested, seen)


class _Run:
    def __init__(self, ctx: Context, config: Any, stream: str | None, steps: Mapping[str, Mapping[str, Any]]) -> None:
        self.ctx, self.config, self.stream, self.steps = ctx, config, stream, steps
        self.issued: list[Pending[Any]] = []
        self.call_ids: dict[str, int] = {}  # How often the model has used each.
        self._copies: dict[int, Any] = {}
        self._checked: set[tuple[int, bool]] = set()
        self._context = AgentContext(ctx._execution.definition.scope, self._lose)
        ctx._execution.watches_runs = False  # The framework and the tools change the function's objects.

    def _lose(self, tool: str, field: str, reason: str) -> None:
        if self.ctx.changed("clusterd:lost-change"):  # An agent of release 0.11 went on.
            self.ctx._execution.fail(error := NondeterminismError(
                f"the tool {tool} changed {field or 'the items'} in the agent's context, {reason}, so a restart would "
                "lose the change; let the tool return that data, or give it a field of its own with plain data"
            ))
            raise error

    def check(self, agent: Any) -> None:
        """The framework keeps the state of a nested agent in the worker's memory, where a replay cannot find it."""
        for name in _nested_approvals(getattr(agent, ORIGINAL, agent), False, self._checked):
            text = (f"{name} needs an approval inside an agent that is a tool, which a restart would lose; use a "
                    "handoff, or as_tool(needs_approval=True) instead")
            if self.ctx.changed("clusterd:nested-approval"):  # A journal of 0.5 has no refusal.
                raise TypeError(text)
            warn(text)

    def model(self, model: Any) -> Any:
        """A name stays a name, because the framework derives default settings from it."""
        return _Model(self, model) if isinstance(model, agents.Model) else model

    def step(self, name: str, work: Callable[[], Any], **defaults: Any) -> Pending[Any]:
        self.issued.append(self.ctx.run(name, work, **{**defaults, **self.steps.get(name, {})}))
        self.issued[-1].is_adapted = True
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
            self.check(agent)
            if getattr(agent.model_settings.resolve(self.config.model_settings), "retry", None):
                warn("the policy in ModelSettings.retry sees only a StepError; set `retries` in `steps` instead")
            self._copies[id(agent)] = durable = copy.copy(agent)
            setattr(durable, ORIGINAL, agent)
            durable.model = self.model(agent.model)
            durable.tools = [self._tool(each) for each in agent.tools]
            durable.handoffs = [self._handoff(each) for each in agent.handoffs]
        return self._copies[id(agent)]

    def _tool(self, tool: Any) -> Any:
        if isinstance(tool, HOSTED_TOOLS):
            return tool
        if not isinstance(tool, agents.FunctionTool):
            raise TypeError(f"a {type(tool).__name__} cannot be a step; use a function tool instead")

        # A timer in the function, as in the journals of 0.6, would report a timeout while the step goes on.
        reports_timeout = tool.timeout_seconds is not None and tool.timeout_behavior != "raise_exception"
        is_timed = reports_timeout and self.ctx.changed("clusterd:tool-timeout")

        async def invoke(context: Any, arguments: str) -> Any:
            return await self._invoke(tool, context, arguments, is_timed)

        def needs_approval(context: Any, arguments: Any, call_id: str) -> Any:
            """Newer versions ask if validation changes the arguments that a rule sees, but only for their own tools."""
            prepared = tool.on_invoke_tool.prepare_arguments(json.dumps(arguments), tool.name)
            is_changed = prepared and not prepared.unchanged and self.ctx.changed(f"clusterd:asked {call_id}"[:200])
            return is_changed or tool.needs_approval(context, arguments, call_id)

        durable = copy.copy(tool)
        durable.on_invoke_tool = invoke
        if is_timed:
            durable.timeout_seconds = None
        if callable(tool.needs_approval) and hasattr(tool.on_invoke_tool, "prepare_arguments"):
            durable.needs_approval = needs_approval
        return durable

    async def _invoke(self, tool: Any, context: Any, arguments: str, is_timed: bool) -> Any:
        """`before` and `done` stay empty unless an attempt runs with this very context."""
        tracker, since = self._context, self._context.applied
        before: list[Snapshot] = []
        done: list[list[Change]] = []

        def with_loss(result: Any, changed: Mapping[str, Any], reason: str) -> Any:
            """Other instances may change an object that outlives the function."""
            lost = [name for name, value in changed.items() if not outlives(value, self.ctx._execution.definition)]
            return LostChange(result, lost[0], reason) if lost else result

        async def work() -> Any:
            own, usage = context, agents.Usage()
            lost: dict[str, Any] = {}
            if tool._agent_instance is not None:
                (own := copy.copy(context)).usage = usage
            before.append(before.pop() if before else tracker.read(context.context))
            try:
                if is_timed:
                    output = await invoke_function_tool(function_tool=tool, context=own, arguments=arguments)
                else:
                    output = await tool.on_invoke_tool(own, arguments)
            except Exception as error:
                names = [name for name, *_ in tracker.changes(context.context, before[0], lost)]
                changed = {**lost, **dict.fromkeys(names, context.context)}
                if isinstance(result := with_loss(repr(error), changed, f"and then raised {error!r}"), LostChange):
                    return result
                raise
            done[:] = [changes := tracker.changes(context.context, before[0], lost)]
            entries = [_counts(each) for each in usage.request_usage_entries]
            result = ToolResult(output, changes, usage.requests, entries) if changes or usage.requests else output
            return with_loss(result, lost, "in a way that cannot be recorded")

        result = await self.step(tool.name, work)
        if isinstance(result, LostChange):
            if result.field in fields_of(context.context):  # Corrected code may no longer have it.
                self._lose(tool.name, result.field, result.reason)
            result = result.result
        if not isinstance(result, ToolResult):
            return result
        tracker.apply(context.context, tool.name, result.changes, since, done == [result.changes])
        for each in result.usage:
            context.usage.add(_usage(each, 1))
        context.usage.requests += result.requests - len(result.usage)
        return result.output

    def _handoff(self, handoff: Any) -> Any:
        if not isinstance(handoff, agents.Handoff):
            return self.copy_of(handoff)

        async def invoke(context: Any, arguments: str) -> Any:
            return self.copy_of(await handoff.on_invoke_handoff(context, arguments))

        return dataclasses.replace(handoff, on_invoke_handoff=invoke)


class _Provider(agents.ModelProvider):  # type: ignore[misc]
    def __init__(self, run: _Run) -> None:
        self._run = run

    def get_model(self, model_name: str | None) -> Any:
        model = _Model(self._run, model_name)
        return model if in_workflow() else model._resolve()


class _Model(agents.Model):  # type: ignore[misc]
    """`model` is a Model, or a name or None for the run's provider."""

    def __init__(self, run: _Run, model: Any) -> None:
        self._run, self._model = run, model

    def _resolve(self) -> Any:
        model = self._model
        return model if isinstance(model, agents.Model) else self._run.config.model_provider.get_model(model)

    def _ask(self, method: str, otherwise: Any, *args: Any, **named: Any) -> Any:
        """Newer versions ask the model for its settings. A replay must work without the key that a provider needs."""
        try:
            return getattr(self._resolve(), method)(*args, **named)
        except Exception:
            return otherwise

    def get_default_model_settings(self) -> Any:
        return self._ask("get_default_model_settings", None)

    def _get_request_settings(self, settings: Any, **named: Any) -> Any:
        return self._ask("_get_request_settings", settings, settings, **named)

    def _supports_default_prompt_cache_key(self) -> Any:
        return self._ask("_supports_default_prompt_cache_key", False)

    def stream_response(self, *args: Any, **named: Any) -> Any:
        return self._resolve().stream_response(*args, **named)

    async def get_response(self, *args: Any, **named: Any) -> Any:
        if not in_workflow():  # An agent that is a tool runs within that tool's step.
            return await self._resolve().get_response(*args, **named)
        data = await self._run.step("model", lambda: self._call(args, named), interruptible=True, type=dict)
        output = [self._with_unique_id(each) for each in data["output"]]
        output = Response.construct(output=output).output  # The framework's client does not validate either.
        response = agents.ModelResponse(output, _usage(data["usage"], data.get("requests", 1)), data["id"])
        vars(response).update({name: data[name] for name in EXTRAS if name in data})
        return response

    def _with_unique_id(self, item: dict[str, Any]) -> dict[str, Any]:
        """The framework applies a decision to every call with the same id."""
        while item["type"] == "function_call":
            uses = self._run.call_ids[item["call_id"]] = self._run.call_ids.get(item["call_id"], 0) + 1
            if uses == 1:
                break
            item = {**item, "call_id": f"{item['call_id']}_{uses}"}
        return item

    async def _call(self, args: tuple[Any, ...], named: Mapping[str, Any]) -> dict[str, Any]:
        try:
            return await self._request(args, named)
        except Exception as error:
            after = _retry_after(getattr(getattr(error, "response", None), "headers", None) or {})
            if not 0 <= after <= RETRY_AFTER_SECONDS:
                raise
            kind = type(type(error).__name__, (RetryableError,), {})  # A StepError keeps the original type.
            raise kind(str(error), after=after) from error

    async def _request(self, args: tuple[Any, ...], named: Mapping[str, Any]) -> dict[str, Any]:
        """Returns plain JSON, which a later version of the framework can still read."""
        if self._run.stream is None:
            response = await self._resolve().get_response(*args, **named)
            return {**_record(response, response.response_id), "requests": response.usage.requests}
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
        return _record(final, final.id)


def _retry_after(headers: Mapping[str, str]) -> float:
    """The seconds that a response asks its client to wait, or -1."""
    for name, unit in ("retry-after-ms", 0.001), ("retry-after", 1):
        with contextlib.suppress(KeyError, ValueError):
            return float(headers[name]) * unit
    date = email.utils.parsedate_tz(headers.get("retry-after", ""))
    return email.utils.mktime_tz(date) - time.time() if date else -1


def _cleaner() -> Callable[[str, bool], str]:
    """Returns a function that joins a character which is split between tokens, and replaces NUL and invalid ones."""
    decoder = codecs.getincrementaldecoder("utf-16-le")("replace")
    return lambda token, last: decoder.decode(token.encode("utf-16-le", "surrogatepass"), last).replace("\0", "\ufffd")


def _plain(part: Any) -> Any:
    if hasattr(part, "model_dump"):
        part = part.model_dump(exclude_unset=True)
    if isinstance(part, dict):
        return {name: _plain(each) for name, each in part.items()}
    if isinstance(part, list):
        return [_plain(each) for each in part]
    return _cleaner()(part, True) if isinstance(part, str) else part


def _counts(usage: Any) -> dict[str, Any]:
    return {name: _plain(getattr(usage, name, None)) for name in USAGE}


def _usage(counts: Mapping[str, Any], requests: int) -> Any:
    built = Response.construct(usage=counts).usage
    known = {name: getattr(built, name) for name in USAGE if counts.get(name) is not None}
    return agents.Usage(requests=requests, **known)


def _record(response: Any, id: str | None) -> dict[str, Any]:
    extras = {name: _plain(value) for name in EXTRAS if (value := getattr(response, name, None)) is not None}
    return {"output": _plain(response.output), "usage": _counts(response.usage), "id": id, **extras}
