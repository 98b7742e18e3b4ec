// Makes `generateText` of the Vercel AI SDK durable. Its loop runs in the workflow function, with a model and tools whose
// calls are steps. The caller passes the function in, so this module imports nothing of the framework.
import { scopes } from "./ambient.js";
import type { Call } from "./calls.js";
import type { Context } from "./code/context.js";
import type { Execution } from "./code/execution.js";
import type { RunOptions } from "./code/handles.js";
import { checkOptions, type Schema } from "./definitions.js";
import { CancelledError, NondeterminismError, NonRetryableError, RetryableError, StepError } from "./errors.js";
import { checkCall } from "./signatures.js";
import { Tools, UNRECORDED } from "./tools.js";

/** A call of a tool that needs an approval. */
export interface Approval {
  /** Unique in the instance, unlike the id that the model gives its call. */
  id: string;
  tool: string;
  input: unknown;
}

export interface DurableOptions {
  /** The stream that gets the model's text, token by token. */
  stream?: string;
  /**
   * Decides on a call that needs the user's approval, as part of the workflow function. By default it is published as
   * "approval", and the signal "approve" with its id as the key decides: true or false.
   */
  approve?: (approval: Approval) => Promise<boolean>;
  /** Options of `ctx.run` by the name of a step, which is "model" or that of a tool. */
  steps?: Record<string, RunOptions>;
}

// eslint-disable-next-line @typescript-eslint/no-explicit-any -- The framework's types are not a dependency.
type Foreign = Record<string, any>;
type ToolCall = Omit<Approval, "id">;
type CallModel = (request: Foreign, work: (call: Call) => unknown) => Promise<unknown>;
type Step = (name: string, work: (call: Call) => unknown, defaults?: RunOptions) => Promise<unknown>;

const RETRY_AFTER_MS = 60_000; // The framework ignores a longer delay too.
const refusals = new WeakMap<object, number>(); // How many steps of a function were to be refused.

const BOOLEAN: Schema<unknown, boolean> = {
  "~standard": {
    version: 1,
    validate: (value) => (typeof value === "boolean" ? { value } : { issues: [{ message: "must be true or false" }] }),
  },
};

/**
 * Returns a `generateText` for this workflow function, in which each call of the model and of a tool is a step.
 * It throws StepError when the last attempt of a model call has failed or a tool's result cannot be recorded,
 * CancelledError after a cancellation, and TypeError if an approval would be skipped.
 * @example const { text } = await durable(ctx, generateText, { stream: "tokens" })({ model, tools, prompt });
 */
export function durable<Generate extends (settings: never) => Promise<unknown>>(
  ctx: Context<never>,
  generateText: Generate,
  options: DurableOptions = {},
): Generate {
  checkCall("", "durable", arguments);
  checkOptions("durable()", options, ["stream", "approve", "steps"]);
  const { stream, steps = {}, approve = (approval) => awaitSignal(ctx, approval) } = options;
  const generate = async (settings: Foreign) => {
    for (const name of ["abortSignal", "timeout"])
      if (settings[name] !== undefined)
        throw new TypeError(`a replay cannot repeat the setting ${name}; use ctx.race(), or timeoutMs in \`steps\``);
    for (const name of ["experimental_steering", "experimental_toolCallers"])
      if (settings[name]) ctx.log(`warning: the setting ${name} is not durable, so a replay may differ`);
    const asks = settings.toolApproval || Object.values<Foreign>(settings.tools ?? {}).some((one) => one.needsApproval);
    let refusal = asks && settings.experimental_toolCallers && "tools that call tools could skip an approval";
    // The framework gives the model any error of a tool as its result, so one that ends the run is kept and thrown again.
    let fatal: Error | undefined;
    const step: Step = async (name, work, defaults) => {
      try {
        if (refusal && !fatal && isNewStep(ctx)) fatal = new TypeError(refusal);
        if (fatal) throw fatal;
        return await ctx.run(name, work, { ...defaults, ...steps[name] });
      } catch (error) {
        if (error instanceof CancelledError) fatal = error;
        else if (error instanceof StepError && name !== "model" && hasLostResult(ctx, error)) fatal ??= error;
        throw error;
      }
    };
    const callModel = (request: Foreign, work: (call: Call) => unknown) => {
      if (asks && versionOf(request) < 7) refusal = "approvals need version 7 or later of the package ai; upgrade it";
      return step("model", work, {
        interruptible: true,
        retries: settings.maxRetries > 2 ? settings.maxRetries : undefined,
      });
    };
    const withModel = (given?: Foreign) =>
      given?.model ? { ...given, model: durableModel(given.model, callModel, stream) } : given;
    const tools = new Tools(step, (tool, name, reason) => {
      if (!ctx.changed("clusterd:lost-change")) return; // An agent of release 0.11 went on.
      fatal = new NondeterminismError(
        `the tool ${tool} changed ${name} in the agent's context, ${reason}, so a restart would lose the change; ` +
          "let the tool return that data, or give it a member of its own with plain data",
      );
      (scopes.getStore()!.player as Execution).abort(fatal);
      throw fatal;
    });
    const result = await generateText({
      ...withModel(settings),
      tools: settings.tools && mapValues(settings.tools, (name, tool) => durableTool(name, tool, tools)),
      toolApproval: approvals(settings, (call) => approve({ id: ctx.uuid(), ...call })),
      prepareStep: settings.prepareStep && (async (state: unknown) => withModel(await settings.prepareStep(state))),
    } as never);
    if (fatal) throw fatal;
    return result;
  };
  return generate as unknown as Generate;
}

