// The types of what the operations of `ctx` take and return.
import type { RetryOptions, Schema } from "../definitions.js";
import type { Sent, SignalType } from "../message-types.js";
import type { Start, StartOptions } from "../options.js";

/** The promise of a durable operation. The operation has begun, whether or not the function awaits it. */
export interface Operation<T> extends Promise<T> {
  /** Stops the operation, unless it has settled, and rejects it with CancelledError. */
  cancel(): void;
}

/** A child instance. Awaiting it gives its result, or throws StepError if it fails or is cancelled. */
export interface Child<T> extends Operation<T> {
  /** Asks the child to cancel. It settles when it has ended, after its compensation. */
  cancel(): void;
  /** Like `cancel`, but can be awaited. It settles when the request has been recorded. */
  stop(): Operation<void>;
  /** Sends a signal to the child. `key` selects the wait with that key. */
  signal<Value>(signal: SignalType<Value>, ...rest: Sent<Value, { key?: unknown }>): Operation<void>;
  signal(name: string, value?: unknown, options?: { key?: unknown }): Operation<void>;
  /** Sends a request to the child, as `ctx.ask` does. */
  ask<Reply = unknown>(name: string, value?: unknown, options?: Omit<AskOptions, "start">): Operation<Reply>;
  /** The id of the child's instance, as soon as it has been started. */
  id(): Operation<number>;
}

export interface ChildOptions extends StartOptions {
  /** If an instance with this key exists, it is awaited instead of a new one, and is never cancelled. */
  key?: string;
  /** The child goes on when its parent ends or is cancelled. */
  detached?: boolean;
  /** Names and values by which a client finds the child. It inherits none. */
  labels?: Record<string, string>;
}

export interface RunOptions extends RetryOptions {
  /** A cancellation of the instance aborts `call.signal`, instead of waiting for the run. */
  interruptible?: boolean;
  /** The most attempts of this workflow's runs with this name that may run at the same time in the cluster. */
  concurrency?: number;
  /** The most such attempts that may start in a period, such as "10/s". */
  rate?: string;
  /** A value, such as the id of a customer. `concurrency` and `rate` then apply to each value separately. */
  limitBy?: unknown;
}

export interface SendOptions {
  /** Selects the wait with this key in the receiver. */
  key?: unknown;
  /** Needs a key as the instance. It starts one if no unfinished instance has that key. */
  start?: Start;
  /** With `start`: if the instance ends before it has received the signal, a new one gets it, once. */
  redeliver?: boolean;
}

export interface AskOptions extends Omit<SendOptions, "redeliver"> {
  /** Throw TimeoutError after this time. */
  timeoutMs?: number;
}

/** What `ctx.request` gives. The function may run steps before it replies. If a plain signal has come, no caller waits. */
export interface Request<T = unknown, Reply = unknown> {
  readonly name: string;
  readonly value: T;
  /** The W3C trace context of the caller, if any. */
  readonly traceparent: string | undefined;
  /** @throws ClusterdError if the request already has a reply. */
  reply(value?: Reply): void;
  /** Makes the caller throw RequestError. `details` is any JSON. */
  refuse(message: string, details?: unknown): void;
}

export interface SignalWaitOptions<T> {
  /** Wait only for a signal with this key. */
  key?: unknown;
  /** Throw TimeoutError after this time. */
  timeoutMs?: number;
  /** Validates the value. An invalid signal is dropped with a line in the log, an invalid request is refused, and the wait continues. */
  schema?: Schema<unknown, T>;
}

export interface EventWaitOptions<T> extends SignalWaitOptions<T> {
  /** Ignore the events before this time, such as `ctx.now()`, also in later waits for the same name and key. */
  since?: Date | number;
}

export interface SignalBatchOptions<T> {
  /** The batch is full with this many signals, from 1 to 1,000, or with 1 MiB. */
  max: number;
  /** After this time, take the signals that are there. By default, wait for a full batch. */
  withinMs?: number;
  /** Take only signals with this key. */
  key?: unknown;
  /** Validates each value. An invalid one is left out, and is reported as unhandled. */
  schema?: Schema<unknown, T>;
}

/** An entrant of `ctx.race`: an operation, or an async function with any number of them. */
export type Racer = Operation<unknown> | (() => Promise<unknown>);
