// The types that a worker can declare for arguments and results, as docs/reference/code-protocol.md describes them.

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
