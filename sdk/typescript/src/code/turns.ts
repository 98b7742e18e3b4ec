// Runs workflow functions in turns. A turn resumes one function and lasts until the microtask queue is empty, which is
// when the function can do nothing more by itself. No timer or I/O callback runs during a turn, so what happens in it
// depends only on the outcomes that the function has received, and a replay does the same.
//
// A function may await a promise many turns after it was rejected. strays.ts keeps that from ending the process, but a
// listener of the program or of a test runner would still take it for an error. If there may be one, hooks therefore give
// every promise of a function a handler. Either way, the function's execution learns of those that nothing awaits.
import { scopes } from "../ambient.js";
import { errorClock, NonRetryableError } from "../errors.js";
import { hookPromises } from "../runtime.js";
import { nextTick, queueMicrotask, setImmediate, steadyNow } from "../timers.js";
import { checks } from "./checks.js";

const SLICE_MS = 10; // After this time, the event loop gets to send heartbeats and results.
const SPARE_MS = 2000;
const READING_POSTS = /^\/v1\/(sql|finished\/)/;
const PROMISES_MAX = 1_000_000;

/** Marks the listeners of this package, of which a program may have several copies. */
export const OWN_LISTENER = Symbol.for("clusterd.listener");

const HANDLERS = Symbol("handlers");
const PARENT = Symbol("parent");
const SETTLED = Symbol("settled");

type Tracked = Promise<unknown> & { [HANDLERS]?: number; [PARENT]?: Tracked; [SETTLED]?: boolean };

export interface Player {
  readonly workflow: string;
  readonly instance: number;
  /** One of its promises was rejected, and has no handler so far. */
  noteRejection(promise: Promise<unknown>, error: unknown): void;
  /** Its turn was interrupted, and it cannot continue. */
  stall(message: string): void;
  /** It is about to use a client. Throws if the request must not be sent. */
  noteRequest(writes: boolean): void;
  readonly warn: (message: string) => void;
}

interface Request {
  player: Player;
  resume: () => boolean;
  done: () => void;
}

/** The number of the current turn, or 0, and its instance. The watchdog's thread reads them. */
export const turnState = new Float64Array(new SharedArrayBuffer(2 * 8));

export const refusals = new WeakMap<object, Player>(); // Errors of checkInFunction, which must not end the process.
const waiting: Request[] = []; // A Set would keep deleted entries from the young generation's collector.
const finished: Request[] = [];
const created: Promise<unknown>[] = [];
let current: Request | undefined;
let turns = 0;
let active = false;
let unhook: (() => void) | undefined;
let sliceEnd = 0;
let spareEnd = 0;

/** Whose turn it is. */
export function currentPlayer(): Player | undefined {
  return current?.player;
}

/** The same, but not inside a run that has started during the turn. */
export function runningFunction(): Player | undefined {
  return current && !scopes.getStore()?.call ? current.player : undefined;
}

/** Precedes each request of a client. */
export function noteRequest({ method, path }: { method: string; path: string }): void {
  runningFunction()?.noteRequest(method !== "GET" && method !== "HEAD" && !READING_POSTS.test(path));
}

/** Refuses code that is not the function's own, such as a callback that a step has given to a shared connection. */
export function checkInFunction(player: Player): void {
  if (currentPlayer() === player || scopes.getStore()?.player === player) return;
  const error = new NonRetryableError("ctx cannot be used in a callback, which a replay skips; use it in the function");
  player.warn(error.message);
  refusals.set(error, player);
  throw error;
}

/** Whether functions have just run, and the runtime may be reporting their rejections. */
export function isInSlice(): boolean {
  return sliceEnd > 0;
}

/** False when the current turn has spent too long on work that only saves time later. */
export function hasTimeLeft(): boolean {
  return steadyNow() < (spareEnd ||= steadyNow() + SPARE_MS);
}

