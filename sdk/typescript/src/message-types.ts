// Typed handles for events and signals. A handle stands in for the name, and tells the compiler the value's type.
import { checkCall } from "./signatures.js";

/** What `eventType` returns. Pass it to `on`, `emit` and `ctx.event` instead of a name to have the value checked. */
export interface EventType<Value> {
  readonly kind: "event";
  readonly name: string;
  /** Only carries the type. It is never set. */
  readonly types?: (value: Value) => Value;
}

/** What `signalType` returns. Pass it to a wait, a sender or a link instead of a name to have the value checked. */
export interface SignalType<Value> extends Omit<EventType<Value>, "kind"> {
  readonly kind: "signal";
}

/** A name, or a handle whatever its type. */
export type EventName = string | Omit<EventType<unknown>, "types">;
export type SignalName = string | Omit<SignalType<unknown>, "types">;

/** The value, which may be left out if its type allows that, and then the options. */
export type Sent<Value, Options> = undefined extends Value
  ? [value?: NoInfer<Value>, options?: Options]
  : [value: NoInfer<Value>, options?: Options];

/** @example const paid = eventType<Order>("order.paid"); */
export function eventType<Value = void>(name: string): EventType<Value> {
  checkCall("", "eventType", arguments);
  return { kind: "event", name };
}

/** @example const approve = signalType<boolean>("approve"); */
export function signalType<Value = void>(name: string): SignalType<Value> {
  checkCall("", "signalType", arguments);
  return { kind: "signal", name };
}

export function signalName(signal: SignalName): string {
  if (typeof signal !== "object" || signal === null) return signal;
  if (signal.kind !== "signal") throw new TypeError("expected the name of a signal, or what signalType() returned");
  return signal.name;
}
