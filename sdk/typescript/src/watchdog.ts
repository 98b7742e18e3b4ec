// Keeps code that blocks the event loop from harming the worker's other calls.
//
// A second thread notices that the main thread's timer has stopped. It then polls in the worker's place, so that the
// worker keeps its calls, and interrupts the main thread through the inspector to learn whose code is running. A step is
// named. A workflow function is stopped, which is safe because nothing else runs during its turn. Under a debugger,
// the main thread may be at a breakpoint, so the second one only polls, with heartbeats and without a time limit.
import { isMainThread, Worker as Thread } from "node:worker_threads";
import { scopes, type Scope } from "./ambient.js";
import type { Attempt } from "./calls.js";
import { abandonTurn, runningFunction, turnState } from "./code/turns.js";
import { canInterrupt, closeAsyncScopes, expose, isDebugged, loadInspector } from "./runtime.js";
import { queueMicrotask, setImmediate, setInterval, steadyNow, wallNow } from "./timers.js";

const TICK_MS = 500;
const BLOCKED_MS = 3000;
const STALL_MS = 10000;
const STAND_IN_TRIES = 8; // In each tick.
const STAND_IN_MS = 60000; // After this time, the worker counts as gone, and its calls move to others.

/** A poll that asks for no work. */
export interface StandIn {
  url: string;
  options: object;
  body: string;
}

const ticks = new Int32Array(new SharedArrayBuffer(2 * 4)); // Those of the main thread, and whether it has a debugger.
const receivers = new Map<string, (response: string) => void>();
let thread: Thread | undefined;
let lastTick = { steady: 0, wall: 0 };
let pauses = 0;

// It is text, so that it survives bundling. It counts its own ticks, so that a suspended process is not taken for blocked.
const PROGRAM = `(async () => {
  const { parentPort, workerData: { ticks, turnState, mayInterrupt, hook } } = await import("node:worker_threads");
  const fs = await import("node:fs");
  const standIns = new Map();
  parentPort.on("message", ([id, poll]) => (poll ? standIns.set(id, poll) : standIns.delete(id)));

  async function standIn({ url, options, body }, id, tries = ${STAND_IN_TRIES}) {
    const http = await import(url.startsWith("https:") ? "node:https" : "node:http");
    const { text } = await import("node:stream/consumers");
    const passOn = (response) =>
      text(response).then((reply) => {
        const hasMissed = [421, 502, 504].includes(response.statusCode); // A load balancer chose another node.
        if (hasMissed && tries > 1) return standIn({ url, options, body }, id, tries - 1);
        JSON.parse(reply); // A response that is cut short, or a proxy's page, counts as lost.
        if (response.statusCode === 200) parentPort.postMessage([id, reply]);
      }).catch(() => {});
    // A node takes the end of a connection that was kept alive for a sign that the worker has died.
    http.request(url, { ...options, agent: false, timeout: 5000 }, passOn)
      .on("timeout", function () { this.destroy(); }).on("error", () => {}).end(body);
  }

  async function interrupt(blockedMs) {
    const session = new (await import("node:inspector")).Session();
    const post = (method, parameters) =>
      new Promise((resolve, reject) =>
        session.post(method, parameters, (error, reply) => (error ? reject(error) : resolve(reply))));
    const ask = async (call) => (await post("Runtime.evaluate", { expression: hook + "." + call })).result.value;
    session.connectToMainThread();
    try {
      let found = "again";
      for (let tries = 1; found === "again"; tries++) {
        await new Promise((resolve) => setTimeout(resolve, 1)); // Otherwise one interruption may answer several requests.
        found = await ask("look(" + blockedMs + ", " + (tries >= 100) + ")");
      }
      if (!found) return;
      await post("Debugger.enable");
      const command = (method, event, parameters) =>
        Promise.all([new Promise((resolve) => session.once(event, resolve)), post(method, parameters)]);
      for (let tries = 1, verdict = "again"; verdict === "again"; tries++) {
        await command("Debugger.pause", "Debugger.paused");
        verdict = await ask("stop(" + (tries >= 100) + ")");
        await command("Debugger.resume", "Debugger.resumed", { terminateOnResume: verdict === "stop" });
      }
    } finally {
      session.disconnect();
    }
  }

  let seen = 0, blockedMs = 0, turn = 0, turnMs = 0, interrupting = false, canInterrupt = mayInterrupt;
  setInterval(() => {
    blockedMs = seen === ticks[0] ? blockedMs + ${TICK_MS} : 0;
    turnMs = turn !== 0 && turn === turnState[0] ? turnMs + ${TICK_MS} : 0;
    [seen, turn] = [ticks[0], turnState[0]];
    if (blockedMs < ${BLOCKED_MS}) return;
    if (blockedMs < ${STAND_IN_MS} || ticks[1]) standIns.forEach((poll, id) => standIn(poll, id));
    if (ticks[1]) return;
    if (canInterrupt && !interrupting) {
      interrupting = true;
      interrupt(blockedMs).catch(() => (canInterrupt = false)).finally(() => (interrupting = false));
    }
    if (canInterrupt || turnMs < ${STALL_MS}) return;
    try {
      fs.writeSync(2, "the function of workflow " + turnState[1] + " has not yielded for ${STALL_MS / 1000} s and cannot " +
        "be interrupted, so this worker exits; look for an endless loop\\n");
    } finally {
      process.kill(process.pid, "SIGKILL");
    }
  }, ${TICK_MS});
})()`;

