// The types that a worker can declare for arguments and results, as docs/reference/code-protocol.md describes them.
import { ApiError } from "./errors.js";

/** The type of a parameter or a result. "json" is any value. */
export type ValueType =
  | "json"
  | "text"
  | "number"
  | "bool"
  | "file"
  | "directory"
  | { list: ValueType }
  | { optional: ValueType }
  | { record: readonly Parameter[] };

export interface Parameter {
  name: string;
  type?: ValueType;
  default?: unknown;
}

export interface Declared {
  /**
   * Declares all parameters, so that the cluster refuses other arguments. `clusterctl` takes a path for a "file" or a
   * "directory". A periodic job passes its time to `{ name: "scheduled", type: "text" }`. Without this option, the
   * cluster accepts any object.
   */
  parameters?: Parameter[];
  /** The type of the result, which tells `clusterctl` where it has files to download. */
  result?: ValueType;
}

export const NO_FILE_TYPES =
  'the types "file" and "directory" are declared as "json", because they need release 0.9 on all servers; ' +
  "restart the worker after the upgrade";

/** Whether an older cluster may have refused a declaration for its file types. It gives no reason but its text. */
export function mayLackFileTypes(error: unknown): boolean {
  return error instanceof ApiError && (error.status === 501 || /"(file|directory)" is not a type/.test(error.message));
}

function plainType(type: ValueType | undefined): ValueType | undefined {
  if (type === "file" || type === "directory") return "json";
  if (typeof type !== "object" || type === null) return type;
  if ("list" in type) return { list: plainType(type.list)! };
  if ("optional" in type) return { optional: plainType(type.optional)! };
  return "record" in type ? { record: type.record.map(plainParameter) } : type;
}

function plainParameter(parameter: Parameter): Parameter {
  return { ...parameter, type: plainType(parameter.type) };
}

export function withoutFileTypes<T extends Declared>(declared: T): T {
  return { ...declared, parameters: declared.parameters?.map(plainParameter), result: plainType(declared.result) };
}
