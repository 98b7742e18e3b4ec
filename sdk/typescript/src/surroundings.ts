// The TestCluster or test node that a client without an explicit address uses in place of a real cluster. A step uses
// the TestCluster that runs it, and other code the one that was attached last.
import { scopes } from "./ambient.js";
import type { FileStore } from "./files.js";
import type { Request } from "./transport.js";

export interface Surroundings {
  /** Set for a test node. */
  readonly dataDir?: string;
  /** These two are set for a TestCluster. */
  readonly serve?: (request: Request) => Promise<unknown>;
  readonly files?: FileStore;
}

const attached: Surroundings[] = [];
export const surroundingsOfCalls = new WeakMap<object, Surroundings>();

export function surroundings(): Surroundings | undefined {
  const call = scopes.getStore()?.call;
  return (call && surroundingsOfCalls.get(call)) ?? attached.at(-1);
}

export function attach(one: Surroundings): void {
  attached.push(one);
}

export function detach(one: Surroundings): void {
  if (attached.includes(one)) attached.splice(attached.lastIndexOf(one), 1);
}