/** The frames of the code that the watchdog has interrupted. */
function interruptedFrames(): string[] {
  const frames = new Error().stack?.split("\n").map((frame) => frame.trim()) ?? [];
  return frames.slice(frames.findIndex((frame) => frame.startsWith("at <anonymous>")) + 1);
}

function interruptedPlace(): string {
  const frame = interruptedFrames().find((one) => /:\d+\)?$/.test(one) && !/\bnode:|(turns|watchdog)\.js/.test(one));
  return frame ? ` ${frame}` : "";
}

const named = new WeakSet<Attempt>();
let suspect = { turn: 0, sinceMs: 0, place: "" };
// The scope of the function that was stopped last. In a promise hook, Node.js may ignore the request.
let stopped: Scope | undefined;

function isStillRunning(): boolean {
  return stopped !== undefined && scopes.getStore() === stopped;
}

/** Runs on top of the blocking code. Returns true if that is a workflow function which has to be stopped. */
function look(blockedMs: number, isLastTry: boolean): boolean | "again" {
  if (isDebugged()) return false;
  if (isStillRunning()) return true;
  const attempt = scopes.getStore()?.call;
  if (attempt) {
    const culprit = `${attempt.process} in workflow ${attempt.instance}`;
    if (blockedMs >= STAND_IN_MS && attempt.isOverdue) {
      console.error(`${culprit} still blocks the event loop after its timeout, so this worker exits`);
      process.exit(1);
    }
    if (named.has(attempt)) return false;
    named.add(attempt);
    const warning =
      `warning: ${culprit} blocks the event loop${interruptedPlace()}, which holds up all other calls of this worker; ` +
      "use async functions, and move long computations to a thread";
    console.error(warning);
    attempt.log(warning);
  }
  if (!runningFunction()) return false;
  if (suspect.turn !== turnState[0]) suspect = { turn: turnState[0]!, sinceMs: blockedMs, place: "" };
  suspect.place ||= interruptedPlace();
  if (blockedMs - suspect.sinceMs < STALL_MS - BLOCKED_MS) return false;
  if (!suspect.place && !isLastTry) return "again"; // Between two awaits, the function is not on the stack.
  queueMicrotask(waitForStop);
  return true;
}

/** A loop that awaits spends most of its time in hooks. This microtask holds it in a place where it can be stopped. */
function waitForStop(): void {
  const deadline = steadyNow() + STALL_MS;
  while (suspect.turn === turnState[0] && steadyNow() < deadline);
}

/** Runs while the main thread is paused, and prepares for the end of the function's code. */
function stop(isLastTry: boolean): "stop" | "again" | "no" {
  const player = suspect.turn === turnState[0] ? runningFunction() : undefined;
  suspect.place ||= interruptedPlace();
  // Node.js would ignore the request inside a promise hook.
  const isHook = (frame: string) => /promise_hooks|internal\/async_hooks|at note(Created|Settled) /.test(frame);
  if (!isLastTry && interruptedFrames().some(isHook)) return "again";
  if (isStillRunning()) return (closeAsyncScopes(), "stop");
  if (!player) return "no";
  stopped = scopes.getStore();
  setImmediate(() => (stopped = undefined));
  const message =
    `the function of ${player.workflow} has not yielded for ${STALL_MS / 1000} s in workflow ${player.instance}, and was ` +
    `stopped${suspect.place}; look for an endless loop, and move long computations to a step`;
  closeAsyncScopes();
  abandonTurn(message);
  console.error(message);
  return "stop";
}

/** Counts the times that this process has not run for several seconds, because it was frozen or blocked. */
export function countPauses(): number {
  // Only the wall clock includes the time for which the machine was suspended.
  const now = { steady: steadyNow(), wall: wallNow() };
  if (thread && Math.max(now.steady - lastTick.steady, now.wall - lastTick.wall) > BLOCKED_MS) pauses++;
  lastTick = now;
  return pauses;
}

/**
 * Sets the poll that keeps a worker connected while the event loop is blocked, or removes it. `receive` gets its
 * responses afterwards.
 */
export function setStandIn(worker: string, poll?: StandIn, receive?: (response: string) => void): void {
  thread?.postMessage([worker, poll]);
  if (receive) receivers.set(worker, receive);
  else receivers.delete(worker);
}

function tick(): void {
  ticks[0]!++;
  ticks[1] = Number(isDebugged());
  countPauses();
}

/** Watches for the rest of the process's life. */
export async function watch(): Promise<void> {
  await loadInspector();
  if (thread) return;
  tick();
  setInterval(tick, TICK_MS).unref();
  const hook = expose("clusterd.watchdog", { look, stop });
  const workerData = { ticks, turnState, hook, mayInterrupt: isMainThread && canInterrupt() };
  thread = new Thread(PROGRAM, { eval: true, workerData, execArgv: [], env: {} });
  thread.on("message", ([worker, response]: [string, string]) => receivers.get(worker)?.(response));
  thread.on("error", (error) => console.error("the worker's watchdog has failed:", error)).unref();
}
