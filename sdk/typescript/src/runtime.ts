// Every use of an interface that is private to Node.js or V8, or that Deno and Bun lack. Without one of them, a worker
// loses only speed, a warning, or the means to interrupt a stalled function.
import type { Session } from "node:inspector";
import v8 from "node:v8";
import { setImmediate } from "./timers.js";

const GROUP = "clusterd";
const HIDDEN = ["[[Scopes]]", "[[TargetFunction]]", "[[BoundThis]]", "[[BoundArgs]]", "[[Target]]"];

type Remote = { objectId?: string };
type Reply = { result: Remote; internalProperties?: { name: string; value: Remote }[] };

const holder: { value?: unknown } = {}; // Carries values to and from the inspector.
let holderId: string | undefined;
let inspector: typeof import("node:inspector") | undefined;
let session: Session | undefined;
let loading: Promise<void> | undefined;

function post(method: string, parameters: object): Reply {
  let reply: unknown = new Error("the inspector did not respond at once");
  session!.post(method, parameters, (error, result) => (reply = error ?? result));
  if (reply instanceof Error) throw reply;
  return reply as Reply;
}

/** Returns an expression with which an inspector gets `value`, for which no global variable is needed. */
export function expose(name: string, value: object): string {
  const event = Symbol(name);
  process.on(event as never, () => value);
  return `process.listeners(process.eventNames().findLast((one) => one.description === "${name}"))[0]()`;
}

/** Connects to this process's own inspector, which opens no port. It never rejects. */
export function loadInspector(): Promise<void> {
  return (loading ??= import("node:inspector")
    .then((loaded) => {
      (session = new loaded.Session()).connect();
      inspector = loaded;
      holderId = post("Runtime.evaluate", { expression: expose("clusterd.holder", holder) }).result.objectId;
    })
    .catch(() => {}));
}

export function hasInspector(): boolean {
  return holderId !== undefined;
}

/** Whether a debugger may hold this process at a breakpoint. */
export function isDebugged(): boolean {
  if (process.versions.bun) return process.execArgv.some((one) => one.startsWith("--inspect"));
  return inspector?.url() !== undefined;
}

/** The properties of a function that only a debugger sees: copies of its scopes, and what it is bound to. */
export function hiddenProperties(closure: object): Record<string, unknown> {
  const onHolder = (functionDeclaration: string, values: Remote[] = []) =>
    post("Runtime.callFunctionOn", { objectId: holderId, objectGroup: GROUP, functionDeclaration, arguments: values });
  holder.value = closure;
  try {
    const { objectId } = onHolder("function () { return this.value; }").result;
    const { internalProperties = [] } = post("Runtime.getProperties", { objectId, ownProperties: true });
    const found = internalProperties.filter(({ name, value }) => HIDDEN.includes(name) && value.objectId);
    const remotes = found.map(({ value }) => ({ objectId: value.objectId }));
    onHolder("function (...values) { this.value = values; }", remotes);
    return Object.fromEntries(found.map(({ name }, index) => [name, (holder.value as unknown[])[index]]));
  } finally {
    holder.value = undefined;
    post("Runtime.releaseObjectGroup", { objectGroup: GROUP });
  }
}

/** Reports promises until the returned function is called. From then on, Node.js 24 takes twice as long for an `await`. */
export function hookPromises(hooks: v8.HookCallbacks): (() => void) | undefined {
  try {
    return v8.promiseHooks.createHook(hooks) as () => void;
  } catch {
    return undefined;
  }
}

const { _fatalException: handleUncaught } = process as { _fatalException?: (error: Error) => void };

export function canInterrupt(): boolean {
  return hasInspector() && handleUncaught !== undefined;
}

/** Node.js aborts if the async scopes of discarded code stay open. Only its handling of an uncaught error closes them. */
export function closeAsyncScopes(): void {
  const isCaptured = process.hasUncaughtExceptionCaptureCallback();
  if (!isCaptured) process.setUncaughtExceptionCaptureCallback(() => {});
  handleUncaught!.call(process, new Error("a workflow function was stopped"));
  // Node.js may also report the end of the code as an uncaught error.
  if (!isCaptured) setImmediate(() => process.setUncaughtExceptionCaptureCallback(null));
}
