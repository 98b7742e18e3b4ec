"""Traces workflows with the application's own OpenTelemetry SDK. Only this module needs the package opentelemetry-sdk.

    tracing = clusterd.tracing.Tracing()
    client = clusterd.Client(middleware=[tracing])
    worker = clusterd.Worker(middleware=[tracing])

An instance outlives its workers, so its span cannot be kept in memory. Every worker derives the span's id instead, and
uses it as the parent of steps and children. The worker whose answer ends the instance emits the span, once the cluster
has recorded that answer.
"""

import contextlib
import copy
import functools
import hashlib
import re
import secrets
from typing import Any, Awaitable, Callable, Iterator, Mapping, NamedTuple

from opentelemetry import context, trace
from opentelemetry.trace.propagation.tracecontext import TraceContextTextMapPropagator

from .calls import Call
from .context import Context
from .errors import describe
from .logs import warn
from .middleware import ClientCall, Middleware

_W3C = TraceContextTextMapPropagator()
NANOSECONDS_PER_MS = 1_000_000
LINK = re.compile(r"(cdl_[0-9a-f]{48})([0-9a-f]+)")  # The second part has the signature.


def _digest(text: str, digits: int) -> int:
    return int(hashlib.sha256(text.encode()).hexdigest()[:digits], 16)


class _Place(NamedTuple):
    """Where an instance is in its trace: the context of whoever started it, and its own span."""

    parent: Any
    span: Any

    # The SDK's IdGenerator, for that one span.

    def generate_span_id(self) -> int:
        return int(self.span.get_span_context().span_id)

    def generate_trace_id(self) -> int:
        return int(self.span.get_span_context().trace_id)

    def is_trace_id_random(self) -> bool:
        return False


class _Root(_Place):
    """The IdGenerator for a step without a parent. All attempts of an instance are in one trace."""

    def generate_span_id(self) -> int:
        return secrets.randbits(64) or 1


class _FunctionSpan(trace.NonRecordingSpan):
    """The parent of the spans that a function opens. It is not sampled during a replay, so they are not repeated."""

    def __init__(self, ctx: Context, own: Any) -> None:
        super().__init__(own)
        self._ctx = ctx

    def get_span_context(self) -> Any:
        own = super().get_span_context()
        return trace.SpanContext(own.trace_id, own.span_id, True) if self._ctx.replaying else own


def _extract(traceparent: str) -> Any:
    return _W3C.extract({"traceparent": traceparent}, context.Context())


