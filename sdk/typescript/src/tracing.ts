// Reports instances, attempts and client calls as spans, through the program's own OpenTelemetry SDK. This is the only
// module that needs the package @opentelemetry/api.
//
// An instance may run in many workers, so its span cannot stay open in one. Every worker derives the id of that span, and
// the worker whose answer ends the instance reports it afterwards. A replay therefore repeats no span.
import { createHash, randomBytes } from "node:crypto";
import { context, ROOT_CONTEXT, SpanKind, SpanStatusCode, trace, TraceFlags } from "@opentelemetry/api";
import type { Context, Span, SpanContext, Tracer, TracerProvider } from "@opentelemetry/api";
import type { Attempt } from "./calls.js";
import type { Origin } from "./code/operations.js";
import { describe } from "./errors.js";
import { ENDED, ONLY_PROCEEDS, ORIGIN, RECEIVED, type Middleware, type Proceed } from "./middleware.js";
import { checkCall } from "./signatures.js";

function digest(text: string, length: number): string {
  return createHash("sha256").update(text).digest("hex").slice(0, length);
}

function parse(traceparent: string | undefined): SpanContext | undefined {
  const [, traceId, spanId, flags] = traceparent?.split("-") ?? [];
  return traceId && spanId && flags ? { traceId, spanId, traceFlags: parseInt(flags, 16), isRemote: true } : undefined;
}

function format({ traceId, spanId, traceFlags }: SpanContext): string {
  return `00-${traceId}-${spanId}-${traceFlags.toString(16).padStart(2, "0")}`;
}

/** The API gives no access to the sampler or to the generator of ids, so these are members of the SDK's tracer. */
interface SdkTracer extends Tracer {
  _sampler?: { shouldSample(...span: [Context, string, string, SpanKind, object, unknown[]]): { decision: number } };
}

const RECORD_AND_SAMPLED = 2;
let hasWarned = false;

/** Returns the flags of a trace that an instance begins. A sampler by ratio gives every worker the same. */
function sample({ _sampler }: SdkTracer, traceId: string): TraceFlags {
  const result = _sampler?.shouldSample(ROOT_CONTEXT, traceId, "workflow", SpanKind.INTERNAL, {}, []);
  return !result || result.decision === RECORD_AND_SAMPLED ? TraceFlags.SAMPLED : TraceFlags.NONE;
}

/** Returns a tracer whose spans get these ids. */
function withIds(tracer: SdkTracer, { traceId, spanId }: SpanContext): Tracer {
  const value = { generateTraceId: () => traceId, generateSpanId: () => spanId };
  return "_idGenerator" in tracer ? (Object.create(tracer, { _idGenerator: { value } }) as Tracer) : tracer;
}

/** Hides the signatures of links, as the cluster does in logs. */
function maskLinks(text: string): string {
  return text.replace(/(?<=cdl_[0-9a-f]{48})[0-9a-f]+/g, (signature) => "*".repeat(signature.length));
}

/** Proceeds with the span as the active one, and ends it afterwards. */
async function within(parent: Context, span: Span, proceed: Proceed): Promise<unknown> {
  try {
    return await context.with(trace.setSpan(parent, span), proceed);
  } catch (error) {
    const { type, message, traceback } = describe(error);
    span.recordException({ name: type, message: maskLinks(message), stack: maskLinks(traceback) });
    span.setStatus({ code: SpanStatusCode.ERROR, message: maskLinks(message) });
    throw error;
  } finally {
    span.end();
  }
}

/**
 * Returns a middleware for both `Worker` and `Client`.
 * @param provider The default is the global tracer provider.
 * @example const worker = new Worker({ middleware: [tracing()] });
 */
export function tracing(provider?: TracerProvider): Middleware {
  checkCall("", "tracing", arguments);
  // The program may register the global provider later. A tracer from before then would not learn of it if the program
  // imports the API as an ES module, which is another copy than the one that this package requires.
  const tracer = (): SdkTracer => (provider ?? trace).getTracer("clusterd");

  /** The span of an instance. The Python SDK derives the same ids. */
  function spanOf(instance: number, { traceparent, started_ms }: Origin): SpanContext {
    const caller = parse(traceparent);
    const traceId = caller?.traceId ?? digest(`${instance} ${started_ms ?? 0}`, 32);
    const traceFlags = caller?.traceFlags ?? sample(tracer(), traceId);
    return { traceId, spanId: digest(`${traceId} ${instance}`, 16), traceFlags, isRemote: true };
  }

  const middleware: Middleware = {
    client({ operation, name, headers }, proceed) {
      const span = tracer().startSpan(`${operation} ${name}`, { kind: SpanKind.CLIENT });
      if (trace.isSpanContextValid(span.spanContext())) headers.traceparent = format(span.spanContext());
      return within(context.active(), span, proceed);
    },

    workflow(ctx, proceed) {
      const own = spanOf(ctx.instance, ctx[ORIGIN]);
      ctx.traceparent = format(own);
      // The parent of the spans that the function opens is not sampled during a replay, so they are not repeated.
      const parent = {
        ...own,
        get traceFlags() {
          return ctx.replaying ? TraceFlags.NONE : own.traceFlags;
        },
      };
      return context.with(trace.setSpanContext(context.active(), parent), proceed);
    },

    step(call, proceed) {
      const { instance, ref, attempt, origin } = call as Attempt;
      const own = spanOf(instance, origin);
      // Nobody reports the span of an instance without a function, so its steps go directly below its caller.
      const above = origin.no_function ? parse(origin.traceparent) : own;
      const parent = above ? trace.setSpanContext(context.active(), above) : trace.deleteSpan(context.active());
      const source = above ? tracer() : withIds(tracer(), { ...own, spanId: randomBytes(8).toString("hex") });
      const attributes = { "clusterd.instance": instance, "clusterd.ref": ref, "clusterd.attempt": attempt };
      return within(parent, source.startSpan(`step ${call.process}`, { attributes }, parent), proceed);
    },

    [RECEIVED]({ instance, origin }, name, traceparent) {
      const [own, sender] = [spanOf(instance, origin), parse(traceparent)];
      if (!sender || sender.traceId === own.traceId) return;
      const options = { links: [{ context: own }], attributes: { "clusterd.instance": instance } };
      tracer().startSpan(`receive ${name}`, options, trace.setSpanContext(ROOT_CONTEXT, sender)).end();
    },

    [ENDED]({ workflow, instance, state, error, ...origin }) {
      // After a retry, the span of the first ending has been reported, and this one goes below it.
      const own = spanOf(instance, origin);
      const caller = origin.retried ? own : parse(origin.traceparent);
      const options = {
        startTime: origin.started_ms,
        attributes: { "clusterd.instance": instance, "clusterd.state": state },
      };
      const span = (origin.retried ? tracer() : withIds(tracer(), own)).startSpan(
        `workflow ${workflow}`,
        options,
        caller ? trace.setSpanContext(ROOT_CONTEXT, caller) : ROOT_CONTEXT,
      );
      if (!origin.retried && span.isRecording() && span.spanContext().spanId !== own.spanId && !hasWarned) {
        hasWarned = true;
        console.error(
          "warning: this version of OpenTelemetry gives a workflow's span another id than its steps expect",
        );
      }
      if (state === "failed") span.setStatus({ code: SpanStatusCode.ERROR, message: maskLinks(error ?? "") });
      span.end(Date.now());
    },
  };
  Object.assign(middleware.workflow!, { [ONLY_PROCEEDS]: true });
  return middleware;
}