/** Whether a tool has succeeded although its step has failed. In a journal of release 0.6, the agent went on after that. */
function hasLostResult(ctx: Context<never>, { type, reason }: StepError): boolean {
  return type === UNRECORDED || (reason === "limit" && ctx.changed("clusterd:unrecorded"));
}

/** False for a step that release 0.5 has recorded, which refused nothing. */
function isNewStep(ctx: Context<never>): boolean {
  const count = refusals.set(ctx, (refusals.get(ctx) ?? 0) + 1).get(ctx);
  return ctx.changed(`clusterd:refused ${count}`);
}

/** The major version that the framework states in its requests, or 0. */
function versionOf({ headers }: Foreign): number {
  return Number(/.*(?:^| )ai\/(\d+)/.exec(headers?.["user-agent"] ?? "")?.[1] ?? 0);
}

/** The delay that the response in an error asks for, or NaN. A gateway's error has the provider's as its cause. */
function retryAfter({ responseHeaders, cause }: Foreign): number {
  const headers = new Map(
    Object.entries<string>(responseHeaders ?? cause?.responseHeaders ?? {}).map(([name, value]) => [
      name.toLowerCase(),
      value,
    ]),
  );
  const [ms, text] = [parseFloat(headers.get("retry-after-ms")!), headers.get("retry-after")!];
  return [ms, parseFloat(text) * 1000, Date.parse(text) - Date.now()].find((one) => !Number.isNaN(one)) ?? NaN;
}

function mapValues(object: Foreign, change: (name: string, value: Foreign) => unknown): Foreign {
  return Object.fromEntries(Object.entries(object).map(([name, value]) => [name, change(name, value)]));
}

const durableModels = new WeakSet<object>();

function durableModel(model: Foreign | string, callModel: CallModel, stream?: string): Foreign {
  if (typeof model === "string") throw new TypeError(`pass a model object, such as gateway(${JSON.stringify(model)})`);
  if (durableModels.has(model)) return model; // prepareStep has returned the one that it was given.
  const ask = async (call: Call, request: Foreign) => {
    try {
      const result = await (stream === undefined ? model.doGenerate(request) : collect(model, request, call, stream));
      const { id, modelId, timestamp } = result.response ?? {}; // The rest of it, and the request, repeat the chat.
      const content = result.content.map((part: Foreign) =>
        part.type === "text" ? { ...part, text: cleaner()(part.text, true) } : part,
      );
      return { ...result, content, request: undefined, response: { id, modelId, timestamp } };
    } catch (error) {
      const { isRetryable, message, name } = Object(error) as Foreign;
      if (isRetryable === false) throw new NonRetryableError(message, { cause: error });
      const after = retryAfter(Object(error));
      if (!(after >= 0 && after < RETRY_AFTER_MS)) throw error;
      throw Object.assign(new RetryableError(message, { after, cause: error }), { name });
    }
  };
  const doGenerate = (request: Foreign) =>
    callModel(request, (call) => ask(call, { ...request, abortSignal: call.signal }));
  const { specificationVersion, provider, modelId, supportedUrls } = model;
  const copy = { specificationVersion, provider, modelId, supportedUrls, doGenerate };
  durableModels.add(copy);
  return copy;
}

