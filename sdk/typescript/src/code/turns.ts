// Runs workflow functions in turns. A turn resumes one function and lasts until the microtask queue is empty, which is
// when the function can do nothing more by itself. No timer or I/O callback runs during a turn, so what happens in it
// depends only on the outcomes that the function has received, and a replay does the same.
import { promiseHooks } from "node:v8";
import { errorClock } from "../errors.js";
import { noteTurn } from "./watchdog.js";

const SLICE_MS = 10; // After this time, the event loop gets to send heartbeats and results.
const PROMISES_MAX = 1_000_000;

export interface Player {
  readonly workflow: string;
  readonly instance: number;
}

interface Request {
  player: Player;
  resume: () => boolean;
  done: () => void;
}

// The requests of this round and of the next. A Set would keep deleted entries from the young generation's collector.
let round: Request[] = [];
let position = 0;
let waiting: Request[] = [];
const finished: Request[] = [];
const created: Promise<unknown>[] = [];
let current: Player | undefined;
let active = false;
let hooked = false;
let sliceEnd = 0;

function ignore(): void {}

/** Whose turn it is. */
export function currentPlayer(): Player | undefined {
  return current;
}

function setCurrent(player: Player | undefined): void {
  current = player;
  errorClock.now = 0;
  noteTurn(player);
}

function noteCreated(promise: Promise<unknown>): void {
  // The bound keeps a function that awaits in an endless loop from using up the memory before the watchdog ends it.
  if (current && created.length < PROMISES_MAX) created.push(promise);
}

/** Returns a new promise that the caller protects with `ignoreRejection` itself, if it ever rejects it. */
export function createUnwatched<T>(executor: ConstructorParameters<typeof Promise<T>>[0]): Promise<T> {
  const promise = new Promise(executor);
  if (created.at(-1) === promise) created.pop();
  return promise;
}

/** A function may await a promise many turns after it was rejected. Node.js would end the whole worker before that. */
export function ignoreRejection(promise: Promise<unknown>): void {
  promise.catch(ignore);
}

function beginSlice(): void {
  sliceEnd = performance.now() + SLICE_MS;
  nextTurn();
}

// A callback that a microtask passes to nextTick runs when no microtask is left.
function endTurnWhenIdle(): void {
  process.nextTick(nextTurn);
}

function takeRequest(): Request | undefined {
  if (position === round.length) [round, waiting, position] = [waiting, [], 0];
  return position < round.length ? round[position++] : undefined;
}

function nextTurn(): void {
  setCurrent(undefined);
  while (created.length > 0) ignoreRejection(created.pop()!);
  for (let request; performance.now() < sliceEnd && (request = takeRequest());) {
    setCurrent(request.player);
    if (request.resume()) {
      waiting.push(request);
      return queueMicrotask(endTurnWhenIdle);
    }
    setCurrent(undefined);
    finished.push(request);
  }
  // Callers continue only now, so that their work is not part of another function's turn.
  for (const request of finished.splice(0)) request.done();
  active = position < round.length || waiting.length > 0;
  if (active) setImmediate(beginSlice);
}

/** Calls `resume` at the start of one turn after another until it returns false, and then `done`. Neither may throw. */
export function takeTurns(player: Player, resume: () => boolean, done: () => void): void {
  if (!hooked) promiseHooks.onInit(noteCreated);
  hooked = true;
  if (!active) setImmediate(beginSlice);
  active = true;
  waiting.push({ player, resume, done });
}