class Tracing(Middleware):
    """Makes a span for each instance, each attempt of a step, and each client call that starts, signals or asks.

    A retried instance gets one more span for each further end. A signal or request from another trace gets a span
    `receive NAME` in that trace, with a link to the instance; the steps that follow stay in the instance's trace. If a
    start has no trace context, the worker's sampler decides for the instance, its steps and its children together.

    A span that the workflow function opens is a child of the instance's span. A parent-based sampler, which is the
    default, drops its repetitions in replays. It is cut short or lost if the function leaves the worker's memory.
    A job's secrets and the signatures of links are masked in recorded errors.

    Args:
        provider: A TracerProvider. Default: the global one.
    """

    def __init__(self, provider: Any = None) -> None:
        self._provider = provider

    @functools.cached_property
    def _tracer(self) -> Any:
        return trace.get_tracer("clusterd", tracer_provider=self._provider)

    def __reduce__(self) -> tuple[Any, ...]:
        return Tracing, (self._provider,)

    def _place(self, instance: int, origin: Mapping[str, Any]) -> _Place:
        parent = _extract(origin.get("traceparent") or "")
        given = trace.get_current_span(parent).get_span_context()
        trace_id = given.trace_id if given.is_valid else _digest(f"{instance} {origin.get('started_ms', 0)}", 32)
        flags = given.trace_flags if given.is_valid else self._sample(trace_id)
        own = trace.SpanContext(trace_id, _digest(f"{trace_id:032x} {instance}", 16), True, flags)
        return _Place(parent, trace.NonRecordingSpan(own))

    def _sample(self, trace_id: int) -> Any:
        """Returns the flags of a trace that an instance begins. A sampler by ratio gives every worker the same."""
        sampler = getattr(self._provider or trace.get_tracer_provider(), "sampler", None)
        is_kept = not sampler or sampler.should_sample(context.Context(), trace_id, "workflow").decision.is_sampled()
        return trace.TraceFlags(trace.TraceFlags.SAMPLED if is_kept else trace.TraceFlags.DEFAULT)

    @contextlib.contextmanager
    def _span(self, tracer: Any, name: str, **options: Any) -> Iterator[Any]:
        """Records an error as the cluster gets it, with the job's secrets masked."""
        options.update(record_exception=False, set_status_on_exception=False)
        with tracer.start_as_current_span(name, **options) as span:
            try:
                yield span
            except BaseException as error:
                _mark_failed(span, describe(error))
                raise

    @contextlib.contextmanager
    def client(self, call: ClientCall) -> Iterator[None]:
        with self._span(self._tracer, f"{call.operation} {call.name}", kind=trace.SpanKind.CLIENT):
            _W3C.inject(call.headers)
            yield

    @contextlib.contextmanager
    def step(self, call: Call) -> Iterator[None]:
        place = self._place(call.instance, call._assignment)
        tracer: Any = self._tracer
        parent = trace.set_span_in_context(place.span)
        if call._assignment.get("no_function"):  # No worker emits a span for a plain task or a .flow workflow.
            parent = place.parent
            if not trace.get_current_span(parent).get_span_context().is_valid:
                tracer = copy.copy(trace.get_tracer("clusterd", tracer_provider=self._provider))
                tracer.id_generator = _Root(*place)
        attributes = {"clusterd.instance": call.instance, "clusterd.ref": call.ref, "clusterd.attempt": call.attempt}
        with self._span(tracer, f"step {call.process}", context=parent, attributes=attributes):
            yield

    async def workflow(self, ctx: Context, proceed: Callable[[], Awaitable[Any]]) -> Any:
        execution = ctx._execution
        place = self._place(ctx.instance, execution.origin)
        own = place.span.get_span_context()
        context.attach(trace.set_span_in_context(_FunctionSpan(ctx, own)))  # The function's context ends with it.
        carrier: dict[str, str] = {}
        _W3C.inject(carrier, trace.set_span_in_context(place.span))
        execution.passed_traceparent = carrier.get("traceparent")
        started_ms = execution.origin.get("started_ms", execution.time_ms)

        def ended(end: Mapping[str, Any]) -> None:
            if end["op"] != "restart":
                self._emit(ctx, place, started_ms, end)

        def received(name: str, traceparent: str) -> None:
            sender = _extract(traceparent)
            if trace.get_current_span(sender).get_span_context().trace_id != own.trace_id:
                attributes = {"clusterd.instance": ctx.instance}
                self._tracer.start_span(f"receive {name}", sender, links=[trace.Link(own)], attributes=attributes).end()

        execution.on_traced_message += (received,)
        execution.on_recorded_end += (ended,)
        return await proceed()

    def _emit(self, ctx: Context, place: _Place, started_ms: int, end: Mapping[str, Any]) -> None:
        tracer: Any = copy.copy(trace.get_tracer("clusterd", tracer_provider=self._provider))
        parent = place.parent
        if ctx._execution.origin.get("retried"):  # The span of its first ending has been emitted.
            parent = trace.set_span_in_context(place.span)
        else:
            tracer.id_generator = place
        state = {"return": "completed", "fail": "failed"}.get(end["op"], "cancelled")
        span = tracer.start_span(
            f"workflow {ctx.workflow}", context=parent, start_time=started_ms * NANOSECONDS_PER_MS,
            attributes={"clusterd.instance": ctx.instance, "clusterd.state": state},
        )
        has_own_id = span.get_span_context().span_id == place.generate_span_id()
        if parent is place.parent and span.is_recording() and not has_own_id:
            warn("this version of OpenTelemetry gives a workflow's span another id than its steps have as their parent")
        if state == "failed":
            _mark_failed(span, end)
        span.end()


def _mask_links(text: str) -> str:
    return LINK.sub(lambda link: link[1] + "*" * len(link[2]), text)


def _mark_failed(span: Any, failure: Mapping[str, Any]) -> None:
    kind, message, traceback = failure["type"], _mask_links(failure["error"]), _mask_links(failure["traceback"])
    attributes = {"exception.type": kind, "exception.message": message, "exception.stacktrace": traceback}
    span.add_event("exception", attributes)
    span.set_status(trace.Status(trace.StatusCode.ERROR, f"{kind}: {message}"))