/** Whether other code listens for unhandled rejections. */
export function hasRejectionListener(): boolean {
  return process.listeners("unhandledRejection").some((listener) => !(OWN_LISTENER in listener));
}

function setCurrent(request: Request | undefined): void {
  current = request;
  errorClock.now = spareEnd = 0;
  turnState[0] = request ? ++turns : 0;
  if (request) turnState[1] = request.player.instance;
}

function noteCreated(promise: Tracked, parent: Tracked | undefined): void {
  if (!current) return;
  if (parent) {
    parent[HANDLERS] = (parent[HANDLERS] ?? 0) + 1;
    promise[PARENT] = parent;
  }
  // The bound keeps a function that awaits in an endless loop from using up the memory before the watchdog stops it.
  if (created.length < PROMISES_MAX && runningFunction()) created.push(promise);
}

// `await 1` makes a promise whose parent is that of the async function. Unlike a handler's, it settles before its parent.
function noteSettled(promise: Tracked): void {
  if (!current) return;
  promise[SETTLED] = true;
  const parent = promise[PARENT];
  if (!parent) return;
  promise[PARENT] = undefined;
  if (!parent[SETTLED]) parent[HANDLERS]!--;
}

/** Whether a workflow function has awaited this promise, or added a handler to it. */
export function isHandled(promise: Tracked): boolean {
  return Boolean(promise[HANDLERS]);
}

/** Deno passes the error before the promise. */
export function noteHandled(...values: unknown[]): void {
  (values.at(-1) as Tracked)[HANDLERS] = 1;
}

/** Ends the current turn, before Node.js looks for unhandled rejections. */
function endTurn(): void {
  const player = current?.player;
  setCurrent(undefined);
  for (let promise; (promise = created.pop());) {
    const watched = promise;
    if (isHandled(watched)) continue;
    // An operation's own `then` would count this as a read.
    void Promise.prototype.then.call(
      watched,
      null,
      (error) => isHandled(watched) || player?.noteRejection(watched, error),
    );
  }
}

// The watchdog can interrupt a tick without harm to others, but not a callback of setImmediate.
function beginSlice(): void {
  sliceEnd = steadyNow() + SLICE_MS;
  if (checks.enabled || hasRejectionListener()) unhook ??= hookPromises({ init: noteCreated, settled: noteSettled });
  nextTick(nextTurn);
}

/** Callers continue only now, when the rejections have been reported, and their work is not part of a function's turn. */
function endSlice(): void {
  sliceEnd = 0;
  unhook?.();
  unhook = undefined;
  for (const request of finished.splice(0)) request.done();
  active = waiting.length > 0;
  if (active) setImmediate(beginSlice);
}

// A callback that a microtask passes to nextTick runs when no microtask is left.
function nextTurnWhenIdle(): void {
  nextTick(nextTurn);
}

function nextTurn(): void {
  const hasNewHandlers = created.length > 0;
  if (current) waiting.push(current);
  endTurn();
  // The handlers report to their function before it is asked whether it has more to do.
  if (hasNewHandlers) return queueMicrotask(nextTurnWhenIdle);
  for (let request; steadyNow() < sliceEnd && (request = waiting.shift());) {
    setCurrent(request);
    if (request.resume()) return queueMicrotask(nextTurnWhenIdle);
    setCurrent(undefined);
    finished.push(request);
  }
  setImmediate(endSlice);
}

/** Gives up the current turn, whose code and microtasks are about to be discarded, and goes on with the others. */
export function abandonTurn(message: string): void {
  const { player } = current!;
  waiting.push(current!);
  setCurrent(undefined);
  created.length = 0;
  player.stall(message);
  setImmediate(endSlice);
}

/** Calls `resume` at the start of one turn after another until it returns false, and then `done`. Neither may throw. */
export function takeTurns(player: Player, resume: () => boolean, done: () => void): void {
  if (!active) setImmediate(beginSlice);
  active = true;
  waiting.push({ player, resume, done });
}