/** Returns a function that joins a character which is split between tokens, and replaces NUL and other invalid ones. */
function cleaner(): (token: string, isLast?: boolean) => string {
  const decoder = new TextDecoder("utf-16le", { ignoreBOM: true });
  return (token, isLast) =>
    decoder.decode(Buffer.from(token, "utf16le"), { stream: !isLast }).replaceAll("\0", "\ufffd");
}

/** Streams a response, writes its text to the stream, and returns what `doGenerate` would have. */
async function collect(model: Foreign, request: Foreign, call: Call, stream: string): Promise<Foreign> {
  const result: Foreign = { content: [], warnings: [] };
  const texts = new Map<string, Foreign>();
  const clean = cleaner();
  for await (const { type, ...part } of (await model.doStream(request)).stream) {
    const [, kind, phase] = /^(text|reasoning)-(start|delta|end)$/.exec(type) ?? [];
    if (kind) {
      const { id, delta = "", ...rest } = part;
      if (phase === "start") result.content.push(texts.set(kind + id, { type: kind, text: "" }).get(kind + id));
      const text = texts.get(kind + id)!;
      text.text += delta;
      for (const [name, value] of Object.entries(rest)) text[name] = value ?? text[name];
      const token = kind === "text" && clean(delta, phase === "end");
      if (token) call.stream(stream).write(token);
    } else if (type === "error") throw part.error;
    else if (type === "response-metadata") result.response = { ...result.response, ...part };
    else if (type === "stream-start" || type === "finish") Object.assign(result, part);
    else if (!/^(tool-input-.*|raw|ping)$/.test(type)) result.content.push({ type, ...part });
  }
  if (!result.finishReason) throw new Error("the model's stream ended without a response");
  return result;
}

function durableTool(name: string, tool: Foreign, tools: Tools): Foreign {
  if (!tool.execute) return tool;
  const work = async (call: Call, input: unknown, options: Foreign) => {
    let output = await tool.execute(input, { ...options, abortSignal: call.signal });
    if (Symbol.asyncIterator in Object(output)) for await (const latest of output) output = latest;
    return output;
  };
  const execute = (input: unknown, options: Foreign) =>
    tools
      .run(name, Object(options.context ?? options.experimental_context), (call) => work(call, input, options))
      .catch(showAsOriginal);
  return { ...tool, execute };
}

/** The framework gives the model the text of a tool's error. */
function showAsOriginal(error: unknown): never {
  if (error instanceof StepError && error.type)
    Object.defineProperty(error, "toString", { value: () => `${error.type}: ${error.message}` });
  throw error;
}

/** The framework would end its loop for the user's approval. With this setting, it waits for `approve` instead. */
function approvals({ toolApproval, tools = {} }: Foreign, approve: (call: ToolCall) => Promise<boolean>): unknown {
  const decide = async (status: Foreign | string | undefined, call: ToolCall) => {
    if ((typeof status === "object" ? status.type : status) !== "user-approval") return status;
    return (await approve(call)) === true ? "approved" : "denied";
  };
  if (typeof toolApproval === "function")
    return async (options: Foreign) => {
      const { toolName: tool, input } = options.toolCall;
      return decide(await toolApproval(options), { tool, input });
    };
  return mapValues(tools, (name, { needsApproval }) => async (input: unknown, options: Foreign) => {
    const ask = (rule: unknown) =>
      typeof rule === "function" ? rule(input, { ...options, context: options.toolContext }) : rule;
    const rule = Object.hasOwn(toolApproval ?? {}, name) ? toolApproval[name] : undefined;
    const status = rule ? await ask(rule) : (await ask(needsApproval)) ? "user-approval" : undefined;
    return decide(status, { tool: name, input });
  });
}

async function awaitSignal(ctx: Context<never>, approval: Approval): Promise<boolean> {
  ctx.publish("approval", approval);
  try {
    return await ctx.signal("approve", { key: approval.id, schema: BOOLEAN });
  } finally {
    ctx.publish("approval", null);
  }
}
